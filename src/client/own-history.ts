// Decides whether a client may use a server (spec: calls 5). In: the history that the client has used, that of the
// server, and what the client knows of the other servers. Out: one verdict. It is pure, and the Python client has the
// same function.

import {
  DATA_SERVICES,
  type HistoryIds,
  OTHER_SERVICES,
  type ServedHistory,
} from '../connection/call-protocol/served-history.js'
import type { DirectoryEntry } from '../connection/call-protocol/server-directory.js'

/**
 * A client that may follow another history first waits this long for its own, if one of its servers may still run.
 * That outlasts a membership change with the default timeouts.
 */
export const OWN_HISTORY_WAIT_MS = 15_000

/** Plain data, which can be sent to a thread. Servers are named as `HOST:PORT`, whatever those resolve to. */
export interface OwnHistory {
  readonly services: HistoryIds
  readonly voters: readonly number[]
  /** The last configured servers that led to this history. */
  readonly configured: readonly string[]
  /** The servers that were added to them, and are not known to belong to this history. */
  readonly added: readonly string[]
  /** How often the client has followed another history. It orders the reports of the lease thread. */
  readonly moves: number
}

export interface Offer {
  readonly history: ServedHistory
  /** The names under which the client has itself received this history, since its own last served it. */
  readonly seenAt: readonly string[]
  /** The names that the nodes of that cluster advertise. */
  readonly names: readonly DirectoryEntry[]
}

export interface Surroundings {
  readonly configured: readonly string[]
  /** The names that the nodes of the client's own cluster advertise. Empty if it uses no learned servers. */
  readonly names: readonly DirectoryEntry[]
  /** The servers that do not answer. They are no evidence for any history. */
  readonly silent: readonly string[]
  /** The time since the first offer of another history, during which the client's own has not served it. */
  readonly waitedMs: number
}

/** `unrelated` includes two successors of one history, such as two restores of one backup. */
type Relation = 'same' | 'successor' | 'superseded' | 'unrelated'

/** `wait`: the client may follow that history, unless its own still serves it. The last two are refusals. */
export type HistoryVerdict = 'same' | 'follow' | 'wait' | 'superseded' | 'unrelated'

interface NamedNode {
  readonly nodeId: number
  readonly name: string | undefined
}

export function judgeHistory(own: OwnHistory, offer: Offer, around: Surroundings): HistoryVerdict {
  const relation = relationOf(own.services, offer.history.services)
  if (relation === 'same') return relation
  // A name that several nodes advertise is that of a proxy, and identifies none of them.
  const shared = [around.names, offer.names].flatMap(repeatedNames)
  const nodeIn = (names: readonly DirectoryEntry[], nodeId: number): NamedNode => ({
    nodeId,
    name: names.find(each => each.nodeId === nodeId && !shared.includes(each.address))?.address,
  })
  const servers = around.names.map(({ nodeId }) => nodeIn(around.names, nodeId)).filter(({ name }) => name)
  // Behind a proxy or on a socket, the client can gather no evidence.
  if (servers.length === 0) {
    // rule: proxy-client-never-returns
    const isRefused = relation === 'superseded'
    return isRefused ? 'superseded' : 'follow'
  }
  const listedVoters = own.voters.map(nodeId => nodeIn(around.names, nodeId))
  // If only non-voters listen for clients, they stand in for the voters.
  const voters = listedVoters.some(({ name }) => name) ? listedVoters : servers
  const holders = offer.history.holders.map(nodeId => nodeIn(offer.names, nodeId))
  const isSeen = ({ name }: NamedNode): boolean => offer.seenAt.includes(name ?? '')
  const isClaimed = ({ nodeId, name }: NamedNode): boolean =>
    holders.some(holder => holder.name === name && (name !== undefined || holder.nodeId === nodeId))
  // Another cluster may advertise the same names: a trial restore with the same settings, or abandoned hosts whose
  // names now lead to their replacements. What it claims is certain only if one of these names has led to it.
  const isCertain = servers.some(isSeen)
  const hasMoved = (node: NamedNode): boolean => isSeen(node) || (isCertain && isClaimed(node))
  // A voter without a listener has only its id. Any cluster has a node 2, so that counts only beside a name.
  const isPlausible = relation !== 'superseded' && voters.some(voter => voter.name && isClaimed(voter))
  const moved = voters.filter(voter => hasMoved(voter) || (isPlausible && isClaimed(voter)))
  const hasMajority = 2 * moved.length > voters.length

  const isOfOffer = (name: string): boolean =>
    offer.seenAt.includes(name) ||
    (holders.some(each => each.name === name) && servers.every(each => each.name !== name || hasMoved(each)))
  const isChanged = `${around.configured.toSorted()}` !== `${own.configured.toSorted()}`
  const isRedirected = isChanged && around.configured.every(isOfOffer)
  // Node 1 is recovered, and the file lists 2 and 3 again because they will rejoin. They boot with their old disks.
  const isAdded = relation !== 'superseded' && addedServers(own, around).some(name => offer.seenAt.includes(name))
  // rule: other-history-needs-evidence
  if (relation !== 'successor' && !hasMajority && !isRedirected && !isAdded) return relation
  if ((isCertain && hasMajority) || (relation === 'successor' && isRedirected)) return 'follow'

  // A trial restore is a successor too. One server may be enough for the client's own history, after a takeover.
  const isGone = (server: NamedNode): boolean => hasMoved(server) || around.silent.includes(server.name!)
  // rule: own-history-comes-first
  const mayServe = !servers.every(isGone) && around.waitedMs < OWN_HISTORY_WAIT_MS
  return mayServe ? 'wait' : 'follow'
}

