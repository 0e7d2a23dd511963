#!/bin/sh
# Creates the hub's user. It starts and restarts nothing: hub nodes must be restarted one at a time.
set -e
if ! getent passwd spokefs >/dev/null; then
	useradd --system --user-group --no-create-home --home-dir /var/lib/spokefs/hub --shell /usr/sbin/nologin spokefs
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
