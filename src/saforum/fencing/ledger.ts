// The SA Forum locks that one process holds or has lost (spec: ais 7.8). In: grants, releases and losses. Out: whether
// a lock handle must report an error, and whether a checkpoint may be changed. A client of the coordination server
// keeps a copy, because the server's ledger ends with the server. Must not know: the replicated state.

import { SA_AIS_ERR_ACCESS, SA_AIS_ERR_BAD_HANDLE, type SaAisErrorT } from '../common/ais.js'

export interface LockChange {
  readonly resource: string
  readonly exclusive: boolean
  readonly change: 'granted' | 'released' | 'lost'
}

/** The lock session, or its stand-in in a client. */
export interface LockSession {
  setFailed(isFailed: boolean): void
}

/** The keys are those of `keyOf`. */
interface SessionLocks {
  readonly held: Map<string, number>
  readonly lost: Set<string>
  /** The lost locks that were not requested again. A request ends the error, so that its grant can be dispatched. */
  readonly reported: Set<string>
}

function keyOf(resource: string, exclusive: boolean): string {
  return `${exclusive ? 'x' : 's'}${resource}`
}

export class LockLedger {
  /** The number of losses so far. A checkpoint handle may write only while it is the same as at its opening. */
  losses = 0
  readonly #sessions = new Map<LockSession, SessionLocks>()
  readonly #withLosses = new Map<LockSession, SessionLocks>()

  /** The error for a checkpoint change through a handle that was opened after this many losses. */
  refusalOf(losses = this.losses): SaAisErrorT | undefined {
    if (losses !== this.losses) return SA_AIS_ERR_BAD_HANDLE
    return this.#withLosses.size > 0 ? SA_AIS_ERR_ACCESS : undefined
  }

  add(session: LockSession): void {
    this.#sessions.set(session, { held: new Map(), lost: new Set(), reported: new Set() })
  }

  delete(session: LockSession): void {
    this.#sessions.delete(session)
    this.#withLosses.delete(session)
  }

  record(session: LockSession, { resource, exclusive, change }: LockChange): void {
    const locks = this.#sessions.get(session)
    if (locks === undefined) return
    const key = keyOf(resource, exclusive)
    const count = (locks.held.get(key) ?? 0) + (change === 'granted' ? 1 : -1)
    if (count > 0) locks.held.set(key, count)
    else locks.held.delete(key)
    if (change === 'lost') this.#lose(session, locks, key)
    // An exclusive lock also replaces a lost shared one, but not the reverse.
    if (change === 'granted') for (const regained of [key, keyOf(resource, false)]) this.#regain(regained)
  }

  loseAll(session: LockSession): void {
    const locks = this.#sessions.get(session)
    if (locks === undefined) return
    for (const key of locks.held.keys()) this.#lose(session, locks, key)
    locks.held.clear()
  }

  requested(resource: string): void {
    for (const [session, { reported }] of this.#withLosses) {
      for (const exclusive of [true, false]) reported.delete(keyOf(resource, exclusive))
      session.setFailed(reported.size > 0)
    }
  }

  #lose(session: LockSession, locks: SessionLocks, key: string): void {
    this.losses++
    locks.lost.add(key)
    locks.reported.add(key)
    this.#withLosses.set(session, locks)
    session.setFailed(true)
  }

  #regain(key: string): void {
    for (const [session, { lost, reported }] of this.#withLosses) {
      if (reported.delete(key)) session.setFailed(reported.size > 0)
      if (lost.delete(key) && lost.size === 0) this.#withLosses.delete(session)
    }
  }
}
