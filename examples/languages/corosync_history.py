"""Decides whether a client may use a server (spec/calls.md, "Histories"). In: the history that the client has
used, that of the server, and what the client knows of the other servers. Out: one verdict. It does no I/O."""

from __future__ import annotations

from collections import Counter
from typing import AbstractSet, Mapping, NamedTuple, Sequence

OWN_HISTORY_WAIT = 15  # seconds for which a client prefers its own history, if one of its servers may still run
DATA_SERVICES, OTHER_SERVICES = ("maps", "queues"), ("locks", "events")
ADVICE = "If that is the right one, list only its servers in this client's credential file"
REFUSALS = {
    "wait": "it serves a restored, recovered or other cluster, while this client's may still run",
    "superseded": "it serves a state that a forced recovery or a restore has superseded. Stop that server",
    "unrelated": f"it serves another cluster than the one that this client has used. {ADVICE}",
}

Ids = Mapping[str, Sequence[str]]  # by service: the superseded histories, and then the served one
Names = Mapping[int, str]  # the advertised HOST:PORT of each node


class History(NamedTuple):
    services: Ids
    voters: Sequence[int]
    holders: Sequence[int]


class Offer(NamedTuple):
    history: History
    seen_at: AbstractSet[str]  # the names under which the client has received it, since its own last served it
    names: Names


class Surroundings(NamedTuple):
    configured: AbstractSet[str]
    configured_before: AbstractSet[str]  # the last that led to the client's history
    added: AbstractSet[str]  # added to them, and not known to belong to that history
    names: Names  # of the client's own cluster; empty if it uses no learned servers
    silent: AbstractSet[str]  # no evidence for any history
    waited: float  # since the first offer of another history


def parse_history(field: object) -> History | None:
    """None for a missing or malformed field."""

    def is_list_of(kind: type, items: object) -> bool:
        return isinstance(items, list) and bool(items) and all(isinstance(item, kind) for item in items)

    if not (isinstance(field, dict) and isinstance(ids := field.get("services"), dict)):
        return None
    services = {name: ids[name] for name in DATA_SERVICES + OTHER_SERVICES if is_list_of(str, ids.get(name))}
    is_valid = services and is_list_of(int, field.get("voters")) and is_list_of(int, field.get("holders"))
    return History(services, field["voters"], field["holders"]) if is_valid else None


def relation_of(own: Ids, offered: Ids) -> str:
    common = [name for name in DATA_SERVICES if name in own and name in offered]
    for name in common or [name for name in OTHER_SERVICES if name in own and name in offered]:
        mine, theirs = own[name], offered[name]
        if mine[-1] != theirs[-1]:
            return "successor" if mine[-1] in theirs else "superseded" if theirs[-1] in mine else "unrelated"
    return "same"


def is_same_history(a: Ids, b: Ids) -> bool:
    """Unlike the relation `same`, this needs a service that both name."""
    return any(name in b for name in a) and relation_of(a, b) == "same"


def judge_history(own: History, offer: Offer, around: Surroundings) -> str:
    """Returns `same`, `follow`, or a key of REFUSALS."""
    relation = relation_of(own.services, offer.history.services)
    if relation == "same":
        return relation
    # A name that several nodes advertise is that of a proxy, and identifies none of them.
    shared = {name for each in (around.names, offer.names) for name, n in Counter(each.values()).items() if n > 1}
    servers = {node: name for node, name in around.names.items() if name not in shared}
    if not servers:  # behind a proxy or on a socket, the client can gather no evidence
        return relation if relation == "superseded" else "follow"
    # If only non-voters listen for clients, they stand in for the voters.
    voters = set(own.voters) if servers.keys() & set(own.voters) else set(servers)
    names = {node: name for node, name in offer.names.items() if name not in shared}
    held = {names[node] for node in offer.history.holders if node in names}
    seen = {node for node, name in servers.items() if name in offer.seen_at}
    named = {node for node, name in servers.items() if name in held}
    claimed = named | (voters & set(offer.history.holders)) - servers.keys() - names.keys()
    # Another cluster may advertise the same names: a trial restore with the same settings, or abandoned hosts whose
    # names now lead to their replacements. What it claims is certain only if one of these names has led to it.
    certain = seen | claimed if seen else set()
    # A voter without a listener has only its id. Any cluster has a node 2, so that counts only beside a name.
    moved = certain | claimed if relation != "superseded" and voters & named else certain
    has_majority = 2 * len(voters & moved) > len(voters)

    of_offer = held - {servers[node] for node in servers.keys() - certain} | set(offer.seen_at)
    is_redirected = around.configured != around.configured_before and around.configured <= of_offer
    is_added = relation != "superseded" and around.added & offer.seen_at
    if not (relation == "successor" or has_majority or is_redirected or is_added):
        return relation
    if (seen and has_majority) or (relation == "successor" and is_redirected):
        return "follow"

    # A trial restore is a successor too. One server may be enough for the client's own history, after a takeover.
    are_gone = all(node in certain or name in around.silent for node, name in servers.items())
    return "follow" if are_gone or around.waited >= OWN_HISTORY_WAIT else "wait"
