# Django's part in TestFrameworksKeepWhatIsNoCache, which describes the variables and the output.
import os

import django
from django.conf import settings

settings.configure(
    SECRET_KEY="test",
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://" + os.environ["APP_ADDR"]}},
)
django.setup()

from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

session = SessionStore()
session["user"] = "ada"
session.save()
assert cache.lock("lock:report", timeout=3600).acquire(blocking=False)
assert cache.add("lock:import", "owner", 3600)

for i in range(int(os.environ["APP_PAGES"])):
    assert cache.set(f"page{i}", os.urandom(int(os.environ["APP_PAGE_BYTES"])))

if cache.get("page0") is None:
    print("page")
if cache.lock("lock:report", timeout=3600).acquire(blocking=False) or cache.add("lock:import", "rival", 3600):
    print("lock")
if SessionStore(session.session_key).get("user") != "ada":
    print("session")
