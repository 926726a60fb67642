// Changes the node list: for the application, for nodes that join, and in the background to complete removals. In:
// changes. Out: committed lists, which it passes to the gossip. changes.ts has the rules. All I/O goes through an
// `EditorHost`, so that the simulator runs this code.

import { CsError } from '../../base/cs-errors.js'
import type { LogLevel } from '../../base/log-types.js'
import { ClosedError, NoQuorumError, WaitTimeoutError } from '../../connection/core/errors.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { PeerControl } from '../../connection/core/peer-control.js'
import type { Timers } from '../../connection/core/timers.js'
import type { WaitOptions } from '../../connection/core/validation/wait-options.js'
import { parseIp } from '../../engine/config/ip.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import { changedList, checkFree, droppableNodes, type ListChange, notListed, refusal } from './changes.js'
import type { ListGossip } from './gossip.js'
import type { ListStore } from './list-store.js'
import { checkedMember, type MemberLimits } from './member-checks.js'
import { type ClusterMember, compareLists, findNode, listedVoters, type NodeList } from './node-list.js'

/** How long a member of the ring may take to report its list, and how often it is asked. */
const PEER_REPLY_MS = 5000
const PEER_RETRY_MS = 100
const REMOVAL_WAIT_MS = 60_000
const REMOVAL_POLL_MS = 20
/** The pause after a change in the background has failed. */
const RETRY_MS = 1000

/** A replica in this process whose voters follow the node list. */
export interface FollowingReplica {
  readonly name: string
  /** Undefined while the voters are unknown or may still change. */
  settledVoters(): readonly number[] | undefined
  /** Resolves when the replica has every change of voters that was committed before the call. */
  sync(): Promise<void>
}

/** The node on which the editor runs. */
export interface EditorHost {
  readonly nodeId: number
  /** The nodes of the ring. */
  readonly members: readonly number[]
  readonly isClosed: boolean
  readonly timers: Omit<Timers, 'timeOfDay'>
  readonly store: Pick<ListStore, keyof ListStore>
  followingReplicas(): readonly FollowingReplica[]
  /** The name of an application's replica that has a majority only with this node. */
  replicaThatNeeds(nodeId: number, staying: readonly number[]): string | undefined
  /** How long the ring may take to exclude a node that has stopped. */
  detectionMs(): Promise<number>
  /** The numeric addresses of a host name; none if it does not resolve. */
  lookUp(name: string): Promise<readonly string[]>
  newClusterId(): string
  log(level: LogLevel, message: string): void
  close(): Promise<void>
}

export interface EditorParts {
  readonly gossip: ListGossip
  readonly peers: Pick<PeerControl, 'addressOf'>
  readonly limits: MemberLimits
  /** Throws if no node may be listed under this address or name. `hosts` are its numeric addresses. */
  readonly checkHosts?: ((address: string, hosts: readonly string[]) => void) | undefined
  /** Call this after each call of the gossip. Resolves when the engine has its nodes. */
  readonly changed: () => Promise<void>
}

export class ListEditor {
  /** True once the application has called `remove` for this node. */
  isRemovingItself = false
  readonly #host: EditorHost
  readonly #parts: EditorParts
  /** Addresses that this node uses already, and commits when it has a majority. */
  readonly #moves = new Map<number, string>()
  /** This node's own move, until it is committed. */
  #announcement: ListChange | undefined
  #isBusy = false
  #retryAt = 0
  #isExcluded = false
  #hasAnnounced = false

  constructor(host: EditorHost, parts: EditorParts) {
    this.#host = host
    this.#parts = parts
  }

  get limits(): MemberLimits {
    return this.#parts.limits
  }

  isNumeric(address: string): boolean {
    return parseIp(address)?.family === parseIp(this.limits.ownAddress)?.family
  }

