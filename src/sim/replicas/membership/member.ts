// The process of an embedded node, without its replicas. It runs the real gossip and editor, as
// node/membership/driver.ts does, the real ring, and a model of its peers. Input: datagrams, rings and turns. Output:
// datagrams, the stored list, and the lists that the engine and the services use, each with a delay.

import { type GossipMessage, type GossipOutput, type JoinedPlace, ListGossip } from '../../../node/membership/gossip.js'
import { ListEditor } from '../../../node/membership/list-editor.js'
import { KNET_NODE_ID_MAX } from '../../../node/membership/member-checks.js'
import { type ClusterMember, leavingVoters, memberOf, type NodeList } from '../../../node/membership/node-list.js'
import type { OperatedNode } from '../operator/cluster.js'
import { MS_PER_TURN, TURNS_PER_SECOND } from '../operator/process.js'
import type { MemberHost, MembershipCluster } from './cluster.js'
import { DELAY_MAX_TURNS, type GossipDatagram } from './datagrams.js'
import { SimEditorHost } from './editor-host.js'
import { MemberRing } from './ring.js'

/** How long a node that knows of its removal waits for a newer list. */
const CONTACT_TURNS = 3 * TURNS_PER_SECOND
/** The engine keeps a removed node this long, if that node is on its ring. */
const LINGER_TURNS = TURNS_PER_SECOND
const APPLY_TURNS = 3
const REVIEW_TURNS = 5

interface Peer {
  readonly listed: string
  address: string
  /** The turn at which the engine drops this peer. */
  readonly until: number
}

export class MemberProcess {
  readonly host: MemberHost
  readonly gossip: ListGossip
  readonly ring: MemberRing
  /** The id of the ring on which the services run. */
  serviceRing: string | undefined
  readonly inbox: GossipDatagram[] = []
  /** The nodes of the ring, as this process has last heard. */
  present: readonly number[] = []
  /** The nodes of a ring that this process has yet to hear of. */
  nextRing: readonly number[] | undefined
  stalledUntil = 0
  /** True once the node has stopped as a non-member. Its replicas may still be closing. */
  isExcluded = false
  readonly #cluster: MembershipCluster
  readonly #editorHost: SimEditorHost
  readonly #editor: ListEditor
  readonly #startedAt: number
  #peers = new Map<number, Peer>()
  /** Changes that have yet to reach the engine or a service, in order. */
  #pending: { readonly at: number; readonly apply: () => void }[] = []
  #isConfirmed = false
  #blocked: readonly number[] = []
  #ringTraffic: 'none' | 'dropped' | 'reported' = 'none'
  readonly #hasStoredState: boolean

