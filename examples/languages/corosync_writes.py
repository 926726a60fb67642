"""The writes of one session that have no outcome yet, in order (spec/sessions.md, "Writes"). In: writes, and what
became of their requests. Out: the writes to send now. It does no I/O."""

from __future__ import annotations

import asyncio
import json
from collections import deque
from typing import Any, Callable, Iterator

# The window starts at the oldest write that may be repeated. The rest waits here, where it delays no heartbeat.
WINDOW_CALLS = 64
WINDOW_BYTES = 1 << 20  # of requests
STORED_BYTES_MAX = 256 << 10  # of results; the cluster drops older ones, so a repetition would have no result
RESULT_BYTES, VERSION_BYTES = 160, 20  # upper bounds for a stored result, and for each version in it


def result_bytes_of(args: dict[str, Any]) -> int:
    """The result of a transaction lists its keys."""
    lists = [args[name] for name in ("conditions", "writes") if isinstance(args.get(name), (list, tuple))]
    keys = [str(item.get("key")) for items in lists for item in items if isinstance(item, dict)]
    return RESULT_BYTES + sum(len(json.dumps(key)) + VERSION_BYTES for key in keys)


class Write:
    """Once `result` is done or cancelled, it is not sent any more."""

    def __init__(self, call: str, args: dict[str, Any], loss: Callable[[], str | None]) -> None:
        self.call, self.args, self.loss = call, args, loss
        self.result: asyncio.Future[dict[str, Any]] = asyncio.get_running_loop().create_future()
        self.result_bytes = result_bytes_of(args)
        self.request_bytes = 0
        self.session: int | None = None  # in which it was first sent
        self.sequence = self.attempts = 0
        self.is_in_flight = False


class WriteQueue:
    def __init__(self) -> None:
        self.window: deque[Write] = deque()  # in the order of their sequence numbers
        self._waiting: deque[Write] = deque()
        self._last_sequence = 0

    @property
    def acknowledged(self) -> int:
        """No write up to this number is repeated."""
        return self.window[0].sequence - 1 if self.window else self._last_sequence

    def pending(self) -> list[Write]:
        return [write for write in (*self.window, *self._waiting) if not write.result.done()]

    def add(self, write: Write) -> None:
        self._waiting.append(write)

    def withdraw(self, write: Write) -> None:
        """Frees the arguments of a cancelled write, of which an outage could collect many."""
        if write in self._waiting:
            self._waiting.remove(write)

    def renumber(self, write: Write) -> None:
        """For a write that the cluster has skipped, and will never apply under its number."""
        self.window.remove(write)
        write.attempts, write.session = 0, None
        self.add(write)

    def trim(self) -> None:
        """A cancelled write keeps its place until its reply, because it still occupies the server."""
        while self.window and self.window[0].result.done() and not self.window[0].is_in_flight:
            self.window.popleft()

    def due(self, calls_max: int) -> Iterator[Write]:
        """Yields the writes to repeat, and then new ones while there is room. The caller sends or fails each."""
        yield from [write for write in self.window if not (write.is_in_flight or write.result.done())]
        self.trim()
        request_bytes = sum(write.request_bytes for write in self.window)
        result_bytes = sum(write.result_bytes for write in self.window)
        while self._waiting:
            has_room = len(self.window) < min(calls_max, WINDOW_CALLS) and request_bytes < WINDOW_BYTES
            if self.window and not (has_room and result_bytes + self._waiting[0].result_bytes <= STORED_BYTES_MAX):
                return
            if (write := self._waiting.popleft()).result.done():
                continue
            write.sequence = self._last_sequence = self._last_sequence + 1
            self.window.append(write)
            yield write
            if write.is_in_flight:
                request_bytes, result_bytes = request_bytes + write.request_bytes, result_bytes + write.result_bytes
            else:
                self.window.pop()
