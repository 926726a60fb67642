// Runs the gossip of an embedded node on its engine: side datagrams, timers, the list file, and the engine's node list.
// In: the node's description, and events of the cluster. Out: calls of the engine. list-editor.ts changes the list, and
// admission.ts answers nodes that join.

import { randomBytes } from 'node:crypto'
import { escapeControls } from '../../base/printable.js'
import { Disk } from '../../base/sys/disk.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import type { PeerControl } from '../../connection/core/peer-control.js'
import type { Timer } from '../../connection/core/timers.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { mapsOf } from '../../coordination/maps/replica.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { isLoopbackAddress } from '../../engine/config/ip.js'
import { Admission } from './admission.js'
import { MembershipDatagrams } from './datagrams.js'
import { editorHostOf } from './editor-host.js'
import { NotAMemberError, otherNameError, retiredError, supersededError } from './errors.js'
import { REPLIES_MS } from './first-contact.js'
import { describeList, type GossipOutput, type JoinedPlace, type KnownList, ListGossip } from './gossip.js'
import { RecentNames, Seeds } from './host-names.js'
import { Inquiries } from './inquiries.js'
import { type EditorParts, ListEditor } from './list-editor.js'
import { writeListFile } from './list-file.js'
import { ListWriter } from './list-writer.js'
import { membershipSlotOf } from './lookup.js'
import { type MembershipMessage, WITH_STATE } from './messages.js'
import { findNode, leavingVoters, type NodeList } from './node-list.js'
import type { ClusterSettings } from './settings.js'

/**
 * How long a start waits for a peer to report a newer list: if the node has no stored list, if it has one, and if it
 * was removed. A later report ends the node with the same error.
 */
const CONTACT_MS = { given: 50, stored: 300, removed: 3000 } as const
const CONTACT_POLL_MS = 5
/** A node whose disk takes longer to read enters the ring without having it checked first. */
const OPEN_MS = 10_000
/** The engine waits this long for the gossip, which runs on the application's event loop. */
const BUSY_LOOP_MS = 2000
/** The interval of `ListEditor.review` while it has work. */
const REVIEW_MS = 50
/** The id of the join request that only asks for a reply. */
const PROBE = `probe${WITH_STATE}`

export interface MembershipSetup {
  readonly peers: PeerControl
  /** The list with which the engine has started. */
  readonly given: NodeList
  /** If set, the addresses of the peers come from the cluster, not from the application. */
  readonly joined: JoinedPlace | undefined
  readonly stored: KnownList | undefined
  /** The addresses and host names of peers in the application's options. */
  readonly seeds: readonly string[]
  readonly settings: ClusterSettings
  /** True if the stored name or port is outdated. A later `joinCluster` would start with it. */
  readonly hasNewSettings: boolean
  readonly clusterName: string
  readonly port: number
  readonly nodeIdMax: number
  readonly ringKey: Uint8Array | undefined
  readonly nextKey: Uint8Array | undefined
  readonly checkHosts: EditorParts['checkHosts']
  /** The node's folder; undefined if it keeps its state in memory only. */
  readonly folder: string | undefined
  /** False for a node without a quorum provider. */
  readonly isQuorate: () => Promise<boolean>
  /** Closes the cluster, with this error as the argument of `end`. */
  readonly stop: (error: NotAMemberError) => void
}

export class MembershipDriver {
  readonly gossip: ListGossip
  readonly editor: ListEditor
  readonly inquiries: Inquiries
  readonly #cluster: ClusterHandle
  readonly #setup: MembershipSetup
  readonly #datagrams: MembershipDatagrams
  readonly #admission: Admission
  #timer: Timer | undefined
  #dueAt = Number.POSITIVE_INFINITY
  /** Settles when the engine has the latest nodes. */
  #applied: Promise<void> = Promise.resolve()
  readonly #writer: ListWriter | undefined
  #exclusion: NotAMemberError | undefined
  #hasWarnedOfLoopback = false

