"""The `__main__` of the bundle: `python3 BUNDLE NAME`. Finds the caller's version of Python, and starts the runner.

Pickled code needs the same minor version. This file must run on any Python from 3.6 on.
"""

import json
import os
import sys

from ringrift.protocol import SETTINGS_VARIABLE, VERSION, decline


def main() -> None:
    settings = json.loads(os.environ[SETTINGS_VARIABLE])
    wanted, caller = settings["version"], settings["executable"]
    # Another interpreter would lack the packages of the run's virtual environment.
    is_activated = os.path.realpath(os.environ.get("VIRTUAL_ENV") or os.devnull) == os.path.realpath(sys.prefix)
    if not is_activated and sys.argv[2:] != ["--chosen"]:
        if caller not in (None, sys.executable):
            switch_to(caller, wanted)
        if wanted != VERSION:
            switch_to(f"python{wanted}", wanted)
    if wanted != VERSION:
        decline(
            f"the function comes from Python {wanted}, and this node has {VERSION} ({sys.executable}); "
            f"install python{wanted} there, or submit from Python {VERSION}",
            sys.stdin,
            sys.stdout,
        )
        return
    sys.path.append(os.path.join(sys.path[0], "modules"))
    from ringrift import runner

    runner.main()


def switch_to(program: str, version: str) -> None:
    """Replaces this process if the program exists and has that version."""
    import subprocess

    try:
        if subprocess.check_output([program, "-V"], stderr=subprocess.STDOUT).startswith(f"Python {version}.".encode()):
            os.execvp(program, [program, *sys.argv, "--chosen"])
    except (OSError, subprocess.CalledProcessError):
        return


if __name__ == "__main__":
    main()
