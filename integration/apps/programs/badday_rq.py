"""RQ's part in the bad day. The package comment in ../badday/doc.go describes the actions and the variables."""

import sys

from redis import Redis
from rq import Queue, SimpleWorker
from rq.cli import main

from badday_jobs import JOB, URL, fail, succeed

queue = Queue(connection=Redis.from_url(URL))


def add_failed():
    queue.enqueue(fail, job_id=JOB)
    SimpleWorker([queue], connection=queue.connection).work(burst=True)


def rq(*args):
    main([*args, "--url", URL])


actions = {
    "add-waiting": lambda: queue.enqueue(succeed, job_id=JOB),
    "add-failed": add_failed,
    # The default worker forks for each job, which costs far more than its commands do.
    "work": lambda: rq("worker", "--quiet", "--worker-class", "rq.SimpleWorker"),
    "retry-all": lambda: rq("requeue", "--all", "--queue", queue.name),
    "empty": lambda: rq("empty", queue.name),
}
actions[sys.argv[1]]()
