"""A client of the coordination services (docs/spec/calls.md). Only sessions need the other corosync_*.py files."""

from __future__ import annotations

import json
import os
import socket
import struct
import weakref

GREETING = struct.pack("<IIII", 18, 1, 1, 6) + b"?calls"
TAG = 64
TEXT_BYTES_MAX = 1 << 20
HOLDER_WRITES = "map.set map.swap map.delete map.clear map.increment map.transaction queue.put".split()
# The socket of this user's standalone node.
STANDALONE = os.path.join(os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state"), "corosync-ts.sock")


class CallError(Exception):
    def __init__(self, error: dict):
        super().__init__(error["message"])
        self.code, self.name, self.applied = error["code"], error["name"], error.get("applied")


def encode(message: dict) -> bytes:
    data = bytearray()

    def attach(value: bytes) -> dict:
        data.extend(value)
        return {"$bytes": [len(data) - len(value), len(value)]}

    text = json.dumps(message, default=attach, allow_nan=False).encode()
    if len(text) > TEXT_BYTES_MAX:
        raise ValueError("a request has at most 1 MiB of text: pass large values as bytes")
    return struct.pack("<III", 8 + len(text) + len(data), TAG, len(text)) + text + data


def take_message(buffer: bytearray) -> dict | None:
    """Removes the first frame from the buffer, if it is complete."""
    if len(buffer) < 12:
        return None
    length, tag, text_length = struct.unpack_from("<III", buffer)
    if tag != TAG:
        raise ConnectionError("the server runs an older release, or another protocol")
    if len(buffer) < 4 + length:
        return None
    text, data = buffer[12 : 12 + text_length], bytes(buffer[12 + text_length : 4 + length])
    del buffer[: 4 + length]
    return json.loads(text, object_hook=lambda o: data[o["$bytes"][0] : sum(o["$bytes"])] if "$bytes" in o else o)


class Client:
    """Uses sessions if an argument or the environment names servers or a credential; `Settings` has the options.

    Otherwise it uses the socket of the coordination server, and makes one call at a time: use one per thread.
    """

    def __init__(self, servers: str | list[str] | None = None, **options):
        self._sessions = None
        variables = ("COROSYNC_SERVERS", "COROSYNC_CREDENTIAL_FILE", "COROSYNC_TOKEN")
        if servers is not None or options or any(map(os.environ.get, variables)):
            from corosync_handles import SessionClient, Settings

            self._sessions = SessionClient(Settings(servers, **options))
            weakref.finalize(self, self._sessions.stop)
            return
        self.socket = socket.socket(socket.AF_UNIX)
        try:
            self.socket.connect(os.environ.get("COROSYNC_SERVICES_SOCKET", "/run/corosync-services.sock"))
        except PermissionError as error:
            self.socket.close()
            error.code = "CS_ERR_ACCESS"
            error.strerror += "; name the user or its primary group in a uidgid section"
            raise
        self.socket.sendall(GREETING)
        self.last_id = 0
        self._buffer = bytearray()

    def call(self, call: str, timeout: float | None = None, **args) -> dict:
        """Returns the result, with values as bytes. After an OSError, such as a timeout, a write may be applied or
        not, and a client without sessions must be closed. `holder` is the handle of the lock, leadership or job under
        which a map is used or a job is added."""
        if "holder" in args:
            return self._call_as(args.pop("holder"), call, timeout, args)
        if self._sessions:
            return self._sessions.call(call, timeout, args)
        self.last_id += 1
        self.socket.settimeout(timeout)
        try:
            self.socket.sendall(encode({"id": self.last_id, "call": call, "args": args}))
        except BrokenPipeError:
            pass  # The server may have sent the reason.
        while True:
            while (message := take_message(self._buffer)) is None:
                if not (chunk := self.socket.recv(1 << 16)):
                    raise ConnectionError("the coordination server closed the connection")
                self._buffer += chunk
            if message.get("id") == self.last_id or message.get("event") == "error":
                if "error" in message:
                    raise CallError(message["error"])
                return message["result"]

    def _call_as(self, holder: int, call: str, timeout: float | None, args: dict) -> dict:
        if holder is None or args.get("local") or not call.startswith(("map.", "queue.put")):
            raise ValueError("holder must be a handle, in queue.put or in a call of a map without local")
        service, mark = "maps" if call.startswith("map.") else "queues", None
        while True:
            mark = self.call("mark", timeout, handle=holder, service=service, refused=mark)["mark"]
            try:
                return self.call(call, timeout, **args, **({"mark": mark} if call in HOLDER_WRITES else {}))
            except CallError as error:
                if error.name != "OwnershipLostError":  # otherwise only the mark may be lost
                    raise

    def close(self) -> None:
        """Releases the client's locks, jobs and ephemeral entries."""
        (self._sessions or self.socket).close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_) -> None:
        self.close()
