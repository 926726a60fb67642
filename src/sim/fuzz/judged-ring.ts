// The ring under attack together with its judges: time passes, and the first objection ends the session. In: a plan,
// the judges of the present round. Out: FuzzFailed. Must not know: what the attack does.

import type { WireGeneration } from '../../base/wire/generation.js'
import { ASSEMBLY_SIZE_MAX } from '../../engine/pg/reassembly.js'
import { SORT_QUEUE_SIZE } from '../../engine/totem/sort-queue.js'
import { Epoch } from './epoch.js'
import type { LocalReferee } from './local.js'
import { FuzzRing, type RingPlan } from './ring.js'

/** A ring has settled when nothing has changed for this many token timeouts. */
const STABLE_TOKENS = 2.5
const POLL_MS = 20
/** Events per millisecond of virtual time that a ring under attack has at most, and those that it has anyway. */
const EVENTS_PER_MS = 2000
const EVENTS_ANYWAY = 200_000

/** A property was broken; the message says which. */
export class FuzzFailed extends Error {}

export function fail(text: string): never {
  throw new FuzzFailed(text)
}

export class JudgedRing {
  readonly ring: FuzzRing
  /** All checkers, since the configuration at which they began. */
  epoch = new Epoch()
  /** Judges in place of them while everything is forged. */
  local: LocalReferee | undefined
  #broken: string | undefined

  constructor(plan: RingPlan, wire: (plan: RingPlan, host: number) => WireGeneration) {
    this.ring = new FuzzRing(
      plan,
      wire,
      () => this.local ?? this.epoch,
      text => {
        this.#broken ??= text
      },
    )
  }

  /** Lets virtual time pass. `more`: events that are allowed besides those of a ring that is left alone. */
  run(until: number, more = 0): void {
    const limit = EVENTS_ANYWAY + EVENTS_PER_MS * (until - this.ring.now) + more
    this.ring.runUntil(until, limit)
    this.check()
  }

  /** Fails with the first objection of the judges, if there is one. */
  check(): void {
    if (this.#broken !== undefined) fail(this.#broken)
    if (this.local !== undefined) {
      const [first] = this.local.violations
      if (first !== undefined) fail(first)
      return
    }
    const [first] = this.epoch.violations
    if (first !== undefined) {
      fail(`${first.property} at ${(first.time / 1000).toFixed(6)} s node ${first.nodeId}: ${first.text}`)
    }
  }

  /** L1: within the time, one ring of all; and then nothing changes any more. */
  settle(withinMs: number): void {
    const { ring } = this
    const stableMs = STABLE_TOKENS * ring.plan.totem.tokenTimeoutMs
    const end = ring.now + withinMs
    for (;;) {
      const whole = ring.isWhole()
      if (whole && ring.now >= ring.lastInstallMs + stableMs) return
      if (ring.now >= end && (!whole || ring.lastInstallMs > end)) {
        fail(`L1 not settled ${withinMs} ms after the attack: ${ring.describe()}`)
      }
      this.run(ring.now + POLL_MS)
    }
  }

  /** Fails with `text` when it is not done in time. */
  waitFor(text: string, withinMs: number, done: () => boolean): void {
    const end = this.ring.now + withinMs
    while (!done()) {
      if (this.ring.now >= end) fail(`${text} after ${withinMs} ms: ${this.ring.describe()}`)
      this.run(this.ring.now + POLL_MS)
    }
  }

  /** L4: what nodes hold on to, in a quiet ring. */
  checkBounds(): void {
    const { hosts } = this.ring
    for (const { index, nodeId } of hosts) {
      const { layer, ring } = this.ring.node(index)
      // A half message of each member, in each of the two phases.
      const held = layer.reassembly.heldBytes
      if (held > 2 * hosts.length * ASSEMBLY_SIZE_MAX) fail(`L4 node ${nodeId} holds ${held} bytes of half messages`)
      // Two sort queues, the wrappers to be sent, two send queues.
      const frames = ring.pool.freeCount
      if (frames > 3 * SORT_QUEUE_SIZE + 2 * ring.queueSize) fail(`L4 node ${nodeId} has made ${frames} frames`)
    }
  }
}
