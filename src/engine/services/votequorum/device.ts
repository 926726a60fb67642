// This node's quorum device: a client that registers, then periodically reports whether the device votes for this
// partition (spec: services 4.1, 4.5). In: that client's requests, device messages, the start of synchronisations, and
// a deadline. Out: flags in this node's record, messages, and a delayed response. It does not encode messages or count
// votes.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import type { LogLevel } from '../../../base/log-types.js'
import { NodeFlag, type QdeviceReconfigure, type QdeviceReg } from '../../../base/wire/votequorum.js'
import type { DeviceSettings } from './settings.js'
import { NO_EXTRA_INFO, NodeState, type VoteState } from './state.js'

/** The operations that the device needs from the votequorum service. */
export interface DeviceHost {
  readonly state: VoteState
  readonly now: number
  sendNodeInfo(): void
  sendDeviceInfo(): void
  sendRegistration(register: boolean, name: string): void
  sendRename(oldName: string, newName: string): void
  /** False if the ring's protocol has no message for extra information. */
  readonly carriesExtraInfo: boolean
  sendExtraInfo(): void
  setMasterWins(allow: boolean): void
  /** Called when a synchronisation no longer has to wait for the device. */
  deviceHeard(): void
}

/** A registration that was broadcast to the cluster and has not been delivered yet. */
export interface PendingRegistration {
  readonly name: string
  answer(result: CsErrorCode): void
}

/** The default timeouts, which also apply if a client registers a device that is not in the configuration. */
const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_SYNC_TIMEOUT_MS = 30_000

export const DEVICE_FLAGS =
  NodeFlag.QDEVICE_REGISTERED | NodeFlag.QDEVICE_ALIVE | NodeFlag.QDEVICE_CAST_VOTE | NodeFlag.QDEVICE_MASTER_WINS

export class Device {
  /** The device settings, or undefined if no device is configured. */
  settings: DeviceSettings | undefined
  /** Deadline of the next poll; Infinity if no device is polling. */
  deadline = Number.POSITIVE_INFINITY
  /** The time of the last poll. */
  polledAt = Number.NEGATIVE_INFINITY
  /** True while a synchronisation is waiting for the device's next poll. */
  awaited = false
  /** The name of the cluster's quorum device. All nodes must use the same name. */
  name: string | undefined
  #pending: PendingRegistration | undefined
  readonly #host: DeviceHost
  readonly #log: (level: LogLevel, message: string) => void
  /** These logs are rate-limited, because clients may retry without limit. */
  readonly #disabled: RateLimitedLog
  readonly #otherName: RateLimitedLog

  constructor(host: DeviceHost, log: (level: LogLevel, message: string) => void) {
    this.#host = host
    this.#log = log
    this.#disabled = new RateLimitedLog((level, _subsystem, message) => log(level, message), 'info', 'VOTEQ')
    this.#otherName = new RateLimitedLog((level, _subsystem, message) => log(level, message), 'warning', 'VOTEQ')
  }

  get registered(): boolean {
    return this.#host.state.has(NodeFlag.QDEVICE_REGISTERED)
  }

  get canOperate(): boolean {
    return this.settings?.canOperate ?? true
  }

