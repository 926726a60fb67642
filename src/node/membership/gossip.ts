// Keeps one node's list and its peers' addresses up to date, outside the ring. In: the given and the stored list,
// committed lists, messages of peers, ring changes, and the time. Out: messages, the nodes for the engine, and what to
// store. It changes no list itself (changes.ts), and knows no sockets, keys or files.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { nodesInWords } from '../../connection/core/members.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { RecordedDirectories } from '../../replication/machine/types.js'
import { ClusterNames, runIn } from './cluster-names.js'
import {
  type DiskReport,
  diskReportOf,
  isSuperseded,
  NO_NODE,
  recordedDisk,
  reportEntry,
  reportIn,
  restoreTimeOf,
} from './disks.js'
import { FirstContact } from './first-contact.js'
import { GivenAddresses, type GivenEntry } from './given-addresses.js'
import type { MessageOfKind } from './messages.js'
import {
  areForeign,
  type ClusterMember,
  compareLists,
  findNode,
  hasVote,
  isProvisional,
  type ListId,
  listedVoters,
  memberOf,
  type NodeEntry,
  type NodeList,
  restoredClusterId,
} from './node-list.js'
import { MEMORY_ONLY_ENTRY, type NodePlace, type PlaceStanding, type Resolve, statedEntry, statedIn } from './places.js'
import { RetiredHosts } from './retired-hosts.js'
import { type Announcement, firstMoveOf, isUnedited, withOwnNodes } from './unedited.js'

/** The interval between greetings doubles from the first to the second value, and restarts at every change. */
const HELLO_MIN_MS = 100
const HELLO_MAX_MS = 2000
/** For this long, the address that a node has announced itself wins over what other nodes report. */
const HEARD_MS = 2 * HELLO_MAX_MS + 1000
/** An empty node waits this long for its listed peers before it trusts a host with a state at another address. */
const RESTORE_NEWS_MS = HELLO_MAX_MS + 500
/** A removed node stays reachable this long, so that it can leave the ring without causing a token timeout. */
export const PARTING_MS = 3000
/** A member of the ring that reports no list for this long is taken to be a daemon, which has none. */
const SILENT_MS = 5000
/** For this long after a ring has formed, members whose disks have not been compared with this one are greeted. */
const COMPARE_MS = 1000
/** A node of another cluster that meets this one at its start has stopped within this time. */
const STRAY_MS = 1000

export type GossipMessage = MessageOfKind<'hello' | 'excluded' | 'retired'>

/** The state that a node keeps across restarts. */
export interface KnownList {
  readonly list: NodeList
  /** The id of the list that has removed this node. Only a newer list brings it back. */
  readonly removedAt: ListId | undefined
  /** The addresses in the options of the last start that has reached a majority. */
  readonly given?: readonly GivenEntry[] | undefined
}

export interface GossipOutput {
  /** `address` is numeric. */
  send(address: string, message: GossipMessage): void
  /** The numeric address that the engine uses for a node. */
  addressOf(nodeId: number): string | undefined
  /** Numeric addresses at which a peer may run, whatever the list says. */
  seeds?(): readonly string[]
  /** A node that is not in the ring runs at this numeric address. */
  hint(nodeId: number, address: string): void
  /** A message suggests that the name of this node has a new address. */
  lookUp(nodeId: number, source?: string): void
  readonly resolve: Resolve
  /** The addresses of these nodes belong to another cluster now, so the engine must not form a ring with them. */
  block(nodeIds: readonly number[]): void
  /** The engine may take ring traffic from this numeric address. */
  admit?(address: string): void
  /** Nodes with another name leave no room for a majority, and this node has never had one. It must stop. */
  outnumbered?(fault: string): void
  /** A listed peer has another name, and this node has no majority. It must stop if it is quorate nevertheless. */
  inMinority?(fault: string): void
  /** Ends the isolation of the engine, once it has the `nodes` of all earlier calls of `nodesChanged`. */
  connect(): void
  /** The directories that the local replica of the maps has recorded, if it has any. */
  directories(): RecordedDirectories | undefined
  /** `nodes` has changed. */
  nodesChanged(): void
  /**
   * Passes every list that was committed before this call to `committed`. Calls back once, with false if that has
   * failed.
   */
  catchUp(done: (isCurrent: boolean) => void): void
  /** Later outputs must wait until this is durable, because they tell the peers that this node has the list. */
  store(known: KnownList): void
  /** Only `given` has changed, so nothing waits for this write. */
  record(known: KnownList): void
  /** This node is not a member, and must stop. */
  excluded(wasRemoved: boolean): void
  /** The log of node `by` shows that another disk has replaced that of this node, which must stop. */
  superseded(by: number): void
  /** This node has an empty disk at an address that is retired for its id, and must stop. */
  retired(address: string): void
  log(level: 'notice' | 'warning' | 'error', message: string): void
}

