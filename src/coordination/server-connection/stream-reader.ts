// Reads a stream of the coordination server as fast as this process can (spec: coordination-calls 2).

import type { EventBatch } from '../calls/protocol.js'
import type { ServerCaller } from './server-caller.js'

export class ServerStreamReader<Event> {
  /** Resolves after `stop`, and when the server has closed the stream or the connection. */
  readonly ended: Promise<void>
  readonly #server: ServerCaller
  readonly #handle: number

  constructor(server: ServerCaller, handle: number, deliver: (batch: EventBatch<Event>) => void) {
    this.#server = server
    this.#handle = handle
    this.ended = this.#read(deliver)
  }

  async #read(deliver: (batch: EventBatch<Event>) => void): Promise<void> {
    const args = { handle: this.#handle }
    for (;;) {
      const batch = await this.#server.client.call<EventBatch<Event>>('next', args).catch(() => undefined)
      if (batch === undefined || batch.done) break
      this.#server.onEvents()
      deliver(batch)
    }
    this.#server.closeHandles(args)
  }

  /** Resolves when the events from before the call are delivered, or the server is frozen or gone. */
  async stop(): Promise<void> {
    // Unlike `next`, this call has a time limit. It fails when the handle is closed.
    const stop = (): Promise<boolean> =>
      this.#server.call('stop', { handle: this.#handle }).then(
        () => true,
        () => false,
      )
    while (await stop());
  }
}