  /** Registers a device. Returns the result, or undefined if it will be passed to `pending.answer` later. */
  register(pending: PendingRegistration): CsErrorCode | undefined {
    const { now } = this.#host
    if (!this.canOperate) {
      if (this.#disabled.ready(now))
        this.#disabled.write(
          now,
          'Registration of quorum device is disabled by incorrect corosync.conf. See logs for more information',
        )
      return CsError.ACCESS
    }
    if (this.registered) {
      if (pending.name === this.name) return CsError.OK
      if (this.#otherName.ready(now))
        this.#otherName.write(
          now,
          `A new qdevice with different name (new: ${pending.name} old: ${this.name}) is trying to re-register!`,
        )
      return CsError.EXIST
    }
    if (this.#pending !== undefined) return CsError.TRY_AGAIN
    this.#pending = pending
    this.#host.sendRegistration(true, pending.name)
    return undefined
  }

  /** Cancels a pending registration after its client disconnected. */
  forget(pending: PendingRegistration): void {
    if (this.#pending === pending) this.#pending = undefined
  }

  unregister(name: string): CsErrorCode {
    if (!this.registered) return CsError.NOT_EXIST
    if (name !== this.name) return CsError.INVALID_PARAM
    this.deadline = Number.POSITIVE_INFINITY
    this.#stopWaiting()
    // Daemons before corosync 3.2.0 log a warning for this message, so it is sent only if there is something to clear.
    if (this.#host.state.us.extraInfo.length > 0) this.setExtraInfo(NO_EXTRA_INFO)
    this.#host.state.setFlag(DEVICE_FLAGS, false)
    this.#host.sendNodeInfo()
    this.#host.sendRegistration(false, name)
    return CsError.OK
  }

  rename(oldName: string, newName: string): CsErrorCode {
    if (!this.registered) return CsError.NOT_EXIST
    if (oldName !== this.name) return CsError.INVALID_PARAM
    this.#host.sendRename(oldName, newName)
    return CsError.OK
  }

  /** Handles a poll from the device. `current` is true if the poll refers to the most recently synchronised ring. */
  poll(name: string, castVote: boolean, current: boolean): CsErrorCode {
    if (!this.canOperate) return CsError.ACCESS
    if (!this.registered) return CsError.NOT_EXIST
    if (!current) return CsError.MESSAGE_ERROR
    if (name !== this.name) return CsError.INVALID_PARAM
    const { state } = this.#host
    const before = state.us.flags
    state.setFlag(NodeFlag.QDEVICE_ALIVE, true)
    state.setFlag(NodeFlag.QDEVICE_CAST_VOTE, castVote)
    if (state.us.flags !== before) this.#host.sendNodeInfo()
    this.polledAt = this.#host.now
    this.deadline = this.#host.now + (this.settings?.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    this.#stopWaiting()
    return CsError.OK
  }

  masterWins(name: string, allow: boolean): CsErrorCode {
    if (!this.canOperate) return CsError.ACCESS
    if (!this.registered) return CsError.NOT_EXIST
    if (name !== this.name) return CsError.INVALID_PARAM
    const { state } = this.#host
    const before = state.us.flags
    state.setFlag(NodeFlag.QDEVICE_MASTER_WINS, allow)
    if (state.us.flags !== before) this.#host.sendNodeInfo()
    this.#host.setMasterWins(allow)
    return CsError.OK
  }

  /** Publishes this node's extra information, and keeps `data`. Empty data clears it. */
  setExtraInfo(data: Uint8Array): CsErrorCode {
    if (!this.#host.carriesExtraInfo) return CsError.NOT_SUPPORTED
    if (!this.registered) return this.canOperate ? CsError.NOT_EXIST : CsError.ACCESS
    this.#host.state.us.extraInfo = data
    this.#host.sendExtraInfo()
    return CsError.OK
  }

  syncBegins(): void {
    const { state } = this.#host
    this.awaited = this.registered && state.has(NodeFlag.QDEVICE_ALIVE)
    if (!this.awaited) return
    const timeout = this.settings?.syncTimeoutMs ?? DEFAULT_SYNC_TIMEOUT_MS
    this.deadline = this.#host.now + timeout
    this.#log('info', `waiting for quorum device ${this.name ?? ''} poll (but maximum for ${timeout} ms)`)
  }

  /** Withdraws the device's vote after its poll timed out. */
  pollOverdue(): void {
    this.deadline = Number.POSITIVE_INFINITY
    this.#stopWaiting()
    const { state } = this.#host
    if (!state.has(NodeFlag.QDEVICE_ALIVE)) return
    state.setFlag(NodeFlag.QDEVICE_ALIVE | NodeFlag.QDEVICE_CAST_VOTE, false)
    this.#log('info', `lost contact with quorum device ${this.name ?? ''}`)
    this.#host.sendNodeInfo()
  }

  /** Handles a register or unregister message, delivered in total order. */
  registrationReceived(origin: number, { register, name }: QdeviceReg): void {
    const { state } = this.#host
    this.#log('debug', `Received qdevice op ${register ? 1 : 0} req from node ${origin} [${name}]`)
    if (!register) this.#forgetNameIfUnused()
    else if (origin === state.us.nodeId) this.#ownRegistration(name)
    else if (this.name === undefined) {
      this.name = name
      this.#log('debug', 'Remote qdevice name recorded')
    }
  }

  renamed({ oldName, newName }: QdeviceReconfigure): void {
    if (oldName !== this.name) return
    this.name = newName
    this.#log('debug', 'Allowing qdevice rename')
  }

  #stopWaiting(): void {
    if (this.awaited) this.#host.deviceHeard()
    this.awaited = false
  }

  #ownRegistration(name: string): void {
    // Ignore the message unless a local registration is pending: the device's registration is also rebroadcast in every
    // synchronisation.
    const pending = this.#pending
    if (this.registered || pending === undefined) return
    this.#pending = undefined
    this.name ??= name
    if (name !== this.name) {
      this.#log('warning', `A new qdevice with different name (new: ${name} old: ${this.name}) is trying to register!`)
      pending.answer(CsError.EXIST)
      return
    }
    this.#host.state.setFlag(NodeFlag.QDEVICE_REGISTERED, true)
    // Send the node info first: both may be delivered in the next ring, and a C daemon aborts on device info from an
    // unknown node.
    this.#host.sendNodeInfo()
    this.#host.sendDeviceInfo()
    pending.answer(CsError.OK)
  }

  #forgetNameIfUnused(): void {
    const used = this.#host.state.nodes.some(
      ({ state, flags }) => state === NodeState.MEMBER && (flags & NodeFlag.QDEVICE_REGISTERED) !== 0,
    )
    if (!used) this.name = undefined
  }
}
