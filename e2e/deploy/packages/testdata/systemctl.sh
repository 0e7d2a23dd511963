#!/bin/bash
# Stands in for systemctl where systemd does not run. It runs the installed units' own commands as their users.
set -euo pipefail
verb=$1
for unit; do
	[[ $unit == spokefs-* ]] || continue
	unit=${unit%.service}.service
	file=/usr/lib/systemd/system/$unit
	MAINPID=$(cat "/run/$unit.pid" 2>/dev/null || true)
	user=$(sed -n 's/^User=//p' "$file")
	as=(setpriv --reuid "${user:-root}" --regid "${user:-root}" --clear-groups --no-new-privs)
	case $verb in
	cat) cat "$file" ;;
	enable | start)
		! kill -0 "$MAINPID" 2>/dev/null || continue
		# shellcheck disable=SC2046
		"${as[@]}" $(sed -n 's/^ExecStart=//p' "$file") </dev/null >>"/run/$unit.log" 2>&1 &
		echo $! >"/run/$unit.pid"
		# shellcheck disable=SC2046
		"$0" start $(sed -n 's/^Wants=//p' "$file")
		;;
	restart) "$0" stop "$unit" && "$0" start "$unit" ;;
	is-active) kill -0 "$MAINPID" ;;
	reload) sed -n 's/^ExecReload=//p' "$file" | MAINPID=$MAINPID "${as[@]}" sh -e ;;
	disable | stop) kill "$MAINPID" && tail --pid "$MAINPID" -s 0.05 -f /dev/null ;;
	*) exit 1 ;;
	esac
done
