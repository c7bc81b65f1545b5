"""Checks the commonly used features of redis-py."""

import os
import threading

import redis

import leader

NODES = [tuple(addr.split(":")) for addr in os.environ["REDOUBT_ADDRS"].split(",")]
r = leader.client(NODES)


def equal(got, want):
    if got != want:
        raise AssertionError(f"{got!r} is not {want!r}")


def raises(kind, call):
    try:
        got = call()
    except kind:
        return
    raise AssertionError(f"{got!r} and no {kind.__name__}")


def pipelines():
    with r.pipeline(transaction=False) as p:
        p.hset("py:hash", mapping={"a": 1, "b": "two"}).hgetall("py:hash").get("py:missing").incr("py:hash")
        replies = p.execute(raise_on_error=False)
    equal(replies[:3], [2, {"a": "1", "b": "two"}, None])
    equal(type(replies[3]), redis.ResponseError)


def transactions():
    """transaction() retries after a conflict, which this test provokes."""
    tries = []

    def add_one(p):
        n = int(p.get("py:counter") or 0)
        if not tries:
            r.set("py:counter", 10)
        tries.append(n)
        p.multi()
        p.set("py:counter", n + 1)

    equal(r.transaction(add_one, "py:counter"), [True])
    equal((tries, r.get("py:counter")), ([0, 10], "11"))
    with r.pipeline() as p:
        p.watch("py:counter")
        r.incr("py:counter")
        p.multi()
        p.delete("py:counter")
        raises(redis.WatchError, p.execute)


def scripts():
    add_all = r.register_script("for _, v in ipairs(ARGV) do redis.call('INCRBY', KEYS[1], v) end return redis.call('GET', KEYS[1])")
    equal([add_all(["py:sum"], [1, 2]), add_all(["py:sum"], [3])], ["3", "6"])
    equal(r.script_exists(add_all.sha, "0" * 40), [True, False])
    with r.pipeline() as p:
        add_all(["py:sum"], [4], client=p)
        equal(p.execute(), ["10"])


def pub_sub():
    with r.pubsub() as sub:
        sub.psubscribe("py:news.*")
        equal(sub.get_message(timeout=10)["type"], "psubscribe")
        equal(r.publish("py:news.today", "rain"), 1)
        equal(sub.get_message(timeout=10), {"type": "pmessage", "pattern": "py:news.*", "channel": "py:news.today", "data": "rain"})


def blocking_pops():
    popped = []
    waiting = threading.Thread(target=lambda: popped.append(r.blpop(["py:first", "py:second"])))
    waiting.start()
    r.rpush("py:second", "job")
    waiting.join()
    equal(popped, [("py:second", "job")])
    equal(r.bzpopmin("py:first", 0.01), None)


def streams():
    r.xgroup_create("py:events", "workers", mkstream=True)
    ids = [r.xadd("py:events", {"n": n}) for n in range(3)]
    equal(r.xreadgroup("workers", "one", {"py:events": ">"}, count=2), [["py:events", [(ids[0], {"n": "0"}), (ids[1], {"n": "1"})]]])
    equal(r.xack("py:events", "workers", ids[0]), 1)
    equal(r.xautoclaim("py:events", "workers", "two", 0)[1], [(ids[1], {"n": "1"})])
    equal(r.xpending("py:events", "workers"), {"pending": 1, "min": ids[1], "max": ids[1], "consumers": [{"name": "two", "pending": 1}]})
    equal(r.xinfo_groups("py:events")[0]["last-delivered-id"], ids[1])


def scans():
    names = {f"py:scan:{i}": str(i) for i in range(500)}
    r.mset(names)
    equal(set(r.scan_iter("py:scan:*", count=50)), set(names))
    r.zadd("py:board", {name: float(i) for name, i in names.items()})
    equal(dict(r.zscan_iter("py:board", count=50)), {name: float(i) for name, i in names.items()})


def locks():
    lock = r.lock("py:lock", timeout=60)
    equal(lock.acquire(), True)
    equal(r.lock("py:lock").acquire(blocking=False), False)
    lock.extend(60)
    lock.release()
    raises(redis.exceptions.LockError, lock.release)


for part in pipelines, transactions, scripts, pub_sub, blocking_pops, streams, scans, locks:
    part()
