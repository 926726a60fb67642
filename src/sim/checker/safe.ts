// Checks D8 - D10 and S7, the guarantees of safe delivery. Input: the sequence number up to which each process reports
// messages as safe. It is compared with what the members had received when they last forwarded the token
// (TokenChecker), and with what they have delivered. Output: violations in the model.

import { seqLess } from '../../engine/totem/sequence.js'
import type { Process, RingRecord, TraceModel } from './model.js'
import type { TokenChecker } from './token.js'

/** The prefix of one ring's messages that one process has reported as safe (received by all members). */
interface Line {
  readonly ring: RingRecord
  /** Packets with a lower index are safe. */
  count: number
}

export class SafeChecker {
  readonly #model: TraceModel
  readonly #tokens: TokenChecker
  /** The prefix that each process has reported as safe, by process index. */
  readonly #lines: (Line | undefined)[] = []

  constructor(model: TraceModel, tokens: TokenChecker) {
    this.#model = model
    this.#tokens = tokens
  }

  /** Checks a report by `process` that all messages up to `seq` on its current ring are safe. */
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
    // On a ring without messages, any report of safe messages is trivially true.
    if (ring.senders.length === 0) return
    const index = ring.indexOf(seq)
    if (index >= ring.senders.length) {
      this.#fail('D8', process, ring, `calls message ${seq} safe, which no node has numbered`)
      return
    }
    for (const member of ring.installers) this.#checkMember(process, ring, member, seq, index)
    this.#note(process, ring, index + 1)
  }

  /** Checks that a process on an idle ring has reported the last message as safe, while clients wait for that. */
  checkAtRest(process: Process): void {
    const ring = process.view?.ring
    if (ring === undefined) return
    const line = this.#lines[process.index]
    const count = line?.ring === ring ? line.count : 0
    if (count === ring.senders.length) return
    this.#fail('S7', process, ring, `of ${ring.senders.length} messages, ${count} were reported as safe`)
  }

  #checkMember(process: Process, ring: RingRecord, member: Process, seq: number, index: number): void {
    const received = this.#tokens.receivedUpTo(member, ring)
    if (received !== undefined && seqLess(received, seq)) {
      this.#fail('D8', process, ring, `calls message ${seq} safe, ${member.nodeId} has them up to ${received}`)
    }
    // A member delivers the messages it has received by the end of its token visit.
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
