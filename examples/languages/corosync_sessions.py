"""Connections and sessions for corosync_client.py (spec/sessions.md). In: calls. Out: the same calls, repeated
on other servers until they have a result. Each service has its own connection. Must not know what the calls mean."""

from __future__ import annotations

import asyncio
import errno
import itertools
import math
import os
import random
import socket
import ssl
from contextlib import suppress
from functools import partial
from time import monotonic
from typing import Awaitable, Callable

from corosync_client import GREETING, CallError, encode, take_message
from corosync_history import History, parse_history
from corosync_servers import NEXT_SERVER, SILENT, Servers, log
from corosync_writes import WINDOW_CALLS, Write, WriteQueue

# Times are in seconds, unless their name says otherwise.
PROBE_INTERVAL = 0.5  # between heartbeats while a call is pending
SILENCE_MIN, SILENCE_MAX = 1.5, 10  # before a move; it doubles whenever all servers have failed
UPLOAD_BYTES_PER_SECOND = 1e6  # a heartbeat waits behind a large request
TRANSFER_BYTES_MIN = 64 << 10  # behind fewer, a late heartbeat is due to the server
REBALANCE_MIN, REBALANCE_MAX = 40, 300  # between the tests of the preferred server; it doubles each time
BRIEF, BRIEF_CONNECTIONS = 15, 2  # after more such connections in a row, the first servers are no longer preferred
ADVICE = 1  # for which the window of an overloaded server holds
LEVEL_MIN = 8  # the feature level of release 0.5.0
INTERRUPTIONS = {f"CS_ERR_{code}" for code in ("TRY_AGAIN", "INTERRUPT", "LIBRARY", "BAD_HANDLE", "BAD_OPERATION")}
UNANSWERED = 1  # the silence that an attempt counts for if it is closed without an answer
UNREACHABLE = (errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH)
REFUSALS = ("WriteSkippedError", "OwnershipLostError")  # no other server would decide otherwise
EARLY_REFUSALS = ("CS_ERR_ACCESS", "CS_ERR_TOO_BIG")  # a server has not looked for a stored result

numbers = itertools.count(1)
tasks: set[asyncio.Future] = set()


class HaltTimeout(socket.timeout):
    """The call could only have timed out, because its service has halted."""


def failure(code: str, message: str, name: str = "ClusterError", applied: str | None = None) -> CallError:
    return CallError({"code": f"CS_ERR_{code}", "name": name, "message": message, "applied": applied})


def unknown_result(cause: object) -> CallError:
    return failure("INTERRUPT", f"{cause}; the call may have been applied", "ResultUnknownError", "unknown")


def ownership_lost(reason: object) -> CallError:
    return failure("INTERRUPT", str(reason), "OwnershipLostError", "no")


def check_number(name: str, value: object, least: float) -> None:
    if not (isinstance(value, (int, float)) and value >= least):
        raise failure("INVALID_PARAM", f"{name} must be a number of at least {least}, not {value!r}")


def spawn(work: Awaitable) -> asyncio.Future:
    """Starts a task that need not be awaited."""
    tasks.add(task := asyncio.ensure_future(work))
    task.add_done_callback(forget)
    return task


def forget(task: asyncio.Future) -> None:
    tasks.discard(task)
    if not task.cancelled():
        task.exception()


def resolve(future: asyncio.Future) -> None:
    if not future.done():
        future.set_result(None)


async def within(seconds: float, work: Awaitable, reason: Callable[[], str] = lambda: "no reply"):
    """Unlike asyncio.wait_for in some versions of Python, it never drops a result or a cancellation."""
    task = spawn(work)
    try:
        await asyncio.wait([task], timeout=seconds)
        if not task.done():
            raise socket.timeout(reason())
        return task.result()
    finally:
        task.cancel()


class Settings(Servers):
    """The options of `Client`, completed from the environment and the credential file."""

    def __init__(
        self,
        servers: str | list[str] | None,
        credential_file: str | None = None,
        token: str | None = None,
        ca: str | None = None,
        lease_ms: int = 20_000,
        timeout: float = 30,
        label: str | None = None,
        learn_servers: bool | None = None,
    ):
        check_number("lease_ms", lease_ms, 1000)
        check_number("timeout", timeout, 0)
        self.lease_ms, self.timeout = lease_ms, timeout
        self.label = label or f"{socket.gethostname()}:{os.getpid()}"
        super().__init__(servers, credential_file, token, ca, learn_servers)


