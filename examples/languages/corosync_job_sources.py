"""The connections of corosync_worker.py, with and without sessions. Any thread may make calls on them, and a request
for a job can be withdrawn without costing an attempt."""

from __future__ import annotations

import asyncio
from time import monotonic
from typing import Callable

from corosync_client import CallError, encode, explain
from corosync_handles import Job, SessionClient
from corosync_sessions import Connection, failure, numbers, spawn, within

LEASE_INTERVAL = 1  # seconds


class JobSource(SessionClient):
    async def request(self, call: str, **args: object) -> dict:
        """Like `call`, from within the event loop."""
        return await self._outcome(call, "queues", spawn(self.dispatch(call, args)), monotonic() + self.settings.timeout)

    async def follow(self, handle: int, confirmed: Callable[[], None]) -> str:
        """Calls `confirmed` if the job is held, and returns the reason once it is not."""
        if not isinstance(job := self.handles.get(handle), Job):
            return "its handle is closed"
        if job.valid_ms():
            confirmed()
        return (await job.lost())["reason"]

    async def take(self, args: dict, stopping: asyncio.Future) -> dict | None:
        job = Job(self._session("queues"), "queue.take")
        taking = spawn(self._open("queue.take", job, args))
        await asyncio.wait([taking, stopping], return_when=asyncio.FIRST_COMPLETED)
        if not stopping.done():
            return taking.result()
        taking.cancel()
        await asyncio.wait([taking])
        await within(self.settings.timeout, job.cancel())
        return None

    async def revoke(self, handle: int, reason: str) -> None:
        if job := self.handles.pop(handle, None):
            await within(self.settings.timeout, job.revoke(reason))


class DirectJobSource(JobSource):
    """For a daemon's coordination server, which may have no sessions. Jobs are lost when the connection closes."""

    _connection: Connection | None = None
    _opening: asyncio.Future | None = None
    # The handles of the current connection. The next one reuses their numbers, so the program gets others.
    _served: dict[int, int]

    async def _connected(self) -> Connection:
        if not self._opening or (self._opening.done() and not self._connection.is_usable):
            await self._close()
            self._connection, self._served = Connection(lambda: None, self.settings), {}
            self._opening = spawn(self._connect(self._connection))
        connection = self._connection
        await asyncio.shield(self._opening)
        return connection

    async def _connect(self, connection: Connection) -> None:
        path, address = self.settings.preferred()
        try:
            await connection.open(address, "")
        except OSError as error:
            explain(error, path)
            raise

    async def dispatch(self, call: str, args: dict, stopping: asyncio.Future | None = None) -> dict:
        connection, number, handle = await self._connected(), next(numbers), args.get("handle")
        served = self._served
        if handle is not None:
            if handle not in served:
                raise failure("BAD_HANDLE", f"the handle {handle} is closed, or was lost with its connection")
            args = {**args, "handle": served[handle]}
        reply = spawn(connection.exchange(number, encode({"id": number, "call": call, "args": args})))
        try:
            await asyncio.wait({reply, stopping or reply}, return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            spawn(self._close_unseen(connection, reply))
            raise
        finally:
            if not reply.done():
                spawn(connection.call("cancel", {"id": number}))
        if "error" in (message := await reply):
            raise CallError(message["error"])
        if call.startswith(("close", "job.")):
            served.pop(handle, None)
        result = message["result"]
        for name in {"handle", "more"} & result.keys():
            local = next(numbers)
            served[local], result[name] = result[name], local
        return result

    async def _close_unseen(self, connection: Connection, reply: asyncio.Future) -> None:
        if "handle" in (result := (await reply).get("result", {})):
            await connection.call("close", {"handle": result["handle"]})

    async def follow(self, handle: int, confirmed: Callable[[], None]) -> str:
        deadline = monotonic() + self.settings.timeout
        lost = spawn(self.dispatch("lost", {"handle": handle}))
        while not lost.done():
            sent_at = monotonic()
            lease = await within(deadline - sent_at, self.dispatch("lease", {"handle": handle}))
            deadline = sent_at + lease["validMs"] / 1000
            confirmed()
            await asyncio.wait([lost], timeout=min(LEASE_INTERVAL, (deadline - monotonic()) / 2))
        return lost.result()["reason"]

    async def take(self, args: dict, stopping: asyncio.Future) -> dict | None:
        """A job that was already sent must run, because its attempt counts."""
        return await self.dispatch("queue.take", args, stopping)

    async def revoke(self, handle: int, reason: str) -> None:
        try:
            await self.request("close", handle=handle)
        finally:
            self._served.pop(handle, None)

    async def _close(self) -> None:
        if self._connection:
            self._connection.close(ConnectionError("the connection is closed"))
