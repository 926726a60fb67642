// The state of one knet peer: its links, which of them carry data, and which packets have arrived from it. In: link
// state changes. Out: the paths for the next packet. It does not know the packet format or contents.

import type { LogSink } from '../../base/log-types.js'
import type { BulkTraffic } from './bulk-traffic.js'
import { Defragmenter, PACKETS_AT_ONCE } from './defragmenter.js'
import type { KnetLink } from './link.js'
import { LinkSelection } from './link-selection.js'
import type { Overheads } from './mtu.js'
import { isBehind, SequenceWindow } from './sequence-window.js'
import type { KnetHostView, KnetLinkView, LinkMode } from './types.js'

/** Packets sent more than this far apart are assumed not to be reordered, even on different links. */
const OVERTAKING_US = 50_000
/** An incomplete packet is dropped this many numbers later. A fast link can be a rotation ahead of a slow one. */
const REASSEMBLY_NUMBERS = 1024

export class KnetHost {
  readonly nodeId: number
  /** The peer's links, sorted by link number. */
  links: readonly KnetLink[] = []
  reachable = false
  /** True if the peer's last ping announced zstd support. Libknet nodes never announce it. */
  readsZstd = false
  /** True if the peer's last pong lacks the marks of corosync-ts. */
  isLibknet = false
  /** True if the peer's last join was a leave message. */
  hasLeft = false
  /** True if the peer's links went down soon after they came up, and it has sent no join since. */
  hasRelapsed = false
  /** The sets of paths that successive packets rotate through. Only link mode `rr` has more than one set. */
  turns: readonly (readonly number[])[] = []
  /** The paths of all usable links, and the links among them that data does not avoid. */
  usablePaths: readonly number[] = []
  /** The paths of the last token that was not a repeat. */
  tokenPaths: readonly number[] = []
  preferred: readonly KnetLink[] = []
  readonly selection: LinkSelection
  readonly window = new SequenceWindow()
  readonly defragmenter = new Defragmenter()
  readonly #isNewest = (number: number): boolean => this.window.isWithin(number, PACKETS_AT_ONCE + 1)
  readonly #isRecent = (number: number): boolean => this.window.isWithin(number, REASSEMBLY_NUMBERS)
  readonly #mode: LinkMode
  readonly #log: LogSink
  #turn = 0
  #lastUntimed = 0
  /** The newest ping's send time on the peer's clock, and its arrival time on the local clock. */
  #newestSent = 0
  #newestHeard = Number.NEGATIVE_INFINITY
  /**
   * The highest sequence number seen from the peer when an earlier ping arrived, and that ping's send time on the
   * peer's clock.
   */
  #marked = 0
  #markedSent = 0
  #dataSincePing = false

