#!/usr/bin/env bash
# tools.sh: unpacks Debian's Slurm and MUNGE, and prints the directory that has them. Installing the packages
# would start services.
set -euo pipefail
d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/slurm
packages=(slurmctld slurmd slurm-client slurm-wlm-basic-plugins munge libmunge2 libhwloc15 libnuma1)

mkdir -p "$d"
[ -e "$d/unpacked" ] || (
	flock 9
	[ ! -e "$d/unpacked" ] || exit 0
	command -v apt-get >/dev/null || { echo "Slurm is not installed, and there is no apt to get it" >&2; exit 1; }
	echo "unpacking Slurm" >&2
	cd "$d"
	download() { apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${packages[@]}"; }
	{ download 2>/dev/null || { apt-get -qq update && download; }; } >&2
	for deb in *.deb; do dpkg-deb -x "$deb" .; done
	rm ./*.deb
	touch unpacked
) 9>"$d.lock"
echo "$d"
