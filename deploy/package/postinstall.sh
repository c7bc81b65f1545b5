#!/bin/sh
# Creates the users of the node and the proxy, and gives each service its settings. No service is started, because the
# operator must first choose the cluster. None is restarted either, because that could take all nodes down at once.
set -e

# Debian passes the version that was last configured. After that, a missing file was deleted on purpose. rpm passes no
# version, and brings missing files back as it does for every package.
configured=${2:-}

# Succeeds unless the operator has deleted a path, or has chosen its owner and mode with dpkg-statoverride. A system
# with rpm lacks that program.
is_ours() { [ -e "$1" ] && ! dpkg-statoverride --list "$1" >/dev/null 2>&1; }

# prepare USER HOME FOLDER OWNER MODE
prepare() {
	if ! getent passwd "$1" >/dev/null; then
		useradd --system --user-group --home-dir "$2" --no-create-home --shell /usr/sbin/nologin "$1"
	fi
	[ -n "$configured" ] || mkdir -p "$3"
	if is_ours "$3"; then
		chown "$4" "$3"
		chmod "$5" "$3"
	fi
}

# A service that can write to its folder could replace a file with a link to one of root's at any moment, also between
# a check and a change. So "locked FOLDER COMMAND..." runs a command while only root can change the folder's entries.
locked() (
	cd "$1"
	shift
	owner=$(stat -c %u .) mode=$(stat -c %a .)
	trap 'chown "$owner" . && chmod "$mode" .' EXIT
	trap 'exit 1' HUP INT TERM
	chown root .
	chmod go-w .
	"$@"
)

is_missing() { [ ! -e "$1" ] && [ ! -L "$1" ]; }

# create FILE GROUP MODE puts the default settings in place, or those that an interrupted removal has set aside.
create() {
	is_missing "$1" || return 0
	if is_missing "$1.kept"; then
		install -T -g "$2" -m "$3" "/usr/share/redoubt/defaults/$1" ".$1.new"
		sync ".$1.new"
		mv -T ".$1.new" "$1"
	else
		mv -T "$1.kept" "$1"
	fi
}

# provide FOLDER FILE GROUP MODE
provide() {
	if [ -z "$configured" ] && is_missing "$1/$2"; then locked "$1" create "$2" "$3" "$4"; fi
}

# Other users cannot enter the folder, because it holds passwords and keys whose own modes may be lax. The node writes
# to it for CONFIG REWRITE.
prepare redoubt /var/lib/redoubt /etc/redoubt root:redoubt 0770
provide /etc/redoubt redoubt.conf redoubt 0660

# Applications join the proxy's group to use its socket, so the group must not reach its keys. Only systemd reads the
# proxy's settings.
prepare redoubt-proxy /nonexistent /etc/redoubt-proxy redoubt-proxy:root 0500
provide /etc/redoubt-proxy proxy.env root 0600

# The package of 1.2.0 gives redoubt.conf to root:redoubt and keeps its mode, also in a rollback. So the node must be
# able to read the file through its group. A link, or a file that was never the service's, is left alone.
conf=/etc/redoubt/redoubt.conf
needs_sharing() {
	is_ours $conf && [ -n "$(find $conf -prune -type f -links 1 \
		\( -user redoubt -o -group redoubt \) ! \( -group redoubt -perm -g=r \))" ]
}
share() {
	needs_sharing || return 0
	chgrp redoubt $conf
	chmod g+rw $conf
}
if needs_sharing; then locked /etc/redoubt share; fi

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
