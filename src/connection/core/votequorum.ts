// The client of the votequorum service: the votes of each node, the votes needed for quorum, and the calls of a quorum
// device (spec: services 4). In: calls. Out: promises and events. The service is available if the quorum provider is
// corosync_votequorum; otherwise calls reject with ConnectionError.

import { CsError } from '../../base/cs-errors.js'
import { HOST_LITTLE_ENDIAN, readS32 } from '../../base/wire/cursor.js'
import { TrackFlag } from '../../base/wire/quorum-ipc.js'
import { EXTRA_INFO_BYTES_MAX, QDEVICE_NAME_FIELD } from '../../base/wire/votequorum.js'
import {
  InfoFlag,
  readExtraInfoAnswer,
  readExtraInfoEvent,
  readVotequorumExpected,
  readVotequorumInfo,
  readVotequorumNodeList,
  readVotequorumQuorum,
  TRACK_EXTRA_INFO,
  VotequorumEvent,
  VotequorumRequest,
  type VotequorumRequestFields,
  writeVotequorumRequest,
} from '../../base/wire/votequorum-ipc.js'
import { type ClusterError, callError } from './errors.js'
import type { DisposableTracking } from './event-stream.js'
import type { RingId } from './quorum.js'
import { type CallLimits, type ServiceAccess, ServiceClient } from './service-client.js'
import { Trackings } from './trackings.js'
import {
  argumentBytes,
  type Bytes,
  checkBoolean,
  checkObject,
  checkText,
  checkWhole,
  U32_MAX,
} from './validation/arguments.js'
import { LENIENT, type Strictness } from './validation/ignored-input.js'
import { checkOptions, unchecked } from './validation/options.js'

/** The state of a node in votequorum. `none` is reported for the quorum device, which has no state. */
export type VoterState = 'member' | 'dead' | 'leaving' | 'none'

/** The votes of one node and of its cluster. Returned by `cluster.votequorum.info()`. */
export interface VoteInfo {
  readonly nodeId: number
  readonly state: VoterState
  /** The votes of this node. */
  readonly votes: number
  readonly expectedVotes: number
  /** The highest expected votes among the members. */
  readonly highestExpected: number
  /** The votes of all members, and of the device if it casts its vote. */
  readonly totalVotes: number
  /** The number of votes needed for quorum. */
  readonly quorum: number
  readonly quorate: boolean
  /** This and the following flags are the votequorum settings of the node that answers the query. */
  readonly twoNode: boolean
  readonly waitForAll: boolean
  readonly lastManStanding: boolean
  readonly autoTieBreaker: boolean
  readonly allowDownscale: boolean
  readonly device: {
    /** The name of the quorum device; empty if there is none. */
    readonly name: string
    readonly votes: number
    readonly registered: boolean
    readonly alive: boolean
    readonly castsVote: boolean
    readonly masterWins: boolean
    /** True if the device has published extra information for this node; see `votequorum.extraInfo()`. */
    readonly hasExtraInfo: boolean
  }
}

/** The quorum decision and all known nodes, in the service's order. A registered quorum device appears as node 0. */
export interface VoteDecision {
  readonly type: 'quorum'
  readonly quorate: boolean
  readonly nodes: readonly { readonly nodeId: number; readonly state: VoterState }[]
}

/** The expected votes have changed. */
export interface ExpectedVotesChange {
  readonly type: 'expected'
  readonly votes: number
}

/** The members of the new ring. Sent during the synchronisation, before the quorum decision. */
export interface VoterMembership {
  readonly type: 'nodes'
  readonly ring: RingId
  readonly members: readonly number[]
}

/** An event of `cluster.votequorum.track()`. Switch on its `type`: `quorum`, `expected` or `nodes`. */
export type VoteTrackEvent = VoteDecision | ExpectedVotesChange | VoterMembership