/** How a node of `joinCluster` has come to its own address. */
export interface JoinedPlace {
  /** The address or name of this disk's last start, if it is known. */
  readonly previous: string | undefined
  /** True if it runs at its local address only because its listed name does not lead to this host. */
  readonly isFallback: boolean
}

export interface GossipOptions {
  readonly nodeId: number
  readonly clusterName: string
  /** Differs at each start of the node. */
  readonly run?: string
  /** The list from the application, version 0. For a node that has joined, only its own entry. */
  readonly given: NodeList
  readonly stored: KnownList | undefined
  readonly joined?: JoinedPlace | undefined
  /** True if only holders of the cluster's key can send messages. Otherwise their source address has to be known. */
  readonly isAuthenticated: boolean
  /** False if the node keeps its state in memory only. */
  readonly hasFolder: boolean
  readonly wording?: Wording
  readonly output: GossipOutput
}

export class ListGossip {
  readonly #options: GossipOptions
  #list: NodeList
  #removedAt: ListId | undefined
  #present: readonly number[] = []
  #ringChangedAt = 0
  readonly #addresses: GivenAddresses
  readonly #retiredHosts: RetiredHosts
  /** The list that each peer has reported last. */
  readonly #peers = new Map<number, ListId>()
  readonly #heard = new Map<number, Announcement>()
  #parting: readonly { readonly node: NodeEntry; readonly until: number }[] = []
  readonly #foreign = new Set<number>()
  /** When each blocked node last showed the id of another cluster. */
  readonly #blocked = new Map<number, number>()
  readonly #names: ClusterNames
  /** The last run of each blocked node that has shown another name, and since when. */
  readonly #otherNames = new Map<number, { readonly run: string | undefined; readonly since: number }>()
  #hasHadMajority = false
  /** The last superseded disk of each node that has been logged. */
  readonly #refused = new Map<number, number>()
  readonly #contact = new FirstContact()
  #intervalMs = HELLO_MIN_MS
  #helloAt = Number.NEGATIVE_INFINITY
  #greetedAt = Number.NEGATIVE_INFINITY
  #hasNewAddress = false
  /** True once any node, listed or not, has reported a list above version 0. */
  #hasHeardOfChange = false
  #hasStopped = false
  #isCatchingUp = false
  #doubtsUntil: number | undefined

  constructor(options: GossipOptions) {
    const { nodeId, given, stored, joined, hasFolder, wording = LIBRARY_WORDING, output } = options
    this.#options = options
    this.#names = new ClusterNames(nodeId, options.clusterName, options.run)
    // Otherwise, if 1 has added 2 and restarts with its first list, it would ignore 2, and both would wait.
    // rule: stored-list-wins
    const isStoredNewer = stored !== undefined && compareLists(stored.list.id, given.id) >= 0
    const clusterId = stored?.list.id.clusterId ?? ''
    this.#list = isStoredNewer ? stored.list : { ...given, id: { ...given.id, clusterId } }
    if (joined === undefined) this.#list = withOwnNodes(this.#list, given, nodeId)
    const removedAt = stored?.removedAt
    this.#removedAt = removedAt !== undefined && compareLists(removedAt, this.#list.id) > 0 ? removedAt : undefined
    const addresses = new GivenAddresses(nodeId, given.nodes, isStoredNewer ? stored.given : undefined)
    const warn = (message: string): void => output.log('warning', message)
    this.#addresses = addresses
    this.#retiredHosts = new RetiredHosts({ addresses, hasFolder, resolve: output.resolve, warn, wording })
  }

  get list(): NodeList {
    return this.#list
  }