class Connection(asyncio.Protocol):
    """Concurrent calls on one server. They raise ConnectionError if another server may do better."""

    def __init__(self, notify: Callable[[], None], servers: Servers, silences: dict[str, float] | None = None):
        """Without `silences`, it is a second connection, which neither learns servers nor follows a history."""
        self.notify, self.servers, self.silences = notify, servers, silences
        self.listed: object = None  # the server's last list of servers
        self.history: History | None = None  # the last that it has stated
        self.has_answered = False
        self.transport: asyncio.Transport | None = None
        self.address: dict = {}
        self.buffer = bytearray()
        self.pending: dict[int, asyncio.Future] = {}
        self.pending_bytes = 0
        self._request_bytes: dict[int, int] = {}
        self._frames: list[bytes] = []  # until `flush`
        self._advice = WINDOW_CALLS, -math.inf  # the window of an overloaded server, and when it ends
        self.busy_events = 0
        self.positions: dict[str, str] = {}
        self.max_request_bytes = (256 << 20) + 1024
        self.tickets: dict[int, dict] = {}
        self.blocked: str | None = None
        self.is_usable = False
        self.end: Exception | None = None

    async def open(self, address: dict, token: str) -> None:
        loop, self.address = asyncio.get_running_loop(), address
        connect = loop.create_unix_connection if "path" in address else loop.create_connection
        self.transport, _ = await connect(lambda: self, **address)
        await self.exchange(0, GREETING + (b"" if "path" in address else encode({"token": token})))

    @property
    def window(self) -> int:
        """The most writes in flight."""
        return self._advice[0] if monotonic() < self._advice[1] else WINDOW_CALLS

    async def call(self, call: str, args: dict) -> dict:
        result = self.result_of(await self.exchange(*self.request(call, args)))
        while call != "more" and "more" in result:
            for name, part in (await self.call("more", {"handle": result.pop("more")})).items():
                result[name] = result[name] + part if isinstance(part, list) else part
        return result

    def request(self, call: str, args: dict, **fields: int) -> tuple[int, bytes]:
        number = next(numbers)
        frame = encode({"id": number, "call": call, "args": args, **fields})
        if len(frame) - 4 > self.max_request_bytes:
            raise failure("TOO_BIG", f"a request has at most {self.max_request_bytes} bytes", applied="no")
        return number, frame

    def result_of(self, reply: dict) -> dict:
        if "error" not in reply:
            return reply["result"]
        error = CallError(reply["error"])
        if error.name == "ReplicaFilesError" or (error.code in INTERRUPTIONS and error.name not in REFUSALS):
            self.close(error)
            raise ConnectionError(error)
        raise error

    async def exchange(self, number: int, frame: bytes) -> dict:
        reply = self.enqueue(number, frame)
        self.flush()
        try:
            return await reply
        except asyncio.CancelledError:
            # The reply may have a handle or a session that would never be closed.
            self.close(ConnectionError("no reply"))
            raise

    def enqueue(self, number: int, frame: bytes) -> asyncio.Future:
        """Returns the reply. The frames until the next `flush` share one system call."""
        if self.end:
            raise ConnectionError(self.end)
        self.pending[number] = reply = asyncio.get_running_loop().create_future()
        self._request_bytes[number] = len(frame)
        self.pending_bytes += len(frame)
        self._frames.append(frame)
        return reply

    def flush(self) -> None:
        if self._frames:
            frames, self._frames = self._frames, []
            self.transport.write(b"".join(frames))

    def data_received(self, data: bytes) -> None:
        self.buffer += data
        self.has_answered = True
        while not self.end and (message := take_message(self.buffer)):
            event, self.listed = message.get("event"), message.get("servers", self.listed)
            if not self._accepts(message):
                return
            self.max_request_bytes = message.get("maxRequestBytes", self.max_request_bytes)
            self.positions.update(message.get("positions", {}))
            self.busy_events += event in ("busy", "queued")
            if event in ("hello", "servers") and self.silences is not None:
                self.servers.learn(message.get("servers"))
            if event in (None, "hello"):
                self.pending_bytes -= self._request_bytes.pop(number := message.get("id", 0), 0)
                if (reply := self.pending.pop(number, None)) and not reply.done():
                    reply.set_result(message)
                self.is_usable |= event == "hello"
                continue
            if event == "tickets":
                for number in message["removed"]:
                    self.tickets.pop(number, None)
                for ticket in message["changed"]:
                    self.tickets.setdefault(ticket["number"], {}).update(ticket)
            elif event == "blocked":
                self.blocked = message["reason"]
            elif event == "overloaded":
                self._advice = message["window"], monotonic() + ADVICE
            elif event == "closing":
                self.is_usable = False
            elif event == "stateLost":
                log.warning("%s", message["message"])
            elif event == "error":
                self.close(CallError(message["error"]))
            self.notify()

    def _accepts(self, message: dict) -> bool:
        """Closes the connection if the message comes from a history that the client must not use."""
        history = parse_history(message.get("history"))
        self.history = history or self.history
        try:
            if history and self.silences is not None:
                self.servers.check_history(self.address, history, self.listed, self.silences)
            if not self.servers.is_own(self.history):  # the connection of another service may have moved on
                raise ConnectionError("it serves another cluster than the one that this client uses")
        except ConnectionError as error:
            self.close(error)
        return not self.end

    def connection_lost(self, error: Exception | None) -> None:
        self.close(error or ConnectionError("the server closed the connection"))

    def close(self, reason: Exception) -> None:
        if self.transport and not self.end:
            self.transport.abort()
        self.end, self.is_usable = self.end or reason, False
        for reply in self.pending.values():
            if not reply.done():
                reply.set_exception(ConnectionError(self.end))
        self.pending, self._request_bytes, self._frames, self.pending_bytes = {}, {}, [], 0
        self.notify()


