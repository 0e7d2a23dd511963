#!/usr/bin/env bash
# tools.sh: installs a PyTorch that has fully_shard (2.1 GB, from conda-forge), and prints the environment that finds it.
#
#   eval "$(e2e/training/regions/tools.sh)"
#
# To use a PyTorch of your own (2.6 or later), set SPOKEFS_TORCH_PYTHON to its interpreter.
set -euo pipefail
pytorch=2.13.0
d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/pytorch@$pytorch

[ -z "${SPOKEFS_TORCH_PYTHON:-}" ] || exit 0
mkdir -p "$(dirname "$d")"
[ -e "$d/installed" ] || (
	flock 9
	[ ! -e "$d/installed" ] || exit 0
	command -v micromamba >/dev/null || { echo "PyTorch is not installed: install micromamba, or set SPOKEFS_TORCH_PYTHON" >&2; exit 1; }
	echo "installing PyTorch $pytorch" >&2
	rm -rf "$d"
	micromamba create -q -y -p "$d" -c conda-forge --override-channels python=3.12 "pytorch-cpu=$pytorch" numpy >&2
	touch "$d/installed"
) 9>"$d.lock"
echo "export SPOKEFS_TORCH_PYTHON=$d/bin/python"