  get hasMajority(): boolean {
    const voters = listedVoters(this.#parts.gossip.list)
    return countVoters(voters, new Set(this.#host.members)) >= majorityOf(voters)
  }

  /** True even without `hasMajority` if the absent nodes have yet to become voters. */
  get canCommit(): boolean {
    return this.#host.store.isActive
  }

  async add(node: ClusterMember): Promise<void> {
    const member = checkedMember(node, this.limits)
    await this.checkHostIsFree(member.nodeId, member.address)
    await this.change(() => ({ kind: 'add', node: member }))
  }

  async setAddress(nodeId: number, given: string): Promise<void> {
    const { gossip, peers, changed } = this.#parts
    const { address } = checkedMember({ nodeId, address: given }, this.limits)
    this.#checkOpen()
    const node = findNode(gossip.list, nodeId)
    if (node === undefined) throw notListed(gossip.list, nodeId)
    checkFree(gossip.list, nodeId, address)
    const hosts = await this.checkHostIsFree(nodeId, address)
    const current = peers.addressOf(nodeId) ?? ''
    const isElsewhere = address !== gossip.addressFor(node) && !hosts.includes(current)
    // The ring may not have noticed yet that the node has stopped.
    const until = this.#now + (isElsewhere ? PEER_REPLY_MS + (await this.#host.detectionMs()) : 0)
    while (isElsewhere && this.#host.members.includes(nodeId)) {
      if (this.#now >= until || nodeId === this.#host.nodeId) {
        throw refusal(CsError.BUSY, `node ${nodeId} is running at ${current}; stop it there first`)
      }
      await this.#host.timers.pause(PEER_RETRY_MS)
      this.#checkOpen()
    }
    this.#moves.delete(nodeId)
    if (nodeId === this.#host.nodeId) this.#announcement = undefined
    if (this.hasMajority || this.canCommit) {
      await this.change(() => ({ kind: 'move', nodeId, address })).catch(error => {
        if (!(error instanceof NoQuorumError)) throw error
        this.#moves.set(nodeId, address)
      })
    } else this.#moves.set(nodeId, address)
    if (this.#moves.has(nodeId)) {
      const effect = `This node uses the address ${address} for node ${nodeId}`
      this.#host.log('notice', `${effect}, and stores it when it has a majority.`)
    }
    if (nodeId !== this.#host.nodeId) gossip.giveAddress(this.#now, nodeId, address)
    await changed()
  }

  /** Throws if a running node is at that address. Resolves with the numeric addresses of a name. */
  async checkHostIsFree(nodeId: number, address: string): Promise<readonly string[]> {
    const hosts = parseIp(address) === undefined ? await this.#lookUp(address) : [address]
    this.#parts.checkHosts?.(address, hosts)
    const isThere = (id: number): boolean => id !== nodeId && hosts.includes(this.#parts.peers.addressOf(id) ?? '')
    const other = this.#host.members.find(isThere)
    if (other === undefined) return hosts
    const host = this.#parts.peers.addressOf(other)
    const name = host === address ? '' : `, to which ${address} resolves`
    throw refusal(CsError.EXIST, `node ${other} has the address ${host}${name}`)
  }

  /** A name need not resolve: a node that is listed under it never takes the address of a running one. */
  async #lookUp(name: string): Promise<readonly string[]> {
    this.#checkOpen()
    const found = await this.#host.lookUp(name)
    this.#checkOpen()
    return found
  }

  async remove(nodeId: number, { waitMs, signal }: WaitOptions): Promise<void> {
    const host = this.#host
    const { gossip, changed } = this.#parts
    const limitMs = waitMs ?? REMOVAL_WAIT_MS
    const until = this.#now + limitMs
    signal?.throwIfAborted()
    await this.change(list => {
      const staying = host.members.filter(id => findNode(list, id)?.isLeaving === false)
      const name = host.replicaThatNeeds(nodeId, staying)
      if (name === undefined) return { kind: 'remove', nodeId }
      const advice = 'start it on more nodes or, if its voters are fixed, call its removeVoter first'
      throw refusal(CsError.TRY_AGAIN, `the replica '${name}' has no majority without node ${nodeId}; ${advice}`)
    })
    this.isRemovingItself ||= nodeId === host.nodeId
    for (;;) {
      const node = findNode(gossip.list, nodeId)
      if (nodeId === host.nodeId ? this.#isExcluded : !gossip.nodes.some(each => each.nodeId === nodeId)) break
      if (node?.isLeaving === false) throw refusal(CsError.INTERRUPT, `node ${nodeId} was added again`)
      this.#checkOpen()
      signal?.throwIfAborted()
      if (this.#now >= until) {
        const reason = this.#whyNotDropped(nodeId)
        throw new WaitTimeoutError(`node ${nodeId} is still being removed after ${limitMs} ms: ${reason}`)
      }
      await new Promise<void>(resolve => host.timers.after(REMOVAL_POLL_MS, resolve))
    }
    await (nodeId === host.nodeId ? host.close() : changed())
  }

  #whyNotDropped(nodeId: number): string {
    const replicas = this.#host.followingReplicas()
    const names = replicas.filter(each => each.settledVoters()?.includes(nodeId) !== false).map(({ name }) => name)
    return names.length > 0 ? `it may still be a voter of ${names.join(', ')}` : 'other nodes have yet to confirm that'
  }

  /** Commits one change. `changeOf` gets the current list, and may be called more than once. */
  async change(changeOf: (list: NodeList) => ListChange): Promise<void> {
    const { gossip, changed } = this.#parts
    await this.#checkPeers()
    const list = await this.#host.store.change(committed => {
      const base = this.#baseOf(committed)
      const clusterId = committed?.id.clusterId ?? this.#host.newClusterId()
      const next = changedList(base, changeOf(base), {
        present: this.#host.members,
        ...this.#host.store.log,
        clusterId,
      })
      return next === base ? undefined : next
    })
    if (list !== undefined) gossip.committed(this.#now, list)
    await changed()
  }

  /** The entry is older than this node's list after a higher `config_version`, or after the maps have lost writes. */
  #baseOf(committed: NodeList | undefined): NodeList {
    const { gossip } = this.#parts
    const isCurrent = committed !== undefined && compareLists(committed.id, gossip.list.id) >= 0
    return isCurrent ? gossip.viewOf(committed) : gossip.list
  }

  /** Refuses a change that a member of the ring would not follow. */
  async #checkPeers(): Promise<void> {
    const { gossip } = this.#parts
    const until = this.#now + PEER_REPLY_MS
    for (;;) {
      this.#checkOpen()
      const peers = this.#host.members.filter(id => findNode(gossip.list, id) !== undefined)
      const silent = peers.filter(id => gossip.listOf(id) === undefined)
      const { configVersion } = gossip.list.id
      const others = peers.filter(id => (gossip.listOf(id)?.configVersion ?? configVersion) !== configVersion)
      if (silent.length + others.length === 0) return
      if (this.#now >= until && silent.length > 0) {
        const cause = 'it was started from a corosync.conf, or its event loop is blocked'
        throw refusal(CsError.NOT_SUPPORTED, `no reply from ${nodesInWords(silent)}: ${cause}`)
      }
      if (this.#now >= until) {
        throw refusal(CsError.TRY_AGAIN, `config_version differs on ${nodesInWords(others)}; finish the restart first`)
      }
      gossip.greetAll(this.#now)
      await this.#host.timers.pause(PEER_RETRY_MS)
    }
  }

  #checkOpen(): void {
    if (this.#host.isClosed) throw new ClosedError('the cluster')
  }

  get #now(): number {
    return this.#host.timers.now()
  }

  // Work in the background.

  excluded(): void {
    this.#isExcluded = true
  }

  /** Records this node's address in a stored list that has another, once after each start. */
  #announceOwnAddress(): void {
    const { gossip } = this.#parts
    const own = findNode(gossip.list, this.#host.nodeId)
    // Without a majority, this node may have yet to learn that the list has another address for it.
    if (this.#hasAnnounced || own === undefined || gossip.list.id.version === 0 || !this.hasMajority) return
    this.#hasAnnounced = true
    const address = gossip.addressFor(own)
    if (address === own.address || gossip.standsInForName) return
    this.#moves.delete(own.nodeId)
    this.#announcement = { kind: 'announce', nodeId: own.nodeId, address, previous: gossip.previousAddress }
  }

  get hasWork(): boolean {
    if (!this.hasMajority) return false
    const hasMoves =
      this.#moves.size > 0 || this.#announcement !== undefined || this.#parts.gossip.firstMove !== undefined
    return hasMoves || (this.#completesRemovals && this.#hasLeavingNodes)
  }

  get #hasLeavingNodes(): boolean {
    return this.#parts.gossip.list.nodes.some(({ isLeaving }) => isLeaving)
  }

  get #completesRemovals(): boolean {
    const { members, nodeId } = this.#host
    return listedVoters(this.#parts.gossip.list).find(voter => members.includes(voter)) === nodeId
  }

  /** Passes the committed list to the gossip. Resolves with false if it cannot be read. */
  async catchUp(): Promise<boolean> {
    try {
      const list = await this.#host.store.change(() => undefined)
      if (list !== undefined) this.#parts.gossip.committed(this.#now, list)
      await this.#parts.changed()
      return true
    } catch {
      return false
    }
  }

  /** Call this periodically. It also finds a list whose sender has failed before it could pass it on. */
  review(): void {
    const { local } = this.#host.store
    if (local !== undefined) this.#parts.gossip.committed(this.#now, local)
    this.#announceOwnAddress()
    if (this.#isBusy || this.#now < this.#retryAt || !this.hasWork) return
    this.#isBusy = true
    this.#work()
      .catch(() => {
        this.#retryAt = this.#now + RETRY_MS
      })
      .finally(() => {
        this.#isBusy = false
      })
  }

  async #work(): Promise<void> {
    if (this.#completesRemovals && this.#hasLeavingNodes) await this.#drop()
    for (const [nodeId, address] of this.#moves) {
      if (findNode(this.#parts.gossip.list, nodeId) !== undefined) {
        await this.change(() => ({ kind: 'move', nodeId, address, isRunning: nodeId === this.#host.nodeId }))
      }
      if (this.#moves.get(nodeId) === address) this.#moves.delete(nodeId)
    }
    const announcement = this.#announcement
    if (announcement !== undefined) await this.change(() => announcement)
    if (this.#announcement === announcement) this.#announcement = undefined
    const move = this.#parts.gossip.firstMove
    // Only a committed move retires the old address.
    // rule: followed-move-is-committed
    if (move !== undefined) await this.change(() => ({ kind: 'follow', ...checkedMember(move, this.limits) }))
  }

  async #drop(): Promise<void> {
    const { gossip } = this.#parts
    const { list } = gossip
    const replicas = this.#host.followingReplicas()
    const settledVoters = (): (readonly number[] | undefined)[] => replicas.map(each => each.settledVoters())
    // A node with an older list could make the leaving node a voter again.
    if (!gossip.isListEverywhere || droppableNodes(list, settledVoters()).length === 0) return
    await Promise.all(replicas.map(each => each.sync()))
    const nodeIds = droppableNodes(list, settledVoters())
    if (nodeIds.length > 0) await this.change(() => ({ kind: 'drop', nodeIds, version: list.id.version }))
  }
}
