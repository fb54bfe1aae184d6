"""Prints the version, program, prefix and module path of this Python, a line each."""

import site
import sys

path = [*sys.path, site.USER_SITE] if site.ENABLE_USER_SITE else sys.path
print("\n".join([sys.version.split()[0], sys.executable, sys.prefix, *filter(None, path)]))
