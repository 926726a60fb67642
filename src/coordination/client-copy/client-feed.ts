// What the coordination server sends to one client of a service: a snapshot, then every command in order, and the
// replies to its calls. A client that does not read is skipped, and gets a new snapshot when it reads again. A client
// that lacks the rules of the state gets snapshots instead. In: notifications of the replica. Out: frames.

import type { Socket } from 'node:net'
import { ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { supportsLevel } from '../../replication/consensus/feature-rules.js'
import type { Owner } from '../claims/tickets.js'
import { LeaseLength } from '../leases/lease.js'
import { encodeFrame, type ServerFrame } from '../server-connection/server-frames.js'
import type { StateFollower } from '../service/served-clients.js'
import type { StateIdentity } from '../service/service-backend.js'
import type { LegacyView, OwnedMachine } from '../state-machine/owned-machine.js'

/** Unsent bytes for a client that does not read, in addition to its last snapshot. */
const UNREAD_BYTES_MAX = 64 << 20
/**
 * The keepalive interval while calls are blocked, as in a state transfer, so that the server does not appear frozen.
 */
const REMINDER_MS = 1000

/** The parts of the server's replica that a feed reads. */
interface FeedSource {
  readonly cluster: ClusterHandle
  readonly timers: Timers
  readonly machine: Pick<OwnedMachine<unknown>, 'legacy' | 'isUnknownAt' | 'snapshot'>
  readonly level: number
  readonly violations: { readonly count: number }
  readonly identity: StateIdentity | undefined
  readonly stateTime: number
  readonly isActive: boolean
  readonly keepsOwnership: boolean
  readonly blockingReason: string | undefined
  now(): number | undefined
}

export interface ClientFeedOptions {
  readonly socket: Socket
  readonly replica: FeedSource
  /** The client's identity as an owner in the replicated state. */
  readonly self: Owner
  /** The highest feature level that the client supports for this service. */
  readonly level: number
  readonly unreadBytesMax?: number | undefined
  /** Called when `isBehind` has changed. */
  readonly onBehind: () => void
}

export class ClientFeed implements StateFollower {
  readonly #options: ClientFeedOptions
  #stateBytes = 0
  /** The number of violated invariants at the last snapshot. */
  #violations = 0
  #reminder: Timer | undefined
  /** The state identity that was last sent to the client. */
  #identity: StateIdentity | undefined
  /** Replies held back until the client's next snapshot. Defined only while updates to a slow client are suspended. */
  #delayed: ServerFrame[] | undefined

  constructor(options: ClientFeedOptions) {
    this.#options = options
    this.#sendState(true)
    options.socket.on('drain', () => this.#catchUp())
  }

  get isBehind(): boolean {
    return this.#delayed !== undefined
  }

  /** Undefined if the client's copy applies commands as this replica does. */
  get #legacy(): LegacyView | undefined {
    const { level, replica } = this.#options
    const view = replica.machine.legacy
    return view && supportsLevel(replica.level, view.level) && !supportsLevel(level, view.level) ? view : undefined
  }

  applied(owner: Owner, number: number, command: Uint8Array): void {
    const { self, level, replica } = this.#options
    const isOwn = owner.nodeId === self.nodeId && owner.pid === self.pid
    if (this.#mustSkip() || this.#resendAfterViolation()) {
      if (isOwn) this.reply({ kind: 'failed', number, error: new ResultUnknownError('yes') })
      return
    }
    // rule: old-copy-gets-snapshot
    if (!isOwn && replica.machine.isUnknownAt?.(command, level)) {
      this.#sendState()
      return
    }
    const view = this.#legacy
    const substitute = isOwn ? view?.substitute() : undefined
    if (substitute !== undefined) this.#sendState()
    if (view === undefined || isOwn) this.#write({ kind: 'applied', owner, number, command: substitute ?? command })
    if (view !== undefined) this.#sendState()
  }

  left(owners: readonly Owner[]): void {
    if (this.#mustSkip() || this.#resendAfterViolation()) return
    if (this.#legacy === undefined) this.#write({ kind: 'left', owners })
    else this.#sendState()
  }

  /**
   * The client's copy might make a grant that this replica has refused, so it gets a snapshot in place of the change.
   */
  #resendAfterViolation(): boolean {
    if (this.#violations === this.#options.replica.violations.count) return false
    this.#sendState()
    return true
  }

  levelChanged(level: number): void {
    if (!this.isBehind) this.#write({ kind: 'level', level })
  }

  advanced(stateMicros: number): void {
    const { socket, replica } = this.#options
    if (this.isBehind) return
    // Another frame follows; send both in one write.
    socket.cork()
    process.nextTick(() => socket.uncork())
    const leaseMs = LeaseLength.of(replica.cluster).ms
    this.#write({ kind: 'time', stateMicros, nowMicros: replica.now() ?? 0, leaseMs })
  }

  replaced(): void {
    if (!this.#mustSkip()) this.#sendState()
  }

  activeChanged(): void {
    this.#reminder?.cancel()
    const { isActive, keepsOwnership, blockingReason = '' } = this.#options.replica
    this.#sendIdentity()
    if (isActive) this.reply({ kind: 'active', isActive })
    else {
      this.reply({ kind: 'blocked', keepsOwnership, reason: blockingReason })
      this.#reminder = this.#options.replica.timers.after(REMINDER_MS, () => this.#remind()).unref()
    }
  }

  #remind(): void {
    if (this.#options.socket.writable && !this.isBehind) this.activeChanged()
  }

  lost(message: string): void {
    this.reply({ kind: 'lost', message })
  }

  ended(): void {
    this.#options.socket.end()
  }

  synced(number: number): void {
    this.advanced(this.#options.replica.stateTime)
    this.reply({ kind: 'synced', number })
  }

  /** Sends a frame, ordered after the replica's current state. */
  reply(frame: ServerFrame): void {
    if (this.#mustSkip()) this.#delayed!.push(frame)
    else this.#write(frame)
  }

  /** Polls the state identity, because the replica does not report when its state becomes durable. */
  sendIdentityUntilDurable(): void {
    if (this.#identity?.isDurable !== true) this.#sendIdentity()
  }

  /** Sends the state identity, which lets the client check whether the next server continues the same state. */
  #sendIdentity(): void {
    const { identity } = this.#options.replica
    const sent = this.#identity
    if (identity === undefined || (identity.stateId === sent?.stateId && identity.isDurable === sent.isDurable)) return
    this.#identity = identity
    this.reply({ kind: 'identity', ...identity })
  }

  #sendState(isFirst = false): void {
    const { replica, self } = this.#options
    const snapshot = replica.machine.snapshot()
    this.#stateBytes = snapshot.length
    this.#violations = replica.violations.count
    this.#sendIdentity()
    this.levelChanged(replica.level)
    this.advanced(replica.stateTime)
    this.#write(isFirst ? { kind: 'welcome', self, snapshot } : { kind: 'state', snapshot })
  }

  #mustSkip(): boolean {
    if (this.isBehind) return true
    const { socket, unreadBytesMax = UNREAD_BYTES_MAX } = this.#options
    if (socket.writableLength <= this.#stateBytes + unreadBytesMax) return false
    this.#delayed = []
    this.#options.onBehind()
    return true
  }

  #catchUp(): void {
    const delayed = this.#delayed
    if (delayed === undefined) return
    this.#delayed = undefined
    this.#sendState()
    for (const frame of delayed) this.#write(frame)
    this.#options.onBehind()
  }

  #write(frame: ServerFrame): void {
    const { socket } = this.#options
    if (socket.writable) socket.write(encodeFrame(frame))
  }
}
