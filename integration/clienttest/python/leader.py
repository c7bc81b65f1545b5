"""A connection of redis-py to whichever node leads."""

import time

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

ASK_TIMEOUT = 1  # s: an unresponsive node is skipped
ASK_PAUSE = 0.05  # s between two rounds without a leader; an election takes longer


class LeaderConnection(redis.Connection):
    """Connects to the current leader, and disconnects from a node that has stepped down."""

    def __init__(self, nodes, **options):
        super().__init__(**options)
        self.nodes = nodes
        self.ask = {"username": self.username, "password": self.password, "socket_timeout": ASK_TIMEOUT}

    def connect(self):
        if self._sock is None:
            self.host, self.port = self.leader()
        super().connect()

    def leader(self):
        deadline = time.monotonic() + self.socket_connect_timeout
        while time.monotonic() < deadline:
            for host, port in self.nodes:
                try:
                    with redis.Redis(host, port, **self.ask) as node:
                        if node.info("replication")["role"] == "master":
                            return host, port
                except redis.RedisError:
                    continue
            time.sleep(ASK_PAUSE)
        raise redis.ConnectionError("no node leads")

    def read_response(self, *args, **options):
        try:
            return super().read_response(*args, **options)
        except redis.ReadOnlyError:
            self.disconnect()
            raise


def client(nodes, again=(), **options):
    """Returns a client for a list of (host, port) pairs. It retries commands that a former leader refused, and those
    that raised one of the errors in again. A command whose connection broke may already have been executed."""
    refusals = (redis.ReadOnlyError, *again)
    pool = redis.ConnectionPool(
        connection_class=LeaderConnection,
        nodes=nodes,
        socket_connect_timeout=15,
        retry=Retry(ConstantBackoff(0.05), 100, refusals),
        retry_on_error=list(refusals),
        decode_responses=True,
        **options,
    )
    return redis.Redis(connection_pool=pool)
