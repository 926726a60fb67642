"""A client of the coordination server (docs/spec/calls.md). It makes one call at a time: use one per thread."""

import json
import os
import socket
import struct

GREETING = struct.pack("<IIII", 18, 1, 1, 6) + b"?calls"
TAG = 64


class CallError(Exception):
    def __init__(self, error: dict):
        super().__init__(error["message"])
        self.code, self.name, self.applied = error["code"], error["name"], error.get("applied")


class Client:
    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(os.environ.get("COROSYNC_SERVICES_SOCKET", "/run/corosync-services.sock"))
        self.socket.sendall(GREETING)
        self.last_id = 0

    def call(self, call: str, timeout: "float | None" = None, **args) -> dict:
        """Returns the result, with values as bytes. After an OSError, such as a timeout, close the socket."""
        data = bytearray()

        def attach(value: bytes) -> dict:
            data.extend(value)
            return {"$bytes": [len(data) - len(value), len(value)]}

        self.last_id += 1
        text = json.dumps({"id": self.last_id, "call": call, "args": args}, default=attach).encode()
        self.socket.settimeout(timeout)
        self.socket.sendall(struct.pack("<III", 8 + len(text) + len(data), TAG, len(text)) + text + data)
        while True:
            message = self._receive()
            if message.get("id") == self.last_id or message.get("event") == "error":
                if "error" in message:
                    raise CallError(message["error"])
                return message["result"]

    def _receive(self) -> dict:
        length, tag, text_length = struct.unpack("<III", self._read(12))
        if tag != TAG:
            raise ConnectionError("the coordination server runs an older release")
        text, data = self._read(text_length), self._read(length - 8 - text_length)
        return json.loads(text, object_hook=lambda o: data[o["$bytes"][0] : sum(o["$bytes"])] if "$bytes" in o else o)

    def _read(self, count: int) -> bytes:
        data = bytearray()
        while len(data) < count:
            if not (chunk := self.socket.recv(count - len(data))):
                raise ConnectionError("the coordination server closed the connection")
            data += chunk
        return bytes(data)
