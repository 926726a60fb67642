// Handles client requests to the votequorum service (IPC name `votequorum`; spec: services 4.1, 4.5). In: requests as
// bytes, and changes in the service. Out: responses and events as bytes. Requests are also served during
// synchronisation, because the quorum device must vote then.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { TrackFlag } from '../../../base/wire/quorum-ipc.js'
import { NodeFlag } from '../../../base/wire/votequorum.js'
import {
  InfoFlag,
  isPollRing,
  readDeviceRequestName,
  readFirstField,
  readMasterWinsAllow,
  readPollCastVote,
  readSetExtraInfo,
  readSetVotesNodeId,
  readTrackContext,
  readTrackFlags,
  readUpdateNewName,
  TRACK_EXTRA_INFO,
  type TrackContext,
  VOTEQUORUM_IPC_MAX,
  VOTEQUORUM_REQUEST_LENGTHS,
  type VotequorumInfo,
  VotequorumRequest,
  writeExtraInfoAnswer,
  writeExtraInfoEvent,
  writeVotequorumExpected,
  writeVotequorumInfo,
  writeVotequorumNodeList,
  writeVotequorumQuorum,
  writeVotequorumStatus,
} from '../../../base/wire/votequorum-ipc.js'
import type { RingIdentity } from '../../totem/types.js'
import type { Client, LibraryInterface, LibraryRequest } from '../library.js'
import type { Device, PendingRegistration } from './device.js'
import type { VoteState } from './state.js'

const NOTHING = new Uint8Array(0)
/** The state of the quorum device's entry in the node list. The C daemon never sets one, so it is 0. */
const DEVICE_STATE = 0
/** The files of libvotequorum since corosync 3.2.0, which has version 8.1.0. */
const LIBRARY_WITH_EXTRA_INFO = /^libvotequorum\.so\.8\.[1-9]/

/** The state and operations of the votequorum service that client requests use. */
export interface VotequorumHost {
  readonly state: VoteState
  readonly device: Device
  readonly ring: RingIdentity
  readonly lastManStanding: boolean
  /** Changes the expected votes. `pid` identifies the requesting client for the log. */
  setExpected(expected: number, pid: number): CsErrorCode
  setVotes(nodeId: number, votes: number, pid: number): CsErrorCode
}

interface Program {
  readonly client: Client
  /** The client's tracking context, or undefined if it is not tracking. */
  context: TrackContext | undefined
  registration: PendingRegistration | undefined
  /** Whether the client can decode events of extra information; undefined until that matters. */
  knowsExtraInfo: boolean | undefined
}

type Handle = (client: Client, buf: Uint8Array, off: number, len: number) => CsErrorCode

export class VotequorumLibrary implements LibraryInterface {
  readonly name = 'votequorum'
  readonly servesDuringSync = true
  readonly requests: readonly LibraryRequest[]
  readonly #host: VotequorumHost
  readonly #programs = new Map<Client, Program>()
  /** The clients that track votequorum changes, newest first. The array is copied on write. */
  #trackers: readonly Program[] = []
  readonly #bytes = new Uint8Array(VOTEQUORUM_IPC_MAX)

