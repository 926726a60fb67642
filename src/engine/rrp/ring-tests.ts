// Recovers a FAULTY ring (spec: legacy 13.6). A node that has marked a ring FAULTY periodically sends a test message
// around it, from node to node. If the test returns, the whole ring works, and an activate message re-enables it on
// every node. In: fault events, messages and the time. Out: messages and recovery events.

import { activatorOf, RING_TEST_LENGTH, toActivate, writeRingTest } from './packets.js'
import type { RingStates } from './ring-states.js'
import type { RingsOutput } from './types.js'

const NEVER = Number.POSITIVE_INFINITY
/** The target when there is no successor: this node is the only member, or has not sent a token yet. */
export const NO_TARGET = 0
/** The size of the duplicate filter: one test and one activate message for each of at least 64 nodes. */
const RECENT_MAX = 128

export interface RingTestsOptions {
  readonly states: RingStates
  readonly output: RingsOutput
  readonly activatorId: number
  readonly tellsEveryRecovery: boolean
}

export class RingTests {
  /** The node that receives this node's tokens, and therefore its ring tests. */
  target = NO_TARGET
  readonly #options: RingTestsOptions
  readonly #dueAt: Float64Array
  readonly #periodMs: number
  readonly #message = new Uint8Array(RING_TEST_LENGTH)
  readonly #recent = new Float64Array(RECENT_MAX)
  readonly #recentAt = new Float64Array(RECENT_MAX).fill(Number.NEGATIVE_INFINITY)
  #nextRecent = 0

  constructor(options: RingTestsOptions, periodMs: number) {
    this.#options = options
    this.#periodMs = periodMs
    this.#dueAt = new Float64Array(options.states.rings).fill(NEVER)
  }

  /** Starts testing a ring that has become FAULTY. */
  begin(now: number, ring: number): void {
    this.#dueAt[ring] = now + this.#periodMs
  }

  end(ring: number): void {
    this.#dueAt[ring] = NEVER
  }

  nextDeadline(): number {
    let next = NEVER
    for (let ring = 0; ring < this.#dueAt.length; ring++) next = Math.min(next, this.#dueAt[ring]!)
    return next
  }

  expire(now: number): void {
    for (let ring = 0; ring < this.#dueAt.length; ring++) {
      if (now < this.#dueAt[ring]!) continue
      this.#dueAt[ring] = now + this.#periodMs
      // There is no peer to test with. Re-enable the ring, because other nodes may reach this node only through it.
      if (this.target === NO_TARGET) this.#options.states.tell(now, { kind: 'recovered', ring })
      else {
        writeRingTest(this.#message, ring, this.#options.activatorId)
        this.#send(ring)
      }
    }
  }

  receive(now: number, ring: number, kind: 'test' | 'activate', buf: Uint8Array, off: number): void {
    const activator = activatorOf(buf, off)
    if (this.#isRepeated(now, ring, kind, activator)) return
    const { states, activatorId, tellsEveryRecovery } = this.#options
    const own = activator === activatorId
    if (kind === 'activate') {
      states.tell(now, { kind: tellsEveryRecovery || !states.works(ring) ? 'recovered' : 'enabled', ring })
      if (own) return
    }
    // Forward the message unchanged, in the byte order of the node that started the ring test.
    for (let i = 0; i < RING_TEST_LENGTH; i++) this.#message[i] = buf[off + i]!
    if (own) toActivate(this.#message)
    this.#send(ring)
  }

  #send(ring: number): void {
    if (this.target !== NO_TARGET) {
      this.#options.output.sendTest(ring, this.target, this.#message, 0, RING_TEST_LENGTH)
    }
  }

  /**
   * Whether the same message was seen recently. Without this check, the test of a node that has left the ring would
   * circulate forever at network speed.
   */
  #isRepeated(now: number, ring: number, kind: 'test' | 'activate', activator: number): boolean {
    const message = activator * 4 + ring * 2 + (kind === 'test' ? 0 : 1)
    const since = now - this.#periodMs / 2
    for (let i = 0; i < RECENT_MAX; i++) if (this.#recent[i] === message && this.#recentAt[i]! > since) return true
    this.#recent[this.#nextRecent] = message
    this.#recentAt[this.#nextRecent] = now
    this.#nextRecent = (this.#nextRecent + 1) % RECENT_MAX
    return false
  }
}