class Session:
    """Keeps a connection for one service and, from the first write, a session."""

    def __init__(self, service: str, settings: Settings, halted: Callable[[str], None] = lambda _: None):
        """It calls `halted` each time that no reachable server runs the service."""
        self.service, self.settings, self._halted = service, settings, halted
        self.id: int | None = None
        self.lease = settings.lease_ms / 1000
        self.confirmed_at = -math.inf
        self.connection = Connection(self.notify, settings)  # the last one on which the session was confirmed
        self.failures: dict[str, Exception] = {}
        self.end: CallError | None = None
        self._unreachable: set[str] = set()
        self._silences: dict[str, float] = {}
        self._epoch = 0
        self._target: str | None = None
        self._turns = settings.turns(first=settings.last_server)
        self._failed_attempts = 0
        self._writes = WriteQueue()
        self._is_send_due = self._is_check_due = self._is_opening = self._is_closing = False
        self._loop = asyncio.get_running_loop()
        self._conditions: dict[asyncio.Future, Callable[[], object]] = {}
        spawn(self._run())

    def lease_left(self) -> float:
        return self.confirmed_at + self.lease - monotonic()

    def notify(self) -> None:
        if not self._is_check_due:
            self._is_check_due = True
            self._loop.call_soon(self._check_conditions)

    def _check_conditions(self) -> None:
        self._is_check_due = False
        for waiter, condition in self._conditions.items():
            if self.end or condition():
                resolve(waiter)
        self._send_soon()

    async def until(self, condition: Callable[[], object], seconds: float = math.inf) -> bool:
        deadline = monotonic() + seconds
        while not self.end:
            if (is_met := bool(condition())) or monotonic() >= deadline:
                return is_met
            waiter = self._loop.create_future()
            self._conditions[waiter] = condition
            timer = self._loop.call_at(deadline, resolve, waiter)
            try:
                await waiter
            finally:
                timer.cancel()
                del self._conditions[waiter]
        raise self.end.with_traceback(None)

    async def connected(self) -> Connection:
        await self.until(lambda: self.connection.is_usable and self.lease_left() > 0)
        return self.connection

    async def repeat(self, attempt: Callable[[Connection], Awaitable[dict]]) -> dict:
        while True:
            with suppress(ConnectionError):
                return await attempt(await self.connected())

    async def write(self, call: str, args: dict, loss: Callable[[], str | None] = lambda: None) -> dict:
        """Applies a write once. One that is cancelled is applied before all later ones, or never. It is not sent once
        `loss` names a lock or job that the client has lost."""
        self._writes.add(write := Write(call, args, loss))
        self._send_soon()
        try:
            return await write.result
        except asyncio.CancelledError:
            self._writes.withdraw(write)
            raise

    async def drain(self) -> None:
        """Waits for the pending writes."""
        while writes := self._writes.pending():
            await asyncio.wait([write.result for write in writes])

    async def close(self) -> None:
        await self.drain()
        self._is_closing = True
        if self.id:
            with suppress(CallError):
                await self.repeat(lambda connection: connection.call("session.close", {"service": self.service}))
        self.id, self.end = None, failure("BAD_HANDLE", "the client is closed", "ClosedError")
        self._send_soon()

    def _send_soon(self) -> None:
        """The writes of one turn of the event loop are sent together."""
        if not self._is_send_due:
            self._is_send_due = True
            self._loop.call_soon(self._send_writes)

    def _send_writes(self) -> None:
        connection, writes, self._is_send_due = self.connection, self._writes, False
        if self.end:
            for write in writes.pending():
                if not write.is_in_flight:
                    self._fail(write, self.end, write.attempts > 0)
                    writes.withdraw(write)
        elif self._is_closing or self._is_opening or not (connection.is_usable and self.lease_left() > 0):
            return
        elif self.id:
            for write in writes.due(connection.window):
                self._send(connection, write)
            connection.flush()
        # A write of an expired session must have its outcome before the connection gets the next session.
        elif not any(write.is_in_flight for write in writes.window):
            while writes.window:
                self._fail(writes.window.popleft(), unknown_result("the session has expired"), True)
            if writes.pending():
                self._is_opening = True
                spawn(self._open(connection))

    def _send(self, connection: Connection, write: Write) -> None:
        try:
            if reason := write.loss():
                raise unknown_result(reason) if write.attempts else ownership_lost(reason)
            fields = {"sequence": write.sequence, "acknowledged": self._writes.acknowledged}
            number, frame = connection.request(write.call, write.args, **fields)
        except Exception as error:  # such as a value that is not JSON, which must not hold up the other writes
            return self._fail(write, error, write.attempts > 0)
        write.session, write.request_bytes, write.is_in_flight = self.id, len(frame), True
        write.attempts += 1
        connection.enqueue(number, frame).add_done_callback(partial(self._replied, connection, write))

    def _replied(self, connection: Connection, write: Write, reply: asyncio.Future) -> None:
        write.is_in_flight = False
        self._send_soon()
        try:
            result = connection.result_of(reply.result())
            if not write.result.done():
                write.result.set_result(result)
        except ConnectionError:
            pass  # It is repeated on the next connection.
        except CallError as error:
            if error.name == "SessionExpiredError":
                self._expired(write.session)
                error = unknown_result(error)
            # Write 1 is interrupted, write 2 of another thread is applied, and then write 1 is repeated.
            if error.name == "WriteSkippedError" and reply.result()["error"].get("condition") != "grants_paused":
                self._writes.renumber(write)
            else:
                self._fail(write, error, write.attempts > 1)

    def _fail(self, write: Write, error: Exception, was_sent_before: bool) -> None:
        if isinstance(error, CallError) and error.name != "ResultUnknownError":
            if error.applied == "unknown" or (was_sent_before and error.code in EARLY_REFUSALS):
                error = unknown_result(error)
        if not write.result.done():
            write.result.set_exception(error.with_traceback(None))

    async def _open(self, connection: Connection) -> None:
        """A connection gets only one session, so the request outlives a write that is cancelled."""
        try:
            await self._request_session(connection)
        except ConnectionError:
            pass
        except Exception as error:
            for write in self._writes.pending():
                self._fail(write, error, False)
                self._writes.withdraw(write)
        self._is_opening = False
        self._send_soon()

    async def _request_session(self, connection: Connection) -> None:
        args = {"service": self.service, "leaseMs": self.settings.lease_ms, "label": self.settings.label}
        sent_at = monotonic()
        result = await connection.call("session.open", args)
        if result.get("level", 0) < LEVEL_MIN:
            await connection.call("session.close", {"service": self.service})
            fact = f"the coordination server runs the service '{self.service}' below feature level {LEVEL_MIN}"
            advice = "upgrade all nodes to 0.5.0 or later, and run corosync-services --finalize-upgrade"
            raise failure("NOT_SUPPORTED", f"{fact}; {advice}", applied="no")
        self.id, self.lease, self.confirmed_at = result["session"], result["leaseMs"] / 1000, sent_at
        self._epoch = 0

    def _expired(self, session: int | None) -> None:
        if session and session == self.id:
            log.warning("The session for %s has expired, and all that it owned is released.", self.service)
            self.id = None
            self.connection.tickets.clear()
            self.notify()

    @property
    def _servers(self) -> dict[str, dict]:
        return self.settings.servers_of(*self.settings.addresses)

    @property
    def _backoff(self) -> int:
        return 2 ** min(self._failed_attempts // len(self._servers), 6)

    @property
    def _is_halted(self) -> bool:
        """True if the service has halted on every server. Unreachable ones are ignored if one accepts the client."""
        halted = {server for server, error in self.failures.items() if getattr(error, "is_halt", False)}
        ignored = self._unreachable & self.failures.keys() if halted - self._unreachable else set()
        return bool(halted) and self._servers.keys() <= halted | ignored

    async def _run(self) -> None:
        settings, brief_connections = self.settings, 0
        while found := await self._find():
            (server, connection), backoff, since = found, self._backoff, monotonic()
            settings.last_accepting = server
            self._unreachable.discard(server)
            self._silences.clear()
            try:
                await self._heartbeat(connection, backoff)
                await within(self._silence(backoff), self._check_position(connection))
                log.info("%s: connected to %s", self.service, server)
                if self.connection.end and self.service != "events":  # a move could lose events
                    spawn(self._rebalance(connection, server))
                self.connection, self.failures, settings.last_server, self._failed_attempts = connection, {}, server, 0
                self.notify()
                spawn(self._overtake_transfers(connection))
                await self._keep(connection)
            except Exception as error:
                reason = connection.end if isinstance(connection.end, CallError) else error
            finally:
                connection.close(ConnectionError(f"the connection to {server} has failed"))
            brief_connections = brief_connections + 1 if monotonic() - since < BRIEF else 0
            if self._target or (connection is self.connection and brief_connections <= BRIEF_CONNECTIONS):
                self._turns, self._target = settings.turns(first=self._target, last=server), None
            if not self.end:
                await self._failed(server, reason)

    async def _find(self) -> tuple[str, Connection] | None:
        """Tries the servers in turn, without waiting for one that is silent."""
        attempts: dict[str, tuple[Connection, asyncio.Future]] = {}
        try:
            while not self.end:
                server, head_start = await self._turns.__anext__()
                if server not in attempts and (address := self._servers.get(server)):
                    connection = Connection(self.notify, self.settings, self._silences)
                    opening = within(self._silence(self._backoff), connection.open(address, self.settings.token))
                    attempts[server] = connection, spawn(opening)
                if pending := [task for _, task in attempts.values()]:
                    await asyncio.wait(pending, timeout=head_start, return_when=asyncio.FIRST_COMPLETED)
                for server in [server for server, (_, task) in attempts.items() if task.done()]:
                    connection, task = attempts.pop(server)
                    if not (error := task.exception()):
                        return server, connection
                    self._count_silence(server, connection, error)
                    connection.close(error)
                    self._unreachable.add(server)
                    await self._failed(server, connection.end if isinstance(connection.end, CallError) else error)
                self.settings.reload()  # the file may name a successor before a silent server counts as failed
            return None
        finally:
            for connection, task in attempts.values():
                task.cancel()
                connection.close(ConnectionError("another server has replied"))

    def _count_silence(self, server: str, connection: Connection, error: BaseException) -> None:
        """It counts attempts, not the clock, so that a frozen process does not make running servers look gone."""
        seconds = self._silence(self._backoff) if isinstance(error, socket.timeout) else UNANSWERED
        if isinstance(error, socket.gaierror) or getattr(error, "errno", None) in UNREACHABLE:
            seconds = math.inf
        elif isinstance(error, socket.timeout) and connection.transport and seconds < SILENT:
            seconds = 0  # the server may be about to say that it has no majority
        self._silences[server] = 0 if connection.has_answered else self._silences.get(server, 0) + seconds

    async def _failed(self, server: str, reason: Exception) -> None:
        settings, self.failures[server] = self.settings, reason
        log.info("%s: cannot use %s: %s", self.service, server, reason)
        await asyncio.wait([settings.reload()], timeout=NEXT_SERVER)
        # A running client waits for a certificate to be repaired.
        errors = self.failures.items()
        denied = {each for each, error in errors if getattr(error, "code", None) == "CS_ERR_ACCESS"}
        unverified = {each for each, error in errors if isinstance(error, ssl.CertificateError)}
        refusing = denied if settings.last_server else denied | unverified
        if not self.end and settings.is_refused(refusing, self.failures):
            server = min(denied or refusing)
            self.end = failure("ACCESS" if denied else "SECURITY", f"{server}: {self.failures[server]}")
            return self.notify()
        if self._is_halted:
            self._halted(self.service)
        self._failed_attempts += 1
        if self._failed_attempts == 1 or self._failed_attempts % len(self._servers) == 0:
            await asyncio.sleep(min(0.05 * self._backoff, 1) * random.uniform(0.5, 1))

    async def _rebalance(self, connection: Connection, server: str) -> None:
        delay = REBALANCE_MIN
        while not await self.until(lambda: connection.end, delay * random.uniform(0.5, 1.5)):
            delay = min(2 * delay, REBALANCE_MAX)
            for target, address in dict([self.settings.preferred(), self.settings.preferred(is_learned=True)]).items():
                if target == server or connection.end:
                    break
                with suppress(OSError, CallError):
                    await within(SILENCE_MIN, self._call_separately(address, "service.probe", {}))
                    if connection.is_usable and self.lease_left() > self.lease / 2:
                        self._target = target
                        connection.close(ConnectionError("the client moves to balance the load"))
                    break

    async def _call_separately(self, address: dict, call: str, args: dict) -> None:
        second = Connection(lambda: None, self.settings)
        tls = {"ssl": self.settings.tls} if "ssl" in address else {}
        try:
            await second.open({**address, **tls}, self.settings.token)
            await second.call(call, {"service": self.service, **args})
        except OSError:
            self.settings.reload()  # the first connection may outlive the CA
            raise
        finally:
            second.close(ConnectionError("the call is complete"))

    async def _check_position(self, connection: Connection) -> None:
        position = self.connection.positions.get(self.service)
        if position and connection.positions.get(self.service, position) != position:
            result = await connection.call("service.checkPosition", {"service": self.service, "position": position})
            if result["isLost"]:
                log.warning("The service '%s' has lost writes that this client has seen.", self.service)

    def _silence(self, backoff: int) -> float:
        return min(min(SILENCE_MIN, self.lease / 4) * backoff, SILENCE_MAX)

    async def _keep(self, connection: Connection) -> None:
        while not await self.until(lambda: not connection.is_usable, min(PROBE_INTERVAL, self.lease / 8)):
            if connection.pending or connection.blocked or self.lease_left() < self.lease * 3 / 4:
                await self._heartbeat(connection, 1)
        if connection.pending and not connection.end:  # a publication could not be repeated
            await asyncio.wait(list(connection.pending.values()), timeout=min(PROBE_INTERVAL, self.lease / 8))
        raise connection.end or ConnectionError("the server is stopping")

    async def _overtake_transfers(self, connection: Connection) -> None:
        """On a slow link, a large request or reply could keep the heartbeat waiting for longer than the lease."""
        while not await self.until(lambda: connection.end, self.lease / 8):
            is_transferring = connection.buffer or connection.pending_bytes >= TRANSFER_BYTES_MIN
            if self.id and is_transferring and 0 < self.lease_left() < self.lease / 2:
                with suppress(OSError, CallError):
                    await within(self.lease_left(), self._keep_alive(connection.address))

    async def _keep_alive(self, address: dict) -> None:
        session, sent_at = self.id, monotonic()
        await self._call_separately(address, "session.keepAlive", {"session": session, "epoch": self._epoch})
        if session == self.id and self.lease_left() > 0:
            self.confirmed_at = max(self.confirmed_at, sent_at)
            self.notify()

    async def _heartbeat(self, connection: Connection, backoff: int) -> None:
        session, sent_at, is_new = self.id, monotonic(), connection is not self.connection
        call, args = "session.renew" if session else "service.probe", {"mayWait": not is_new and self.lease >= 8}
        if session and is_new:
            self._epoch += 1
            call, args = "session.resume", {"session": session, "epoch": self._epoch}
        limit = self._silence(backoff) + connection.pending_bytes / UPLOAD_BYTES_PER_SECOND
        reply = spawn(connection.call(call, {"service": self.service, **args}))
        while not reply.done():
            progress = len(connection.buffer), connection.busy_events
            await asyncio.wait([reply], timeout=limit)
            if not reply.done() and (len(connection.buffer), connection.busy_events) == progress:
                raise ConnectionError(connection.blocked or "no reply")
        try:
            reply.result()
        except CallError as error:
            if error.name != "SessionExpiredError":
                raise
            self._expired(session)
        if self.id in (session, None):
            self.confirmed_at, connection.blocked = max(self.confirmed_at, sent_at), None
            self.notify()
