// The fuzzed ring: honest nodes on a simulated network in virtual time. Every datagram can be captured, and arbitrary
// bytes can be injected into any node. Input: a plan, and a referee that receives all node events. Output: the ring's
// behaviour. Must not depend on the attacker or the checkers.

import type { WireGeneration } from '../../base/wire/generation.js'
import type { LegacyName } from '../../base/wire/legacy-behaviour.js'
import { ClusterNode } from '../../engine/node/node.js'
import type { TotemParameters } from '../../engine/totem/parameters.js'
import type { ConfigurationChange, RingIdentity, TotemObserver } from '../../engine/totem/types.js'
import { hashBytes } from '../../runtime/recorder/payload-hash.js'
import { EventSchedule } from '../event-schedule.js'
import { carryOut, type Fault, type FaultTarget } from '../faults.js'
import { type HostEvents, SimHost } from '../host.js'
import { type Datagram, Network, type NetworkConditions } from '../network.js'
import { Prng } from '../prng.js'
import type { SimNodeConfig, SimNodeFactory } from '../sim-node.js'
import { EVERYBODY } from './captures.js'

/** The description of a fuzzed ring, as plain data. */
export interface RingPlan {
  readonly seed: number
  readonly nodeIds: readonly number[]
  readonly bigEndian: readonly boolean[]
  /** The legacy wire generation to use. Defaults to that of corosync 3. */
  readonly wire?: LegacyName
  readonly totem: TotemParameters
  readonly firstSeq: number
  readonly conditions: NetworkConditions
}

/** Receives the events of the running nodes, in order. */
export interface Referee {
  started(host: SimHost): void
  ended(host: SimHost): void
  configured(host: SimHost, change: ConfigurationChange): void
  numbered(host: SimHost, ring: RingIdentity, seq: number, hash: number): void
  delivered(host: SimHost, ring: RingIdentity, seq: number, origin: number, hash: number): void
}

/** A callback that receives every datagram that a member sends. */
export type Tap = (from: number, to: number, buf: Uint8Array, off: number, len: number) => void

class TappedNetwork extends Network {
  tap: Tap = () => {}

  override unicast(now: number, from: number, to: number, buf: Uint8Array, off: number, len: number): void {
    this.tap(from, to, buf, off, len)
    super.unicast(now, from, to, buf, off, len)
  }

  override multicast(...args: Parameters<Network['multicast']>): void {
    const [, from, , buf, off, len] = args
    this.tap(from, EVERYBODY, buf, off, len)
    super.multicast(...args)
  }
}

/** The configuration that a host installed last. */
interface Standing {
  ring: string
  members: readonly number[]
}

const NOWHERE: Standing = { ring: '', members: [] }

export class FuzzRing implements HostEvents, FaultTarget {
  readonly plan: RingPlan
  readonly queue = new EventSchedule()
  readonly network: TappedNetwork
  readonly hosts: readonly SimHost[]
  now = 0
  /** While true, faults are injected and reverted. */
  faulty = true
  /** The number of simulation events processed so far: datagram arrivals, timer expiries and scheduled actions. */
  events = 0
  /** The total number of events that the nodes have reported to their observers. */
  observed = 0
  lastInstallMs = 0
  /**
   * For each host, the last installed configuration and its ring sequence number. The number survives a node restart.
   */
  readonly #standings: Standing[]
  readonly #ringSeqs: number[]
  readonly #referee: () => Referee
  readonly #datagram: Datagram = { buf: new Uint8Array(0), len: 0, from: 0, link: 0, holders: 1 }
  readonly #broken: (text: string) => void
  readonly #nodes: (ClusterNode | undefined)[] = []

