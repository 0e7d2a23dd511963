#!/usr/bin/env bash
# dist.sh OUTDIR ARCH...: builds a tarball, a .deb and an .rpm for each architecture (amd64, arm64), and their checksums.
set -euo pipefail
umask 022
mkdir -p "$1"
out=$(realpath "$1")
shift
cd "$(dirname "$0")/../.."
repo=$PWD
go=${GO:-go}
tools=$(e2e/tools.sh dist)
eval "$tools"

VERSION=$(deploy/packages/version.sh)
export VERSION
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# build ARCH builds the static program, once. GOFLAGS may have the tests' build tags.
build() {
	[ -f "$work/spokefs-$1" ] || GOFLAGS= CGO_ENABLED=0 GOOS=linux GOARCH=$1 \
		"$go" -C "$repo" build -trimpath -ldflags "-s -w -X main.release=v$VERSION" -o "$work/spokefs-$1" ./cmd/spokefs
}

# Everything but the program is the same for all architectures. The tree has the layout of /usr/local.
build "$("$go" env GOHOSTARCH)"
native=$work/spokefs-$("$go" env GOHOSTARCH)
tree=$work/tree
mkdir -p "$tree"/{bin,sbin,lib/systemd/system,share/{doc/spokefs,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}}
ln -s ../bin/spokefs "$tree/sbin/mount.fuse.spokefs"
ln -s ../bin/spokefs "$tree/sbin/umount.fuse.spokefs"
cp deploy/packages/*.service "$tree/lib/systemd/system"
install -D -t "$tree/share/spokefs/slurm" deploy/slurm/spokefs-{prolog,epilog}
cp -r README.md CHANGELOG.md SECURITY.md LICENSE docs "$tree/share/doc/spokefs"
"$native" man "$tree/share/man/man1" >/dev/null
gzip -9n "$tree"/share/man/man1/*
"$native" completion bash >"$tree/share/bash-completion/completions/spokefs"
"$native" completion zsh >"$tree/share/zsh/site-functions/_spokefs"
"$native" completion fish >"$tree/share/fish/vendor_completions.d/spokefs.fish"
chmod -R u=rwX,go=rX "$tree"
cp deploy/packages/{postinstall.sh,preremove.sh,spokefs-spoke-smb.conf} "$work"

cd "$work"
mkdir packages
for arch; do
	build "$arch"
	cp "spokefs-$arch" tree/bin/spokefs
	cp "$repo"/deploy/packages/*.service tree/lib/systemd/system
	for format in deb rpm; do
		ARCH=$arch "$SPOKEFS_NFPM" package --config "$repo/deploy/packages/nfpm.yaml" --packager $format --target packages >/dev/null
	done
	sed -i 's|/usr/bin/spokefs|/usr/local/bin/spokefs|' tree/lib/systemd/system/*
	name=spokefs-$VERSION-linux-$arch
	tar --create --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --transform="s|^tree|$name|S" tree |
		gzip -n >"packages/$name.tar.gz"
done
cd packages
sha256sum -- * >../SHA256SUMS
mv -- * ../SHA256SUMS "$out"
sed "s|.*  |$out/|" "$out/SHA256SUMS"
