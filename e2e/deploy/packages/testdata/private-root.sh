#!/bin/bash
# private-root.sh SCRATCH DEB: runs first-day.sh in a throwaway copy of this machine's root. It must be process 1 of new
# mount, PID and network namespaces, so that nothing outlives it.
set -euo pipefail
[ $$ = 1 ]
scratch=$1 deb=$2 here=$(dirname "$0")
ip link set lo up
mount -t tmpfs tmpfs "$scratch"
mkdir "$scratch"/{upper,work,root}
root=$scratch/root
mount -t overlay overlay -o "lowerdir=/,upperdir=$scratch/upper,workdir=$scratch/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
for dir in run tmp; do
	mount -t tmpfs tmpfs "$root/$dir"
done
cp "$deb" "$root/tmp/spokefs.deb"
cp "$here/first-day.sh" "$root/tmp"
install -D -m 755 "$here/systemctl.sh" "$root/tmp/bin/systemctl"
exec chroot "$root" env -i HOME=/root PATH=/tmp/bin:/usr/sbin:/usr/bin:/sbin:/bin AWS_EC2_METADATA_DISABLED=true bash /tmp/first-day.sh
