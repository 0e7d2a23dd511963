#!/usr/bin/env bash
# build.sh [VERSION...]: builds releases from their commits in releases.txt, once, and prints the paths of the programs.
# Without arguments it builds all. It exits with 3 if this checkout lacks a release's commit.
set -euo pipefail
cd "$(dirname "$0")"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools

# build VERSION COMMIT DIRECTORY
build() {
	if ! git cat-file -e "$2^{commit}" 2>/dev/null; then
		echo "cannot build release $1: git does not have its commit $2 here. Use a clone with its history ('git fetch --unshallow')." >&2
		exit 3
	fi
	echo "building spokefs $1" >&2
	rm -rf "$3/source"
	mkdir "$3/source"
	git -C ../../.. archive "$2" | tar -x -C "$3/source"
	CGO_ENABLED=0 GOFLAGS=-trimpath go -C "$3/source" build -buildvcs=false -ldflags=-w -o ../spokefs.new ./cmd/spokefs >&2
	mv "$3/spokefs.new" "$3/spokefs"
	rm -rf "$3/source"
}

for version in ${*:-$(cut -d ' ' -f 1 releases.txt)}; do
	commit=$(awk -v version="$version" '$1 == version { print $2 }' releases.txt)
	[ -n "$commit" ] || { echo "releases.txt has no release $version" >&2; exit 2; }
	d=$cache/spokefs@$version-${commit:0:12}
	mkdir -p "$d"
	(
		flock 9
		[ -x "$d/spokefs" ] || build "$version" "$commit" "$d"
	) 9>"$d.lock"
	echo "$d/spokefs"
done
