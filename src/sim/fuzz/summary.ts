// Fuzzing statistics, by message type and by how the receiving node handled the message.

import type { Label } from './attacker.js'
import { FAST_PATH_KINDS } from './captures.js'
import { PAYLOADS } from './payload.js'

/** The ways in which a node can handle an injected datagram. */
export const OUTCOMES = ['refused', 'dropped', 'unmoved', 'acted'] as const
/**
 * `refused`: a decoder rejected it. `dropped`: it was well formed but not applicable in the node's state. `unmoved`: it
 * was accepted with no visible effect (a duplicate, a stale token, an out-of-order multicast). `acted`: the node sent
 * or delivered something, changed state or set a timer.
 */
export type Outcome = (typeof OUTCOMES)[number]

export const LABELS: readonly Label[] = [...FAST_PATH_KINDS, ...PAYLOADS]

export type Tally = Record<Outcome, number>

export class Summary {
  readonly tallies = new Map<Label, Tally>(
    LABELS.map(label => [label, { refused: 0, dropped: 0, unmoved: 0, acted: 0 }]),
  )
  /** The number of forged payloads that a member put into the total order. `services` counts their rejections. */
  readonly ordered = new Map<Label, number>(PAYLOADS.map(label => [label, 0]))
  /** Rejections by the layers above the ring, summed over all nodes. */
  readonly services = { packets: 0, messages: 0, groups: 0, sync: 0, table: 0, cpg: 0 }
  disagreeingPackets = 0
  disagreeingMoves = 0
  packets = 0
  /** How often the ring had to converge, and how often that took longer than L1 allows after ordinary faults. */
  settles = 0
  lateSettles = 0
  rounds = 0
  sessions = 0
  virtualMs = 0
  events = 0
  installations = 0

  count(label: Label, outcome: Outcome): void {
    this.tallies.get(label)![outcome]++
    this.packets++
  }

  countOrdered(label: Label): void {
    this.ordered.set(label, (this.ordered.get(label) ?? 0) + 1)
    this.packets++
  }

  add(other: Summary): void {
    for (const [label, tally] of other.tallies) {
      const mine = this.tallies.get(label)!
      for (const outcome of OUTCOMES) mine[outcome] += tally[outcome]
    }
    for (const [label, count] of other.ordered) this.ordered.set(label, this.ordered.get(label)! + count)
    for (const key of Object.keys(this.services) as (keyof Summary['services'])[]) {
      this.services[key] += other.services[key]
    }
    this.disagreeingPackets += other.disagreeingPackets
    this.disagreeingMoves += other.disagreeingMoves
    this.packets += other.packets
    this.settles += other.settles
    this.lateSettles += other.lateSettles
    this.rounds += other.rounds
    this.sessions += other.sessions
    this.virtualMs += other.virtualMs
    this.events += other.events
    this.installations += other.installations
  }
}
