"""Celery's part in the bad day. The package comment in ../badday/doc.go describes the actions and the variables."""

import sys
from unittest.mock import patch

from celery import Celery

from badday_jobs import JOB, URL, succeed

app = Celery(broker=URL)
job = app.task(succeed)


def add():
    # Each clone needs a delivery tag of its own, so the tag is the job's ID too.
    with patch("kombu.transport.virtual.base.uuid", lambda: JOB):
        job.apply_async(task_id=JOB)


actions = {
    "add-waiting": add,
    "work": lambda: app.start(["--quiet", "worker", "--concurrency=4"]),
    "purge": lambda: app.start(["purge", "--force"]),
}
sys.exit(actions[sys.argv[1]]())
