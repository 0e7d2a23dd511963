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
mkdir -p "$root/dev/disk"
for dir in run tmp mnt root dev/disk; do # the last hides this machine's own instance storage
	mount -t tmpfs tmpfs "$root/$dir"
done
# What this machine has of spokefs is not the instance's.
rm -rf "$root"/{etc,var/lib,var/cache}/spokefs
mount --bind "$files/hosts" "$root/etc/hosts"
install -m 755 "$files"/{aws,systemctl} "$root/usr/local/bin"
cp "$files/user-data" "$root/run"
mkdir "$root/run/old"
cd "$root"
pivot_root . run/old
umount --lazy /run/old
# Two files stand in for instance storage, each with two names, as udev gives them.
mkdir /dev/disk/by-id
for disk in 1 2; do
	truncate --size 2G /run/nvme$disk
	for name in AWS$disk AWS${disk}_1; do
		ln -s /run/nvme$disk /dev/disk/by-id/nvme-Amazon_EC2_NVMe_Instance_Storage_$name
	done
done
bash /run/user-data
echo booted
while :; do sleep 3600; done
