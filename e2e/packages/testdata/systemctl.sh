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
	enable)
		# shellcheck disable=SC2046
		"${as[@]}" $(sed -n 's/^ExecStart=//p' "$file") </dev/null >>"/run/$unit.log" 2>&1 &
		echo $! >"/run/$unit.pid"
		;;
	is-active) kill -0 "$MAINPID" ;;
	reload) sed -n 's/^ExecReload=//p' "$file" | MAINPID=$MAINPID "${as[@]}" sh -e ;;
	disable) kill "$MAINPID" && tail --pid "$MAINPID" -s 0.05 -f /dev/null ;;
	*) exit 1 ;;
	esac
done
