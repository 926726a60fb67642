// Tells a node's current disk from one that has been replaced. A disk is the directory of the maps service, whose log
// records one directory for each node. In: the reports of two nodes. Out: whether one of them is superseded. It stores
// nothing, so it also knows of replacements under older releases, and a restore leaves nothing behind.

import {
  type Decoded,
  encodeWith,
  type FieldCodec,
  listOf,
  recordOf,
  TEXT,
  tryDecodeWith,
  U32,
  U53,
} from '../../connection/codecs/codecs.js'
import { replicaNumber } from '../../replication/consensus/replica-id.js'
import { compareTerms, readTerm, type Term, writeTerm } from '../../replication/consensus/term.js'
import type { RecordedDirectories } from '../../replication/machine/types.js'
import type { MessageOfKind } from './messages.js'

const TERM: FieldCodec<Term> = { minBytes: 20, write: writeTerm, read: readTerm }
export const REPORT = recordOf({
  /** The time of the last restore, a dot, and the root of the log. Only logs of one origin are comparable. */
  origin: TEXT,
  /** The last term of the log, and the index of its last change of directories. */
  term: TERM,
  index: U53,
  /** The sender's own directory. */
  disk: U53,
  recorded: listOf(recordOf({ nodeId: U32, disk: U53 })),
})
export type DiskReport = Decoded<typeof REPORT>

type Hello = MessageOfKind<'hello'>
/** A greeting has its report as the address of this node, which no list has. Releases up to 0.3.0 skip it. */
export const NO_NODE = 0

/** The log never forgets the directory of a removed node, so only those for which `isListed` holds are reported. */
export function diskReportOf(
  { origin, term, index, own, recorded }: RecordedDirectories,
  isListed: (nodeId: number) => boolean,
): DiskReport {
  const listed = recorded.filter(({ nodeId }) => isListed(nodeId))
  return {
    origin,
    term,
    index,
    disk: replicaNumber(own),
    recorded: listed.map(id => ({ nodeId: id.nodeId, disk: replicaNumber(id) })),
  }
}

/** When the state was restored from a backup; 0 if it never was. */
export function restoreTimeOf({ origin }: Pick<DiskReport, 'origin'>): number {
  return Number.parseInt(origin, 10)
}

export function recordedDisk(report: DiskReport | undefined, nodeId: number): number | undefined {
  return report?.recorded.find(each => each.nodeId === nodeId)?.disk
}

/**
 * True if the log of node `nodeId` records its own disk, and a later log of the same state records another one. A new
 * disk is in no log, so it is never superseded, and it supersedes no disk until a majority has admitted it.
 */
export function isSuperseded(nodeId: number, own: DiskReport | undefined, other: DiskReport | undefined): boolean {
  // Otherwise a retired host could stop a node of the restored cluster.
  // rule: other-state-supersedes-no-disk
  if (own?.origin !== other?.origin) return false
  if (own === undefined || other === undefined) return false
  // A new host that has copied the state must not be stopped before it gets its vote.
  // rule: new-disk-is-not-superseded
  if (recordedDisk(own, nodeId) !== own.disk) return false
  const isLater = (compareTerms(other.term, own.term) || other.index - own.index) > 0
  // Otherwise 5, which has missed the replacement of 3, would stop the new host.
  return /* rule: stale-log-supersedes-no-disk */ isLater && (recordedDisk(other, nodeId) ?? own.disk) !== own.disk
}

/** The entry of `addresses` that carries a report. */
export function reportEntry(report: DiskReport): Hello['addresses'][number] {
  return { nodeId: NO_NODE, address: Buffer.from(encodeWith(REPORT, report)).toString('base64') }
}

/** Undefined if the greeting has no report, or a malformed one. */
export function reportIn({ addresses }: Hello): DiskReport | undefined {
  const text = addresses.find(({ nodeId }) => nodeId === NO_NODE)?.address
  return text === undefined ? undefined : tryDecodeWith(REPORT, Buffer.from(text, 'base64'))
}
