// A client's connection to the coordination server of its host. In: commands. Out: their results. The client keeps a
// copy of the service's state and applies every command that the server forwards, so it can read locally.

import { connect, type Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { FrameReader } from '../../connection/call-protocol/frame-reader.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../../connection/core/assembly.js'
import { WAITING_COMMANDS_MAX } from '../../connection/core/command-limit.js'
import {
  ClosedError,
  ConnectionLostError,
  callError,
  conditionOf,
  QueueFullError,
} from '../../connection/core/errors.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import type { Owner } from '../claims/tickets.js'
import { LeaseLength } from '../leases/lease.js'
import type { ServiceConnectionOptions } from '../server-connection/connection.js'
import {
  CLIENT_LEVELS,
  type ClientFrame,
  decodeFrame,
  encodeFrame,
  SERVER_FRAME_BYTES_MAX,
  SERVER_VERSION,
  type ServerFrame,
} from '../server-connection/server-frames.js'
import { ServerWatchdog } from '../server-connection/server-watchdog.js'
import type { CommandSource, ServiceBackend, StateIdentity } from '../service/service-backend.js'
import type { OwnedMachine } from '../state-machine/owned-machine.js'
import { ServiceClock } from '../time/service-clock.js'
import { isOldServerLevel, oldServerError } from '../upgrade/server-level.js'

export interface ServerConnectionOptions<Result> extends ServiceConnectionOptions {
  readonly machine: OwnedMachine<Result>
}

interface Waiting<Value> {
  readonly resolve: (value: Value) => void
  readonly reject: (error: unknown) => void
}

export class ServerConnection<Result> implements ServiceBackend<Result> {
  readonly #options: ServerConnectionOptions<Result>
  readonly #socket: Socket
  readonly #frames = new FrameReader(SERVER_FRAME_BYTES_MAX)
  readonly #submitted = new Map<number, Waiting<Result>>()
  readonly #syncs = new Map<number, Waiting<void>>()
  #self: Owner | undefined
  /** Request 0 opens the connection. */
  #last = -1
  #closedBy: Error | undefined
  readonly #clock: ServiceClock
  /** The server reports it before `welcome`. */
  #level: number | undefined
  #stateMicros = 0
  readonly #watchdog: ServerWatchdog
  state: ReplicaState = 'joining'
  identity: StateIdentity | undefined

  /**
   * Undefined if no server listens on the socket. 'ending' if the connection was accepted and then closed without a
   * reply, which happens while the server exits.
   */
  static async open<Result>(
    options: ServerConnectionOptions<Result>,
  ): Promise<ServerConnection<Result> | 'ending' | undefined> {
    for (const level of CLIENT_LEVELS) {
      try {
        return await ServerConnection.#open(options, `${options.service}?${level}`)
      } catch (error) {
        if (conditionOf(error) !== 'unknown_service') throw error
      }
    }
    throw oldServerError(options.service)
  }

  static async #open<Result>(
    options: ServerConnectionOptions<Result>,
    service: string,
  ): Promise<ServerConnection<Result> | 'ending' | undefined> {
    const connection = new ServerConnection(options)
    const isThere = await new Promise<boolean>(resolve => {
      connection.#socket.once('connect', () => resolve(true))
      connection.#socket.once('close', () => resolve(false))
    })
    if (!isThere) return undefined
    try {
      await connection.#ask(connection.#syncs, () => ({
        kind: 'open',
        version: SERVER_VERSION,
        service,
      }))
      return connection
    } catch (error) {
      if (error instanceof ConnectionLostError && connection.#closedBy === undefined) return 'ending'
      connection.#socket.destroy()
      throw error
    }
  }

  private constructor(options: ServerConnectionOptions<Result>) {
    this.#options = options
    this.#clock = new ServiceClock(options.cluster.context.timers)
    this.#watchdog = new ServerWatchdog(options.cluster, {
      hasCalls: () => this.#submitted.size + this.#syncs.size > 0,
      reject: (ofCommands, ofReads) => this.#rejectCalls(ofCommands, ofReads),
    })
    this.#socket = connect(options.path)
    this.#socket.on('data', chunk => this.#take(chunk))
    this.#socket.on('error', () => {})
    this.#socket.on('close', () => this.#end())
    options.cluster.once('end', this.#clusterEnded)
    options.cluster.once('disconnect', this.#clusterEnded)
  }

  now(): number | undefined {
    return this.#clock.now()
  }

  async submit(source: CommandSource): Promise<Result> {
    const command = typeof source === 'function' ? source() : source
    if (this.#submitted.size >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
    if (command.length > MAX_GROUP_MESSAGE_BYTES) {
      const words = `a command must have less than ${MAX_GROUP_MESSAGE_BYTES} bytes, not ${command.length}`
      throw callError(CsError.TOO_BIG, `the service of ${this.#options.service}`, words)
    }
    return this.#ask(this.#submitted, number => ({ kind: 'submit', number, command }))
  }

  sync(): Promise<void> {
    return this.#ask(this.#syncs, number => ({ kind: 'sync', number }))
  }

  heartbeat(): Promise<void> {
    return this.#ask(this.#syncs, number => ({ kind: 'heartbeat', number }))
  }

  #ask<Value>(waiting: Map<number, Waiting<Value>>, frameOf: (number: number) => ClientFrame): Promise<Value> {
    if (this.state === 'closed') return Promise.reject(this.#endError)
    const number = ++this.#last
    return new Promise((resolve, reject) => {
      waiting.set(number, { resolve, reject })
      this.#send(frameOf(number))
      this.#watchdog.start()
    })
  }

  #rejectCalls(ofCommands: Error, ofReads: Error): void {
    for (const { reject } of this.#submitted.values()) reject(ofCommands)
    for (const { reject } of this.#syncs.values()) reject(ofReads)
    this.#submitted.clear()
    this.#syncs.clear()
  }

  #send(frame: ClientFrame): void {
    this.#socket.write(encodeFrame(frame))
  }

  #take(chunk: Uint8Array): void {
    this.#watchdog.heard()
    try {
      for (const bytes of this.#frames.take(chunk)) {
        if (this.#closedBy !== undefined) return
        const frame = decodeFrame(bytes)
        if (frame !== undefined) this.#handle(frame as ServerFrame)
      }
    } catch (error) {
      // The local copy may have diverged.
      const words = `this client cannot process an update from the coordination server: ${(error as Error).message}`
      this.#close(new ConnectionLostError(words, { cause: error }))
    }
  }

  #handle(frame: ServerFrame): void {
    const { machine, cluster } = this.#options
    switch (frame.kind) {
      case 'welcome':
        if (isOldServerLevel(this.#level)) {
          this.#close(oldServerError(this.#options.service))
          break
        }
        this.#self = frame.self
        this.#options.welcomed(frame.self)
        this.#restore(frame.snapshot)
        this.state = 'readonly'
        this.#settle(this.#syncs, 0)?.resolve()
        break
      case 'state':
        this.#restore(frame.snapshot)
        break
      case 'level':
        this.#level = frame.level
        machine.featureLevelChanged?.(frame.level)
        this.#options.levelChanged?.(frame.level)
        break
      case 'time':
        this.#stateMicros = frame.stateMicros
        machine.advance?.(frame.stateMicros)
        if (frame.nowMicros > 0) this.#clock.observe(frame.nowMicros)
        else this.#clock.reset()
        this.#clock.isKnown = frame.nowMicros > 0
        LeaseLength.of(cluster).ms = frame.leaseMs
        break
      case 'blocked':
        this.#options.blocked?.(frame.reason)
        if (this.state !== 'joining') this.#setState('readonly', frame.keepsOwnership)
        break
      case 'active':
        this.#setState(frame.isActive ? 'active' : 'readonly')
        break
      case 'applied':
        this.#apply(frame)
        break
      case 'identity':
        this.identity = frame
        break
      case 'lost':
        this.#options.lost?.(frame.message)
        break
      case 'left':
        machine.left(frame.owners)
        break
      case 'synced':
        this.#settle(this.#syncs, frame.number)?.resolve()
        break
      case 'failed':
        this.#settle(this.#submitted, frame.number)?.reject(frame.error)
        this.#settle(this.#syncs, frame.number)?.reject(frame.error)
    }
  }

  #restore(snapshot: Uint8Array): void {
    const { machine, replaced } = this.#options
    machine.restore(snapshot)
    machine.advance?.(this.#stateMicros)
    replaced()
  }

  #apply({ owner, number, command }: ServerFrame & { kind: 'applied' }): void {
    if (this.identity?.isUsed === false) this.identity = { ...this.identity, isUsed: true }
    const isOwn = owner.nodeId === this.#self?.nodeId && owner.pid === this.#self.pid
    const waiting = isOwn ? this.#settle(this.#submitted, number) : undefined
    try {
      const result = this.#options.machine.apply(command, owner)
      waiting?.resolve(result)
    } catch (error) {
      // A deterministic state machine throws on every replica.
      waiting?.reject(error)
    }
  }

  #settle<Value>(waiting: Map<number, Waiting<Value>>, number: number): Waiting<Value> | undefined {
    const found = waiting.get(number)
    waiting.delete(number)
    return found
  }

  #setState(state: ReplicaState, keepsOwnership = false): void {
    this.state = state
    this.#options.changed(state, keepsOwnership)
  }

  get #endError(): Error {
    return (
      this.#closedBy ?? new ConnectionLostError('the coordination server (corosync-services) closed the connection')
    )
  }

  #end(): void {
    const wasOpen = this.state !== 'joining'
    this.state = 'closed'
    this.#options.cluster.off('end', this.#clusterEnded)
    this.#options.cluster.off('disconnect', this.#clusterEnded)
    const error = this.#endError
    this.#watchdog.stop()
    this.#rejectCalls(error, error)
    if (wasOpen) this.#options.ended(error)
  }

  /** Closes the connection when the handle ends or loses its daemon. `error` is absent after `close`. */
  readonly #clusterEnded = (error: Error = new ClosedError(`the service of ${this.#options.service}`)): void => {
    this.#close(error)
  }

  /** Closes the connection. The server then releases everything that this client held. */
  #close(error: Error): void {
    this.#closedBy ??= error
    this.#socket.destroy()
  }
}
