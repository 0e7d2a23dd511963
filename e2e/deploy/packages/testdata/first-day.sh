#!/bin/bash
# Installs the package and uses it with all of its defaults, as root.
set -euxo pipefail
trap 'tail -n 20 /run/spokefs-*.log' ERR
fails() { if "$@"; then return 1; fi; }
cd /
mkdir -p /run/systemd/system
rm -rf /etc/spokefs /var/lib/spokefs /mnt/* /etc/dpkg/dpkg.cfg.d # that last one may exclude man pages

dpkg --install --no-triggers /tmp/spokefs.deb
[ "$(spokefs --version)" = "spokefs v1.2.3" ]
ls /usr/share/man/man1/spokefs-hub-init.1.gz /usr/share/bash-completion/completions/spokefs /usr/share/doc/spokefs/docs/getting-started.md
[ -x /usr/share/spokefs/slurm/spokefs-prolog ]
problems=$(systemd-analyze verify --man=no /usr/lib/systemd/system/spokefs-{hub,spoke,keeper}.service 2>&1)
fails grep spokefs <<<"$problems"

umask 077

# Three commands lead to a mount that every user can write to.
spokefs hub init --bucket /srv/bucket --address 127.0.0.1 --encrypt
token=$(spokefs spoke token west --namespace main)
spokefs spoke join "$token" --mount /mnt/main
[ "$(stat -c %U "/proc/$(cat /run/spokefs-hub.service.pid)/fd" /etc/spokefs/hub.master-key | uniq)" = spokefs ]
setpriv --reuid 1000 --regid 1000 --clear-groups dd if=/usr/bin/dpkg of=/mnt/main/file bs=1M conv=fsync
spokefs cat main:/file | cmp - /usr/bin/dpkg
spokefs config check
systemctl reload spokefs-hub spokefs-spoke

# A file stays open while the spoke restarts.
exec 3</mnt/main/file
systemctl restart spokefs-spoke 3<&-
cmp - /usr/bin/dpkg <&3
exec 3<&-

# An entry of a private fstab, mounted by mount(8) through the helper.
mkdir "/mnt/from fstab"
echo 'spokefs:main /mnt/from\040fstab fuse.spokefs defaults,_netdev,nofail,x-systemd.requires=spokefs-spoke.service 0 0' >/tmp/fstab
for _ in 1 2; do
	mount --fstab /tmp/fstab --all
done
fails mount --fstab /tmp/fstab "/mnt/from fstab"
[ "$(grep -c 'from.040fstab' /proc/self/mountinfo)" = 1 ]
cmp "/mnt/from fstab/file" /usr/bin/dpkg
head -c 20M /dev/urandom >"/mnt/from fstab/closed"
LIBMOUNT_DEBUG=cxt umount "/mnt/from fstab" 2>/tmp/umount.log
grep -qE 'umount.fuse.spokefs +\.\.\. found' /tmp/umount.log
rmdir "/mnt/from fstab"
mkdir "/mnt/from fstab"
mount --fstab /tmp/fstab "/mnt/from fstab"
spokefs umount "/mnt/from fstab"
spokefs mount main /mnt/plain
LIBMOUNT_DEBUG=cxt umount /mnt/plain 2>/tmp/umount.log
grep -qE 'umount.fuse.spokefs +\.\.\. found' /tmp/umount.log
fails mount -t fuse.spokefs spokefs:typo "/mnt/from fstab"
fails mount -t fuse.spokefs -o data=/nowhere,wait=1ms spokefs:main "/mnt/from fstab"
fails mountpoint "/mnt/from fstab"

# An upgrade leaves the nodes running. A removal stops them, and keeps their files.
dpkg --install --no-triggers /tmp/spokefs.deb
cmp /mnt/main/file /usr/bin/dpkg
dpkg --purge --no-triggers spokefs
fails mountpoint /mnt/main
fails mkdir /mnt/main/lost
fails test -e /usr/bin/spokefs
ls /etc/spokefs/hub.toml /etc/spokefs/hub.master-key /var/lib/spokefs/hub/ca /srv/bucket/OWNER
grep "config reloaded" /run/spokefs-hub.service.log
grep "config reloaded" /run/spokefs-spoke.service.log

# A hub without a master key hands over its recovery key, which a restore as the hub's user can read.
rm -rf /etc/spokefs /var/lib/spokefs/hub
dpkg --install --no-triggers /tmp/spokefs.deb
spokefs hub init --bucket /srv/second --address 127.0.0.1
spokefs status
spokefs hub backup
setpriv --reuid spokefs --regid spokefs --clear-groups spokefs hub restore /etc/spokefs/hub.toml --verify 2>/tmp/verify.log
fails grep 'recovery key' /tmp/verify.log
systemctl stop spokefs-hub