  constructor(host: VotequorumHost) {
    this.#host = host
    const { device } = host
    this.requests = [
      this.#request('getinfo', VotequorumRequest.getInfo, (client, buf, off) => this.#getInfo(client, buf, off)),
      this.#simple('setexpected', VotequorumRequest.setExpected, ({ pid }, buf, off) =>
        host.setExpected(readFirstField(buf, off), pid),
      ),
      this.#simple('setvotes', VotequorumRequest.setVotes, ({ pid }, buf, off) =>
        host.setVotes(readSetVotesNodeId(buf, off), readFirstField(buf, off), pid),
      ),
      this.#simple('trackstart', VotequorumRequest.trackStart, (client, buf, off) =>
        this.#trackStart(client, readTrackFlags(buf, off), readTrackContext(buf, off)),
      ),
      this.#simple('trackstop', VotequorumRequest.trackStop, client => this.#trackStop(client)),
      this.#request('qdevice_register', VotequorumRequest.qdeviceRegister, (client, buf, off) =>
        this.#register(client, readDeviceRequestName(buf, off)),
      ),
      this.#simple('qdevice_unregister', VotequorumRequest.qdeviceUnregister, (_, buf, off) =>
        device.unregister(readDeviceRequestName(buf, off)),
      ),
      this.#simple('qdevice_update', VotequorumRequest.qdeviceUpdate, (_, buf, off) =>
        device.rename(readDeviceRequestName(buf, off), readUpdateNewName(buf, off)),
      ),
      this.#simple('qdevice_poll', VotequorumRequest.qdevicePoll, (_, buf, off) => {
        const { nodeId, seq } = host.ring
        return device.poll(
          readDeviceRequestName(buf, off),
          readPollCastVote(buf, off),
          isPollRing(buf, off, nodeId, seq),
        )
      }),
      this.#simple('qdevice_master_wins', VotequorumRequest.qdeviceMasterWins, (_, buf, off) =>
        device.masterWins(readDeviceRequestName(buf, off), readMasterWinsAllow(buf, off)),
      ),
      this.#simple('qdevice_set_extra_info', VotequorumRequest.setExtraInfo, (_, buf, off, len) => {
        const data = readSetExtraInfo(buf, off, len)
        return data === undefined ? CsError.INVALID_PARAM : device.setExtraInfo(data)
      }),
      this.#request('qdevice_get_extra_info', VotequorumRequest.getExtraInfo, (client, buf, off) =>
        this.#getExtraInfo(client, readFirstField(buf, off)),
      ),
    ]
  }

  connected(client: Client): void {
    this.#programs.set(client, { client, context: undefined, registration: undefined, knowsExtraInfo: undefined })
  }

  disconnected(client: Client): void {
    this.#trackStop(client)
    const registration = this.#programs.get(client)?.registration
    if (registration !== undefined) this.#host.device.forget(registration)
    this.#programs.delete(client)
  }

  /** Notifies trackers of a new ring, while its nodes are still exchanging votes. */
  membershipChanged(): void {
    for (const { client, context } of this.#trackers) if (context !== undefined) this.#tellNodeList(client, context)
  }

  quorumChanged(): void {
    for (const { client, context } of this.#trackers) if (context !== undefined) this.#tellQuorum(client, context)
  }

  expectedVotesChanged(expected: number): void {
    for (const { client, context } of this.#trackers) {
      if (context === undefined) continue
      this.#notify(client, writeVotequorumExpected(expected, context, CsError.OK, this.#bytes))
    }
  }

  extraInfoChanged(nodeId: number, data: Uint8Array): void {
    for (const program of this.#trackers) {
      if (program.context !== undefined) this.#tellExtraInfo(program, program.context, nodeId, data)
    }
  }

  #getExtraInfo(client: Client, nodeId: number): void {
    const { state, device } = this.#host
    // Node 0 is the quorum device's own record, which has no extra information.
    const data = nodeId === 0 ? NOTHING : state.find(nodeId)?.extraInfo
    const error = !device.canOperate ? CsError.ACCESS : data === undefined ? CsError.NOT_EXIST : CsError.OK
    client.respond(this.#bytes, 0, writeExtraInfoAnswer(error, error === CsError.OK ? data! : NOTHING, this.#bytes))
  }

  #getInfo(client: Client, buf: Uint8Array, off: number): void {
    const nodeId = readFirstField(buf, off)
    const info = this.#info(nodeId === 0 ? this.#host.state.us.nodeId : nodeId)
    const error = info === undefined ? CsError.NOT_EXIST : CsError.OK
    client.respond(this.#bytes, 0, writeVotequorumInfo(error, info, this.#bytes))
  }

  /**
   * Returns a node's vote information. Device flags come from that node; features and quorum come from the local node.
   */
  #info(nodeId: number): VotequorumInfo | undefined {
    const { state, device, lastManStanding } = this.#host
    const node = state.find(nodeId)
    if (node === undefined) return undefined
    let flags = 0
    if (state.twoNode) flags |= InfoFlag.TWO_NODE
    if (state.quorate) flags |= InfoFlag.QUORATE
    if (state.waitForAll) flags |= InfoFlag.WAIT_FOR_ALL
    if (lastManStanding) flags |= InfoFlag.LAST_MAN_STANDING
    if (state.tieBreaker.kind !== 'none') flags |= InfoFlag.AUTO_TIE_BREAKER
    if (state.allowDownscale) flags |= InfoFlag.ALLOW_DOWNSCALE
    if ((node.flags & NodeFlag.QDEVICE_REGISTERED) !== 0) flags |= InfoFlag.QDEVICE_REGISTERED
    if ((node.flags & NodeFlag.QDEVICE_ALIVE) !== 0) flags |= InfoFlag.QDEVICE_ALIVE
    if ((node.flags & NodeFlag.QDEVICE_CAST_VOTE) !== 0) flags |= InfoFlag.QDEVICE_CAST_VOTE
    if ((node.flags & NodeFlag.QDEVICE_MASTER_WINS) !== 0) flags |= InfoFlag.QDEVICE_MASTER_WINS
    if (node.extraInfo.length > 0) flags |= InfoFlag.QDEVICE_HAS_EXTRA_INFO
    return {
      nodeId,
      state: node.state,
      votes: node.votes,
      expectedVotes: node.expected,
      highestExpected: state.highestExpected,
      totalVotes: state.totalVotes((node.flags & NodeFlag.QDEVICE_CAST_VOTE) !== 0),
      quorum: state.quorum,
      flags,
      qdeviceVotes: state.deviceVotes,
      qdeviceName: device.name ?? '',
    }
  }

  /**
   * Starts tracking. The current state is sent before the response, even if the client is already tracking and gets
   * EXIST.
   */
  #trackStart(client: Client, flags: number, context: TrackContext): CsErrorCode {
    const program = this.#programs.get(client)
    if (program === undefined) return CsError.BAD_HANDLE
    if ((flags & TRACK_EXTRA_INFO) !== 0) program.knowsExtraInfo = true
    if ((flags & (TrackFlag.CURRENT | TrackFlag.CHANGES)) !== 0) {
      this.#tellNodeList(client, context)
      this.#tellQuorum(client, context)
      for (const { nodeId, extraInfo } of this.#host.state.nodes) {
        if (extraInfo.length > 0) this.#tellExtraInfo(program, context, nodeId, extraInfo)
      }
    }
    if (program.context !== undefined) return CsError.EXIST
    if ((flags & (TrackFlag.CHANGES | TrackFlag.CHANGES_ONLY)) !== 0) {
      program.context = context
      this.#trackers = [program, ...this.#trackers]
    }
    return CsError.OK
  }

  #trackStop(client: Client): CsErrorCode {
    const program = this.#programs.get(client)
    if (program?.context === undefined) return CsError.NOT_EXIST
    program.context = undefined
    this.#trackers = this.#trackers.filter(other => other !== program)
    return CsError.OK
  }

  /** Registers a quorum device. The response is sent once the cluster has delivered the registration. */
  #register(client: Client, name: string): void {
    const program = this.#programs.get(client)
    if (program === undefined) return
    const registration: PendingRegistration = {
      name,
      answer: result => {
        program.registration = undefined
        this.#respond(client, result)
      },
    }
    const result = this.#host.device.register(registration)
    if (result === undefined) program.registration = registration
    else this.#respond(client, result)
  }

  #tellNodeList(client: Client, context: TrackContext): void {
    const { ring, state } = this.#host
    this.#notify(client, writeVotequorumNodeList(ring, state.members, context, CsError.OK, this.#bytes))
  }

  #tellQuorum(client: Client, context: TrackContext): void {
    const { state, device } = this.#host
    const nodes: { nodeId: number; state: number }[] = state.nodes.map(node => ({
      nodeId: node.nodeId,
      state: node.state,
    }))
    if (device.registered) nodes.push({ nodeId: 0, state: DEVICE_STATE })
    this.#notify(client, writeVotequorumQuorum(state.quorate, context, nodes, CsError.OK, this.#bytes))
  }

  /**
   * In libvotequorum before corosync 3.2.0, an unknown event makes votequorum_dispatch fail, so corosync-qdevice would
   * exit and its node would lose the vote. Both versions send the same requests; only the library's file name differs.
   */
  #tellExtraInfo(program: Program, context: TrackContext, nodeId: number, data: Uint8Array): void {
    if (program.knowsExtraInfo === undefined) {
      const files = program.client.libraries?.().filter(name => name.startsWith('libvotequorum.')) ?? []
      program.knowsExtraInfo = files.length > 0 && files.every(name => LIBRARY_WITH_EXTRA_INFO.test(name))
    }
    if (!program.knowsExtraInfo) return
    this.#notify(program.client, writeExtraInfoEvent(nodeId, data, context, CsError.OK, this.#bytes))
  }

  #notify(client: Client, length: number): void {
    client.notify(this.#bytes, 0, length, NOTHING, 0, 0)
  }

  #respond(client: Client, error: CsErrorCode): void {
    client.respond(this.#bytes, 0, writeVotequorumStatus(error, this.#bytes))
  }

  #simple(name: string, number: number, handle: Handle): LibraryRequest {
    return this.#request(name, number, (client, buf, off, len) => this.#respond(client, handle(client, buf, off, len)))
  }

  #request(name: string, number: number, handle: LibraryRequest['handle']): LibraryRequest {
    return { name, minLength: VOTEQUORUM_REQUEST_LENGTHS[number] ?? 0, flowControl: false, handle }
  }
}
