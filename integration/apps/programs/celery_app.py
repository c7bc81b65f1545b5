"""A Celery worker or producer at the default settings."""

import os
import sys

from celery import Celery
from kombu.message import Message
from kombu.transport.redis import QoS

from report import NAME, URL, produce, report

app = Celery(broker=URL)
app.conf.task_default_queue = NAME
app.conf.control_exchange = NAME  # Two versions of Celery share the server.
app.conf.broker_password = os.environ.get("APP_PASSWORD")
if "APP_PREFIX" in os.environ:
    app.conf.broker_transport_options = {"global_keyprefix": os.environ["APP_PREFIX"]}


@app.task(name="job")
def job(name):
    report("done", name)


def ack_or_report(message, multiple=False, ack=Message.ack):
    message.ack_tried = True
    try:
        ack(message, multiple)
    except Exception as e:
        report("unacked", message.payload[0][0], type(e).__name__)
        raise


def report_and_restore(qos, client=None, restore=QoS.restore_unacked):
    # A job that was acknowledged is left out, because it would be the server's fault if that came back.
    for message in qos._delivered.values():
        if not hasattr(message, "ack_tried"):
            report("unacked", message.payload[0][0], "reconnecting")
    restore(qos, client)


if sys.argv[1] == "work":
    Message.ack = ack_or_report
    QoS.restore_unacked = report_and_restore
    # The default concurrency is the number of cores, and the default name is the same for all workers of a host.
    app.worker_main(["--quiet", "worker", "--concurrency=1", f"--hostname={os.getpid()}"])
else:
    app.finalize()
    produce(lambda lane: job.delay)
