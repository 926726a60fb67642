"""Runs a handler for the jobs of one queue, through outages and until it is stopped. Each handler has a thread; all
other state belongs to the event loop of the client."""

from __future__ import annotations

import asyncio
import concurrent.futures
import inspect
import math
import os
import threading
import traceback
from contextlib import suppress
from typing import Awaitable, Callable

from corosync_client import STANDALONE, CallError, Client, default_socket, names_servers
from corosync_job_sources import DirectJobSource, JobSource
from corosync_sessions import Settings, check_number, log, ownership_lost, resolve, spawn

# Times are in seconds.
RETRY = 1  # after a request for a job has failed
RELEASE = 2  # for the release of interrupted jobs, which needs a majority
PERMANENT_ERRORS = {f"CS_ERR_{code}" for code in ("ACCESS", "SECURITY", "INVALID_PARAM", "TOO_BIG", "NOT_SUPPORTED")}
ERRORS_MAX, FRAMES_MAX, MESSAGE_LENGTH_MAX = 8, 5, 1000  # in the details of a failure
STOPPED = "the worker was stopped before the job had finished"


def summary_of(error: object) -> str:
    text = ""
    with suppress(Exception):  # from the program's own __str__
        text = str(error)[:MESSAGE_LENGTH_MAX]
    return ": ".join(filter(None, (type(error).__name__, text))) if isinstance(error, BaseException) else text


def details_of(error: BaseException) -> str:
    """Messages, codes and the innermost frames. Other attributes and variables may hold secrets."""
    lines, found = [], [("", error)]
    for prefix, each in found:
        code = getattr(each, "code", None)
        lines.append(prefix + summary_of(each) + (f" (code {code})" if isinstance(code, (str, int)) else ""))
        for frame, line in list(traceback.walk_tb(each.__traceback__))[::-1][:FRAMES_MAX]:
            lines.append(f"    at {frame.f_code.co_name} ({frame.f_code.co_filename}:{line})")
        related = [("caused by: ", each.__cause__ if each.__suppress_context__ else each.__context__)]
        if isinstance(members := getattr(each, "exceptions", None), tuple):
            related += [("includes: ", member) for member in members]
        found += [pair for pair in related if isinstance(pair[1], BaseException)][: ERRORS_MAX - len(found)]
    return "\n".join(lines)


class Job:
    """One attempt. `lost` is set when the worker no longer holds the job: the handler should then return, which does
    not complete the job. It also has `id`, `value` (bytes), `attempts` and `last_error`."""

    def __init__(self, source: JobSource, client: Client, taken: dict) -> None:
        self.id: int = taken["id"]
        self.value: bytes = taken["value"]
        self.attempts: int = taken["attempts"]
        self.last_error: str | None = taken.get("lastError")
        self.lost = threading.Event()
        self._source, self._client, self._handle = source, client, taken["handle"]
        self._ending = asyncio.Lock()
        self._is_ended = self._is_interrupted = False
        self._refusal: Exception | None = None
        self._loss: object = "the job was lost"

    def call(self, call: str, **args: object) -> dict:
        """A call of a map, or queue.put, that fails once the job is lost."""
        return self._client.call(call, holder=self._handle, **args)

    def renew(self) -> None:
        """Restarts `ttl_ms`."""
        self._client.call("renew", handle=self._handle)

    def fail(self, error: object, retry: bool = True, delay_ms: float | None = None) -> None:
        """Ends the attempt. The causes and stack frames of an exception are stored too."""
        options = {"retry": retry} if delay_ms is None else {"retry": retry, "delayMs": delay_ms}
        self._hand_back("job.fail", lambda: self._fail(error, **options))

    def postpone(self, delay_ms: float = 0) -> None:
        """Returns the job to the queue. That costs no attempt."""
        self._hand_back("job.postpone", lambda: self._end("job.postpone", delayMs=delay_ms))

    def _hand_back(self, call: str, work: Callable[[], Awaitable]) -> None:
        """If that is refused, the job must not count as done, even if the handler catches the error."""
        try:
            self._source.run(call, math.inf, work)
            self._refusal = None
        except Exception as error:
            self._refusal = error
            raise

    async def _fail(self, error: object, **options: object) -> None:
        details = {"details": details_of(error)} if isinstance(error, BaseException) else {}
        await self._end("job.fail", error=summary_of(error), **details, **options)

    async def _end(self, call: str, **args: object) -> None:
        """Does nothing for a lost job, whose handler may have returned early for that reason."""
        async with self._ending:
            if not self.lost.is_set():
                await self._source.request(call, handle=self._handle, **args)
                self._is_ended = True
                self.lost.set()

    async def _follow_lease(self, confirmed: asyncio.Event) -> None:
        try:
            self._loss = await self._source.follow(self._handle, confirmed.set)
        except (CallError, OSError) as error:
            self._loss = f"the lease of the job has ended: {error}"
        finally:
            self.lost.set()
            confirmed.set()


