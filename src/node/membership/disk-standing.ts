// Decides whether a cluster still counts the disk of a stopped node. In: what that disk stores, and the replies of
// running nodes (inquiries.ts). Out: a verdict from positive evidence; a node that does not reply proves nothing.

import { compareTerms, type Term } from '../../replication/consensus/term.js'
import { recordedDisk, restoreTimeOf } from './disks.js'
import type { InquiryReply } from './inquiries.js'
import { compareLists, type ListId } from './node-list.js'

export interface StoppedDisk {
  readonly nodeId: number
  /** The id of its stored list, or of the list that has removed it. Undefined if it has stored none. */
  readonly listId: ListId | undefined
  readonly knowsOfRemoval: boolean
  /** As in a `DiskReport`. Each is undefined if the files of the maps do not tell. */
  readonly disk: number | undefined
  readonly log: { readonly origin: string; readonly term: Term } | undefined
}

/** `restored`: the nodes serve a backup that was restored after this disk's state began. */
export type DiskVerdict = 'counted' | 'removed' | 'superseded' | 'restored' | 'unknown'

export function diskVerdict(own: StoppedDisk, replies: readonly InquiryReply[]): DiskVerdict {
  const current = replies.filter(({ isCurrent }) => isCurrent)
  // After a forced recovery, the abandoned nodes may have a majority too.
  const [latest] = current
    .filter(reply => continues(own, reply))
    .sort((a, b) => compareLists(b.id, a.id) || Number(b.isListed) - Number(a.isListed))
  if (latest !== undefined) {
    // A list that was never changed is only the setting of that sender, unless it has a `config_version`.
    if (!latest.isListed) return latest.id.version > 0 || latest.id.configVersion > 0 ? 'removed' : 'unknown'
    const recorded = recordedDisk(latest.report, own.nodeId)
    // Without both ids, nothing shows that the listed node has another disk.
    if (own.disk === undefined || recorded === undefined) return 'counted'
    return recorded === own.disk ? 'counted' : 'superseded'
  }
  if (own.knowsOfRemoval) return 'removed'
  const { log } = own
  const isRestored = ({ report }: InquiryReply): boolean =>
    log !== undefined && report !== undefined && restoreTimeOf(report) > restoreTimeOf(log)
  // Any node that still has this state, with or without a majority, may need this disk to get one.
  const isInUse = replies.some(({ report }) => report?.origin === log?.origin)
  return current.some(isRestored) && !isInUse ? 'restored' : 'unknown'
}

/** True if the sender has this disk's state, and is not behind it. */
function continues({ listId, log }: StoppedDisk, { id, report }: InquiryReply): boolean {
  if (listId !== undefined && compareLists(id, listId) < 0) return false
  if (log === undefined || report === undefined) return id.clusterId !== '' && id.clusterId === listId?.clusterId
  return report.origin === log.origin && compareTerms(report.term, log.term) >= 0
}
