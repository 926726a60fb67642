// The opt-in failure detectors `remove_dead_daemons: yes` and `remove_silent_hosts` (docs/reference/membership.md). A
// host without a daemon refuses datagrams (ICMP port unreachable); a host without power or network does not respond at
// all. In: refusals, received packets and timers. Out: probes and failure verdicts. By default a node only answers,
// relays and returns the probes of other nodes. `remove_slow_nodes` uses the same probes; see slow-nodes.ts.
//
// Such evidence only makes a node a suspect. The detector then probes it, directly and through other nodes, and
// circulates the token. Any packet from the suspect clears the suspicion, leaving only the ring's normal timeouts.

import { type MergeDetect, Probe, type Processor, sameRingId } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Membership } from '../membership/membership.js'
import type { Ordering } from '../ordering/ordering.js'
import type { TokenSamples } from '../ordering/token-samples.js'
import { RingTimer } from '../timers.js'
import type { LifeSigns } from '../types.js'
import { MessageGaps } from './message-gaps.js'
import { SlowNodes } from './slow-nodes.js'

/** The routine probe interval. An idle ring sends nothing for seconds, so probes are needed to trigger refusals. */
export const PROBE_MS = 100
/** A neighbour that has been silent for this long has missed a probe. */
const PROBE_MISSED_MS = PROBE_MS + 25
/** The interval at which a suspect is probed and re-evaluated. */
const EXAMINE_MS = 20

/**
 * The number of ICMP refusals needed to declare a daemon dead. A single one may date from just before the daemon bound
 * its socket.
 */
const REFUSALS_NEEDED = 2
/**
 * The time that a suspect has to respond after the first probe: five probe intervals, or two rotations of a slow ring.
 */
const ANSWER_MS = 100
const ANSWER_ROTATIONS = 2
/**
 * The minimum silence before a verdict. Without a relay, a node behind a rejecting firewall cannot be probed, but its
 * own probes still arrive; one of them may be lost.
 */
const UNHEARD_MS = 2 * PROBE_MS + 10
/** How long a refusal is remembered. After a burst of six, Linux sends one per second, so this must span that gap. */
const REFUSAL_KEPT_MS = 1500
/** A datagram that arrives within this time after a refusal may have been sent before its sender died. */
const IN_FLIGHT_MS = 10

/** The silence after which the detector pings the host, circulates the token, and finally declares the host silent. */
const ASK_HOST_MS = 400
const SEND_TOKEN_MS = 700
export const SILENT_MS = 1000

interface Peer {
  /** True if the peer sends probes in this ring. */
  watches: boolean
  /** The time of the peer's last routine probe. */
  probedAt: number
  /** The earliest time from which silence is counted; Infinity while the node is not monitored. */
  watchedSince: number
  hostAskedAt: number
  /**
   * The number of ICMP refusals from the peer's host since the peer was last heard, and the times of the first and last
   * of them.
   */
  refusals: number
  refusedSince: number
  refusedAt: number
  /** When the peer was first probed after its host refused datagrams; Infinity while the peer is not being probed. */
  askedSince: number
  /** The time of the peer's last probe reply, which may have come through a relay. */
  answeredAt: number
  /** The time of the first refusal within the last token timeout, even if the peer was heard afterwards. */
  firstRefusedAt: number
  /**
   * Refusals for this peer are ignored until then, because earlier ones were false: a firewall or an attacker sent
   * them.
   */
  distrustedUntil: number
}

