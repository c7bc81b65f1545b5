"""Counts up while the leader is killed. The test waits for READY, kills the leader, and then ends the input."""

import os
import sys
import threading

import redis

import leader

GOAL = 100  # what must succeed before the leader is killed, and again afterwards

r = leader.client([tuple(addr.split(":")) for addr in os.environ["REDOUBT_ADDRS"].split(",")])
killed = threading.Event()
threading.Thread(target=lambda: (sys.stdin.readline(), killed.set()), daemon=True).start()

acknowledged = failed = since = 0
while since < GOAL:
    after = killed.is_set()
    try:
        r.incr("py:failover")
    except redis.RedisError:
        failed += 1
        continue
    acknowledged += 1
    since += after
    if acknowledged == GOAL:
        print("READY", flush=True)
    killed.wait(0.001)  # leave CPU time for the other programs

counted = int(r.get("py:failover"))
if not acknowledged <= counted <= acknowledged + failed:
    sys.exit(f"{counted}: {acknowledged} were acknowledged, {failed} failed")
