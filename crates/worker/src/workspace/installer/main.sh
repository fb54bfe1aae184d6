#!/bin/sh
# Finds a Python for the installer, which need not be that of the environment. PATH may have no other program.
# usage: main.sh plan LOCAL | install LOCAL ENV | link LOCAL ENV
set -eu
# An environment outlives LOCAL, so what it may depend on goes beside it.
spare=${3:-$2/plan}

# A pod or a system user may have no home directory.
if [ ! -w "${HOME:-}" ]; then
  export UV_NO_CACHE=1 UV_PYTHON_INSTALL_DIR="${UV_PYTHON_INSTALL_DIR:-$spare-python}"
  export CONDA_PKGS_DIRS="${CONDA_PKGS_DIRS:-$spare-conda-packages}" MAMBA_ROOT_PREFIX="${MAMBA_ROOT_PREFIX:-$spare-mamba}"
fi

# Asks outside the project, whose .python-version may name a version that pyenv or uv lacks.
found() {
  command -v "$1" >/dev/null &&
    python=$(cd / && "$@" -I -S -c 'import sys; print(sys.executable); sys.exit(sys.version_info < (3, 8))')
}

found_by_conda() {
  for name in micromamba mamba conda; do
    conda=$(command -v $name) || continue
    if found "${conda%/*}/../bin/python3" || found "$spare-conda/bin/python3"; then return; fi
    "$conda" create --yes --quiet --prefix "$spare-conda" python pip && found "$spare-conda/bin/python3" && return
  done
  return 1
}

found python3 || found uv run --no-project --python '>=3.8' python || found_by_conda || {
  echo "error: this node has neither uv nor python3 (3.8 or later); install one, or skip the requirements with --setup true" >&2
  exit 1
}
exec "$python" -I -B -u -X utf8 "${0%/*}" "$@"
