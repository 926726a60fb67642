"""The cases of test/interop/python-client.test.ts. They run in alphabetical order, and the last ends the cluster."""

import array
import asyncio
import gc
import itertools
import json
import os
import signal
import socket
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import SimpleQueue
from unittest.mock import patch

from corosync_client import CallError, Client, encode, take_message
from corosync_handles import SessionClient, Settings
from corosync_sessions import Connection, Session
from corosync_worker import Worker
from corosync_writes import WINDOW_BYTES, WINDOW_CALLS

CLUSTER = json.load(sys.stdin)
PIDS = CLUSTER["pids"]
SOCKET = os.environ["COROSYNC_SERVICES_SOCKET"]
# Only a lease that must expire is shorter, and then an earlier expiry has the same result.
LEASE_MS = 120_000
WAIT = 60  # seconds
LIMITS = {"lease_ms": LEASE_MS, "timeout": WAIT}
background = ThreadPoolExecutor(2 * WINDOW_CALLS).submit


class Link:
    """Holds back the requests or the replies of a client's connection for the maps, and then loses it."""

    def __init__(self, client: Client, loses_requests: bool = False) -> None:
        client.call("map.set", map="m", key="opened", value="1")
        self.client, self.session, self.requests = client, client._sessions.sessions["maps"], []
        self.session._silence = lambda _: WAIT
        self.connection, self.held = self.session.connection, []
        send, self.receive = self.connection.transport.write, self.connection.data_received

        def write(data: bytes) -> None:
            frames = bytearray(data)
            self.requests += [each for each in iter(lambda: take_message(frames), None) if "sequence" in each]
            loses_requests or send(data)

        self.connection.data_received = self.held.append
        self.send = send
        self.connection.flush = lambda: (write(b"".join(self.connection._frames)), self.connection._frames.clear())

    def start(self, call: str, **args):
        """Returns when the client has queued the write, so that the order is known."""
        count = len(self.pending())
        result = background(self.client.call, call, **args)
        eventually(lambda: len(self.pending()) > count)
        return result

    def on_loop(self, work):
        async def run():
            await asyncio.sleep(0)  # after the writes that are due
            return work()

        return asyncio.run_coroutine_threadsafe(run(), self.client._sessions.loop).result(WAIT)

    def pending(self) -> list:
        return self.on_loop(self.session._writes.pending)

    def lose(self) -> None:
        self.on_loop(self.connection.transport.abort)


def eventually(condition) -> None:
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.002)


