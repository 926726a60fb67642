// Locks on the coordination server (spec: coordination-calls 3). In: reads. Out: calls, and the changes of leaders.

import type { Timers } from '../../connection/core/timers.js'
import type { StoreConnection } from '../server-connection/connection.js'
import { withDates } from '../server-connection/server-caller.js'
import { ServerStreamReader } from '../server-connection/stream-reader.js'
import type { LockKindCode } from './kind.js'
import { LockKind } from './kind.js'
import type { LeaderEvent, LeaderObserver, LockInfo, LockStore, OwnLockTicket, StoredLeader } from './store.js'

/** After a timeout, a thin client waits this long for the server to name the holder. */
const HOLDER_MS = 500

const RETRY_MS = 100

export class RemoteLockStore implements LockStore {
  readonly #connection: StoreConnection
  readonly #timers: Timers
  readonly #holderCalls = new Map<string, Promise<object>>()

  constructor(connection: StoreConnection, timers: Timers, onTicketChange: (number: number) => void) {
    this.#connection = connection
    this.#timers = timers
    connection.onTicketChange = onTicketChange
  }

  ticket(number: number): OwnLockTicket | undefined {
    return this.#connection.tickets.get(number) as OwnLockTicket | undefined
  }

  async list(kind: LockKindCode): Promise<readonly LockInfo[]> {
    const call = kind === LockKind.LOCK ? 'lock.list' : 'election.list'
    return (await this.#connection.server.listWithDates<{ locks: readonly LockInfo[] }>(call)).locks
  }

  async leader(name: string): Promise<StoredLeader | undefined> {
    return withDates(await this.#connection.server.call<LeaderEvent<Uint8Array>>('election.leader', { name })).leader
  }

  async describeHolder(kind: LockKindCode, name: string): Promise<string | undefined> {
    const { text } = await new Promise<{ text?: string }>(resolve => {
      const timer = this.#timers.after(HOLDER_MS, () => resolve({}))
      this.#askForHolder(kind, name)
        .then(resolve, () => resolve({}))
        .finally(() => timer.cancel())
    })
    return text
  }

  /** The waiters of one lock often time out together, so they share a call. */
  #askForHolder(kind: LockKindCode, name: string): Promise<object> {
    const key = `${kind} ${name}`
    const asking =
      this.#holderCalls.get(key) ??
      this.#connection.server
        .call<object>('service.holder', { kind, name })
        .finally(() => this.#holderCalls.delete(key))
    this.#holderCalls.set(key, asking)
    return asking
  }

  observe(name: string, known: StoredLeader | undefined, changed: () => void): LeaderObserver {
    const observer = new LeaderStream(this.#connection, this.#timers, name, changed)
    observer.leader = known
    return observer
  }
}

/** Reads `election.observe`, and opens it again after an interruption. */
class LeaderStream implements LeaderObserver {
  /** Undefined if there is none, or if this client cannot know. */
  leader: StoredLeader | undefined
  readonly #connection: StoreConnection
  readonly #timers: Timers
  readonly #name: string
  readonly #changed: () => void
  #reader: ServerStreamReader<LeaderEvent<Uint8Array>> | undefined
  #isObserving = false
  #isStopped = false

  constructor(connection: StoreConnection, timers: Timers, name: string, changed: () => void) {
    this.#connection = connection
    this.#timers = timers
    this.#name = name
    this.#changed = changed
  }

  /** The stream itself reports a lost majority, in order with the changes. */
  get isCurrent(): boolean {
    return this.#connection.state !== 'closed'
  }

  async start(): Promise<void> {
    const { server, state } = this.#connection
    if (this.#isObserving || this.#isStopped || state === 'closed') return
    if (state !== 'active') return this.#set(undefined)
    this.#isObserving = true
    try {
      const { handle } = await server.call<{ handle: number }>('election.observe', { name: this.#name })
      this.#reader = new ServerStreamReader(server, handle, ({ events }) => {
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
    if (this.#connection.server.client.end === undefined) this.#set(undefined)
    this.leader = undefined
    this.#timers.after(RETRY_MS, () => this.start()).unref()
  }

  #set(leader: StoredLeader | undefined): void {
    this.leader = leader
    this.#changed()
  }
}