class Worker:
    """A job is done when its handler returns, and fails when it raises. The worker continues after an outage, but
    raises if a daemon's server is not running yet. A handler may use `worker.client`. A C extension that holds the
    interpreter lock for longer than the lease loses its jobs.

    `concurrency`, `ttl_ms` and `on_error` are as in Node.js (docs/reference/coordination.md, "Workers"). Other options
    are those of `Client`."""

    def __init__(
        self,
        queue: str,
        handler: Callable[[Job], object],
        *,
        concurrency: int = 1,
        ttl_ms: int | None = None,
        on_error: Callable[[BaseException, Job | None], object] | None = None,
        servers: str | list[str] | None = None,
        **options: object,
    ) -> None:
        if not callable(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError("handler must be a function without yield")
        if not (on_error is None or callable(on_error)):
            raise TypeError("on_error must be a function")
        if not (isinstance(concurrency, int) and concurrency >= 1):
            raise ValueError(f"concurrency must be a whole number of at least 1, not {concurrency!r}")
        self._args = {"queue": queue} if ttl_ms is None else {"queue": queue, "ttlMs": ttl_ms}
        self._handler, self._concurrency, self._on_error = handler, concurrency, on_error or self._warn
        path = None if names_servers(servers, options) else default_socket()
        settings = Settings([os.path.abspath(path)] if path else servers, **options)
        self._source = JobSource(settings) if path in (None, STANDALONE) else DirectJobSource(settings)
        self.client = Client.on(self._source)
        self._running: set[Job] = set()
        self._requests = 0
        self._failure: Exception | None = None
        self._stopping, self._stopped = self._source.loop.create_future(), self._source.loop.create_future()
        # Once a stop has interrupted the running jobs, it also interrupts one that was in flight.
        self._interrupt_late: Callable[[Job], object] = lambda _: None

    def run(self) -> None:
        """Works until it has stopped, and closes the client. Raises an error from which it cannot recover."""
        with self.client:
            self._source.run("work", math.inf, self._work)

    def stop(self, wait_ms: float | None = None, postpone: bool = False) -> None:
        """Takes no more jobs, and interrupts those that still run after `wait_ms`. With `postpone`, that costs them no
        attempt. It returns at once, so any thread or signal handler may call it."""
        if postpone or wait_ms is not None:
            check_number("wait_ms", wait_ms, 0)
        self._source.schedule(lambda: spawn(self._stop(wait_ms, postpone)))

    async def _work(self) -> None:
        self._advance()
        await asyncio.shield(self._stopped)
        if self._failure:
            raise self._failure

    async def _stop(self, wait_ms: float | None, postpone: bool) -> None:
        resolve(self._stopping)
        self._advance()
        if wait_ms is None:
            return
        await asyncio.sleep(wait_ms / 1000)
        releases: list[asyncio.Future] = []
        self._interrupt_late = lambda job: releases.append(spawn(self._interrupt(job, postpone)))
        for job in self._running:
            self._interrupt_late(job)
        await asyncio.sleep(RELEASE)
        if not all(release.done() for release in releases):
            risk = "each uses an attempt unless a majority is reached before the close"
            log.warning("A worker of the queue %r could not return its jobs yet: %s", self._args["queue"], risk)
        if not any(release.done() and release.exception() for release in releases):
            resolve(self._stopped)

    async def _interrupt(self, job: Job, postpone: bool) -> None:
        job._is_interrupted = True
        try:
            if postpone:
                await job._end("job.postpone")
            elif not job.lost.is_set():
                job.lost.set()
                self._report(ownership_lost(STOPPED), job)
                await self._source.revoke(job._handle, STOPPED)
        except (CallError, OSError) as error:
            self._report(error, job)
        job.lost.set()
        self._running.discard(job)
        self._advance()

    def _advance(self) -> None:
        """The requests grow with the load, so that workers share a few jobs, and a frozen one holds few back."""
        running = len(self._running)
        if self._stopping.done() and running + self._requests == 0:
            resolve(self._stopped)
        while not self._stopping.done() and self._requests < min(running + 1, self._concurrency - running):
            self._requests += 1
            spawn(self._request())

    async def _request(self) -> None:
        try:
            if taken := await self._source.take(self._args, self._stopping):
                self._running.add(job := Job(self._source, self.client, taken))
                self._interrupt_late(job)
                spawn(self._attempt(job))
        except Exception as error:
            is_known = isinstance(error, (CallError, OSError)) and not isinstance(error, PermissionError)
            if not is_known or getattr(error, "code", None) in PERMANENT_ERRORS:
                self._failure = error
                resolve(self._stopping)
            elif not self._stopping.done():
                self._report(error, None)
                await asyncio.wait([self._stopping], timeout=RETRY)
        self._requests -= 1
        self._advance()

    async def _attempt(self, job: Job) -> None:
        spawn(job._follow_lease(confirmed := asyncio.Event()))
        await confirmed.wait()
        error = None
        try:
            if not job.lost.is_set():
                error = await in_thread(lambda: self._handler(job))
                error = job._refusal if error is None else error
            await (job._end("job.done") if error is None else job._fail(error))
        except Exception as failed:
            error = error or failed
        if not job._is_interrupted and (error is not None or not job._is_ended):
            await self._report(error or ownership_lost(job._loss), job)
        if job._is_interrupted:  # the stop must wait for its release
            return
        if not job._is_ended:
            with suppress(CallError, OSError):
                await self._source.revoke(job._handle, "the worker could not finish the job")
        self._running.discard(job)
        self._advance()

    def _report(self, error: BaseException, job: Job | None) -> asyncio.Future:
        """In a thread, because the event loop renews the lease."""

        async def report() -> None:
            if raised := await in_thread(lambda: self._on_error(error, job)):
                log.warning("on_error has failed: %r", details_of(raised))

        return spawn(report())

    def _warn(self, error: BaseException, job: Job | None) -> None:
        what = f"failed in attempt {job.attempts} of job {job.id}" if job else "cannot take jobs for now"
        text = details_of(error) if job and not isinstance(error, CallError) else summary_of(error)
        log.warning("A worker of the queue %r %s: %r", self._args["queue"], what, text.replace("\n    at", " at"))


def in_thread(work: Callable[[], object]) -> asyncio.Future:
    """Its result is what `work` has raised, or None. Unlike those of a pool, the thread does not delay the exit."""
    outcome: concurrent.futures.Future = concurrent.futures.Future()
    outcome.set_running_or_notify_cancel()

    def run() -> None:
        try:
            if inspect.iscoroutine(result := work()):
                result = asyncio.run(result)
            if inspect.isgenerator(result) or inspect.isasyncgen(result):
                raise TypeError("the function has returned a generator, which has not run")
        except BaseException as error:
            outcome.set_result(error)
        else:
            outcome.set_result(None)

    threading.Thread(target=run, name="corosync handler", daemon=True).start()
    return asyncio.wrap_future(outcome)
