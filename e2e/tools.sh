#!/usr/bin/env bash
# tools.sh: installs what the tests and the linter use, and prints the environment that finds it.
#
#   eval "$(e2e/tools.sh)"              what the long tests need
#   eval "$(e2e/tools.sh main-paths)"   the part of that which 'make main-paths' needs
#   eval "$(e2e/tools.sh lint)"         the linters alone
#   eval "$(e2e/tools.sh dist)"         the package builder alone
#   eval "$(e2e/tools.sh arm64)"        the emulator alone
#   eval "$(e2e/tools.sh bench)"        what the long tests need, and servers to compare with
#
# Programs of Debian come by apt if we are root; Go programs are built once per version into the
# user's cache folder, outside the work tree, so that clones and jobs share them.
set -euo pipefail
minio=2025.01.20.14.49.07
minio_source=v0.0.0-20260212201848-7aac2a2c5b7c
versitygw=v1.12.0
staticcheck=v0.8.2
actionlint=v1.7.12
nfpm=v2.49.1
ruff=0.16.9
mypy=2.3.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools
e2e=$(dirname "$0")

# gotool NAME PACKAGE VERSION builds one Go program, once.
gotool() {
	local d=$cache/$1@$3
	mkdir -p "$d"
	[ -x "$d/$1" ] || (
		flock 9
		[ -x "$d/$1" ] || { echo "building $1 $3" >&2; cd "$d" && GOFLAGS=-trimpath GOBIN=$d nice go install "$2@$3" >&2; }
	) 9>"$d.lock" || return
	echo "$d/$1"
}

# export_tool VARIABLE COMMAND... prints an export of the path that the command prints, or fails if the command fails.
export_tool() {
	local path
	path=$("${@:2}")
	echo "export $1=$path"
}

# debian installs the packages whose command is missing.
debian() {
	local c missing=() log
	for c; do command -v "${c%%:*}" >/dev/null || missing+=("${c#*:}"); done
	[ ${#missing[@]} -gt 0 ] || return 0
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || { echo "not installed, and not root to do it: ${missing[*]}" >&2; return 0; }
	echo "installing ${missing[*]}" >&2
	log=$(mktemp)
	install() { DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600 install -y --no-install-recommends "${missing[@]}" >"$log" 2>&1; }
	install || { apt-get -qq update >>"$log" 2>&1 && install; } || { tail -n 20 "$log" >&2; return 1; }
	rm -f "$log"
}

# prometheus unpacks Debian's Prometheus into the cache, unless it is on the PATH. Installing the package would start a service.
prometheus() {
	local d=$cache/prometheus
	if type -P prometheus >/dev/null && type -P promtool >/dev/null; then return 0; fi
	command -v apt-get >/dev/null || { echo "not installed, and no apt to get it: prometheus" >&2; return 0; }
	mkdir -p "$d"
	[ -e "$d/unpacked" ] || (
		flock 9
		[ ! -e "$d/unpacked" ] || exit 0
		echo "unpacking prometheus" >&2
		cd "$d"
		download() { apt-get -qq -o APT::Sandbox::User="$(id -un)" download prometheus; }
		{ download 2>/dev/null || { apt-get -qq update && download; }; } >&2
		dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb && touch unpacked
	) 9>"$d.lock"
	echo "export PATH=\$PATH:$d/usr/bin"
}

# minio_server prints the path of conda-forge's MinIO. Without micromamba it compiles MinIO, which takes minutes.
minio_server() {
	local d=$cache/minio-server@$minio
	command -v micromamba >/dev/null || [ -x "$d/bin/minio" ] || { gotool minio github.com/minio/minio $minio_source; return; }
	mkdir -p "$cache"
	(
		flock 9
		[ -x "$d/bin/minio" ] || micromamba create -q -y -p "$d" -c conda-forge --override-channels "minio-server=$minio" >&2
	) 9>"$d.lock"
	echo "$d/bin/minio"
}

# python_linters installs ruff and mypy from conda-forge. Without micromamba they must be on the PATH.
python_linters() {
	local d=$cache/python-lint@$ruff-$mypy
	if [ ! -x "$d/bin/mypy" ] && command -v micromamba >/dev/null; then
		echo "installing ruff $ruff and mypy $mypy" >&2
		micromamba create -q -y -p "$d" -c conda-forge --override-channels "ruff=$ruff" "mypy=$mypy" >&2
	fi
	echo "export PATH=$d/bin:\$PATH"
}

linters() {
	export_tool SPOKEFS_STATICCHECK gotool staticcheck honnef.co/go/tools/cmd/staticcheck $staticcheck
	export_tool SPOKEFS_ACTIONLINT gotool actionlint github.com/rhysd/actionlint/cmd/actionlint $actionlint
	python_linters
}

package_builder() {
	export_tool SPOKEFS_NFPM gotool nfpm github.com/goreleaser/nfpm/v2/cmd/nfpm $nfpm
}

for_main_paths() {
	debian linux.uml:user-mode-linux mount.nfs:nfs-common busybox:busybox-static ip:iproute2 setpriv:util-linux \
		fusermount3:fuse3 fio:fio sqlite3:sqlite3 rsync:rsync
	/usr/bin/python3 -c 'import importlib.util as u; assert u.find_spec("torch")' 2>/dev/null || debian python3-torch:python3-torch
	export_tool SPOKEFS_MINIO minio_server
	echo "export PATH=\$PATH:/usr/sbin:/sbin"
}

for_long_tests() {
	for_main_paths
	/usr/bin/python3 -c 'import pip, wheel' 2>/dev/null || debian python3-pip:python3-pip
	package_builder
	debian nfs-ls:libnfs-utils aws:awscli curl:curl groff:groff-base systemd-analyze:systemd keepalived:keepalived rclone:rclone
	prometheus
	# These suites also get their tools by themselves, but then several would use apt at once.
	if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
		bash "$e2e/harness/testdata/samba.sh" smbd:samba smbclient:smbclient '/usr/lib*/*/samba/vfs/shadow_copy2.so:samba-vfs-modules' >&2
		"$e2e/protocols/transfer/tools.sh" >/dev/null
		"$e2e/operating/console/tools.sh"
	fi
	# The test of 'go install' takes the libraries' go.mod files from the cache, and a build downloads only some of them.
	go -C "$e2e" mod graph >/dev/null
	"$e2e/deploy/clouds/tools.sh"
	# Without git's history it says so and exits with 3. The tests of upgrades then skip, or fail under REQUIRE=1.
	"$e2e/operating/upgrade/build.sh" >/dev/null || [ $? = 3 ]
	export_tool SPOKEFS_VERSITYGW gotool versitygw github.com/versity/versitygw/cmd/versitygw $versitygw
}

for_benchmarks() {
	debian ganesha.nfsd:nfs-ganesha-vfs
	for_long_tests
}

export PATH=$PATH:/usr/sbin:/sbin
case ${1:-all} in
all) for_long_tests ;;
main-paths) for_main_paths ;;
lint) linters ;;
dist) package_builder ;;
arm64) debian qemu-aarch64:qemu-user ;;
bench) for_benchmarks ;;
*) echo "usage: $0 [main-paths|lint|dist|arm64|bench]" >&2; exit 2 ;;
esac
