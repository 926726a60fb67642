// Clients that listen on honest nodes while one member puts forged messages into the total order. Whatever those
// messages contain, all listeners must receive the same events in the same order, and their nodes must agree on group
// membership. Input: the ring. Output: a description of any difference. Must not depend on what is forged.

import { CsError } from '../../base/cs-errors.js'
import { CpgIteration } from '../../engine/services/cpg/iteration.js'
import type { CpgConnection } from '../../engine/services/cpg/types.js'
import { hashBytes } from '../../runtime/recorder/payload-hash.js'
import type { Prng } from '../prng.js'
import type { FuzzRing } from './ring.js'

const RETRY_MS = 15
const SEND_GAP_MS = 20
const LONGEST_MESSAGE = 3000

interface Listener {
  readonly index: number
  readonly pid: number
  readonly connection: CpgConnection
  joined: boolean
  /** The listener logs events between the start marker and the end marker. */
  state: 'before' | 'logging' | 'after'
  /** A hash of all events that the listener has logged, and their count. */
  hash: number
  events: number
}

export class Replicas {
  readonly #ring: FuzzRing
  readonly #prng: Prng
  readonly #group: Uint8Array
  readonly #listeners: Listener[] = []
  readonly #bytes = new Uint8Array(LONGEST_MESSAGE)
  readonly #first: Uint8Array
  readonly #last: Uint8Array
  #sending = true

  /**
   * `hosts` are the indexes of the honest hosts. The group name must be new, because the markers are derived from it.
   */
  constructor(ring: FuzzRing, prng: Prng, group: string, firstPid: number, hosts: readonly number[]) {
    this.#ring = ring
    this.#prng = prng
    const encoder = new TextEncoder()
    this.#group = encoder.encode(group)
    this.#first = encoder.encode(`first of ${group}`)
    this.#last = encoder.encode(`last of ${group}`)
    for (const index of hosts) this.#listen(index, firstPid + index)
  }

  get group(): Uint8Array {
    return this.#group
  }

  get joined(): boolean {
    return this.#listeners.every(listener => listener.joined)
  }

  /** Sends the start marker, and keeps sending messages until `end` is called. */
  begin(): void {
    this.#sendSurely(this.#first)
    for (const listener of this.#listeners) this.#again(listener)
  }

  end(): void {
    this.#sending = false
    this.#sendSurely(this.#last)
  }

  get ended(): boolean {
    return this.#listeners.every(listener => listener.state === 'after')
  }

  /** Describes the first difference between listeners, or returns undefined if they agree. */
  difference(): string | undefined {
    const first = this.#listeners[0]!
    for (const listener of this.#listeners) {
      if (listener.events !== first.events || listener.hash !== first.hash) {
        return `the listener on ${this.#name(listener)} received ${listener.events} events, the one on ${this.#name(first)} ${first.events}${listener.events === first.events ? ' others' : ''}`
      }
      const members = this.#members(listener)
      if (members !== this.#members(first)) {
        return `${this.#name(listener)} and ${this.#name(first)} disagree on the members of groups`
      }
    }
    return undefined
  }

  close(): void {
    this.#sending = false
    for (const listener of this.#listeners) this.#as(listener, () => listener.connection.close())
    this.#listeners.length = 0
  }

  #name(listener: Listener): number {
    return this.#ring.hosts[listener.index]!.nodeId
  }

  #members(listener: Listener): string {
    const entries = this.#ring.node(listener.index).cpg.iterate(CpgIteration.ALL)
    // Sort the entries, because a process's groups are listed in the order in which the node learned of them.
    const texts = entries.map(({ group, nodeId, pid }) => `${nodeId}:${pid}:${group.join(',')}`)
    return texts.sort().join(' ')
  }

  #listen(index: number, pid: number): void {
    const note = (listener: Listener, ...numbers: number[]) => {
      if (listener.state !== 'logging') return
      for (const number of numbers) {
        listener.hash = Math.imul(listener.hash ^ number, 0x9e3779b1)
        listener.hash ^= listener.hash >>> 15
      }
      listener.events++
    }
    const connection = this.#ring.node(index).cpg.connect({
      deliver: (nodeId, sender, buf, off, len) => {
        if (listener.state === 'before' && is(buf, off, len, this.#first)) listener.state = 'logging'
        else if (listener.state === 'logging' && is(buf, off, len, this.#last)) listener.state = 'after'
        else note(listener, 1, nodeId, sender, hashBytes(buf, off, len))
      },
      deliverPartial: (nodeId, sender, type, total, buf, off, len) => {
        note(listener, 2, nodeId, sender, type, total, hashBytes(buf, off, len))
      },
      membershipChanged: change => {
        if (change.joined.some(joined => joined.pid === pid)) listener.joined = true
        const numbers = [3, change.members.length, change.left.length, change.joined.length]
        for (const list of [change.members, change.left, change.joined]) {
          for (const address of list) numbers.push(address.nodeId, address.pid, address.reason)
        }
        note(listener, ...numbers)
      },
      ringChanged: () => {},
    })
    const listener: Listener = { index, pid, connection, joined: false, state: 'before', hash: 0, events: 0 }
    this.#listeners.push(listener)
    this.#join(listener)
  }

  #join(listener: Listener): void {
    this.#retry(() => listener.connection.join(this.#group, listener.pid, 0), listener)
  }

  #sendSurely(bytes: Uint8Array): void {
    const first = this.#listeners[0]!
    this.#retry(() => first.connection.mcast(bytes, 0, bytes.length), first)
  }

  #retry(request: () => number, listener: Listener): void {
    let code = CsError.OK as number
    this.#as(listener, () => {
      code = request()
    })
    if (code === CsError.TRY_AGAIN) {
      this.#ring.queue.pushAction(this.#ring.now + RETRY_MS, () => this.#retry(request, listener))
    }
  }

  #again(listener: Listener): void {
    this.#ring.queue.pushAction(this.#ring.now + this.#prng.exponential(SEND_GAP_MS), () => {
      if (!this.#sending) return
      this.#as(listener, () => {
        listener.connection.mcast(this.#bytes, 0, this.#prng.int(LONGEST_MESSAGE))
      })
      this.#again(listener)
    })
  }

  #as(listener: Listener, action: () => void): void {
    const host = this.#ring.hosts[listener.index]!
    if (host.state !== 'running') return
    host.advance(this.#ring.now)
    action()
    host.touched()
  }
}

function is(buf: Uint8Array, off: number, len: number, other: Uint8Array): boolean {
  if (len !== other.length) return false
  for (let i = 0; i < len; i++) if (buf[off + i] !== other[i]) return false
  return true
}
