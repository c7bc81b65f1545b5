#!/bin/sh
# On removal Debian passes "remove", and rpm the number of remaining versions. An upgrade leaves the node running.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now redoubt-proxy.socket redoubt-proxy.service redoubt.service
	fi
	;;
esac
