// Evaluates the reports that nodes exchange while their ring is stalled (see slow-nodes.ts). In: the current report of
// each node. Out: the nodes that cause the stall. These functions have no state.
//
// Example: nodes 1, 2 and 3. If 3 is frozen, 1 and 2 report it as unheard, which is a majority. If 2 and 3 are only cut
// from each other, no node has a majority against it, and the largest fully connected set {1, 2} decides.

import type { Processor } from '../../../base/wire/generation.js'
import { largestSet, type Votes } from '../membership/largest-set.js'

/** The state of a peer whose reports do not arrive steadily. The numbers are sent on the wire. */
export const PeerState = {
  /** It is too early to tell. */
  quiet: 1,
  /** Other packets arrive, so its reports are queued behind data, or are sent on a failed link. */
  backlogged: 2,
  /** It has often been quiet lately and is again, or most of its reports are lost. */
  intermittent: 3,
  /** Nothing has arrived for the whole timeout. */
  unheard: 4,
} as const

/** One node's view. Peers whose reports arrive steadily are omitted. */
export type Report = ReadonlyMap<Processor, number>
export type Reports = ReadonlyMap<Processor, Report>

export function encodeReport(report: Report): number[] {
  return [...report].flat()
}

export function decodeReport(values: readonly number[]): Report {
  const report = new Map<Processor, number>()
  for (let i = 0; i + 1 < values.length; i += 2) report.set(values[i] as Processor, values[i + 1] as number)
  return report
}

export function accuses(report: Report | undefined, peer: Processor): boolean {
  const state = report?.get(peer)
  return state === PeerState.unheard || state === PeerState.intermittent
}

/** Whether any node receives data from the peer, but no reports. Such a peer is busy, not slow. */
export function isBacklogged(reports: Reports, peer: Processor): boolean {
  for (const report of reports.values()) if (report.get(peer) === PeerState.backlogged) return true
  return false
}

/** Returns the reporting nodes that do not hear `suspect`, or that it does not hear. */
export function witnessesAgainst(reports: Reports, suspect: Processor): Processor[] {
  const own = reports.get(suspect)
  // A node whose link is full of one peer's data cannot tell whether it hears the others.
  const counts = own !== undefined && ![...own.values()].includes(PeerState.backlogged)
  return [...reports.keys()].filter(node => accuses(reports.get(node), suspect) || (counts && accuses(own, node)))
}

/** Returns the nodes that are disconnected from a majority. That majority includes none of them. */
export function outvoted(
  nodes: readonly Processor[],
  reports: Reports,
  isMajority: (nodes: readonly Processor[]) => boolean,
): Processor[] {
  const suspects = nodes.filter(node => isMajority(witnessesAgainst(reports, node)))
  return suspects.filter(suspect => {
    // rule: keep-backlogged-node
    if (isBacklogged(reports, suspect)) return false
    return isMajority(witnessesAgainst(reports, suspect).filter(witness => !suspects.includes(witness)))
  })
}

/**
 * Returns the nodes outside the largest fully connected set, or none while a node of that set is undecided about any
 * peer. `nodes` is in order of preference.
 */
export function disconnected(nodes: readonly Processor[], reports: Reports, votes: Votes | undefined): Processor[] {
  const decided = new Map([...reports].filter(([, report]) => [...report.values()].every(isUnheard)))
  const broken = [...decided].flatMap(([to, report]) => [...report.keys()].map(from => ({ from, to })))
  const connected = largestSet(nodes, broken, votes)
  return connected.every(node => decided.has(node)) ? nodes.filter(node => !connected.includes(node)) : []
}

function isUnheard(state: number): boolean {
  return state === PeerState.unheard
}
