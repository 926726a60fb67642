// Notices when a queue needs a `wake` command, because a delayed job is due for a waiting worker or deduplication ids
// have expired. In: changed queues. Out: the names of the queues to wake.

import type { ServiceReplica } from '../service/service-replica.js'
import { ExpiryWatch } from '../time/expiry.js'
import type { QueueContent } from './content.js'
import type { QueueAnswer, QueueTable } from './state.js'

/** The process whose worker gets the job sends the command. The others wait this much longer, in case it does not. */
const WORKER_FIRST_MS = 1000

interface Alarm {
  readonly queue: string
  readonly expiresAt: number
  readonly graceMs: number
  readonly ttlMs: 0
  readonly renewals: 0
}

export class WakeTimers {
  readonly #replica: ServiceReplica<QueueTable, QueueAnswer>
  readonly #alarms = new Map<string, Alarm>()
  readonly #watch: ExpiryWatch<Alarm>

  constructor(replica: ServiceReplica<QueueTable, QueueAnswer>, wake: (queues: readonly string[]) => Promise<void>) {
    this.#replica = replica
    this.#watch = new ExpiryWatch<Alarm>(
      alarms =>
        wake(alarms.map(({ queue }) => queue)).then(
          () => this.#repeat(alarms),
          // After a failure, the expiry watch reports the alarms again.
          () => {},
        ),
      () => replica.now(),
      replica.timers,
    )
  }

  update(queue: QueueContent): void {
    const { name, wakeAt } = queue
    const known = this.#alarms.get(name)
    if (known === undefined && wakeAt === 0) return
    const [next] = queue.waiting
    const graceMs = next !== undefined && this.#replica.isInCharge(next) ? 0 : WORKER_FIRST_MS
    if (known?.expiresAt === wakeAt && known.graceMs === graceMs) return
    if (known !== undefined) this.#watch.delete(known)
    this.#alarms.delete(name)
    if (wakeAt === 0) return
    const alarm: Alarm = { queue: name, expiresAt: wakeAt, graceMs, ttlMs: 0, renewals: 0 }
    this.#alarms.set(name, alarm)
    this.#watch.add(alarm, graceMs)
  }

  clear(): void {
    this.#alarms.clear()
    this.#watch.clear()
  }

  /** Rearms alarms that are still set: a coordination server stamps the command, and its clock may lag its client's. */
  #repeat(alarms: readonly Alarm[]): void {
    for (const alarm of alarms) if (this.#alarms.get(alarm.queue) === alarm) this.#watch.add(alarm, alarm.graceMs)
  }
}
