#!/usr/bin/env bash
# tools.sh: installs OpenTofu and the AWS provider (1.4 GB, from conda-forge), and prints the environment that finds them.
#
#   eval "$(e2e/deploy/terraform/tools.sh)"
set -euo pipefail
opentofu=1.11.5
provider=6.46.0
d=${XDG_CACHE_HOME:-$HOME/.cache}/spokefs-tools/opentofu@$opentofu-$provider

# The instances have their own PATH, so an AWS CLI from elsewhere does not do.
[ -x /usr/bin/aws ] || DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends awscli >&2

mkdir -p "$(dirname "$d")"
[ -e "$d/installed" ] || (
	flock 9
	[ ! -e "$d/installed" ] || exit 0
	command -v micromamba >/dev/null || { echo "OpenTofu is not installed, and there is no micromamba to get it" >&2; exit 1; }
	echo "installing OpenTofu $opentofu and the AWS provider $provider" >&2
	rm -rf "$d"
	micromamba create -q -y -p "$d" -c conda-forge --override-channels "opentofu=$opentofu" "terraform-provider-aws=$provider" >&2
	touch "$d/installed"
) 9>"$d.lock"
echo "export SPOKEFS_TOFU=$d/bin/tofu"
echo "export SPOKEFS_AWS_PROVIDER=$(find "$d/plugins" -type d -path "*/aws/$provider/linux_*" -prune)"