/** The client's history after the verdict `same`, when it has reached a server of that under this name. */
export function confirmedHistory(
  own: OwnHistory,
  { services, voters }: ServedHistory,
  server: string,
  around: Pick<Surroundings, 'configured' | 'names'>,
): OwnHistory {
  const isOwn = (name: string): boolean => name === server || around.names.some(({ address }) => address === name)
  return {
    services: { ...own.services, ...services },
    voters,
    // The file changes to another cluster, and nodes 1, 2 and 3 stop in turn. That must count after node 2 has served.
    configured: around.configured.some(isOwn) ? around.configured : own.configured,
    added: addedServers(own, around).filter(name => !isOwn(name)),
    moves: own.moves,
  }
}

function addedServers(own: OwnHistory, { configured }: Pick<Surroundings, 'configured'>): readonly string[] {
  return configured.filter(name => own.added.includes(name) || !own.configured.includes(name))
}

function repeatedNames(names: readonly DirectoryEntry[]): readonly (string | undefined)[] {
  return names.map(({ address }) => address).filter((name, at, all) => all.indexOf(name) !== at)
}

/** Unlike the relation `same`, this needs a service that both name. */
export function isSameHistory(a: HistoryIds, b: HistoryIds): boolean {
  return Object.keys(a).some(service => service in b) && relationOf(a, b) === 'same'
}

export function relationOf(own: HistoryIds, offered: HistoryIds): Relation {
  const compare = (service: string): Relation[] => {
    const [mine, theirs] = [own[service], offered[service]]
    if (mine === undefined || theirs === undefined) return []
    if (mine.at(-1) === theirs.at(-1)) return ['same']
    if (theirs.includes(mine.at(-1)!)) return ['successor']
    return [mine.includes(theirs.at(-1)!) ? 'superseded' : 'unrelated']
  }
  const ofData = DATA_SERVICES.flatMap(compare)
  return (ofData.length > 0 ? ofData : OTHER_SERVICES.flatMap(compare)).find(each => each !== 'same') ?? 'same'
}

/** Names what the client has seen, and what the operator can do. */
export function reasonToRefuse(verdict: Exclude<HistoryVerdict, 'same' | 'follow'>): string {
  if (verdict === 'wait')
    return "refused, because it serves a restored, recovered or other cluster, while this client's may still run"
  if (verdict === 'superseded')
    return 'refused, because it serves a state that a forced recovery or a restore has superseded. Stop that server'
  const advice = "If that is the right one, list only its servers in this client's credential file"
  return `refused, because it serves another cluster than the one that this client has used. ${advice}`
}
