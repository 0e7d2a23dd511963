#!/usr/bin/env bash
# tools.sh: builds fake-gcs-server, installs Azurite with npm, and prints the environment that finds them.
#
#   eval "$(e2e/deploy/clouds/tools.sh)"
set -euo pipefail
fake_gcs=v1.56.1
azurite=3.38.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools

d=$cache/fake-gcs-server@$fake_gcs
mkdir -p "$d"
[ -x "$d/fake-gcs-server" ] || (cd "$d" && GOFLAGS=-trimpath GOBIN=$d go install "github.com/fsouza/fake-gcs-server@$fake_gcs" >&2)
echo "export SPOKEFS_FAKE_GCS=$d/fake-gcs-server"

d=$cache/azurite@$azurite
mkdir -p "$d"
[ -x "$d/node_modules/.bin/azurite-blob" ] || npm install --silent --omit=dev --prefix "$d" "azurite@$azurite" >&2
echo "export SPOKEFS_AZURITE=$d/node_modules/.bin/azurite-blob"
