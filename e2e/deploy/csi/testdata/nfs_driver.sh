# What csi-driver-nfs and the kubelet do with the manifests in deploy/nfs. The test sets $STATIC_SHARE, $STATIC_OPTIONS,
# $CLASS_SHARE, $CLASS_OPTIONS and $CLASS_MODE from them.
set -euo pipefail
trap 'echo "failed: $BASH_COMMAND"' ERR

# publish SOURCE TARGET OPTIONS
publish() {
	mkdir -p "$2"
	mount -t nfs -o "$3,port=$PORT" "$SERVER:$1" "$2"
}
as_user() { setpriv --reuid 1000 --regid 1000 --groups 2000 "$@"; }
fails() { if "$@" 2>/dev/null; then return 1; fi; }

# A PersistentVolume, for a pod that writes and for one that only reads.
publish "$STATIC_SHARE" /tmp/static "$STATIC_OPTIONS"
[ "$(cat /tmp/static/existing)" = "from the hub" ]
as_user sh -c 'echo from a pod >/tmp/static/written'
publish "$STATIC_SHARE" /tmp/reader "$STATIC_OPTIONS,ro"
[ "$(cat /tmp/reader/written)" = "from a pod" ]
fails as_user touch /tmp/reader/refused

# A second pod, which shares no cache with the first, meets its lock at the server.
publish "$STATIC_SHARE" /tmp/second "$STATIC_OPTIONS,nosharecache"
as_user sh -ec 'exec 7<>/tmp/static/written 8<>/tmp/second/written; flock 7; flock -n 8 && exit 1; flock -u 7; flock -n 8'
umount /tmp/reader /tmp/static /tmp/second

# CreateVolume mounts the share and makes a directory.
for volume in pvc-1 team/pvc-2; do
	publish "$CLASS_SHARE" /tmp/controller "$CLASS_OPTIONS"
	mkdir -p "/tmp/controller/$volume"
	chmod "$CLASS_MODE" "/tmp/controller/$volume"
	umount /tmp/controller
done

# NodePublishVolume mounts that directory as a share of its own. The kubelet applies fsGroup and asks for statistics.
publish "$CLASS_SHARE/pvc-1" /tmp/pod "$CLASS_OPTIONS"
[ "0$(stat -c %a /tmp/pod)" = "$CLASS_MODE" ]
[ -z "$(ls -A /tmp/pod)" ]
chgrp -R 2000 /tmp/pod
chmod -R g+rwXs /tmp/pod
as_user sh -c 'cd /tmp/pod && mkdir -p a/b && head -c 300000 /dev/urandom >a/b/data && ln -s a/b/data link && chmod 700 a'
[ "$(stat -c %u:%g /tmp/pod/a/b/data)" = 1000:2000 ]
[ "$(stat -f -c %b /tmp/pod)" -gt 0 ]
sum=$(md5sum </tmp/pod/link)

# A clone is a copy between two mounts.
publish "$CLASS_SHARE/team/pvc-2" /tmp/clone "$CLASS_OPTIONS"
cp -a /tmp/pod/. /tmp/clone
umount /tmp/pod /tmp/clone

# DeleteVolume removes the tree and its empty parents, or renames it.
publish "$CLASS_SHARE" /tmp/controller "$CLASS_OPTIONS"
[ "$(md5sum </tmp/controller/team/pvc-2/link)" = "$sum" ]
[ "$(stat -c %u:%a /tmp/controller/team/pvc-2/a)" = "$(stat -c %u:%a /tmp/controller/pvc-1/a)" ]
rm -r /tmp/controller/team/pvc-2
rmdir /tmp/controller/team
mv /tmp/controller/pvc-1 /tmp/controller/archived-pvc-1
umount /tmp/controller
fails publish "$CLASS_SHARE/pvc-1" /tmp/pod "$CLASS_OPTIONS,retry=0"
echo "all is well"
