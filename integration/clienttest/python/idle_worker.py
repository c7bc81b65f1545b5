"""Runs an unchanged Celery or RQ worker in a child process. It prints READY once the worker has done a job. At the end
of its input the same worker must still be running, and do another job."""

import os
import subprocess
import sys
import time

import redis
from celery import Celery
from redis.sentinel import Sentinel
from rq import Queue, Worker

JOB_TIMEOUT = 60  # s; both libraries back off before they reconnect

library, way = os.environ.setdefault("WORKER", " ".join(sys.argv[1:3])).split()  # way: sentinel, or address
nodes = [(host, int(port)) for host, port in (addr.split(":") for addr in os.environ["REDOUBT_ADDRS"].split(","))]
done = f"done:{library}"

if way == "sentinel":
    r = Sentinel(nodes).master_for("mymaster")
    app = Celery(broker=";".join(f"sentinel://{host}:{port}" for host, port in nodes))
    app.conf.broker_transport_options = {"master_name": "mymaster"}
else:
    r = redis.Redis(*nodes[0])
    app = Celery(broker="redis://%s:%d" % nodes[0])


def job():
    r.incr(done)


task = app.task(name="job")(job)


def work():
    if library == "celery":
        app.worker_main(["--quiet", "worker", "--pool=solo", "--loglevel=error"])
    else:
        Worker(["jobs"], connection=r).work(logging_level="ERROR")


def run_job(worker, count):
    if library == "celery":
        task.delay()
    else:
        Queue("jobs", connection=r).enqueue("idle_worker.job")
    deadline = time.monotonic() + JOB_TIMEOUT
    while int(r.get(done) or 0) < count:
        if worker.poll() is not None:
            sys.exit(f"the worker has exited with status {worker.returncode}")
        if time.monotonic() > deadline:
            sys.exit(f"job {count} was not done")
        time.sleep(0.05)


def supervise():
    worker = subprocess.Popen([sys.executable, "-B", __file__, "work"], stdin=subprocess.DEVNULL)
    try:
        run_job(worker, 1)
        print("READY", flush=True)
        sys.stdin.read()
        r.connection_pool.disconnect()
        run_job(worker, 2)
    finally:
        worker.kill()
        worker.wait()


if __name__ == "__main__":
    work() if sys.argv[1] == "work" else supervise()