  /**
   * `referee` is called for each event to get the current referee. `broken` receives violations of rules that always
   * apply.
   */
  constructor(
    plan: RingPlan,
    wire: (plan: RingPlan, host: number) => WireGeneration,
    referee: () => Referee,
    broken: (text: string) => void,
  ) {
    this.plan = plan
    this.#referee = referee
    this.#broken = broken
    const size = plan.nodeIds.length
    this.network = new TappedNetwork(size, this.queue, new Prng(plan.seed, 'network'), plan.conditions)
    this.#standings = plan.nodeIds.map(() => NOWHERE)
    this.#ringSeqs = plan.nodeIds.map(() => 0)
    this.hosts = plan.nodeIds.map((nodeId, index) => {
      const config: SimNodeConfig = {
        nodeId,
        memberNodeIds: plan.nodeIds,
        totem: plan.totem,
        wire: wire(plan, index),
      }
      const prng = new Prng(plan.seed, `host ${index}`)
      return new SimHost(index, plan.nodeIds, config, this.#factory(index), this.network, prng, this)
    })
  }

  /** The node that runs on a host. */
  node(index: number): ClusterNode {
    return this.#nodes[index]!
  }

  /** Advances virtual time. Throws after `eventLimit` events, to stop a node that loops without time advancing. */
  runUntil(end: number, eventLimit: number): void {
    const { queue, hosts } = this
    const last = this.events + eventLimit
    for (;;) {
      let time = queue.nextTime()
      let due = -1
      for (let i = 0; i < hosts.length; i++) {
        const { deadline } = hosts[i]!
        if (deadline < time) {
          time = deadline
          due = i
        }
      }
      if (time > end) break
      if (++this.events > last) throw new Error(`${eventLimit} events did not bring the time to ${end} ms`)
      this.now = time
      if (due >= 0) hosts[due]!.expire(time)
      else this.#dispatch(time)
    }
    this.now = Math.max(this.now, end)
  }

  /** Passes bytes to a node as a received datagram. The node must not modify them. */
  inject(index: number, buf: Uint8Array, len: number): void {
    const host = this.hosts[index]!
    const datagram = this.#datagram
    datagram.buf = buf
    datagram.len = len
    datagram.holders = 1
    this.#receive(host, datagram)
  }

  carryOut(fault: Fault): void {
    carryOut(this, this.now, fault)
  }

  /** Heals the network, and resumes or restarts every host. */
  endFaults(): void {
    this.faulty = false
    this.network.heal(this.now)
    for (const host of this.hosts) {
      if (host.state === 'paused') host.resume(this.now, true)
      if (host.isLeaving) host.leave(this.now)
      if (host.state === 'down') host.start(this.now)
    }
    this.faulty = true
  }

  /** Whether all hosts have installed the same regular configuration, and it contains all of them. */
  isWhole(): boolean {
    const first = this.#standings[0]!
    if (first.members.length !== this.hosts.length) return false
    return this.hosts.every(
      host =>
        host.state === 'running' &&
        host.totemState === 'operational' &&
        this.#standings[host.index]!.ring === first.ring,
    )
  }

  /** The lowest sequence number among the rings that the hosts installed last. */
  oldestRingSeq(): number {
    return Math.min(...this.#ringSeqs)
  }

  describe(): string {
    return this.hosts
      .map(host => {
        const { ring, members } = this.#standings[host.index]!
        return `${host.nodeId} ${host.totemState} in ${ring} {${members.join(' ')}}`
      })
      .join(', ')
  }

  #factory(index: number): SimNodeFactory {
    return (config, services) => {
      const node = new ClusterNode({
        config,
        output: services.output,
        random: services.random,
        observer: services.observer,
        firstSeq: this.plan.firstSeq,
        strict: true,
      })
      this.#nodes[index] = node
      return node
    }
  }

  #dispatch(now: number): void {
    const event = this.queue.pop()
    const { datagram, action } = event
    if (datagram !== undefined) {
      this.#receive(this.hosts[event.to]!, datagram)
      this.network.release(datagram)
    } else {
      action?.(now)
    }
    this.queue.recycle(event)
  }

  #receive(host: SimHost, datagram: Datagram): void {
    const { buf, len } = datagram
    const before = hashBytes(buf, 0, len)
    host.receive(this.now, datagram)
    if (hashBytes(buf, 0, len) !== before) this.#broken(`node ${host.nodeId} wrote into a datagram it received`)
  }

  // ---- events from hosts and faults ----

  tell(): void {}

  paused(): void {}

  resumed(): void {}

  diskDamaged(): void {}

  started(host: SimHost): void {
    this.#referee().started(host)
  }

  leaving(): void {}

  ended(host: SimHost): void {
    this.#standings[host.index] = NOWHERE
    this.#referee().ended(host)
  }

  log(): void {}

  persisted(): void {}

  shutdownRequested(host: SimHost, reason: string): void {
    this.#broken(`node ${host.nodeId} requested a shutdown: ${reason}`)
  }

  observer(host: SimHost): TotemObserver {
    return {
      numbered: (ring, seq, buf, off, len) => {
        this.observed++
        this.#referee().numbered(host, ring, seq, hashBytes(buf, off, len))
      },
      delivered: (ring, seq, origin, buf, off, len) => {
        this.observed++
        this.#referee().delivered(host, ring, seq, origin, hashBytes(buf, off, len))
      },
      configured: change => {
        this.observed++
        if (change.kind === 'regular') {
          this.lastInstallMs = this.now
          this.#standings[host.index] = { ring: `${change.ring.nodeId}.${change.ring.seq}`, members: change.members }
          this.#ringSeqs[host.index] = change.ring.seq
        }
        this.#referee().configured(host, change)
      },
      entered: state => {
        this.observed++
        host.totemState = state
      },
    }
  }
}
