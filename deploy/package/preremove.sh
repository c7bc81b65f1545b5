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
# rpm deletes a ghost file without saving a copy, so the settings step aside until postremove.sh runs.
if [ "$1" = 0 ]; then
	for file in /etc/redoubt/redoubt.conf /etc/redoubt-proxy/proxy.env; do
		if [ -e $file ] || [ -L $file ]; then mv -T $file $file.kept; fi
	done
fi
