// Job queues on the coordination server (spec: coordination-calls 5). In: reads. Out: calls.

import type { StoreConnection } from '../server-connection/connection.js'
import { withDates } from '../server-connection/server-caller.js'
import type { JobCounts } from './records.js'
import type { JobDetails, OwnJobTicket, QueueInfo, QueueStore, StoredDeadLetter } from './store.js'

export class RemoteQueueStore implements QueueStore {
  readonly #connection: StoreConnection

  constructor(connection: StoreConnection, onTicketChange: (number: number) => void) {
    this.#connection = connection
    connection.onTicketChange = onTicketChange
  }

  ticket(number: number): OwnJobTicket | undefined {
    return this.#connection.tickets.get(number) as OwnJobTicket | undefined
  }

  async info(queue: string): Promise<QueueInfo> {
    return this.#connection.server.listWithDates<QueueInfo>('queue.info', { queue })
  }

  counts(queue: string): Promise<JobCounts> {
    return this.#connection.server.call('queue.counts', { queue })
  }

  async get(queue: string, id: number): Promise<JobDetails<Uint8Array> | undefined> {
    const { server } = this.#connection
    return withDates((await server.call<{ job?: JobDetails<Uint8Array> }>('queue.get', { queue, id })).job)
  }

  async deadLetters(
    queue: string,
    after: number | undefined,
    limit: number | undefined,
  ): Promise<readonly StoredDeadLetter[]> {
    const { server } = this.#connection
    const { jobs } = await server.listWithDates<{ jobs: readonly StoredDeadLetter[] }>('queue.deadLetters', {
      queue,
      after,
      limit,
    })
    return jobs
  }
}