/** An event of `cluster.votequorum.trackExtraInfo()`: what the quorum device of a node has published. */
export interface DeviceExtraInfo {
  readonly nodeId: number
  /** Empty if the information was cleared. */
  readonly data: Uint8Array
}

/** Older daemons reject the requests for extra information as invalid. */
const EXTRA_INFO_LIMITS: CallLimits = {
  [CsError.INVALID_PARAM]: 'the daemon is older than corosync 3.2.0 or corosync-ts 0.6.0',
  [CsError.NOT_SUPPORTED]: 'the protocols of corosync 1.x and 2.x have no extra information',
}

/** The maximum number of votes, the same as in corosync-quorumtool. */
const VOTES_MAX = 0x7fffffff

const STATES: Readonly<Record<number, VoterState>> = { 1: 'member', 2: 'dead', 3: 'leaving' }

/**
 * `cluster.votequorum`: reads and changes the votes of nodes, as in libvotequorum. Calls reject with `ConnectionError`
 * unless the quorum provider is `corosync_votequorum`.
 */
export class VoteQuorum {
  /** The API for a process that acts as the quorum device of this node. */
  readonly device: QuorumDevice
  readonly #client: ServiceClient
  readonly #strictness: Strictness
  readonly #trackings: Trackings<VoteTrackEvent>
  readonly #extraInfoTrackings: Trackings<DeviceExtraInfo>

  /** Created by `connect`. */
  constructor(access: ServiceAccess, strictness = LENIENT) {
    this.#strictness = strictness
    this.#client = new ServiceClient('votequorum', access)
    this.#trackings = new Trackings('votequorum', access, readEvent, { type: 'quorum', quorate: false, nodes: [] })
    this.#extraInfoTrackings = new Trackings('votequorum', access, readExtraEvent)
    this.device = new QuorumDevice((...args) => this.#call(...args))
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  connect(): Promise<void> {
    return this.#client.open()
  }

  /** The votes of a node; by default of this node. Rejects with NOT_EXIST for a node that was never a member. */
  async info(nodeId = 0): Promise<VoteInfo> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    const what = `reading the votes of node ${nodeId}`
    const info = readVotequorumInfo(await this.#call(what, VotequorumRequest.getInfo, { nodeId }))
    if (info === undefined) throw callError(CsError.MESSAGE_ERROR, what)
    const { flags, state, qdeviceName, qdeviceVotes, ...counts } = info
    const has = (flag: number): boolean => (flags & flag) !== 0
    return {
      ...counts,
      state: STATES[state] ?? 'none',
      quorate: has(InfoFlag.QUORATE),
      twoNode: has(InfoFlag.TWO_NODE),
      waitForAll: has(InfoFlag.WAIT_FOR_ALL),
      lastManStanding: has(InfoFlag.LAST_MAN_STANDING),
      autoTieBreaker: has(InfoFlag.AUTO_TIE_BREAKER),
      allowDownscale: has(InfoFlag.ALLOW_DOWNSCALE),
      device: {
        name: qdeviceName,
        votes: qdeviceVotes,
        registered: has(InfoFlag.QDEVICE_REGISTERED),
        alive: has(InfoFlag.QDEVICE_ALIVE),
        castsVote: has(InfoFlag.QDEVICE_CAST_VOTE),
        masterWins: has(InfoFlag.QDEVICE_MASTER_WINS),
        hasExtraInfo: has(InfoFlag.QDEVICE_HAS_EXTRA_INFO),
      },
    }
  }

  /**
   * Changes the expected votes of the cluster. Rejects with INVALID_PARAM if they are too low, or if quorum would be
   * lost.
   */
  async setExpected(votes: number): Promise<void> {
    checkWhole('votes', votes, 1, VOTES_MAX)
    await this.#call('setting the expected votes', VotequorumRequest.setExpected, { value: votes })
  }

  /**
   * Changes the votes of a node. Rejects with NAME_NOT_FOUND for an unknown node, INVALID_PARAM when quorum would be
   * lost.
   */
  async setVotes(nodeId: number, votes: number): Promise<void> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    checkWhole('votes', votes, 0, VOTES_MAX)
    await this.#call(`setting the votes of node ${nodeId}`, VotequorumRequest.setVotes, { nodeId, value: votes })
  }

  /**
   * Follows quorum decisions, memberships and changes of the expected votes. By default it starts with the current
   * state.
   */
  async track(options: { readonly current?: boolean } = {}): Promise<DisposableTracking<VoteTrackEvent>> {
    checkOptions(options, { current: unchecked }, 'votequorum.track', this.#strictness)
    const { current = true } = options
    return this.#trackings.start('tracking votes', async (call, isResuming) => {
      const flags = TrackFlag.CHANGES | (current || isResuming ? TrackFlag.CURRENT : TrackFlag.CHANGES_ONLY)
      await call('tracking votes', writeVotequorumRequest(VotequorumRequest.trackStart, { flags }))
    })
  }

