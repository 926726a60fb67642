// Locks on a copy of the state in this process. The coordination server serves its clients from this store, too.

import type { Timer, Timers } from '../../connection/core/timers.js'
import type { ScanTurn } from '../calls/event-sink.js'
import { requesterOf } from '../claims/requester.js'
import type { Owner } from '../claims/tickets.js'
import type { StateCopy } from '../service/state-copy.js'
import type { SessionTable } from '../sessions/state.js'
import { runInSteps, scanInTurn } from '../state-machine/background.js'
import { collect, type Work } from '../state-machine/steps.js'
import type { LockKindCode } from './kind.js'
import { LockKind } from './kind.js'
import type { LockAnswer, LockTable, LockTicket } from './state.js'
import type { LeaderObserver, LockInfo, LockStore, OwnLockTicket, StoredLeader } from './store.js'

/** How long `followLeader` keeps the last known leader while the replica catches up or waits for other replicas. */
const CATCH_UP_MS = 2000

/** Notifies the observers of elections. It outlives one copy of the state. */
export class LeaderChanges {
  hasMajority = true
  /** The callback of each observer, with the name of its election. */
  readonly listeners = new Map<() => void, string>()
  readonly #timers: Timers
  #waitTimer: Timer | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  activeChanged(isActive: boolean, keepsOwnership: boolean): void {
    this.#waitTimer?.cancel()
    if (keepsOwnership) this.#waitTimer = this.#timers.after(CATCH_UP_MS, () => this.#setMajority(false)).unref()
    else this.#setMajority(isActive)
  }

  #setMajority(hasMajority: boolean): void {
    this.hasMajority = hasMajority
    this.changed(undefined)
  }

  /** Without a ticket, any election may have changed. */
  changed(ticket: LockTicket | undefined): void {
    if (ticket?.kind === LockKind.LOCK || this.listeners.size === 0) return
    // Deferred until the command is applied, because the next leader may follow in the same command.
    queueMicrotask(() => {
      for (const [notify, name] of this.listeners) if (ticket === undefined || ticket.name === name) notify()
    })
  }
}

interface LockReplicaView {
  readonly self: Owner
  readonly timers: Timers
  readonly sessions?: SessionTable | undefined
}

export class LocalLockStore implements LockStore {
  readonly #copy: StateCopy<LockTable, LockAnswer>
  readonly #replica: LockReplicaView
  readonly #changes: LeaderChanges

  constructor(copy: StateCopy<LockTable, LockAnswer>, replica: LockReplicaView, changes: LeaderChanges) {
    this.#copy = copy
    this.#replica = replica
    this.#changes = changes
  }

  ticket(number: number): OwnLockTicket | undefined {
    return this.#copy.machine.find(this.#replica.self, number)
  }

  async list(kind: LockKindCode, turn?: ScanTurn): Promise<readonly LockInfo[]> {
    const table = await this.#copy.sync()
    return scanInTurn(turn, () => runInSteps(this.#replica.timers, lockInfosOf(table, kind, this.#replica.sessions)))
  }

  async leader(name: string): Promise<StoredLeader | undefined> {
    return leaderOf((await this.#copy.sync()).holder(LockKind.ELECTION, name), this.#replica.sessions)
  }

  async describeHolder(kind: LockKindCode, name: string): Promise<string | undefined> {
    const holder = this.#copy.machine.holder(kind, name)
    if (holder === undefined) return undefined
    const { nodeId, pid, since, client } = requesterOf(holder, this.#replica.sessions)
    const subject = client === undefined ? `process ${pid} on node ${nodeId}` : `the client '${client}'`
    return `${subject} has held it since ${since.toISOString()}`
  }

  observe(name: string, _known: StoredLeader | undefined, changed: () => void): LeaderObserver {
    const { machine } = this.#copy
    const { sessions } = this.#replica
    const changes = this.#changes
    return {
      get isCurrent(): boolean {
        return changes.hasMajority
      },
      get leader(): StoredLeader | undefined {
        return leaderOf(machine.holder(LockKind.ELECTION, name), sessions)
      },
      start: async () => {
        changes.listeners.set(changed, name)
        // The leader may have changed since the caller's read.
        queueMicrotask(changed)
      },
      stop: async () => {
        changes.listeners.delete(changed)
      },
    }
  }
}

function leaderOf(holder: LockTicket | undefined, sessions: SessionTable | undefined): StoredLeader | undefined {
  return holder === undefined
    ? undefined
    : { ...requesterOf(holder, sessions), term: holder.fence, ...(holder.value && { value: holder.value }) }
}

export function* lockInfosOf(
  table: LockTable,
  wanted: LockKindCode,
  sessions?: SessionTable,
): Work<readonly LockInfo[]> {
  const states = yield* table.list(wanted, ticket =>
    Object.assign(requesterOf(ticket, sessions), { fence: ticket.fence }),
  )
  return yield* collect(states, ({ name, holders, waiting }) => ({
    name,
    holders,
    waiting: waiting.map(({ fence: _, ...waiter }) => waiter),
  }))
}
