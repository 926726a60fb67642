// The fuzzed ring together with its checkers. It advances virtual time and ends the session at the first violation.
// Input: a plan and the current round's checkers. Output: FuzzFailed. Must not depend on what the attacker does.

import type { WireGeneration } from '../../base/wire/generation.js'
import { ASSEMBLY_SIZE_MAX } from '../../engine/pg/reassembly.js'
import { SORT_QUEUE_SIZE } from '../../engine/totem/ordering/sort-queue.js'
import { Epoch } from './epoch.js'
import type { LocalReferee } from './local.js'
import { FuzzRing, type RingPlan } from './ring.js'

/** A ring has settled when nothing has changed for this many token timeouts. */
const STABLE_TOKENS = 2.5
const POLL_MS = 20
/** The event budget: a rate per millisecond of virtual time, plus a fixed allowance. */
const EVENTS_PER_MS = 2000
const EVENTS_ANYWAY = 200_000

/** A property was broken; the message says which. */
export class FuzzFailed extends Error {}

export function fail(text: string): never {
  throw new FuzzFailed(text)
}

export class CheckedRing {
  readonly ring: FuzzRing
  /** The full set of checkers for the current epoch. */
  epoch = new Epoch()
  /** The per-node checker that replaces `epoch` during insider rounds. */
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

  /** Advances virtual time. `more` is added to the event budget. */
  run(until: number, more = 0): void {
    const limit = EVENTS_ANYWAY + EVENTS_PER_MS * (until - this.ring.now) + more
    this.ring.runUntil(until, limit)
    this.check()
  }

  /** Throws the first violation that the checkers found, if any. */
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

  /** Checks L1: all nodes form one ring within the time limit, and it stays stable. */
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

  /** Runs until `done` returns true, and fails with `text` on timeout. */
  waitFor(text: string, withinMs: number, done: () => boolean): void {
    const end = this.ring.now + withinMs
    while (!done()) {
      if (this.ring.now >= end) fail(`${text} after ${withinMs} ms: ${this.ring.describe()}`)
      this.run(this.ring.now + POLL_MS)
    }
  }

  /** Checks L4: the memory that nodes retain on an idle ring is bounded. */
  checkBounds(): void {
    const { hosts } = this.ring
    for (const { index, nodeId } of hosts) {
      const { layer, ring } = this.ring.node(index)
      // The limit is one partial message per member in each of the two phases.
      const held = layer.reassembly.heldBytes
      if (held > 2 * hosts.length * ASSEMBLY_SIZE_MAX) fail(`L4 node ${nodeId} holds ${held} bytes of partial messages`)
      // The limit covers two sort queues, the recovery wrappers to be sent and two send queues.
      const frames = ring.pool.freeCount
      if (frames > 3 * SORT_QUEUE_SIZE + 2 * ring.queueSize) fail(`L4 node ${nodeId} has allocated ${frames} frames`)
    }
  }
}
