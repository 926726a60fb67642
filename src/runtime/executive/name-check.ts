// Keeps a named node from processing the ring traffic of another cluster. In: the addresses of the peers, the sources
// of ring packets, and name datagrams. Out: whether to process a packet, and name datagrams. It runs on the ring's
// thread, so a blocked event loop neither hides a node's name nor keeps a peer out (replication/node-list.md).
//
//   0            8           15         16                32
//   | SIDE_MAGIC | "CLUSTER" | is reply | digest of the name | HMAC of these with the ring key, 16 bytes |

import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { SIDE_MAGIC } from '../../base/wire/side-datagram.js'

const PREFIX = Buffer.concat([SIDE_MAGIC, Buffer.from('CLUSTER')])
const DIGEST_BYTES = 16
const SIGNED_BYTES = PREFIX.length + 1 + DIGEST_BYTES
/** The shortest interval between two questions to one address. */
const ASK_MS = 100
/**
 * A peer is taken to be a daemon if it sends ring traffic for this long, and ignores this many rounds of questions.
 * Each round follows one of its packets, so a pause of either node does not count.
 */
export const DAEMON_MS = 500
const DAEMON_QUESTIONS = 4
/** The copies of each question after the first. With 20 % loss, all 13 fail by a chance of 1 in 500 000. */
const COPIES = 4
/** A peer that has answered in any way is not taken to be a daemon for this long. */
export const ANSWER_MS = 10_000

export interface NameSetup {
  /** Empty for a node without a name, which only answers. */
  readonly clusterName: string
  readonly port: number
  /** The ring key and the next one, if there are any. */
  readonly keys: readonly Uint8Array[]
}

export interface NameCheckOutput {
  send(address: string, port: number, bytes: Uint8Array): void
  /** A peer has ignored a question. If it runs release 0.5.0, only its main thread can answer. */
  unanswered(): void
  /** A peer has been admitted. */
  admitted(): void
}

interface Peer {
  standing: 'held' | 'admitted' | 'daemon'
  answeredAt: number
  /** The questions since its last answer. */
  questions: number
  firstAskedAt: number
  askedAt: number
}

const LONG_AGO = Number.NEGATIVE_INFINITY
const UNKNOWN: Peer = { standing: 'held', answeredAt: LONG_AGO, questions: 0, firstAskedAt: 0, askedAt: LONG_AGO }

export class NameCheck {
  /** False while every peer may belong to another cluster, so that no ring traffic should be sent. */
  hasAdmitted: boolean
  readonly #setup: NameSetup
  readonly #output: NameCheckOutput
  readonly #digest: Buffer
  #peers = new Map<string, Peer>()

  constructor(setup: NameSetup, output: NameCheckOutput) {
    this.#setup = setup
    this.#output = output
    this.#digest = digestOf(setup.clusterName)
    this.hasAdmitted = setup.clusterName === ''
  }

  /** The numeric addresses of the other nodes. A new one is held. */
  setAddresses(addresses: readonly string[]): void {
    if (this.#setup.clusterName === '') return
    this.#peers = new Map(addresses.map(address => [address, this.#peers.get(address) ?? { ...UNKNOWN }]))
  }

  /** The node at this address has left the ring, so another process may take its place. */
  left(address: string): void {
    const peer = this.#peers.get(address)
    if (peer?.standing !== 'admitted') return
    Object.assign(peer, UNKNOWN)
    // A node that only had a short pause is admitted again before its next join.
    this.#send(address, this.#setup.port, false)
  }

  /** Whether to process a ring packet. The transport decides about sources that are not listed. */
  admits(now: number, from: string): boolean {
    const peer = this.#peers.get(from)
    if (peer?.standing === 'held') return this.#ask(now, from, peer)
    if (!this.hasAdmitted) this.#open()
    return true
  }

  /** The peer at this address is a node from a description. With `isAdmitted`, it belongs to this cluster. */
  answered(now: number, address: string, isAdmitted: boolean): void {
    const peer = this.#peers.get(address)
    if (peer === undefined) return
    peer.answeredAt = now
    peer.questions = 0
    if (peer.standing === 'daemon') peer.standing = 'held'
    if (!isAdmitted) return
    peer.standing = 'admitted'
    this.#open()
  }

  /** Returns false for any other side datagram. */
  receive(now: number, bytes: Uint8Array, address: string, port: number): boolean {
    if (bytes.length !== SIGNED_BYTES + DIGEST_BYTES || !PREFIX.equals(bytes.subarray(0, PREFIX.length))) return false
    const signed = bytes.subarray(0, SIGNED_BYTES)
    if (!this.#signatures(signed).some(own => timingSafeEqual(own, bytes.subarray(SIGNED_BYTES)))) return true
    if (bytes[PREFIX.length] === 0) this.#send(address, port, true)
    const digest = signed.subarray(-DIGEST_BYTES)
    const isSame = this.#digest.equals(digest)
    const peer = this.#peers.get(address)
    // The main thread decides about a node without a name, because that depends on its disk.
    if (peer !== undefined && !isSame && !NO_NAME.equals(digest)) peer.standing = 'held'
    this.answered(now, address, isSame)
    return true
  }

  /** Returns true if the peer has turned out to be a daemon. */
  #ask(now: number, address: string, peer: Peer): boolean {
    if (now - peer.askedAt < ASK_MS) return false
    const isSilent = ({ answeredAt }: Peer): boolean => now - answeredAt >= ANSWER_MS
    if (peer.questions >= DAEMON_QUESTIONS && now - peer.firstAskedAt >= DAEMON_MS && isSilent(peer)) {
      // Only the representative of a ring of daemons has sent so far. Holding its members would stall that ring.
      for (const each of this.#peers.values()) if (each.standing === 'held' && isSilent(each)) each.standing = 'daemon'
      this.#open()
      return true
    }
    if (peer.questions === 0) peer.firstAskedAt = now
    else this.#output.unanswered()
    for (let i = peer.questions === 0 ? 1 : COPIES; i > 0; i--) this.#send(address, this.#setup.port, false)
    peer.questions++
    peer.askedAt = now
    return false
  }

  #open(): void {
    this.hasAdmitted = true
    this.#output.admitted()
  }

  #send(address: string, port: number, isReply: boolean): void {
    const signed = Buffer.concat([PREFIX, Uint8Array.of(Number(isReply)), this.#digest])
    for (const signature of this.#signatures(signed))
      this.#output.send(address, port, Buffer.concat([signed, signature]))
  }

  #signatures(signed: Uint8Array): readonly Buffer[] {
    const { keys } = this.#setup
    const sign = (key: Uint8Array | string): Buffer => createHmac('sha256', key).update(signed).digest()
    return (keys.length > 0 ? keys : ['']).map(key => sign(key).subarray(0, DIGEST_BYTES))
  }
}

function digestOf(clusterName: string): Buffer {
  return createHash('sha256').update(clusterName).digest().subarray(0, DIGEST_BYTES)
}

const NO_NAME = digestOf('')
