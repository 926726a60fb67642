// The trackings of a quorum service that are under way. Each has a connection of its own, because a service tells each
// connection of one tracking only. In: what to follow. Out: streams of events, until they are stopped or the cluster is
// closed.

import type { ClusterError } from './errors.js'
import { EventStream, type Tracking } from './event-stream.js'
import { type ServiceAccess, ServiceClient } from './service-client.js'

/** Undefined for what is unknown or malformed. */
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

  /** `what` names it in errors; `begin` makes the calls after which the service tells. */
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
    // Before the calls: a service that never answers must not keep the connection open after `close`.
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

  /** Ends all of them; with `error` when it is not the program that ends them. */
  close(error?: ClusterError): void {
    for (const stream of this.#streams) {
      if (error !== undefined) stream.end(error)
      stream.stop().catch(() => {})
    }
  }
}
