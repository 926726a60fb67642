// The limits on the size of a service's state: the fixed one, which keeps it small enough for one transfer, and the
// quota that a command may carry. In: the size of a state, and a command. Out: an error.

import { CsError } from '../../base/cs-errors.js'
import { type Decoded, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { ClusterError } from '../../connection/core/errors.js'

const MIB = 2 ** 20
/** A transfer has at most 1 GiB. The rest is for commands in flight; the largest one has 256 MiB. */
export const STATE_BYTES_MAX = 768 * MIB
/** Essential writes may pass the limit by this much, which is more than all credentials take. */
const RESERVE_BYTES = 2 * MIB
/** A smaller quota is taken for a number that lacks its unit. */
export const QUOTA_BYTES_MIN = 16 << 10
/**
 * The overhead counted for each entry, job, section or event. It covers the fixed fields, and limits the item count.
 */
export const ITEM_BYTES = 128
/** No command adds more than this and its own length. The worst case is a write at the end of an empty checkpoint. */
export const AMPLIFICATION_BYTES_MAX = 65 * MIB

/**
 * `value`: it stores a value, even if that adds nothing. `removal`: it deletes or takes single items, for which a clear
 * needs less of the log. `essential`: no quota or full volume refuses it.
 */
export type WriteKind = 'value' | 'removal' | 'essential'

/** A limit on the data of all services, and the node from which it comes. */
export interface NodeLimit {
  readonly nodeId: number
  readonly bytes: number
}

/** The quota that a command carries. `otherBytes` is the data of the other services, as its sender counted it. */
export const QUOTA = recordOf({ bytes: U53, otherBytes: U53, nodeId: U32 })
export type Quota = Decoded<typeof QUOTA>

export type MemoryCount = Pick<StateSize, 'bytes' | 'growthOf'>

/** The data that outlives its writer, and therefore needs a disk. */
export interface PersistentData {
  isWrittenBy(command: Uint8Array): boolean
  isEmpty(): boolean
}

export interface StateSize {
  /** Present for maps, queues and retained events. */
  readonly persistent?: PersistentData
  /** The memory of queues and maps, beside their content. Only the quota counts it: snapshots do not have it. */
  readonly overhead?: MemoryCount | undefined
  /** The size of the stored data. It depends only on the replicated state, and is at least its size in a snapshot. */
  readonly bytes: number
  /** An upper bound of what the command adds to `bytes`; at most 0 if it cannot add anything. */
  growthOf(command: Uint8Array): number
  kindOf?(command: Uint8Array): WriteKind | undefined
  /** Returns the command without data that `growthOf` does not count, and that it can do without. */
  withoutOptionalData?(command: Uint8Array): Uint8Array
  /** The size of what only this replica keeps beside the data, and has in its snapshots. */
  historyBytes?(): number
  limitHistory?(bytesMax: number): void
}

/** Throws if the command could take the state past a limit. Commands that do not add data always pass. */
export function checkStateSize(
  size: StateSize,
  command: Uint8Array,
  limitBytes: number,
  quota?: Quota,
  hasReserve = false,
  overhead?: MemoryCount,
): void {
  const { bytes } = size
  const otherBytes = (quota?.otherBytes ?? 0) + (overhead?.bytes ?? 0)
  const lowest = quota === undefined ? limitBytes : Math.min(limitBytes, quota.bytes - otherBytes)
  // Far from the limit, the command need not be decoded.
  if (bytes + command.length + AMPLIFICATION_BYTES_MAX <= lowest) return
  const growth = size.growthOf(command)
  const counted = growth + (overhead?.growthOf(command) ?? 0)
  // rule: full-state-may-shrink
  if (growth <= 0 || bytes + counted <= lowest) return
  const isEssential = size.kindOf?.(command) === 'essential'
  if (bytes + growth > limitBytes + (hasReserve && isEssential ? RESERVE_BYTES : 0))
    throw limitError(`the size limit of ${limitBytes / MIB} MiB for each service`, growth, bytes)
  if (overhead && quota && bytes + counted + otherBytes <= quota.bytes) return
  // rule: quota-at-apply
  if (quota && !isEssential) throw quotaError(quota, counted, bytes + otherBytes)
}

export function quotaError({ nodeId, bytes }: NodeLimit, growth: number, storedBytes: number): ClusterError {
  const advice = 'delete data, dead letters or deduplication ids'
  return limitError(`the quota of ${bytes} bytes that node ${nodeId} sets`, growth, storedBytes, advice)
}

export function memoryError({ nodeId, bytes }: NodeLimit, growth: number, storedBytes: number): ClusterError {
  const limit = `the ${bytes} bytes of data that node ${nodeId} has the memory for`
  return limitError(limit, growth, storedBytes, 'delete data, add memory or set a quota')
}

export function volumeError({ nodeId, bytes }: NodeLimit, growth: number, storedBytes: number): ClusterError {
  const limit = `the ${bytes} bytes of data that node ${nodeId} has the disk space to compact`
  const advice =
    bytes === 0 ? 'the volume is full: free space on it, or clear large maps and queues' : 'delete data or free space'
  return limitError(limit, growth, storedBytes, advice)
}

export function exhaustedError(nodeId: number): ClusterError {
  const limit = `the disk space of node ${nodeId}`
  const message = `${limit} is used up, except for a clear; clear the largest map or queue, or free space first`
  return refusal(limit, message)
}

export function inodesError(nodeId: number): ClusterError {
  const message = `the volume of node ${nodeId} has no free inodes; remove other programs' files from it first`
  return refusal(`the inode limit of node ${nodeId}`, message)
}

function limitError(limit: string, growth: number, storedBytes: number, advice = 'delete data'): ClusterError {
  const message = `the write would pass ${limit}: it adds ${growth} bytes to ${storedBytes}; ${advice} first`
  return refusal(limit, message)
}

function refusal(limit: string, message: string): ClusterError {
  return Object.assign(new ClusterError(CsError.NO_RESOURCES, message), { applied: 'no' as const, limit })
}

/** The length in UTF-8 of a string without lone surrogates. */
export function utf8Length(text: string): number {
  let bytes = text.length
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    // Each half of a surrogate pair accounts for two bytes.
    if (code > 0x7f) bytes += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2
  }
  return bytes
}

export function stateSizeOf(bytes: () => number, growthOf: StateSize['growthOf']): StateSize {
  return {
    get bytes(): number {
      return bytes()
    },
    growthOf,
  }
}
