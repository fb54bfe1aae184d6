#!/bin/sh
# Installs the requirements of the current directory into the new virtual environment $1.
# $2 is the source of install_with_pip.py.
set -eu
target=$1

if ! command -v uv >/dev/null; then
  if ! command -v python3 >/dev/null; then
    echo "this node has neither uv nor python3; install one, or skip the requirements with --setup true" >&2
    exit 1
  fi
  # As uv does, prefer the version that the run asks for.
  python=python${UV_PYTHON:-3}
  "$python" -V >/dev/null 2>&1 || python=python3
  "$python" -I -m venv "$target"
  exec "$target/bin/python" -I -c "$2"
fi

# A pod or a system user may have no home directory.
if [ ! -w "${HOME:-}" ]; then
  export UV_NO_CACHE=1 UV_PYTHON_INSTALL_DIR="${UV_PYTHON_INSTALL_DIR:-$target-python}"
fi
if [ -f uv.lock ]; then
  export UV_PROJECT_ENVIRONMENT="$target"
  exec uv sync --frozen --no-install-project
fi
set --
if [ -f requirements.txt ]; then
  set -- -r requirements.txt
fi
if [ $# = 0 ] || grep -qs '^ *\[project' pyproject.toml; then
  set -- "$@" -r pyproject.toml
fi
uv venv "$target"
exec uv pip install --python "$target/bin/python" "$@"
