# TestRecipesPage appends these checks to the code of docs/build/RECIPES.md.
import os, sqlite3, sys, threading

fenced_update, folder = sys.argv[1:]
HOUR = 3600_000


def until(holds):
    while not (result := holds()):
        time.sleep(0.005)
    return result


def ask_for(event):
    print("waiting for", event)
    until(lambda: os.path.exists(os.path.join(folder, event)))


def start(function, *args):
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def check_lock():
    db = sqlite3.connect(":memory:")
    db.execute("CREATE TABLE reports AS SELECT 1 AS id, '' AS body, 0 AS token")

    def accepts(token):
        return db.execute(fenced_update, {"id": 1, "body": "text", "token": token}).rowcount == 1

    first = acquire("report", "a", HOUR)
    release("report", "b")
    assert acquire("report", "b", HOUR) is None
    expiring = acquire("report", "a", 1)
    assert expiring > first and accepts(expiring)
    successor = until(lambda: acquire("report", "b", HOUR))
    assert accepts(successor) and accepts(successor) and not accepts(expiring)
    release("report", "b")

    acquire("returns", "a", HOUR)
    ask_for("backup")
    release("returns", "a")
    vanishing = acquire("report", "c", HOUR)
    assert accepts(vanishing)
    ask_for("restore")
    assert accepts(acquire("report", "d", HOUR)) and not accepts(vanishing)
    assert acquire("returns", "b", HOUR) is None


def check_election():
    tokens, dies = {"a": [], "b": []}, threading.Event()

    def work_of_a(token):
        tokens["a"].append(token)
        if dies.is_set():
            sys.exit()

    a = start(campaign, "leader", work_of_a, 100)
    until(lambda: len(tokens["a"]) > 1)
    dies.set()
    a.join()
    start(campaign, "leader", tokens["b"].append, 100)
    assert until(lambda: tokens["b"])[0] > max(tokens["a"])
    outsider = []
    start(campaign, "report", outsider.append, 100)  # This lock is held for an hour.
    return tokens["b"], outsider


def check_transfers():
    r.mset({"{bank}:balance:a": 10**9, "{bank}:balance:broken": "text"})
    assert transfer("early", "b", "a", 1) == transfer("negative", "a", "b", -1) == "refused"
    for target, cents in ("broken", 1), ("b", 0.5):
        try:
            assert not transfer("failing", "a", target, cents)
        except redis.ResponseError:
            pass
    done, stop = set(), threading.Event()

    def send():  # All senders use the same ids.
        id = 0
        while not stop.is_set():
            try:
                assert transfer(id, "a", "b", 3) == "done"
                done.add(id)
                id += 1
            except redis.RedisError:
                pass
        transfer(id, "a", "b", 3)  # Its last attempt may have had an unknown outcome.
        done.add(id)

    senders = [start(send) for _ in range(3)]
    until(lambda: len(done) > 10)
    ask_for("failover")
    before = len(done)
    until(lambda: len(done) > before + 10)
    stop.set()
    for sender in senders:
        sender.join()
    assert transfer("early", "b", "a", 1) == "refused"
    assert r.mget("{bank}:balance:a", "{bank}:balance:b") == [str(10**9 - 3 * len(done)), str(3 * len(done))]


check_lock()
leader, outsider = check_election()
check_transfers()
rounds = len(leader)
until(lambda: len(leader) > rounds)
assert all(a < b for a, b in zip(leader, leader[1:])) and not outsider
print("waiting for nothing")
