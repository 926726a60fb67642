// The checker for rounds that forge the ring's own messages. It enforces the properties that each node must keep on any
// input, and only counts disagreements between nodes.
//
// Enforced: C1 (a node is in its own configurations), C3 (ring numbers increase), C4 (every regular configuration
// follows a transitional one with the same id, whose members are in both rings), B2, D5 and D7 (packets are delivered
// in order, without duplicates, and without gaps in a regular configuration). Counted: different packets delivered
// under one number on one ring (D4), and members of one transitional configuration that delivered different numbers of
// packets (D2).

import { type ConfigurationChange, type RingIdentity, ringText } from '../../engine/totem/types.js'
import { GroupChecker } from '../checker/groups.js'
import type { SimHost } from '../host.js'
import type { Referee } from './ring.js'

/** The number of rings remembered for counting disagreements. */
const RINGS_MAX = 8
/** The number of packets remembered per ring. */
const PACKETS_MAX = 4096

interface Seen {
  /** Regular configuration installed last; empty before the first. */
  members: readonly number[]
  ring: RingIdentity
  /** The node's current transitional configuration, or undefined in a regular configuration. */
  passing: ConfigurationChange | undefined
  /** The sequence number of the last packet delivered on the current ring, or -1. */
  last: number
  delivered: number
}

interface RingMemory {
  readonly hashes: Map<number, number>
  /** The number of packets delivered, keyed by the next ring and the transitional members. */
  readonly moves: Map<string, number>
}

export interface Disagreements {
  /** Deliveries that differed from another member's packet with the same number. */
  packets: number
  /** Ring transitions in which two members had delivered different numbers of packets. */
  moves: number
}

export class LocalReferee implements Referee {
  readonly violations: string[] = []
  readonly disagreements: Disagreements = { packets: 0, moves: 0 }
  readonly #seen = new Map<SimHost, Seen>()
  readonly #rings = new Map<string, RingMemory>()

  started(host: SimHost): void {
    this.#seen.delete(host)
  }

  ended(host: SimHost): void {
    this.#seen.delete(host)
  }

  configured(host: SimHost, change: ConfigurationChange): void {
    const { nodeId } = host
    const seen = this.#seen.get(host)
    if (!change.members.includes(nodeId)) this.#fail('C1', host, `${change.kind} configuration without itself`)
    if (change.kind === 'transitional') {
      if (seen?.passing !== undefined) this.#fail('C4', host, 'two transitional configurations in a row')
      if (seen !== undefined) {
        const strange = change.members.filter(member => !seen.members.includes(member))
        if (strange.length > 0)
          this.#fail('C4', host, `the transitional configuration includes ${strange.join(' ')} of another ring`)
        seen.passing = change
      } else {
        this.#seen.set(host, this.#blank(change))
      }
      return
    }
    const before = seen ?? this.#blank(undefined)
    if (seen !== undefined) {
      const { passing } = seen
      if (passing === undefined || ringText(passing.ring) !== ringText(change.ring)) {
        this.#fail('C4', host, `${ringText(change.ring)} installed without its transitional configuration`)
      } else if (passing.members.some(member => !change.members.includes(member))) {
        this.#fail('C4', host, `a member of the transitional configuration is missing from ${ringText(change.ring)}`)
      }
      if (seen.ring.nodeId !== 0 && change.ring.seq <= seen.ring.seq) {
        this.#fail('C3', host, `${ringText(change.ring)} installed after ${ringText(seen.ring)}`)
      }
      if (seen.ring.nodeId !== 0 && passing !== undefined) this.#noteMove(seen, passing)
    }
    before.members = change.members
    before.ring = change.ring
    before.passing = undefined
    before.last = -1
    before.delivered = 0
    this.#seen.set(host, before)
  }

  numbered(): void {}

  delivered(host: SimHost, ring: RingIdentity, seq: number, _origin: number, hash: number): void {
    const seen = this.#seen.get(host)
    // The host's current ring was installed before this checker started.
    if (seen === undefined || seen.ring.nodeId === 0) return
    if (ringText(ring) !== ringText(seen.ring)) {
      this.#fail('B3', host, `delivered ${ringText(ring)}/${seq} in ${ringText(seen.ring)}`)
      return
    }
    const step = (seq - seen.last) >>> 0
    if (seen.last >= 0 && (step === 0 || step >= 0x80000000)) {
      this.#fail('D7', host, `delivered ${seq} of ${ringText(ring)} after ${seen.last}`)
    } else if (seen.last >= 0 && step > 1 && seen.passing === undefined) {
      this.#fail('D5', host, `delivered ${seq} of ${ringText(ring)} after ${seen.last}, in a regular configuration`)
    }
    seen.last = seq
    seen.delivered++
    const { hashes } = this.#memory(ring)
    const known = hashes.get(seq)
    if (known === undefined) {
      if (hashes.size < PACKETS_MAX) hashes.set(seq, hash)
    } else if (known !== hash) {
      this.disagreements.packets++
    }
  }

  #noteMove(seen: Seen, passing: ConfigurationChange): void {
    const { moves } = this.#memory(seen.ring)
    const key = `${ringText(passing.ring)} ${passing.members.join(' ')}`
    const known = moves.get(key)
    if (known === undefined) moves.set(key, seen.delivered)
    else if (known !== seen.delivered) this.disagreements.moves++
  }

  #memory(ring: RingIdentity): RingMemory {
    const key = ringText(ring)
    let memory = this.#rings.get(key)
    if (memory === undefined) {
      memory = { hashes: new Map(), moves: new Map() }
      this.#rings.set(key, memory)
      if (this.#rings.size > RINGS_MAX) this.#rings.delete(this.#rings.keys().next().value!)
    }
    return memory
  }

  #blank(passing: ConfigurationChange | undefined): Seen {
    return { members: [], ring: { nodeId: 0, seq: 0 }, passing, last: -1, delivered: 0 }
  }

  #fail(property: string, host: SimHost, text: string): void {
    this.violations.push(`${property} node ${host.nodeId}: ${text}`)
  }
}

/** A group checker that checks nothing, so that clients can keep running while their events are ignored. */
export class DeafGroups extends GroupChecker {
  override delivered(): void {}
  override ringChanged(): void {}
  override beginReplica(): void {}
  override membershipChanged(...[receiver, change]: Parameters<GroupChecker['membershipChanged']>): void {
    if (change.joined.some(joined => joined.pid === receiver.pid)) receiver.joined = true
    if (change.left.some(left => left.pid === receiver.pid)) receiver.over = true
  }
}
