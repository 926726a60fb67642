// The votequorum service (service 5). In every synchronisation the nodes exchange their votes, and each node then
// decides whether the membership is quorate (spec: services 4). In: ring messages, synchronisation steps, cmap changes,
// client requests and deadlines. Out: messages, reports to the quorum service, client events and cmap keys. Times are
// in milliseconds and come from the caller.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { earlier } from '../../../base/deadlines.js'
import type { LogLevel, LogSink } from '../../../base/log-types.js'
import type { QuorumView } from '../../../base/wire/quorum-ipc.js'
import { messageId, SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import {
  createNodeInfo,
  NodeFlag,
  type NodeInfo,
  QDEVICE_NODE_ID,
  ReconfigureParam,
  readExtraInfo,
  readNodeInfo,
  readQdeviceReconfigure,
  readQdeviceReg,
  readReconfigure,
  VOTEQUORUM_EXTRA_INFO_LENGTH,
  VOTEQUORUM_MESSAGE_MAX,
  VOTEQUORUM_NODE_INFO_LENGTH,
  VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH,
  VOTEQUORUM_QDEVICE_REG_LENGTH,
  VOTEQUORUM_RECONFIGURE_LENGTH,
  VotequorumFunction,
  writeExtraInfo,
  writeNodeInfo,
  writeQdeviceReconfigure,
  writeQdeviceReg,
  writeReconfigure,
} from '../../../base/wire/votequorum.js'
import { VOTES_MAX } from '../../../base/wire/votequorum-ipc.js'
import type { SyncSteps } from '../../sync/types.js'
import type { RingIdentity } from '../../totem/types.js'
import type { LiveMap } from '../cmap/live-map.js'
import { refused } from '../quorum/provider.js'
import type { RingHandler, RingPort, Service } from '../types.js'
import { DEVICE_FLAGS, Device } from './device.js'
import { VotequorumLibrary } from './library.js'
import { RuntimeKeys } from './runtime-keys.js'
import {
  type Features,
  listedNodeIds,
  listedVotes,
  readFeatures,
  readSettings,
  START_KEYS,
  type VoteSettings,
} from './settings.js'
import { NO_EXTRA_INFO, NodeState, VoteState } from './state.js'

/** The cmap keys in which a configuration reload publishes its progress and result. */
const RELOAD_KEY = 'config.totemconfig_reload_in_progress'
const RELOAD_STATUS_KEY = 'config.reload_status'
const CANCEL_KEY = 'quorum.cancel_wait_for_all'

/** Persistent storage for the highest expected votes ever seen. */
export interface TrackingStore {
  /** The stored highest expected votes; 0 at the first start. */
  readonly barrier: number
  write(barrier: number): void
}

export interface VotequorumServiceOptions {
  readonly port: RingPort
  readonly map: LiveMap
  readonly log: LogSink
  readonly now: () => number
  /** Passes the quorum decision to the quorum service, which publishes it. */
  readonly report: (view: QuorumView) => void
  /** Storage for expected_votes_tracking. If omitted, nothing persists across restarts. */
  readonly tracking?: TrackingStore | undefined
}

const NO_RING: RingIdentity = { nodeId: 0, seq: 0 }

export class VotequorumService implements Service {
  readonly id = ServiceId.votequorum
  readonly name = SERVICE_DISPLAY_NAMES.votequorum
  readonly priority = 2
  readonly handlers: readonly RingHandler[]
  readonly sync: SyncSteps
  readonly library: VotequorumLibrary
  readonly state: VoteState
  readonly device: Device
  readonly features: Features
  readonly #options: VotequorumServiceOptions
  readonly #keys: RuntimeKeys
  readonly #log: (level: LogLevel, message: string) => void
  #lastManStanding: boolean
  #ring: RingIdentity = NO_RING
  /** When last_man_standing lowers the expected votes to the current membership; Infinity if that is not scheduled. */
  #windowDeadline = Number.POSITIVE_INFINITY
  /** The number of messages that this node has sent in the current synchronisation. */
  #sharesSent = 0
  /** True until this node has sent its extra information in the current synchronisation, for the nodes that join. */
  #owesExtraInfo = false
  /** True once all of this node's synchronisation messages are queued, ahead of its barrier. */
  #shareComplete = true
  #readingMap = false
  /** True if a member that is no longer in the nodelist has left the ring. */
  #unlistedLeft = false
  /** True once the node has begun to shut down. */
  #isExiting = false
  readonly #info: NodeInfo = createNodeInfo()
  readonly #bytes = new Uint8Array(VOTEQUORUM_MESSAGE_MAX)

  /** Throws QuorumConfigurationError when the map's settings contradict each other. */
  constructor(options: VotequorumServiceOptions) {
    const { port, map, log, tracking } = options
    this.#options = options
    this.#log = (level, message) => log(level, 'VOTEQ', message)
    this.#keys = new RuntimeKeys(map)
    this.state = new VoteState(port.nodeId, {
      log: this.#log,
      expectedVotesChanged: expected => this.library.expectedVotesChanged(expected),
      quorateChanged: () => this.#report(),
      trackingBarrierChanged: barrier => this.#storeBarrier(barrier),
      waitForAllStatusChanged: waiting => this.#keys.waitForAllStatus(waiting),
      extremesChanged: (lowest, highest) => this.#keys.extremes(lowest, highest),
    })
    this.device = new Device(this, this.#log)
    this.library = new VotequorumLibrary(this)
    this.handlers = [
      handler('nodeinfo', VOTEQUORUM_NODE_INFO_LENGTH, (buf, off, len, origin, little) =>
        this.#receiveNodeInfo(buf, off, len, origin, little),
      ),
      handler('reconfigure', VOTEQUORUM_RECONFIGURE_LENGTH, (buf, off, len, origin, little) =>
        this.#receiveReconfigure(buf, off, len, origin, little),
      ),
      handler('qdevice_reg', VOTEQUORUM_QDEVICE_REG_LENGTH, (buf, off, len, origin, little) => {
        const message = readQdeviceReg(buf, off, len, little)
        if (message !== undefined) this.device.registrationReceived(origin, message)
      }),
      handler('qdevice_reconfigure', VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH, (buf, off, len) => {
        const message = readQdeviceReconfigure(buf, off, len)
        if (message !== undefined) this.device.renamed(message)
      }),
      handler('qdevice_extra_info', VOTEQUORUM_EXTRA_INFO_LENGTH, (buf, off, len, origin, little) => {
        const data = readExtraInfo(buf, off, len, little)
        if (data !== undefined) this.#extraInfo(origin, data)
      }),
    ]
    this.sync = {
      init: (_, members, ring) => this.#syncBegins(members, ring),
      process: () => this.#share(),
      activate: () => this.#syncEnds(),
      abort() {},
    }
    this.#log('debug', 'Reading configuration (runtime: 0)')
    this.features = readFeatures(map, this.#log)
    this.#lastManStanding = this.features.lastManStanding
    this.state.allowDownscale = this.features.allowDownscale
    this.state.tracking = this.features.tracking
    this.state.trackingBarrier = this.features.tracking ? (tracking?.barrier ?? 0) : 0
    this.#readAtStart()
  }

  get ring(): RingIdentity {
    return this.#ring
  }

  get lastManStanding(): boolean {
    return this.#lastManStanding
  }

  get now(): number {
    return this.#options.now()
  }

  get carriesExtraInfo(): boolean {
    return this.#options.port.wire.speaks(messageId(ServiceId.votequorum, VotequorumFunction.extraInfo))
  }

  /** Returns a node's votes as it last reported them, or as configured if it has never been a member. */
  votesOf(nodeId: number): number {
    return this.state.find(nodeId)?.votes ?? listedVotes(this.#options.map, nodeId)
  }

  /** Queues this node's votes as the first message of its first ring. */
  start(): void {
    this.state.recalculate(false, false)
    this.#options.port.sendInSync(this.#bytes, 0, this.#writeNodeInfo())
  }

  /** Returns when `expire` is next due, in ms. */
  nextDeadline(): number {
    return earlier(this.#windowDeadline, this.device.deadline)
  }

  expire(now: number): void {
    if (now >= this.#windowDeadline) {
      this.#windowDeadline = Number.POSITIVE_INFINITY
      if (this.state.quorate) this.state.recalculate(true, true)
    }
    if (now >= this.device.deadline) this.device.pollOverdue()
  }

  /**
   * The node stays on the ring until its last messages are delivered, and a peer may join meanwhile. That peer must not
   * count its vote, so from now on it sends none, and reports no new quorum.
   */
  exit(): void {
    if (this.features.allowDownscale) {
      this.state.setFlag(NodeFlag.LEAVING, true)
      this.sendNodeInfo()
    }
    // rule: exiting-node-has-no-vote
    this.#isExiting = true
  }

  exited(): boolean {
    return !this.state.has(NodeFlag.LEAVING) || this.state.us.state === NodeState.LEAVING
  }

  // ---- client requests that change state (library.ts) ---------------------------------------------------------------

  setExpected(expected: number, pid: number): CsErrorCode {
    if (expected > VOTES_MAX) return CsError.INVALID_PARAM
    const { state } = this
    const { quorum, total } = state.calculate(true, expected, false)
    if (expected < total || (state.quorate && quorum > total)) return CsError.INVALID_PARAM
    this.#tellChange(
      'Expected votes',
      state.us.expected,
      this.#tracked(expected),
      `process ${pid} on node ${state.us.nodeId}`,
    )
    // Apply the expected votes locally, so that the requester sees them immediately. Other nodes and the quorum change
    // when the message is delivered.
    state.setExpectedOfMembers(expected)
    this.#sendReconfigure(state.us.nodeId, expected, ReconfigureParam.EXPECTED_VOTES)
    return CsError.OK
  }

  /** Changes a node's votes. Node id 0 is the quorum device. */
  setVotes(nodeId: number, votes: number, pid: number): CsErrorCode {
    const { state } = this
    const before = state.votesOf(nodeId)
    if (before === undefined) return CsError.NAME_NOT_FOUND
    if (votes > VOTES_MAX) return CsError.INVALID_PARAM
    state.setVotesOf(nodeId, votes)
    const { quorum, total } = state.calculate(true, 0)
    if (quorum < Math.floor(total / 2) || quorum > total) {
      state.setVotesOf(nodeId, before)
      return CsError.INVALID_PARAM
    }
    this.#tellChange(votesOf(nodeId), before, votes, `process ${pid} on node ${state.us.nodeId}`)
    this.#sendReconfigure(nodeId, votes, ReconfigureParam.NODE_VOTES)
    return CsError.OK
  }

  /**
   * Logs changed votes, because they may explain an unexpected quorum decision later. The C daemon does not log them.
   */
  #tellChange(what: string, before: number, after: number, who: string): void {
    if (before !== after) this.#log('notice', `${what} changed from ${before} to ${after} by ${who}`)
  }

  // ---- sending ------------------------------------------------------------------------------------------------------

  sendNodeInfo(): void {
    this.#send(this.#writeNodeInfo())
  }

  sendDeviceInfo(): void {
    this.#send(this.#writeDeviceInfo())
  }

  deviceHeard(): void {
    this.#options.port.requestToken()
  }

  sendRegistration(register: boolean, name: string): void {
    this.#send(writeQdeviceReg({ register, name }, this.#bytes, 0, this.#options.port.littleEndian))
  }

  sendRename(oldName: string, newName: string): void {
    this.#send(writeQdeviceReconfigure({ oldName, newName }, this.#bytes, 0, this.#options.port.littleEndian))
  }

  /** A change is never sent within a synchronisation, where it would overtake an older one that is still queued. */
  sendExtraInfo(): void {
    if (!this.#isExiting) this.#options.port.sendSurely(this.#bytes, 0, this.#writeExtraInfo())
  }

  #sendReconfigure(nodeId: number, value: number, param: number): void {
    this.#send(writeReconfigure({ nodeId, value, param }, this.#bytes, 0, this.#options.port.littleEndian))
  }

  #writeNodeInfo(): number {
    const { nodeId, votes, expected, flags, extraInfo } = this.state.us
    const info = { nodeId, votes, expected, flags: extraInfo.length > 0 ? flags | NodeFlag.QDEVICE_EXTRA_INFO : flags }
    return writeNodeInfo(info, this.#bytes, 0, this.#options.port.littleEndian)
  }

  #writeExtraInfo(): number {
    const { nodeId, extraInfo } = this.state.us
    return writeExtraInfo(nodeId, extraInfo, this.#bytes, 0, this.#options.port.littleEndian)
  }

  #writeDeviceInfo(): number {
    const info = { nodeId: QDEVICE_NODE_ID, votes: this.state.deviceVotes, expected: 0, flags: 0 }
    return writeNodeInfo(info, this.#bytes, 0, this.#options.port.littleEndian)
  }

  /**
   * Sends a message within the synchronisation if this node is still sending its state, or else once the
   * synchronisation completes.
   */
  #send(length: number): void {
    if (this.#isExiting) return
    const { port } = this.#options
    if (this.state.synchronising && !this.#shareComplete && port.sendInSync(this.#bytes, 0, length)) return
    port.sendSurely(this.#bytes, 0, length)
  }

  // ---- synchronisation ----------------------------------------------------------------------------------------------

  #syncBegins(members: readonly number[], ring: RingIdentity): void {
    const { state } = this
    state.synchronising = true
    this.#sharesSent = 0
    this.#owesExtraInfo = state.us.extraInfo.length > 0
    this.#shareComplete = false
    if (members.length > 1) state.setFlag(NodeFlag.FIRST, false)
    const gone = state.members.filter(nodeId => !members.includes(nodeId))
    for (const nodeId of gone) {
      const node = state.find(nodeId)
      if (node !== undefined) node.state = NodeState.DEAD
    }
    if (this.#lastManStanding && this.#windowOpens(members.length, gone.length > 0)) {
      this.#windowDeadline = this.now + this.features.lastManStandingWindowMs
    }
    if (gone.length > 0 && !this.#unlistedLeft) {
      const listed = listedNodeIds(this.#options.map)
      this.#unlistedLeft = listed !== undefined && gone.some(nodeId => !listed.includes(nodeId))
    }
    state.previousMembers = state.members
    // rule: odd-tie-before-joiners
    if (gone.length > 0) this.#breakOddTie(members)
    state.members = members
    this.#ring = ring
    this.device.syncBegins()
  }

  /**
   * With odd votes, the loser of a tie can still join a majority, and only wait_for_all keeps that from quorum. If
   * nodes 2 and 3 of three split, node 3 wins, and node 2 meets node 1 in the same ring change, both sides would be
   * quorate. So the remaining members decide first, as if they had formed a ring of their own.
   */
  #breakOddTie(members: readonly number[]): void {
    const { state } = this
    if (!state.waitForAll || state.tieBreaker.kind === 'none' || state.us.expected % 2 === 0) return
    const remaining = members.filter(nodeId => state.previousMembers.includes(nodeId))
    if (remaining.length === members.length) return
    state.members = remaining
    state.recalculate(false, false)
  }

  #windowOpens(members: number, someoneLeft: boolean): boolean {
    const { quorum, tieBreaker, lowestPresent } = this.state
    if (members >= quorum && someoneLeft) return true
    return members <= quorum && tieBreaker.kind !== 'none' && lowestPresent
  }

  /** Sends this node's votes. Returns false while the queue is full or the quorum device has not voted yet. */
  #share(): boolean {
    if (this.#shareComplete || this.#isExiting) return true
    const { port } = this.#options
    const { name } = this.device
    while (this.#sharesSent < (name === undefined ? 2 : 3)) {
      const length =
        this.#sharesSent === 0
          ? this.#writeNodeInfo()
          : this.#sharesSent === 1
            ? this.#writeDeviceInfo()
            : writeQdeviceReg({ register: true, name: name ?? '' }, this.#bytes, 0, port.littleEndian)
      if (!port.sendInSync(this.#bytes, 0, length)) return false
      this.#sharesSent++
      if (this.#sharesSent === 1) this.library.membershipChanged()
    }
    if (this.#owesExtraInfo && !port.sendInSync(this.#bytes, 0, this.#writeExtraInfo())) return false
    this.#owesExtraInfo = false
    if (this.device.awaited) return false
    this.#shareComplete = true
    return true
  }

  #syncEnds(): void {
    this.state.recalculate(false, false)
    this.#report()
    this.state.synchronising = false
    // A node that was removed from the nodelist while still a member has kept the expected votes high. Lower them only
    // while quorate: otherwise this partition could regain quorum while the removed nodes are also quorate.
    if (!this.#unlistedLeft || !this.state.quorate) return
    this.#unlistedLeft = false
    this.#readAgain(true)
  }

  #report(): void {
    const { state } = this
    if (this.#isExiting && state.quorate) return
    this.#options.report({ quorate: state.quorate, ring: this.#ring, members: state.members })
    this.library.quorumChanged()
  }

  // ---- messages -----------------------------------------------------------------------------------------------------

  #receiveNodeInfo(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const info = this.#info
    if (!readNodeInfo(buf, off, len, little, info)) return
    this.#log('debug', `got nodeinfo message from cluster node ${origin}`)
    this.#log(
      'debug',
      `nodeinfo message[${info.nodeId}]: votes: ${info.votes}, expected: ${info.expected} flags: ${info.flags}`,
    )
    if (info.nodeId === QDEVICE_NODE_ID) this.#deviceInfo(info, origin)
    else this.#nodeInfo(info)
  }

  #deviceInfo(info: NodeInfo, origin: number): void {
    const { state } = this
    const sender = state.find(origin)
    if (sender === undefined) return
    const senderKnows = !state.quorate && (sender.flags & NodeFlag.QUORATE) !== 0
    const votes = senderKnows ? info.votes : Math.max(state.deviceVotes, info.votes)
    if (votes === state.deviceVotes) return
    state.deviceVotes = votes
    state.recalculate(false, false)
  }

  #nodeInfo(info: NodeInfo): void {
    const { state } = this
    const { us } = state
    let node = state.find(info.nodeId)
    const isNew = node === undefined
    if (node === undefined) {
      if (!state.makeRoom()) return
      node = state.add(info.nodeId)
    }
    const before = { ...node }
    const leaving = (info.flags & NodeFlag.LEAVING) !== 0
    const memberQuorate = (info.flags & NodeFlag.QUORATE) !== 0
    let allowDecrease = leaving
    node.votes = info.votes
    // This node's own message arrives with a delay, so keep its local flags, which are always current.
    if (node !== us) {
      node.flags = info.flags & ~NodeFlag.QDEVICE_EXTRA_INFO
      // The node has restarted, or cleared its extra information in another partition.
      if (node.extraInfo.length > 0 && (info.flags & NodeFlag.QDEVICE_EXTRA_INFO) === 0) {
        this.#extraInfo(node.nodeId, NO_EXTRA_INFO)
      }
    } else if (((info.flags ^ us.flags) & DEVICE_FLAGS) !== 0) {
      // The others now have outdated flags, perhaps for good. For example, 1 queues "no vote", a new ring forms, and
      // its device casts the vote during the synchronisation. That message overtakes the queued one.
      this.sendNodeInfo()
    }
    node.state = leaving ? NodeState.LEAVING : NodeState.MEMBER
    if (!state.quorate && memberQuorate) {
      allowDecrease = true
      us.expected = info.expected
    }
    node.expected = memberQuorate || state.tracking ? info.expected : us.expected
    if (this.#lastManStanding && node.votes > 1) {
      this.#log(
        'warning',
        'Last Man Standing feature is supported only when all cluster nodes votes are set to 1. Disabling LMS.',
      )
      this.#lastManStanding = false
      this.#windowDeadline = Number.POSITIVE_INFINITY
    }
    const changed =
      node.votes !== before.votes ||
      node.expected !== before.expected ||
      node.flags !== before.flags ||
      node.state !== before.state
    if (isNew || node === us || (info.flags & NodeFlag.FIRST) !== 0 || changed) {
      const isDecided = state.recalculate(allowDecrease, leaving)
      // This node's own message says that it was quorate. If it has just lost quorum, it must now wait for all nodes.
      // rule: own-votes-end-no-wait
      if (node === us && isDecided) return
    }
    if (state.waitForAll && memberQuorate && (info.flags & NodeFlag.WFA_STATUS) === 0) state.setWaiting(false)
  }

  #extraInfo(nodeId: number, data: Uint8Array): void {
    const node = this.state.find(nodeId)
    if (node === undefined) return
    // This node's own record is always current.
    if (node !== this.state.us) node.extraInfo = data
    this.library.extraInfoChanged(nodeId, data)
  }

  /** With expected_votes_tracking, raises the expected votes to the highest value ever seen. */
  #tracked(expected: number): number {
    return this.state.tracking ? Math.max(expected, this.state.trackingBarrier) : expected
  }

  #receiveReconfigure(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = readReconfigure(buf, off, len, little)
    if (message === undefined) return
    const { state } = this
    this.#log('debug', `got reconfigure message from cluster node ${origin} for ${message.nodeId}`)
    switch (message.param) {
      case ReconfigureParam.EXPECTED_VOTES:
        // A local request was already logged when it was made.
        if (origin !== state.us.nodeId) {
          this.#tellChange('Expected votes', state.us.expected, this.#tracked(message.value), `node ${origin}`)
        }
        state.setExpectedOfMembers(message.value)
        this.library.expectedVotesChanged(message.value)
        this.#setBarrier(message.value)
        state.us.expected = this.#tracked(state.us.expected)
        state.recalculate(true, false)
        break
      case ReconfigureParam.NODE_VOTES: {
        const before = state.votesOf(message.nodeId)
        if (before === undefined) break
        this.#tellChange(votesOf(message.nodeId), before, message.value, `node ${origin}`)
        state.setVotesOf(message.nodeId, message.value)
        state.recalculate(true, false)
        break
      }
      case ReconfigureParam.CANCEL_WAIT_FOR_ALL:
        this.#log('info', `wait_for_all_status reset by user on node ${message.nodeId}.`)
        state.setWaiting(false)
        state.recalculate(false, false)
        break
    }
  }

  // ---- configuration ------------------------------------------------------------------------------------------------

  #readAtStart(): void {
    const { map, log } = this.#options
    const { state, features } = this
    const result = readSettings(map, {
      features,
      running: false,
      trackingBarrier: state.trackingBarrier,
      deviceRegistered: false,
      log: this.#log,
    })
    if (!result.ok) throw refused('corosync_votequorum', result.error, log)
    for (const key of START_KEYS) map.setReadOnly(key)
    this.#keys.thisNodeId(state.us.nodeId)
    if (map.getNumber('quorum.auto_tie_breaker', 'u8')) this.#keys.tieBreaker(result.settings.tieBreaker.kind)
    this.#apply(result.settings)
    if (result.settings.waitForAll) state.setWaiting(true)
    const listener = (change: { readonly key: string }) => this.#mapChanged(change.key)
    map.track('quorum.', listener, { prefix: true })
    map.track('nodelist.', listener, { prefix: true })
    map.track(RELOAD_KEY, listener)
  }

  #mapChanged(key: string): void {
    const { map } = this.#options
    // Ignore this service's own writes to `quorum.` keys, and changes made during a reload.
    if (this.#readingMap || map.getNumber(RELOAD_KEY, 'u8') === 1) return
    if (key === RELOAD_KEY && map.get(RELOAD_STATUS_KEY)?.value !== CsError.OK) return
    const cancelsWait = (map.getNumber(CANCEL_KEY, 'u8') ?? 0) >= 1
    if (cancelsWait) {
      this.#readingMap = true
      map.set(CANCEL_KEY, { type: 'u8', value: 0 })
      this.#readingMap = false
    }
    // As in the C daemon, a cancellation restores the configured votes too.
    this.#readAgain()
    if (cancelsWait) this.#sendReconfigure(this.state.us.nodeId, 0, ReconfigureParam.CANCEL_WAIT_FOR_ALL)
  }

  #readAgain(onlyFewerExpected = false): void {
    this.#readingMap = true
    this.#readWhileRunning(onlyFewerExpected)
    this.#readingMap = false
  }

  #readWhileRunning(onlyFewerExpected: boolean): void {
    const { state, features, device } = this
    const { votes, expected, nodeId } = state.us
    this.#log('debug', 'Reading configuration (runtime: 1)')
    const result = readSettings(this.#options.map, {
      features,
      running: true,
      trackingBarrier: state.trackingBarrier,
      deviceRegistered: device.registered,
      deviceVotes: state.deviceVotes,
      log: this.#log,
    })
    if (!result.ok) {
      this.#log('crit', result.error)
      return
    }
    const { settings } = result
    if (onlyFewerExpected && settings.expected >= expected) return
    this.#tellChange('Expected votes', expected, settings.expected, 'the configuration')
    this.#tellChange(votesOf(nodeId), votes, settings.votes, 'the configuration')
    this.#keys.tieBreaker(settings.tieBreaker.kind)
    this.#apply(settings)
    if (!settings.waitForAll && state.waiting) state.setWaiting(false)
    this.sendNodeInfo()
    this.sendDeviceInfo()
    if (settings.votes !== votes) this.#sendReconfigure(nodeId, settings.votes, ReconfigureParam.NODE_VOTES)
    if (settings.expected !== expected)
      this.#sendReconfigure(nodeId, settings.expected, ReconfigureParam.EXPECTED_VOTES)
  }

  #apply(settings: VoteSettings): void {
    const { state } = this
    state.us.votes = settings.votes
    state.us.expected = settings.expected
    state.twoNode = settings.twoNode
    state.waitForAll = settings.waitForAll
    state.tieBreaker = settings.tieBreaker
    state.deviceVotes = settings.device?.votes ?? 0
    this.device.settings = settings.device
    this.#keys.twoNode(settings.twoNode)
    if (settings.device !== undefined) this.#keys.deviceCanOperate(settings.device.canOperate)
    this.#setBarrier(settings.expected)
  }

  #setBarrier(votes: number): void {
    this.state.barrier = votes
    this.#keys.barrier(votes)
  }

  #storeBarrier(barrier: number): void {
    this.#keys.trackingBarrier(barrier)
    this.#options.tracking?.write(barrier)
  }

  setMasterWins(allow: boolean): void {
    this.state.masterWins = allow
    this.#keys.masterWins(allow)
  }
}

function votesOf(nodeId: number): string {
  return nodeId === QDEVICE_NODE_ID ? 'Votes of the quorum device' : `Votes of node ${nodeId}`
}

function handler(name: string, minLength: number, receive: RingHandler['receive']): RingHandler {
  return { name, minLength, receive }
}
