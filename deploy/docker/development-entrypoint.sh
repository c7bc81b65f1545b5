#!/bin/sh
# The entry point of the development image. Like that of Redis's image, it takes options, a .conf file or any command.
set -eu

case "${1:--}" in
-* | *.conf) set -- redis-server "$@" ;;
esac

# Docker creates a missing folder for a bind mount as root's, so the server's user must be given it first. Where that
# user cannot be given it, or the working directory is another one, the server runs as it was started.
if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ] && [ "$PWD" = /data ] && chown redis:redis .; then
	if [ -d redoubt-data ]; then
		chown -R redis:redis redoubt-data
	fi
	set -- setpriv --reuid redis --regid redis --clear-groups "$@"
fi

exec "$@"
