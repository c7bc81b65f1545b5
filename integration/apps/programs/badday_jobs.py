"""The jobs and the connection of the Python programs of the bad day. RQ's workers must be able to import a job."""

import os

JOB = os.environ["APP_JOB"]
URL = os.environ["APP_URL"]
if ca := os.environ["APP_CA"]:
    URL += f"?ssl_cert_reqs=required&ssl_ca_certs={ca}"


def succeed():
    os.write(1, b"job done\n")  # Celery redirects sys.stdout.


def fail():
    raise RuntimeError("a bad day")