export class FailureDetector {
  readonly stalls: SlowNodes
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #samples: TokenSamples
  readonly #gaps: MessageGaps
  /** The peers of the current ring, and of the membership change that follows it. */
  readonly #peers = new Map<Processor, Peer>()
  readonly #relays = new Relays()
  #lastVisit = Number.NEGATIVE_INFINITY
  /**
   * The last time at which all members are known to have been alive: this node then sent a token that has since
   * completed a rotation.
   */
  #allAliveAt = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment, membership: Membership, ordering: Ordering, samples: TokenSamples) {
    this.#environment = environment
    this.#membership = membership
    this.#samples = samples
    this.#gaps = new MessageGaps(environment.self, membership, ordering)
    this.stalls = new SlowNodes(environment, membership)
  }

  /** Restarts the silence measurement, because hosts may not have been pinged under the old parameters. */
  parametersChanged(): void {
    for (const peer of this.#peers.values()) peer.watchedSince = Number.POSITIVE_INFINITY
    this.resume()
  }

  /** Restarts the probe timer, because there may be nodes to monitor again. */
  resume(): void {
    const { timers } = this.#environment
    if ((this.#signs !== undefined || this.stalls.needsProbes) && !timers.isRunning(RingTimer.probe))
      timers.startIn(RingTimer.probe, PROBE_MS)
  }

  ringInstalled(): void {
    this.#peers.clear()
    this.stalls.ringInstalled()
    this.stalls.measured(this.#samples.currentRotationMs)
    this.#relays.ringInstalled(this.#membership.members)
    this.#environment.timers.cancel(RingTimer.probe)
    this.resume()
  }

  gatherEntered(): void {
    const verdict = this.#gaps.close()
    if (verdict !== undefined) this.stalls.gapFound(verdict)
    this.stalls.gatherEntered()
  }

  tokenCame(now: number): void {
    this.#allAliveAt = this.#lastVisit
    this.#lastVisit = now
  }

  receiveProbe(message: MergeDetect): void {
    const { probe, nodeId, systemFrom, ring, values = [] } = message
    const membership = this.#membership
    const { messages } = membership
    const { wire, timers } = this.#environment
    const sender = wire.processorOfNode(nodeId)
    if (probe === Probe.probation) membership.keptOut.probeCame(message)
    else if (probe === Probe.probationAnswer) membership.readmission.answerCame(message)
    else if (probe === Probe.probationPassed) membership.readmission.passCame(sender, systemFrom)
    else if (probe === Probe.stallReport && !membership.expects(sender)) membership.readmission.keepsOut(sender)
    if (!this.#cooperates || !membership.expects(sender) || !membership.expects(systemFrom)) return
    switch (probe) {
      case Probe.routine:
        if (!sameRingId(ring, membership.ring)) break
        this.#peer(sender).watches = true
        this.#peer(sender).probedAt = timers.now
        this.#relays.probed(sender)
        this.examineNeighbours()
        if (!timers.isRunning(RingTimer.probe)) timers.startIn(RingTimer.probe, 0)
        break
      case Probe.stallReport:
        if (sameRingId(ring, membership.ring)) this.stalls.confirm()
        this.stalls.reportCame(sender, values)
        break
      case Probe.gapReport:
        if (sameRingId(ring, membership.ring)) this.stalls.confirm()
        this.#gaps.reportCame(sender, message, timers.now)
        break
      case Probe.question:
        if (sender === systemFrom) messages.sendProbe(membership.ring, sender, Probe.answer)
        else messages.sendProbe(membership.ring, sender, Probe.relayAnswer, systemFrom)
        break
      case Probe.answer:
        this.#peer(systemFrom).answeredAt = timers.now
        break
      case Probe.relayQuestion:
        messages.sendProbe(ring, systemFrom, Probe.question, sender)
        break
      case Probe.relayAnswer:
        messages.sendProbe(ring, systemFrom, Probe.answer, sender)
        break
    }
  }

  /** Records that a processor's host refused a datagram because no daemon is listening. */
  refused(processor: Processor): void {
    const { timers } = this.#environment
    const { now } = timers
    const signs = this.#signs
    if (signs === undefined || !timers.parameters.removesDeadDaemons || !this.#membership.expects(processor)) return
    const peer = this.#peer(processor)
    this.#review(signs, processor, peer)
    if (now < peer.distrustedUntil) return
    if (peer.refusals++ === 0) {
      peer.refusedSince = now
      peer.askedSince = Number.POSITIVE_INFINITY
    }
    if (now - peer.firstRefusedAt > timers.parameters.tokenTimeoutMs) peer.firstRefusedAt = now
    peer.refusedAt = now
    if (!timers.isRunning(RingTimer.examine)) timers.startIn(RingTimer.examine, 0)
  }

  /** Handles the 'probe' timer: sends the routine probes. */
  probe(): void {
    const { timers } = this.#environment
    const { state, ring, messages } = this.#membership
    if (!this.#cooperates) return
    // Probe back any member that probes this node, because it treats missing probes as evidence of failure.
    const watched = this.#watched().filter(
      processor => this.#isEnabled || this.stalls.needsProbes || this.#peers.get(processor)?.watches,
    )
    if (state === 'operational') {
      if (watched.length === 0) return
      for (const processor of watched) messages.sendProbe(ring, processor, Probe.routine)
      this.examineNeighbours()
      if (this.stalls.needsProbes && timers.now - this.#lastVisit < PROBE_MISSED_MS)
        this.stalls.measured(Math.max(this.#samples.rotationMs, this.#samples.currentRotationMs))
    }
    timers.startIn(RingTimer.probe, PROBE_MS)
    if (!timers.isRunning(RingTimer.examine)) this.examine()
    if (this.stalls.needsProbes) this.#gaps.examine(timers.now)
  }

  /** Handles the 'examine' timer: re-evaluates the suspects. */
  examine(): void {
    const { timers } = this.#environment
    const signs = this.#signs
    if (signs === undefined) return
    const refusing = this.#examineRefusals(signs)
    const silentMs = timers.parameters.removesSilentHosts ? this.#examineSilence(signs) : 0
    const { state, ring, messages } = this.#membership
    if (state === 'operational' && (refusing || silentMs >= SEND_TOKEN_MS)) messages.sendHoldCancel(ring)
    if (refusing || silentMs >= ASK_HOST_MS) timers.startIn(RingTimer.examine, EXAMINE_MS)
  }

  // ---- dead daemons -------------------------------------------------------------------------------------------------

  /**
   * Probes the nodes whose hosts refuse datagrams, and declares dead ones failed. Returns whether any is still a
   * suspect.
   */
  #examineRefusals(signs: LifeSigns): boolean {
    const membership = this.#membership
    const dead: Processor[] = []
    let isOpen = false
    for (const [processor, peer] of this.#peers) {
      this.#review(signs, processor, peer)
      if (peer.refusals === 0 || !membership.expects(processor)) continue
      // Only neighbours receive the probes of a node behind a rejecting firewall, so other nodes must not judge it.
      if (membership.state === 'operational' && !this.#watched().includes(processor)) {
        peer.askedSince = Number.POSITIVE_INFINITY
      } else if (this.#isDead(signs, processor, peer)) {
        peer.refusals = 0
        dead.push(processor)
      } else {
        peer.askedSince = Math.min(peer.askedSince, this.#environment.timers.now)
        this.#ask(signs, processor)
        this.#askThroughRelays(processor)
        isOpen = true
      }
    }
    if (dead.length === 0) return isOpen
    const unsuspected = membership
      .candidates()
      .filter(other => !dead.includes(other) && !this.#peers.get(other)?.refusals)
    if (membership.keepsQuorumWith(unsuspected)) membership.daemonsDied(dead, 'refused')
    return isOpen
  }

  /** Probes a suspect through other nodes, because a firewall that rejects this node's packets may accept theirs. */
  #askThroughRelays(suspect: Processor): void {
    const membership = this.#membership
    const others = membership
      .candidates()
      .filter(other => membership.expects(other) && !this.#peers.get(other)?.refusals)
    for (const relay of this.#relays.choose(others)) {
      membership.messages.sendProbe(membership.ring, relay, Probe.relayQuestion, suspect)
    }
  }

  /** Discards refusals that have expired, or that were followed by a packet from the peer. */
  #review(signs: LifeSigns, processor: Processor, peer: Peer): void {
    if (peer.refusals === 0) return
    const { now, parameters } = this.#environment.timers
    const aliveAt = Math.max(signs.heardAt(this.#nodeId(processor)), peer.answeredAt, this.#allAliveAt)
    const isRefuted = aliveAt > peer.refusedSince
    if (isRefuted || now - peer.refusedAt > REFUSAL_KEPT_MS) peer.refusals = 0
    if (isRefuted && aliveAt > peer.firstRefusedAt + IN_FLIGHT_MS)
      peer.distrustedUntil = now + parameters.tokenTimeoutMs
  }

  #isDead(signs: LifeSigns, processor: Processor, peer: Peer): boolean {
    const { doubt, timers } = this.#environment
    const { now } = timers
    doubt.checkSocket(now)
    const waitedMs = Math.min(now - peer.askedSince, doubt.attentiveMs(now))
    return (
      peer.refusals >= REFUSALS_NEEDED &&
      waitedMs >= Math.max(ANSWER_MS, ANSWER_ROTATIONS * this.#samples.rotationMs) &&
      now - signs.heardAt(this.#nodeId(processor)) >= UNHEARD_MS
    )
  }

  // ---- silent hosts -------------------------------------------------------------------------------------------------

  /** Checks for silent hosts. Returns the longest silence, in ms, of a monitored host that is expected to respond. */
  #examineSilence(signs: LifeSigns): number {
    const { doubt, timers } = this.#environment
    const { now } = timers
    const watched = this.#watched()
    for (const [processor, peer] of this.#peers) {
      if (!watched.includes(processor)) peer.watchedSince = Number.POSITIVE_INFINITY
    }
    // On saturated links, the query and the reply each wait behind their sender's messages: up to one rotation in all.
    const queuedMs = this.#membership.state === 'operational' ? this.#samples.currentRotationMs : 0
    const silent: Processor[] = []
    let longestMs = 0
    let hearsOthers = watched.length === 1
    for (const processor of watched) {
      const peer = this.#peer(processor)
      const nodeId = this.#nodeId(processor)
      peer.watchedSince = Math.min(peer.watchedSince, now)
      const hostAt = signs.hostAnsweredAt(nodeId)
      const aliveAt = Math.max(signs.heardAt(nodeId), hostAt, this.#allAliveAt)
      hearsOthers ||= now - aliveAt < SEND_TOKEN_MS
      const silentMs = now - Math.max(aliveAt, peer.watchedSince)
      // Silence counts only if the peer is expected to respond. A C daemon does not answer probes, and a firewall may
      // drop echo requests, but in GATHER every daemon sends joins.
      const answers =
        peer.watches || signs.ping !== undefined || Number.isFinite(hostAt) || this.#membership.state === 'gather'
      if (answers ? silentMs >= ASK_HOST_MS : now - peer.hostAskedAt >= SILENT_MS) {
        peer.hostAskedAt = now
        signs.askHost(nodeId)
      }
      if (!answers) peer.watchedSince = now
      if (!answers || silentMs < ASK_HOST_MS) continue
      this.#ask(signs, processor)
      longestMs = Math.max(longestMs, silentMs)
      if (silentMs >= Math.max(SILENT_MS, ASK_HOST_MS + queuedMs)) silent.push(processor)
    }
    if (longestMs > 0) doubt.checkSocket(now)
    // If all hosts are silent, the fault is probably local. A node that cannot receive must not evict healthy nodes.
    if (silent.length === 0 || !hearsOthers) return longestMs
    // If this node is behind on reading, the replies may be waiting in its socket.
    if (doubt.attentiveMs(now) >= SILENT_MS - ASK_HOST_MS && !signs.hasUnread()) this.#membership.hostsSilent(silent)
    return longestMs
  }

  // ---- slow nodes ---------------------------------------------------------------------------------------------------

  /**
   * Requests the token if a neighbour has missed a probe, because an idle ring would not notice a stall. Otherwise it
   * starts the 'probeMissed' timer, which calls it again.
   */
  examineNeighbours(): void {
    const { timers } = this.#environment
    const { state, ring, messages } = this.#membership
    if (!this.stalls.needsProbes || state !== 'operational') return
    const probedAt = Math.min(...this.#watched().map(neighbour => this.#peer(neighbour).probedAt))
    const missedAt = Math.max(probedAt, this.#lastVisit) + PROBE_MISSED_MS
    if (timers.now < missedAt) timers.start(RingTimer.probeMissed, missedAt)
    else messages.sendHoldCancel(ring)
  }

  // ---- shared by the detectors --------------------------------------------------------------------------------------

  get #isEnabled(): boolean {
    const { removesDeadDaemons, removesSilentHosts } = this.#environment.timers.parameters
    return removesDeadDaemons || removesSilentHosts
  }

  get #cooperates(): boolean {
    const { usesDeathNotices, removesSlowNodes, removesUnheardNodes } = this.#environment.timers.parameters
    return this.#isEnabled || usesDeathNotices || removesSlowNodes || removesUnheardNodes
  }

  /** The transport's liveness information, or undefined if both detectors are disabled. */
  get #signs(): LifeSigns | undefined {
    return this.#isEnabled ? this.#environment.lower.signs : undefined
  }

  /**
   * Returns the nodes to monitor. There are none in COMMIT and RECOVERY, where a node may silently wait for a token.
   */
  #watched(): Processor[] {
    const { self } = this.#environment
    const membership = this.#membership
    if (membership.state === 'gather') return membership.candidates().filter(processor => processor !== self)
    if (membership.state !== 'operational') return []
    return neighboursOf(
      self,
      membership.members,
      member => this.stalls.needsProbes || this.#peers.get(member)?.watches === true,
    )
  }

  #ask(signs: LifeSigns, processor: Processor): void {
    const { ring, messages } = this.#membership
    if (signs.ping === undefined) messages.sendProbe(ring, processor, Probe.question)
    else signs.ping(this.#nodeId(processor))
  }

  #nodeId(processor: Processor): number {
    return this.#environment.wire.nodeIdOf(processor)
  }

  #peer(processor: Processor): Peer {
    let peer = this.#peers.get(processor)
    if (peer === undefined) {
      peer = {
        watches: false,
        probedAt: Number.NEGATIVE_INFINITY,
        watchedSince: Number.POSITIVE_INFINITY,
        hostAskedAt: Number.NEGATIVE_INFINITY,
        refusals: 0,
        refusedSince: 0,
        refusedAt: 0,
        askedSince: Number.POSITIVE_INFINITY,
        answeredAt: Number.NEGATIVE_INFINITY,
        firstRefusedAt: Number.NEGATIVE_INFINITY,
        distrustedUntil: Number.NEGATIVE_INFINITY,
      }
      this.#peers.set(processor, peer)
    }
    return peer
  }
}

// Chooses the members that a node monitors: its two neighbours in the ring. A C daemon monitors no other node, so the
// search continues past it to the next member that is known to monitor. In: the ring, and which members send probes.
// Out: the members to monitor.
//
// Example: in the ring 1 2 3 4 5 6, nodes 1, 4 and 5 send probes. Node 1 monitors 2, 3, 4 on one side and 6, 5 on the
// other. Node 5 monitors 6, 1 and 4. In a ring of only corosync-ts nodes, each node monitors two, regardless of ring
// size.

export function neighboursOf(
  self: Processor,
  members: readonly Processor[],
  watches: (member: Processor) => boolean,
): Processor[] {
  const { length } = members
  const place = members.indexOf(self)
  const neighbours: Processor[] = []
  for (const direction of [1, -1]) {
    for (let step = 1; step < length && neighbours.length < length - 1; step++) {
      const member = members[(place + length + direction * step) % length] as Processor
      neighbours.push(member)
      if (watches(member)) break
    }
  }
  return neighbours
}

// Chooses the nodes that relay a probe to a suspect. Only corosync-ts nodes relay, and a node can identify only its
// neighbours as such. Each probe therefore uses one known relay, plus one other node in rotation. In: the senders of
// probes. Out: relays.

export class Relays {
  /**
   * The nodes known to relay. They are kept across a ring change, because probes pause until the new ring is installed.
   */
  readonly #known = new Set<Processor>()
  #turn = 0

  probed(processor: Processor): void {
    this.#known.add(processor)
  }

  ringInstalled(members: readonly Processor[]): void {
    for (const processor of this.#known) if (!members.includes(processor)) this.#known.delete(processor)
  }

  /** Returns up to two relays from the candidates. */
  choose(candidates: readonly Processor[]): Processor[] {
    const known = candidates.find(processor => this.#known.has(processor))
    const others = candidates.filter(processor => processor !== known)
    return [known, others[this.#turn++ % others.length]].filter(relay => relay !== undefined)
  }
}
