"""The `__main__` of a Training's bundle: `python3 BUNDLE serve FILE [--python PROGRAM]`.

It changes to the submitter's environment on nodes that have it. This file must run on any Python from 3.6 on.
"""

import os
import sys


def main() -> None:
    if sys.argv[-2:-1] == ["--python"]:
        program = sys.argv[-1]
        del sys.argv[-2:]
        # The agent sets this variable when it activates the environment of the uploaded directory.
        has_own = os.path.realpath(os.environ.get("UV_PROJECT_ENVIRONMENT", os.devnull)) == os.path.realpath(sys.prefix)
        if not has_own and program != sys.executable and os.access(program, os.X_OK):
            os.environ["PATH"] = os.pathsep.join([os.path.dirname(program), *os.get_exec_path()])
            os.execv(program, [program, *sys.argv])
    if sys.hexversion < 0x03090000:
        from ringrift.protocol import decline

        return decline(f"a Training needs Python 3.9 or later, and {sys.executable} is older", sys.stdin, sys.stdout)
    from ringrift.loop import __main__ as command

    command.main()


if __name__ == "__main__":
    main()
