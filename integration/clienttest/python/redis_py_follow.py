"""Writes through a client that discovers the leader itself. After each input line the program completes more writes
and prints its statistics since the previous line."""

import logging
import os
import queue
import sys
import threading
import time

import redis
from redis.cluster import ClusterNode
from redis.sentinel import Sentinel

GOAL = 20  # writes between an input line and its report
REST = 0.005  # s between two calls, to leave CPU time for the other programs


class Cluster(redis.RedisCluster):
    """Before 4.4 redis-py fails to copy itself when it reloads the slots while its first node is down."""

    def __deepcopy__(self, memo):
        return self


way = sys.argv[1]  # how the client is to find the leader: sentinel, sentinel-port, cluster or shards
nodes = [(host, int(port)) for host, port in (addr.split(":") for addr in os.environ["REDOUBT_ADDRS"].split(","))]
if way in ("cluster", "shards"):
    logging.getLogger("redis.cluster").disabled = True  # it has a stack of calls for every node that is gone
    r = Cluster(startup_nodes=[ClusterNode(*node) for node in nodes])
else:
    r = Sentinel(nodes).master_for("mymaster")
key = f"py:follow:{way}"
keys = [f"{{{tag}}}{key}" for tag in "abc"] if way == "shards" else [key]
subscription = None


def echo(n):
    """Publishes a number in one shard until the subscriber, which starts in another, has it."""
    global subscription
    try:
        if subscription is None:
            subscription = r.pubsub()
            subscription.subscribe(keys[0])
        while True:
            r.publish(keys[0], n, target_nodes=r.get_node_from_key(keys[1]))
            while message := subscription.get_message(timeout=0.1):
                if message["data"] == str(n).encode():
                    return
    except Exception:
        subscription.close()  # It would only ever reconnect to the same node.
        subscription = None
        raise


def write(n):
    if way != "shards":
        r.sadd(key, n)
        return
    # The cluster client of redis-py 4 has neither transactions nor shard channels.
    try:
        r.pipeline().sadd(keys[0], n).sadd(keys[1], n).execute()
    except redis.ConnectionError:
        r.nodes_manager.initialize()  # A pipeline of redis-py 4.3 that cannot connect does not reload the slots.
        raise
    r.eval("return redis.call('SADD', KEYS[1], ARGV[1])", 1, keys[2], n)
    echo(n)


def add(n):
    """Adds a number to the set, however many calls that takes. Returns the errors of those that failed."""
    errors = []
    while True:
        try:
            write(n)
            return errors
        except Exception as err:  # the cluster's client has others than RedisError, as IndexError when a replica leads (its issue 2433)
            errors.append(err)
            time.sleep(REST)


def listen():
    for line in sys.stdin:
        lines.put(line.strip())
    lines.put(None)


lines = queue.SimpleQueue()
threading.Thread(target=listen, daemon=True).start()
written, longest, errors, left = 0, 0, [], 0
while True:
    if not lines.empty():
        line, left = lines.get(), GOAL
        if line is None:
            break
    start = time.monotonic()
    errors += add(written)
    written += 1
    longest = max(longest, time.monotonic() - start)
    left -= 1
    if left == 0:
        why = errors[-1] if errors else ""
        print(f"{line}: {longest * 1000:.0f} ms for the slowest write, {len(errors)} calls failed {why}\nREADY", flush=True)
        longest, errors = 0, []
    time.sleep(REST)

if (counted := min(map(r.scard, keys))) != written:
    sys.exit(f"{counted} are there, {written} were acknowledged")
