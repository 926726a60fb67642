// Hosts for embedded nodes whose list changes. Each service is a cluster of the operator histories, and all services
// get the same rings and faults. In: what an operator or a fault does to a host, and turns. The real ring
// (ring.ts) decides the membership. Its packets pass only between nodes that have each other's current address.

import type { GossipMessage, JoinedPlace, KnownList } from '../../../node/membership/gossip.js'
import { findNode, givenList, type NodeList } from '../../../node/membership/node-list.js'
import { Prng } from '../../prng.js'
import { OperatedCluster, type OperatedNode } from '../operator/cluster.js'
import { modelDisk } from '../operator/node-disk.js'
import type { ClusterPlan } from '../operator/plan.js'
import { MS_PER_TURN } from '../operator/process.js'
import { MembershipChecker } from './checker.js'
import { DatagramNetwork } from './datagrams.js'
import { MemberProcess } from './member.js'

const HOST_IDS = [1, 2, 3, 4, 5, 6] as const
/** A packet of the ring takes this part of a turn. */
const HOPS_PER_TURN = 5
const LOAD = 0.3

export interface MembershipPlan {
  /** The first nodes, and those of them that have no vote. */
  readonly nodes: readonly number[]
  readonly withoutVote: readonly number[]
  readonly hasDisks: boolean
  /** The first service holds the list. */
  readonly services: readonly ('maps' | 'queues' | 'locks')[]
  /** A new list takes up to this many turns to reach a further service. */
  readonly lagTurns: number
  readonly isAuthenticated: boolean
  readonly usesDirectReports: boolean
}

export interface MemberHost {
  readonly id: number
  /** The node's part in each service. */
  readonly replicas: readonly OperatedNode[]
  address: string
  /** Hosts on one side of a partition have the same number. */
  side: number
  stored: KnownList | undefined
  /** True while a host whose disk has been replaced has this id. */
  isSuperseded: boolean
  /** True while an emptied host at a retired address has this id. */
  isRetired: boolean
  ringSeq: number
  process: MemberProcess | undefined
}

/** The address and disks that a host keeps when another one gets its id. */
export interface Machine extends Pick<MemberHost, 'address' | 'stored' | 'isSuperseded' | 'isRetired'> {
  readonly disks: readonly Pick<OperatedNode, 'disk' | 'marker'>[]
}

interface RingPacket {
  readonly from: MemberHost
  readonly source: string
  readonly target: string
  readonly bytes: Uint8Array
}

/** A service whose rings are decided outside. */
class Service extends OperatedCluster {
  override followNetwork(): void {}
}

export class MembershipCluster {
  readonly plan: MembershipPlan
  readonly prng: Prng
  readonly tell: (line: string) => void
  readonly services: readonly OperatedCluster[]
  readonly hosts: readonly MemberHost[]
  readonly checker: MembershipChecker
  readonly network: DatagramNetwork
  turns = 0
  /** The time of the rings, which advances within a turn. */
  ringNow = 0
  #packets: RingPacket[] = []

  constructor(plan: MembershipPlan, seed: number, tell: (line: string) => void) {
    this.plan = plan
    this.prng = new Prng(seed, 'hosts')
    this.tell = tell
    this.network = new DatagramNetwork(new Prng(seed, 'datagrams'))
    this.services = plan.services.map(
      name => new Service(servicePlan(plan, name), new Prng(seed, name), modelDisk, line => tell(`${name}: ${line}`)),
    )
    this.hosts = HOST_IDS.map((id, i) => {
      const replicas = this.services.map(({ nodes }) => nodes[i]!)
      const machine = { address: `10.0.0.${id}`, stored: undefined, isSuperseded: false, isRetired: false }
      return { id, replicas, ...machine, side: 0, ringSeq: 0, process: undefined }
    })
    this.checker = new MembershipChecker(this.firstList, this.services[0]!.checker, tell)
  }

  /** The list with which the cluster was founded, with the current addresses. */
  get firstList(): NodeList {
    const { nodes, withoutVote } = this.plan
    const members = nodes.map(nodeId => ({ nodeId, address: this.host(nodeId).address }))
    return givenList(
      members.map(member => ({ ...member, sharedState: !withoutVote.includes(member.nodeId) })),
      0,
    )
  }

