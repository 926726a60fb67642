// Lets the services of locks, maps and queues run on a session, as they do on a replica or a coordination server.
// In: reads and named writes. Out: calls on a remote store, of which each connection has its own.

import type { CallClient } from '../connection/call-protocol/client.js'
import type { ClusterContext } from '../connection/core/context.js'
import { conditionOf } from '../connection/core/errors.js'
import type { Timers } from '../connection/core/timers.js'
import type { HeldLease, LeaseHolder } from '../coordination/leases/lease.js'
import type { StoreConnection } from '../coordination/server-connection/connection.js'
import { ServerCaller } from '../coordination/server-connection/server-caller.js'
import type {
  OwnershipPeriod,
  StateListener,
  StoreAccess,
  WriteArguments,
  WriteTable,
  WriteTerms,
} from '../coordination/service/store-access.js'
import { ServiceSession, type ServiceSessionOptions } from './service-session.js'

/** That many jobs with the longest errors fit in one request. */
const RELEASES_MAX = 32

export interface SessionAccessOptions<Store> extends ServiceSessionOptions {
  readonly context: ClusterContext
  createStore(connection: StoreConnection): Store
  /** See `ServiceView`. */
  prepareToHold?(): Promise<void> | undefined
  expired(): void
  /** A state with writes was replaced by another, as after a restore. */
  replaced(): void
}

export class SessionAccess<Store, Writes extends WriteTable> implements StoreAccess<Store, Writes> {
  readonly cluster: { readonly context: ClusterContext }
  readonly timers: Timers
  readonly session: ServiceSession
  readonly restarter = undefined
  /** Only the end of the lease or the session ends ownership. */
  readonly keepsOwnership = true
  listener: Omit<StateListener, 'replaced'> | undefined
  readonly #options: SessionAccessOptions<Store>
  /** Set by `connected`, which precedes all calls. */
  #connection: StoreConnection | undefined
  #store: Store | undefined
  #stateId: string | undefined

  constructor(options: SessionAccessOptions<Store>) {
    this.#options = options
    this.cluster = { context: options.context }
    this.timers = options.timers
    this.session = new ServiceSession(options, {
      readyChanged: isReady => {
        if (!options.context.departure.isClosed)
          this.listener?.activeChanged(isReady, 'the client is reconnecting', !isReady)
      },
      ticketChanged: number => this.#connection?.onTicketChange(number),
      expired: () => {
        this.listener?.activeChanged(false, 'the session has expired', false)
        if (this.isActive) this.listener?.activeChanged(true, '', false)
        options.expired()
      },
      stateSeen: ({ stateId, isUsed }) => {
        if (this.#stateId !== undefined && this.#stateId !== stateId) options.replaced()
        this.#stateId = isUsed || this.session.mayOwn ? stateId : undefined
      },
    })
  }

  get store(): Store {
    this.#store ??= this.#options.createStore(this.#connection!)
    return this.#store
  }

  get isActive(): boolean {
    return this.session.isReady && !this.cluster.context.departure.isClosed
  }

  get blockingReason(): string | undefined {
    const { blockingReason, lease } = this.session
    return blockingReason ?? (lease.isValid ? undefined : (lease.stall ?? 'this process or its server has stalled'))
  }

  get stall(): string | undefined {
    return this.session.lease.stall
  }

  connected(client: CallClient): void {
    const { session } = this
    const server = new ServerCaller(client, this.timers)
    server.onEvents = () => session.eventsArrived()
    this.#connection = {
      server,
      onTicketChange: () => {},
      get tickets(): StoreConnection['tickets'] {
        return session.tickets
      },
      get state(): StoreConnection['state'] {
        return client.end === undefined ? 'active' : 'closed'
      },
    }
    // A store also receives the changes of tickets, so it is not enough to create it for the next read.
    this.#store &&= this.#options.createStore(this.#connection)
    session.connected(client)
  }

  get period(): OwnershipPeriod {
    return this.#options.periods.current
  }

  prepareToHold(): Promise<void> | undefined {
    return this.#options.prepareToHold?.()
  }

  claimLost(error: Error, isAlone: boolean): void {
    const { periods, context } = this.#options
    if (context.departure.isClosed) periods.endWithLease(this.session.lease, error)
    else if (isAlone) periods.endUnlessRenewed(this.session.lease, error, this.timers.now())
    else periods.end(error)
  }

  /** Ends the claims and watches of the service. */
  refuse(error: Error): void {
    this.listener?.activeChanged(false, error.message, false)
    this.listener?.closed(error, false)
  }

  read<Value>(action: (store: Store) => Promise<Value>, signal?: AbortSignal, requestBytes?: number): Promise<Value> {
    return this.session.read(() => action(this.store), signal, requestBytes)
  }

  write<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    terms?: WriteTerms,
  ): ReturnType<Writes[Name]> {
    return this.session.write(name, args, terms) as ReturnType<Writes[Name]>
  }

  together<Result>(act: () => Result): Result {
    const { socket } = this.#connection!.server.client
    socket.cork()
    try {
      return act()
    } finally {
      socket.uncork()
    }
  }

  /** The only argument of a release is a list. */
  async writeIfOpen(name: string, args: object): Promise<void> {
    if (!this.session.mayOwn) return
    const [field, items] = Object.entries(args)[0] as [string, readonly unknown[]]
    const writes: Promise<unknown>[] = []
    for (let at = 0; at < items.length; at += RELEASES_MAX)
      writes.push(this.session.write(name, { [field]: items.slice(at, at + RELEASES_MAX) }))
    await Promise.all(writes)
  }

  sync(): Promise<void> {
    return this.session.renew()
  }

  heartbeat(): Promise<void> {
    return this.session.renew()
  }

  now(): number | undefined {
    return this.session.lease.serviceTime()
  }

  createLease(holder: LeaseHolder): HeldLease {
    this.session.lease.holder = holder
    return this.session.lease
  }

  /** The server has already delayed its reply. */
  grantPauseOf(error: unknown): Promise<void> | undefined {
    return conditionOf(error) === 'grants_paused' ? Promise.resolve() : undefined
  }
}
