// Checks F1 - F5, the rules of the fast path. Input: token visits, the packets that each process sends, the messages
// that it numbers, and its rounds. Output: violations in the model. Must not depend on the state of the fast path in
// the nodes, or on the flags of the token.

import type { MergeDetect, OrfToken } from '../../base/wire/generation.js'
import { LIGHT_FRAMES_MAX } from '../../engine/totem/ordering/fast-path/load.js'
import { seqNext } from '../../engine/totem/sequence.js'
import type { TotemState } from '../../engine/totem/types.js'
import type { Process, ProcessOnRing, TraceModel } from './model.js'

/** Allows for the rounding of a host's clock, and for its delay of a timer that is already due. */
const TIMER_SLACK_MS = 0.1

/** The activity of one process on its installed ring. Steps are those of the checker's logical clock. */
class Member {
  isOperational = true
  /** The last step at which the process, while operational, answered another member or passed the token on. */
  presentAt = 0
  /** The number of the ring's messages that it has acknowledged on the wire. */
  acknowledged = 0
  /** The step at which each incomplete round started, by id. */
  readonly rounds = new Map<number, number>()
  /** The first number of each loan that was sent to the process since its last visit, and that it has not used. */
  readonly loans = new Set<number>()
  /** True if a round has completed since the process last numbered messages with the token that it holds. */
  hasRound = false
  /** The frames that it may still number with the current loan. */
  framesLeft = 0
  /** The token that has not left since the last visit, and when it must. */
  held: { readonly tokenSeq: number; dueMs: number } | undefined
}

type Rotating = Pick<OrfToken, 'tokenSeq' | 'aru' | 'aruAddr' | 'fcc' | 'backlog'>

export class FastPathChecker {
  readonly #model: TraceModel
  readonly #members = new Map<ProcessOnRing, Member>()
  /** The processes that are within a token visit. */
  readonly #visited = new Set<Process>()
  /** By ring id: the token at the end of its last visit. */
  readonly #tokens = new Map<string, Rotating>()
  #step = 0

  constructor(model: TraceModel) {
    this.#model = model
  }

  isVisited(process: Process): boolean {
    return this.#visited.has(process)
  }

  /** The number of messages on `view` for which the process has sent an acknowledgement or a notice. */
  acknowledgedOn(view: ProcessOnRing): number {
    return this.#members.get(view)?.acknowledged ?? 0
  }

  entered(process: Process, state: TotemState): void {
    if (state === 'operational') return
    this.checkHold(process)
    this.#visited.delete(process)
    const member = this.#memberOf(process)
    if (member === undefined) return
    member.isOperational = false
    member.held = undefined
  }

  // ---- F3, F4: the rotation ----

  accepted(process: Process, token: OrfToken): void {
    this.#visited.add(process)
    this.#memberOf(process)?.loans.clear()
    const left = this.#tokens.get(keyOf(token))
    if (left === undefined) return
    for (const field of ['tokenSeq', 'aru', 'aruAddr', 'fcc', 'backlog'] as const) {
      if (token[field] === left[field]) continue
      this.#fail('F3', process, `got a token with ${field} ${token[field]}; the last visit left ${left[field]}`)
    }
  }

