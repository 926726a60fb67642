"""The Python counterpart of client-process.ts."""

import itertools
import json
import logging
import sys
import threading
import time

from corosync_client import CallError, Client

PAUSE = 0.2

name, rival, credential_file = sys.argv[1:4]
logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
client = Client(credential_file=credential_file, label=name, timeout=120)
writes = itertools.count(1)
output = threading.Lock()


def now():
    return time.monotonic() * 1000


def report(**event):
    with output:
        print(json.dumps(event), flush=True)


def confirm(lock_name, lock):
    at = now()
    client.call("lease", handle=lock["handle"])
    report(kind="held", lock=lock_name, fence=lock["fence"], at=at)


def keep_taking(lock_name, work):
    while True:
        requested_at = now()
        try:
            lock = client.call("lock.acquire", name=lock_name)
            try:
                confirm(lock_name, lock)
                work(lock)
                confirm(lock_name, lock)
            finally:
                client.call("close", handle=lock["handle"])
            report(kind="released", lock=lock_name, requestedAt=requested_at)
        except (CallError, OSError) as error:
            report(kind="failed", lock=lock_name, error=repr(error), at=now())
        time.sleep(PAUSE)


def write(lock):
    while True:
        key, sent_at = f"{name}/{next(writes)}", now()
        client.call("map.set", holder=lock["handle"], map="writes", key=key, value="1")
        report(kind="written", key=key, sentAt=sent_at, at=now())
        confirm(name, lock)
        time.sleep(PAUSE)


threading.Thread(target=keep_taking, args=("turn", lambda lock: time.sleep(PAUSE))).start()
threading.Thread(target=keep_taking, args=(rival, lambda lock: None)).start()
keep_taking(name, write)