  /**
   * The extra information that the quorum device of a node has published; by default of this node. It is empty if there
   * is none. Rejects with NOT_EXIST for a node that was never a member.
   */
  async extraInfo(nodeId = 0): Promise<Uint8Array> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    // In this request, the daemon would take 0 for the quorum device.
    const fields = { nodeId: nodeId === 0 ? (await this.info()).nodeId : nodeId }
    const what = `reading the extra information of node ${fields.nodeId}`
    const data = readExtraInfoAnswer(await this.#call(what, VotequorumRequest.getExtraInfo, fields, EXTRA_INFO_LIMITS))
    if (data === undefined) throw callError(CsError.MESSAGE_ERROR, what)
    return data
  }

  /**
   * Follows the extra information of all nodes, starting with those that have some. It is repeated after each change of
   * the membership.
   */
  async trackExtraInfo(): Promise<DisposableTracking<DeviceExtraInfo>> {
    const what = 'tracking extra information'
    return this.#extraInfoTrackings.start(what, async call => {
      // An older daemon would accept the tracking and never send an event, but it rejects this request.
      await call(what, writeVotequorumRequest(VotequorumRequest.getExtraInfo, {}), EXTRA_INFO_LIMITS)
      const flags = TrackFlag.CHANGES | TRACK_EXTRA_INFO
      await call(what, writeVotequorumRequest(VotequorumRequest.trackStart, { flags }))
    })
  }

  /**
   * Closes this client for all users of the cluster handle.
   * @internal
   */
  close(error?: ClusterError): void {
    this.#trackings.close(error)
    this.#extraInfoTrackings.close(error)
    this.#client.close(error)
  }

  #call(what: string, request: number, fields: VotequorumRequestFields, limits?: CallLimits): Promise<Uint8Array> {
    return this.#client.call(what, writeVotequorumRequest(request, fields), limits)
  }
}

type Call = (what: string, request: number, fields: VotequorumRequestFields, limits?: CallLimits) => Promise<Uint8Array>

/**
 * A quorum device: a program that adds a vote to this node. After registering it must poll within the configured
 * timeout, or it loses its vote. All calls reject with ACCESS if the configuration has no device, with NOT_EXIST if no
 * device is registered, and with INVALID_PARAM if the registered device has another name.
 */
export class QuorumDevice {
  readonly #call: Call

  /** Created by VoteQuorum. */
  constructor(call: Call) {
    this.#call = call
  }

  /**
   * Registers the device, and resolves when all nodes have been notified. Rejects with EXIST if a device with another
   * name is registered.
   */
  async register(name: string): Promise<void> {
    await this.#call(`registering the device '${name}'`, VotequorumRequest.qdeviceRegister, { name: checked(name) })
  }

  /** Removes the device, and its vote. */
  async unregister(name: string): Promise<void> {
    await this.#call(`unregistering the device '${name}'`, VotequorumRequest.qdeviceUnregister, { name: checked(name) })
  }

