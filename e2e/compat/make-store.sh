#!/usr/bin/env bash
# make-store.sh BINARY DIRECTORY/store-RELEASE-WORD[-WORD...].tar.zst
#
# Has a released binary write a small store for TestUpgrade. Every store has files, a snapshot, a quota, a backup, and a
# spoke that was killed with acknowledged writes in its journal. The words in its name say what else it has:
#
#   clear, encrypted   the hub's bucket
#   unraised           the hub stays at the cluster version at which it starts
#   three              three hub nodes
#   standby            a standby that has caught up
#   conflict           a spoke has returned with changes that conflict with the hub's
#   bucket             two imports of a bucket, one with metadata; SPOKEFS_MINIO must name minio
#   directory          an import of a directory
#
# The hub is killed too, so the last three are in its Raft log and not yet in its state. tree.txt says what the binary
# itself showed at the end. The script needs root, /dev/fuse, curl, zstd, and ports 9070 and 9071 of 127.0.70.0/24.
set -Eeuo pipefail
bin=$(readlink -f "$1") out=$(readlink -f "$2")
dir=$(mktemp -d)
declare -A pids
trap 'set +e; { kill -9 "${pids[@]}"; wait; umount -l "$dir/mnt"; chattr -i "$dir/mnt"; } 2>/dev/null; rm -rf --one-file-system "$dir"' EXIT
trap 'tail -q -n 10 "$dir"/*.log >&2; echo "failed in line $LINENO" >&2' ERR
cd "$dir"
umask 077

has() { [[ $(basename "$out" .tar.zst)- == *-$1-* ]]; }
at_hub() { timeout 120 "$bin" "$@" --socket hub/admin.sock; }
lines() { seq -f "$1 %g" "$2"; } # the content of a file; the test computes the same

await() {
	local end=$((SECONDS + 40))
	until "$@" >awaited.log 2>&1; do
		((SECONDS < end)) || return 1
		sleep 0.1
	done
}

# start NAME ARGUMENT...: runs a node, and waits until it serves.
start() {
	: >"$1.out"
	"$bin" "${@:2}" >"$1.out" 2>>"$1.log" &
	pids[$1]=$!
	await grep -qxE 'ready|standing by' "$1.out"
}

crash() {
	local name
	for name; do kill -9 "${pids[$name]}"; done
	for name; do
		wait "${pids[$name]}" 2>/dev/null || true
		unset "pids[$name]"
	done
}

# hub_config NAME NUMBER BUCKET
hub_config() {
	printf '[hub]\ndata = "%s/%s"\nlisten = "127.0.70.%d:9070"\nlease = "5s"\n' "$dir" "$1" "$2"
	if has three; then printf 'name = "hub-%d"\ncluster = "127.0.70.%d:9071"\n' "$2" "$2"; fi
	if has directory; then printf 'import_dirs = ["%s/source"]\n' "$dir"; fi
	printf '[hub.bucket]\npath = "%s/%s"\n' "$dir" "$3"
	if has encrypted; then printf '[hub.encryption]\nkey_file = "%s/master"\n' "$dir"; fi
	if has bucket; then printf '[[hub.source]]\nbucket = "source"\nendpoint = "%s"\ncredentials = "%s/credentials"\n' "$s3" "$dir"; fi
}

start_hub() {
	printf '1%.0s' {1..64} >master
	hub_config hub 1 bucket >hub.toml
	if has standby; then
		printf '[hub.standby]\naddress = "127.0.70.4:9070"\n[hub.standby.bucket]\npath = "%s/standby-bucket"\n' "$dir" >>hub.toml
	fi
	start hub hub hub.toml
	has unraised || at_hub hub raise
	if has three; then
		for i in 2 3; do
			hub_config "hub-$i" "$i" bucket >"hub-$i.toml"
			start "hub-$i" hub run "hub-$i.toml" --join "$(at_hub hub token)"
		done
	fi
	if has standby; then
		hub_config standby 4 standby-bucket >standby.toml
		start standby hub standby standby.toml
	fi
	at_hub namespace create main
	at_hub portal create main --namespace main --durable spoke
	at_hub key create --uid 7 >/dev/null
}

start_spoke() {
	"$bin" spoke join "$(at_hub spoke token west --namespace main)" --data spoke
	printf '[spoke]\ndata = "%s/spoke"\n[[spoke.fuse]]\nportal = "main"\ndir = "%s/mnt"\n' "$dir" "$dir" >spoke.toml
	start spoke spoke run spoke.toml
}

write_files() {
	mkdir mnt/dir mnt/late
	lines small 10 >mnt/dir/small
	lines first 2500 >mnt/dir/large
	ln -s dir/large mnt/link
	at_hub cat main:/dir/large >/dev/null # a snapshot need not wait for the upload
	at_hub snapshot create main before
	lines second 2500 >mnt/dir/large
	at_hub quota set main:/dir --bytes 1MiB --files 100
	at_hub cat main:/dir/large | cmp - <(lines second 2500)
	at_hub hub backup
}

# The spoke changes a directory while the hub is down, and is killed. It returns after the hub has taken one of its names.
make_conflict() {
	mkdir mnt/shared
	for i in $(seq 10); do lines "own$i" 1 >"mnt/shared/$i"; done # after such a run, the spoke defers its changes there
	sleep 1
	kill -STOP "${pids[hub]}"
	lines spoke 2500 | timeout 4 dd of=mnt/shared/both conv=excl status=none
	timeout 4 mv mnt/shared/9 mnt/shared/renamed
	timeout 4 rm mnt/shared/10
	sleep 0.5
	crash hub spoke
	start hub hub hub.toml
	lines hub 2500 >both
	await take_name
	start spoke spoke run spoke.toml
	await grep -rqx 'spoke 2500' mnt/.spokefs-parked
	await is_published
}

