#!/bin/sh
# Stops the nodes when the package is removed, but not when it is upgraded. Config files, data and the user stay.
set -e
case $1 in
remove | 0) # dpkg and rpm say it differently
	if [ -d /run/systemd/system ]; then
		systemctl disable --now spokefs-spoke.service spokefs-hub.service || true
		systemctl stop spokefs-keeper.service || true
	fi
	;;
esac