  constructor(nodeId: number, mode: LinkMode, bulk: BulkTraffic, log: LogSink) {
    this.selection = new LinkSelection(nodeId, bulk, log)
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

  /** See `KnetEndpointApi.libknetUpAt`. */
  get libknetUpAt(): number {
    const answering = this.links.filter(({ heartbeat }) => heartbeat.connected || heartbeat.answered)
    return answering.length === 0 ? Number.NEGATIVE_INFINITY : Math.min(...answering.map(link => link.libknetUpAt))
  }

  /** Whether the peer has no usable link other than this one. */
  isAlone(link: KnetLink): boolean {
    for (let i = 0; i < this.links.length; i++) if (this.links[i] !== link && this.links[i]!.usable) return false
    return true
  }

  /**
   * Returns the paths on which to send the next unicast packet to this peer, or undefined if the peer is unreachable.
   */
  nextPaths(): readonly number[] | undefined {
    if (this.turns.length === 0) return undefined
    this.#turn = (this.#turn + 1) % this.turns.length
    return this.turns[this.#turn]
  }

  /** Reselects the active links after a link change. Returns true if the peer's reachability changed. */
  choose(): boolean {
    const usable = this.links.filter(link => link.usable)
    const before = this.turns
    this.usablePaths = usable.map(link => link.path)
    this.preferred = this.#mode === 'active' ? usable : this.selection.select(usable)
    this.turns = turnsOf(this.preferred, this.#mode)
    if (String(before) !== String(this.turns)) this.#tell(this.preferred)
    if (usable.length > 0 === this.reachable) return false
    this.reachable = usable.length > 0
    if (!this.reachable) {
      this.#forget()
      this.#newestSent = 0
      this.hasRelapsed = this.links.some(link => link.wasShortLived)
    }
    return true
  }

  /**
   * Processes the sequence number in a ping. A restarted peer sends 0 before its first packet. If those pings were
   * lost, the restart is detected by the number going backwards; otherwise the peer's packets would be dropped as
   * duplicates.
   *
   * Returns false for a ping that is not newer than all earlier ones. It may be a replay, which would make old packets
   * look new. If a peer's clock is set back, its pings are accepted once the earlier ones are older than the ping
   * timeout.
   */
  pinged(now: number, link: KnetLink, sent: number, number: number, timed: boolean): boolean {
    // This only affects statistics, so it need not wait until a ping with a restarted clock is accepted.
    if (timed && number === 0) this.#started()
    if (sent <= this.#newestSent && now - this.#newestHeard < link.pingTimeoutMs) return false
    const { window } = this
    if (timed) {
      const marks = Math.abs(sent - this.#markedSent) >= OVERTAKING_US
      const hasRestarted = number === 0 ? window.last !== 0 : marks && isBehind(number, this.#marked)
      if (hasRestarted) {
        this.#forget()
        this.#started()
      }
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

  /** Called for each packet or fragment. Returns false if the packet has already been delivered. */
  isNew(number: number): boolean {
    this.#dataSincePing = true
    return this.window.isNew(number)
  }

  /** Adds a fragment. Returns true if it completes the packet, which is then in `defragmenter`. */
  addFragment(number: number, fragments: number, fragment: number, buf: Uint8Array, off: number, len: number): boolean {
    if (!this.defragmenter.has(number)) {
      // This packet was already evicted from reassembly to make room for newer ones.
      if (!this.window.isUnbegun(number)) return false
      this.window.begun(number)
      this.defragmenter.expire(this.defragmenter.isFull ? this.#isNewest : this.#isRecent)
    }
    return this.defragmenter.add(number, fragments, fragment, buf, off, len)
  }

  view(security: Overheads): KnetHostView {
    return { nodeId: this.nodeId, reachable: this.reachable, links: this.links.map(link => this.#view(link, security)) }
  }

  #view(link: KnetLink, security: Overheads): KnetLinkView {
    const { connected } = link.heartbeat
    const avoided = link.usable && !this.preferred.includes(link) ? link.quality.verdict : undefined
    return {
      link: link.number,
      enabled: true,
      connected,
      down: connected ? undefined : link.down,
      failedAt: link.failedAt,
      avoided,
      avoidedLoss: avoided === 'lossy' ? link.quality.loss : undefined,
      pings: link.pings,
      mtu: link.shownRoom(security),
      blackHoleMtu: link.discovery.blackHoleMtu,
      stats: link.stats,
    }
  }

  #started(): void {
    // rule: restart-is-not-loss
    for (const { heartbeat } of this.links) heartbeat.peerStarted()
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

/** Picks the link with the highest priority; the lowest link number breaks ties. */
function bestOf(usable: readonly KnetLink[]): KnetLink {
  return usable.reduce((best, link) => (link.priority > best.priority ? link : best))
}

/** The maximum length of the broadcast path rotation. Longer rotations are truncated and repeat. */
const TURNS_MAX = 840

/** Builds the rotation of path sets for broadcasts, in which each peer cycles through its own links. */
export function turnsOfAll(hosts: readonly KnetHost[]): readonly (readonly number[])[] {
  const reachable = hosts.filter(host => host.reachable)
  if (reachable.length === 0) return []
  let count = 1
  while (count < TURNS_MAX && reachable.some(host => count % host.turns.length !== 0)) count++
  return Array.from({ length: count }, (_, turn) => reachable.flatMap(host => host.turns[turn % host.turns.length]!))
}
