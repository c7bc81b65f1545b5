"""Counts with redis-py at its default settings: by a plain command, in a pipeline and in a transaction."""

import sys

from redis import Redis, Sentinel

from report import HOST, NAME, PORT, produce


def connect(lane):
    if "sentinel" in sys.argv:
        r = Sentinel([(HOST, int(PORT))]).master_for("mymaster")
    else:
        r = Redis(HOST, int(PORT))
    ways = [
        lambda job: r.hincrby(NAME, job),
        lambda job: r.pipeline(transaction=False).hlen(NAME).hincrby(NAME, job).execute(),
        lambda job: r.pipeline().hincrby(NAME, job).execute(),
    ]
    return ways[lane % len(ways)]


produce(connect)