  get listed(): readonly MemberHost[] {
    return this.hosts.filter(({ id }) => this.checker.isListed(id))
  }

  get violation(): string | undefined {
    return this.services.find(({ checker }) => checker.violation !== undefined)?.checker.violation
  }

  host(nodeId: number): MemberHost {
    return this.hosts[nodeId - 1]!
  }

  /** Starts a node as `startNode` does. */
  start(host: MemberHost, given: NodeList, joined?: JoinedPlace): void {
    if (host.process !== undefined) return
    this.tell(`node ${host.id} starts at ${host.address}, given ${given.nodes.map(({ nodeId }) => nodeId).join(' ')}`)
    host.process = new MemberProcess(this, host, given, joined)
    this.#inServices(host, (service, node) => service.start(node))
  }

  /** Starts a node as `joinCluster` does, if the member can be reached and lists it. */
  join(host: MemberHost, { process, side }: MemberHost): boolean {
    if (host.process !== undefined || process === undefined || process.isExcluded || side !== host.side) return false
    const { gossip } = process
    const own = findNode(gossip.list, host.id)
    if (own === undefined || gossip.list.id.version === 0) return false
    const nodes = gossip.list.nodes.map(node => ({ ...node, address: gossip.addressFor(node) }))
    const { stored } = host
    const previous = stored?.given?.find(({ nodeId }) => nodeId === host.id)?.address
    const isStoredNewer = stored !== undefined && stored.list.id.version > gossip.list.id.version
    host.stored = { list: isStoredNewer ? stored.list : { ...gossip.list, nodes }, removedAt: stored?.removedAt }
    this.start(host, givenList([{ nodeId: host.id, address: host.address }], 0), { previous, isFallback: false })
    if (!this.plan.hasDisks) host.stored = undefined
    return true
  }

  stop(host: MemberHost): void {
    // A replica that is still opening its directory has nothing to hand over.
    this.#inServices(host, (service, node) => (node.process === undefined ? service.kill(node) : service.stop(node)))
  }

  crash(host: MemberHost, isPowerCut: boolean): void {
    if (host.process === undefined) return
    this.#inServices(host, (service, node) => (isPowerCut ? service.cutPower(node) : service.kill(node)))
    host.process = undefined
  }

