// Looks at every holder of a lock, a leadership or a job after every step of a history. In: grants and releases, as the
// clients see them. Throws if a holder whose event loop runs and has read its events still believes in its grant when a
// later one exists, or if its `isHeld` and its signal disagree.

import assert from 'node:assert/strict'
import type { Scheduler, SimulatedProcess } from '../../simulation/scheduler.js'

/** A process that was blocked has read its events after this time. After a removal, it has 250 ms for the log. */
const RESUME_MS = 260
/** The timer of a signal is at most this late. */
const TIMER_MS = 130

export interface Holder {
  /** Such as "process 101 on node 1". */
  readonly who: string
  readonly process: SimulatedProcess
  /** Such as "lock a". */
  readonly name: string
  /** Higher for each later grant: the fencing token, or the attempt of a job. */
  readonly rank: number
  readonly isShared: boolean
  readonly held: { readonly signal: AbortSignal; readonly isHeld: boolean }
}

interface Observation {
  /** A later grant that excludes this one. */
  successor: Holder | undefined
  /** When `isHeld` was first false. */
  lostAt: number | undefined
}

export class Exclusion {
  readonly #scheduler: Scheduler
  readonly #holders = new Map<Holder, Observation>()
  /** Every grant that a client has seen, by name. */
  readonly #grants = new Map<string, Holder[]>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
    scheduler.afterStep = () => {
      for (const [holder, observation] of this.#holders) if (this.#look(holder, observation)) return holder.process
      return undefined
    }
  }

  /** Returns the function to call just before the release. */
  add(holder: Holder): () => void {
    const grants = this.#grants.get(holder.name) ?? []
    const successor = grants.find(grant => supersedes(grant, holder))
    for (const [other, observation] of this.#holders) if (supersedes(holder, other)) observation.successor ??= holder
    this.#grants.set(holder.name, [...grants, holder])
    this.#holders.set(holder, { successor, lostAt: undefined })
    return () => this.#holders.delete(holder)
  }

  /** Returns true if reading `isHeld` has aborted the signal. */
  #look(holder: Holder, observation: Observation): boolean {
    const { now } = this.#scheduler
    const { who, process, name, held } = holder
    const { successor } = observation
    if (!process.isAlive) this.#holders.delete(holder)
    if (!process.isAlive || now <= process.stall.to + RESUME_MS) return false
    // The signal comes first, because reading `isHeld` may abort it.
    const { aborted } = held.signal
    const isHeld = this.#scheduler.readIn(process, () => held.isHeld)
    if (successor !== undefined && (isHeld || !aborted)) {
      const belief = isHeld ? 'isHeld is true' : 'the signal has not aborted'
      assert.fail(`${name} has two holders: ${successor.who} has got it, and ${belief} in ${who}`)
    }
    if (aborted) {
      assert.ok(!isHeld, `${who} has lost ${name}, and isHeld is true`)
      this.#holders.delete(holder)
    } else if (!isHeld) {
      observation.lostAt ??= now
      assert.ok(
        now <= observation.lostAt + TIMER_MS,
        `isHeld of ${name} is false in ${who}, but its signal does not abort`,
      )
    }
    return held.signal.aborted !== aborted
  }
}

function supersedes(later: Holder, earlier: Holder): boolean {
  return later.name === earlier.name && later.rank > earlier.rank && !(later.isShared && earlier.isShared)
}
