// How far the wall clock of each node is ahead of the service time. With its offset, a node can tell from its own clock
// what the service time would be now, however wrong that clock is. In: reports of replicas. Out: offsets, in
// microseconds. ./downtime.ts uses them; no command's effect depends on them below feature level 5.

import { type Decoded, listOf, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import type { Owner } from '../claims/tickets.js'

/** The reports of this many nodes without a replica are kept. Node ids may change with every deploy. */
export const ABSENT_REPORTS_MAX = 8

/** The wall clock of a node at a service time. */
const CLOCK_REPORT = recordOf({ nodeId: U32, reading: U53, timeOfDay: U53 })
type ClockReport = Decoded<typeof CLOCK_REPORT>
export const CLOCK_REPORTS = listOf(CLOCK_REPORT)

/** The median of at least one value. Of two middle values, it is the lower one. */
export function lowerMedian(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1]!
}

export function upperMedian(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!
}

export class ClockOffsets {
  #reports: readonly ClockReport[] = []
  #offsets = new Map<number, number>()
  #median: number | undefined

  /** The last report of each node, oldest first. */
  get reports(): readonly ClockReport[] {
    return this.#reports
  }

  set reports(reports: readonly ClockReport[]) {
    this.#reports = reports
    this.#offsets = new Map(reports.map(({ nodeId, reading, timeOfDay }) => [nodeId, timeOfDay - reading]))
    // An offset that is too high makes deadlines late, never early.
    this.#median = reports.length < 2 ? undefined : upperMedian([...this.#offsets.values()])
  }

  /** Undefined until two nodes have reported. */
  get median(): number | undefined {
    return this.#median
  }

  of(nodeId: number): number | undefined {
    return this.#offsets.get(nodeId)
  }

  add(report: ClockReport): void {
    this.reports = [...this.#reports.filter(({ nodeId }) => nodeId !== report.nodeId), report]
  }

  membersChanged(members: readonly Owner[]): void {
    const absent = this.#reports.filter(report => !members.some(({ nodeId }) => nodeId === report.nodeId))
    const dropped = absent.slice(0, -ABSENT_REPORTS_MAX)
    this.reports = this.#reports.filter(report => !dropped.includes(report))
  }
}