  constructor(cluster: MembershipCluster, host: MemberHost, given: NodeList, joined: JoinedPlace | undefined) {
    this.host = host
    this.#cluster = cluster
    this.#startedAt = cluster.turns
    this.gossip = new ListGossip({
      nodeId: host.id,
      clusterName: 'simulated',
      given,
      stored: host.stored,
      joined,
      isAuthenticated: cluster.plan.isAuthenticated,
      hasFolder: cluster.plan.hasDisks,
      output: this.#output,
    })
    this.#editorHost = new SimEditorHost(cluster, this)
    this.#editor = new ListEditor(this.#editorHost, {
      gossip: this.gossip,
      peers: this,
      limits: { nodeIdMax: KNET_NODE_ID_MAX, ownAddress: host.address },
      changed: async () => {},
    })
    this.#hasStoredState = host.replicas[0]!.marker !== undefined
    this.ring = new MemberRing(cluster.ringNow, given.nodes.length, {
      nodeId: host.id,
      file: host,
      random: cluster.prng.float,
      peers: () => [...this.#peers.keys()].filter(nodeId => nodeId !== host.id),
      send: (nodeId, bytes) => {
        const target = this.ringAddressOf(nodeId)
        if (target !== undefined) cluster.sendPacket(host, target, bytes)
      },
      dropped: () => {
        if (this.#ringTraffic === 'none') this.#ringTraffic = 'dropped'
      },
    })
    // The engine starts with the given list.
    this.#setPeers(given.nodes.map(memberOf))
    this.#later(APPLY_TURNS, () => this.#setPeers(this.gossip.nodes))
    for (const replica of host.replicas) {
      configure(replica, this.gossip.nodes)
      replica.changing = {
        confirmsVoters: voters => this.gossip.confirmsVoters(this.now, voters),
        leavingVoters: () => leavingVoters(this.gossip.list),
      }
    }
  }

  get now(): number {
    return this.#cluster.turns * MS_PER_TURN
  }

  addressOf(nodeId: number): string | undefined {
    return nodeId === this.host.id ? this.host.address : this.#peers.get(nodeId)?.address
  }

  ringAddressOf(nodeId: number): string | undefined {
    return this.#blocked.includes(nodeId) ? undefined : this.addressOf(nodeId)
  }

  /** Makes a call in the next turn of this process. It never settles if the process exits meanwhile. */
  async edit(call: (editor: ListEditor) => Promise<void>): Promise<void> {
    await this.#editorHost.timers.pause(0)
    await call(this.#editor)
  }

  turn(): void {
    const { gossip, now } = this
    const { turns } = this.#cluster
    for (const [nodeId, { until }] of this.#peers) if (until <= turns) this.#peers.delete(nodeId)
    if (this.stalledUntil > turns || this.isExcluded) return
    while (this.#pending.length > 0 && this.#pending[0]!.at <= turns) this.#pending.shift()!.apply()
    if (this.nextRing !== undefined) {
      this.present = this.nextRing
      this.nextRing = undefined
      gossip.ringChanged(now, this.present)
    }
    // The driver starts the gossip when the engine has the stored list.
    if (turns < this.#startedAt + APPLY_TURNS) return
    const isRead = !this.#hasStoredState || this.host.replicas[0]!.process !== undefined
    if (isRead && !gossip.isRemoved) gossip.opened(now)
    if (this.#ringTraffic === 'dropped') {
      this.#ringTraffic = 'reported'
      gossip.ringTrafficSeen(now)
    }
    if (this.inbox.length > 0) for (const each of this.inbox.splice(0)) gossip.receive(now, each.source, each.message)
    if (!this.#isConfirmed) this.#confirm()
    this.#editorHost.runTimers()
    if ((turns + this.host.id) % REVIEW_TURNS === 0) this.#editor.review()
    if (gossip.nextDeadline <= now) gossip.expire(now)
  }

  #confirm(): void {
    const { gossip } = this
    const turns = this.#cluster.turns - this.#startedAt
    if (gossip.isRemoved) {
      // A node that was added again cannot know that without a peer, so this stop is always permitted.
      if (turns >= CONTACT_TURNS && !this.isExcluded) this.#stop()
    } else if (gossip.hasHeard || turns >= CONTACT_TURNS / 10) {
      this.#isConfirmed = true
      gossip.started()
    }
  }

  #stop(): void {
    this.isExcluded = true
    this.#cluster.tell(`node ${this.host.id} is not a member`)
    this.#cluster.stop(this.host)
  }

  get #output(): GossipOutput {
    const cluster = this.#cluster
    const { host } = this
    return {
      send: (target: string, message: GossipMessage) => cluster.send(host, target, message),
      addressOf: nodeId => this.addressOf(nodeId),
      hint: (nodeId, address) => {
        const peer = this.#peers.get(nodeId)
        if (peer !== undefined) peer.address = address
      },
      lookUp: () => {},
      resolve: () => ({ found: [] }),
      block: nodeIds => {
        this.#blocked = nodeIds
      },
      connect: () => this.#later(1, () => this.ring.connect(cluster.ringNow)),
      directories: () => host.replicas[0]!.process?.replica.status.directories,
      nodesChanged: () => this.#apply(),
      catchUp: done => {
        this.#editor.catchUp().then(done)
      },
      store: known => {
        cluster.checker.stored(host.id, known.list)
        if (cluster.plan.hasDisks) host.stored = known
      },
      record: known => {
        if (cluster.plan.hasDisks) host.stored = known
      },
      excluded: () => {
        cluster.checker.excluded(host.id, this.#startedAt - DELAY_MAX_TURNS)
        this.#editor.excluded()
        this.#stop()
      },
      superseded: () => {
        cluster.checker.superseded(host.id, host.isSuperseded)
        this.#stop()
      },
      retired: () => {
        cluster.checker.retired(host.id, host.isRetired)
        this.#stop()
      },
      log: (_, message) => cluster.tell(`  node ${host.id}: ${message}`),
    }
  }

  #apply(): void {
    const { plan } = this.#cluster
    const { nodes } = this.gossip
    this.#later(APPLY_TURNS, () => this.#setPeers(nodes))
    for (const [i, replica] of this.host.replicas.entries()) {
      this.#later(i === 0 ? APPLY_TURNS : plan.lagTurns, () => configure(replica, nodes))
    }
  }

  #later(turnsMax: number, apply: () => void): void {
    const { turns, prng } = this.#cluster
    this.#pending.push({ at: turns + prng.int(turnsMax), apply })
  }

  #setPeers(nodes: readonly ClusterMember[]): void {
    const before = this.#peers
    const until = this.#cluster.turns + LINGER_TURNS
    this.#peers = new Map()
    for (const [nodeId, peer] of before) {
      if (this.present.includes(nodeId)) this.#peers.set(nodeId, { ...peer, until: Math.min(peer.until, until) })
    }
    for (const { nodeId, address: listed } of nodes) {
      const known = before.get(nodeId)
      const address = known?.listed === listed ? known.address : listed
      this.#peers.set(nodeId, { listed, address, until: Number.POSITIVE_INFINITY })
    }
    this.ring.listChanged(this.#cluster.ringNow, nodes.length)
  }
}

function configure(replica: OperatedNode, members: readonly ClusterMember[]): void {
  const idsOf = (some: readonly ClusterMember[]): number[] => some.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  replica.lists = { nodes: idsOf(members), voters: idsOf(members.filter(({ sharedState }) => sharedState !== false)) }
}
