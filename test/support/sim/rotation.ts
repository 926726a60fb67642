// A ring of two nodes with scripted token visits, for testing the checkers of the token rules.

import { createOrfToken, createRingId, type OrfToken } from '../../../src/base/wire/generation.js'
import { Checker } from '../../../src/sim/checker/checker.js'
import type { Process } from '../../../src/sim/checker/model.js'
import { TokenChecker } from '../../../src/sim/checker/token.js'
import { SHORT_TIMERS } from '../../../src/sim/scenario.js'

export const RING = { nodeId: 1, seq: 8 }
const MEMBERS = [1, 2]

export class Rotation {
  readonly checker = new Checker()
  readonly tokens = new TokenChecker(this.checker.model, SHORT_TIMERS)
  readonly token: OrfToken = createOrfToken()
  readonly members: readonly Process[]

  constructor() {
    this.members = MEMBERS.map(nodeId => this.start(nodeId))
    this.token.ring.seq = RING.seq
    this.token.tokenSeq = 0
  }

  start(nodeId: number): Process {
    const index = this.checker.start(nodeId)
    const previous = { nodeId: 0, seq: 0 }
    const change = { left: [], joined: [], ring: RING, previous }
    this.checker.configured(index, { kind: 'transitional', members: [], ...change })
    this.checker.configured(index, { kind: 'regular', members: MEMBERS, ...change })
    return this.checker.model.processes[index]!
  }

  accept(process: Process, change: Partial<OrfToken> = {}): void {
    Object.assign(this.token, change)
    this.tokens.accepted(process, RING.nodeId, this.token)
  }

  send(process: Process, aru: number, high: number, change: Partial<OrfToken> = {}, multicasts = 0): void {
    Object.assign(this.token, { tokenSeq: this.token.tokenSeq + 1 }, change)
    this.tokens.sent(process, this.token, aru, high, multicasts)
  }

  /** A visit in which nothing is missing and nothing sent. */
  visit(process: Process, aru = this.token.seq): void {
    this.accept(process)
    this.send(process, aru, Math.max(aru, this.token.seq))
  }

  /** Numbers one message in a visit, which the sender delivers. */
  multicast(process: Process): number {
    this.accept(process)
    const seq = this.token.seq + 1
    this.checker.numbered(process.index, RING, seq, seq)
    this.tokens.numbered(process, seq)
    this.send(process, seq, seq, { seq }, 1)
    this.checker.delivered(process.index, RING, seq, process.nodeId, seq)
    return seq
  }

  request(seq: number, ringSeq = RING.seq): Partial<OrfToken> {
    const ring = createRingId()
    ring.rep = this.token.ring.rep
    ring.seq = ringSeq
    return { retransmitCount: 1, retransmitSeqs: Uint32Array.of(seq), retransmitRings: [ring] }
  }
}
