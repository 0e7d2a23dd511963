#!/usr/bin/env bash
# tools.sh [data]: installs S3 clients from conda-forge, and prints the directory that has their programs.
# Without an argument they are boto3, rclone and s5cmd; with "data" they are pyarrow, s3fs and dask.
set -euo pipefail
case ${1:-basic} in
basic) packages=(python=3.12 boto3=1.43.107 rclone=1.73.3 s5cmd=2.3.0) ;;
data) packages=(python=3.12 pyarrow=25.0.0 s3fs=2026.9.0 dask-core=2026.8.0 pandas=2.2.3) ;;
*) echo "usage: $0 [data]" >&2; exit 2 ;;
esac
d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/s3-clients@$(echo "${packages[*]}" | cksum | cut -d' ' -f1)

mkdir -p "$(dirname "$d")"
[ -e "$d/installed" ] || (
	flock 9
	[ ! -e "$d/installed" ] || exit 0
	command -v micromamba >/dev/null || { echo "micromamba is needed to install ${packages[*]}" >&2; exit 1; }
	echo "installing ${packages[*]}" >&2
	rm -rf "$d"
	micromamba create -q -y --no-pyc -p "$d" -c conda-forge --override-channels "${packages[@]}" >&2
	touch "$d/installed"
) 9>"$d.lock"
echo "$d/bin"
