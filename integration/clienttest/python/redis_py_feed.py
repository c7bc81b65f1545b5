"""redis-py reads a feed in a group."""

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
for stream in streams:
    n = 0
    while n < 20:
        for _, records in r.xreadgroup("redis-py", "c", {stream: ">"}, count=7, block=1000):
            for record_id, record in records:
                n += 1
                assert record["value"] == str(n), record
                assert r.xack(stream, "redis-py", record_id) == 1
