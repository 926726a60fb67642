"""Runs the calls of spec/coordination-calls.md in sessions. Handles are local, because those of a server end with
the connection. All state belongs to an event loop in a background thread, which runs while the program works."""

from __future__ import annotations

import asyncio
import concurrent.futures
import math
import os
import socket
import threading
from contextlib import suppress
from queue import Empty, SimpleQueue
from time import monotonic
from typing import Awaitable, Callable

from corosync_client import CallError
from corosync_sessions import PROBE_INTERVAL, Connection, HaltTimeout, Session, Settings
from corosync_sessions import check_number, failure, numbers, ownership_lost, spawn, unknown_result

LAST_REPLY = 5  # seconds that a reply may take after `waitMs`, or in `close`
SLOW_REPLY = 0.25  # seconds; a shorter `ttlMs` may never outlast a round trip
SIGNAL_POLL = 0.2  # seconds
DRIFT = 0.001  # by how much a server's clock may run faster
JOB_ERROR_LENGTH_MAX, JOB_DETAILS_LENGTH_MAX = 1000, 4000
DELAY_MAX_MS = 3650 * 86_400_000
LOCK_SET_MAX = 64
EXPIRED_ATTEMPTS_MAX = 10  # a `ttlMs` that is shorter than a round trip would otherwise start again for ever
RELEASE_WAIT = 0.5  # seconds for which a failed request waits for the release of its locks

SERVICES = {"lock": "locks", "election": "locks", "map": "maps", "queue": "queues", "channel": "events"}
MARK_CALLS = {"maps": "map.mark", "queues": "queue.mark"}
# A call that is in neither list is never repeated.
READS = """ping lock.list election.list election.leader map.get map.has map.size map.entries map.page queue.info
    queue.counts queue.get queue.deadLetters""".split()
WRITES = """map.set map.swap map.delete map.clear map.clearPrefix map.increment map.transaction queue.put queue.cancel
    queue.clear queue.forgetDeduplicationIds queue.requeueDeadLetters queue.removeDeadLetters""".split()


