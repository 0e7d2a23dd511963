#!/usr/bin/env bash
# tools.sh: installs what the console's build and tests use. Node.js 26 or later and npm must be on the PATH.
#
#   e2e/operating/console/tools.sh        the npm packages and Chromium
#   e2e/operating/console/tools.sh npm    the npm packages alone
#   e2e/operating/console/tools.sh nginx  prints the path of nginx, which comes from conda-forge unless it is on the PATH
set -euo pipefail
web=$(cd "$(dirname "$0")/../../../cmd/spokefs/control/console/web" && pwd)

# packages installs what the lock file names, unless it has done so for this lock file.
packages() (
	command -v npm >/dev/null || { echo "not installed: Node.js and npm" >&2; exit 1; }
	cd "$web"
	exec 9<package.json
	flock 9
	cmp -s package-lock.json node_modules/.installed && exit 0
	echo "installing the console's npm packages" >&2
	npm ci --silent --prefer-offline >&2
	cp package-lock.json node_modules/.installed
)

browser() {
	command -v chromium >/dev/null && return 0
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || { echo "not installed, and not root to do it: chromium" >&2; return 1; }
	echo "installing chromium" >&2
	local log
	install() { DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600 install -y --no-install-recommends chromium fonts-inter 2>&1; }
	log=$(install) || { apt-get -qq update >&2 && log=$(install); } || { tail -n 20 <<<"$log" >&2; return 1; }
}

proxy() (
	command -v nginx && exit 0
	local version=1.31.1
	local d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/nginx@$version
	mkdir -p "$(dirname "$d")"
	exec 9>"$d.lock"
	flock 9
	[ -x "$d/bin/nginx" ] || micromamba create -q -y -p "$d" -c conda-forge --override-channels "nginx=$version" >&2
	echo "$d/bin/nginx"
)

[ "${1:-all}" != nginx ] || { proxy; exit; }
packages &
installing=$!
[ "${1:-all}" = npm ] || browser
wait $installing
