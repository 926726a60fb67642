// Dynamic linear voting by Yeger-Lotem, Keidar and Dolev (quorum.provider corosync_ykd; spec: services 5). A membership
// is primary if it contains at least half of the previous primary membership. The nodes of each new ring exchange their
// state; if the states allow it, each sends an attempt message, and the ring is primary once all have done so. In:
// regular configuration changes, and messages of the ykd group. Out: messages, and reports to the quorum service. It is
// independent of service synchronisation.

import type { LogSink } from '../../../base/log-types.js'
import type { QuorumView } from '../../../base/wire/quorum-ipc.js'
import {
  readYkdMessage,
  writeYkdAttempt,
  writeYkdState,
  YKD_PROCESSORS_MAX,
  YKD_STATE_LENGTH,
  type YkdSession,
  type YkdState,
} from '../../../base/wire/ykd.js'
import type { RingIdentity } from '../../totem/types.js'

export interface YkdOptions {
  readonly nodeId: number
  /** The byte order in which this node writes. */
  readonly littleEndian: boolean
  readonly log: LogSink
  /** Sends a message to the ykd group. Returns false if the queue is full. */
  readonly send: (buf: Uint8Array, off: number, len: number) => boolean
  readonly requestToken: () => void
  /** Passes the decision to the quorum service. */
  readonly report: (view: QuorumView) => void
}

/**
 * The divisor for the majority test. Every member has one vote, and half of the members suffice: there is no
 * tie-breaker.
 */
const HALF = 2

export class Ykd {
  readonly #options: YkdOptions
  /** The protocol phase: `state` while collecting the members' states, and `attempt` once all have arrived. */
  #mode: 'state' | 'attempt' = 'state'
  #view: readonly number[] = []
  #ring: RingIdentity = { nodeId: 0, seq: 0 }
  readonly #marked = new Set<number>()
  /** The received states in arrival order. If two sessions have the same id, the first one wins. */
  #states: YkdState[] = []
  #lastPrimary: YkdSession
  #ambiguous: YkdSession[] = []
  #sessionId = 0
  /** The length of the message to send after the next token, or 0 if there is none. */
  #unsent = 0
  readonly #bytes = new Uint8Array(YKD_STATE_LENGTH)

  constructor(options: YkdOptions) {
    this.#options = options
    this.#lastPrimary = { members: [options.nodeId], id: 0 }
  }

  /** Starts the protocol for a new ring. `members` is in ring order. */
  configurationChanged(members: readonly number[], ring: RingIdentity): void {
    this.#view = members
    this.#ring = ring
    this.#mode = 'state'
    this.#marked.clear()
    this.#states = []
    this.#unsent = 0
    this.#report(false)
    if (members.length > YKD_PROCESSORS_MAX) {
      this.#options.log(
        'error',
        'QUORUM',
        `corosync_ykd supports at most ${YKD_PROCESSORS_MAX} nodes: this node never becomes primary`,
      )
      return
    }
    const state = { lastPrimary: this.#lastPrimary, ambiguous: this.#ambiguous, sessionId: this.#sessionId }
    this.#send(writeYkdState(state, this.#bytes, 0, this.#options.littleEndian))
  }

  /** Handles a message of the ykd group, delivered in total order. */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = readYkdMessage(buf, off, len, little)
    if (message === undefined || !this.#view.includes(origin)) return
    this.#marked.add(origin)
    if (message.kind !== this.#mode) return
    if (message.kind === 'state') this.#states.push(message.state)
    if (this.#marked.size < this.#view.length) return
    this.#marked.clear()
    if (message.kind === 'attempt') this.#becomePrimary()
    else {
      this.#mode = 'attempt'
      this.#decide()
    }
  }

  /**
   * Sends the pending message after a token visit. It is an attempt message, which C nodes also send at this point, or
   * a message that did not fit in the queue.
   */
  tokenSent(): void {
    if (this.#unsent > 0) this.#send(this.#unsent)
  }

  #decide(): void {
    let newest: YkdSession = { members: [], id: -1 }
    let lastId = 0
    for (const { lastPrimary, sessionId } of this.#states) {
      lastId = Math.max(lastId, sessionId)
      if (lastPrimary.id > newest.id) newest = lastPrimary
    }
    const open = this.#states.flatMap(state => state.ambiguous).filter(session => session.id > newest.id)
    if (![newest, ...open].every(session => this.#sharesHalf(session))) return
    this.#sessionId = lastId + 1
    // Keep only the newest ambiguous sessions, so that the list fits in a state message.
    this.#ambiguous = [...this.#ambiguous, { members: this.#view, id: 0 }].slice(-YKD_PROCESSORS_MAX)
    this.#unsent = writeYkdAttempt(this.#bytes, 0, this.#options.littleEndian)
    this.#options.requestToken()
  }

  #sharesHalf({ members }: YkdSession): boolean {
    return HALF * members.filter(node => this.#view.includes(node)).length >= members.length
  }

  #becomePrimary(): void {
    this.#lastPrimary = { members: this.#view, id: this.#sessionId }
    this.#ambiguous = []
    this.#options.log('notice', 'YKD', 'This processor is within the primary component.')
    this.#report(true)
  }

  #report(quorate: boolean): void {
    this.#options.report({ quorate, ring: this.#ring, members: this.#view })
  }

  #send(length: number): void {
    this.#unsent = this.#options.send(this.#bytes, 0, length) ? 0 : length
  }
}
