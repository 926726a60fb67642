// A group member's connection to an executive in this process, through ring buffers in shared memory. In: the mailbox.
// Out: events in their public form. Partial messages are reassembled here.

import type { CsErrorCode } from '../../base/cs-errors.js'
import { separateCopy } from '../../base/spare-bytes.js'
import { decodeAddresses, decodeNodeIds, EventKind } from '../../runtime/executive/mailbox.js'
import type { RingReader } from '../../runtime/ipc/ring-buffer.js'
import { Assembly } from '../core/assembly.js'
import { toMember, toMemberChange } from '../core/events.js'
import { assembledEvent, type ConnectionEvent, type MemberConnection } from '../core/member-connection.js'
import type { SendAnswer } from '../core/open-sends.js'
import type { MailboxClient } from './mailbox-client.js'

export class MemoryMemberConnection implements MemberConnection {
  readonly hasDirectReceipts = true
  readonly #onClose: () => void
  readonly #mailbox: MailboxClient
  readonly #assembly = new Assembly()
  /** The node ids of the last UNCERTAIN event. */
  #survivors: readonly number[] = []

  constructor(mailbox: MailboxClient, onClose: () => void) {
    this.#mailbox = mailbox
    this.#onClose = onClose
  }

  join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode> {
    return this.#mailbox.join(name, pid, flags)
  }

  leave(name: Uint8Array, pid: number): Promise<CsErrorCode> {
    return this.#mailbox.leave(name, pid)
  }

  mcast(bytes: Uint8Array, isQuiet?: boolean, placed?: () => void): Promise<CsErrorCode> {
    return this.#mailbox.mcast(bytes, isQuiet, placed)
  }

  together(act: () => void): void {
    this.#mailbox.together(act)
  }

  mcastSafely(bytes: Uint8Array): Promise<SendAnswer> {
    return this.#mailbox.mcastSafely(bytes)
  }

  deferReceipts(count: number): void {
    this.#mailbox.deferReceipts(count)
  }

  get ended(): boolean {
    return this.#mailbox.ended
  }

  service(): void {
    this.#mailbox.service()
  }

  refuse(failure: CsErrorCode): void {
    this.#mailbox.refuse(failure)
  }

  close(failure: CsErrorCode): void {
    this.#mailbox.close(failure)
    this.#onClose()
  }

  next(): ConnectionEvent | undefined {
    for (let record = this.#mailbox.peekEvent(); record !== undefined; record = this.#mailbox.peekEvent()) {
      const event = this.#convert(record)
      this.#mailbox.consumeEvent()
      if (event !== undefined) return event
    }
    return undefined
  }

  #convert(record: RingReader): ConnectionEvent | undefined {
    const { kind, a, b, c, buf, off, len } = record
    switch (kind) {
      case EventKind.DELIVER:
        return { type: 'message', nodeId: a, pid: b, data: separateCopy(buf, off, len) }
      case EventKind.PARTIAL_FIRST:
        this.#assembly.first(a, b, c, buf.slice(off, off + len))
        return undefined
      case EventKind.PARTIAL_CONTINUED:
      case EventKind.PARTIAL_LAST: {
        const data = this.#assembly.next(a, b, buf.slice(off, off + len), kind === EventKind.PARTIAL_LAST)
        return data === undefined ? undefined : assembledEvent(a, b, data)
      }
      case EventKind.MEMBERSHIP: {
        const left = decodeAddresses(buf, off, a, b).map(toMemberChange)
        for (const member of left) this.#assembly.drop(member.nodeId, member.pid)
        return {
          type: 'membership',
          members: decodeAddresses(buf, off, 0, a).map(toMember),
          left,
          joined: decodeAddresses(buf, off, a + b, c).map(toMemberChange),
        }
      }
      case EventKind.RING:
        return { type: 'ring', ring: { nodeId: a, seq: c * 0x1_0000_0000 + b }, members: decodeNodeIds(buf, off, len) }
      case EventKind.UNCERTAIN:
        this.#survivors = decodeNodeIds(buf, off, len)
        return { type: 'uncertain', nodes: this.#survivors, torn: false }
      case EventKind.TORN:
        return { type: 'uncertain', nodes: this.#survivors, torn: true }
      case EventKind.DISCONNECTED:
        return { type: 'end', reason: 'slow' }
      default:
        throw new Error(`unknown event ${kind}`)
    }
  }
}
