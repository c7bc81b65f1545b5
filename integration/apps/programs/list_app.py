"""Uses a list as a queue, with redis-py at its default settings. The jobs are pushed by a plain command, in a pipeline, in
a transaction and by a script in turn, and taken by a blocking pop."""

import itertools
import sys
import threading
import time

from redis import Redis, RedisError

from report import HOST, LANES, NAME, PORT, produce, report

r = Redis(HOST, int(PORT))


def connect(_lane):
    script = r.register_script("return redis.call('RPUSH', KEYS[1], ARGV[1])")
    pushes = itertools.cycle([
        lambda job: r.rpush(NAME, job),
        lambda job: r.pipeline(transaction=False).llen(NAME).rpush(NAME, job).llen(NAME).execute(),
        lambda job: r.pipeline().rpush(NAME, job).llen(NAME).execute(),
        lambda job: script([NAME], [job]),
    ])
    return lambda job: next(pushes)(job)


def work():
    while True:
        try:
            if popped := r.blpop(NAME, 5):
                report("done", popped[1].decode())
        except RedisError as e:
            report("fail", "pop", f"{type(e).__name__}: {e}")
            time.sleep(0.1)


if sys.argv[1] == "produce":
    produce(connect)
for _ in range(2 * LANES):
    threading.Thread(target=work).start()
