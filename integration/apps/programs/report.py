"""What the Python programs share. The package comment in ../doc.go describes the variables and the events."""

import itertools
import os
import threading
import time

NAME = os.environ["APP_NAME"]
HOST, PORT = os.environ["APP_ADDR"].split(":")
URL = f"redis://{HOST}:{PORT}"
LANES = int(os.environ["APP_LANES"])
PAUSE = int(os.environ["APP_PAUSE_MS"]) / 1000


def report(*words):
    with open(os.environ["APP_EVENTS"], "a") as events:
        events.write(" ".join(map(str, words)).replace("\n", " ") + "\n")


def produce(connect):
    """Runs the lanes forever. connect(lane) returns the function that sends one job."""
    for lane in range(LANES):
        threading.Thread(target=run_lane, args=(lane, connect(lane))).start()
        time.sleep(PAUSE / LANES)
    threading.Event().wait()


def run_lane(lane, send):
    for n in itertools.count():
        job = f"job-{os.getpid()}-{lane}-{n}"
        report("send", job)
        began = time.monotonic()
        try:
            send(job)
            report("ok", job, round(1000 * (time.monotonic() - began)))
        except Exception as e:
            report("fail", job, f"{type(e).__name__}: {e}")
        time.sleep(PAUSE)
