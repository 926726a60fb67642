// The opt-in detectors `remove_dead_daemons: yes` and `remove_silent_hosts` (docs/reference/membership.md). A host
// without a daemon refuses datagrams; a host without power or cable answers nothing. In: refusals, received packets,
// timers. Out: probes, verdicts. By default a node only answers, relays and returns the probes of other nodes.
//
// Evidence only opens a case. The node then asks the suspect, directly and through other nodes, and sends the token
// round. Any sign of life closes the case, and the timeouts of the ring remain.

import { type MergeDetect, Probe, type Processor, sameRingId } from '../../base/wire/generation.js'
import type { RingEnvironment } from './environment.js'
import type { Membership } from './membership.js'
import { neighboursOf } from './neighbours.js'
import { Relays } from './relays.js'
import type { LifeSigns } from './types.js'

/** An idle ring is silent for seconds. Probes give a host without a daemon something to refuse. */
export const PROBE_MS = 100
/** An open case is examined, and its suspect asked, this often. */
const EXAMINE_MS = 20

/** One refusal may be about a daemon that was just binding its socket. */
const REFUSALS_NEEDED = 2
/** The time that a suspect has to answer, from the first question: five of them, or two rotations of a slow ring. */
const ANSWER_MS = 100
const ANSWER_ROTATIONS = 2
/** Without a relay, a node behind a rejecting firewall cannot be asked. Its probes arrive, but one may be lost. */
const UNHEARD_MS = 2 * PROBE_MS + 10
/** After a burst of six, Linux refuses once a second. The next refusal must still find the last one. */
const REFUSAL_KEPT_MS = 1500
/** A datagram that arrives within this time after a refusal may have left before its sender died. */
const IN_FLIGHT_MS = 10

/** After these times without a sign of life a host is asked, the token is sent round, and the host counts as silent. */
const ASK_HOST_MS = 400
const SEND_TOKEN_MS = 700
export const SILENT_MS = 1000

interface Peer {
  /** It sends probes in this ring. */
  watches: boolean
  /** Silence counts from here at the earliest; Infinity while the node is not watched. */
  watchedSince: number
  hostAskedAt: number
  /** Refusals since its last sign of life; the first and the last of them. */
  refusals: number
  refusedSince: number
  refusedAt: number
  /** The first question after them; Infinity while the node is not asked. */
  askedSince: number
  /** Its last answer, which may have come through a relay. */
  answeredAt: number
  /** The first refusal within a token timeout, whether a sign of life has followed or not. */
  firstRefusedAt: number
  /** Refusals in its name have proved false: a firewall or a forger sends them. */
  distrustedUntil: number
}

export class FailureDetector {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #rotationMs: () => number
  /** Of the present ring, and of the change that follows it. */
  readonly #peers = new Map<Processor, Peer>()
  readonly #relays = new Relays()
  #lastVisit = Number.NEGATIVE_INFINITY
  /** A token that was here at this time has come back, so every member was alive after it. */
  #allAliveAt = Number.NEGATIVE_INFINITY

  /** `rotationMs`: how long the token takes to come round, 0 if unknown. */
  constructor(environment: RingEnvironment, membership: Membership, rotationMs: () => number) {
    this.#environment = environment
    this.#membership = membership
    this.#rotationMs = rotationMs
  }

