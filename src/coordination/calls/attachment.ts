// A connection that is an owner in the state of one service (spec: coordination-calls 8). In: notifications of the
// server's replica. Out: events with the replica's status and the connection's own tickets, and nothing of the others.

import { CsError } from '../../base/cs-errors.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { ClosedError, ClusterError, CommandOutdatedError } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { TicketFeed } from '../claims/ticket-feed.js'
import type { Owner } from '../claims/tickets.js'
import { GrantsPausedError } from '../fencing/grant-gate.js'
import { grantsResumed } from '../fencing/grant-keeper.js'
import { LeaseLength } from '../leases/lease.js'
import type { StateFollower } from '../service/served-clients.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { CommandSink } from '../service/store-access.js'
import type { AttachmentEvent } from './protocol.js'

/** The status is compared at this interval. While calls are blocked it is repeated, to show that the server runs. */
const STATUS_MS = 1000

const attachments = new WeakMap<CallSession, ServiceAttachment>()

/** True if the connection has called `service.attach` for that service, even if it has been detached since. */
export function hasAttached(session: CallSession, replica: AnyServiceReplica): boolean {
  return attachments.get(session)?.replica === replica
}

/** Throws CS_ERR_BAD_HANDLE unless the connection is attached: to that service, if one is given. */
export function attachmentOf(session: CallSession, replica?: AnyServiceReplica): ServiceAttachment {
  const attachment = attachments.get(session)
  if (attachment?.state !== 'attached')
    throw new ClusterError(CsError.BAD_HANDLE, 'this connection is not attached to a service')
  if (replica !== undefined && attachment.replica !== replica)
    throw new ClusterError(CsError.BAD_HANDLE, 'this connection is attached to another service')
  attachment.reportUntilDurable()
  return attachment
}

export class ServiceAttachment implements StateFollower {
  readonly replica: AnyServiceReplica
  readonly self: Owner
  state: 'opening' | 'attached' | 'closed' = 'opening'
  /** True if the client has set `memoryOnly`. */
  acceptsMemory = false
  readonly #send: (event: AttachmentEvent) => void
  readonly #tickets: TicketFeed
  readonly #ownWrites = new Set<Promise<unknown>>()
  #status: AttachmentEvent<'status'> | undefined
  #timer: Timer | undefined

  constructor(session: CallSession, replica: AnyServiceReplica) {
    if (attachments.has(session)) throw new ClusterError(CsError.EXIST, 'a connection can attach only once')
    attachments.set(session, this)
    session.state('attachment', () => this)
    this.replica = replica
    this.self = { nodeId: session.cluster.nodeId, pid: session.connection }
    this.#send = session.notify
    this.#tickets = new TicketFeed(replica, this.self, session.isWritable, changes =>
      this.#send({ event: 'tickets', ...changes, nowMicros: replica.now() }),
    )
  }

  /** Resolves when the server has a state, which may be stale. */
  async open(): Promise<void> {
    const { replica } = this
    replica.keepRunning()
    this.#poll()
    await replica.open()
    if (this.state === 'closed') throw new ClosedError('the connection')
    this.state = 'attached'
    replica.clients.owners.set(this.self.pid, this.#tickets.changed)
    replica.clients.add(this)
  }

  /** With `isOwner`, the connection owns what the command creates. Other commands are the server's, and are batched. */
  sink<Result>(isOwner: boolean): CommandSink<Result> {
    return { service: this.replica, submit: command => this.#submit(command, isOwner) as Promise<Result> }
  }

  /** It never starts a replica: the client has given up on its writes when the last one closed. */
  async #submit(command: Uint8Array, isOwner: boolean): Promise<unknown> {
    const { clients, timers } = this.replica
    if (clients.replica === undefined) throw new ClosedError('the service')
    const write = clients.replica.submit(command, undefined, isOwner ? this.self.pid : undefined, this.acceptsMemory)
    if (isOwner) this.#ownWrites.add(write)
    try {
      return await write
    } catch (error) {
      if (!(error instanceof GrantsPausedError)) throw error
      // The client repeats the request at once.
      await grantsResumed(error, timers)
      throw new CommandOutdatedError()
    } finally {
      this.#ownWrites.delete(write)
    }
  }

  #poll(): void {
    if (!this.replica.isActive || this.#isOutdated) this.activeChanged()
    this.#timer = this.replica.timers.after(STATUS_MS, () => this.#poll()).unref()
  }

  get #isOutdated(): boolean {
    const { replica } = this
    const { identity } = replica
    const sent = this.#status
    return (
      sent?.leaseMs !== LeaseLength.of(replica.cluster).ms ||
      (sent.nowMicros === undefined) !== (replica.now() === undefined) ||
      sent.identity?.stateId !== identity?.stateId ||
      sent.identity?.isUsed !== identity?.isUsed ||
      sent.identity?.isDurable !== identity?.isDurable
    )
  }

  /** The replica does not report when its state becomes durable, and a client that has written must know. */
  reportUntilDurable(): void {
    if (this.#status?.identity?.isDurable !== true && this.#isOutdated) this.activeChanged()
  }

  activeChanged(): void {
    const { replica } = this
    const { blockingReason: reason, keepsOwnership, level, identity } = replica
    const leaseMs = LeaseLength.of(replica.cluster).ms
    this.#tickets.report()
    this.#status = { event: 'status', reason, keepsOwnership, level, leaseMs, identity, nowMicros: replica.now() }
    this.#send(this.#status)
  }

  applied(): void {
    // Deferred until the replica has counted the command.
    if (this.#status?.identity?.isUsed !== true) queueMicrotask(() => this.#isOutdated && this.activeChanged())
  }

  levelChanged(): void {
    this.activeChanged()
  }

  replaced(): void {
    this.#tickets.reportAll()
    this.activeChanged()
  }

  lost(message: string): void {
    this.#send({ event: 'stateLost', message })
  }

  ended(): void {
    this.#send({ event: 'detached', reason: this.replica.haltError?.message })
    this.close()
  }

  close(): void {
    this.#timer?.cancel()
    if (this.state === 'attached') this.#release()
    this.state = 'closed'
  }

  /** The departure of the owner would cost each of its jobs an attempt, so those that were never sent go back first. */
  async #release(): Promise<void> {
    const { replica, self } = this
    const { clients } = replica
    const backend = clients.replica
    if (backend?.driver.isClosed === false && this.#tickets.returnsUnsent) {
      clients.owners.set(self.pid, undefined)
      if (this.#ownWrites.size > 0) await Promise.allSettled(this.#ownWrites)
      const command = !backend.driver.isClosed && replica.machine.commandAtDisconnect(self, this.#tickets.unsent())
      if (command) backend.relayFor(self.pid, 0, command).catch(() => {})
    }
    clients.remove(this, self.pid)
  }
}
