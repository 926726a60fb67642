// D8 - D10 and S7: what "safe" promises. In: how far each process says that every member has the messages. Judged by
// what the members had when the token last left them (TokenChecker), and by what they have delivered. Out: violations
// in the model.

import { seqLess } from '../../engine/totem/sequence.js'
import type { Process, RingRecord, TraceModel } from './model.js'
import type { TokenChecker } from './token.js'

/** The safe messages of one process on one ring. */
interface Line {
  readonly ring: RingRecord
  /** Packets with a lower index are safe. */
  count: number
}

export class SafeChecker {
  readonly #model: TraceModel
  readonly #tokens: TokenChecker
  /** By process index. */
  readonly #lines: (Line | undefined)[] = []

  constructor(model: TraceModel, tokens: TokenChecker) {
    this.#model = model
    this.#tokens = tokens
  }

  /** To the process, all messages up to `seq` of the ring that it has installed are safe. */
  reached(process: Process, seq: number): void {
    const ring = process.view?.ring
    if (ring === undefined) {
      this.#model.fail('D10', process, `calls message ${seq} safe before its first configuration`)
      return
    }
    const absent = ring.members.filter(member => ring.installerOf(member) === undefined)
    if (absent.length > 0) {
      this.#fail('D10', process, ring, `calls message ${seq} safe before ${absent.join(' ')} installed the ring`)
      return
    }
    // There is no message yet, so every member has all of them.
    if (ring.senders.length === 0) return
    const index = ring.indexOf(seq)
    if (index >= ring.senders.length) {
      this.#fail('D8', process, ring, `calls message ${seq} safe, which nobody has numbered`)
      return
    }
    for (const member of ring.installers) this.#checkMember(process, ring, member, seq, index)
    this.#note(process, ring, index + 1)
  }

  /** Nothing has been sent for a while, and programs wait to hear that the last message is safe. */
  checkAtRest(process: Process): void {
    const ring = process.view?.ring
    if (ring === undefined) return
    const line = this.#lines[process.index]
    const count = line?.ring === ring ? line.count : 0
    if (count === ring.senders.length) return
    this.#fail('S7', process, ring, `of ${ring.senders.length} messages it has heard that ${count} are safe`)
  }

  #checkMember(process: Process, ring: RingRecord, member: Process, seq: number, index: number): void {
    const received = this.#tokens.receivedUpTo(member, ring)
    if (received !== undefined && seqLess(received, seq)) {
      this.#fail('D8', process, ring, `calls message ${seq} safe, ${member.nodeId} has them up to ${received}`)
    }
    // What every member has received at its visit, it delivers at the end of that visit.
    if (member.alive && member.views.get(ring)!.prefix <= index) {
      this.#fail('D9', process, ring, `calls message ${seq} safe, which ${member.nodeId} has not delivered`)
    }
  }

  #note(process: Process, ring: RingRecord, count: number): void {
    const line = this.#lines[process.index]
    if (line?.ring === ring) line.count = count
    else this.#lines[process.index] = { ring, count }
  }

  #fail(property: string, process: Process, ring: RingRecord, text: string): void {
    this.#model.failOnRing(property, process, ring, text)
  }
}