  /** Gives a stopped node an empty disk. */
  replaceDisk(host: MemberHost): void {
    this.tell(`node ${host.id} gets an empty disk`)
    host.stored = undefined
    this.#inServices(host, (service, node) => {
      service.replaceDisk(node)
      node.host.ringSeq = 1
    })
  }

  /** Locks are committed in memory, so crashes may lose them until the nodes next agree. */
  excuseLostLocks(): void {
    for (const { plan, checker } of this.services)
      if (plan.commitsInMemory && plan.onDisk.length > 0) checker.excuse('locks')
  }

  /** Gives a stopped node a new address. */
  move(host: MemberHost): void {
    host.address = `10.${1 + (this.turns >> 8)}.${this.turns & 255}.${host.id}`
    this.checker.sights.add('new address')
  }

  machineOf({ address, stored, isSuperseded, isRetired, replicas }: MemberHost): Machine {
    return { address, stored, isSuperseded, isRetired, disks: replicas.map(({ disk, marker }) => ({ disk, marker })) }
  }

  /** Lets another machine run as a stopped node. */
  install(host: MemberHost, { disks, ...machine }: Machine): void {
    this.tell(
      `node ${host.id} is now the ${machine.isSuperseded || machine.isRetired ? 'old' : 'new'} host at ${machine.address}`,
    )
    Object.assign(host, machine)
    for (const [i, replica] of host.replicas.entries()) Object.assign(replica, disks[i])
  }

  /** Blocks the event loop of a node. Its engine keeps running. */
  stall({ id, process, replicas }: MemberHost, turns: number): void {
    if (process === undefined) return
    this.tell(`node ${id} stalls for ${turns} turns`)
    for (const each of [process, ...replicas.map(node => node.process)]) {
      if (each !== undefined) each.stalledUntil = this.turns + turns
    }
  }

  /** Unlisted hosts form one more side, so a call without arguments heals the partition. */
  partition(...sides: readonly (readonly MemberHost[])[]): void {
    for (const host of this.hosts) host.side = 1 + sides.findIndex(side => side.includes(host))
    this.tell(`the sides of the network are ${this.hosts.map(({ side }) => side).join(' ')}`)
  }

  sendPacket(from: MemberHost, target: string, bytes: Uint8Array): void {
    this.#packets.push({ from, source: from.address, target, bytes })
  }

  send(from: MemberHost, target: string, message: GossipMessage): void {
    const isReachable = this.hosts.some(({ address, side }) => address === target && side === from.side)
    if (isReachable) this.network.send({ source: from.address, target, message })
  }

  turn(): void {
    this.turns++
    for (let hop = 0; hop < HOPS_PER_TURN; hop++) this.#runRings()
    for (const host of this.hosts) this.#followRing(host)
    for (const service of this.services) service.turn()
    for (const datagram of this.network.turn()) {
      this.hosts.find(({ address }) => address === datagram.target)?.process?.inbox.push(datagram)
    }
    for (const host of this.hosts) {
      if (host.process === undefined) continue
      const state = host.replicas[0]!.process?.state
      if (state !== undefined) this.checker.entryIn(state, this.turns)
      host.process.turn()
      if (host.replicas.some(node => node.host.isUp)) continue
      host.process.ring.leave(this.ringNow)
      host.process = undefined
    }
  }

  #inServices({ replicas }: MemberHost, act: (service: OperatedCluster, node: OperatedNode) => void): void {
    for (const [i, service] of this.services.entries()) act(service, replicas[i]!)
  }

  #runRings(): void {
    this.ringNow += MS_PER_TURN / HOPS_PER_TURN
    const packets = this.#packets
    if (packets.length > 0) this.#packets = []
    for (const { from, source, target, bytes } of packets) {
      const process = this.hosts.find(({ address, side }) => address === target && side === from.side)?.process
      if (process?.ringAddressOf(from.id) === source) process.ring.receive(this.ringNow, bytes, source)
    }
    for (const { process } of this.hosts) process?.ring.expire(this.ringNow)
  }

  /** The services get a ring once all its members have installed it, and make no progress while it is broken. */
  #followRing({ process, side, replicas }: MemberHost): void {
    if (process === undefined) return
    const { installed } = process.ring
    const group = installed?.members.map(id => this.host(id)) ?? []
    const isNew = installed !== undefined && installed.id !== process.serviceRing
    if (isNew && group.every(other => other.process?.ring.installed?.id === installed.id)) this.#formRing(group)
    const isBroken = installed?.id !== process.serviceRing || group.some(other => other.side !== side)
    for (const replica of replicas) replica.isPaused = isBroken
  }

  #formRing(group: readonly MemberHost[]): void {
    for (const [i, service] of this.services.entries()) {
      const hosts = group.map(({ replicas }) => replicas[i]!.host).filter(({ isUp }) => isUp)
      if (hosts.length > 0) service.formRings([hosts])
    }
    const ids = group.map(({ id }) => id)
    const superseded = ids.filter(id => this.host(id).isSuperseded || this.host(id).isRetired)
    this.checker.ringFormed(ids, superseded)
    for (const { process } of group) {
      process!.serviceRing = process!.ring.installed?.id
      process!.nextRing = ids
    }
  }
}

function servicePlan(
  { hasDisks, usesDirectReports }: MembershipPlan,
  name: MembershipPlan['services'][number],
): ClusterPlan {
  return {
    setup: hasDisks ? 'durable' : 'memory',
    nodes: HOST_IDS,
    voters: HOST_IDS,
    onDisk: hasDisks ? HOST_IDS : [],
    isEmbedded: true,
    hasSafeDelivery: true,
    usesDirectReports,
    commitsInMemory: name === 'locks',
    quorum: undefined,
    chunkBytes: 2000,
    load: LOAD,
  }
}
