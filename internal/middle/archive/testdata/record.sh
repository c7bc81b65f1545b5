#!/bin/bash
# record.sh REDOUBT FOLDER [PORT] records an archive for TestOldArchives. Run it for each release that changes the format
# of archives or raises the level. Its second run is encrypted, and its first has merged segments. The objects are
# numbered, and the file "names" has their names, which are too long for some systems.
set -eu
redoubt=$1 out=$2 port=${3:-6390} tmp=$(mktemp -d)
recipient=$(sed -n 's/^# public key: //p' "$(dirname "$0")/key.txt")

run() {
	local rounds=$1
	shift
	"$redoubt" server --bootstrap --data-dir "$tmp/node" --resp-addr "127.0.0.1:$port" --raft-addr "127.0.0.1:$((port + 1))" \
		--compare-interval 2 --archive-url "file://$tmp/archive" --archive-retention 24s "$@" 2>>"$tmp/log" &
	until [ "$(redis-cli -p "$port" SET ready 1 2>&1)" = OK ]; do sleep 0.1; done
	for i in $(seq "$rounds"); do
		redis-cli -p "$port" >/dev/null <<-END
			SET soon$i gone PX 700
			RPUSH list a$i b$i
			HSET hash f$i v
			SADD set $i m$i
			SPOP set
			ZADD zset $i m$i
			XADD stream * f $i
			PFADD hll $i
			EVAL "return redis.call('SET', KEYS[1], redis.call('TIME')[2] .. math.random())" 1 script$i
			MULTI
			INCR counter
			LPOP list
			EXEC
			BLPOP none 0.9
		END
	done
	kill $! && wait $!
}
run 14
run 4 --archive-recipient "$recipient"

mkdir -p "$out"
(cd "$tmp/archive" && find v* -type f | sort) | awk '{ printf "%02d %s\n", NR, $0 }' >"$out/names"
while read -r file name; do install -m 644 "$tmp/archive/$name" "$out/$file"; done <"$out/names"
cat "$tmp/log"
rm -r "$tmp"
