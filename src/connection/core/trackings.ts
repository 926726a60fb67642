// The active trackings (subscriptions) of a quorum service. Each has its own connection, because the service supports
// only one tracking per connection. In: the requests that start a tracking. Out: event streams, which run until they
// are stopped or the cluster is closed.

import type { ClusterError } from './errors.js'
import { type DisposableTracking, EventStream } from './event-stream.js'
import { type ServiceAccess, ServiceClient, type Subscription } from './service-client.js'

/** Decodes an event. Returns undefined for an unknown or malformed one. */
type ReadEvent<Event> = (buf: Uint8Array, off: number, len: number) => Event | undefined

export class Trackings<Event> {
  readonly #service: 'quorum' | 'votequorum'
  readonly #access: ServiceAccess
  readonly #read: ReadEvent<Event>
  readonly #withoutQuorum: Event | undefined
  readonly #streams = new Set<EventStream<Event>>()

  /** `withoutQuorum` is the event at the start of an outage. The last decision must not stay in force meanwhile. */
  constructor(service: 'quorum' | 'votequorum', access: ServiceAccess, read: ReadEvent<Event>, withoutQuorum?: Event) {
    this.#withoutQuorum = withoutQuorum
    this.#service = service
    this.#access = access
    this.#read = read
  }

  /** Starts a tracking. `what` names it in errors, and `begin` sends the requests that subscribe to the events. */
  async start(what: string, begin: Subscription['start']): Promise<DisposableTracking<Event>> {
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
      await client.subscribe({
        kind: this.#service,
        name: '',
        start: begin,
        interrupted: () => {
          if (this.#withoutQuorum !== undefined) stream.push(structuredClone(this.#withoutQuorum))
        },
        failed: error => {
          stream.end(error)
          stream.stop()
        },
      })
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
