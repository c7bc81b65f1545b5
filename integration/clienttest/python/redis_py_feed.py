"""redis-py runs the two loops of docs/build/FEEDS.md."""

import os
import sys

import redis

host, port = os.environ["REDOUBT_ADDRS"].split(",")[0].split(":")
node = redis.Redis(host, int(port), decode_responses=True)
r = redis.RedisCluster(host, int(port), decode_responses=True) if sys.argv[1] == "shards" else node
info = node.execute_command("FEED", "INFO", "f")
streams = (info if isinstance(info, dict) else dict(zip(info[::2], info[1::2])))["streams"]
for stream in streams:
    r.xgroup_create(stream, "redis-py", "$", mkstream=True)
print("READY", flush=True)


def persist(call):
    """Newer releases send a command again by themselves, and older ones report the lost connection."""
    try:
        return call()
    except redis.ConnectionError:
        return call()


for stream in streams:
    n, last = 0, None
    while n < 20:
        for _, records in persist(lambda: r.xreadgroup("redis-py", "c", {stream: ">"}, count=7, block=1000)):
            for record_id, record in records:
                n += 1
                assert record["value"] == str(n) and last in (None, record["prev"]), record
                assert r.xack(stream, "redis-py", record_id) == 1
                last = record_id
    position, complete, values = "$/scan", 0, []
    while not complete:
        position, complete, records = persist(lambda: r.execute_command("FEED", "READ", stream, position))
        values += [dict(zip(fields[::2], fields[1::2]))["value"] for _, fields in records]
    assert values == ["20"], values
