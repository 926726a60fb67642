// The connection of a client to the cluster, through any of its servers. In: settings, and the services in use. Out:
// each server's connection and events for those services, and events for the application.

import { CsError } from '../base/cs-errors.js'
import { traitsOf } from '../base/service-traits.js'
import type { CallClient } from '../connection/call-protocol/client.js'
import type { CallMessage } from '../connection/call-protocol/messages.js'
import { CLIENT_LEAVE_MS } from '../connection/call-protocol/network.js'
import { SeenPositions } from '../connection/call-protocol/positions.js'
import { onAbort } from '../connection/core/abortable.js'
import { ClusterContext } from '../connection/core/context.js'
import {
  ClosedError,
  ClusterError,
  ConnectionLostError,
  WaitTimeoutError,
  withFate,
} from '../connection/core/errors.js'
import { ArgumentError } from '../connection/core/validation/arguments.js'
import { deliverPushed } from '../coordination/server-connection/stream-reader.js'
import type { WriteTable } from '../coordination/service/store-access.js'
import { NO_SESSIONS_SERVED, type SessionEvent } from '../coordination/sessions/protocol.js'
import { type ClientEnvironment, Connector } from './connector.js'
import { HaltSearch } from './halt-search.js'
import type { LeaseThread, RenewedClient } from './lease-thread.js'
import { OwnershipPeriods } from './ownership-periods.js'
import { SessionAccess, type SessionAccessOptions } from './session-access.js'
import type { ClientSettings } from './settings.js'
import type { RenewalReport } from './shared-leases.js'

/** Two thirds of it outlast a membership change with the default timeouts, and the move to another server. */
const LEASE_MS = 20_000
/** Longer than a dump, a conversion or an upload usually takes. A process that hangs loses its locks after it. */
const MAX_BLOCKED_MS = 600_000
/** Below the 10 s after which Docker kills a container. */
const CLOSE_MS = 8000

/**
 * The events of a {@link ClusterClient}, with the arguments of their listeners.
 *
 * @example
 * ```ts
 * client.on('sessionExpired', ({ service }) => console.warn(`lost what this client owned in ${service}`))
 * ```
 */
export interface ClientEvents {
  /** The connection has closed. Calls wait for the next server, and the client keeps what it holds. */
  disconnect: [error: Error]
  /** The client has connected again, to the server with this address. */
  reconnect: [server: string]
  /**
   * The cluster has released what this client owned in `service`: `locks`, `maps` or `queues`. The client stays usable,
   * and its next write opens a new session. Set ephemeral entries again. Include those whose `set` has not resolved
   * yet, because it may have succeeded in the old session.
   */
  sessionExpired: [event: { readonly service: string }]
  /** Acknowledged writes of `service` may be lost, as after a restore or a forced recovery. */
  stateLost: [event: { readonly service: string; readonly message: string }]
  /** A server belongs to another cluster, or has a superseded state, so the client does not use it. */
  serverRefused: [event: { readonly server: string; readonly message: string }]
  /** The client has closed: without an error after `close`, and with one if its credential was revoked. */
  end: [error: Error | undefined]
}

/** Returns false if the application does not listen. */
type Emit = <Name extends keyof ClientEvents>(name: Name, ...args: ClientEvents[Name]) => boolean

export class ClientConnection {
  readonly context = new ClusterContext()
  /** The calls in flight that cannot be repeated. The client completes them before it leaves a stopping server. */
  readonly unrepeatable = new Set<Promise<unknown>>()
  emit: Emit = () => false
  readonly #settings: ClientSettings
  readonly #connector: Connector
  readonly #haltSearch: HaltSearch
  readonly #positions = new SeenPositions()
  readonly #periods = new OwnershipPeriods()
  readonly #services = new Map<string, SessionAccess<unknown, WriteTable>>()
  /** The latest connection, which may be closed. */
  #client: CallClient | undefined
  /** Its server, as the settings or the cluster list it. */
  #server: string | undefined
  #leaseMs = LEASE_MS
  #opened: (error?: Error) => void = () => {}
  readonly #thread: LeaseThread | undefined
  readonly #renewed: RenewedClient = {
    order: () => ({
      contacts: this.#connector.contacts.known,
      maxBlockedMs: this.#settings.maxBlockedMs ?? MAX_BLOCKED_MS,
      sessions: [...this.#services.values()].flatMap(({ session }) => session.shared ?? []),
    }),
    reported: report => this.#threadReported(report),
  }
  #takesJobsWithoutThread = false
  #closing: Promise<void> | undefined
  #end: Error | undefined

