#!/usr/bin/env bash
# make-store.sh BINARY clear|encrypted OUT.tar.zst
#
# Has a released binary write the small store that TestUpgrade opens: files, a snapshot, a quota, a backup, and a
# spoke that was killed with acknowledged writes in its journal. Needs root, /dev/fuse, zstd and port 27070.
set -euo pipefail
bin=$(readlink -f "$1") kind=$2 out=$(readlink -f "$3")
dir=$(mktemp -d) hub='' spoke=''
trap 'set +e; kill -9 $hub $spoke 2>/dev/null; umount -l "$dir/mnt" 2>/dev/null; rm -rf --one-file-system "$dir"' EXIT
cd "$dir"
umask 077

at_hub() { "$bin" "$@" --socket hub/admin.sock; }
await() { until "$@" 2>/dev/null; do sleep 0.1; done; }
lines() { seq -f "$1 %g" "$2"; } # the content of a file; the test computes the same

printf '[hub]\ndata = "%s/hub"\nlisten = "127.0.0.1:27070"\nlease = "5s"\n[hub.bucket]\npath = "%s/bucket"\n' "$dir" "$dir" >hub.toml
if [ "$kind" = encrypted ]; then
	printf '1%.0s' {1..64} >master
	printf '[hub.encryption]\nkey_file = "%s/master"\n' "$dir" >>hub.toml
fi
"$bin" hub hub.toml >hub.out &
hub=$!
await grep -qx ready hub.out
at_hub hub raise
at_hub namespace create main
at_hub portal create main --namespace main --durable spoke
at_hub key create --uid 7 >/dev/null
"$bin" spoke join "$(at_hub spoke token west --namespace main)" --data spoke
printf '[spoke]\ndata = "%s/spoke"\n[[spoke.fuse]]\nportal = "main"\ndir = "%s/mnt"\n' "$dir" "$dir" >spoke.toml
"$bin" spoke run spoke.toml >spoke.out &
spoke=$!
await grep -qx ready spoke.out

mkdir mnt/dir mnt/late
lines small 10 >mnt/dir/small
lines first 2500 >mnt/dir/large
ln -s dir/large mnt/link
at_hub snapshot create main before
lines second 2500 >mnt/dir/large
at_hub quota set main:/dir --bytes 1MiB --files 100
at_hub cat main:/dir/large | cmp - <(lines second 2500)
at_hub hub backup

# A file in place of the directory of packs keeps the spoke from publishing what it writes from now on.
packs=$(echo bucket/main-*)
mv "$packs" packs
touch "$packs"
lines journal 2500 >mnt/late/file
sync mnt/late/file
for i in $(seq 20); do lines "name$i" 1 >"mnt/late/$i"; done
sync mnt/late/*
"$bin" status --json --socket spoke/admin.sock | grep '"dirty":'
kill -9 "$spoke" "$hub"
wait || true
umount -l mnt
rm "$packs"
mv packs "$packs"
find . \( -type s -o -name 'LOCK*' \) -delete
tar --sort=name -c hub spoke bucket | zstd -19 -q -f -o "$out"
chmod 644 "$out"
