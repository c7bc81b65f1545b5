"""Writes and reads during leadership transfers. It prints READY, and at the end of its input it reports the failed
calls and duplicated writes."""

import collections
import os
import sys
import threading
import time

import redis
from redis.backoff import ExponentialBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

import leader

WORKERS = 4
REST = 0.002  # s between two calls, to leave CPU time for the other programs

way = sys.argv[1]  # sentinel, leader (asks who leads), or address: there is one that takes everything
nodes = [(host, int(port)) for host, port in (addr.split(":") for addr in os.environ["REDOUBT_ADDRS"].split(","))]
again = {"retry": Retry(ExponentialBackoff(cap=0.5, base=0.01), 10), "retry_on_error": [redis.ConnectionError]}  # as version 6 does by itself
if way == "sentinel":
    r = Sentinel(nodes).master_for("mymaster", **again)
elif way == "leader":
    r = leader.client(nodes, again=(redis.ConnectionError,))
else:
    r = redis.Redis(*nodes[0], **again)

failed, calls, twice = collections.Counter(), 0, 0
ended, lock = threading.Event(), threading.Lock()


def attempt(call, *args):
    global calls
    try:
        return call(*args)
    except Exception as err:
        with lock:
            failed[f"{type(err).__name__}: {err}"] += 1
        return None
    finally:
        with lock:
            calls += 1


def work(worker):
    global twice
    key, last = f"py:handover:{way}:{worker}", 0
    while not ended.wait(REST):
        n = attempt(r.incr, key)
        if n is not None and last is not None and n != last + 1:
            with lock:
                twice += n - last - 1
        last = n  # unknown after an error
        read = attempt(r.get, key)
        if read is not None and last is not None and int(read) < last:
            with lock:
                failed[f"read {read} after {last}"] += 1


threads = [threading.Thread(target=work, args=(worker,)) for worker in range(WORKERS)]
for thread in threads:
    thread.start()
while calls < 100:
    time.sleep(REST)
print("READY", flush=True)
sys.stdin.read()
ended.set()
for thread in threads:
    thread.join()
print(f"{calls} calls, {sum(failed.values())} failed, {twice} carried out twice", dict(failed))
sys.exit(1 if failed or twice else 0)
