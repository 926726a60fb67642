// The active trackings (subscriptions) of a quorum service. Each has its own connection, because the service supports
// only one tracking per connection. In: the requests that start a tracking. Out: event streams, which run until they
// are stopped or the cluster is closed.

import type { ClusterError } from './errors.js'
import { EventStream, type Tracking } from './event-stream.js'
import { type ServiceAccess, ServiceClient } from './service-client.js'

/** Decodes an event. Returns undefined for an unknown or malformed one. */
type ReadEvent<Event> = (buf: Uint8Array, off: number, len: number) => Event | undefined

export class Trackings<Event> {
  readonly #service: string
  readonly #access: ServiceAccess
  readonly #read: ReadEvent<Event>
  readonly #streams = new Set<EventStream<Event>>()

  constructor(service: string, access: ServiceAccess, read: ReadEvent<Event>) {
    this.#service = service
    this.#access = access
    this.#read = read
  }

  /** Starts a tracking. `what` names it in errors, and `begin` sends the requests that subscribe to the events. */
  async start(what: string, begin: (client: ServiceClient) => Promise<void>): Promise<Tracking<Event>> {
    const client = new ServiceClient(this.#service, this.#access, {
      event: (buf, off, len) => {
        const event = this.#read(buf, off, len)
        if (event !== undefined) stream.push(event)
      },
      lost: error => stream.end(error),
    })
    const stream = new EventStream<Event>(what, async () => {
      this.#streams.delete(stream)
      client.close()
    })
    // Register the stream first, so that `close` closes the connection even if the service never responds.
    this.#streams.add(stream)
    try {
      await begin(client)
    } catch (error) {
      this.#streams.delete(stream)
      client.close()
      throw error
    }
    return stream
  }

  /** Ends all trackings. `error` is the reason, unless the application closed the cluster. */
  close(error?: ClusterError): void {
    for (const stream of this.#streams) {
      if (error !== undefined) stream.end(error)
      stream.stop().catch(() => {})
    }
  }
}