def as_bytes(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value


def truncated(text: object, length: int) -> str:
    """The server counts UTF-16 units."""
    return str(text).encode("utf-16-le", "replace")[: 2 * length].decode("utf-16-le", "ignore")


def checked_delay(delay_ms: float) -> int:
    check_number("delayMs", delay_ms, 0)
    if delay_ms > DELAY_MAX_MS:
        raise failure("INVALID_PARAM", f"delayMs must be at most ten years, not {delay_ms!r}")
    return math.ceil(delay_ms)


class Claim:
    """A request for a lock, a leadership or a job, and then its handle. `CALLS` are the calls on a handle."""

    CALLS: tuple[str, ...] = ("lease", "renew", "lost", "mark", "close")
    RENEW = ""

    def __init__(self, session: Session, _call: str):
        self.session = session
        self.number = next(numbers)
        self.ttl = self.expires_at = math.inf
        self.grant: object = None
        self.reason: str | None = None  # why it has ended
        self.holder: dict = {}  # the arguments of map.mark
        self._marks: dict[Session, str] = {}
        self._marking = asyncio.Lock()
        self._loss: str | None = None

    def _release(self) -> tuple[str, dict]:
        raise NotImplementedError

    def _ticket(self) -> dict:
        return self.session.connection.tickets.get(self.number, {})

    def _current_grant(self) -> object:
        return self._ticket().get("fence") or self._ticket().get("job", {}).get("id")

    async def _request(self, call: str, args: dict, wait_ms: float, ttl_ms: int | None, refusal: str) -> dict:
        """Returns the granted ticket. It asks again if the request is lost, as when the session expires."""
        if ttl_ms is not None:
            check_number("ttlMs", ttl_ms, 1)
            self.ttl = ttl_ms / 1000 * (1 - DRIFT)
        args = {**args, "mayWait": wait_ms > 0, "pid": os.getpid(), "ttlMs": ttl_ms or 0}
        deadline = monotonic() + wait_ms / 1000
        try:
            while True:
                reason = refusal
                try:
                    if await self._attempt(call, args, deadline):
                        self.grant = self._current_grant()
                        spawn(self.lost())
                        return self._ticket()
                except CallError as error:
                    if error.name not in ("WriteSkippedError", "ResultUnknownError"):
                        raise
                    reason = str(error)
                    if wait_ms == 0 and error.name == "WriteSkippedError":  # not yet a decision
                        continue
                if monotonic() >= deadline:
                    raise failure("TIMEOUT", reason, "WaitTimeoutError")
                self.number = next(numbers)
        except BaseException:
            self.cancel()
            raise

    def cancel(self) -> Awaitable[dict]:
        """Releases a claim that the program has not seen."""
        self.grant = None
        return self._end("the request was cancelled")

    async def _attempt(self, call: str, args: dict, deadline: float) -> bool:
        def is_decided() -> object:
            return not self._ticket() or (self._current_grant() and self.session.lease_left() > 0)

        self.expires_at = monotonic() + self.ttl
        state = (await self.session.write(call, {**args, "number": self.number}))["state"]
        if not await self.session.until(is_decided, deadline - monotonic()) or not self._ticket():
            return False
        # The time of the grant is unknown, so the time to live counts from a request.
        if self.ttl < math.inf and (state == "waiting" or self.expires_at - monotonic() < self.ttl / 2):
            await self._restart_ttl()
            # After a late reply, another client may already have the grant.
            while self._ticket() and monotonic() >= self.expires_at + max(0, SLOW_REPLY - self.ttl):
                await self._restart_ttl()
        return bool(self._ticket())

    async def _restart_ttl(self) -> None:
        sent_at = monotonic()
        await self.session.write(self.RENEW, {"number": self.number})
        self.expires_at = sent_at + self.ttl

    def valid_ms(self) -> int:
        """Once this has returned 0, it always does, and the claim is released."""
        left_ms = int(1000 * min(self.session.lease_left(), self.expires_at - monotonic()))
        if not self.reason and (self.session.end or left_ms <= 0 or self._current_grant() != self.grant):
            cause = "its lease or its ttlMs has ended" if left_ms <= 0 else "the cluster has released it"
            self._end(f"the ownership was lost: {self.session.end or cause}")
            if not (self.session.id and self.session.connection.is_usable and self.session.lease_left() >= 0.001):
                self._loss = self.reason
        return 0 if self.reason else left_ms

    def loss(self) -> str | None:
        """Why it was lost, if that has happened with the lease or during an outage."""
        self.valid_ms()
        return self._loss or (self.reason if self.session.lease_left() <= 0 else None)

    async def mark(self, service: Session, refused: str | None = None) -> dict:
        """Places a mark, and then confirms the claim, so that the mark of each later holder replaces it."""
        async with self._marking:
            while self.valid_ms() and self._marks.get(service, refused) == refused:
                try:
                    mark = await self._place_mark(service)
                    await self.session.write("session.renew", {"service": self.session.service})
                    self._marks[service], refused = mark, None
                except CallError as error:
                    if error.name != "ResultUnknownError":
                        raise
            if not self.valid_ms():
                raise ownership_lost(self.reason)
            return {"mark": self._marks[service]}

    async def _place_mark(self, service: Session) -> str:
        return str((await service.write(MARK_CALLS[service.service], self.holder))["mark"])

    def _end(self, reason: str, *write) -> Awaitable[dict]:
        """The release continues after a timeout. Otherwise the session would keep the claim for ever."""

        async def release() -> dict:
            try:
                return await self.session.write(*(write or self._release())) if self.session.id else {}
            except CallError:
                if write and self._ticket():
                    await self.session.write(*self._release())
                raise

        self.reason = reason
        self.session.notify()
        return spawn(asyncio.shield(spawn(release())))

    async def lease(self) -> dict:
        if valid_ms := self.valid_ms():
            return {"validMs": valid_ms}
        raise failure("INTERRUPT", str(self.reason), "OwnershipLostError")

    async def renew(self) -> dict:
        await self.lease()
        renewal = spawn(self._restart_ttl())
        renewal.add_done_callback(lambda _: self.session.notify())
        await self._while_held(renewal.done)
        if self.valid_ms():
            renewal.result()
        return await self.lease()

    async def lost(self) -> dict:
        await self._while_held(lambda: False)
        return {"reason": self.reason, "validMs": 0}

    async def _while_held(self, is_done: Callable[[], bool]) -> None:
        while (valid_ms := self.valid_ms()) and not is_done():
            with suppress(CallError):
                await self.session.until(lambda: is_done() or not self.valid_ms(), valid_ms / 1000)

    async def close(self, *write) -> dict:
        if self.valid_ms():
            await self._end("the handle was closed", *write)
        return {}


class Lock(Claim):
    RENEW = "lock.renew"

    async def open(self, name: str, shared: bool = False, waitMs: float = math.inf, ttlMs: int | None = None) -> dict:
        args = {"name": name, "kind": 0, "isShared": shared}
        ticket = await self._request("lock.request", args, waitMs, ttlMs, f"the lock '{name}' was not free in time")
        self.holder = {"kind": "lock", "name": name, "shared": shared}
        return {"fence": ticket["fence"], "validMs": self.valid_ms()}

    def _release(self) -> tuple[str, dict]:
        return "lock.release", {"numbers": [self.number]}


class LockSet(Claim):
    """Several locks as one. All clients take them in the order of their UTF-8 bytes, which is that of `sorted`."""

    def __init__(self, session: Session, call: str):
        super().__init__(session, call)
        self.locks: list[Lock] = []

    async def open(self, name: list, shared: bool = False, waitMs: float = math.inf, ttlMs: int | None = None) -> dict:
        if not all(isinstance(each, str) for each in name) or not 0 < len(set(name)) <= LOCK_SET_MAX:
            raise failure("INVALID_PARAM", f"name must be text, or list 1 to {LOCK_SET_MAX} locks")
        deadline, losses = monotonic() + waitMs / 1000, 0

        def request(lock: Lock, name: str) -> Awaitable[dict]:
            return lock.open(name, shared, waitMs and max(1, 1000 * (deadline - monotonic())), ttlMs)

        try:
            while not await self._take(sorted(set(name)), request):
                if (losses := losses + 1) >= EXPIRED_ATTEMPTS_MAX and ttlMs:
                    raise ownership_lost(self.reason)
                self.locks, self.reason = [], None
        except BaseException as error:
            release = spawn(self.cancel())
            if isinstance(error, CallError):
                await asyncio.wait([release], timeout=RELEASE_WAIT)
            raise
        spawn(self.lost())
        return {"fence": self.locks[-1].grant, "validMs": self.valid_ms()}

    async def _take(self, names: list[str], request: Callable[[Lock, str], Awaitable[dict]]) -> bool:
        """False if a lock was lost during the wait for a later one. It has then released the others."""
        first = Lock(self.session, "")
        await request(first, names[0])
        self.locks.append(first)
        renewals = spawn(self._keep_renewing(first.ttl))
        try:
            for name in names[1:]:
                lock = Lock(self.session, "")
                try:
                    if not await self._unless_lost(request(lock, name)):
                        break
                    self.locks.append(lock)
                finally:
                    if lock.grant and lock not in self.locks:
                        lock.cancel()
        finally:
            renewals.cancel()
        # The time to live counts from the last grant.
        if first.expires_at < monotonic() + first.ttl - min(SLOW_REPLY, first.ttl / 10):
            await self._unless_lost(self._restart_ttl())
        return self.valid_ms() > 0

    async def _unless_lost(self, work: Awaitable) -> bool:
        task = spawn(work)
        task.add_done_callback(lambda _: self.session.notify())
        try:
            await self._while_held(task.done)
        finally:
            task.cancel()
        if is_held := not self.reason:
            task.result()
        return is_held

    async def _keep_renewing(self, ttl: float) -> None:
        while ttl < math.inf:
            await asyncio.sleep(ttl / 3)
            with suppress(CallError):  # the lock then expires
                await asyncio.shield(spawn(self._restart_ttl()))

    async def _restart_ttl(self) -> None:
        for lock in self.locks.copy():  # a renewal may outlast its attempt
            if lock.valid_ms():
                await lock._restart_ttl()

    def valid_ms(self) -> int:
        left_ms = min(lock.valid_ms() for lock in self.locks) if self.locks else 0
        if not self.reason and left_ms == 0:
            self._end(str(next((lock.reason for lock in self.locks if lock.reason), None)))
        return 0 if self.reason else left_ms

    def loss(self) -> str | None:
        return next(filter(None, [lock.loss() for lock in self.locks]), None)

    def _end(self, reason: str, *write) -> Awaitable[dict]:
        self.reason = reason
        self.session.notify()
        return spawn(asyncio.gather(*(lock._end(reason) for lock in self.locks if not lock.reason)))

    async def _place_mark(self, service: Session) -> str:
        return ",".join([await lock._place_mark(service) for lock in self.locks])


class Leadership(Lock):
    CALLS = (*Claim.CALLS, "election.publish")

    async def open(
        self, name: str, value: str | bytes | None = None, waitMs: float = math.inf, ttlMs: int | None = None
    ) -> dict:
        call, args = "lock.request", {"name": name, "kind": 1, "isShared": False}
        if value is not None:
            call, args = "lock.campaign", {"name": name, "value": as_bytes(value)}
        ticket = await self._request(call, args, waitMs, ttlMs, f"the election '{name}' was not won in time")
        self.holder = {"kind": "election", "name": name}
        return {"term": ticket["fence"], "validMs": self.valid_ms()}

    async def publish(self, value: str | bytes) -> dict:
        await self.lease()
        await self.session.write("lock.publish", {"number": self.number, "value": as_bytes(value)})
        await self.lease()
        return {}


class Job(Claim):
    CALLS = (*Claim.CALLS, "job.done", "job.fail", "job.putBack", "job.postpone")
    RENEW = "queue.renew"

    async def open(self, queue: str, waitMs: float = math.inf, ttlMs: int | None = None) -> dict:
        ticket = await self._request("queue.request", {"queue": queue}, waitMs, ttlMs, f"there was no job in '{queue}'")
        job = ticket["job"]
        self.holder = {"kind": "job", "name": queue, "id": job["id"]}
        result = {name: job[name] for name in ("id", "value", "lastError") if name in job}
        return {**result, "attempts": job["grants"] - job["unseen"], "validMs": self.valid_ms()}

    def _outcome(self, outcome: str, **details) -> tuple[str, dict]:
        return "queue.release", {"ends": [{"number": self.number, "outcome": outcome, **details}]}

    def _release(self) -> tuple[str, dict]:
        return self._outcome("abandoned", error=self.reason) if self.grant else self._outcome("unseen")

    async def done(self) -> dict:
        await self.lease()
        result = await self._end("the handle was closed", "queue.acknowledge", {"number": self.number})
        if result.get("state") != "done":
            raise failure("INTERRUPT", "the job was lost before it was acknowledged", "OwnershipLostError")
        return {}

    async def fail(
        self,
        error: object = "the worker gave no reason",
        retry: bool = True,
        delayMs: float | None = None,
        details: str | None = None,
    ) -> dict:
        fields: dict = {"error": truncated(error, JOB_ERROR_LENGTH_MAX)}
        if details:
            fields["details"] = truncated(details, JOB_DETAILS_LENGTH_MAX)
        if delayMs is not None:
            fields["delayMs"] = checked_delay(delayMs)
            if not retry:
                raise failure("INVALID_PARAM", "delayMs must be absent if retry is false")
        return await super().close(*self._outcome("failed" if retry else "rejected", **fields))

    async def postpone(self, delayMs: float = 0) -> dict:
        return await super().close(*self._outcome("postponed", delayMs=checked_delay(delayMs)))

    async def revoke(self, reason: str) -> dict:
        return await super().close(*self._outcome("abandoned", error=reason))

    async def putBack(self) -> dict:
        return await super().close(*self._outcome("returned", error="the worker put the job back"))

    async def close(self) -> dict:
        return await super().close(*self._outcome("crashed", error="the worker closed the handle of the job"))


class Reopened:
    """A handle of a server, which is opened again on the next one. A channel needs nothing else."""

    CALLS: tuple[str, ...] = ("close", "channel.publish", "channel.clear", "channel.subscribe")

    def __init__(self, session: Session, call: str):
        self.session, self.call = session, call
        self.connection: Connection | None = None
        self.reason: str | None = None  # why it has ended

    async def open(self, **args) -> dict:
        self.args = args
        return await self.session.repeat(self._open_on)

    async def _open_on(self, connection: Connection, **args) -> dict:
        result = await connection.call(self.call, {**self.args, **args})
        self.connection, self.handle = connection, result["handle"]
        return result

    async def handle_on(self, connection: Connection) -> dict:
        if connection is not self.connection:
            await self._open_on(connection)
        return {"handle": self.handle}

    async def close(self) -> dict:
        self.reason = "the handle was closed"
        spawn(self.connection.call("close", {"handle": self.handle}))
        self.session.notify()
        return {}


class Stream(Reopened):
    CALLS = ("next", "stop", "close")
    is_stopped = needs_quorum = False
    _batch: asyncio.Future | None = None  # outlasts a timeout, so that no event is lost

    async def next(self) -> dict:
        session = self.session
        if not (batch := self._batch):
            batch = self._batch = spawn(session.repeat(self._read))
            batch.add_done_callback(lambda _: session.notify())
        while not await session.until(lambda: batch.done() or self.reason, PROBE_INTERVAL):
            if self.needs_quorum and session.lease_left() <= 0:
                raise failure("TRY_AGAIN", "no server with a majority has replied for a lease", "NoQuorumError")
        if self._batch is not batch:
            raise failure("BUSY", "the events are already being read")
        self._batch = None
        return {"events": [], "done": True} if self.reason else batch.result()

    async def _read(self, connection: Connection) -> dict:
        if not (self.reason or self.is_stopped):
            await self.handle_on(connection)
            if self.reason or self.is_stopped:  # by another thread, meanwhile
                await (self.close() if self.reason else self.stop())
        if self.reason or connection is not self.connection:
            return {"events": [], "done": True}
        return await connection.call("next", {"handle": self.handle})

    async def stop(self) -> dict:
        self.is_stopped = True
        with suppress(ConnectionError):
            await self.connection.call("stop", {"handle": self.handle})
        return {}


class Watch(Stream):
    async def open(self, progress: bool = False, requireQuorum: bool = False, **args) -> dict:
        self.shows_progress, self.needs_quorum = progress, requireQuorum
        result = await super().open(**args, progress=True)
        self.args.update(afterRevision=result["revision"], entries=False)
        return result

    async def _read(self, connection: Connection) -> dict:
        while True:
            batch = await super()._read(connection)
            if batch.get("done"):
                return batch
            self.args["afterRevision"] = (batch["events"] or [batch])[-1]["revision"]
            if batch["events"] or self.shows_progress:
                return batch


class Subscription(Stream):
    def __init__(self, channel: Reopened):
        super().__init__(channel.session, "channel.subscribe")
        self.channel = channel

    async def _open_on(self, connection: Connection) -> dict:
        result = await super()._open_on(connection, **await self.channel.handle_on(connection))
        self.args["retained"] = False
        return result

    async def _read(self, connection: Connection) -> dict:
        self.is_stopped |= bool(self.channel.reason)
        if self.args.get("gaps") and connection is not self.connection and not (self.reason or self.is_stopped):
            await self._open_on(connection)
            return {"events": [{"isGap": True}]}
        return await super()._read(connection)


CLAIMS = {"lock.acquire": Lock, "election.campaign": Leadership, "queue.take": Job}
HANDLES = {**CLAIMS, "map.watch": Watch, "election.observe": Stream, "channel.open": Reopened}


async def invoke(call: str, method: Callable[..., Awaitable[dict]], args: dict) -> dict:
    try:
        work = method(**args)  # only binds the arguments
    except TypeError as error:
        raise failure("INVALID_PARAM", f"{call}: {str(error).split('() ', 1)[-1]}") from None
    return await work


def next_reply(replies: SimpleQueue) -> asyncio.Future | None:
    """Python runs signal handlers in the main thread, but does not wake it if another thread receives the signal."""
    while True:
        with suppress(Empty):
            return replies.get(timeout=SIGNAL_POLL)


class SessionClient:
    """Passes the calls of any thread to the event loop."""

    def __init__(self, settings: Settings):
        self.settings, self.pid = settings, os.getpid()
        self.sessions: dict[str, Session] = {}
        self.is_closing = self.is_stopped = False
        self.callers: set[SimpleQueue] = set()
        self.handles: dict[int, Claim | Reopened] = {}
        self._outcomes: dict[asyncio.Future, tuple[str, str | None]] = {}  # with the call, and the service that it needs
        self.stopped: concurrent.futures.Future = concurrent.futures.Future()
        started: concurrent.futures.Future = concurrent.futures.Future()

        async def run() -> None:
            started.set_result(asyncio.get_running_loop())
            await asyncio.wrap_future(self.stopped)

        threading.Thread(target=asyncio.run, args=[run()], name="corosync", daemon=True).start()
        self.loop = started.result()
        try:
            self._ping()
        except BaseException:
            self.stop()
            raise

    def _ping(self) -> None:
        try:
            self.call("ping", None, {})
        except HaltTimeout:
            if self.settings.last_accepting is None:  # otherwise the other services may work
                raise

    def call(self, call: str, timeout: float | None, args: dict) -> dict:
        if call != "map.clear":  # without its `prefix=None`, which the server refuses, it would delete everything
            args = {name: value for name, value in args.items() if value is not None}
        limit = math.inf if call in ("next", "lost") else self.settings.timeout
        if call in CLAIMS:
            check_number("waitMs", wait_ms := args.get("waitMs", math.inf), 0)
            limit = wait_ms / 1000 + LAST_REPLY
        handle = self.handles.get(args.get("handle", 0))
        service = handle.session.service if handle else SERVICES.get(call.split(".")[0], "maps")
        needed = None if call in ("next", "lost") else str(args.get("service", service))
        return self.run(call, limit if timeout is None else timeout, lambda: self.dispatch(call, args), needed)

    def close(self) -> None:
        try:
            with suppress(OSError):  # the cluster then waits for the end of the leases
                self.run("close", LAST_REPLY, self._close)
        finally:
            self.stop()

    def stop(self) -> None:
        """Ends the thread, and releases nothing."""
        if os.getpid() == self.pid:
            self.is_stopped = True
            for replies in self.callers.copy():
                replies.put(None)
            with suppress(concurrent.futures.InvalidStateError):
                self.stopped.set_result(None)

    def run(self, call: str, seconds: float, work: Callable[[], Awaitable], service: str | None = None) -> dict:
        if os.getpid() != self.pid:
            raise ConnectionError("the client belongs to the parent process: create one after the fork")
        # The exception of a signal handler may interrupt any line, so this thread takes no lock that the loop needs.
        replies: SimpleQueue[asyncio.Future | None] = SimpleQueue()
        started: list[asyncio.Future] = []
        deadline = monotonic() + seconds

        def start() -> None:
            started.append(spawn(work()))
            self._outcome(call, service, started[0], deadline).add_done_callback(replies.put)

        def abandon() -> None:
            self.callers.discard(replies)
            for task in started:
                task.cancel()
                task.add_done_callback(self._discard)

        try:
            self.callers.add(replies)
            reply = next_reply(replies) if self.schedule(start) else None
            self.callers.discard(replies)
            if reply is None or reply.cancelled():
                raise ConnectionError("the client is closed")
            return reply.result()
        except BaseException:
            self.schedule(abandon)
            raise

    def _reason(self, summary: str) -> str:
        failures = {server: error for each in self.sessions.values() for server, error in each.failures.items()}
        return "; ".join([summary, *(f"{server}: {error}" for server, error in failures.items())])

    def _outcome(self, call: str, service: str | None, task: asyncio.Future, deadline: float) -> asyncio.Future:
        """That of the task, unless the deadline passes or the service halts. Callbacks cost far less than tasks."""

        def adopt(_: object) -> None:
            if task.cancelled():
                outcome.cancel()
            elif not outcome.done():
                outcome.set_exception(error) if (error := task.exception()) else outcome.set_result(task.result())

        def expire() -> None:
            if not (outcome.done() or task.done()):
                outcome.set_exception(socket.timeout(self._reason(f"{call} timed out")))

        def finish(_: object) -> None:
            del self._outcomes[outcome]
            timer.cancel()
            task.cancel()
            outcome.cancelled() or outcome.exception()  # its caller may have been interrupted

        outcome, timer = self.loop.create_future(), self.loop.call_at(deadline, expire)
        self._outcomes[outcome] = call, service
        outcome.add_done_callback(finish)
        task.add_done_callback(adopt)
        return outcome

    def _halted(self, service: str) -> None:
        for outcome, (call, needed) in self._outcomes.items():
            if needed == service and not outcome.done():
                reason = self._reason(f"{call} failed: no reachable server runs the service '{service}'")
                outcome.set_exception(HaltTimeout(reason))

    def schedule(self, callback: Callable[[], None]) -> bool:
        try:
            return not self.is_stopped and bool(self.loop.call_soon_threadsafe(callback))
        except RuntimeError:
            if self.is_stopped:
                return False
            raise

    def _discard(self, task: asyncio.Future) -> None:
        """Closes a handle that its caller has not received."""
        result = None if task.cancelled() or task.exception() else task.result()
        if result and (handle := self.handles.pop(result.get("handle"), None)):
            spawn(handle.cancel() if isinstance(handle, Claim) else handle.close())

    async def _close(self) -> None:
        self.is_closing = True
        for handle in self.handles.values():
            handle.reason = handle.reason or "the client was closed"
            handle.session.notify()
        # The next holder of a lock or job must see the writes that were made under it.
        await asyncio.gather(*(session.drain() for session in self.sessions.values()))
        for service in ("maps", "events", "queues", "locks"):  # closing also fences a write that has timed out
            if service in self.sessions:
                await self.sessions[service].close()

    async def dispatch(self, call: str, args: dict) -> dict:
        if self.is_closing:
            raise ConnectionError("the client is closed")
        if "handle" in args:
            return await self._call_handle(call, args.pop("handle"), args)
        session = self._session(SERVICES.get(call.split(".")[0], "maps"))
        if call == "lock.acquire" and isinstance(args.get("name"), (list, tuple)):
            return await self._open(call, LockSet(session, call), args)
        if call in HANDLES:
            return await self._open(call, HANDLES[call](session, call), args)
        if call in WRITES:
            held = [each for each in self.handles.values() if isinstance(each, Claim) and not each.reason]
            return await session.write(call, args, lambda: next(filter(None, (each.loss() for each in held)), None))
        if call in READS:
            return await session.repeat(lambda connection: connection.call(call, args))
        return await self._call_once(await session.connected(), call, args)

    def _session(self, service: str) -> Session:
        self.sessions[service] = self.sessions.get(service) or Session(service, self.settings, self._halted)
        return self.sessions[service]

    async def _open(self, call: str, handle: Claim | Reopened, args: dict) -> dict:
        result = {**await invoke(call, handle.open, args), "handle": next(numbers)}
        self.handles[result["handle"]] = handle
        return result

    async def _call_handle(self, call: str, number: int, args: dict) -> dict:
        handle = self.handles.get(number)
        if not handle or call not in handle.CALLS:
            raise failure("BAD_HANDLE", f"{number} is not an open handle for {call}")
        if call == "mark":
            if args.get("service") not in MARK_CALLS:
                raise failure("INVALID_PARAM", "service must be maps or queues")
            args["service"] = self._session(args["service"])
        if call == "channel.subscribe":
            return await self._open(call, Subscription(handle), args)
        if call.startswith("channel."):
            args.update(await handle.session.repeat(handle.handle_on))
            return await self._call_once(handle.connection, call, args)
        try:
            return await invoke(call, getattr(handle, call.split(".")[-1]), args)
        finally:
            if handle.reason and call.startswith(("close", "job.")):
                self.handles.pop(number, None)

    async def _call_once(self, connection: Connection, call: str, args: dict) -> dict:
        try:
            return await connection.call(call, args)
        except ConnectionError as error:
            raise unknown_result(error) from None
