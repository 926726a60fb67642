// The leader of one election, for a client without a copy of the state. In: a stream of the coordination server, which
// is opened again after an interruption. Out: each change.

import { withDates } from '../client/server-caller.js'
import { ServerStreamReader } from '../client/stream-reader.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { Leader, LeaderEvent } from './api.js'

const RETRY_MS = 100

export class ThinLeader {
  /** Undefined if there is none, or if this client cannot know. */
  leader: Leader | undefined
  readonly #replica: AnyServiceReplica
  readonly #name: string
  readonly #changed: () => void
  #reader: ServerStreamReader<LeaderEvent> | undefined
  #isObserving = false
  #isStopped = false

  constructor(replica: AnyServiceReplica, name: string, changed: () => void) {
    this.#replica = replica
    this.#name = name
    this.#changed = changed
  }

  /** Opens the stream, unless it is open or the client has a copy. Call it whenever the service becomes active. */
  async observe(): Promise<void> {
    const { thin, isActive } = this.#replica
    if (this.#isObserving || this.#isStopped) return
    if (thin === undefined || !isActive) return this.#set(undefined)
    this.#isObserving = true
    try {
      const { handle } = await thin.server.call<{ handle: number }>('election.observe', { name: this.#name })
      this.#reader = new ServerStreamReader(thin.server, handle, ({ events }) => {
        for (const { leader } of events) this.#set(withDates(leader))
      })
      this.#reader.ended.then(() => this.#interrupted())
      if (this.#isStopped) await this.stop()
    } catch {
      this.#interrupted()
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#reader?.stop()
  }

  #interrupted(): void {
    this.#isObserving = false
    this.#reader = undefined
    if (this.#isStopped) return
    // If the connection has closed, the lock service ends the followers or reports that there is no leader.
    if (this.#replica.thin?.server.client.end === undefined) this.#set(undefined)
    this.leader = undefined
    this.#replica.timers.after(RETRY_MS, () => this.observe()).unref()
  }

  #set(leader: Leader | undefined): void {
    this.leader = leader
    this.#changed()
  }
}
