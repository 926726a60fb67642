// A client's connection to one service of the coordination server, without a copy of the state (spec:
// coordination-calls 8). In: writes. Out: their results, the replica's status, and the tickets of this client.

import { CallClient } from '../../connection/call-protocol/client.js'
import { SeenPositions } from '../../connection/call-protocol/positions.js'
import { WAITING_COMMANDS_MAX } from '../../connection/core/command-limit.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClosedError, ConnectionLostError, QueueFullError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import { type AttachmentEvent, type AttachReply, applyTicketChanges, type ClientTicket } from '../calls/protocol.js'
import type { Owner } from '../claims/tickets.js'
import { LeaseLength } from '../leases/lease.js'
import type { StateIdentity } from '../service/service-backend.js'
import { ServiceClock } from '../time/service-clock.js'
import { isOldServerLevel, oldServerError } from '../upgrade/server-level.js'
import { ServerCaller } from './server-caller.js'
import { ServerWatchdog } from './server-watchdog.js'

export interface ServiceConnectionOptions {
  /** The connection closes when this cluster handle closes. */
  readonly cluster: ClusterHandle
  readonly path: string
  readonly service: string
  /** Reports the client's identity as an owner. Called once, before anything is applied. */
  readonly welcomed: (self: Owner) => void
  /** A later state has replaced the current one. */
  readonly replaced: () => void
  /**
   * Reports the replica's state. With `keepsOwnership`, this client keeps its locks and jobs although it is not active.
   */
  readonly changed: (state: ReplicaState, keepsOwnership: boolean) => void
  /** Reports why the server cannot commit commands. */
  readonly blocked?: (reason: string) => void
  readonly levelChanged?: (level: number) => void
  /** Acknowledged writes are lost, or may be. */
  readonly lost?: (message: string) => void
  /** Called when the connection closes. Before `open` has returned, `open` rejects instead. */
  readonly ended: (error: Error) => void
}

/** The connection of a remote store. */
export type StoreConnection = Pick<ThinConnection, 'server' | 'tickets' | 'state' | 'onTicketChange'>

/** Connects to the coordination server of this host. Calls fail if it is frozen. */
export function localServerCaller(
  cluster: ClusterHandle,
  path: string,
  onClose?: (error: Error) => void,
): ServerCaller {
  return new ServerCaller(
    new CallClient(path),
    cluster.context.timers,
    calls => new ServerWatchdog(cluster, calls),
    onClose,
  )
}

const SEEN_POSITIONS = new FeatureKey<SeenPositions>()

export class ThinConnection {
  readonly server: ServerCaller
  /** This client's requests for locks or jobs, as the replicated state has them. */
  readonly tickets = new Map<number, ClientTicket>()
  state: ReplicaState = 'joining'
  identity: StateIdentity | undefined
  /** Called when one of `tickets` was added, changed or removed. */
  onTicketChange: (number: number) => void = () => {}
  readonly #options: ServiceConnectionOptions
  readonly #clock: ServiceClock
  #writes = 0
  /** The last status before the reply to `service.attach`. */
  #firstStatus: AttachmentEvent<'status'> | undefined
  #hasClusterEnded = false

  constructor(options: ServiceConnectionOptions) {
    const { cluster, path } = options
    this.#options = options
    this.#clock = new ServiceClock(cluster.context.timers)
    this.server = localServerCaller(cluster, path, error => this.#closed(error))
    this.server.client.onEvent = event => this.#handle(event as AttachmentEvent)
    cluster.context
      .feature(SEEN_POSITIONS, () => new SeenPositions())
      .follow(this.server.client, (_, message) => options.lost?.(message))
    cluster.once('end', this.#clusterEnded)
    cluster.once('disconnect', this.#clusterEnded)
  }

  /** Undefined if no server listens, 'ending' if it is exiting, and 'older' if its clients must replicate. */
  async open(): Promise<this | 'ending' | 'older' | undefined> {
    const { server } = this
    let reply: AttachReply
    try {
      await server.greet()
      reply = await server.call<AttachReply>('service.attach', { service: this.#options.service })
      // It precedes every write. A server of 0.5.0 rejects it, and accepts those writes anyway.
      if (this.#options.cluster.context.isMemoryOnly) server.call('service.acceptMemory').catch(() => {})
    } catch (error) {
      server.client.close()
      const absence = server.absenceOf(error)
      if (absence === 'absent') return undefined
      if (absence === undefined || this.#hasClusterEnded) throw error
      return absence
    }
    if (isOldServerLevel(this.#firstStatus?.level)) {
      server.client.close()
      throw oldServerError(this.#options.service)
    }
    this.#attached(reply)
    return this
  }

  now(): number | undefined {
    return this.#clock.now()
  }

  /** Sends a write. The server starts the calls of a connection in order. */
  async write<Result>(name: string, args: object): Promise<Result> {
    if (this.#writes >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
    this.#writes++
    try {
      return await this.server.call<Result>(name, args, true)
    } finally {
      this.#writes--
    }
  }

  sync(): Promise<void> {
    return this.server.call('service.sync')
  }

  heartbeat(): Promise<void> {
    return this.server.call('service.heartbeat')
  }

  #attached({ nodeId, pid }: AttachReply): void {
    this.#options.welcomed({ nodeId, pid })
    this.#options.replaced()
    this.state = 'readonly'
    if (this.#firstStatus !== undefined) this.#setState(this.#firstStatus)
  }

  #handle(message: AttachmentEvent): void {
    const options = this.#options
    switch (message.event) {
      case 'status':
        this.#observe(message.nowMicros)
        this.identity = message.identity ?? this.identity
        LeaseLength.of(options.cluster).ms = message.leaseMs
        options.levelChanged?.(message.level)
        if (message.reason !== undefined) options.blocked?.(message.reason)
        if (this.state === 'joining') this.#firstStatus = message
        else this.#setState(message)
        break
      case 'tickets':
        this.#observe(message.nowMicros)
        applyTicketChanges(this.tickets, message, number => this.onTicketChange(number))
        break
      case 'stateLost':
        options.lost?.(message.message)
        break
      case 'detached': {
        const cause = message.reason === undefined ? '' : `: ${message.reason}`
        // Later replies are dropped, so that the interrupted calls fail only once the outage is known.
        this.server.client.close(
          new ConnectionLostError(`the coordination server (corosync-services) closed the connection${cause}`),
        )
      }
    }
  }

  #observe(nowMicros: number | undefined): void {
    if (nowMicros === undefined) this.#clock.reset()
    else this.#clock.observe(nowMicros)
    this.#clock.isKnown = nowMicros !== undefined
  }

  #setState({ reason, keepsOwnership }: AttachmentEvent<'status'>): void {
    this.state = reason === undefined ? 'active' : 'readonly'
    this.#options.changed(this.state, keepsOwnership)
  }

  #closed(error: Error): void {
    const wasOpen = this.state !== 'joining'
    this.state = 'closed'
    this.#options.cluster.off('end', this.#clusterEnded)
    this.#options.cluster.off('disconnect', this.#clusterEnded)
    if (wasOpen) this.#options.ended(error)
  }

  /** The server then releases everything that this client held. `error` is absent after `close`. */
  readonly #clusterEnded = (error: Error = new ClosedError(`the service of ${this.#options.service}`)): void => {
    this.#hasClusterEnded = true
    this.server.client.socket.uncork()
    this.server.client.close(error)
  }
}
