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
# shellcheck disable=SC2086 # a list of words
[ -z "$missing" ] || scripts/install-packages.sh $missing || status=1

node=integration/clienttest/node
[ -d $node/node_modules/bullmq ] ||
	(cd $node && npm ci --ignore-scripts --omit=optional --no-audit --no-fund) || status=1
[ -n "$(REDOUBT_ORACLE='' scripts/newer-servers.sh)" ] || status=1
exit $status