  /** Hosts may not have been asked under the old ones, so their silence counts from now. */
  parametersChanged(): void {
    for (const peer of this.#peers.values()) peer.watchedSince = Number.POSITIVE_INFINITY
    this.resume()
  }

  /** There may be nodes to watch again. */
  resume(): void {
    const { timers } = this.#environment
    if (this.#signs !== undefined && !timers.isRunning('probe')) timers.startIn('probe', PROBE_MS)
  }

  ringInstalled(): void {
    this.#peers.clear()
    this.#relays.ringInstalled(this.#membership.members)
    this.#environment.timers.cancel('probe')
    this.resume()
  }

  tokenCame(now: number): void {
    this.#allAliveAt = this.#lastVisit
    this.#lastVisit = now
  }

  receiveProbe({ probe, nodeId, systemFrom, ring }: MergeDetect): void {
    const membership = this.#membership
    const { messages } = membership
    const { wire, timers } = this.#environment
    const sender = wire.processorOfNode(nodeId)
    if (!this.#cooperates || !membership.expects(sender) || !membership.expects(systemFrom)) return
    switch (probe) {
      case Probe.routine:
        if (!sameRingId(ring, membership.ring)) break
        this.#peer(sender).watches = true
        this.#relays.probed(sender)
        if (!timers.isRunning('probe')) timers.startIn('probe', 0)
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

  /** The host of a processor has said that no daemon listens there. */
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
    if (!timers.isRunning('examine')) timers.startIn('examine', 0)
  }

  /** The timer 'probe'. */
  probe(): void {
    const { timers } = this.#environment
    const { state, ring, messages } = this.#membership
    if (!this.#cooperates) return
    // A member that probes this node takes the lack of probes in return as evidence against it.
    const watched = this.#watched().filter(processor => this.#isEnabled || this.#peers.get(processor)?.watches)
    if (state === 'operational') {
      if (watched.length === 0) return
      for (const processor of watched) messages.sendProbe(ring, processor, Probe.routine)
    }
    timers.startIn('probe', PROBE_MS)
    if (!timers.isRunning('examine')) this.examine()
  }

  /** The timer 'examine'. */
  examine(): void {
    const { timers } = this.#environment
    const signs = this.#signs
    if (signs === undefined) return
    const refusing = this.#examineRefusals(signs)
    const silentMs = timers.parameters.removesSilentHosts ? this.#examineSilence(signs) : 0
    const { state, ring, messages } = this.#membership
    if (state === 'operational' && (refusing || silentMs >= SEND_TOKEN_MS)) messages.sendHoldCancel(ring)
    if (refusing || silentMs >= ASK_HOST_MS) timers.startIn('examine', EXAMINE_MS)
  }

  // ---- dead daemons ----------------------------------------------------------------------------------------------

  /** Returns whether a case is still open. */
  #examineRefusals(signs: LifeSigns): boolean {
    const membership = this.#membership
    const dead: Processor[] = []
    let isOpen = false
    for (const [processor, peer] of this.#peers) {
      this.#review(signs, processor, peer)
      if (peer.refusals === 0 || !membership.expects(processor)) continue
      // Only its neighbours get the probes of a node behind a rejecting firewall.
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

  /** A firewall that rejects this node may let another one through. */
  #askThroughRelays(suspect: Processor): void {
    const membership = this.#membership
    const others = membership
      .candidates()
      .filter(other => membership.expects(other) && !this.#peers.get(other)?.refusals)
    for (const relay of this.#relays.choose(others)) {
      membership.messages.sendProbe(membership.ring, relay, Probe.relayQuestion, suspect)
    }
  }

  /** Forgets refusals that are old, or that a sign of life has followed. */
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
      waitedMs >= Math.max(ANSWER_MS, ANSWER_ROTATIONS * this.#rotationMs()) &&
      now - signs.heardAt(this.#nodeId(processor)) >= UNHEARD_MS
    )
  }

  // ---- silent hosts ----------------------------------------------------------------------------------------------

  /** Returns the longest silence of a watched host that would answer if it were there, ms. */
  #examineSilence(signs: LifeSigns): number {
    const { doubt, timers } = this.#environment
    const { now } = timers
    const watched = this.#watched()
    for (const [processor, peer] of this.#peers) {
      if (!watched.includes(processor)) peer.watchedSince = Number.POSITIVE_INFINITY
    }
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
      // A C daemon does not answer probes, and a firewall may drop echo requests. In GATHER every daemon sends joins.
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
      if (silentMs >= SILENT_MS) silent.push(processor)
    }
    if (longestMs > 0) doubt.checkSocket(now)
    // If all are silent, the fault is likely here. A node that is deaf must not take healthy nodes out of the ring.
    if (silent.length === 0 || !hearsOthers) return longestMs
    // A node that is behind with reading may have the answers in its socket.
    if (doubt.attentiveMs(now) >= SILENT_MS - ASK_HOST_MS && !signs.hasUnread()) this.#membership.hostsSilent(silent)
    return longestMs
  }

  // ---- both ------------------------------------------------------------------------------------------------------

  get #isEnabled(): boolean {
    const { removesDeadDaemons, removesSilentHosts } = this.#environment.timers.parameters
    return removesDeadDaemons || removesSilentHosts
  }

  get #cooperates(): boolean {
    return this.#isEnabled || this.#environment.timers.parameters.usesDeathNotices
  }

  /** Undefined if this node does not watch others. */
  get #signs(): LifeSigns | undefined {
    return this.#isEnabled ? this.#environment.lower.signs : undefined
  }

  /** In COMMIT and RECOVERY a node may wait for a token in silence. */
  #watched(): Processor[] {
    const { self } = this.#environment
    const membership = this.#membership
    if (membership.state === 'gather') return membership.candidates().filter(processor => processor !== self)
    if (membership.state !== 'operational') return []
    return neighboursOf(self, membership.members, member => this.#peers.get(member)?.watches === true)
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
