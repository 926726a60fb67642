// The votequorum service for 1.4 rings, which has its own messages and rules (spec: legacy 9.5). Each node announces
// its votes at every ring change, outside the synchronisation, and there are no quorum devices. The only later feature
// is wait_for_all, which needs no message. In: ring messages, configuration changes, the configuration map and client
// requests. Out: messages, reports to the quorum service, and client events. Votes are counted as in 3.x (state.ts).

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import type { LogLevel } from '../../../base/log-types.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import { VOTES_MAX } from '../../../base/wire/votequorum-ipc.js'
import {
  readVotesInfo,
  readVotesKill,
  readVotesReconfigure,
  VOTES_INFO_LENGTH,
  VOTES_KILL_LENGTH,
  VOTES_RECONFIGURE_LENGTH,
  VotesFlag,
  type VotesInfo,
  VotesParam,
  type VotesReconfigure,
  writeVotesInfo,
  writeVotesReconfigure,
} from '../../../base/wire/votequorum7.js'
import type { SyncSteps } from '../../sync/types.js'
import type { ConfigurationChange, RingIdentity } from '../../totem/types.js'
import { RELOAD_KEY } from '../cfg/reload.js'
import type { RingHandler, Service } from '../types.js'
import { Device } from './device.js'
import { VotequorumLibrary } from './library.js'
import { RuntimeKeys } from './runtime-keys.js'
import type { VotequorumServiceOptions } from './service.js'
import { NodeState, VoteState } from './state.js'

/** The default expected votes, high enough that an unconfigured cluster is not quorate. */
const EXPECTED_VOTES = 1024
const NODE_VOTES = 1
const CANCEL_KEY = 'quorum.cancel_wait_for_all'

export interface Votequorum7Options extends Omit<VotequorumServiceOptions, 'tracking' | 'now'> {
  /** Called when another node kills this one. */
  readonly killed: (reason: string) => void
}

export class Votequorum7Service implements Service {
  readonly id = ServiceId.votequorum
  readonly name = SERVICE_DISPLAY_NAMES.votequorum
  readonly priority = 2
  readonly handlers: readonly RingHandler[]
  readonly sync: SyncSteps
  readonly library: VotequorumLibrary
  readonly state: VoteState
  readonly device: Device
  readonly lastManStanding = false
  readonly #options: Votequorum7Options
  readonly #log: (level: LogLevel, message: string) => void
  readonly #bytes = new Uint8Array(VOTES_INFO_LENGTH)
  #ring: RingIdentity = { nodeId: 0, seq: 0 }
  /** True until this node has been in a ring with other nodes. */
  #first = true

