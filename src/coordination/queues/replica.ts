// Assembles the job queues of one cluster handle from the state machine, the two stores and the service.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ValueOptions } from '../../connection/core/validation/values.js'
import { valueFormatOf } from '../../connection/core/validation/values.js'
import { TicketReplica } from '../claims/ticket-replica.js'
import { mapsOf } from '../maps/replica.js'
import { StoreReplica } from '../service/store-replica.js'
import { BackgroundQueue } from '../state-machine/background.js'
import { eachOf } from '../state-machine/steps.js'
import { clock } from '../time/clock.js'
import { JobQueue } from './api.js'
import { expireJobsCommand, renewJobCommand, wakeQueuesCommand } from './commands.js'
import type { QueueContent } from './content.js'
import { LocalQueueStore } from './local.js'
import type { JobTicket } from './records.js'
import { RemoteQueueStore } from './remote.js'
import { Jobs } from './service.js'
import type { QueueAnswer } from './state.js'
import { QueueTable } from './state.js'
import type { QueueStore } from './store.js'
import { WakeTimers } from './wake-timers.js'
import { QUEUE_WRITES } from './writes.js'

const QUEUES = new FeatureKey<QueueReplica>()
/** Requests are numbered from 1. */
const NO_REQUEST = 0

export function queuesOf(cluster: ClusterHandle): QueueReplica {
  return cluster.context.feature(QUEUES, () => new QueueReplica(cluster))
}

export function openQueue<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): JobQueue<Value> {
  return new JobQueue(queuesOf(cluster).service, name, valueFormatOf<Value>(name, options, 'queue', cluster.context))
}

export class QueueReplica extends TicketReplica<JobTicket> {
  readonly replica: StoreReplica<QueueTable, QueueAnswer, QueueStore, LocalQueueStore, typeof QUEUE_WRITES>
  readonly service: Jobs
  readonly #wakeTimers: WakeTimers
  readonly #cleanup: BackgroundQueue

  constructor(cluster: ClusterHandle) {
    super(cluster)
    this.#cleanup = new BackgroundQueue(cluster.context.timers)
    this.replica = new StoreReplica(cluster, {
      service: 'queues',
      createMachine: () => new QueueTable(this, this.#cleanup),
      writes: QUEUE_WRITES,
      local: (copy): LocalQueueStore => new LocalQueueStore(copy, this.replica),
      remote: (connection): QueueStore =>
        new RemoteQueueStore(connection, number => this.service.ticketChanged(number)),
      listener: this,
      emptyCommand: renewJobCommand(NO_REQUEST),
    })
    this.service = new Jobs(this.replica, () => mapsOf(cluster).service)
    this.#wakeTimers = new WakeTimers(this.replica, queues =>
      this.replica.submitIfOpen(wakeQueuesCommand(queues, clock(this.replica.timers))),
    )
  }

  settled(queue: QueueContent): void {
    this.#wakeTimers.update(queue)
  }

  override replaced(): void {
    super.replaced()
    this.#wakeTimers.clear()
    this.background.add(eachOf(this.replica.machine.queues(), queue => this.#wakeTimers.update(queue)))
  }

  override closed(error: Error, willRestart: boolean): void {
    this.#wakeTimers.clear()
    this.#cleanup.clear()
    super.closed(error, willRestart)
  }

  protected expireCommand(tickets: readonly JobTicket[]): Uint8Array {
    return expireJobsCommand(tickets, clock(this.replica.timers))
  }
}
