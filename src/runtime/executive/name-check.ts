// Keeps a named node from processing the ring traffic of another cluster. In: the addresses of the peers, the sources
// of ring packets, and name datagrams. Out: whether to process a packet, and name datagrams. It runs on the ring's
// thread, so a blocked event loop neither hides a node's name nor keeps a peer out (replication/node-list.md).
//
//   0            8           15         16                   32
//   | SIDE_MAGIC | "CLUSTER" | flags    | digest of the name | HMAC of these with the ring key, 16 bytes |

import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { SIDE_MAGIC } from '../../base/wire/side-datagram.js'

const PREFIX = Buffer.concat([SIDE_MAGIC, Buffer.from('CLUSTER')])
const IS_REPLY = 1
const HAS_DAEMONS = 2
const DIGEST_BYTES = 16
const SIGNED_BYTES = PREFIX.length + 1 + DIGEST_BYTES
/** The shortest interval between two questions to one address. */
const ASK_MS = 100
/**
 * A peer is taken to be a daemon if it sends ring traffic for this long, and ignores this many questions. Each
 * round of them follows one of its packets, so a pause of either node does not count.
 */
export const DAEMON_MS = 500
const QUESTIONS = 13
/** The copies of each question after the first. With 20 % loss, all 13 fail by a chance of 1 in 500 000. */
const COPIES = 4
/** A peer that has answered in any way is not taken to be a daemon for this long. */
export const ANSWER_MS = 10_000
/** A peer that was admitted this recently is not asked again, which would delay the ring at every start. */
const JUST_ADMITTED_MS = 500
/** The most sources that are remembered without being listed. Any host can send from many. */
export const UNLISTED_MAX = 256

export interface NameSetup {
  /** Empty for a node without a name, which only answers. */
  readonly clusterName: string
  readonly port: number
  /** The ring key and the next one, if there are any. */
  readonly keys: readonly Uint8Array[]
}

export interface NameCheckOutput {
  send(address: string, port: number, bytes: Uint8Array): void
  /** A question has not shown a peer's name. If it has none, or runs release 0.5.0, the main threads must decide. */
  unanswered(): void
  /** A peer has been admitted. */
  admitted(): void
}

interface Peer {
  standing: 'held' | 'admitted' | 'daemon'
  admittedAt: number
  answeredAt: number
  /** The questions since its last answer. */
  questions: number
  firstAskedAt: number
  askedAt: number
  /** The other ring from which it has sent a join since this node's ring formed. */
  otherRing: number | undefined
}

const LONG_AGO = Number.NEGATIVE_INFINITY
const UNKNOWN: Peer = {
  standing: 'held',
  admittedAt: LONG_AGO,
  answeredAt: LONG_AGO,
  questions: 0,
  firstAskedAt: 0,
  askedAt: LONG_AGO,
  otherRing: undefined,
}

