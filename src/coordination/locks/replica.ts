// Assembles the locks of one cluster handle from the state machine, the two stores and the service.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { TicketReplica } from '../claims/ticket-replica.js'
import { mapsOf } from '../maps/replica.js'
import { queuesOf } from '../queues/replica.js'
import { StoreReplica } from '../service/store-replica.js'
import { clock } from '../time/clock.js'
import { LeaderChanges, LocalLockStore } from './local.js'
import { type PausedRequests, pausedRequestsOf } from './paused-requests.js'
import { RemoteLockStore } from './remote.js'
import { LockService } from './service.js'
import type { LockAnswer, LockTicket, PausedRequest } from './state.js'
import { expireCommand, LockTable } from './state.js'
import type { LockStore } from './store.js'
import { LOCK_WRITES } from './writes.js'

const LOCKS = new FeatureKey<LockReplica>()

export function locksOf(cluster: ClusterHandle): LockReplica {
  return cluster.context.feature(LOCKS, () => new LockReplica(cluster))
}

export class LockReplica extends TicketReplica<LockTicket> {
  readonly replica: StoreReplica<LockTable, LockAnswer, LockStore, LocalLockStore, typeof LOCK_WRITES>
  readonly service: LockService
  readonly #leaders: LeaderChanges
  readonly #paused: PausedRequests

  constructor(cluster: ClusterHandle) {
    super(cluster)
    const { timers } = cluster.context
    this.#leaders = new LeaderChanges(timers)
    this.#paused = pausedRequestsOf(cluster)
    this.replica = new StoreReplica(cluster, {
      service: 'locks',
      createMachine: (): LockTable => new LockTable(this, this.replica.violations.report),
      writes: LOCK_WRITES,
      local: (copy): LocalLockStore => new LocalLockStore(copy, this.replica, this.#leaders),
      remote: (connection): LockStore =>
        new RemoteLockStore(connection, timers, number => this.service.ticketChanged(number)),
      listener: this,
    })
    this.service = new LockService(this.replica, {
      context: cluster.context,
      maps: () => mapsOf(cluster).service,
      jobs: () => queuesOf(cluster).service,
    })
  }

  override activeChanged(isActive: boolean, reason: string, keepsOwnership: boolean): void {
    super.activeChanged(isActive, reason, keepsOwnership)
    this.#leaders.activeChanged(isActive, keepsOwnership)
  }

  published(ticket: LockTicket): void {
    this.changed(ticket)
  }

  paused(request: PausedRequest): void {
    this.#paused.add(request)
  }

  protected override changed(ticket: LockTicket | undefined): void {
    // There are tickets only after the pause.
    if (ticket !== undefined) this.#paused.clear()
    this.#leaders.changed(ticket)
  }

  protected expireCommand(tickets: readonly LockTicket[]): Uint8Array {
    return expireCommand(tickets, clock(this.replica.timers))
  }
}
