// Decides whether the node may shut down: one client requests it, and the clients that track shutdowns vote (spec:
// services 6.3). In: requests, votes, connection changes and the time. Out: vote requests, one response and the
// decision. It does not perform the shutdown.
//
// Unlike in the C daemon, each connection has one vote: a second reply replaces the first.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { ShutdownFlag } from '../../../base/wire/cfg-ipc.js'
import type { CfgProgram } from './types.js'

interface Negotiation {
  readonly requester: CfgProgram
  readonly flags: number
  /** The votes of the clients that were asked. A client that disconnects counts as agreeing. */
  readonly votes: Map<CfgProgram, Vote>
  /** Votes on the shutdown from clients that were not asked to vote. */
  readonly others: Map<CfgProgram, Vote>
  /** The voting deadline, which is undefined until the first call to `expire`. */
  deadline: number | undefined
}

type Vote = 'yes' | 'no' | 'missing'

export interface ShutdownOptions {
  /** Returns the voting timeout, in ms. */
  readonly timeoutMs: () => number
  /** Called when the node must shut down cleanly, after the requester has received its response. */
  readonly agreed: () => void
}

export class ShutdownNegotiation {
  readonly #options: ShutdownOptions
  /** The clients that track shutdowns, newest first, which is the order in which they are asked. */
  #trackers: CfgProgram[] = []
  #current: Negotiation | undefined

  constructor(options: ShutdownOptions) {
    this.#options = options
  }

  /** Handles a shutdown request. The requester gets its response immediately or when voting is complete. */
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

  /** Records a client's vote. Returns ACCESS if no vote is in progress. */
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

  /** Called when the node shuts down for another reason. A pending request then succeeds. */
  end(): void {
    const current = this.#current
    this.#current = undefined
    current?.requester.shutdownDecided(CsError.OK)
  }

  /** Returns the voting deadline: a past time if it has not been set yet, or Infinity if no vote is in progress. */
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

  /** Decides once the number of votes reaches the number of clients that were asked. */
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
