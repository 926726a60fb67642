// Decides whether the node may shut down: one program requests it, and the programs that follow shutdowns vote (spec:
// services 6.3). In: requests, votes, new and closed connections, time. Out: questions, one response, the decision.
// Must not know: how a node shuts down.
//
// Unlike in the C daemon, a connection has one vote: its second reply replaces the first.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { ShutdownFlag } from '../../../base/wire/cfg-ipc.js'
import type { CfgProgram } from './types.js'

interface Negotiation {
  readonly requester: CfgProgram
  readonly flags: number
  /** The programs that were asked. One that has disconnected counts as agreeing. */
  readonly votes: Map<CfgProgram, Vote>
  /** Votes of programs that were not asked. */
  readonly others: Map<CfgProgram, Vote>
  /** Undefined until the clock has been looked at for the first time. */
  deadline: number | undefined
}

type Vote = 'yes' | 'no' | 'missing'

export interface ShutdownOptions {
  /** How long votes may take, in ms. */
  readonly timeoutMs: () => number
  /** The node must shut down cleanly. The requester has its response. */
  readonly agreed: () => void
}

export class ShutdownNegotiation {
  readonly #options: ShutdownOptions
  /** Newest first, the order in which they are asked. */
  #trackers: CfgProgram[] = []
  #current: Negotiation | undefined

  constructor(options: ShutdownOptions) {
    this.#options = options
  }

  get inProgress(): boolean {
    return this.#current !== undefined
  }

  /** The requester is answered at once, or when the votes are in. */
  request(requester: CfgProgram, flags: number): void {
    if (flags === ShutdownFlag.immediate) {
      this.#agree(requester)
      return
    }
    if (flags !== ShutdownFlag.request && flags !== ShutdownFlag.regardless) {
      requester.shutdownDecided(CsError.INVALID_PARAM)
      return
    }
    if (this.#current !== undefined) {
      requester.shutdownDecided(CsError.EXIST)
      return
    }
    const asked = this.#trackers.filter(tracker => tracker !== requester)
    if (asked.length === 0) {
      this.#agree(requester)
      return
    }
    const votes = new Map(asked.map(tracker => [tracker, 'missing' as Vote]))
    this.#current = { requester, flags, votes, others: new Map(), deadline: undefined }
    for (const tracker of asked) tracker.testShutdown(flags)
  }

  /** ACCESS when nothing has been asked. */
  reply(program: CfgProgram, yes: boolean): CsErrorCode {
    const current = this.#current
    if (current === undefined) return CsError.ACCESS
    const votes = current.votes.has(program) ? current.votes : current.others
    votes.set(program, yes ? 'yes' : 'no')
    this.#count(current)
    return CsError.OK
  }

  track(program: CfgProgram): void {
    if (this.#trackers.includes(program)) return
    this.#trackers = [program, ...this.#trackers]
    const current = this.#current
    if (current === undefined || current.requester === program) return
    current.votes.set(program, 'missing')
    program.testShutdown(current.flags)
  }

  untrack(program: CfgProgram): void {
    if (!this.#trackers.includes(program)) return
    this.#trackers = this.#trackers.filter(tracker => tracker !== program)
    const current = this.#current
    if (current === undefined || !current.votes.has(program)) return
    current.votes.set(program, 'yes')
    this.#count(current)
  }

  disconnected(program: CfgProgram): void {
    if (this.#current?.requester === program) this.#current = undefined
    this.untrack(program)
    this.#current?.others.delete(program)
  }

  /** The node shuts down for another reason, so a pending request has succeeded. */
  end(): void {
    const current = this.#current
    this.#current = undefined
    current?.requester.shutdownDecided(CsError.OK)
  }

  /** In the past while the clock has to be looked at first, Infinity when nobody is waited for. */
  nextDeadline(): number {
    if (this.#current === undefined) return Number.POSITIVE_INFINITY
    return this.#current.deadline ?? Number.NEGATIVE_INFINITY
  }

  expire(now: number): void {
    const current = this.#current
    if (current === undefined) return
    current.deadline ??= now + this.#options.timeoutMs()
    if (now < current.deadline) return
    for (const [program, vote] of current.votes) if (vote === 'missing') current.votes.set(program, 'no')
    this.#count(current)
  }

  /** Decides when the number of votes reaches the number of programs that were asked. */
  #count(current: Negotiation): void {
    const votes = [...current.votes.values(), ...current.others.values()]
    const given = votes.filter(vote => vote !== 'missing').length
    if (given < current.votes.size) return
    const refused = votes.includes('no')
    this.#current = undefined
    if (!refused || current.flags === ShutdownFlag.regardless) this.#agree(current.requester)
    else current.requester.shutdownDecided(CsError.BUSY)
  }

  #agree(requester: CfgProgram): void {
    requester.shutdownDecided(CsError.OK)
    this.#options.agreed()
  }
}