  /** A visit ends. As the representative, the process may hold the token for `holdMs`. */
  passed(process: Process, token: OrfToken, holdMs: number): void {
    const { tokenSeq, aru, aruAddr, fcc, backlog } = token
    this.#visited.delete(process)
    this.#tokens.set(keyOf(token), { tokenSeq, aru, aruAddr, fcc, backlog })
    const member = this.#memberOf(process)
    if (!member?.isOperational || process.view!.ring.members.length < 2) return
    member.presentAt = ++this.#step
    member.held = { tokenSeq, dueMs: this.#model.now + (isRepresentative(process) ? holdMs : 0) }
  }

  /** Call this whenever the process sends a packet. */
  checkHold(process: Process): void {
    const member = this.#memberOf(process)
    const lateMs = this.#model.now - (member?.held?.dueMs ?? Number.POSITIVE_INFINITY)
    if (lateMs > TIMER_SLACK_MS) this.#fail('F4', process, `has kept the token ${lateMs.toFixed(1)} ms too long`)
  }

  paused(process: Process): void {
    const held = this.#memberOf(process)?.held
    if (held !== undefined) held.dueMs = Number.POSITIVE_INFINITY
  }

  tokenLeft(process: Process, tokenSeq: number): void {
    const member = this.#memberOf(process)
    if (member?.held?.tokenSeq === tokenSeq) member.held = undefined
  }

  released(process: Process): void {
    if (!this.#visited.has(process)) this.#fail('F3', process, 'freed messages outside a visit')
  }

  // ---- F1: acknowledgements ----

  /** The process sends an acknowledgement or a safe notice. */
  acknowledges(process: Process, { ring, values }: MergeDetect): void {
    const { view } = process
    const member = this.#memberOf(process)
    const seq = values![0]!
    if (view === null || !member?.isOperational || ring.seq !== view.ring.seq || ring.rep !== view.ring.nodeId) {
      this.#fail('F1', process, `acknowledges ${seq} of a ring in which it is not operational`)
      return
    }
    const count = view.ring.indexOf(seqNext(seq))
    if (count > view.prefix) this.#fail('F1', process, `acknowledges ${seq}, which it has not delivered`)
    member.acknowledged = Math.max(member.acknowledged, count)
    member.presentAt = ++this.#step
  }

  // ---- F2: loans ----

  /** The process sends a loan of the numbers after `seq`. */
  lends(process: Process, toNodeId: number, seq: number): void {
    const { view } = process
    if (view === null || !isRepresentative(process) || this.#memberOf(process)?.held === undefined) {
      this.#fail('F2', process, 'lends a token that it does not hold')
      return
    }
    const borrower = view.ring.installerOf(toNodeId)?.views.get(view.ring)
    if (borrower !== undefined) this.#memberOn(borrower).loans.add(seqNext(seq))
  }

  /**
   * The process is about to number the messages after `seq` outside a visit. `hasInput` is true if it has read another
   * node's datagram at this very time.
   */
  borrows(process: Process, seq: number, hasInput: boolean): void {
    const member = this.#memberOf(process)
    if (member === undefined) return
    const isAllowed = isRepresentative(process)
      ? member.hasRound && member.held !== undefined
      : member.loans.delete(seqNext(seq))
    member.hasRound = false
    member.framesLeft = isAllowed && hasInput && member.isOperational ? LIGHT_FRAMES_MAX : 0
  }

  numbered(process: Process, seq: number): void {
    const member = this.#memberOf(process)
    if (member === undefined) return
    if (this.#visited.has(process)) member.framesLeft = 0
    else if (--member.framesLeft < 0) this.#fail('F2', process, `numbers ${seq} without a visit or a fresh loan`)
  }

  // ---- F5: rounds ----

  roundStarted(process: Process, id: number): void {
    this.#memberOf(process)?.rounds.set(id, ++this.#step)
  }

  roundCompleted(process: Process, id: number): void {
    const member = this.#memberOf(process)
    const startedAt = member?.rounds.get(id)
    if (member === undefined || startedAt === undefined) {
      this.#fail('F5', process, `completes round ${id}, which is not pending on this ring`)
      return
    }
    for (const earlier of member.rounds.keys()) if (earlier <= id) member.rounds.delete(earlier)
    member.hasRound = true
    const { ring } = process.view!
    for (const nodeId of ring.members) {
      const view = ring.installerOf(nodeId)?.views.get(ring)
      const isPresent =
        nodeId === process.nodeId ? member.isOperational : view && this.#memberOn(view).presentAt > startedAt
      if (!isPresent) this.#fail('F5', process, `completes round ${id}; ${nodeId} has not been in the ring since`)
    }
  }

  isRoundPending(process: Process, id: number): boolean {
    return this.#memberOf(process)?.rounds.has(id) ?? false
  }

  /** The number of incomplete rounds on the process's installed ring. */
  pendingRounds(process: Process): number {
    return this.#memberOf(process)?.rounds.size ?? 0
  }

  #memberOf({ view }: Process): Member | undefined {
    return view === null ? undefined : this.#memberOn(view)
  }

  #memberOn(view: ProcessOnRing): Member {
    let member = this.#members.get(view)
    if (member === undefined) {
      member = new Member()
      this.#members.set(view, member)
    }
    return member
  }

  #fail(property: string, process: Process, text: string): void {
    if (process.view === null) this.#model.fail(property, process, text)
    else this.#model.failOnRing(property, process, process.view.ring, text)
  }
}

export function isRepresentative({ nodeId, view }: Process): boolean {
  return view?.ring.nodeId === nodeId
}

function keyOf({ ring }: OrfToken): string {
  return `${ring.rep}.${ring.seq}`
}
