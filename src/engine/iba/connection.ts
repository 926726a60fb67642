// The connection logic of one ring of transport iba (spec: iba 4, 5 and 8): joins the multicast group, looks up the
// successor's queue pair, and starts over after a failure. In: events of the connection manager, failures, tokens and
// the time. Out: calls of the connection manager, and the state of the link. It does no I/O.

import type { LogLevel } from '../../base/log-types.js'
import type { CmEvent } from '../../base/sys/rdma-layout.js'
import { ringPacketKind } from '../rrp/packets.js'

/** A join or a lookup can fail without an event. */
export const IBA_ANSWER_MS = 10_000
export const IBA_REJOIN_MS = 100
/** Each reopening interrupts the other ring too, so a ring that keeps failing waits longer, up to this time. */
export const IBA_BACKOFF_MAX_MS = 30_000
const NEVER = Number.POSITIVE_INFINITY

export type IbaCall =
  | 'open'
  | 'close'
  | 'resolveGroup'
  | 'joinGroup'
  | 'leaveGroup'
  | 'startLookup'
  | 'resolveRoute'
  | 'connect'
  | 'endLookup'

export interface IbaActions {
  /** Returns the reason if the call has failed. `startLookup` looks up `successor`. */
  call(name: IbaCall): string | undefined
  sendToSuccessor(buf: Uint8Array, off: number, len: number): void
  /** `started`: the first attempt has succeeded or failed. `reopened`: the link is up, with a new queue pair. */
  report(now: number, change: 'started' | 'down' | 'reopened'): void
  log(level: LogLevel, message: string): void
}

export class IbaConnection {
  state: 'starting' | 'up' | 'down' = 'starting'
  /** Why the link is down. */
  problem: string | undefined
  successor: Uint8Array | undefined
  readonly #address: string
  readonly #isRedundant: boolean
  readonly #actions: IbaActions
  #downcheckMs: number
  #isOpen = false
  /** When to open the link or, while it is open, to give up the join. */
  #dueAt = 0
  #rejoinAt = NEVER
  #upAt = Number.NEGATIVE_INFINITY
  #backoffMs = 0
  #lookup: 'none' | 'pending' | 'answered' = 'none'
  /** When a pending lookup times out, or a failed one is repeated. */
  #lookupAt = NEVER
  #lookupProblem: string | undefined
  #heldToken: Uint8Array | undefined

  constructor(address: string, downcheckMs: number, isRedundant: boolean, actions: IbaActions) {
    this.#address = address
    this.#downcheckMs = downcheckMs
    this.#isRedundant = isRedundant
    this.#actions = actions
  }

  /** Why this ring cannot carry tokens, as far as this node knows. */
  get fault(): string | undefined {
    return this.problem ?? this.#lookupProblem
  }

  setDowncheck(downcheckMs: number): void {
    this.#downcheckMs = downcheckMs
  }

