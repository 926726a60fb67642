"""The Python counterpart of holder.ts. PYTHONPATH selects the release of the client."""

import sys
import time

from corosync_client import CallError, Client

PAUSE = 0.2

credential_file, name = sys.argv[1:]
client = Client(credential_file=credential_file, timeout=120)
while True:
    try:
        lock = client.call("lock.acquire", name=name)
        print("granted", lock["fence"], flush=True)
        try:
            while True:
                result = client.call("map.increment", map="holders", key=name)
                client.call("lease", handle=lock["handle"])
                print("counted", result["count"], flush=True)
                time.sleep(PAUSE)
        finally:
            client.call("close", handle=lock["handle"])
    except (CallError, OSError) as error:
        print("failed", repr(error), flush=True)
        time.sleep(PAUSE)
