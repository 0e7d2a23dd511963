#!/usr/bin/env bash
# tools.sh: unpacks Debian's file transfer programs and the libraries that the machine lacks for them, and prints the
# directory that has them. Nothing is installed, so no service starts.
set -euo pipefail
packages=(openssh-client lftp curl rclone litmus)
d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/transfer-clients

mkdir -p "$d"
[ -e "$d/unpacked" ] || (
	flock 9
	[ ! -e "$d/unpacked" ] || exit 0
	command -v apt-get >/dev/null || { echo "there is no apt to get ${packages[*]}" >&2; exit 1; }
	echo "unpacking ${packages[*]}" >&2
	cd "$d"
	download() {
		local libraries
		libraries=$(LC_ALL=C apt-get -s install --no-install-recommends "${packages[@]}" | awk '$1 == "Inst" && $2 ~ /^lib/ && $3 !~ /^\[/ { print $2 }') &&
			apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${packages[@]}" $libraries
	}
	{ download 2>/dev/null || { apt-get -qq update && download; }; } >&2
	for deb in *.deb; do dpkg-deb -x "$deb" .; done
	rm ./*.deb
	touch unpacked
) 9>"$d.lock"
echo "$d"