  /** Without `thread`, only the event loop renews the leases. */
  constructor(settings: ClientSettings, environment: ClientEnvironment, thread?: LeaseThread) {
    this.#settings = settings
    this.#thread = settings.maxBlockedMs === 0 ? undefined : thread
    Object.assign(this.context, {
      timers: environment.timers,
      logger: settings.log,
      isStrict: settings.strict !== false,
    })
    this.#connector = new Connector(settings, environment, {
      connected: (client, hello, server) => this.#connected(client, hello, server),
      leaseEnd: () =>
        Math.min(
          ...this.#periods.sessions.flatMap(({ lease }) => (lease.hasSession && lease.isValid ? lease.end : [])),
        ),
      mayMoveTo: client => this.#mayMoveTo(client),
      disconnected: error => this.#disconnected(error),
      refused: error => this.#stop(error),
      halted: () => {
        // Without a timeout, the application has chosen to wait for a repair.
        if (Number.isFinite(settings.timeoutMs))
          this.#stop(new WaitTimeoutError(`cannot connect: ${this.#connector.reasons}`))
      },
      serverRefused: (...refusal) => this.#serverRefused(...refusal),
      contactsChanged: () => this.#thread?.update(this.#renewed),
    })
    this.#haltSearch = new HaltSearch({
      timers: environment.timers,
      connector: this.#connector,
      services: () => new Map([...this.#services].map(([service, { session }]) => [service, session.isHalted])),
      leave: client => this.#leave(client, 'a service has halted there'),
    })
  }

  get server(): string | undefined {
    return this.#client?.end === undefined ? this.#server : undefined
  }

  /** Resolves when a server has accepted the client. */
  open(signal?: AbortSignal): Promise<void> {
    if (signal?.aborted) this.#stop(signal.reason)
    signal?.throwIfAborted()
    const ignoreSignal = signal && onAbort(signal, () => this.#stop(signal.reason))
    const { timeoutMs } = this.#settings
    const giveUp = (): void =>
      this.#stop(new WaitTimeoutError(`cannot connect within ${timeoutMs} ms: ${this.#connector.reasons}`))
    const timer = Number.isFinite(timeoutMs) ? this.context.timers.after(timeoutMs, giveUp) : undefined
    return new Promise((resolve, reject) => {
      this.#opened = error => {
        timer?.cancel()
        ignoreSignal?.()
        if (error === undefined) resolve()
        else reject(error)
      }
      this.#connector.start()
    })
  }

  /** From now on, the thread renews the leases while the event loop is blocked. Undefined if no wait is needed. */
  useThread(): Promise<void> | undefined {
    if (this.#end !== undefined) return undefined
    return this.#thread?.serve(this.#renewed)?.catch((cause: Error) => {
      const message =
        `cannot start the thread that renews the lease while the event loop is blocked (${cause.message}). Allow ` +
        'threads, or pass maxBlockedMs: 0 to connect if your code never blocks for two thirds of the lease'
      throw withFate(new ClusterError(CsError.NOT_SUPPORTED, message, { cause }), 'no')
    })
  }

  /** Delivery is at-least-once, so a job may run without the thread. */
  #useThreadForJobs(): Promise<void> | undefined {
    if (this.#takesJobsWithoutThread) return undefined
    return this.useThread()?.catch(({ message }: Error) => {
      if (!this.#takesJobsWithoutThread)
        this.context.alert('warning', `A job whose handler blocks may run twice: ${message}.`)
      this.#takesJobsWithoutThread = true
    })
  }

  #threadReported(report: RenewalReport): void {
    if (report.kind === 'warning') this.context.alert('warning', report.message)
    else if (report.kind === 'serverRefused') this.#serverRefused(report.server, report.message, report.mayFollow)
    else {
      const { contacts } = this.#connector
      contacts.adopt(report)
      if (!contacts.isOwn(this.#client?.history))
        this.#client!.close(new ConnectionLostError(`${this.#client!.name}: the client has followed another history`))
    }
  }

  /** Call it once for each service, after `open`. */
  use<Store, Writes extends WriteTable>(
    service: string,
    createStore: SessionAccessOptions<Store>['createStore'],
  ): SessionAccess<Store, Writes> {
    const { context } = this
    const { timeoutMs, label } = this.#settings
    const access: SessionAccess<Store, Writes> = new SessionAccess({
      service,
      context,
      timers: context.timers,
      leaseMs: this.#leaseMs,
      timeoutMs,
      label,
      createStore,
      periods: this.#periods,
      sharedChanged: () => this.#thread?.update(this.#renewed),
      prepareToHold: () => (service === 'queues' ? this.#useThreadForJobs() : this.useThread()),
      reasons: () => this.#connector.reasons,
      callSeparately: (...call) => this.#connector.callSeparately(...call),
      mayRecover: client => this.#haltSearch.mayRecover(client),
      areAllHalted: () => this.#connector.areAllHalted,
      replaced: () => {
        if (!traitsOf(service).isTransient)
          this.#stateLost(
            service,
            `The state of the service '${service}' has been reset since this client last used it: it was ` +
              'restored or lost.',
          )
      },
      expired: () =>
        this.#alert(
          this.emit('sessionExpired', { service }),
          `The session of the service '${service}' has expired, and the cluster has released what it owned` +
            (access.stall === undefined ? '.' : `: ${access.stall}.`),
        ),
    })
    this.#services.set(service, access as SessionAccess<unknown, WriteTable>)
    access.connected(this.#client!)
    if (this.#end !== undefined) access.session.stop(this.#end)
    return access
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    if (this.#end !== undefined) return
    const error = new ClosedError('the client')
    const services = [...this.#services.values()]
    this.#end = error
    for (const requester of this.context.departure.requesters) requester.withdraw()?.catch(() => {})
    this.context.departure.isClosed = true
    const drained = Promise.all(services.map(({ session }) => session.drain()))
    // The holders stop before other clients can get their locks.
    for (const access of services) access.refuse(error)
    const giveUp = (): void => {
      this.context.log('warning', `The session stays open until its lease ends: ${this.#connector.reasons}.`)
      for (const { session } of services) session.stop(error)
    }
    const timer = this.context.timers.after(Math.min(CLOSE_MS, this.#settings.timeoutMs), giveUp)
    // The next holder of a lock must see the writes that were made under it.
    await drained
    await Promise.allSettled(services.map(({ session }) => session.end()))
    timer.cancel()
    if (this.#end === error) this.#stop(error)
  }

  #stop(error: Error): void {
    this.#end = error
    this.context.departure.isClosed = true
    this.#connector.stop()
    this.#thread?.remove(this.#renewed)
    for (const access of this.#services.values()) {
      access.session.stop(error)
      access.refuse(error)
    }
    this.#opened(error)
    if (error instanceof ClosedError) this.emit('end', undefined)
    else if (this.#client !== undefined)
      this.#alert(this.emit('end', error), `The client has closed: ${error.message}.`)
  }

  #connected(client: CallClient, { maxLeaseMs }: CallMessage, server: string): void {
    const { leaseMs } = this.#settings
    const isFirst = this.#client === undefined
    if (typeof maxLeaseMs !== 'number')
      throw new ClusterError(CsError.NOT_SUPPORTED, `${client.name}: ${NO_SESSIONS_SERVED}`)
    if (isFirst && leaseMs !== undefined && leaseMs > maxLeaseMs)
      throw new ArgumentError(`leaseMs is ${leaseMs}, but ${client.name} allows at most ${maxLeaseMs} (maxLeaseMs)`)
    this.#leaseMs = leaseMs ?? Math.min(LEASE_MS, maxLeaseMs)
    this.#client = client
    this.#server = server
    this.#positions.follow(client, (service, message) => this.#stateLost(service, message))
    client.onEvent = message => {
      if (message.event === 'events') deliverPushed(client, message)
      else if (message.event === 'closing') this.#leave(client, 'the server is stopping')
      else this.#handle(message as SessionEvent)
    }
    for (const access of this.#services.values()) access.connected(client)
    this.context.log('info', `Connected to ${client.name}.`)
    if (isFirst) this.#opened()
    else this.emit('reconnect', server)
  }

  async #mayMoveTo(client: CallClient): Promise<boolean> {
    const services = this.#services
    // Without a session, each event reports trouble: the server is busy, blocked or stopping.
    client.onEvent = () => client.close()
    await Promise.all([...services.keys()].map(service => client.call('service.probe', { service })))
    // Subscriptions would lose events, and publications cannot be repeated.
    if (services.has('events') || this.#end !== undefined) return false
    return [...services.values()].every(({ session }) => session.mayMove)
  }

  #disconnected(error: Error): void {
    for (const { session } of this.#services.values()) session.disconnected()
    this.context.log('info', `Disconnected: ${error.message}.`)
    this.emit('disconnect', error)
  }

  async #leave(client: CallClient, reason: string): Promise<void> {
    if (client !== this.#client) return
    for (const { session } of this.#services.values()) session.leave()
    const close = (): void => client.close(new ConnectionLostError(`${client.name}: ${reason}`))
    this.context.timers.after(CLIENT_LEAVE_MS, close).unref()
    await Promise.allSettled(this.unrepeatable)
    close()
  }

  #handle(message: SessionEvent): void {
    const { service } = message
    const session = this.#services.get(service)?.session
    if (message.event === 'tickets') session?.ticketsChanged(message)
    else if (message.event === 'blocked') session?.blocked(message.reason)
    else if (message.event === 'overloaded') session?.overloaded(message.window)
    else if (message.event === 'stateLost') this.#stateLost(service, message.message)
  }

  /** A client that follows a recovery waits for a moment too, which is not worth a process warning. */
  #serverRefused(server: string, message: string, mayFollow: boolean): void {
    this.#alert(this.emit('serverRefused', { server, message }) || mayFollow, `${message}.`)
  }

  #stateLost(service: string, message: string): void {
    this.#alert(this.emit('stateLost', { service, message }), message)
  }

  #alert(isHandled: boolean, message: string): void {
    if (isHandled) this.context.log('warning', message)
    else this.context.alert('warning', message)
  }
}
