// A client's connection to one service of the coordination server, without a copy of the state (spec:
// coordination-calls 8). In: commands. Out: their results, the replica's status, and the tickets of this client.

import { CsError } from '../../../base/cs-errors.js'
import { ShortLivedMap } from '../../../base/short-lived-map.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../../core/assembly.js'
import { ClosedError, ConnectionLostError, callError, QueueFullError } from '../../core/errors.js'
import { WAITING_COMMANDS_MAX } from '../../replication/commands.js'
import { BASE_LEVEL } from '../../replication/consensus/features.js'
import type { ReplicaState } from '../../replication/machine/types.js'
import type { AttachmentEvent, ClientTicket } from '../calls/attachment.js'
import { LeaseLength } from '../common/lease.js'
import type { CommandSource, ServiceBackend, StateIdentity } from '../common/service-backend.js'
import { ServiceClock } from '../common/service-clock.js'
import type { ServerConnectionOptions } from '../compat/server-connection.js'
import type { Owner } from '../state/tickets.js'
import { ServerCaller } from './server-caller.js'

export interface ThinConnectionOptions<Result> extends Omit<ServerConnectionOptions<Result>, 'machine' | 'welcomed'> {
  readonly welcomed: (self: Owner, connection: ThinConnection<unknown>) => void
  readonly ticketChanged: (number: number) => void
}

export class ThinConnection<Result> implements ServiceBackend<Result> {
  readonly server: ServerCaller
  /** This client's requests for locks or jobs, as the replicated state has them. */
  readonly tickets = new ShortLivedMap<number, ClientTicket>()
  state: ReplicaState = 'joining'
  identity: StateIdentity | undefined
  readonly #options: ThinConnectionOptions<Result>
  readonly #clock: ServiceClock
  #level = BASE_LEVEL
  #commands = 0
  /** The last status before the reply to `service.attach`. */
  #firstStatus: AttachmentEvent<'status'> | undefined
  #hasClusterEnded = false

  /** Like `ServerConnection.open`. 'older' if the server supports only clients that replicate. */
  static async open<Result>(
    options: ThinConnectionOptions<Result>,
  ): Promise<ThinConnection<Result> | 'ending' | 'older' | undefined> {
    const connection = new ThinConnection(options)
    const { server } = connection
    try {
      await server.greet()
      connection.#attached(await server.call('service.attach', { service: options.service }))
      return connection
    } catch (error) {
      server.client.close()
      const absence = server.absenceOf(error)
      if (absence === 'absent') return undefined
      if (absence === undefined || connection.#hasClusterEnded) throw error
      return absence
    }
  }

  private constructor(options: ThinConnectionOptions<Result>) {
    const { cluster, path } = options
    this.#options = options
    this.#clock = new ServiceClock(cluster.context.timers)
    this.server = new ServerCaller(cluster, path, error => this.#closed(error))
    this.server.client.onEvent = event => this.#handle(event as AttachmentEvent)
    cluster.once('end', this.#clusterEnded)
    cluster.once('disconnect', this.#clusterEnded)
  }

  now(): number | undefined {
    return this.#clock.now()
  }

  async submit(source: CommandSource): Promise<Result> {
    const command = typeof source === 'function' ? source(this.#level) : source
    if (this.#commands >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} commands`)
    if (command.length > MAX_GROUP_MESSAGE_BYTES) {
      const words = `commands have less than ${MAX_GROUP_MESSAGE_BYTES} bytes, not ${command.length}`
      throw callError(CsError.TOO_BIG, `the service of ${this.#options.service}`, words)
    }
    this.#commands++
    try {
      const result = await this.server.call('service.submit', { command }, true)
      if (Array.isArray(result.versions)) result.versions = new Map(result.versions)
      return result as Result
    } finally {
      this.#commands--
    }
  }

  sync(): Promise<void> {
    return this.server.call('service.sync')
  }

  heartbeat(): Promise<void> {
    return this.server.call('service.heartbeat')
  }

  #attached(self: Owner): void {
    this.#options.welcomed(self, this)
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
        this.#level = message.level
        LeaseLength.of(options.cluster).ms = message.leaseMs
        options.levelChanged?.(message.level)
        if (message.reason !== undefined) options.blocked?.(message.reason)
        if (this.state === 'joining') this.#firstStatus = message
        else this.#setState(message)
        break
      case 'tickets':
        this.#observe(message.nowMicros)
        this.#update(message)
        break
      case 'stateLost':
        options.lost?.(message.message)
        break
      case 'detached':
        // Later replies are dropped, so that the interrupted calls fail only once the outage is known.
        this.server.client.close(
          new ConnectionLostError('the coordination server (corosync-services) closed the connection'),
        )
    }
  }

  #update({ changed, removed }: AttachmentEvent<'tickets'>): void {
    for (const number of removed) this.tickets.delete(number)
    for (const ticket of changed) this.tickets.set(ticket.number, { ...this.tickets.get(ticket.number), ...ticket })
    for (const number of removed) this.#options.ticketChanged(number)
    for (const { number } of changed) this.#options.ticketChanged(number)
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
