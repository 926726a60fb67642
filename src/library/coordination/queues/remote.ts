// Job queues on the coordination server (spec: coordination-calls 5). In: reads. Out: calls.

import type { StoreConnection } from '../client/connection.js'
import type { OwnJobTicket, QueueInfo, QueueStore, StoredDeadLetter } from './store.js'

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