  nextCheck(): number {
    return Math.min(this.#dueAt, this.#rejoinAt, this.#lookupAt)
  }

  expire(now: number): void {
    if (now >= this.#dueAt && this.#isOpen)
      this.fail(now, 'cannot join the multicast group: check the cable and the subnet manager')
    else if (now >= this.#dueAt) this.#open(now)
    if (now >= this.#rejoinAt) this.#join(now)
    if (now < this.#lookupAt) return
    if (this.#lookup === 'pending') this.#lookupFailed(now, 'no answer')
    else this.#startLookup(now)
  }

  /** Closes the link until the next attempt. */
  fail(now: number, problem: string): void {
    if (!this.#isOpen) return
    this.setSuccessor(now, undefined)
    this.#actions.call('close')
    this.#isOpen = false
    const before = this.state
    if (before === 'up') {
      const isFlapping = this.#isRedundant && now - this.#upAt < IBA_BACKOFF_MAX_MS
      this.#backoffMs = Math.max(this.#downcheckMs, isFlapping ? Math.min(2 * this.#backoffMs, IBA_BACKOFF_MAX_MS) : 0)
    }
    this.#dueAt = now + (before === 'up' ? this.#backoffMs : this.#downcheckMs)
    this.#rejoinAt = NEVER
    this.state = 'down'
    if (problem !== this.problem)
      this.#actions.log(
        'error',
        `The network interface [${this.#address}] is down: ${problem}. retry_ms=${Math.round(this.#dueAt - now)}`,
      )
    this.problem = problem
    if (before !== 'down') this.#actions.report(now, before === 'starting' ? 'started' : 'down')
  }

  /**
   * Call this at every COMMIT, and with undefined at GATHER. A C daemon replaces its queue pair on every lookup, so
   * only its current predecessor may make one, and an answer is valid for one membership.
   */
  setSuccessor(now: number, address: Uint8Array | undefined): void {
    this.#endLookup()
    this.#heldToken = undefined
    this.successor = address
    if (address !== undefined && this.state === 'up') this.#startLookup(now)
  }

  /** The node has formed a ring of its own. */
  alone(): void {
    this.#lookupProblem = undefined
  }

  /** Sends to the successor. Until the lookup completes, the latest token is kept, and ring tests are dropped. */
  send(buf: Uint8Array, off: number, len: number): void {
    if (this.#lookup === 'answered') {
      this.#actions.sendToSuccessor(buf, off, len)
      return
    }
    const kind = ringPacketKind(buf, off, len)
    if (kind !== 'test' && kind !== 'activate') this.#heldToken = Uint8Array.from(buf.subarray(off, off + len))
  }

  event(now: number, event: CmEvent): void {
    if (event.kind === 'DEVICE_REMOVAL') this.fail(now, 'the RDMA device was removed')
    else if (event.kind === 'ADDR_CHANGE') this.fail(now, 'the address has moved to another device')
    else if (event.source === 'group') this.#groupEvent(now, event)
    // UNREACHABLE can follow an answer while the path still works.
    else if (event.source === 'lookup' && this.#lookup === 'pending') this.#lookupEvent(now, event)
  }

  #open(now: number): void {
    this.#isOpen = true
    this.#dueAt = now + IBA_ANSWER_MS
    const problem = this.#actions.call('open') ?? this.#actions.call('resolveGroup')
    if (problem !== undefined) this.fail(now, problem)
  }

  #join(now: number): void {
    this.#rejoinAt = this.#actions.call('joinGroup') === undefined ? NEVER : now + IBA_REJOIN_MS
  }

  #groupEvent(now: number, { kind, status }: CmEvent): void {
    switch (kind) {
      case 'ADDR_RESOLVED':
        this.#join(now)
        break
      case 'ADDR_ERROR':
        this.fail(now, `cannot resolve the multicast group (status ${status})`)
        break
      case 'MULTICAST_ERROR':
        if (this.#dueAt === NEVER)
          this.#actions.log('warning', `Rejoining the multicast group on ${this.#address} (status ${status})`)
        this.#actions.call('leaveGroup')
        this.#rejoinAt = now + IBA_REJOIN_MS
        this.#dueAt = Math.min(this.#dueAt, now + IBA_ANSWER_MS)
        break
      case 'MULTICAST_JOIN':
        this.#dueAt = NEVER
        if (this.state !== 'up') this.#enterUp(now)
    }
  }

  #enterUp(now: number): void {
    const change = this.state === 'starting' ? 'started' : 'reopened'
    this.state = 'up'
    this.#upAt = now
    this.problem = undefined
    this.#actions.log('notice', `The network interface [${this.#address}] is now up.`)
    this.#actions.report(now, change)
  }

  #startLookup(now: number): void {
    this.#lookup = 'pending'
    this.#lookupAt = now + IBA_ANSWER_MS
    this.#lookupStep(now, 'startLookup')
  }

  #lookupStep(now: number, call: IbaCall): void {
    const problem = this.#actions.call(call)
    if (problem !== undefined) this.#lookupFailed(now, problem)
  }

  #lookupEvent(now: number, { kind, status }: CmEvent): void {
    if (kind === 'ADDR_RESOLVED') this.#lookupStep(now, 'resolveRoute')
    else if (kind === 'ROUTE_RESOLVED') this.#lookupStep(now, 'connect')
    else if (kind !== 'ESTABLISHED') this.#lookupFailed(now, `${kind}, status ${status}`)
    else {
      this.#lookup = 'answered'
      this.#lookupAt = NEVER
      this.#lookupProblem = undefined
      if (this.#heldToken !== undefined) this.send(this.#heldToken, 0, this.#heldToken.length)
    }
  }

  /** The lookup is repeated, because the other ring may keep this membership alive. */
  #lookupFailed(now: number, reason: string): void {
    const problem = `cannot send tokens to ${this.successor?.join('.')}: check the network, and that mcastport is the same on all nodes`
    if (problem !== this.#lookupProblem)
      this.#actions.log('warning', `Interface ${this.#address} ${problem} (${reason})`)
    this.#lookupProblem = problem
    this.#endLookup()
    this.#lookupAt = now + this.#downcheckMs
  }

  #endLookup(): void {
    if (this.#lookup !== 'none') this.#actions.call('endLookup')
    this.#lookup = 'none'
    this.#lookupAt = NEVER
  }
}