take_name() {
	at_hub revoke --accept-loss main || true # the hub may hold the directory for the spoke
	at_hub cp both main:/shared/both
}

is_dirty() { "$bin" status --json --socket spoke/admin.sock | grep '"dirty":'; }
is_published() { ! is_dirty; }

s3=http://127.0.70.5:9070
request() { curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u store:storesecret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }

# put KEY [METADATA...]: stores standard input in the source bucket, and in the directory from which the test serves it.
put() {
	local headers=() item
	for item in "${@:2}"; do headers+=(-H "x-amz-meta-$item"); done
	mkdir -p "objects/$(dirname "$1")"
	cat >"objects/$1"
	request -T "objects/$1" "${headers[@]}" "$s3/source/$1"
}

delete() {
	request -X DELETE "$s3/source/$1"
	rm "objects/$1"
}

start_minio() {
	printf '[default]\naws_access_key_id = store\naws_secret_access_key = storesecret\n' >credentials
	MINIO_ROOT_USER=store MINIO_ROOT_PASSWORD=storesecret MINIO_BROWSER=off MINIO_UPDATE=off \
		"$SPOKEFS_MINIO" server --address "${s3#http://}" minio >minio.log 2>&1 &
	pids[minio]=$!
	await request -X PUT "$s3/source"
}

# Each import runs twice, and its source changes in between.
import_bucket() {
	local prefix
	for prefix in plain described; do
		lines kept 2500 | put $prefix/a/b/kept 'mode: 0100640' 'uid: 7' 'gid: 8' 'mtime: 1500000000.000000001'
		lines before 2500 | put $prefix/a/changed 'mode: 0100600'
		lines deleted 1 | put $prefix/deleted
		printf a/changed | put $prefix/link.rclonelink 'mode: 0120777'
	done
	request -X PUT -d '' -H 'x-amz-meta-mode: 040750' -H 'x-amz-meta-uid: 9' "$s3/source/described/a/"
	at_hub import s3://source/plain main:/plain --uid 5
	at_hub import s3://source/described main:/described --metadata
	for prefix in plain described; do
		lines after 2600 | put $prefix/a/changed 'mode: 0100604'
		lines added 1 | put $prefix/added
		delete $prefix/deleted
	done
	at_hub import s3://source/plain main:/plain
	at_hub import s3://source/described main:/described --metadata
}

# The test cannot have the source at this path, so the second run migrates.
import_directory() {
	mkdir -p source/a/b source/emptied
	lines kept 2500 >source/a/b/kept
	lines before 2500 >source/a/changed
	lines deleted 1 >source/emptied/deleted
	ln -s a/changed source/link
	chown 7:8 source/a/b/kept source/a
	chmod 750 source/a
	sleep 3 # an import passes over files that have just changed
	at_hub import "$dir/source" main:/directory
	lines after 2600 >source/a/changed
	lines added 1 >source/added
	rm -r source/emptied
	sleep 3
	at_hub import "$dir/source" main:/directory --migrate --wait
}

# Each line has an entry's path, inode, type, mode, owner, group, size and time, and a file's SHA-256.
list_tree() (
	cd mnt
	shopt -s dotglob
	for top in */; do
		case $top in late/ | .snapshot/ | .spokefs/) continue ;; esac
		find "${top%/}" -mindepth 1 -printf '/%p %i %y %m %U %G %s %T@' \
			\( -type f -exec sh -c 'echo " $(sha256sum <"$0" | cut -c 1-64)"' {} \; -o -printf '\n' \)
	done | LC_ALL=C sort
)

# A file in place of the directory of packs keeps the spoke from publishing what it writes from now on.
crash_with_a_journal() {
	local packs
	packs=$(echo bucket/main-*)
	mv "$packs" packs
	touch "$packs"
	lines journal 2500 >mnt/late/file
	sync mnt/late/file
	for i in $(seq 20); do lines "name$i" 1 >"mnt/late/$i"; done
	sync mnt/late/*
	is_dirty
	if has standby; then sleep 7; fi # the hub ships its log every second, and the standby looks every five
	crash "${!pids[@]}"
	umount -l mnt
	rm "$packs"
	mv packs "$packs"
}

if has bucket; then start_minio; fi
mkdir source
start_hub
start_spoke
write_files
if has conflict; then make_conflict; fi
if has bucket; then import_bucket; fi
if has directory; then import_directory; fi
list_tree >tree.txt
at_hub status --json | grep '"level":'
if has standby; then sleep 3 && await "$bin" hub standby standby.toml --verify; fi
crash_with_a_journal
if grep 'metadata saved' hub*.log; then
	echo "a scheduled backup has flushed the hub's state: try again on a less busy machine" >&2
	exit 1
fi
find . -type s -delete
find . -name 'LOCK*' -type f -exec truncate -s 0 {} + # they name this machine's processes and mounts
for name in hub hub-2 hub-3 standby spoke bucket standby-bucket objects tree.txt; do
	if [ -e $name ]; then echo $name; fi
done | tar --sort=name -c -T - | zstd -19 -q -f -o "$out"
chmod 644 "$out"
