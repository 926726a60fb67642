// One peer: its links, the ones that carry data, and the packets that have arrived from it. In: links that come up and
// go down. Out: the paths for the next packet. Must not know: the format and contents of packets.

import type { LogSink } from '../../base/log-types.js'
import { Defragmenter, PACKETS_AT_ONCE } from './defragmenter.js'
import type { KnetLink } from './link.js'
import { isBehind, SequenceWindow } from './sequence-window.js'
import type { LinkMode } from './types.js'

/** Packets sent further apart than this do not overtake each other, even on different links. */
const OVERTAKING_US = 50_000

export class KnetHost {
  readonly nodeId: number
  /** In the order of their numbers. */
  links: readonly KnetLink[] = []
  reachable = false
  /** It said so in its last ping. Nodes of libknet never do. */
  readsZstd = false
  /** Its last pong was one of libknet. */
  isLibknet = false
  /** The paths of one packet, of the next, and so on round; only `rr` has more than one turn. */
  turns: readonly (readonly number[])[] = []
  readonly window = new SequenceWindow()
  readonly defragmenter = new Defragmenter()
  readonly #isRecent = (number: number): boolean => this.window.isWithin(number, PACKETS_AT_ONCE + 1)
  readonly #mode: LinkMode
  readonly #log: LogSink
  #turn = 0
  #lastUntimed = 0
  /** Of the newest ping: when it was sent by the peer's clock, and heard by ours. */
  #newestSent = 0
  #newestHeard = Number.NEGATIVE_INFINITY
  /** The last packet at the time of a ping that was sent a while ago, and when that was by the peer's clock. */
  #marked = 0
  #markedSent = 0
  #dataSincePing = false

  constructor(nodeId: number, mode: LinkMode, log: LogSink) {
    this.nodeId = nodeId
    this.#mode = mode
    this.#log = log
  }

  link(number: number): KnetLink | undefined {
    return this.links.find(link => link.number === number)
  }

  /** The first link whose peer has this address. */
  linkFrom(address: string): KnetLink | undefined {
    for (let i = 0; i < this.links.length; i++) if (this.links[i]!.address === address) return this.links[i]
    return undefined
  }

  /** No other link can replace this one. */
  isAlone(link: KnetLink): boolean {
    for (let i = 0; i < this.links.length; i++) if (this.links[i] !== link && this.links[i]!.usable) return false
    return true
  }

  /** The paths of one packet for this peer only; undefined if the peer is unreachable. */
  nextPaths(): readonly number[] | undefined {
    if (this.turns.length === 0) return undefined
    this.#turn = (this.#turn + 1) % this.turns.length
    return this.turns[this.#turn]
  }

  /**
   * Links came, went, or changed: chooses anew. True when the peer can be reached now and could not before, or the
   * reverse.
   */
  choose(): boolean {
    const usable = this.links.filter(link => link.usable)
    const before = this.turns
    this.turns = turnsOf(usable, this.#mode)
    if (String(before) !== String(this.turns)) this.#tell(usable)
    if (usable.length > 0 === this.reachable) return false
    this.reachable = usable.length > 0
    if (!this.reachable) {
      this.#forget()
      this.#newestSent = 0
    }
    return true
  }

  /**
   * Processes the packet number in a ping. A peer that has restarted sends 0 before its first packet. If those pings
   * were lost, the restart shows because the number went back; otherwise its packets would count as old ones.
   *
   * Returns false for a ping that is not newer than all earlier ones. It may be a replay, which would make old packets
   * look new. After a peer's clock was set back, its pings are accepted once the earlier ones are older than the ping
   * timeout.
   */
  pinged(now: number, link: KnetLink, sent: number, number: number, timed: boolean): boolean {
    if (sent <= this.#newestSent && now - this.#newestHeard < link.pingTimeoutMs) return false
    const { window } = this
    if (timed) {
      const marks = Math.abs(sent - this.#markedSent) >= OVERTAKING_US
      if (number === 0 ? window.last !== 0 : marks && isBehind(number, this.#marked)) this.#forget()
      window.moveTo(number)
      if (marks) {
        this.#marked = window.last
        this.#markedSent = sent
      }
    } else {
      if (number !== this.#lastUntimed) {
        this.#lastUntimed = number
        if (!this.#dataSincePing) this.#forget()
        this.#dataSincePing = false
      }
      window.moveTo(number)
    }
    this.#newestSent = sent
    this.#newestHeard = now
    return true
  }

  /** One packet, or a fragment of it. False when it has been delivered. */
  isNew(number: number): boolean {
    this.#dataSincePing = true
    return this.window.isNew(number)
  }

  /** True when the packet is complete, in `defragmenter`. */
  addFragment(number: number, fragments: number, fragment: number, buf: Uint8Array, off: number, len: number): boolean {
    if (!this.defragmenter.has(number)) {
      // Given up already, for others that came after it.
      if (!this.window.isUnbegun(number)) return false
      this.window.begun(number)
      this.defragmenter.expire(this.#isRecent)
    }
    return this.defragmenter.add(number, fragments, fragment, buf, off, len)
  }

  #forget(): void {
    this.readsZstd = false
    // rule: clear-window-on-restart
    this.window.clear()
    this.defragmenter.clear()
    this.#marked = 0
  }

  #tell(usable: readonly KnetLink[]): void {
    const { nodeId } = this
    if (usable.length === 0) this.#log('warning', 'KNET', `host: host: ${nodeId} has no active links`)
    else if (this.#mode === 'passive') {
      const best = bestOf(usable)
      this.#log('info', 'KNET', `host: host: ${nodeId} (passive) best link: ${best.number} (pri: ${best.priority})`)
    } else this.#log('info', 'KNET', `host: host: ${nodeId} has ${usable.length} active links`)
  }
}

function turnsOf(usable: readonly KnetLink[], mode: LinkMode): number[][] {
  if (usable.length === 0) return []
  if (mode === 'passive') return [[bestOf(usable).path]]
  if (mode === 'active') return [usable.map(link => link.path)]
  return usable.map(link => [link.path])
}

/** The highest priority, then the lowest number. */
function bestOf(usable: readonly KnetLink[]): KnetLink {
  return usable.reduce((best, link) => (link.priority > best.priority ? link : best))
}

/** The most different turns of a packet for all that are kept; further ones repeat. */
const TURNS_MAX = 840

/** The turns of a packet for all of these: each peer goes round its own links. */
export function turnsOfAll(hosts: readonly KnetHost[]): readonly (readonly number[])[] {
  const reachable = hosts.filter(host => host.reachable)
  if (reachable.length === 0) return []
  let count = 1
  while (count < TURNS_MAX && reachable.some(host => count % host.turns.length !== 0)) count++
  return Array.from({ length: count }, (_, turn) => reachable.flatMap(host => host.turns[turn % host.turns.length]!))
}
