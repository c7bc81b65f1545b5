#!/bin/sh
# Installs what only the benchmarks need: etcd and Sidekiq with apt-get where that is possible without asking, BullMQ
# with npm, and Valkey with micromamba. It says what is missing otherwise.
set -eu
cd "$(dirname "$0")/../.."

status=0
missing=
command -v etcd >/dev/null 2>&1 || missing="$missing etcd-server"
command -v npm >/dev/null 2>&1 || missing="$missing npm"
ruby -e 'require "sidekiq"' >/dev/null 2>&1 || missing="$missing ruby-sidekiq"
if [ -n "$missing" ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null 2>&1; then
	export DEBIAN_FRONTEND=noninteractive
	apt-get update -q
	# A package's own start of its service is not wanted and fails in containers.
	# shellcheck disable=SC2086
	RUNLEVEL=1 apt-get install -q -y --no-install-recommends $missing
elif [ -n "$missing" ]; then
	echo "the benchmarks need more; on Debian or Ubuntu: sudo apt-get install$missing" >&2
	status=1
fi

node=integration/clienttest/node
[ -d $node/node_modules/bullmq ] ||
	(cd $node && npm ci --ignore-scripts --omit=optional --no-audit --no-fund) || status=1
[ -n "$(REDOUBT_ORACLE='' scripts/newer-servers.sh)" ] || status=1
exit $status
