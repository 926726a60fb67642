#!/usr/bin/python3
"""Prints pages while it holds the lock 'printer'. It continues where printer.sh or printer.ts stopped."""

import json
import sys
import time

from corosync_client import CallError, Client

try:
    with Client() as client:
        lock = client.call("lock.acquire", name="printer")
        page = json.loads(client.call("map.get", holder=lock["handle"], map="printer", key="page").get("value", "0"))
        while True:
            # Work only within the lease, which counts from the request. The call fails once the lock is lost.
            sent_at = time.monotonic()
            lease = client.call("lease", handle=lock["handle"])
            if time.monotonic() < sent_at + lease["validMs"] / 1000:
                page += 1
                client.call("map.set", holder=lock["handle"], map="printer", key="page", value=json.dumps(page))
                print(f"python: page {page}, fencing token {lock['fence']}", flush=True)
            time.sleep(1)
except (CallError, OSError) as error:
    sys.exit(f"printer.py: cannot use the coordination server: {error}")
