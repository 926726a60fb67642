// Decides whether a client may use a server (spec: calls 5). In: the history that the client has used, that of the
// server, and what the client knows of the other servers. Out: one verdict. It is pure, and the Python client has the
// same function.

import { DATA_SERVICES, type HistoryIds, OTHER_SERVICES, type ServedHistory } from '../call-protocol/served-history.js'
import type { DirectoryEntry } from '../call-protocol/server-directory.js'

/**
 * A client that may follow another history first waits this long for its own, if a majority of the voters may still
 * run. That outlasts a membership change with the default timeouts.
 */
export const OWN_HISTORY_WAIT_MS = 15_000

/** Plain data, which can be sent to a thread. Servers are named as `HOST:PORT`, whatever those resolve to. */
export interface OwnHistory {
  readonly services: HistoryIds
  readonly voters: readonly number[]
  /** The configured servers when this history last served the client. */
  readonly configured: readonly string[]
  /** How often the client has followed another history. It orders the reports of the lease thread. */
  readonly moves: number
}

export interface Offer {
  /** The name under which the client has reached the server. */
  readonly server: string
  readonly history: ServedHistory
  /** The names that the nodes of its cluster advertise. */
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

export function judgeHistory(own: OwnHistory, offer: Offer, around: Surroundings): HistoryVerdict {
  const relation = relationOf(own.services, offer.history.services)
  if (relation === 'same') return relation
  // A name that several nodes advertise is that of a proxy, and identifies none of them.
  const shared = [around.names, offer.names].flatMap(repeatedNames)
  const nameOf = (nodeId: number, names: readonly DirectoryEntry[]): string | undefined =>
    names.find(each => each.nodeId === nodeId && !shared.includes(each.address))?.address
  const voters = own.voters.map(nodeId => ({ nodeId, name: nameOf(nodeId, around.names) }))
  const isNewlyListed = around.configured.includes(offer.server) && !own.configured.includes(offer.server)
  // Behind a proxy or on a socket, the client can gather no evidence.
  if (voters.every(({ name }) => name === undefined)) {
    // rule: proxy-client-never-returns
    const isRefused = relation === 'superseded' && !isNewlyListed
    return isRefused ? 'superseded' : 'follow'
  }

  const holders = offer.history.holders.map(nodeId => ({ nodeId, name: nameOf(nodeId, offer.names) }))
  const named = voters.filter(({ name }) => name !== undefined && holders.some(holder => holder.name === name))
  // A voter without a listener has only its id. Any cluster has a node 2, so that counts only beside a named voter.
  const unnamed = voters.filter(({ nodeId, name }) =>
    holders.some(holder => name === undefined && holder.name === undefined && holder.nodeId === nodeId),
  )
  const isAtVoter = named.some(({ name }) => name === offer.server)
  // Abandoned hosts still advertise their names, even after the name server has given those to their replacements.
  const isCredible = relation === 'superseded' ? isAtVoter : named.length > 0
  const moved = isCredible ? [...named, ...unnamed] : []
  const hasMajority = 2 * moved.length > voters.length
  const isRedirected =
    around.configured.includes(offer.server) &&
    `${around.configured.toSorted()}` !== `${own.configured.toSorted()}` &&
    voters.every(voter => moved.includes(voter) || !around.configured.includes(voter.name ?? ''))
  // Node 1 is recovered, and the file lists 2 and 3 again because they will rejoin. They boot with their old disks.
  const isAdded = isNewlyListed && relation !== 'superseded'
  // rule: other-history-needs-evidence
  if (relation !== 'successor' && !hasMajority && !isRedirected && !isAdded) return relation
  if (relation === 'successor' && isRedirected) return 'follow'

  // A trial restore is a successor too, and may even advertise the names of the live cluster.
  const gone = voters.filter(voter => (isAtVoter && moved.includes(voter)) || around.silent.includes(voter.name ?? ''))
  // rule: own-history-comes-first
  const mayServe = 2 * gone.length < voters.length && around.waitedMs < OWN_HISTORY_WAIT_MS
  return mayServe ? 'wait' : 'follow'
}

function repeatedNames(names: readonly DirectoryEntry[]): readonly (string | undefined)[] {
  return names.map(({ address }) => address).filter((name, at, all) => all.indexOf(name) !== at)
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
  if (verdict === 'wait') return "it serves a restored, recovered or other cluster, while this client's may still run"
  const what =
    verdict === 'superseded'
      ? 'it serves a state that a forced recovery or a restore has superseded'
      : 'it serves another cluster than the one that this client has used'
  return `${what}; stop that server, or change this client's servers or restart it to use that cluster`
}
