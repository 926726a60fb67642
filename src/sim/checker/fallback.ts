// Checks L8: a lost shortcut costs only the fallback timeout and some rotations, however long the token's hold time is.
// Input: the scenario, and each wait of a node as it begins. Output: violations in the model. The bound applies if only
// the fast path's own packets have faults.

import type { EventSchedule } from '../event-schedule.js'
import { SHORTCUT_PACKETS } from '../packet-tap.js'
import type { Scenario } from '../scenario.js'
import type { Process, TraceModel } from './model.js'
import { rotationMsOf } from './rest.js'

/** The fallback timeout is this many rotations, and at least that long. */
const TIMEOUT_ROTATIONS = 3
const TIMEOUT_MS_MIN = 20
/** A hold cancel, the token's way to the sender, and two visits of every member. */
const FALLBACK_ROTATIONS = 4
/** A ring that has just formed is still synchronising, or is about to merge. */
const FORMED_MS = 100

export class FallbackBound {
  /** The waits that were checked. */
  checked = 0
  readonly #model: TraceModel
  readonly #queue: EventSchedule
  readonly #isWhole: () => boolean
  /** The limit of one wait. Undefined if the scenario has other faults. */
  readonly #boundMs: number | undefined

  constructor(scenario: Scenario, model: TraceModel, queue: EventSchedule, isWhole: () => boolean) {
    this.#model = model
    this.#queue = queue
    this.#isWhole = isWhole
    const rotationMs = rotationMsOf(scenario.conditions, scenario.nodeIds.length)
    const boundMs = Math.max(TIMEOUT_MS_MIN, TIMEOUT_ROTATIONS * rotationMs) + FALLBACK_ROTATIONS * rotationMs
    this.#boundMs = disturbsOnlyShortcuts(scenario) ? boundMs / Math.min(1, ...(scenario.clockRates ?? [])) : undefined
  }

  /** `isDone` must hold in time, unless the ring changes. A message has two `waits` in a row, and a round has one. */
  expect(process: Process, what: string, waits: number, isDone: () => boolean): void {
    const { view } = process
    const { now } = this.#model
    if (this.#boundMs === undefined || view === null || now - view.since < FORMED_MS || !this.#isWhole()) return
    const boundMs = waits * this.#boundMs
    this.#queue.pushAction(now + boundMs, () => {
      if (process.view !== view || !this.#isWhole()) return
      this.checked++
      if (!isDone()) this.#model.fail('L8', process, `${what} after ${boundMs.toFixed(1)} ms`)
    })
  }
}

function disturbsOnlyShortcuts({ conditions, faults, knet, uplinks, misconfigured, workload }: Scenario): boolean {
  if (conditions.loss + conditions.duplicate + conditions.reorder > 0) return false
  if (knet !== undefined || uplinks !== undefined || misconfigured !== undefined || workload.flood !== undefined)
    return false
  return faults.every(
    ({ fault }) =>
      fault.kind === 'fastpath' || (fault.kind === 'packets' && SHORTCUT_PACKETS.some(kind => kind === fault.packet)),
  )
}