export class NameCheck {
  /** False while every peer may belong to another cluster, so that no ring traffic should be sent. */
  hasAdmitted: boolean
  readonly #setup: NameSetup
  readonly #output: NameCheckOutput
  readonly #digest: Buffer
  #peers = new Map<string, Peer>()
  /** Other sources, oldest first. The transport passes their ring packets with `block_unlisted_ips: no`. */
  readonly #unlisted = new Map<string, Peer>()
  /** True once this node, or a peer with its name, has admitted a daemon. */
  #hasDaemons = false
  #askedAllAt = LONG_AGO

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
    for (const address of addresses) this.#unlisted.delete(address)
  }

  /** A ring has formed. Other processes may take the addresses of the nodes that have `left`. */
  ringChanged(left: readonly string[]): void {
    for (const peer of [...this.#peers.values(), ...this.#unlisted.values()]) peer.otherRing = undefined
    for (const address of left) {
      const peer = this.#peers.get(address)
      if (peer === undefined || peer.standing === 'held') continue
      const wasDaemon = peer.standing === 'daemon'
      Object.assign(peer, UNKNOWN)
      // A node that only had a short pause is admitted again before its next join.
      if (!wasDaemon) this.#send(address, this.#setup.port, false)
    }
  }

  /** Whether to process a ring packet. For a join from another ring, `otherRing` is the number of that ring. */
  admits(now: number, from: string, otherRing?: number): boolean {
    const peer = this.#find(from) ?? this.#addUnlisted(from)
    if (otherRing !== undefined && otherRing !== peer.otherRing) {
      peer.otherRing = otherRing
      // Node 3 is killed, and another process starts at its address before the ring has dropped it.
      if (peer.standing !== 'held' && now - peer.admittedAt >= JUST_ADMITTED_MS)
        Object.assign(peer, UNKNOWN, { otherRing })
    }
    return peer.standing !== 'held' || this.#ask(now, from, peer)
  }

  /** The peer at this address is a node from a description. With `isAdmitted`, it belongs to this cluster. */
  answered(now: number, address: string, isAdmitted: boolean): void {
    if (this.#setup.clusterName === '') return
    const peer = this.#find(address) ?? this.#addUnlisted(address)
    peer.answeredAt = now
    peer.questions = 0
    if (peer.standing === 'daemon') peer.standing = 'held'
    if (isAdmitted) this.#admit(now, peer, 'admitted')
  }

  /** Returns false for any other side datagram. */
  receive(now: number, bytes: Uint8Array, address: string, port: number): boolean {
    if (bytes.length !== SIGNED_BYTES + DIGEST_BYTES || !PREFIX.equals(bytes.subarray(0, PREFIX.length))) return false
    const signed = bytes.subarray(0, SIGNED_BYTES)
    if (!this.#signatures(signed).some(own => timingSafeEqual(own, bytes.subarray(SIGNED_BYTES)))) return true
    const flags = bytes[PREFIX.length]!
    if ((flags & IS_REPLY) === 0) this.#send(address, port, true)
    if (this.#setup.clusterName === '') return true
    const digest = signed.subarray(-DIGEST_BYTES)
    const isSame = this.#digest.equals(digest)
    const peer = this.#find(address) ?? this.#addUnlisted(address)
    if (!digestOf('').equals(digest)) peer.standing = 'held'
    // The main thread decides about a node without a name, because that depends on its disk.
    else if (peer.standing !== 'admitted' && peer.questions > 0) this.#output.unanswered()
    this.#hasDaemons ||= isSame && (flags & HAS_DAEMONS) !== 0
    this.answered(now, address, isSame)
    return true
  }

  #find(address: string): Peer | undefined {
    return this.#peers.get(address) ?? this.#unlisted.get(address)
  }

  #addUnlisted(address: string): Peer {
    if (this.#unlisted.size >= UNLISTED_MAX) {
      const all = [...this.#unlisted]
      this.#unlisted.delete((all.find(([, { standing }]) => standing === 'held') ?? all[0]!)[0])
    }
    const peer = { ...UNKNOWN }
    this.#unlisted.set(address, peer)
    return peer
  }

  /** Returns true if the peer has turned out to be a daemon. */
  #ask(now: number, address: string, peer: Peer): boolean {
    if (now - peer.askedAt < ASK_MS) return false
    const isSilent = ({ answeredAt }: Peer): boolean => now - answeredAt >= ANSWER_MS
    // A ring with daemons waits for each of them, so it gets all its questions in one round.
    const isHurried = this.#hasDaemons && isSilent(peer)
    const hasIgnoredAll = peer.questions >= QUESTIONS && (isHurried || now - peer.firstAskedAt >= DAEMON_MS)
    peer.askedAt = now
    if (hasIgnoredAll && isSilent(peer)) {
      // Daemons accept any name. A test node at the address of 2 hears the name of 1, and must not join daemon 3.
      const isContested = [...this.#peers.values()].some(each => each.standing === 'held' && !isSilent(each))
      if (isContested && !this.#hasDaemons) {
        this.#askAll(now, each => each.answeredAt > LONG_AGO)
        return false
      }
      this.#hasDaemons = true
      this.#admit(now, peer, 'daemon')
      return true
    }
    const copies = isHurried ? QUESTIONS : peer.questions === 0 ? 1 : COPIES
    if (peer.questions === 0) peer.firstAskedAt = now
    peer.questions += copies
    for (let i = 0; i < copies; i++) this.#send(address, this.#setup.port, false)
    // Only after a loss, or for a peer whose ring thread does not answer.
    if (copies > 1) this.#output.unanswered()
    if (copies > 1 && !this.#hasDaemons) this.#askAll(now, each => each !== peer)
    return false
  }

  /** Shows which names the listed nodes have, whether they send ring traffic or not. */
  #askAll(now: number, isWanted: (peer: Peer) => boolean): void {
    if (now - this.#askedAllAt < ASK_MS) return
    this.#askedAllAt = now
    for (const [address, peer] of this.#peers) {
      if (isWanted(peer)) for (let i = 0; i < COPIES; i++) this.#send(address, this.#setup.port, false)
    }
  }

  #admit(now: number, peer: Peer, standing: 'admitted' | 'daemon'): void {
    peer.standing = standing
    peer.admittedAt = now
    this.hasAdmitted = true
    this.#output.admitted()
  }

  #send(address: string, port: number, isReply: boolean): void {
    const flags = (isReply ? IS_REPLY : 0) | (this.#hasDaemons ? HAS_DAEMONS : 0)
    const signed = Buffer.concat([PREFIX, Uint8Array.of(flags), this.#digest])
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
