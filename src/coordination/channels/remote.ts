// Retained events on the coordination server (spec: coordination-calls 8).

import type { KeyedValue } from '../maps/watchers.js'
import type { ServerCaller } from '../server-connection/server-caller.js'
import type { RetainedStore } from './store.js'

export class RemoteRetainedStore implements RetainedStore {
  readonly #server: ServerCaller

  constructor(server: ServerCaller) {
    this.#server = server
  }

  async events(channel: string): Promise<readonly KeyedValue[]> {
    return (await this.#server.list<{ entries: readonly KeyedValue[] }>('service.retained', { channel })).entries
  }
}