  /** A committed list as this node would use it. */
  viewOf(list: NodeList): NodeList {
    return withOwnNodes(list, this.#list, this.#options.nodeId)
  }

  /** This node's own address or name at its last start, if it is known. */
  get previousAddress(): string | undefined {
    const { nodeId, stored, joined } = this.#options
    return joined ? joined.previous : stored?.given?.find(each => each.nodeId === nodeId)?.address
  }

  /** True if this node's address must not replace its listed name, which may lead to this host later. */
  get standsInForName(): boolean {
    return this.#options.joined?.isFallback === true
  }

  /** True while this node knows of its removal, and of no later list that has it again. */
  get isRemoved(): boolean {
    return this.#removedAt !== undefined
  }

  /** True once any peer has sent a greeting. */
  get hasHeard(): boolean {
    return this.#peers.size > 0
  }

  get isIsolated(): boolean {
    return this.#contact.state !== 'connected'
  }

  /** True while the engine is isolated, but will be connected within a second. */
  get isConnecting(): boolean {
    return this.#contact.dueAt < Number.POSITIVE_INFINITY
  }

  /** The nodes for the engine. A leaving node has no vote. */
  get nodes(): readonly ClusterMember[] {
    const parting = this.#parting.map(({ node }) => node)
    return [...this.#list.nodes, ...parting].map(node =>
      memberOf({ ...node, address: this.addressFor(node), sharedState: hasVote(node) && !parting.includes(node) }),
    )
  }

  /** The address or name of a node on this node. */
  addressFor(node: NodeEntry): string {
    return this.#addresses.addressFor(this.#list, node)
  }

  /** Whether an empty disk may run as this node at that place. */
  standingOf(nodeId: number, place: NodePlace): PlaceStanding {
    return this.#retiredHosts.standingOf(this.#list, nodeId, place)
  }

  logRetiredHost(now: number, nodeId: number, source: string, address: string): void {
    this.#retiredHosts.logRefusal(now, nodeId, source, address)
  }

  /** A move that this node has followed before the first change of the list, and has yet to commit. */
  get firstMove(): GivenEntry | undefined {
    const { nodeId: self, output } = this.#options
    const nodes = this.#list.nodes.filter(({ nodeId }) => nodeId !== self && this.#present.includes(nodeId))
    const peers = nodes.map(node => {
      const { nodeId } = node
      return { node, id: this.listOf(nodeId), heard: this.#heard.get(nodeId), inUse: output.addressOf(nodeId) }
    })
    return firstMoveOf(this.#list, peers, output.resolve)
  }

  /** The list that a peer has reported since it last left the ring. */
  listOf(nodeId: number): ListId | undefined {
    return nodeId === this.#options.nodeId ? this.#list.id : this.#peers.get(nodeId)
  }

  /** True if every listed node of the ring has stored this node's list. */
  get isListEverywhere(): boolean {
    return this.#present.every(nodeId => findNode(this.#list, nodeId) === undefined || this.#hasList(nodeId))
  }

  /**
   * True if these are the voters of this node's list, and no member of the ring has a newer one. A node that has
   * restarted with an old list could otherwise make a removed node a voter again.
   */
  confirmsVoters(now: number, voters: readonly number[]): boolean {
    const listed = listedVoters(this.#list)
    if (voters.length !== listed.length || !voters.every(voter => listed.includes(voter))) return false
    const mayBeDaemon = this.#list.id.version === 0 && now - this.#ringChangedAt >= SILENT_MS
    return this.#present.every(nodeId => {
      const id = this.listOf(nodeId)
      // A node that has been removed does not report to this one.
      if (id === undefined) return mayBeDaemon || findNode(this.#list, nodeId) === undefined
      return id.version === 0 || compareLists(id, this.#list.id) <= 0
    })
  }

  /** The node has read its disk, or has none. It now announces itself, and enters the ring unless a peer objects. */
  opened(now: number): void {
    if (this.#contact.state !== 'opening') return
    this.#contact.opened(now, this.#report !== undefined)
    this.#ask(now)
    this.#connect(now)
  }

  /** Ring traffic has arrived while the engine is isolated. */
  ringTrafficSeen(now: number): void {
    this.#contact.peerSeen(now)
    if (this.#contact.state === 'asking') this.#ask(now)
  }

  #ask(now: number): void {
    this.#intervalMs = HELLO_MIN_MS
    this.#helloAt = now
  }

  #connect(now: number): void {
    const { nodeId: self, output } = this.#options
    const peers = this.#list.nodes.flatMap(({ nodeId }) => (nodeId === self ? [] : nodeId))
    if (this.#contact.completes(now, peers) && !this.#hasStopped) output.connect()
  }

  /** The start is complete. Later changes of address win over the given addresses. */
  started(): void {
    this.#addresses.started(this.#list.id.version)
  }

  /** Uses that address on this node at once, with or without a majority. */
  giveAddress(now: number, nodeId: number, address: string): void {
    this.#addresses.set(nodeId, address, this.#list.id.version)
    this.#heard.delete(nodeId)
    this.#options.output.nodesChanged()
    this.#greetSoon(now)
  }

  /** A list from this node's own replica. */
  committed(now: number, committed: NodeList): void {
    if (!this.#isNews(committed.id)) return
    const list = this.viewOf(committed)
    const { nodeId } = this.#options
    if (findNode(list, nodeId) !== undefined) this.#adopt(now, list)
    // Any other list without this node is from before it was added, and the replica is only catching up.
    else if (this.#list.id.version > 0 && list.removed.includes(nodeId)) {
      // Pass the list on first, because this node may be the only one that has applied it.
      for (const peer of list.nodes) this.#send(peer.nodeId, { ...this.#hello(now, true), id: list.id, list })
      this.#exclude(list.id, true)
    }
  }

  ringChanged(now: number, members: readonly number[]): void {
    for (const nodeId of this.#present) if (!members.includes(nodeId)) this.#peers.delete(nodeId)
    this.#present = members
    this.#ringChangedAt = now
    this.#hasHadMajority ||= this.#hasMajority
    // A node that has restarted elsewhere may have announced that before the ring lost it.
    for (const [nodeId, { source, at }] of this.#heard) if (now - at < HEARD_MS) this.#follow(nodeId, source)
    const hasNewRecord = this.#hasMajority && this.#addresses.reachedMajority()
    if (hasNewRecord && this.#list.id.version > 0) this.#options.output.record(this.#known)
    this.#part(now)
    this.#greetSoon(now)
  }

  get nextDeadline(): number {
    return Math.min(this.#helloAt, this.#contact.dueAt, ...this.#parting.map(({ until }) => until))
  }

  expire(now: number): void {
    this.#part(now)
    for (const [nodeId, at] of this.#blocked) if (now - at >= HEARD_MS) this.#unblock(nodeId)
    this.#connect(now)
    if (now < this.#helloAt) return
    this.#helloAt = now + this.#intervalMs
    this.#intervalMs = Math.min(2 * this.#intervalMs, HELLO_MAX_MS)
    // Before the first change, a member of the ring may be a daemon, which would count the message as invalid.
    // A node that has lost its list must ask, because its peers may still take it to have one.
    // rule: ask-ring-for-changed-list
    const mustAsk = this.#hasHeardOfChange && this.#list.id.version === 0
    const isBehind = (nodeId: number): boolean => mustAsk || (this.#list.id.version > 0 && !this.#hasList(nodeId))
    const needsAddress = (nodeId: number): boolean => this.#hasNewAddress && this.#peers.has(nodeId)
    // A host that was partitioned when it was replaced is not isolated when it returns.
    const report = now - this.#ringChangedAt < COMPARE_MS ? this.#report : undefined
    const isUncompared = (nodeId: number): boolean =>
      !this.#peers.has(nodeId) && recordedDisk(report, nodeId) !== undefined
    const reasons = [isBehind, needsAddress, isUncompared]
    this.#greet(now, nodeId => !this.#present.includes(nodeId) || reasons.some(applies => applies(nodeId)))
    // All nodes may have moved while the cluster was down.
    if (!this.#hasMajority) this.#greetSeeds(now)
    this.#hasNewAddress = false
    this.#greetedAt = now
  }

  /** Asks all peers for their lists. */
  greetAll(now: number): void {
    this.#greet(now, () => true)
  }

  receive(now: number, source: string, message: GossipMessage): void {
    const { nodeId: self, clusterName, isAuthenticated, output } = this.#options
    const { nodeId, id } = message
    if (this.#hasStopped || (message.kind === 'hello' && !this.#hasSameName(now, source, message))) return
    if (nodeId === self || message.clusterName !== clusterName) return
    const isListed = findNode(this.#list, nodeId) !== undefined
    const isAtAddress = isListed && output.addressOf(nodeId) === source
    if (isListed && !isAtAddress) output.lookUp(nodeId, source)
    if (isAtAddress) this.#followRestore(id)
    // Otherwise a node of another cluster that gets the address of 2 could replace the list.
    // rule: ignore-other-cluster
    if (areForeign(id, this.#list.id)) {
      // Two isolated nodes that ignore each other's greetings would otherwise wait for ever.
      if (isListed) this.#contact.peerSeen(now)
      if (isAtAddress) this.#reportForeign(nodeId, source)
      if (isAtAddress) this.#block(now, nodeId)
      return
    }
    this.#hasHeardOfChange ||= id.version > 0
    if (!isAtAddress && message.kind === 'hello' && this.#mayBeRetired(now, message)) return
    const isOfCluster = id.clusterId !== '' && id.clusterId === this.#list.id.clusterId
    const isTrusted = isAtAddress || isAuthenticated || isOfCluster
    if (isTrusted) this.#unblock(nodeId)
    // Behind NAT, no peer has its listed address.
    if (isListed) output.admit?.(source)
    if (message.kind === 'retired') {
      if (message.target === self && isTrusted) this.#hearRetirement(message)
      return
    }
    if (message.kind === 'excluded') {
      if (message.target === self && (isAtAddress || isOfCluster)) this.#hearExclusion(message)
      return
    }
    // rule: superseded-disk-is-refused
    if (isListed && this.#refusesDisk(now, source, message)) return
    // Before its first change a cluster has no id. If it works, it takes no list from a host that it does not know.
    const mayAdopt = isAtAddress || isOfCluster || (isTrusted && !this.#hasMajority)
    if (message.list !== undefined && mayAdopt && this.#isNews(message.list.id)) {
      const list = this.viewOf(message.list)
      if (findNode(list, self) !== undefined) this.#adopt(now, list)
    }
    // rule: retired-address-is-refused
    if (this.#refusesAddress(now, source, message, isTrusted)) return
    if (findNode(this.#list, nodeId) === undefined) this.#answerUnlisted(now, source, message, isTrusted)
    else if (isTrusted) this.#answerPeer(now, source, message, isAtAddress || isAuthenticated)
    else this.#contact.peerSeen(now)
  }

  /** Handles the greeting of a node with another name or none. Neither takes a list or an address from the other. */
  #hasSameName(now: number, source: string, hello: MessageOfKind<'hello'>): boolean {
    const { nodeId: self, output } = this.#options
    const verdict = this.#names.verdictOn(hello, this.#contact.state === 'opening' ? 'opening' : this.#report)
    if (verdict === 'same') return true
    // A node of another cluster may have any id.
    const nodeId = this.#list.nodes.find(
      each => each.nodeId !== self && output.addressOf(each.nodeId) === source,
    )?.nodeId
    if (nodeId === undefined) output.lookUp(hello.nodeId)
    else if (verdict === 'guest' && nodeId === hello.nodeId && !areForeign(hello.id, this.#list.id)) {
      this.#names.shareRingWith(hello)
      this.#unblock(nodeId)
      output.admit?.(source)
      this.#contact.peerReplied(now, nodeId)
    } else if (verdict === 'unknown') this.#contact.peerSeen(now)
    else this.#block(now, nodeId)
    if (!hello.isReply) {
      const reply = this.#hello(now, true)
      // The report lets a node without a name see that it is not the recorded one.
      const isTold = nodeId !== undefined && (reply.clusterName === '' || hello.clusterName === '')
      output.send(source, isTold ? reply : { ...reply, addresses: this.#names.entries })
    }
    if (nodeId !== undefined && verdict === 'other') {
      this.#contact.peerSeen(now)
      this.#hearOtherName(now, nodeId, runIn(hello), `${source} ${this.#names.difference(hello)}`)
    }
    this.#connect(now)
    return false
  }

  /** A majority continues, so a stray node cannot stop it. A minority must not become a second cluster. */
  #hearOtherName(now: number, nodeId: number, run: string | undefined, difference: string): void {
    const { output } = this.#options
    const last = this.#otherNames.get(nodeId)
    // A node that is refused and restarted again and again never stays.
    const since = last !== undefined && last.run === run ? last.since : now
    const fault = `node ${nodeId} at ${difference}`
    if (last === undefined) output.log('error', `Node ${nodeId} belongs to another cluster: ${difference}.`)
    this.#otherNames.set(nodeId, { run, since })
    if (this.#hasMajority) return
    const voters = listedVoters(this.#list)
    const mayGetMajority = voters.filter(voter => !this.#otherNames.has(voter)).length >= majorityOf(voters)
    if (!this.#hasHadMajority && !mayGetMajority) {
      this.#hasStopped = true
      output.outnumbered?.(fault)
    } else if (!this.#hasHadMajority || now - since >= STRAY_MS) output.inMinority?.(fault)
  }

  /**
   * Compares the disks of this node and a listed sender, and returns true if one of them is superseded. A report counts
   * from any address, because only a holder of the same state knows its origin.
   */
  #refusesDisk(now: number, source: string, hello: MessageOfKind<'hello'>): boolean {
    const { nodeId: self, output } = this.#options
    const { nodeId } = hello
    const [own, other] = [this.#report, reportIn(hello)]
    if (isSuperseded(self, own, other)) {
      this.#hasStopped = true
      output.superseded(nodeId)
      return true
    }
    if (other === undefined || !isSuperseded(nodeId, other, own)) return false
    if (this.#refused.get(nodeId) !== other.disk) {
      const advice = 'Stop that host. To use it again, add it as a new node.'
      output.log('warning', `Node ${nodeId} at ${source} is refused: another disk has replaced its own. ${advice}`)
    }
    this.#refused.set(nodeId, other.disk)
    output.send(source, this.#hello(now, true))
    return true
  }

  /** True if the sender may be an empty disk at a retired address. It is then not followed, and gets no list. */
  #refusesAddress(now: number, source: string, hello: MessageOfKind<'hello'>, isTrusted: boolean): boolean {
    const { nodeId, clusterName, output } = this.#options
    const standing = (): PlaceStanding => {
      const own = this.#contact.state === 'opening' ? 'opening' : this.#report
      return this.#retiredHosts.standingOfSender(this.#list, own, source, hello)
    }
    const first = standing()
    if (first.kind === 'allowed') return false
    if (compareLists(hello.id, this.#list.id) > 0) {
      // The reply shows that this node is behind, so the sender passes its list on.
      if (isTrusted && !hello.isReply) output.send(source, this.#hello(now, true))
    } else if (first.kind === 'retired') {
      this.#retiredHosts.logRefusal(now, hello.nodeId, source, first.address)
      if (this.#addresses.discard(hello.nodeId, first.address)) output.nodesChanged()
      // The address may have been cleared by a list that this node has yet to receive.
      this.#whenCurrent(() => {
        const id = isTrusted ? this.#list.id : { ...this.#list.id, clusterId: '' }
        if (standing().kind !== 'retired') return
        const refused = { target: hello.nodeId, disk: reportIn(hello)?.disk ?? 0, version: hello.id.version }
        output.send(source, { kind: 'retired', clusterName, nodeId, id, address: first.address, ...refused })
      })
    }
    return true
  }

  #hearRetirement({ id, address, disk, version }: MessageOfKind<'retired'>): void {
    if (this.#contact.state === 'opening' || compareLists(id, this.#list.id) < 0) return
    if (disk !== (this.#report?.disk ?? 0) || version !== this.#list.id.version) return
    this.#hasStopped = true
    this.#options.output.retired(address)
  }

  #store(): void {
    this.#options.output.store(this.#known)
  }

  get #known(): KnownList {
    return { list: this.#list, removedAt: this.#removedAt, given: this.#addresses.record }
  }

  get #report(): DiskReport | undefined {
    const directories = this.#options.output.directories()
    return directories && diskReportOf(directories, nodeId => findNode(this.#list, nodeId) !== undefined)
  }

  /**
   * The nodes of a restored cluster share the id of the last restore, so that they take no list from a retired host of
   * the old cluster. A changed list of a peer wins, because releases up to 0.3.0 choose another id at the first change.
   */
  #followRestore(id: ListId): void {
    const own = this.#list.id
    if (own.version > 0 || id.clusterId === own.clusterId) return
    const isLater = isProvisional(id) && (own.clusterId === '' || (isProvisional(own) && id.clusterId > own.clusterId))
    if (!isLater && !(isProvisional(own) && id.version > 0)) return
    this.#list = { ...this.#list, id: { ...own, clusterId: id.clusterId } }
    this.#store()
  }

  /**
   * Whether a sender at another address has the state from before this cluster's restore. A node without a state cannot
   * know of a restore until its listed peers have replied, so it waits briefly for them.
   */
  #mayBeRetired(now: number, hello: MessageOfKind<'hello'>): boolean {
    const { id, nodes } = this.#list
    const report = reportIn(hello)
    if (isProvisional(id)) return report !== undefined && restoredClusterId(restoreTimeOf(report)) < id.clusterId
    if (id.version > 0 || this.#report !== undefined || (report === undefined && hello.id.version === 0)) return false
    this.#doubtsUntil ??= now + RESTORE_NEWS_MS
    return now < this.#doubtsUntil && nodes.some(({ nodeId }) => this.listOf(nodeId) === undefined)
  }

  #answerPeer(now: number, source: string, hello: MessageOfKind<'hello'>, hasAddresses: boolean): void {
    const { nodeId, id, isReply } = hello
    this.#peers.set(nodeId, id)
    // A peer announces its own address only when it has read its disk.
    if (hello.addresses.some(each => each.nodeId === nodeId)) this.#contact.peerReplied(now, nodeId)
    if (hasAddresses) this.#hearAddresses(now, hello)
    const list = this.#listFor(id)
    if (!isReply || list !== undefined) this.#options.output.send(source, { ...this.#hello(now, true), list })
    this.#connect(now)
  }

  #answerUnlisted(now: number, source: string, hello: MessageOfKind<'hello'>, isTrusted: boolean): void {
    const { output } = this.#options
    const list = this.#list
    if (compareLists(hello.id, list.id) > 0) {
      // The reply shows that this node is behind, so the sender passes its list on.
      if (isTrusted && !hello.isReply) output.send(source, this.#hello(now, true))
      return
    }
    // The members may be about to restart with options that list the sender.
    if (isUnedited(list)) return
    // The sender may have been added by a list that this node has yet to receive.
    this.#whenCurrent(() => this.#sendExclusion(source, hello.nodeId, isTrusted))
  }

  /** Calls `refuse` once this node has every committed list, and not at all if it cannot be sure of that. */
  #whenCurrent(refuse: () => void): void {
    const { nodeId, output } = this.#options
    // A node without a vote may have no replica to catch up from.
    const mayRefuse = this.#list.id.version > 0 && listedVoters(this.#list).includes(nodeId)
    if (!mayRefuse || this.isRemoved || this.#isCatchingUp) return
    this.#isCatchingUp = true
    // rule: only-current-list-excludes
    output.catchUp(isCurrent => {
      this.#isCatchingUp = false
      if (isCurrent) refuse()
    })
  }

  #sendExclusion(source: string, target: number, isTrusted: boolean): void {
    const { nodeId, clusterName, output } = this.#options
    const list = this.#list
    if (findNode(list, target) !== undefined) return
    const id = isTrusted ? list.id : { ...list.id, clusterId: '' }
    const wasRemoved = list.removed.includes(target)
    output.send(source, { kind: 'excluded', clusterName, nodeId, id, target, wasRemoved })
  }

  #hearExclusion({ id, wasRemoved }: MessageOfKind<'excluded'>): void {
    // Otherwise a late datagram would stop a node that was removed and added again.
    // rule: stale-list-excludes-no-node
    if (compareLists(id, this.#list.id) <= 0) return
    // A working cluster does not stop because a node of another one has taken the address of a peer.
    if (id.clusterId !== this.#list.id.clusterId && this.#hasMajority && !wasRemoved) return
    this.#exclude(id, wasRemoved)
  }

  #exclude(id: ListId, wasRemoved: boolean): void {
    this.#hasStopped = true
    if (wasRemoved) {
      this.#removedAt = id
      this.#store()
    }
    this.#options.output.excluded(wasRemoved)
  }

  #hearAddresses(now: number, hello: MessageOfKind<'hello'>): void {
    const { nodeId: sender, addresses } = hello
    const knowsOthers = addresses.some(({ nodeId }) => nodeId !== NO_NODE && findNode(this.#list, nodeId) === undefined)
    for (const { nodeId, address } of addresses) {
      if (nodeId === this.#options.nodeId || findNode(this.#list, nodeId) === undefined) continue
      const heard = this.#heard.get(nodeId)
      if (nodeId === sender) {
        this.#heard.set(nodeId, { source: address, stated: statedIn(hello), at: now, knowsOthers })
        // Other nodes may not be able to hear it themselves, for example because their DNS cache is stale.
        if (heard?.source !== address) {
          this.#hasNewAddress = true
          this.#greetSoon(now)
        }
        this.#follow(nodeId, address)
      } else if (heard === undefined || now - heard.at >= HEARD_MS) this.#follow(nodeId, address, true)
    }
  }

  /** Never moves a member of the ring, so a second process with its id cannot displace it. */
  #follow(nodeId: number, address: string, isSecondHand = false): void {
    const { output } = this.#options
    if (this.#present.includes(nodeId) || output.addressOf(nodeId) === address) return
    // A peer with an older list or release may have followed an emptied host. A report does not show the disk.
    // rule: no-hint-to-retired-address
    if (isSecondHand && this.standingOf(nodeId, { source: address, stated: undefined }).kind !== 'allowed') return
    output.hint(nodeId, address)
  }

  #isNews(id: ListId): boolean {
    return !this.#hasStopped && id.version > 0 && compareLists(id, this.#removedAt ?? this.#list.id) > 0
  }

  #adopt(now: number, list: NodeList): void {
    const { output } = this.#options
    const gone = this.#list.nodes.filter(({ nodeId }) => findNode(list, nodeId) === undefined)
    const parting = [...this.#parting, ...gone.map(node => ({ node, until: now + PARTING_MS }))]
    const isFree = ({ nodeId, address }: NodeEntry): boolean =>
      !list.nodes.some(node => node.nodeId === nodeId || node.address === address)
    this.#parting = parting.filter(({ node }) => this.#present.includes(node.nodeId) && isFree(node))
    for (const { nodeId } of gone) for (const map of [this.#peers, this.#heard, this.#refused]) map.delete(nodeId)
    for (const { nodeId, movedAt } of list.nodes) if (movedAt > this.#list.id.version) this.#heard.delete(nodeId)
    this.#list = list
    this.#removedAt = undefined
    // rule: store-adopted-list
    this.#store()
    output.log('notice', `The node list is now version ${list.id.version}: ${describeList(list)}.`)
    output.nodesChanged()
    this.#greetSoon(now)
    this.greetAll(now)
  }

  #part(now: number): void {
    const staying = this.#parting.filter(({ node, until }) => now < until && this.#present.includes(node.nodeId))
    if (staying.length === this.#parting.length) return
    this.#parting = staying
    this.#options.output.nodesChanged()
  }

  /** Totem cannot agree on a ring while only some nodes of two clusters list each other. */
  #block(now: number, nodeId: number): void {
    const wasBlocked = this.#blocked.has(nodeId)
    this.#peers.delete(nodeId)
    this.#blocked.set(nodeId, now)
    if (!wasBlocked) this.#options.output.block([...this.#blocked.keys()])
  }

  #unblock(nodeId: number): void {
    this.#otherNames.delete(nodeId)
    if (this.#blocked.delete(nodeId)) this.#options.output.block([...this.#blocked.keys()])
  }

  #reportForeign(nodeId: number, source: string): void {
    if (this.#foreign.has(nodeId)) return
    this.#foreign.add(nodeId)
    const advice = 'Check its address and its state directory.'
    this.#options.output.log('error', `Node ${nodeId} at ${source} belongs to another cluster. ${advice}`)
  }

  get #hasMajority(): boolean {
    const voters = listedVoters(this.#list)
    return countVoters(voters, new Set(this.#present)) >= majorityOf(voters)
  }

  #hasList(nodeId: number): boolean {
    const id = this.listOf(nodeId)
    return id !== undefined && compareLists(id, this.#list.id) === 0
  }

  /** This node's list, if a peer with that one needs it. */
  #listFor(id: ListId | undefined): NodeList | undefined {
    const list = this.#list
    return id !== undefined && list.id.version > 0 && compareLists(list.id, id) > 0 ? list : undefined
  }

  #greetSoon(now: number): void {
    this.#intervalMs = HELLO_MIN_MS
    this.#helloAt = Math.min(this.#helloAt, Math.max(now, this.#greetedAt + HELLO_MIN_MS))
  }

  #greet(now: number, isWanted: (nodeId: number) => boolean): void {
    if (this.#hasStopped) return
    const hello = this.#hello(now, false)
    // A parting node may have restarted, and know nothing of its removal.
    for (const { nodeId } of [...this.#list.nodes, ...this.#parting.map(({ node }) => node)]) {
      if (isWanted(nodeId)) this.#send(nodeId, { ...hello, list: this.#listFor(this.#peers.get(nodeId)) })
    }
  }

  /** Without a key, a node could not trust the address in a reply. */
  #greetSeeds(now: number): void {
    const { output, isAuthenticated } = this.#options
    if (this.#hasStopped || !isAuthenticated) return
    const listed = this.#list.nodes.map(({ nodeId }) => output.addressOf(nodeId))
    const hello = this.#hello(now, false)
    for (const address of output.seeds?.() ?? []) if (!listed.includes(address)) output.send(address, hello)
  }

  #send(nodeId: number, message: GossipMessage): void {
    const { output } = this.#options
    const address = output.addressOf(nodeId)
    if (nodeId !== this.#options.nodeId && address !== undefined) output.send(address, message)
  }

  #hello(now: number, isReply: boolean): MessageOfKind<'hello'> {
    const { nodeId: self, clusterName, output } = this.#options
    const addresses = this.#list.nodes.flatMap(({ nodeId }) => {
      // The peers would follow this node before they could check its disk.
      if (nodeId === self && this.#contact.state === 'opening') return []
      const heard = this.#heard.get(nodeId)
      const inUse = nodeId === self || this.#present.includes(nodeId) ? output.addressOf(nodeId) : undefined
      const address = heard !== undefined && now - heard.at < HEARD_MS ? heard.source : inUse
      return address === undefined ? [] : [{ nodeId, address }]
    })
    const report = this.#report
    if (report !== undefined) addresses.push(reportEntry(report))
    const own = findNode(this.#list, self)
    // The peers commit no move of a node that is listed by name and states no address.
    if (own !== undefined && !this.standsInForName) addresses.push(statedEntry(this.addressFor(own)))
    if (!this.#options.hasFolder) addresses.push(MEMORY_ONLY_ENTRY)
    addresses.push(...this.#names.entries)
    return { kind: 'hello', clusterName, nodeId: self, id: this.#list.id, isReply, addresses, list: undefined }
  }
}

/** For example: `nodes 1 2 3 4; no vote: 3; leaving: 4`. */
export function describeList({ nodes }: NodeList): string {
  const ids = (some: readonly NodeEntry[]): number[] => some.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  const part = (label: string, some: readonly NodeEntry[]): string =>
    some.length === 0 ? '' : `; ${label}: ${ids(some).join(' ')}`
  const [withoutVote, leaving] = [nodes.filter(node => !node.sharedState), nodes.filter(node => node.isLeaving)]
  return `${nodesInWords(ids(nodes))}${part('no vote', withoutVote)}${part('leaving', leaving)}`
}
