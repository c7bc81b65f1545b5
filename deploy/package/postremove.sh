#!/bin/sh
# Only Debian's purge deletes the settings. The data, the keys and the services' users are kept even then.
set -e
for file in /etc/redoubt/redoubt.conf /etc/redoubt-proxy/proxy.env; do
	case "$1" in
	purge) rm -f $file $file.packaged ;;
	0) if [ -e $file.kept ] || [ -L $file.kept ]; then mv -T $file.kept $file; fi ;; # See preremove.sh.
	esac
done
# The nodes' marks say which cluster the settings were for.
if [ "$1" = purge ]; then rm -f /etc/redoubt/cluster-id-*; fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
