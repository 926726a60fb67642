// Records which commands threw on one replica. In: the outcome of each command, or the reports of another replica. Out:
// the first command at which two records differ. It knows nothing of members, messages or clocks.

import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { EntryMeta } from '../machine/types.js'
import { readRange, writeRange } from './notices.js'

/** A record keeps at most this many thrown commands, and then drops the older half. */
export const THROWN_MAX = 65_536

/** The outcomes of the commands after `from`, up to and including `to`. The replica has applied them itself. */
export interface OutcomeRange {
  readonly from: number
  readonly to: number
  /** The indexes of the commands that threw, in ascending order. */
  readonly thrown: readonly number[]
  /** A checksum of the commands up to `from` that threw. Snapshots carry it, so it may stem from another replica. */
  readonly tally: number
  /** The last command that threw at version 0. Snapshots of that version have no tally, so it omits such commands. */
  readonly untallied: number
}

/** Two replicas differ at this command. If they know that only from their tallies, it may be an earlier one. */
export interface Mismatch {
  readonly index: number
  readonly isExact: boolean
}

export class Outcomes implements OutcomeRange {
  from = 0
  to = 0
  thrown: number[] = []
  tally = 0
  untallied = 0
  /** Increases whenever the state is replaced. */
  epoch = 0
  /** Called after a restart, after a command that threw, and after every command while `isWatched` is set. */
  onChange: () => void = () => {}
  isWatched = false
  /** The node of the replica. */
  nodeId = 0
  #lastAcknowledged = 0
  /** The last commands that have returned, and that another process on this node has submitted. */
  #ofNode: number[] = []

  /** The state is now that of a snapshot at this index, or a new one. */
  restart(index: number, tally: number): void {
    this.from = this.to = index
    this.thrown = []
    this.tally = tally
    this.untallied = this.#lastAcknowledged = 0
    this.#ofNode = []
    this.epoch++
    this.onChange()
  }

  /** The record to store beside a snapshot of this moment. Undefined if it has no command. */
  encode(): Uint8Array | undefined {
    if (this.from === this.to) return undefined
    const fields = new FieldWriter()
    fields.u53(this.#lastAcknowledged)
    writeRange(fields, this)
    return fields.finish()
  }

  /**
   * Continues the record that this replica has stored with the snapshot that it has just restored. Otherwise, after 2
   * and 3 have restarted from their snapshots, nothing would contradict 1 when it replays its log with other code.
   */
  resume(stored: Uint8Array, isAnyIndex = false): void {
    const fields = new FieldReader(stored)
    const lastAcknowledged = fields.u53()
    const range = readRange(fields)
    if (range === undefined || (range.to !== this.to && !isAnyIndex)) return
    Object.assign(this, range)
    this.#lastAcknowledged = lastAcknowledged
  }

  returned({ index, nodeId, own }: EntryMeta): void {
    this.to = index
    if (own) this.#lastAcknowledged = index
    else if (nodeId === this.nodeId && this.#ofNode.push(index) > THROWN_MAX) this.#ofNode.splice(0, THROWN_MAX / 2)
    if (this.isWatched) this.onChange()
  }

  /**
   * True if this replica has acknowledged that command, or a later one. With `hasReplayed`, it suffices that its node
   * has submitted that command: a process that was killed may have acknowledged it.
   */
  hasAcknowledged(index: number, hasReplayed: boolean): boolean {
    return this.#lastAcknowledged >= index || (hasReplayed && this.#ofNode.includes(index))
  }

  /** True if this replica, or an earlier process on its node, may have acknowledged a command of this record. */
  get hasOwnCommands(): boolean {
    return this.#lastAcknowledged > 0 || this.#ofNode.length > 0
  }

  threw(index: number, version: number): void {
    if (version === 0) this.untallied = index
    this.to = index
    this.#add(index)
    this.onChange()
  }

  /** Continues the record with a range that starts at or before its end. */
  extend({ to, thrown, untallied }: OutcomeRange): void {
    this.untallied = untallied
    for (const index of thrown) if (index > this.to) this.#add(index)
    this.to = Math.max(this.to, to)
  }

  #add(index: number): void {
    if (this.thrown.push(index) <= THROWN_MAX) return
    const from = this.thrown[THROWN_MAX / 2 - 1]!
    this.tally = tallyAt(this, from)
    this.from = from
    this.thrown = this.thrown.slice(THROWN_MAX / 2)
  }
}

/** The part of the range after this index. */
export function rangeAfter(range: OutcomeRange, index: number): OutcomeRange {
  const from = Math.max(range.from, index)
  const { to, thrown, untallied } = range
  return { from, to, thrown: thrown.slice(countUpTo(thrown, from)), tally: tallyAt(range, from), untallied }
}

/** The checksum of the commands that threw, up to an index within the range. */
export function tallyAt({ thrown, tally, untallied }: OutcomeRange, index: number): number {
  let sum = tally
  for (let i = countUpTo(thrown, untallied), end = countUpTo(thrown, index); i < end; i++)
    sum = (sum + mix(thrown[i]!)) | 0
  return sum >>> 0
}

/** Compares two records where they overlap. They are known to be equal up to `compared`, if it is given. */
export function firstMismatch(a: OutcomeRange, b: OutcomeRange, compared = -1): Mismatch | undefined {
  const from = Math.max(a.from, b.from)
  const to = Math.min(a.to, b.to)
  if (from > to) return undefined
  if (from > compared && tallyAt(a, from) !== tallyAt(b, from)) return { index: from, isExact: false }
  const start = Math.max(from, compared)
  for (let i = countUpTo(a.thrown, start), j = countUpTo(b.thrown, start); ; i++, j++) {
    const index = Math.min(a.thrown[i] ?? Number.POSITIVE_INFINITY, b.thrown[j] ?? Number.POSITIVE_INFINITY)
    if (index > to) return undefined
    if (a.thrown[i] !== b.thrown[j]) return { index, isExact: true }
  }
}

/** The number of ascending indexes that are not above the limit. */
function countUpTo(indexes: readonly number[], limit: number): number {
  let [low, high] = [0, indexes.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (indexes[middle]! <= limit) low = middle + 1
    else high = middle
  }
  return low
}

/** The finalizer of MurmurHash3. Without it, the commands 1 and 4 would have the same sum as 2 and 3. */
function mix(index: number): number {
  const first = Math.imul(index ^ (index >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return second ^ (second >>> 16)
}
