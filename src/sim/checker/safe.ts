// Checks D8 - D10 and S7, the guarantees of safe delivery. Input: the sequence number up to which each process reports
// messages as safe. It is compared with what the members had received when they last forwarded the token
// (TokenChecker) or sent an acknowledgement (FastPathChecker), and with what they have delivered. Output: violations in
// the model.

import { seqLess } from '../../engine/totem/sequence.js'
import type { Process, ProcessOnRing, RingRecord, TraceModel } from './model.js'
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
  readonly #acknowledged: (view: ProcessOnRing) => number
  /** The prefix that each process has reported as safe, by process index. */
  readonly #lines: (Line | undefined)[] = []

  /** `acknowledged` returns the number of messages that a process has directly acknowledged on a ring. */
  constructor(model: TraceModel, tokens: TokenChecker, acknowledged: (view: ProcessOnRing) => number = () => 0) {
    this.#acknowledged = acknowledged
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
    const count = this.countOf(process)
    if (count === ring.senders.length) return
    this.#fail('S7', process, ring, `of ${ring.senders.length} messages, ${count} were reported as safe`)
  }

  /** The number of messages of its installed ring that the process has reported as safe. */
  countOf(process: Process): number {
    const line = this.#lines[process.index]
    return line !== undefined && line.ring === process.view?.ring ? line.count : 0
  }

  #checkMember(process: Process, ring: RingRecord, member: Process, seq: number, index: number): void {
    const received = this.#tokens.receivedUpTo(member, ring)
    const view = member.views.get(ring)!
    // The reporting process needs no message to know what it has delivered itself.
    const isShown = index < (member === process ? view.prefix : this.#acknowledged(view))
    if (received !== undefined && seqLess(received, seq) && !isShown) {
      this.#fail('D8', process, ring, `calls message ${seq} safe, ${member.nodeId} has them up to ${received}`)
    }
    // A member delivers the messages it has received by the end of its token visit.
    if (member.alive && view.prefix <= index) {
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
