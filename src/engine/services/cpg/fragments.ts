// Delivers the fragments of large messages (spec: services 2.10). A message takes its place in the total order with its
// last fragment, so a process that has joined by then must get all of it. Every node therefore keeps the fragments of
// unfinished messages, and replays them to such a process. In: fragments, joins and leaves in total order. Out:
// fragments for local listeners, and a warning if one misses a message.

import type { LogSink } from '../../../base/log-types.js'
import type { CpgMulticast } from '../../../base/wire/cpg.js'
import { readText } from '../../../base/wire/text.js'
import type { LocalGroup, LocalRecord as Sender } from './addresses.js'
import type { LocalConnection } from './connection.js'
import { CpgPartial, type CpgPartialType } from './types.js'

/** The bound for all senders together. The largest message of the Node.js library fits. */
const KEPT_BYTES_MAX = 257 << 20
/** Charged for each fragment, so that empty ones are bounded too. */
export const FRAGMENT_OVERHEAD_BYTES = 256
/** A faulty sender of last fragments must not flood the log. */
const WARNINGS_PER_RING = 100

interface Unfinished {
  /** The connections that have joined since the first fragment. */
  readonly joiners: WeakSet<LocalConnection>
  /** The nodes that have joined the ring since then, and so lack the message. */
  readonly lateJoiners: Set<number>
  /** Undefined once they were dropped for lack of room. */
  fragments: Uint8Array[] | undefined
  bytes: number
}

export class FragmentDelivery {
  readonly #log: LogSink
  readonly #maxBytes: number
  /** Ordered by their latest fragment, so abandoned messages come first. */
  readonly #unfinished = new Map<Sender, Unfinished>()
  #bytes = 0
  #warnings = 0

  constructor(log: LogSink, maxBytes: number = KEPT_BYTES_MAX) {
    this.#log = log
    this.#maxBytes = maxBytes
  }

  joined(connection: LocalConnection): void {
    for (const { joiners } of this.#unfinished.values()) joiners.add(connection)
  }

  /** These nodes lack the unfinished message of `sender`, or all unfinished messages. */
  nodesJoined(nodeIds: readonly number[], sender?: Sender): void {
    if (nodeIds.length === 0) return
    for (const [from, { lateJoiners }] of this.#unfinished) {
      if (sender === undefined || from === sender) for (const nodeId of nodeIds) lateJoiners.add(nodeId)
    }
  }

  lateJoinersOf(sender: Sender): readonly number[] {
    return [...(this.#unfinished.get(sender)?.lateJoiners ?? [])]
  }

  forget(sender: Sender): void {
    this.#bytes -= this.#unfinished.get(sender)?.bytes ?? 0
    this.#unfinished.delete(sender)
  }

  ringChanged(): void {
    this.#warnings = 0
  }

  /** `sender` is undefined for a process that is not a member. Nothing is kept for it, since it will never leave. */
  deliver(group: LocalGroup, nodeId: number, sender: Sender | undefined, header: CpgMulticast, buf: Uint8Array): void {
    const { pid, totalLength, dataOff, dataLength } = header
    const type = header.part as CpgPartialType
    const message = sender && this.#record(sender, type, totalLength, buf.subarray(dataOff, dataOff + dataLength))
    for (const connection of group.listeners) {
      if (connection.state === 'closed') continue
      const { listener } = connection
      if (message?.joiners.has(connection)) {
        // A join usually makes the sender start again, so the replay waits until the message is complete.
        if (type !== CpgPartial.LAST) continue
        if (message.fragments === undefined) this.#warn(connection, sender!, 'there was no room to keep its fragments')
        for (const [index, kept] of (message.fragments ?? []).entries()) {
          const keptType = index === 0 ? CpgPartial.FIRST : CpgPartial.CONTINUED
          listener.deliverPartial(nodeId, pid, keptType, totalLength, kept, 0, kept.length)
        }
      } else if (sender !== undefined && message === undefined && type === CpgPartial.LAST) {
        this.#warn(connection, sender, 'it started before the sender and this node were in the same ring')
      }
      listener.deliverPartial(nodeId, pid, type, totalLength, buf, dataOff, dataLength)
    }
  }

  /** Returns the message of a fragment, or undefined if this node has not seen its start. */
  #record(sender: Sender, type: CpgPartialType, total: number, data: Uint8Array): Unfinished | undefined {
    const message: Unfinished | undefined =
      type === CpgPartial.FIRST
        ? {
            joiners: new WeakSet(),
            lateJoiners: new Set(),
            fragments: total > this.#maxBytes ? undefined : [],
            bytes: 0,
          }
        : this.#unfinished.get(sender)
    this.forget(sender)
    if (message === undefined || type === CpgPartial.LAST) return message
    if (message.fragments !== undefined) {
      message.fragments.push(new Uint8Array(data))
      message.bytes += data.length + FRAGMENT_OVERHEAD_BYTES
    }
    this.#unfinished.set(sender, message)
    this.#bytes += message.bytes
    for (const oldest of this.#unfinished.values()) {
      if (this.#bytes <= this.#maxBytes) break
      this.#bytes -= oldest.bytes
      oldest.bytes = 0
      oldest.fragments = undefined
    }
    return message
  }

  #warn(receiver: LocalConnection, { group, nodeId, pid }: Sender, reason: string): void {
    if (++this.#warnings > WARNINGS_PER_RING) return
    const facts = `group=${readText(group.name, 0, group.name.length)} sender=${nodeId}/${pid}`
    this.#log('warning', 'CPG', `Process ${receiver.pid} missed a fragmented message: ${reason}. ${facts}`)
  }
}
