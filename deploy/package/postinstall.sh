#!/bin/sh
# Creates the service user, who can read and rewrite the configuration. The service is not started, because the operator
# must first choose the node's id and cluster.
set -e
if ! getent passwd redoubt >/dev/null; then
	useradd --system --user-group --home-dir /var/lib/redoubt --no-create-home --shell /usr/sbin/nologin redoubt
fi
# Other users cannot enter the directory, because it holds passwords and keys whose own modes may be lax.
chown root:redoubt /etc/redoubt /etc/redoubt/redoubt.conf
chmod 0770 /etc/redoubt
chmod 0660 /etc/redoubt/redoubt.conf
# The proxy has a user of its own, and is not started either. Only systemd reads its settings.
if ! getent passwd redoubt-proxy >/dev/null; then
	useradd --system --user-group --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin redoubt-proxy
fi
# Applications join its group to use the socket, so the group must not reach its keys. The unit makes /etc read-only.
chown redoubt-proxy:root /etc/redoubt-proxy
chmod 0500 /etc/redoubt-proxy
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
# An upgrade does not restart the node, which could take all nodes down at once. Restart them one at a time.
