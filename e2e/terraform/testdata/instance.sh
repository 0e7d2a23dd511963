#!/bin/bash
# instance.sh SCRATCH FILES: boots an instance in a throwaway copy of this machine's root, and then does nothing.
# FILES has hosts, user-data, aws and systemctl. This must be process 1 of new mount and PID namespaces.
set -euo pipefail
[ $$ = 1 ]
scratch=$1 files=$2 root=$1/root
mount --make-rprivate /
mount -t tmpfs tmpfs "$scratch"
mkdir "$scratch"/{upper,work,root}
mount -t overlay overlay -o "lowerdir=/,upperdir=$scratch/upper,workdir=$scratch/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
for dir in run tmp mnt root; do
	mount -t tmpfs tmpfs "$root/$dir"
done
# What this machine has of spokefs is not the instance's.
rm -rf "$root"/{etc,var/lib}/spokefs
mount --bind "$files/hosts" "$root/etc/hosts"
install -m 755 "$files"/{aws,systemctl} "$root/usr/local/bin"
cp "$files/user-data" "$root/run"
mkdir "$root/run/old"
cd "$root"
pivot_root . run/old
umount --lazy /run/old
bash /run/user-data
echo booted
while :; do sleep 3600; done
