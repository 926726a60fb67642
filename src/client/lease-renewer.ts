// Renews the leases of a client from another thread, while its event loop is blocked. In: the sessions, and the time at
// which that loop last ran. Out: `session.keepAlive` to any server, and the time of sending of each confirmed one.
// It opens and resumes nothing, so it can only prolong what the main thread already has. It reloads the credential file
// and learns servers by itself, because the main thread cannot while it is blocked.

import type { CallClient } from '../connection/call-protocol/client.js'
import { ConnectionLostError, conditionOf, SessionExpiredError } from '../connection/core/errors.js'
import { type ClientEnvironment, Connector, type ConnectorListener } from './connector.js'
import {
  PULSE_MS,
  type RenewalOrder,
  type RenewalReport,
  readSharedTime,
  type SharedSession,
  type ThreadOrder,
  type ThreadReport,
  writeSharedTime,
} from './shared-leases.js'

/** After this much silence, the next server is tried. It is shorter for a short lease. */
const REPLY_MS = 2000
/** After a block of this length, the thread connects before a renewal is due, to hear of new servers. */
const CONNECT_MS = 1000

/** Runs in the thread, with one renewer for each client. Returns the receiver of orders. */
export function serveRenewals(
  environment: ClientEnvironment,
  report: (report: ThreadReport) => void,
): (order: ThreadOrder) => void {
  const renewers = new Map<number, LeaseRenewer>()
  const tick = (): void => {
    for (const renewer of renewers.values()) renewer.review()
    environment.timers.after(PULSE_MS, tick)
  }
  tick()
  report('ready')
  return ({ id, order }) => {
    if (order === undefined) {
      renewers.get(id)?.rest()
      renewers.delete(id)
      return
    }
    const renewer = renewers.get(id) ?? new LeaseRenewer(environment, order, each => report({ ...each, id }))
    renewers.set(id, renewer)
    renewer.order = order
    renewer.review()
  }
}

class LeaseRenewer {
  order: RenewalOrder
  readonly #environment: ClientEnvironment
  readonly #report: (report: RenewalReport) => void
  /** By session id: when the next attempt may start, and why the last one failed. */
  readonly #attempts = new Map<number, { notBefore: number; failure?: string }>()
  readonly #inFlight = new Set<Promise<void>>()
  /** Each thread may have its own clock. That of the main thread is at least this far ahead. */
  #offsetMs = Number.NEGATIVE_INFINITY
  #connector: Connector | undefined
  #client: CallClient | undefined

  constructor(environment: ClientEnvironment, order: RenewalOrder, report: (report: RenewalReport) => void) {
    this.#environment = environment
    this.order = order
    this.#report = report
  }

  /** Never later than the clock of the main thread. */
  get #now(): number {
    return this.#environment.timers.now() + this.#offsetMs
  }

  review(): void {
    const { order } = this
    const pulseAt = readSharedTime(order.pulseAt)
    this.#offsetMs = Math.max(this.#offsetMs, pulseAt - this.#environment.timers.now())
    const blockedMs = this.#now - pulseAt
    // rule: thread-gives-up-on-hung-process
    const isHung = blockedMs > order.maxBlockedMs + PULSE_MS
    if (blockedMs < 2 * PULSE_MS || isHung) {
      this.rest()
      return
    }
    // Even without a session, the main thread will need a server again.
    if (blockedMs >= CONNECT_MS) this.#connector ??= this.#connect(order)
    for (const session of order.sessions) {
      const ageMs = this.#ageOf(session)
      if (ageMs >= session.leaseMs) this.#reportExpiry(session)
      else if (ageMs >= session.leaseMs / 3) this.#renew(order, session)
    }
  }

  #ageOf({ confirmedAt, keptAliveAt }: SharedSession): number {
    return this.#now - Math.max(readSharedTime(confirmedAt), readSharedTime(keptAliveAt))
  }

  async #renew(order: RenewalOrder, session: SharedSession): Promise<void> {
    const { id, leaseMs } = session
    const attempt = this.#attempts.get(id) ?? { notBefore: Number.NEGATIVE_INFINITY }
    this.#attempts.set(id, attempt)
    this.#connector ??= this.#connect(order)
    const client = this.#client
    const sentAt = this.#now
    if (client === undefined || client.end !== undefined || sentAt < attempt.notBefore) return
    attempt.notBefore = Number.POSITIVE_INFINITY
    const leave = (reason: string): void => client.close(new ConnectionLostError(`${client.name}: ${reason}`))
    const timer = this.#environment.timers.after(Math.min(REPLY_MS, leaseMs / 3), () => leave('no reply'))
    const renewal = keepAlive(client, session)
    this.#inFlight.add(renewal)
    try {
      // rule: thread-awaits-confirmation
      await renewal
      this.#attempts.delete(id)
      // After the end of a lease, only the session's own connection can tell what the client still owns.
      if (this.#ageOf(session) < leaseMs)
        writeSharedTime(session.keptAliveAt, /* rule: thread-lease-from-sending */ sentAt)
    } catch (error) {
      attempt.failure = (error as Error).message
      // No server would renew it, and the other sessions need the connection.
      if (error instanceof SessionExpiredError) return
      attempt.notBefore = this.#now + leaseMs / 16
      if (conditionOf(error) === 'halted') {
        // This server can still renew the sessions of the other services.
        if (this.#client === client) this.#client = undefined
        await Promise.allSettled(this.#inFlight)
      }
      leave(attempt.failure)
    } finally {
      this.#inFlight.delete(renewal)
      timer.cancel()
    }
  }

  #connect({ contacts }: RenewalOrder): Connector {
    const listener: ConnectorListener = {
      connected: client => {
        this.#client = client
      },
      disconnected: () => {},
      refused: () => {},
      serverRefused: (server, message, mayFollow) =>
        this.#report({ kind: 'serverRefused', server, message, mayFollow }),
      leaseEnd: () => Number.POSITIVE_INFINITY,
      mayMoveTo: async () => false,
      contactsChanged: () => {
        const { known } = connector.contacts
        // The next block may start before the main thread has sent another order.
        this.order = { ...this.order, contacts: known }
        this.#report({ kind: 'learned', learned: known.learned, history: known.history })
      },
    }
    const connector = new Connector(contacts, this.#environment, listener, true)
    connector.start()
    return connector
  }

  #reportExpiry({ id, service }: SharedSession): void {
    const reason = this.#attempts.get(id)?.failure ?? this.#connector?.reasons
    const message = `The lease of the service '${service}' could not be renewed while the event loop was blocked: ${reason}.`
    if (this.#attempts.delete(id)) this.#report({ kind: 'warning', message })
  }

  rest(): void {
    this.#connector?.stop()
    this.#connector = undefined
    this.#attempts.clear()
  }
}

async function keepAlive(client: CallClient, { service, id, epochs }: SharedSession): Promise<void> {
  const calls = epochs.map(epoch => client.call('session.keepAlive', { service, session: id, epoch }))
  await Promise.any(calls).catch(() => calls[0])
}
