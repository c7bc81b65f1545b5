"""An RQ worker or producer at the default settings."""

import sys

from redis import Redis
from rq import Queue, Worker

from report import HOST, NAME, PORT, produce, report


def connect(lane):
    queue = Queue(NAME, connection=Redis(HOST, int(PORT)))
    return lambda job: queue.enqueue(report, "done", job)


if sys.argv[1] == "work":
    Worker([NAME], connection=Redis(HOST, int(PORT))).work()
else:
    produce(connect)