class Cases(unittest.TestCase):
    def connect(self, servers=tuple(PIDS), **options) -> Client:
        client = Client(servers, **{"credential_file": CLUSTER["credential"], **LIMITS, **options})
        self.addCleanup(client._sessions.stop)
        return client

    def fails(self, kind: str, action, /, *args, **options) -> None:
        with self.assertRaises(CallError) as caught:
            action(*args, **options)
        self.assertIn(kind, (caught.exception.code, caught.exception.name), caught.exception)

    def test_addresses_of_one_name(self):
        port = int(next(iter(PIDS)).split(":")[1])
        found = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (ip, port)) for ip in ("127.0.0.2", "127.0.0.1")]
        # The first address accepts connections and stays silent, like a frozen server.
        with socket.create_server(("127.0.0.2", port)), patch("socket.getaddrinfo", return_value=found):
            self.assertEqual(self.connect(f"coord:{port}")._sessions.settings.last_server, f"coord:{port} (127.0.0.1)")

    def test_address_with_a_slash_and_ca_with_a_byte_order_mark(self):
        with open(CLUSTER["credential"]) as file:
            self.connect([f"{server}/" for server in PIDS], ca=json.load(file)["ca"].encode("utf-8-sig"))

    def test_bad_settings(self):
        self.fails("CS_ERR_ACCESS", self.connect, token="wrong")
        self.fails("CS_ERR_SECURITY", self.connect, ca=CLUSTER["otherCa"])
        self.assertRaisesRegex(ValueError, "needs a credential", Client, list(PIDS))
        self.assertRaisesRegex(ValueError, "JSON with a token", self.connect, credential_file=__file__)
        self.assertRaisesRegex(ValueError, "HOST:PORT", self.connect, "5410")
        self.assertRaisesRegex(socket.timeout, "No such file", Client, f"{SOCKET}.absent", timeout=0.3)

    def test_calls_are_the_same_with_and_without_sessions(self):
        with patch.dict(os.environ, COROSYNC_SERVERS=",".join(PIDS), COROSYNC_CREDENTIAL_FILE=CLUSTER["credential"]):
            clients = {"tls": Client(**LIMITS)}
        for name, client in {**clients, "direct": Client(), "socket": Client(SOCKET, **LIMITS)}.items():
            with self.subTest(name), client:
                self.check_streams(client.call, name)
                self.check_jobs(client.call, name)
                self.check_holders(client.call, f"held {name}")
                self.check_lock_sets(client.call, self.connect().call, f"set {name}")
                self.check_locks(client.call, name)
            self.assertRaises(OSError, client.call, "ping")
            self.connect().call("lock.acquire", name=name, waitMs=WAIT * 1000)

    def test_interrupted_calls_leak_no_lock(self):
        call, other = self.connect().call, self.connect().call
        self.addCleanup(sys.settrace, None)
        self.addCleanup(gc.enable)
        gc.disable()  # a finalizer would swallow the interruption
        for step in itertools.count():
            lines = itertools.count()

            def interrupt(frame, event, _arg):
                if event == "line" and "corosync_" in frame.f_globals["__name__"] and next(lines) == step:
                    raise KeyboardInterrupt
                return interrupt

            with suppress(KeyboardInterrupt):
                sys.settrace(interrupt)
                call("lock.acquire", name=f"interrupted {step}")
                sys.settrace(None)
                break
            call("lock.list")
            other("lock.acquire", name=f"interrupted {step}", waitMs=WAIT * 1000)
        self.assertGreater(step, 10)

    def work(self, name: str, handler, values: list, **options):
        """Starts a worker, over TLS unless the name says otherwise. Each job has one attempt."""
        if "direct" not in name:
            options.update(LIMITS, servers=list(PIDS), credential_file=CLUSTER["credential"])
        errors, call = SimpleQueue(), self.connect().call
        worker = Worker(name, handler, on_error=lambda error, _: errors.put(error), **options)
        self.addCleanup(worker.client.close)
        for value in values:
            call("queue.put", queue=name, value=value, maxAttempts=1)
        return worker, background(worker.run), errors, lambda what: call(f"queue.{what}", queue=name)

    def test_job_fails_if_its_postponement_was_refused(self):
        def handler(job):
            self.assertRaises(Exception, job.postpone, -5)

        worker, run, errors, ask = self.work("refused", handler, ["x"])
        self.assertIn("delayMs", str(errors.get(timeout=WAIT)))
        self.assertEqual(ask("counts")["dead"], 1)
        worker.stop()
        run.result(WAIT)

    def test_job_handlers_complete_postpone_and_fail(self):
        async def handler(job):
            seen.append(job.value)
            if seen.count(b"later") == 1 and job.value == b"later":
                return job.postpone(1)
            together.wait(WAIT)
            if job.value == b"bad":
                error = ValueError("outer")
                error.password = "SECRET"
                raise error from KeyError("inner")
            job.call("map.set", map=name, key="k", value=job.value)

        for name in ("handlers", "direct handlers"):
            seen, together = [], threading.Barrier(3)
            worker, run, errors, ask = self.work(name, handler, ["later", "good", "bad"], concurrency=4)
            self.assertIsInstance(errors.get(timeout=WAIT), ValueError)
            worker.stop()
            run.result(WAIT)
            self.assertEqual(ask("counts"), {"pending": 0, "delayed": 0, "taken": 0, "dead": 1})
            details = ask("deadLetters")["jobs"][0]["lastErrorDetails"]
            self.assertRegex(details, r"(?s)^ValueError: outer\n    at handler .*\ncaused by: KeyError: 'inner'$")
            self.assertNotIn("SECRET", details)

    def test_job_that_a_stop_interrupts_is_never_done(self):
        for kind, state in itertools.product(("tls", "direct"), ("pending", "dead")):
            jobs = SimpleQueue()
            worker, run, _, ask = self.work(f"{kind} {state}", lambda job: (jobs.put(job), job.lost.wait()), ["1"])
            job = jobs.get(timeout=WAIT)
            with patch("corosync_worker.RELEASE", WAIT):
                worker.stop(wait_ms=0, postpone=state == "pending")
                run.result(WAIT)
            self.assertTrue(job.lost.is_set())
            self.assertEqual(ask("counts")[state], 1, (kind, state))

    def test_job_that_outlasts_its_ttl_is_reported(self):
        for name in ("ttl", "direct ttl"):
            _, _, errors, _ = self.work(name, lambda job: job.lost.wait(), ["1"], ttl_ms=200)
            self.assertEqual(errors.get(timeout=WAIT).name, "OwnershipLostError")

    def test_service_at_an_old_level_is_refused(self):
        with self.connect() as client, patch("corosync_sessions.LEVEL_MIN", 99):
            for _ in range(2):
                with self.assertRaisesRegex(CallError, "below feature level 99.*--finalize-upgrade"):
                    client.call("map.set", map="old level", key="k", value="1")
            self.assertNotIn("value", client.call("map.get", map="old level", key="k"))

    def test_signal_for_another_thread_stops_a_worker(self):
        worker = Worker("signal", lambda _: signal.pthread_kill(threading.get_ident(), signal.SIGUSR1))
        signal.signal(signal.SIGUSR1, lambda *_: worker.stop())
        worker.client.call("queue.put", queue="signal", value="1")
        worker.run()

    def check_streams(self, call, name: str) -> None:
        watch = call("map.watch", map=name)["handle"]
        call("map.set", map=name, key="k", value=b"\xff")
        self.assertEqual(call("next", handle=watch)["events"][0]["value"], b"\xff")
        call("stop", handle=watch)
        self.assertTrue(call("next", handle=watch)["done"])
        self.check_values(call, name)
        self.check_prefixes(call, f"{name} prefixes")
        channel = call("channel.open", name=name)["handle"]
        call("channel.publish", handle=channel, value="1", retainMs=60_000)
        events = call("channel.subscribe", handle=channel, retained=True)["handle"]
        self.assertEqual(call("next", handle=events)["events"][0]["value"], b"1")
        call("close", handle=channel)
        self.assertTrue(call("next", handle=events)["done"])

    def check_values(self, call, name: str) -> None:
        at = {"map": name, "key": "k"}
        version = call("map.get", **at)["version"]
        for value in ({1, 2}, range(3), array.array("i", [1, 2])):
            self.assertRaisesRegex(TypeError, "cannot be sent", call, "map.set", value=value, **at)
        self.assertEqual(call("map.get", **at)["version"], version)
        call("map.swap", version=version, value=memoryview(b"12345678").cast("i"), **at)
        self.assertEqual(call("map.get", **at)["value"], b"12345678")

    def check_prefixes(self, call, name: str) -> None:
        for key in ("a/1", "a/2", "b"):
            call("map.set", map=name, key=key, value="1")
        for mistake in ("map.clear", "map.clearPrefix"):
            self.fails("CS_ERR_INVALID_PARAM", call, mistake, map=name, prefix=None)
        self.assertEqual(call("map.size", map=name, prefix="a/")["count"], 2)
        watch = call("map.watch", map=name, entries=False)
        self.assertNotIn("entries", watch)
        call("map.clearPrefix", map=name, prefix="a/")
        self.assertEqual(call("next", handle=watch["handle"])["events"][0]["key"], "a/1")
        call("close", handle=watch["handle"])
        self.assertEqual(call("map.size", map=name)["count"], 1)

    def check_jobs(self, call, name: str) -> None:
        self.fails("WaitTimeoutError", call, "queue.take", queue=name, waitMs=20)
        call("queue.put", queue=name, value="1")
        ends = {"job.putBack": {}, "close": {}, "job.fail": {"error": "é" * 2000, "delayMs": 0}, "job.done": {}}
        for attempts, (end, args) in enumerate(ends.items(), 1):
            job = call("queue.take", queue=name, waitMs=WAIT * 1000)
            self.assertEqual((job["value"], job["attempts"]), (b"1", attempts))
            call(end, handle=job["handle"], **args)
            self.fails("CS_ERR_BAD_HANDLE", call, "lease", handle=job["handle"])
        self.assertEqual(job["lastError"], "é" * 1000)
        self.assertFalse(any(call("queue.info", queue=name).values()))

    def check_locks(self, call, name: str) -> None:
        renewed = call("lock.acquire", name=name, ttlMs=WAIT * 1000)["handle"]
        self.assertLessEqual(call("renew", handle=renewed)["validMs"], WAIT * 1000)
        call("close", handle=renewed)
        first = call("lock.acquire", name=name, ttlMs=400)
        self.assertGreater(call("lock.acquire", name=name, ttlMs=LEASE_MS)["fence"], first["fence"])
        self.fails("OwnershipLostError", call, "lease", handle=first["handle"])
        self.fails("WaitTimeoutError", call, "lock.acquire", name=name, waitMs=0)
        for bad in ({"wait": 1}, {"waitMs": "1"}, {"ttlMs": -1}, {"shared": "yes"}):
            self.fails("CS_ERR_INVALID_PARAM", call, "lock.acquire", name=name, **bad)
        call("election.publish", handle=call("election.campaign", name=name, value="1")["handle"], value="2")
        leaders = call("election.observe", name=name)["handle"]
        self.assertEqual(call("next", handle=leaders)["events"][0]["leader"]["value"], b"2")

    def check_holders(self, call, name: str) -> None:
        lock = call("lock.acquire", name=name)["handle"]
        call("map.set", holder=lock, map=name, key="k", value="1")
        call("map.mark", kind="lock", name=name)  # the late mark of a former holder
        self.assertEqual(call("map.increment", holder=lock, map=name, key="k")["count"], 2)
        call("queue.put", holder=lock, queue=name, value="1")
        job = call("queue.take", queue=name)["handle"]
        self.assertEqual(call("map.increment", holder=job, map=name, key="k")["count"], 3)
        mark = call("mark", handle=lock, service="maps")["mark"]
        call("close", handle=lock)
        lock = call("lock.acquire", name=name)["handle"]
        self.assertEqual(call("map.get", holder=lock, map=name, key="k")["value"], b"3")
        self.fails("OwnershipLostError", call, "map.delete", map=name, key="k", mark=mark)
        lead = call("election.campaign", name=name, ttlMs=300)["handle"]
        call("lost", handle=lead)
        self.fails("OwnershipLostError", call, "map.delete", holder=lead, map=name, key="k")
        self.assertRaises(ValueError, call, "map.get", holder=lock, map=name, key="k", local=True)

    def check_lock_sets(self, call, other, name: str) -> None:
        a, b, c = name + "\uffff", name + "\U00010000", name + "\U00010001"  # UTF-16 has another order
        for bad in ([], [a, 1], [str(n) for n in range(65)]):
            self.fails("CS_ERR_INVALID_PARAM", call, "lock.acquire", name=bad)
        busy = other("lock.acquire", name=b)
        for wait_ms in (0, 100):
            self.fails("WaitTimeoutError", call, "lock.acquire", name=[b, a], waitMs=wait_ms)
            other("close", handle=other("lock.acquire", name=a, waitMs=0)["handle"])
        other("close", handle=busy["handle"])
        lock = call("lock.acquire", name=[b, a, b], ttlMs=60_000)
        self.assertGreater(lock["fence"], busy["fence"])
        fences = {each["name"]: each["holders"][0]["fence"] for each in call("lock.list")["locks"]}
        self.assertLess(fences[a], fences[b])
        self.assertEqual(lock["fence"], fences[b])
        self.assertGreater(call("renew", handle=lock["handle"])["validMs"], 0)
        call("queue.put", holder=lock["handle"], queue=name, value="1")
        for count, each in enumerate((a, b), 1):
            mark = call("mark", handle=lock["handle"], service="maps")["mark"]
            other("map.mark", kind="lock", name=each)
            self.fails("OwnershipLostError", call, "map.clear", map=name, mark=mark)
            self.assertEqual(call("map.increment", holder=lock["handle"], map=name, key="n")["count"], count)
        call("close", handle=lock["handle"])
        # The wait for the second lock outlasts the time to live of the first.
        other("lock.acquire", name=c, ttlMs=900)
        lock = call("lock.acquire", name=[a, b, c], ttlMs=600)
        call("lost", handle=lock["handle"])
        self.fails("OwnershipLostError", call, "map.clear", holder=lock["handle"], map=name)
        other("lock.acquire", name=[a, b, c])

    def test_end_of_lease_drops_pending_writes(self):
        client, write = self.connect(), Session.write
        client.call("lock.acquire", name="outage")

        async def outage(session: Session, *args) -> dict:
            if session.service == "maps":
                client._sessions.sessions["locks"].confirmed_at -= LEASE_MS / 1000
            return await write(session, *args)

        client.call("map.set", map="m", key="outage", value="1")
        with patch.object(Session, "write", outage):
            self.fails("OwnershipLostError", client.call, "map.set", map="m", key="outage", value="2")
        self.assertEqual(client.call("map.increment", map="m", key="outage")["count"], 2)

    def test_changed_ca(self):
        with open(CLUSTER["credential"]) as original, tempfile.NamedTemporaryFile("w") as file:
            credential = json.load(original)
            print(json.dumps({**credential, "ca": CLUSTER["otherCa"]}), file=file, flush=True)
            settings = Settings(list(PIDS), file.name)
            file.truncate(file.seek(0))
            print(json.dumps(credential), file=file, flush=True)
            SessionClient(settings).close()

    def test_close_completes_writes_before_it_releases(self):
        send, started = Session._send_writes, threading.Event()

        def delay(session: Session) -> None:
            if session.service != "maps" or not session._writes.pending():
                return send(session)
            started.set()
            session._loop.call_later(0.3, send, session)

        client, other = self.connect(), self.connect()
        client.call("lock.acquire", name="closed")
        with patch.object(Session, "_send_writes", delay):
            background(client.call, "map.set", map="m", key="last", value="1")
            started.wait()
            background(client.close)
            other.call("lock.acquire", name="closed")
            self.assertTrue(other.call("map.has", map="m", key="last")["exists"])

    def test_credential_that_reads_and_is_revoked(self):
        with Client() as admin:
            call = self.connect(token=admin.call("credential.add", name="reader", role="read")["token"]).call
            self.fails("CS_ERR_ACCESS", call, "map.set", map="m", key="k", value="1")
            watch = call("map.watch", map="m")["handle"]
            admin.call("credential.revoke", name="reader")
            self.fails("CS_ERR_ACCESS", call, "next", WAIT, handle=watch)

    def test_late_grant(self):
        write, delays = Session.write, [0.25, 0.45]

        async def delay(*args) -> dict:
            return await asyncio.sleep(delays.pop(0) if delays else 0, await write(*args))

        with self.connect() as client, patch.object(Session, "write", delay):
            self.assertGreater(client.call("lock.acquire", name="late", ttlMs=400)["validMs"], 0)

    def test_long_list(self):
        call = self.connect().call
        for key in "abcde":
            call("map.set", map="long", key=key, value=bytes(600_000))
        self.assertEqual([entry["key"] for entry in call("map.entries", map="long")["entries"]], list("abcde"))

    def test_lost_reply(self):
        receive, dropped = Connection.data_received, []

        def drop_once(connection: Connection, data: bytes) -> None:
            if dropped or b'"count"' not in data:
                return receive(connection, data)
            dropped.append(data)
            connection.transport.abort()

        call = self.connect().call
        with patch.object(Connection, "data_received", drop_once):
            self.assertEqual([call("map.increment", map="m", key="once")["count"] for _ in "12"], [1, 2])
        self.assertTrue(dropped)

    def count(self, name: str) -> int:
        return int(self.connect().call("map.get", map=name, key="k").get("value", 0))

    def test_pipeline_repeats_its_writes_once_and_in_order(self):
        for loses_requests in (False, True):
            link, at = Link(self.connect(), loses_requests), {"map": f"in order {loses_requests}", "key": "k"}
            results = [link.start("map.increment", **at) for _ in range(WINDOW_CALLS + 3)]
            self.assertEqual(len(link.requests), WINDOW_CALLS)
            self.assertEqual({each["acknowledged"] for each in link.requests}, {link.requests[0]["sequence"] - 1})
            eventually(lambda: self.count(at["map"]) == (0 if loses_requests else WINDOW_CALLS))
            link.lose()
            self.assertEqual([each.result(WAIT)["count"] for each in results], list(range(1, len(results) + 1)))
            self.assertEqual(self.count(at["map"]), len(results))

    def test_pipeline_keeps_the_results_that_a_repetition_needs(self):
        link = Link(self.connect())
        writes = [[{"key": f"{i} {j} {'k' * 200}", "value": "1"} for j in range(100)] for i in range(20)]
        results = [link.start("map.transaction", map="results", conditions=[], writes=each) for each in writes]
        self.assertEqual(len(link.requests), 11)
        eventually(lambda: self.connect().call("map.has", map="results", key=writes[10][0]["key"])["exists"])
        link.lose()
        self.assertEqual([len(each.result(WAIT)["versions"]) for each in results], [100] * 20)

    def test_pipeline_has_a_bound_of_bytes_and_follows_an_overloaded_server(self):
        for count, value in ((2, bytes(WINDOW_BYTES // 2)), (3, b"1")):
            link = Link(self.connect(), loses_requests=True)
            with patch("corosync_sessions.ADVICE", WAIT):
                link.on_loop(lambda: link.receive(encode({"event": "overloaded", "service": "maps", "window": 3})))
            results = [link.start("map.set", map="bound", key="k", value=value) for _ in range(4)]
            self.assertEqual(len(link.requests), count)
            link.lose()
            self.assertEqual([each.result(WAIT) for each in results], [{}] * 4)

    def test_pipeline_never_repeats_a_write_that_timed_out_or_was_interrupted(self):
        link, at = Link(self.connect(), loses_requests=True), {"map": "abandoned", "key": "k"}

        def interrupt(_replies):
            eventually(lambda: len(link.requests) == 3)
            raise KeyboardInterrupt

        first = link.start("map.increment", **at)
        self.assertRaises(socket.timeout, link.client.call, "map.increment", 0.05, by=10, **at)
        with patch("corosync_handles.next_reply", interrupt):
            self.assertRaises(KeyboardInterrupt, link.client.call, "map.increment", by=100, **at)
        self.assertRaisesRegex(TypeError, "cannot be sent", link.client.call, "map.set", value={1}, **at)
        last = link.start("map.increment", **at)
        self.assertEqual(len(link.requests), 4)
        link.lose()
        self.assertEqual([first.result(WAIT)["count"], last.result(WAIT)["count"], self.count(at["map"])], [1, 2, 2])

    def test_pipeline_sends_a_skipped_write_again_only_if_its_caller_waits(self):
        link, at = Link(self.connect(), loses_requests=True), {"map": "skipped", "key": "k"}
        skipped = link.start("map.increment", **at)
        self.assertRaises(socket.timeout, link.client.call, "map.increment", 0.05, by=10, **at)
        applied = link.start("map.increment", by=100, **at)
        # The last request overtakes the others, and the one that timed out arrives late.
        for request in (link.requests[2], link.requests[1]):
            link.on_loop(lambda: link.send(encode(request)))
            eventually(lambda: f'"id":{request["id"]},'.encode() in b"".join(link.held))
        link.on_loop(lambda: link.receive(b"".join(link.held)))
        self.assertEqual(applied.result(WAIT)["count"], 100)
        link.lose()
        self.assertEqual([skipped.result(WAIT)["count"], self.count(at["map"])], [101, 101])

    def test_pipeline_repeats_a_write_under_a_lock_with_its_mark(self):
        client, other = self.connect(), self.connect()
        lock = client.call("lock.acquire", name="repeated")["handle"]
        mark = client.call("mark", handle=lock, service="maps")["mark"]
        link = Link(client, loses_requests=True)
        results = [link.start("map.increment", map="fenced", key="k", mark=mark) for _ in range(3)]
        other.call("map.mark", kind="lock", name="repeated")
        link.lose()
        for each in results:
            self.fails("OwnershipLostError", each.result, WAIT)
        self.assertEqual(self.count("fenced"), 0)

    def test_pipeline_repeats_no_write_in_a_new_session(self):
        link, at = Link(self.connect(label="ended"), loses_requests=True), {"map": "ended", "key": "k"}
        results = [link.start("map.increment", **at) for _ in range(WINDOW_CALLS + 1)]
        with Client() as admin:
            (session,) = (each for each in admin.call("session.list")["sessions"] if each["label"] == "ended")
            admin.call("session.end", id=session["id"])
        link.lose()
        for each in results[:-1]:
            self.fails("ResultUnknownError", each.result, WAIT)
        self.assertEqual(results[-1].result(WAIT)["count"], 1)

    def test_lost_writes_are_logged_after_a_move(self):
        receive, connections = Connection.data_received, []

        def remember(connection: Connection, data: bytes) -> None:
            connections.append(connection)
            receive(connection, data)

        client = self.connect()
        with patch.object(Connection, "data_received", remember):
            client.call("map.increment", map="m", key="seen")
        connection = next(each for each in reversed(connections) if "maps" in each.positions)

        def move_with_later_position() -> None:
            connection.positions["maps"] += "000000"
            connection.close(ConnectionError())

        with self.assertLogs("corosync", "WARNING") as logs:
            connection.transport._loop.call_soon_threadsafe(move_with_later_position)
            client.call("map.get", map="m", key="seen")
        self.assertIn("has lost writes that this client has seen", "".join(logs.output))

    def test_second_connection_renews_the_lease(self):
        async def renew() -> None:
            settings = Settings(list(PIDS), CLUSTER["credential"], **LIMITS)
            session = Session("maps", settings)
            for _ in ("opened", "resumed"):
                await session.write("map.increment", {"map": "m", "key": "alive"})
                before = time.monotonic()
                await session._keep_alive(settings.addresses[settings.last_server])
                self.assertGreaterEqual(session.confirmed_at, before)
                session.connection.close(ConnectionError())
            await session.close()

        asyncio.run(renew())

    def test_return_to_the_preferred_server(self):
        async def move():
            settings = Settings(list(PIDS), CLUSTER["credential"], lease_ms=LEASE_MS)
            home = settings.preferred()[0]
            settings.last_server = other = next(server for server in PIDS if server != home)
            session = Session("maps", settings)
            await session.write("map.set", {"map": "moved", "key": "k", "value": "1", "ephemeral": True})
            first = session.id
            session._target = other
            session.connection.close(ConnectionError())
            self.assertTrue(await session.until(lambda: settings.last_server == home, WAIT))
            self.assertEqual(session.id, first)
            await session.close()

        with patch("corosync_sessions.REBALANCE_MIN", 0.01):
            asyncio.run(move())

    def test_stalled_client(self):
        client, resumed = self.connect(lease_ms=1000), threading.Event()
        lock = client.call("lock.acquire", name="stalled")["handle"]
        client._sessions.loop.call_soon_threadsafe(resumed.wait)
        with self.connect() as other:
            other.call("lock.acquire", name="stalled")
            resumed.set()
            self.fails("OwnershipLostError", client.call, "lease", handle=lock)
            self.assertRaises(socket.timeout, client.call, "lock.acquire", 0.3, name="stalled")
        client.call("lock.acquire", name="stalled", waitMs=WAIT * 1000)

    def test_three_nodes_of_which_one_freezes_and_one_dies(self):
        client = self.connect()
        call = client.call

        def server_of(service: str) -> int:
            async def peer() -> tuple:
                return (await client._sessions.sessions[service].connected()).transport.get_extra_info("peername")

            return PIDS["%s:%d" % asyncio.run_coroutine_threadsafe(peer(), client._sessions.loop).result(WAIT)]

        lock = call("lock.acquire", name="kept")["handle"]
        lost = background(call, "lost", handle=lock)
        waiter = background(self.connect().call, "lock.acquire", name="kept")
        call("queue.put", queue="kept", value="1")
        job = call("queue.take", queue="kept")["handle"]
        call("map.set", map="m", key="alive", value="1", ephemeral=True)
        events = call("channel.subscribe", handle=call("channel.open", name="kept")["handle"], gaps=True)["handle"]
        watch = call("map.watch", map="counts", requireQuorum=True)["handle"]
        self.assertRaises(socket.timeout, call, "next", 0.05, handle=watch)

        # All services start on one server, unless a stall has moved some.
        for fault, service in ((signal.SIGSTOP, "events"), (signal.SIGKILL, "maps")):
            pid, seen = server_of(service), []
            increments = lambda: [call("map.increment", map="counts", key=fault.name)["count"] for _ in range(50)]
            threads = [background(increments) for _ in range(8)]
            while len(seen) < 400:
                changes = call("next", WAIT, handle=watch)["events"]
                if not seen:
                    os.kill(pid, fault)
                seen += [int(change["value"]) for change in changes]
            self.assertEqual(seen, list(range(1, 401)))
            counts = [each.result() for each in threads]
            self.assertEqual(counts, [sorted(each) for each in counts])
            self.assertEqual(sorted(itertools.chain(*counts)), seen)
            call("renew", handle=lock)
            if fault == signal.SIGSTOP:
                self.assertEqual(call("next", WAIT, handle=events)["events"][0], {"isGap": True})
                os.kill(pid, signal.SIGCONT)
                with self.connect([server for server in PIDS if PIDS[server] == pid]) as returned:
                    returned.call("lock.list")
                    returned.call("map.has", map="m", key="alive")
                    returned.call("queue.info", queue="kept")
        call("job.done", handle=job)
        self.assertTrue(call("map.has", map="m", key="alive")["exists"])
        self.assertFalse(lost.done() or waiter.done())

        call = self.connect(lease_ms=4000).call
        watch = call("map.watch", map="counts", requireQuorum=True)["handle"]
        lock = call("lock.acquire", name="lost")["handle"]
        lost = background(call, "lost", handle=lock)
        os.kill(server_of("locks"), signal.SIGSTOP)
        stopped_at = time.monotonic()
        with suppress(CallError):
            self.assertLess(time.monotonic() + call("lease", handle=lock)["validMs"] / 1000, stopped_at + 4)
        self.assertIn("its lease", lost.result(WAIT)["reason"])
        self.fails("NoQuorumError", call, "next", WAIT, handle=watch)


unittest.main(verbosity=2)