  constructor(options: Votequorum7Options) {
    const { port, map, log } = options
    this.#options = options
    this.#log = (level, message) => log(level, 'VOTEQ', message)
    const keys = new RuntimeKeys(map)
    this.state = new VoteState(port.nodeId, {
      log: this.#log,
      expectedVotesChanged: expected => this.library.expectedVotesChanged(expected),
      quorateChanged: () => this.#report(),
      trackingBarrierChanged() {},
      waitForAllStatusChanged: waiting => keys.waitForAllStatus(waiting),
      extremesChanged() {},
    })
    this.device = new Device({ ...NO_DEVICE, state: this.state, now: 0 }, this.#log)
    this.device.settings = { votes: 0, timeoutMs: 0, syncTimeoutMs: 0, canOperate: false }
    this.library = new VotequorumLibrary(this)
    this.handlers = [
      handler('nodeinfo', VOTES_INFO_LENGTH, (buf, off, _len, origin, little) =>
        this.#nodeInfo(readVotesInfo(buf, off, little), origin),
      ),
      handler('reconfigure', VOTES_RECONFIGURE_LENGTH, (buf, off, _len, origin, little) =>
        this.#reconfigure(readVotesReconfigure(buf, off, little), origin),
      ),
      handler('killnode', VOTES_KILL_LENGTH, (buf, off, _len, origin, little) => {
        const { nodeId, reason } = readVotesKill(buf, off, little)
        if (nodeId === port.nodeId) options.killed(`Killed by node ${origin} : votequorum, reason ${reason}`)
      }),
    ]
    this.sync = {
      init: (_, members, ring) => {
        this.state.members = members
        this.#ring = ring
      },
      process: () => true,
      activate: () => this.#synchronised(),
      abort() {},
    }
    keys.thisNodeId(port.nodeId)
    this.#readMap()
    keys.twoNode(this.state.twoNode)
    this.state.waitForAll = (map.getNumber('quorum.wait_for_all', 'u8') ?? 0) !== 0
    this.state.setWaiting(this.state.waitForAll)
    if (map.getNumber('quorum.disallowed', 'u8') === 1) this.#log('warning', 'quorum.disallowed has no effect')
    this.#followMap()
  }

  get ring(): RingIdentity {
    return this.#ring
  }

  /** Queues this node's votes as the first message of its first ring. */
  start(): void {
    this.state.recalculate(false, false)
    this.#options.port.sendInSync(this.#bytes, 0, this.#writeInfo())
  }

  configurationChanged(change: ConfigurationChange): void {
    const { state } = this
    if (change.kind !== 'regular') return
    state.synchronising = true
    if (change.members.length > 1) this.#first = false
    for (const node of state.nodes) if (!change.members.includes(node.nodeId)) node.state = NodeState.DEAD
    this.#options.port.sendInSync(this.#bytes, 0, this.#writeInfo())
  }

  setExpected(expected: number): CsErrorCode {
    if (expected > VOTES_MAX) return CsError.INVALID_PARAM
    const { state } = this
    if (!isReachable(state.calculate(true, expected, false))) return CsError.INVALID_PARAM
    this.#sendReconfigure({ param: VotesParam.EXPECTED_VOTES, nodeId: state.us.nodeId, value: expected })
    return CsError.OK
  }

  setVotes(nodeId: number, votes: number): CsErrorCode {
    const { state } = this
    const node = state.find(nodeId)
    if (node === undefined) return CsError.NAME_NOT_FOUND
    if (votes > VOTES_MAX) return CsError.INVALID_PARAM
    const before = node.votes
    node.votes = votes
    const reachable = isReachable(state.calculate(true, 0))
    node.votes = before
    if (!reachable) return CsError.INVALID_PARAM
    this.#sendReconfigure({ param: VotesParam.NODE_VOTES, nodeId, value: votes })
    return CsError.OK
  }

  #synchronised(): void {
    this.state.recalculate(false, false)
    this.state.synchronising = false
    this.library.membershipChanged()
    this.#report()
  }

