"""Decides whether a client may use a server (docs/spec/calls.md, "Histories"). In: the history that the client has
used, that of the server, and what the client knows of the other servers. Out: one verdict. It does no I/O."""

from __future__ import annotations

from collections import Counter
from typing import Collection, Mapping, NamedTuple, Sequence

OWN_HISTORY_WAIT = 15  # seconds for which a client prefers its own history, if a majority of its voters may still run
DATA_SERVICES, OTHER_SERVICES = ("maps", "queues"), ("locks", "events")
ADVICE = "stop that server, or change this client's servers or restart it to use that cluster"
REFUSALS = {
    "wait": "it serves a restored, recovered or other cluster, while this client's may still run",
    "superseded": f"it serves a state that a forced recovery or a restore has superseded; {ADVICE}",
    "unrelated": f"it serves another cluster than the one that this client has used; {ADVICE}",
}

Ids = Mapping[str, Sequence[str]]  # by service: the superseded histories, and then the served one
Names = Mapping[int, str]  # the advertised HOST:PORT of each node


class History(NamedTuple):
    services: Ids
    voters: Sequence[int]
    holders: Sequence[int]


class Surroundings(NamedTuple):
    configured: Collection[str]
    configured_before: Collection[str]  # when the client's history last served it
    names: Names  # of the client's own cluster; empty if it uses no learned servers
    silent: Collection[str]  # no evidence for any history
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


def judge_history(own: History, server: str, offered: History, names: Names, around: Surroundings) -> str:
    """Returns `same`, `follow`, or a key of REFUSALS. `names` are those of the cluster of `server`."""
    relation = relation_of(own.services, offered.services)
    if relation == "same":
        return relation
    # A name that several nodes advertise is that of a proxy, and identifies none of them.
    shared = {name for each in (around.names, names) for name, count in Counter(each.values()).items() if count > 1}
    voters = {node: None if around.names.get(node) in shared else around.names.get(node) for node in own.voters}
    is_newly_listed = server in around.configured and server not in around.configured_before
    if not any(voters.values()):  # behind a proxy or on a socket, the client can gather no evidence
        return relation if relation == "superseded" and not is_newly_listed else "follow"

    holders = {node: None if names.get(node) in shared else names.get(node) for node in offered.holders}
    named = {node for node, name in voters.items() if name and name in holders.values()}
    # A voter without a listener has only its id. Any cluster has a node 2, so that counts only beside a named voter.
    unnamed = {node for node, name in voters.items() if not name and node in holders and not holders[node]}
    is_at_voter = any(voters[node] == server for node in named)
    # Abandoned hosts still advertise their names, even after the name server has given those to their replacements.
    is_credible = is_at_voter if relation == "superseded" else bool(named)
    moved = named | unnamed if is_credible else set()
    is_redirected = (
        server in around.configured
        and set(around.configured) != set(around.configured_before)
        and all(node in moved or name not in around.configured for node, name in voters.items())
    )
    is_added = is_newly_listed and relation != "superseded"
    if not (relation == "successor" or 2 * len(moved) > len(voters) or is_redirected or is_added):
        return relation
    if relation == "successor" and is_redirected:
        return "follow"

    # A trial restore is a successor too, and may even advertise the names of the live cluster.
    gone = [node for node, name in voters.items() if (is_at_voter and node in moved) or name in around.silent]
    return "wait" if 2 * len(gone) < len(voters) and around.waited < OWN_HISTORY_WAIT else "follow"
