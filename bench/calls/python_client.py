"""Writes a key, or works off jobs, with several threads. Prints the count and the time as JSON."""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count

from corosync_client import Client
from corosync_worker import Job, Worker

server, credential_file, threads_text, kind, operations_text, size = sys.argv[1:]
threads, operations = int(threads_text), int(operations_text)
numbers = count(1)


def report(start: float, cpu: float) -> None:
    ms, cpu_ms = (time.perf_counter() - start) * 1000, (time.process_time() - cpu) * 1000
    print(json.dumps({"operations": operations, "ms": ms, "cpuMs": cpu_ms}))


def write() -> None:
    value = json.dumps("v" * int(size))
    with Client([server], credential_file=credential_file, learn_servers=False) as client:

        def lane(_: int) -> None:
            while next(numbers) <= operations:
                client.call("map.set", map="m", key="k", value=value)

        client.call("map.set", map="m", key="k", value=value)
        start, cpu = time.perf_counter(), time.process_time()
        with ThreadPoolExecutor(threads) as pool:
            list(pool.map(lane, range(threads)))
        report(start, cpu)


def work() -> None:
    def handle(_: Job) -> None:
        if next(numbers) == operations:
            worker.stop()

    worker = Worker(
        "q", handle, concurrency=threads, servers=[server], credential_file=credential_file, learn_servers=False
    )
    start, cpu = time.perf_counter(), time.process_time()
    worker.run()
    report(start, cpu)


{"write": write, "work": work}[kind]()