  constructor(cluster: ClusterHandle, setup: MembershipSetup) {
    const { peers, given, joined, stored, clusterName, ringKey, settings, nodeIdMax, checkHosts } = setup
    const { nodeId } = cluster
    const isAuthenticated = ringKey !== undefined
    this.#cluster = cluster
    this.#setup = setup
    this.#writer = setup.folder === undefined ? undefined : this.#writerIn(setup.folder)
    this.#datagrams = new MembershipDatagrams(ringKey, setup.nextKey)
    this.gossip = new ListGossip({
      nodeId,
      clusterName,
      run: randomBytes(4).toString('hex'),
      given: joined ? { ...given, nodes: given.nodes.filter(node => node.nodeId === nodeId) } : given,
      stored,
      joined,
      isAuthenticated,
      hasFolder: setup.folder !== undefined,
      wording: cluster.context.wording,
      output: this.#output,
    })
    const limits = { nodeIdMax, ownAddress: peers.addressOf(nodeId) ?? '' }
    const changed = (): Promise<void> => {
      this.#schedule()
      return this.#applied
    }
    this.editor = new ListEditor(editorHostOf(cluster), { gossip: this.gossip, peers, limits, changed, checkHosts })
    this.#admission = new Admission(cluster, {
      gossip: this.gossip,
      editor: this.editor,
      peers,
      settings,
      isAuthenticated,
    })
    this.inquiries = new Inquiries(cluster, {
      keys: [ringKey, setup.nextKey].filter(key => key !== undefined),
      list: () => this.gossip.list,
      directories: () => mapsOf(cluster).replica.driver?.status.directories,
      catchUp: () => this.editor.catchUp(),
      sendTo: (peer, inquiry) => {
        const address = peers.addressOf(peer)
        if (address !== undefined) this.#send(address, setup.port, inquiry)
      },
    })
    membershipSlotOf(cluster).membership = this
  }

  /** Applies the stored list, and starts to talk to the peers. Call it before the services start. */
  async start(): Promise<void> {
    const { peers, given, stored, joined } = this.#setup
    const cluster = this.#cluster
    peers.onDatagram((bytes, address, port) => this.#receive(bytes, address, port))
    peers.onUnanswered(() => this.#probe())
    cluster.on('ring', ({ members }) => {
      this.gossip.ringChanged(this.#now, members)
      this.#schedule()
    })
    peers.limitIsolation(OPEN_MS)
    peers.ringTraffic.then(() => {
      this.gossip.ringTrafficSeen(this.#now)
      this.#schedule()
    })
    if ((joined || this.#setup.hasNewSettings) && stored !== undefined) this.#writer?.store(stored)
    if (joined || this.gossip.list.id.version > 0) this.#apply()
    await this.#applied
    if (stored !== undefined && stored.list.id.version > 0 && stored.list.id.configVersion < given.id.configVersion) {
      const higher = `config_version ${given.id.configVersion} is higher than that of the stored node list`
      cluster.context.log(
        'notice',
        `The given node list replaces the stored one (${describeList(stored.list)}): ${higher}.`,
      )
    }
    this.gossip.ringChanged(this.#now, cluster.members)
    const configured = await ConfiguredNodes.of(cluster)
    let staying: { readonly list: NodeList; readonly nodeIds: readonly number[] } | undefined
    configured.changing = {
      confirmsVoters: voters => this.#writer?.storing === undefined && this.gossip.confirmsVoters(this.#now, voters),
      leavingVoters: () => leavingVoters(this.gossip.list),
      stayingNodes: () => {
        const { list } = this.gossip
        if (staying?.list !== list)
          staying = { list, nodeIds: list.nodes.filter(({ isLeaving }) => !isLeaving).map(({ nodeId }) => nodeId) }
        return staying.nodeIds
      },
    }
    this.#tick()
  }

  /** Lets the node enter the ring, after it has asked its peers. Call it when the log of the maps has been read. */
  opened(): void {
    if (this.#isClosed) return
    this.#setup.peers.limitIsolation(BUSY_LOOP_MS)
    this.gossip.opened(this.#now)
    this.#tick()
  }

  /**
   * Calls `opened` when the services have been `loaded`, and the maps have been read. Resolves when the peers that run
   * have replied, or at once if reading takes long, because a refusal also ends a running node.
   */
  async enterRing(loaded: Promise<void>): Promise<void> {
    const { timers } = this.#cluster.context
    const open = async (): Promise<void> => {
      await loaded.catch(() => {})
      const { replica } = mapsOf(this.#cluster)
      if (replica.isHeld) await replica.hold()
    }
    const giveUp = (): void => {
      if (this.#isClosed || !this.gossip.isIsolated) return
      const effect = 'It enters the ring before the other nodes have checked its disk'
      this.#cluster.context.log('warning', `This node has not read its maps within ${OPEN_MS / 1000} s. ${effect}.`)
      this.opened()
    }
    const limit = timers.after(OPEN_MS, giveUp).unref()
    const opening = open().then(() => {
      limit.cancel()
      this.opened()
    })
    await settledWithin(CONTACT_POLL_MS, opening)
    const { gossip } = this
    const until = this.#now + REPLIES_MS
    const isWaiting = (): boolean => gossip.isConnecting || (gossip.isIsolated && gossip.hasHeard && this.#now < until)
    while (this.#exclusion === undefined && !this.#isClosed && isWaiting()) await timers.pause(CONTACT_POLL_MS)
    if (this.#exclusion !== undefined) throw this.#exclusion
  }

  /** Waits briefly for news from a peer. Rejects with NotAMemberError if the cluster does not list this node. */
  async confirm(): Promise<void> {
    const { gossip } = this
    const { nodeId, context } = this.#cluster
    const known = gossip.isRemoved ? 'removed' : gossip.list.id.version > 0 ? 'stored' : 'given'
    const until = this.#now + CONTACT_MS[known]
    const isWaiting = (): boolean => gossip.isRemoved || (!gossip.hasHeard && gossip.list.nodes.length > 1)
    while (this.#exclusion === undefined && isWaiting() && this.#now < until)
      await context.timers.pause(CONTACT_POLL_MS)
    await this.#applied
    if (this.#exclusion !== undefined) throw this.#exclusion
    if (gossip.isRemoved) throw new NotAMemberError(nodeId, true)
    gossip.started()
    if (!this.#setup.joined) this.#logDifferences()
    else if (gossip.standsInForName) this.#logFallback()
  }

  #logFallback(): void {
    const { nodeId, context } = this.#cluster
    const [name, address] = [findNode(this.gossip.list, nodeId)?.address, this.#setup.peers.addressOf(nodeId)]
    const state = `This node runs at ${address}, but stays listed as ${name}, which does not lead to this host`
    context.log('warning', `${state}. Update that name, or ${context.wording.setAddress(nodeId, `${address}`)}.`)
  }

  #logDifferences(): void {
    const { given } = this.#setup
    const { list } = this.gossip
    const { context } = this.#cluster
    if (describeList(list) !== describeList(given)) {
      const lists = `The stored node list (${describeList(list)}) wins over the given one (${describeList(given)}).`
      context.log('notice', `${lists} ${context.wording.overrideStoredList}.`)
    }
    for (const { nodeId, address } of given.nodes) {
      const node = findNode(list, nodeId)
      if (node === undefined || node.address === address) continue
      const line =
        this.gossip.addressFor(node) === address
          ? `The given address ${address} of node ${nodeId} wins over the stored one, ${node.address}.`
          : `The stored address ${node.address} of node ${nodeId} wins over the given one, ${address}.`
      context.log('notice', line)
    }
  }

  get #now(): number {
    return this.#cluster.context.timers.now()
  }

  get #isClosed(): boolean {
    return this.#cluster.context.departure.isClosed
  }

  get #output(): GossipOutput {
    const { wording } = this.#cluster.context
    const { peers, port, stop } = this.#setup
    const seeds = new Seeds(this.#setup.seeds)
    const names = new RecentNames(() => this.#now)
    this.#cluster.once('end', () => {
      seeds.close()
      names.close()
    })
    const stopAtOnce = (exclusion: NotAMemberError): void => {
      this.#exclusion = exclusion
      this.#cluster.context.departure.handOverMs = 0
      stop(exclusion)
    }
    return {
      send: (address, message) => this.#send(address, port, message),
      addressOf: nodeId => peers.addressOf(nodeId),
      seeds: () => seeds.addresses().filter(address => this.editor.isNumeric(address)),
      hint: (nodeId, address) => this.#isUsable(nodeId, address) && peers.hint(nodeId, address),
      lookUp: (nodeId, source) => peers.lookUpNow(nodeId, source),
      resolve: name => names.resolve(name),
      block: nodeIds => peers.block(nodeIds),
      connect: () => {
        this.#applied.then(() => this.#isClosed || peers.connect())
      },
      directories: () => mapsOf(this.#cluster).replica.driver?.status.directories,
      nodesChanged: () => this.#apply(),
      catchUp: done => {
        this.editor.catchUp().then(isCurrent => done(isCurrent && !this.#isClosed))
      },
      store: known => this.#writer?.store(known),
      record: known => this.#writer?.record(known),
      excluded: wasRemoved => {
        const exclusion = new NotAMemberError(this.#cluster.nodeId, wasRemoved)
        this.#exclusion = exclusion
        this.#afterWrite(() => {
          this.editor.excluded()
          stop(exclusion)
        })
      },
      superseded: by => stopAtOnce(supersededError(this.#cluster.nodeId, by, this.#setup.folder, wording)),
      retired: address => stopAtOnce(retiredError(this.#cluster.nodeId, escapeControls(address), wording)),
      admit: address => peers.answered(address, true),
      outnumbered: fault => stopAtOnce(otherNameError(this.#cluster.nodeId, fault, wording)),
      inMinority: fault => {
        const decide = (isQuorate: boolean): void => {
          if (isQuorate && !this.editor.hasMajority) stopAtOnce(otherNameError(this.#cluster.nodeId, fault, wording))
        }
        // It rejects only if the node is closed.
        this.#setup.isQuorate().then(decide, () => {})
      },
      log: (level, message) => this.#cluster.context[level === 'error' ? 'alert' : 'log'](level, message),
    }
  }

  /** False for an address that is not numeric or not of this node's family, or that a member of the ring has. */
  #isUsable(nodeId: number, address: string): boolean {
    const isTaken = this.#cluster.members.some(id => id !== nodeId && this.#setup.peers.addressOf(id) === address)
    return !isTaken && this.editor.isNumeric(address)
  }

  #send(address: string, port: number, message: MembershipMessage): void {
    this.#afterWrite(() => {
      for (const datagram of this.#datagrams.encode(message)) this.#setup.peers.send(address, port, datagram)
    })
  }

  /**
   * Tells a node of 0.5.0 from a daemon. It ignores the greeting of another cluster, but replies to any join request.
   * A request for the receiver's own id changes nothing.
   */
  #probe(): void {
    const { peers, port } = this.#setup
    if (this.#isClosed) return
    this.gossip.greetAll(this.#now)
    for (const { nodeId } of this.gossip.list.nodes) {
      const address = peers.addressOf(nodeId)
      if (address === undefined || this.#cluster.members.includes(nodeId)) continue
      const join = { request: PROBE, clusterId: '', nodeId, address, sharedState: false, rejoin: false }
      this.#send(address, port, { kind: 'join', ...join, name: undefined, version: undefined })
    }
  }

  #receive(bytes: Uint8Array, address: string, port: number): void {
    const message = this.#isClosed ? undefined : this.#datagrams.decode(bytes, address)
    const isProbed =
      message !== undefined && message.kind !== 'join' && 'request' in message && message.request === PROBE
    if (isProbed || message?.kind === 'hello') this.#setup.peers.answered(address, false)
    if (message?.kind === 'join') this.#admission.receive(address, message, reply => this.#send(address, port, reply))
    if (message?.kind === 'inquiry' || message?.kind === 'standing')
      this.inquiries.receive(message, reply => this.#send(address, port, reply))
    if (message?.kind !== 'hello' && message?.kind !== 'excluded' && message?.kind !== 'retired') return
    this.gossip.receive(this.#now, address, message)
    this.#schedule()
  }

  #tick(): void {
    if (this.#isClosed) return
    this.#writer?.retry()
    if (this.#writer?.storing === undefined) this.editor.review()
    this.gossip.expire(this.#now)
    this.#warnOfLoopback()
    this.#schedule(true)
  }

  /** The start avoids a loopback address if it can, but a peer may be added or resolved later. */
  #warnOfLoopback(): void {
    const { nodeId: self, members, context } = this.#cluster
    const { peers } = this.#setup
    const own = peers.addressOf(self) ?? ''
    if (this.#hasWarnedOfLoopback || !isLoopbackAddress(own)) return
    const isOutOfReach = (nodeId: number): boolean =>
      !members.includes(nodeId) && !isLoopbackAddress(peers.addressOf(nodeId) ?? own)
    const peer = this.gossip.list.nodes.find(({ nodeId }) => isOutOfReach(nodeId))?.nodeId
    if (peer === undefined) return
    this.#hasWarnedOfLoopback = true
    const fault = `This node runs at the loopback address ${own}, so it cannot reach node ${peer} at ${peers.addressOf(peer)}`
    const advice = 'Restart it with an address of its network, or with a name that /etc/hosts resolves to one'
    context.log('warning', `${fault} if that is another host. ${advice}.`)
  }

  #schedule(isIdle = false): void {
    const now = this.#now
    const dueAt = Math.min(this.gossip.nextDeadline, this.editor.hasWork ? now + REVIEW_MS : Number.POSITIVE_INFINITY)
    if (this.#isClosed || (!isIdle && dueAt >= this.#dueAt)) return
    this.#dueAt = dueAt
    this.#timer?.cancel()
    this.#timer = this.#cluster.context.timers.after(Math.max(1, dueAt - now), () => this.#tick()).unref()
  }

  #apply(): void {
    const apply = (): Promise<void> => this.#setup.peers.setNodes(this.gossip.nodes)
    this.#applied = this.#applied
      .then(() => this.#writer?.storing)
      .then(apply)
      .catch(({ message }: Error) => {
        if (!this.#isClosed) this.#cluster.context.alert('error', `This node cannot apply the node list: ${message}`)
      })
  }

  #afterWrite(action: () => void): void {
    const storing = this.#writer?.storing
    if (storing === undefined) action()
    else storing.then(() => this.#isClosed || action())
  }

  #writerIn(folder: string): ListWriter {
    const { nodeId, context } = this.#cluster
    const effect = 'After a restart, it needs a running peer to get the list'
    const { volume } = spaceOf(this.#cluster)
    const writer = new ListWriter(
      known => volume.writeBeside(() => writeListFile(folder, { ...known, nodeId, settings: this.#setup.settings })),
      reason => context.alert('error', `This node cannot store the node list: ${reason}. ${effect}.`),
    )
    const release = async (): Promise<void> => {
      await writer.finish()
      if (writer.isWriting) new Disk(folder).abandon()
    }
    context.departure.add({ groupNames: [], refuse: () => {}, handOver: async () => {}, release })
    return writer
  }
}
