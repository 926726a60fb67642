"""A client of the coordination services (spec/calls.md). Only sessions and workers need other files."""

from __future__ import annotations

import json
import os
import re
import socket
import struct
import sys
import weakref
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

GREETING = struct.pack("<IIII", 18, 1, 1, 6) + b"?calls"
TAG = 64
TEXT_BYTES_MAX = 1 << 20
FILE_BYTES_MAX = 16 << 20
HOLDER_WRITES = "map.set map.swap map.delete map.clear map.clearPrefix map.increment map.transaction queue.put".split()
# The socket of this user's standalone node.
STANDALONE = os.path.join(os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state"), "corosync-ts.sock")


class CallError(Exception):
    def __init__(self, error: dict):
        super().__init__(error["message"])
        self.code, self.name, self.applied = error["code"], error["name"], error.get("applied")
        self.is_halt = error.get("condition") == "halted"


def encode(message: dict) -> bytes:
    data = bytearray()

    def attach(value: object) -> dict:
        if not isinstance(value, (bytes, bytearray, memoryview)):
            raise TypeError(f"a value of type {type(value).__name__} cannot be sent: pass bytes or JSON text")
        start = len(data)
        data.extend(bytes(value))
        return {"$bytes": [start, len(data) - start]}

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


def names_servers(servers: object, options: dict) -> bool:
    variables = ("COROSYNC_SERVERS", "COROSYNC_CREDENTIAL_FILE", "COROSYNC_TOKEN")
    return servers is not None or bool(options) or any(map(os.environ.get, variables))


def names_state_directory() -> bool:
    with open("/etc/corosync/corosync.conf", "rb") as stream:
        text = stream.read(FILE_BYTES_MAX + 1)
    return len(text) > FILE_BYTES_MAX or bool(re.search(rb"(?m)^\s*state_dir\s*:", text))


def host_has_daemon() -> bool:
    """A stopped daemon with stored state counts too: during its restart, a lock must not come from another cluster.
    The rule is that of corosync-services."""
    namespace = ""
    with suppress(OSError):
        namespace = f".{os.stat('/proc/self/ns/net').st_ino}"
    variables = ("COROSYNC_IPC_PREFIX", "COROSYNC_IPC_DIR", "COROSYNC_RUN_DIR", "COROSYNC_MAIN_CONFIG_FILE")
    signs = (
        lambda: any(map(os.environ.get, variables)),
        lambda: re.fullmatch(r"/.*\.[cm]?js", os.environ.get("COROSYNC_DEFAULT_CONFIG_IFACE", "")),
        lambda: re.search(rb"(?m)[@/](cmap|corosync-services\.sock)@*$", Path("/proc/net/unix").read_bytes()),
        lambda: os.lstat(f"/var/run/corosync-ipc{namespace}"),
        lambda: os.geteuid() and os.lstat(f"/tmp/corosync-{os.geteuid()}{namespace}").st_uid == os.geteuid(),
        lambda: any(name.startswith(("services-", "marker-services-")) for name in os.listdir("/var/lib/corosync")),
        names_state_directory,
    )
    try:
        for is_present in signs:
            with suppress(FileNotFoundError):
                if is_present():
                    return True
    except OSError:  # unknown is not absent
        return True
    return False


def default_socket() -> str:
    """That of the daemon's coordination server or, on a host without a daemon, of this user's standalone node."""
    if (path := os.environ.get("COROSYNC_SERVICES_SOCKET")) is not None:
        if not path:
            raise ConnectionError("the client needs the coordination server, but COROSYNC_SERVICES_SOCKET is empty")
        return path
    if os.path.exists(STANDALONE) and not host_has_daemon():
        return STANDALONE
    prefix = quote(os.environ.get("COROSYNC_IPC_PREFIX", ""), safe="!*'()")
    return f"{'/run' if sys.platform == 'linux' else '/var/run'}/corosync-services{prefix and '-'}{prefix}.sock"


def explain(error: OSError, path: str) -> None:
    """Adds the path and a remedy to the failure to connect to the default socket."""
    if isinstance(error, PermissionError):
        error.code, advice = "CS_ERR_ACCESS", "name the user or its primary group in a uidgid section"
    elif "COROSYNC_SERVICES_SOCKET" in os.environ:
        advice = "check COROSYNC_SERVICES_SOCKET"
    elif host_has_daemon():
        advice = "this host has a daemon or its state: start corosync-services, or set COROSYNC_SERVERS"
    else:
        advice = f"no standalone node listens at {STANDALONE}: start corosync-node, or set COROSYNC_SERVERS"
    error.strerror = f"cannot connect to {path}: {error.strerror}; {advice}"


class Client:
    """Runs the calls of spec/coordination-calls.md. `lock.acquire` also takes a list of names.

    Without options, it uses the daemon's server, or your corosync-node if the host has neither a daemon nor its state.
    It then makes one call at a time, so use one client per thread. Its locks are released when the connection closes.

    It uses sessions if an argument or the environment names servers or a credential. The options `servers`,
    `credential_file`, `token`, `ca`, `learn_servers`, `lease_ms` and `label` are those of the Node.js client
    (docs/reference/client.md). `STANDALONE` is the address of your corosync-node. With sessions:

    - A call raises socket.timeout after `timeout` seconds (30), unless it waits for a lock, a job or an event. The
      client stays usable.
    - A background thread renews the lease. Threads may share the client, and their writes share commits.
    - Locks, jobs, ephemeral entries and watches survive a move to another server. If a watch has missed changes, `next`
      raises a `CallError` named RevisionUnavailableError. A subscription with `gaps=True` reports each move as
      {"isGap": True}.
    - Lists are complete, without `more`.
    - The logger "corosync" reports moves, expired sessions and lost writes.
    """

    def __init__(self, servers: str | list[str] | None = None, **options):
        self._sessions = None
        if names_servers(servers, options):
            from corosync_handles import SessionClient, Settings

            self._sessions = SessionClient(Settings(servers, **options))
            weakref.finalize(self, self._sessions.stop)
            return
        path = default_socket()
        self.socket = socket.socket(socket.AF_UNIX)
        try:
            self.socket.connect(path)
        except OSError as error:
            self.socket.close()
            explain(error, path)
            raise
        self.socket.sendall(GREETING)
        self.last_id = 0
        self._buffer = bytearray()

    @classmethod
    def on(cls, sessions: object) -> Client:
        """Wraps a `SessionClient`."""
        client = cls.__new__(cls)
        client._sessions = sessions
        weakref.finalize(client, sessions.stop)
        return client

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
