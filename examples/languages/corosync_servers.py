"""The servers of a client (docs/reference/client.md). In: options, the environment, the credential file, and the lists
and histories that servers send. Out: addresses in the order of attempts, each with its verification, and which of them
belong to the client's cluster. It opens no connection."""

from __future__ import annotations

import asyncio
import ipaddress
import json
import logging
import os
import random
import re
import ssl
from contextlib import suppress
from time import monotonic
from typing import AbstractSet, Any, AsyncIterator, Collection, Dict, Iterable

from corosync_client import FILE_BYTES_MAX, default_socket
from corosync_history import (
    DATA_SERVICES,
    REFUSALS,
    History,
    Offer,
    Surroundings,
    is_same_history,
    judge_history,
    relation_of,
)

NEXT_SERVER = 0.4  # seconds until the next server is tried, while an attempt is pending
PASS = 1.2  # sooner if all configured, or all learned servers would take longer; retired hosts often stay silent
LEARNED_MAX = 32
SILENT = 4  # seconds; longer than a server without a majority takes to say so

Address = Dict[str, Any]  # the arguments of asyncio's create_connection or create_unix_connection
log = logging.getLogger("corosync")


def tls_context(ca: str | bytes | None) -> ssl.SSLContext:
    encoding = "utf-16" if ca and ca[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8"
    text = ca.decode(encoding, "ignore") if isinstance(ca, bytes) else str(ca or "")
    if ca and " CERTIFICATE-----" not in text:
        raise ValueError("ca must contain certificates in PEM format; read the file first")
    # The ssl module refuses a byte order mark, and comments that are not ASCII.
    return ssl.create_default_context(cadata=text.encode("ascii", "ignore").decode() or None)


def read_credential_file(path: str) -> dict[str, Any]:
    if str(path).lstrip().startswith("{"):
        raise ValueError("the credential file must be a path, not its content")
    if str(path).lstrip().startswith("cst_") and not os.path.exists(path):
        raise ValueError("the credential file must be a path, not a token")
    file = None
    with open(path, "rb") as stream:
        content = stream.read(FILE_BYTES_MAX + 1)
    if len(content) > FILE_BYTES_MAX:
        raise ValueError(f"the credential file {path} is larger than the limit of {FILE_BYTES_MAX >> 20} MiB")
    with suppress(ValueError, RecursionError):  # the error would quote the token
        file = json.loads(content)
    if not (isinstance(file, dict) and isinstance(file.get("token"), str)):
        raise ValueError(f"the credential file {path} must be JSON with a token")
    return file


def switch_variable(name: str) -> bool | None:
    text = os.environ.get(name, "")
    if text and not re.fullmatch("true|yes|on|1|false|no|off|0", text.lower()):
        raise ValueError(f"{name} must be true or false, not {text!r}")
    return text.lower() in ("true", "yes", "on", "1") if text else None


def parse_server(server: str, tls: ssl.SSLContext) -> Address:
    server = re.sub(r"(?<=[\w\]])/$", "", server)  # the path of a socket never ends with a slash
    server = re.sub(r"^\w+://", lambda scheme: scheme[0].lower(), server)
    if not re.search(r"://|^unix:/|^[^/]*:\d+/(?!.*\.sock$)", server) and re.search(r"/|\.sock$", server):
        return {"path": server}
    match = re.fullmatch(r"(tls://|tcp://)?([\w.-]+|\[.+\])(?::(\d+))?", server)
    if not match or match[2].isdigit() or not 0 < (port := int(match[3] or 5410)) < 65536:
        raise ValueError(f"a server must be HOST:PORT or the path of a socket, not {server.split('@')[-1]!r}")
    if match[1] != "tcp://":
        return {"host": match[2].strip("[]"), "port": port, "ssl": tls}
    host = "127.0.0.1" if match[2] == "localhost" else match[2].strip("[]")
    with suppress(ValueError):
        if ipaddress.ip_address(host).is_loopback:
            return {"host": host, "port": port}
    raise ValueError(f"{server} would send the credential unencrypted: tcp:// is only for loopback addresses")


def has_host_name(address: Address) -> bool:
    with suppress(ValueError):
        return "ssl" in address and not ipaddress.ip_address(address["host"])
    return True


def endpoint_of(address: Address) -> str:
    """The same for all spellings, and for all addresses of a host name."""
    return address.get("path") or f"{address.get('server_hostname', address['host']).lower()}:{address['port']}"


class Servers:
    """The options win over the environment, and that wins over the credential file."""

    def __init__(
        self,
        servers: str | list[str] | None,
        credential_file: str | None,
        token: str | None,
        ca: str | bytes | None,
        learn_servers: bool | None,
    ):
        path = credential_file or os.environ.get("COROSYNC_CREDENTIAL_FILE")
        self._file = read_credential_file(path) if path else {}
        self._path = path and os.path.abspath(path)
        self._servers = (os.environ.get("COROSYNC_SERVERS") or None) if servers is None else servers
        self._ca = ca
        self._learns = switch_variable("COROSYNC_LEARN_SERVERS") if learn_servers is None else learn_servers
        # It is never reloaded, because a session is bound to it.
        self.token = str(token or self._file.get("token") or os.environ.get("COROSYNC_TOKEN", "")).strip()
        self.last_server: str | None = None  # the last with a majority
        self.last_accepting: str | None = None  # the last that has accepted the credential
        self.ips: dict[str, list[str]] = {}  # of each host name, from its last successful lookup
        self._learned: dict[int, str] = {}  # by node id
        self._history: History | None = None
        self._configured_before: AbstractSet[str] = set()
        self._added: AbstractSet[str] = set()
        self._offers: dict[str, History] = {}  # those that were not accepted
        self._waiting: tuple[float, float] | None = None  # for how long another history was on offer, and when last
        self._refusals: dict[str, str] = {}  # those that were logged
        self._tasks: dict[str, asyncio.Future[None]] = {}  # the lookups by name, and the reload
        self._reload_failure = ""
        self._salt = random.random()
        self._configure(self._file)

    def _configure(self, file: dict[str, Any]) -> None:
        """Changes nothing if it raises."""
        tls = tls_context(self._ca or file.get("ca"))
        learns = file.get("learnServers") if self._learns is None else self._learns
        if not (learns is None or isinstance(learns, bool)):
            raise ValueError(f"learn_servers, or learnServers in the file, must be true or false, not {learns!r}")
        servers = file.get("servers") if self._servers is None else self._servers
        if servers is None and not self.token:
            servers = [default_socket()]
        if not servers:
            raise ValueError("there is no server: pass servers, or set COROSYNC_SERVERS")
        names = [name.strip() for name in (servers.split(",") if isinstance(servers, str) else servers)]
        configured = {name: parse_server(name, tls) for name in names}
        remote = [name for name, address in configured.items() if "path" not in address]
        if remote and not self.token:
            raise ValueError(f"{remote[0]} needs a credential: pass credential_file, or set COROSYNC_CREDENTIAL_FILE")
        self._file, self.tls, self._configured = file, tls, configured
        self._uses_learned = learns is not False and bool(remote)  # a session cannot leave its socket
        self._combine()

    def _combine(self) -> None:
        listed = {name: parse_server(name, self.tls) for name in self._learned.values() if self._uses_learned}
        learned = {name: address for name, address in listed.items() if address not in self._configured.values()}
        self.addresses = {**self._configured, **learned}
        self._members = [name for name, address in self.addresses.items() if address in listed.values()]
        self.ips = {name: ips for name, ips in self.ips.items() if name in self.addresses}

    def learn(self, entries: object) -> None:
        """Forgets the nodes that are not listed. One that is listed without an address keeps its earlier one."""
        if isinstance(entries, list):
            self._learned = self._parse_list(entries, self._learned)
            self._combine()

    def _parse_list(self, entries: object, known: dict[int, str]) -> dict[int, str]:
        learned = {}
        for entry in entries[:LEARNED_MAX] if isinstance(entries, list) else []:
            with suppress(ValueError, TypeError, LookupError, AttributeError):
                name = entry.get("address") or known[entry["nodeId"]]
                if "ssl" in parse_server(name, self.tls):
                    learned[entry["nodeId"]] = name
        return learned

    def is_own(self, history: History | None) -> bool:
        """True unless the server states another history. Older servers state none."""
        return not (history and self._history) or relation_of(self._history.services, history.services) == "same"

    def check_history(self, address: Address, history: History, entries: object, silences: dict[str, float]) -> None:
        """Raises ConnectionError unless the client may use that server. Its history is then the client's. `silences`
        says for how long the attempts at each server have had no answer."""
        now, own, server = monotonic(), self._history or history, endpoint_of(address)
        if self._is_current(address):
            self._offers[server] = history
        seen_at = {name for name, each in self._offers.items() if is_same_history(each.services, history.services)}
        around = self._surroundings(silences, now)
        verdict = judge_history(own, Offer(history, seen_at, self._names_in(self._parse_list(entries, {}))), around)
        if verdict in REFUSALS:
            if verdict == "wait":
                self._waiting = around.waited, now
            if self._refusals.get(server) != verdict:
                log.warning("%s: refused, because %s.", server, REFUSALS[verdict])
            self._refusals[server] = verdict
            raise ConnectionError(f"refused, because {REFUSALS[verdict]}")
        if verdict == "follow" and any(name in history.services for name in DATA_SERVICES):
            log.warning("The cluster has been recovered, restored or reset, and may have lost acknowledged writes.")
        is_new, own_names = verdict == "follow" or not self._history, {server, *around.names.values()}
        # A file that names another cluster must still count after a learned server has served the client.
        if is_new or around.configured & own_names:
            self._configured_before = around.configured
        self._added = set() if is_new else around.added - own_names
        self._history = history._replace(services={**own.services, **history.services})
        self._offers, self._waiting = {}, None
        self._refusals.pop(server, None)

    def _surroundings(self, silences: dict[str, float], now: float) -> Surroundings:
        configured = {endpoint_of(each) for each in self._configured.values()}
        return Surroundings(
            configured=configured,
            configured_before=self._configured_before,
            added=configured - self._configured_before | configured & self._added,
            names=self._names_in(self._learned) if self._uses_learned else {},
            silent={
                endpoint_of(each)
                for name, each in self.addresses.items()
                if all(silences.get(server, 0) >= SILENT for server in self.servers_of(name))
            },
            waited=self._waiting[0] + min(now - self._waiting[1], SILENT) if self._waiting else 0,
        )

    def _names_in(self, learned: dict[int, str]) -> dict[int, str]:
        return {node: endpoint_of(parse_server(name, self.tls)) for node, name in learned.items()}

    def _is_current(self, address: Address) -> bool:
        """False for an address from an earlier lookup, to which its name may no longer lead."""
        names = [name for name in self.addresses if address in self.servers_of(name).values()]
        is_pending = any(name in self._tasks and not self._tasks[name].done() for name in names)
        return "server_hostname" not in address or (bool(names) and not is_pending)

    def reload(self) -> asyncio.Future[None]:
        """Follows a change of the CA or the servers. While the file is invalid, the previous settings stay in use."""
        return self._start_once("", self._reload)

    async def _reload(self) -> None:
        if not self._path:
            return
        try:
            file = await asyncio.get_running_loop().run_in_executor(None, read_credential_file, self._path)
            if file != self._file:
                self._configure(file)
            self._reload_failure = ""
        except (OSError, ValueError, TypeError, AttributeError, RuntimeError) as error:
            if str(error) != self._reload_failure:
                log.warning("Cannot use the credential file %s: %s", self._path, error)
            self._reload_failure = str(error)

    def _start_once(self, key: str, work: Any, *args: object) -> asyncio.Future[None]:
        """A disk or a name server that hangs must not occupy further threads."""
        self._tasks = {each: task for each, task in self._tasks.items() if not task.done()}
        if key not in self._tasks:
            self._tasks[key] = asyncio.ensure_future(work(*args))
        return self._tasks[key]

    async def _look_up(self, name: str, host: str) -> None:
        with suppress(OSError, ValueError, RuntimeError):  # The attempt to connect reports it.
            found = await asyncio.get_running_loop().getaddrinfo(host, None)
            self.ips[name] = list({str(info[4][0]) for info in found})

    def servers_of(self, *names: str) -> dict[str, Address]:
        """Each address of a host name counts as a server, and is verified against that name."""
        servers = {}
        for name in filter(self.addresses.__contains__, names):
            address, ips = self.addresses[name], self.ips.get(name, [])
            each = {f"{name} ({ip})": {**address, "host": ip, "server_hostname": address["host"]} for ip in ips}
            servers.update(each if len(each) > 1 else {name: address})
        return servers

    def preferred(self, is_learned: bool = False) -> tuple[str, Address]:
        """The server to which this client returns, so that clients spread out after a rolling restart."""
        servers = self.servers_of(*(self._members if is_learned and self._members else self._configured))
        return min(servers.items(), key=lambda each: random.Random(f"{self._salt} {each[0]}").random())

    async def turns(self, first: str | None = None, last: str | None = None) -> AsyncIterator[tuple[str, float]]:
        """Yields the servers without end, the configured ones first, each with its head start."""
        salt = random.random()

        def order(name: str, servers: Collection[str]) -> tuple[bool, bool, bool, int]:
            return first not in servers, name not in self._configured, last in servers, hash((salt, *servers))

        while True:
            for name in sorted(self.addresses, key=lambda name: order(name, self.servers_of(name))):
                peers = [each for each in self.addresses if (each in self._configured) == (name in self._configured)]
                if name in self.addresses and has_host_name(self.addresses[name]):
                    lookup = self._start_once(name, self._look_up, name, self.addresses[name]["host"])
                    await asyncio.wait([lookup], timeout=0 if name in self.ips else PASS / len(peers))
                head_start = min(NEXT_SERVER, PASS / max(1, len(self.servers_of(*peers))))
                for server in sorted(self.servers_of(name), key=lambda server: order(name, [server])):
                    yield server, head_start
            first = None

    def is_refused(self, refusing: set[str], failed: Iterable[str]) -> bool:
        """One server may be misconfigured. A configured address may now belong to another cluster, and a learned one
        may be unreachable behind a proxy."""
        by_configured = self._are_most(refusing, list(self._configured))
        by_members = self._are_most(refusing, self._members) if self._members else by_configured
        if by_configured and by_members and self.last_server:
            return True
        if not self.servers_of(*self.addresses).keys() <= set(failed):
            return False
        if self.last_accepting and self.last_accepting not in refusing:
            return False
        return by_members or (by_configured and self.last_accepting not in self.servers_of(*self._members))

    def _are_most(self, servers: set[str], names: list[str]) -> bool:
        """A name counts with most addresses of one IP version, because its hosts may listen on only one."""

        def counts(name: str, is_ipv6: bool) -> bool:
            own = {each for each, to in self.servers_of(name).items() if (":" in to.get("host", "")) == is_ipv6}
            return 2 * len(own & servers) > len(own)

        return 2 * sum(counts(name, False) or counts(name, True) for name in names) > len(names)
