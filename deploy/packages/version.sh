#!/usr/bin/env bash
# Prints the version to build: VERSION, or else the commit's tag, or else a development version from its time and hash.
set -euo pipefail
version=${VERSION:-$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null ||
	TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=0.1.0-dev.%cd.g%h)}
version=${version#v}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] || { echo "VERSION must be like 1.2.3 or 1.2.3-rc.1, got $version" >&2; exit 1; }
echo "$version"
