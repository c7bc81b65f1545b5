#!/bin/sh
# Creates the service user, who can read and rewrite the configuration. The service is not started, because the operator
# must first choose the node's id and cluster.
set -e

# Succeeds unless the operator has deleted a path, or has chosen its owner and mode with dpkg-statoverride. A system
# with rpm lacks that program.
is_ours() { [ -e "$1" ] && ! dpkg-statoverride --list "$1" >/dev/null 2>&1; }

if ! getent passwd redoubt >/dev/null; then
	useradd --system --user-group --home-dir /var/lib/redoubt --no-create-home --shell /usr/sbin/nologin redoubt
fi
# Other users cannot enter the directory, because it holds passwords and keys whose own modes may be lax.
if is_ours /etc/redoubt; then
	chown root:redoubt /etc/redoubt
	chmod 0770 /etc/redoubt
fi
# The service can write to the directory, so at any moment it could replace the file with a link to a file of root's.
# chmod would follow a symbolic link, and so the mode comes from the package instead. A file with hard links
# is left alone.
conf=/etc/redoubt/redoubt.conf
if is_ours $conf && [ "$(stat -c %h $conf)" = 1 ]; then
	chown -h root:redoubt $conf
fi
# The proxy has a user of its own, and is not started either. Only systemd reads its settings.
if ! getent passwd redoubt-proxy >/dev/null; then
	useradd --system --user-group --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin redoubt-proxy
fi
# Applications join its group to use the socket, so the group must not reach its keys. The unit makes /etc read-only.
if is_ours /etc/redoubt-proxy; then
	chown redoubt-proxy:root /etc/redoubt-proxy
	chmod 0500 /etc/redoubt-proxy
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
# An upgrade does not restart the node, which could take all nodes down at once. Restart them one at a time.
