#!/usr/bin/env bash
# samba.sh COMMAND:PACKAGE...: installs the Debian packages whose command is missing, and starts none of their services.
set -euo pipefail
export PATH=$PATH:/usr/sbin:/sbin DEBIAN_FRONTEND=noninteractive
cache=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools
mkdir -p "$cache"
exec 9>"$cache/samba.lock"
flock 9

missing=()
for pair; do
	command -v "${pair%%:*}" >/dev/null || compgen -G "${pair%%:*}" >/dev/null || missing+=("${pair#*:}")
done
[ ${#missing[@]} -gt 0 ] || exit 0
[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || { echo "not installed, and not root to do it: ${missing[*]}" >&2; exit 1; }

if [ ! -e /usr/sbin/policy-rc.d ]; then
	trap 'rm -f /usr/sbin/policy-rc.d' EXIT
	printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
	chmod +x /usr/sbin/policy-rc.d
fi
new=()
for program in smbd:smbd nmbd:nmbd samba:samba-ad-dc winbindd:winbind; do
	command -v "${program%:*}" >/dev/null || new+=("${program#*:}")
done
install() { apt-get -qq -o DPkg::Lock::Timeout=600 install -y --no-install-recommends "${missing[@]}"; }
install || { apt-get -qq update && install; }
for service in "${new[@]}"; do systemctl disable "$service" 2>/dev/null || true; done # nor at the next boot