  #report(): void {
    const { state } = this
    this.#options.report({ quorate: state.quorate, ring: this.#ring, members: state.members })
    this.library.quorumChanged()
  }

  #nodeInfo(info: VotesInfo, origin: number): void {
    const { state } = this
    let node = state.find(origin)
    if (node === undefined) {
      if (!state.makeRoom()) return
      node = state.add(origin)
    }
    this.#log('debug', `nodeinfo message[${origin}]: votes: ${info.votes}, expected: ${info.expected}`)
    node.state = NodeState.MEMBER
    node.votes = info.votes
    node.expected = info.expected
    state.recalculate(false, false)
  }

  #reconfigure({ param, nodeId, value }: VotesReconfigure, origin: number): void {
    const { state } = this
    const node = state.find(nodeId)
    switch (param) {
      case VotesParam.EXPECTED_VOTES:
        this.#tellChange('Expected votes', state.us.expected, value, origin)
        state.setExpectedOfMembers(value)
        this.library.expectedVotesChanged(value)
        break
      case VotesParam.NODE_VOTES:
        if (node === undefined) return
        this.#tellChange(`Votes of node ${nodeId}`, node.votes, value, origin)
        node.votes = value
        break
      case VotesParam.LEAVING:
        if (node === undefined) return
        node.state = NodeState.LEAVING
        break
      default:
        return
    }
    state.recalculate(true, false)
  }

  #tellChange(what: string, before: number, after: number, origin: number): void {
    if (before !== after) this.#log('notice', `${what} changed from ${before} to ${after} by node ${origin}`)
  }

  #readMap(): void {
    const { map } = this.#options
    const { us } = this.state
    us.votes = map.getNumber('quorum.votes', 'u32') ?? NODE_VOTES
    us.expected = map.getNumber('quorum.expected_votes', 'u32') ?? EXPECTED_VOTES
    this.state.twoNode = map.getNumber('quorum.two_node', 'u8') === 1
  }

  /** Cancels wait_for_all on this node only, because 1.4 has no message for it. */
  #cancelWaiting(): void {
    this.#options.map.set(CANCEL_KEY, { type: 'u8', value: 0 })
    this.#log('info', `wait_for_all_status reset by user on node ${this.state.us.nodeId}.`)
    this.state.setWaiting(false)
    this.state.recalculate(false, false)
  }

  /** A reload deletes and writes the keys one by one. Only its result counts, and only if that differs. */
  #followMap(): void {
    const { map } = this.#options
    const settings = (): string =>
      map
        .keys('quorum.')
        .map(key => `${key}=${map.get(key)?.value}`)
        .join()
    let beforeReload: string | undefined
    map.track('quorum.', () => beforeReload === undefined && this.#mapChanged(), { prefix: true })
    map.track(RELOAD_KEY, ({ after }) => {
      const before = beforeReload
      beforeReload = after?.value === 1 ? settings() : undefined
      if (before !== undefined && before !== settings()) this.#mapChanged()
    })
  }

  #mapChanged(): void {
    if ((this.#options.map.getNumber(CANCEL_KEY, 'u8') ?? 0) >= 1) this.#cancelWaiting()
    const { votes, expected, nodeId } = this.state.us
    this.#readMap()
    const { us } = this.state
    const wanted = { votes: us.votes, expected: us.expected }
    // Keep the old votes and expected votes for now. The new values take effect when their messages are delivered, as
    // on the other nodes.
    us.votes = votes
    us.expected = expected
    if (wanted.votes !== votes) {
      this.#sendReconfigure({ param: VotesParam.NODE_VOTES, nodeId, value: wanted.votes })
    }
    if (wanted.expected !== expected) {
      this.#sendReconfigure({ param: VotesParam.EXPECTED_VOTES, nodeId, value: wanted.expected })
    }
  }

  #writeInfo(): number {
    const { votes, expected } = this.state.us
    const info = { first: this.#first, votes, expected, flags: VotesFlag.US }
    return writeVotesInfo(info, this.#bytes, 0, this.#options.port.littleEndian)
  }

  #sendReconfigure(message: VotesReconfigure): void {
    const { port } = this.#options
    port.sendSurely(this.#bytes, 0, writeVotesReconfigure(message, this.#bytes, 0, port.littleEndian))
  }
}

/** No-op device callbacks, because clients cannot register a quorum device on a 1.4 ring. */
const NO_DEVICE = {
  sendNodeInfo() {},
  sendDeviceInfo() {},
  sendRegistration() {},
  sendRename() {},
  carriesExtraInfo: false,
  sendExtraInfo() {},
  setMasterWins() {},
  deviceHeard() {},
}

/** Whether the current members would reach this quorum. Changes that would make them lose quorum are rejected. */
function isReachable({ quorum, total }: { readonly quorum: number; readonly total: number }): boolean {
  return quorum >= Math.floor(total / 2) && quorum <= total
}

function handler(name: string, minLength: number, receive: RingHandler['receive']): RingHandler {
  return { name, minLength, receive }
}
