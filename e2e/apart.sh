#!/usr/bin/env bash
# apart.sh N DIR[:TEST]...: runs each test in a process of its own, N at a time. A directory alone stands for all its tests.
#
# t.Parallel would not do for tests that stop the servers of their own mounts. A program that one test starts
# inherits the other tests' open files for a moment, with their locks, and closing those waits for the stopped server.
set -euo pipefail
at_once=$1
shift
built=$(mktemp -d)
trap 'rm -rf "$built"' EXIT
"${GO:-go}" test -vet=off -ldflags=-w -c -o "$built/" "${@%:*}"

# list DIR[:TEST] prints a line "DIR TEST" for each test. It fails if there is none, so that no renamed test drops out unseen.
list() {
	local dir=${1%:*} pattern='^(Test|Example|Fuzz)' tests
	[[ $1 != *:* ]] || pattern="^${1##*:}\$"
	tests=$(cd "$dir" && "$built/${dir##*/}.test" -test.list "$pattern")
	if [ -z "$tests" ]; then
		printf 'FAIL\t%s\tno such test\n' "$1" >&2
		return 1
	fi
	sed "s|^|$dir |" <<<"$tests"
}

# one DIR TEST
# The output goes to a file, because a pipe would wait for every process that a failed test has left behind.
one() {
	local output
	output=$(mktemp -p "$built")
	if ! (cd "$1" && "$built/${1##*/}.test" -test.v -test.paniconexit0 -test.timeout 30m -test.run "^$2\$") >>"$output" 2>&1; then
		cat "$output"
		printf 'FAIL\t%s\t%s\n' "$1" "$2"
		grep -aE '^ +\w+\.go:[0-9]+: ' "$output" | tail -n 12 # again, since the nodes' logs bury the reason
		return 1
	fi
	! grep -qF -- '--- SKIP: ' "$output" || grep -avE '^ *(=== |--- PASS|PASS)' "$output" # the reason is logged
	printf 'ok  \t%s\t%s\t%ds\n' "$1" "$2" "$SECONDS"
}
export -f one
export built

for selection; do
	list "$selection"
done >"$built/tests"
xargs -P "$at_once" -L 1 bash -c 'one "$@"' one <"$built/tests"
