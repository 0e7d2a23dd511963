#!/usr/bin/env bash
# apart.sh N: for 'go test -exec'. Runs each test of a package in a process of its own, N at a time.
#
# t.Parallel would not do for tests that stop the servers of their own mounts. A program that one test starts
# inherits the other tests' open files for a moment, with their locks, and closing those waits for the stopped server.
set -euo pipefail

one() {
	local output
	output=$("${@:2}" -test.v -test.run "^$1\$" 2>&1) || { printf '%s\nFAIL\t%s\n' "$output" "$1"; return 1; }
	[[ $output != *"--- SKIP: "* ]] || grep -vE '^ *(=== |--- PASS|PASS)' <<<"$output" # the reason is logged
	printf 'ok  \t%s\t%ds\n' "$1" "$SECONDS"
}
export -f one

"$2" -test.list '^(Test|Example|Fuzz)' | xargs -P "$1" -I {} bash -c 'one "$@"' one {} "${@:2}"
