// Reads a stream of the coordination server as fast as this process can (spec: coordination-calls 2).

import type { CallClient } from '../../connection/call-protocol/client.js'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { EventBatch } from '../calls/protocol.js'
import type { ServerCaller } from './server-caller.js'

/** The readers of each connection that accept pushed events, by their handles. */
const READERS = new WeakMap<CallClient, Map<unknown, (batch: never) => void>>()

/** Passes the message `events` to its reader. */
export function deliverPushed(client: CallClient, message: CallMessage): void {
  READERS.get(client)?.get(message.handle)?.(message as never)
}

export class ServerStreamReader<Event> {
  /** Resolves after `stop`, and when the server has closed the stream or the connection. */
  readonly ended: Promise<void>
  readonly #server: ServerCaller
  readonly #handle: number

  /** `push` needs a server that supports it, and a connection that calls `deliverPushed`. */
  constructor(server: ServerCaller, handle: number, deliver: (batch: EventBatch<Event>) => void, push?: true) {
    this.#server = server
    this.#handle = handle
    this.ended = this.#read(batch => {
      server.onEvents()
      deliver(batch)
    }, push)
  }

  async #read(deliver: (batch: EventBatch<Event>) => void, push: true | undefined): Promise<void> {
    const { client } = this.#server
    const handle = this.#handle
    if (push) READERS.set(client, (READERS.get(client) ?? new Map()).set(handle, deliver))
    for (;;) {
      const batch = await client.call<EventBatch<Event>>('next', { handle, push }).catch(() => undefined)
      if (batch === undefined || batch.done) break
      deliver(batch)
    }
    READERS.get(client)?.delete(handle)
    this.#server.closeHandles({ handle })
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
