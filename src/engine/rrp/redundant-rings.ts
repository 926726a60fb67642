// The redundant ring protocol: sends a node's packets on the rings that the mode selects, delivers packets from any
// ring, and stops using a failed ring until it recovers (spec: legacy 13). The interface is in types.ts.

import { ActiveRings } from './active.js'
import { ringPacketKind, tokenSeqOf } from './packets.js'
import { PassiveRings } from './passive.js'
import { RingStates } from './ring-states.js'
import { NO_TARGET, RingTests } from './ring-tests.js'
import type {
  RedundantRingsApi,
  RedundantRingsOptions,
  RingAlgorithm,
  RingStatus,
  RingsOutput,
  RrpEvent,
} from './types.js'

export class RedundantRings implements RedundantRingsApi {
  readonly #output: RingsOutput
  readonly #states: RingStates
  readonly #algorithm: RingAlgorithm
  readonly #tests: RingTests

  constructor({ mode, rings, parameters, activatorId, tellsEveryRecovery, output }: RedundantRingsOptions) {
    if (mode === 'none' && rings !== 1) throw new Error(`${rings} rings without redundancy`)
    const states = new RingStates(rings, this.#told)
    this.#output = output
    this.#states = states
    this.#algorithm =
      mode === 'active' ? new ActiveRings(states, parameters, output) : new PassiveRings(states, parameters, output)
    this.#tests = new RingTests(
      { states, output, activatorId, tellsEveryRecovery },
      parameters.autorecoveryCheckTimeoutMs,
    )
  }

  multicastRings(): number {
    return this.#algorithm.multicastRings()
  }

  tokenRings(nodeId: number): number {
    this.#tests.target = nodeId
    return this.#algorithm.tokenRings()
  }

  alone(): void {
    this.#tests.target = NO_TARGET
  }

  receive(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void {
    const kind = ringPacketKind(buf, off, len)
    if (kind === 'token') this.#algorithm.receiveToken(now, ring, tokenSeqOf(buf, off), buf, off, len, from)
    else if (kind === 'other') this.#algorithm.receiveOther(now, ring, buf, off, len, from)
    else this.#tests.receive(now, ring, kind, buf, off)
  }

  expire(now: number): void {
    this.#algorithm.expire(now)
    this.#tests.expire(now)
  }

  nextDeadline(): number {
    return Math.min(this.#algorithm.nextDeadline(), this.#tests.nextDeadline())
  }

  enableAll(now: number): void {
    for (let ring = 0; ring < this.#states.rings; ring++) this.#states.tell(now, { kind: 'enabled', ring })
  }

  status(ring: number): RingStatus {
    return this.#states.status(ring)
  }

  readonly #told = (now: number, event: RrpEvent): void => {
    const { kind, ring } = event
    if (kind === 'faulty') this.#tests.begin(now, ring)
    else if (kind === 'recovered' || kind === 'enabled') {
      this.#tests.end(ring)
      this.#algorithm.enabled(ring)
    }
    this.#output.event(now, event)
  }
}
