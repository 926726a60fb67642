// The deduplication ids of one queue: those of its jobs, and those that are remembered after their job is gone. Ids
// are grouped by the place of their job and ranked by their window. So `clear` starts all windows by noting one time.

import { utf8Length } from '../quota/size-limit.js'
import type { JobRecords } from './job-records.js'
import { JobOrder, type JobRow, mergeRows } from './order.js'
import { type QueuedJob, type RememberedId, timeAfter } from './records.js'

/** `queued`: pending or delayed. `held`: in progress, or being moved by the current command. */
export type JobPlace = 'queued' | 'dead' | 'held'

/** A smaller group is merged into the main one of its place, which limits the number of groups. */
const GROUP_IDS_MIN = 500

/** A row has the job id, and the length of the deduplication id as its value. It expires at `since` plus its rank. */
interface Group {
  readonly order: JobOrder
  readonly since: number
}

function mainGroup(): Group[] {
  return [{ order: new JobOrder(), since: 0 }]
}

export class DeduplicationIds {
  readonly #queue: string
  readonly #records: JobRecords
  readonly #scope: number
  /** The first group of each place is its main one. */
  readonly #groups = { queued: mainGroup(), dead: mainGroup(), held: mainGroup(), remembered: mainGroup() }

  constructor(queue: string, records: JobRecords) {
    this.#queue = queue
    this.#records = records
    this.#scope = ++records.lastScope
  }

  get isEmpty(): boolean {
    return Object.values(this.#groups).every(groups => groups.every(({ order }) => order.size === 0))
  }

  get rememberedCount(): number {
    return this.#groups.remembered.reduce((sum, { order }) => sum + order.size, 0)
  }

  /** When the first remembered id expires; infinite if there is none. */
  get expiresAt(): number {
    let first = Number.POSITIVE_INFINITY
    for (const { order, since } of this.#groups.remembered)
      if (order.size > 0) first = Math.min(first, since + order.first!.rank)
    return first
  }

  /** The remembered ids, ranked by the time at which they expire. */
  remembered(): Iterable<JobRow> {
    return mergeRows(this.#groups.remembered.map(({ order, since }) => order.rows(since)))
  }

  /** A copy for reading the remembered ids. */
  copy(): DeduplicationIds {
    const copy = new DeduplicationIds(this.#queue, this.#records)
    copy.#groups.remembered = this.#groups.remembered.map(({ order, since }) => ({ order: order.copy(), since }))
    return copy
  }

  /** The job id for a deduplication id, whether the job exists or is only remembered. */
  find(id: string): number | undefined {
    const found = this.#records.findId(this.#scope, id)
    if (found === undefined) return undefined
    const has = ({ order }: Group): boolean => order.has(found.rank, found.jobId)
    return Object.values(this.#groups).some(groups => groups.some(has)) ? found.jobId : undefined
  }

  /** Moves the id of a job. Without `from` the job is new, and without `to` it is gone. */
  move({ id: jobId, deduplication }: QueuedJob, from: JobPlace | undefined, to: JobPlace | undefined): void {
    if (deduplication === undefined) return
    const rank = timeAfter(0, deduplication.windowMs)
    if (from === undefined) this.#records.putId(this.#scope, deduplication.id, jobId, rank)
    else this.#groups[from].some(({ order }) => order.delete(rank, jobId))
    if (to !== undefined) this.#groups[to][0]!.order.add(rank, jobId, utf8Length(deduplication.id))
    if (from === 'queued') this.#mergeOne(from)
  }

  remember({ id, jobId, until }: RememberedId): void {
    this.#records.putId(this.#scope, id, jobId, until)
    this.#groups.remembered[0]!.order.add(until, jobId, utf8Length(id))
    this.#records.sizes.addIds(this.#queue, 1, utf8Length(id))
  }

  /** Moves all ids of a place. If they are now remembered, their windows start at `since`. */
  moveAll(from: JobPlace, to: 'queued' | 'remembered', since = 0): void {
    for (const { order } of this.#groups[from]) {
      if (order.size > 0) this.#groups[to].push({ order, since })
      if (to === 'remembered') this.#records.sizes.addIds(this.#queue, order.size, order.sum)
    }
    this.#groups[from] = mainGroup()
    this.#mergeOne(to)
  }

  forgetUntil(time: number): void {
    if (this.expiresAt > time) return
    for (const { order, since } of this.#groups.remembered) {
      const expired = order.takeUntil(time - since)
      this.#records.sizes.addIds(this.#queue, -expired.size, -expired.sum)
      if (expired.size > 0) this.#records.discardIds(expired)
    }
    this.#groups.remembered = this.#groups.remembered.filter(({ order }, index) => index === 0 || order.size > 0)
    this.#mergeOne('remembered')
  }

  #mergeOne(place: 'queued' | 'remembered'): void {
    const groups = this.#groups[place]
    const index = groups.findLastIndex(({ order }) => order.size < GROUP_IDS_MIN)
    if (index < 1) return
    const { order, since } = groups.splice(index, 1)[0]!
    for (const { rank, id, value } of order.rows(since)) {
      groups[0]!.order.add(rank, id, value)
      this.#records.setRank(id, rank)
    }
  }
}