  /** Gives the registered device a new name. */
  async rename(name: string, newName: string): Promise<void> {
    const fields = { name: checked(name), newName: checked(newName) }
    await this.#call(`renaming the device '${name}'`, VotequorumRequest.qdeviceUpdate, fields)
  }

  /**
   * Reports that the device is running, and whether it casts its vote. `ring` is the ring of the last membership event;
   * a synchronisation waits for this call. Rejects with MESSAGE_ERROR if there is a newer ring.
   */
  async poll(name: string, castVote: boolean, ring: RingId): Promise<void> {
    checkBoolean('castVote', castVote)
    checkObject('ring', ring)
    checkWhole('ring.nodeId', ring.nodeId, 0, U32_MAX)
    checkWhole('ring.seq', ring.seq, 0, Number.MAX_SAFE_INTEGER)
    const fields = { name: checked(name), value: castVote ? 1 : 0, ring }
    await this.#call(`polling the device '${name}'`, VotequorumRequest.qdevicePoll, fields)
  }

  /** Whether the side with the device's vote stays quorate without a majority. */
  async setMasterWins(name: string, allow: boolean): Promise<void> {
    checkBoolean('allow', allow)
    const fields = { name: checked(name), value: allow ? 1 : 0 }
    await this.#call(`setting master_wins for the device '${name}'`, VotequorumRequest.qdeviceMasterWins, fields)
  }

  // Figures: EXTRA_INFO_BYTES_MAX
  /**
   * Publishes up to 4096 bytes about this node's device to all nodes, such as its state. Empty data clears them, and so
   * does `unregister`. They have no effect on votes.
   */
  async setExtraInfo(data: Bytes): Promise<void> {
    const bytes = argumentBytes('data', data)
    const what = 'setting the extra information'
    if (bytes.length > EXTRA_INFO_BYTES_MAX) {
      throw callError(CsError.INVALID_PARAM, what, `extra information may have at most ${EXTRA_INFO_BYTES_MAX} bytes`)
    }
    const limits = { ...EXTRA_INFO_LIMITS, [CsError.NOT_EXIST]: 'no quorum device is registered on this node' }
    await this.#call(what, VotequorumRequest.setExtraInfo, { data: bytes }, limits)
  }
}

/** Validates a device name, which must fit a fixed-length field with a terminating NUL. */
function checked(name: string): string {
  checkText('name', name)
  if (name.length === 0 || new TextEncoder().encode(name).length >= QDEVICE_NAME_FIELD) {
    const limit = `a device name must have 1 to ${QDEVICE_NAME_FIELD - 1} bytes`
    throw callError(CsError.INVALID_PARAM, `'${name}' is not a valid device name`, limit)
  }
  return name
}

/** Returns undefined for unknown or malformed events. */
function readEvent(buf: Uint8Array, off: number, len: number): VoteTrackEvent | undefined {
  switch (readS32(buf, off, HOST_LITTLE_ENDIAN)) {
    case VotequorumEvent.quorum: {
      const event = readVotequorumQuorum(buf, off, len)
      if (event === undefined) return undefined
      const nodes = event.nodes.map(({ nodeId, state }) => ({ nodeId, state: STATES[state] ?? 'none' }))
      return { type: 'quorum', quorate: event.quorate, nodes }
    }
    case VotequorumEvent.expectedVotes: {
      const votes = readVotequorumExpected(buf, off, len)
      return votes === undefined ? undefined : { type: 'expected', votes }
    }
    case VotequorumEvent.nodeList: {
      const event = readVotequorumNodeList(buf, off, len)
      return event === undefined ? undefined : { type: 'nodes', ...event }
    }
    default:
      return undefined
  }
}

function readExtraEvent(buf: Uint8Array, off: number, len: number): DeviceExtraInfo | undefined {
  const isExtraInfo = readS32(buf, off, HOST_LITTLE_ENDIAN) === VotequorumEvent.extraInfo
  return isExtraInfo ? readExtraInfoEvent(buf, off, len) : undefined
}
