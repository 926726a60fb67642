// Job queues on a copy of the state in this process. The coordination server serves its clients from this store, too.

import { clock, dateOf } from '../common/clock.js'
import type { ScanTurn } from '../common/event-sink.js'
import type { ServiceView } from '../common/store-access.js'
import type { ServiceReplica } from '../service/service-replica.js'
import type { StateCopy } from '../service/state-copy.js'
import type { JobTicket, QueuedJob } from './records.js'
import { attemptsOf } from './records.js'
import type { QueueAnswer, QueueTable } from './state.js'
import type { DeadLetterInfo, JobInfo, OwnJobTicket, QueueInfo, QueueStore, StoredDeadLetter } from './store.js'

/** A reading of the service clock, in microseconds. */
interface ServiceClockReading {
  /** The service time; 0 if it is unknown. */
  readonly now: number
  /** The time of day on this host minus the service time. */
  readonly offset: number
}

export class LocalQueueStore implements QueueStore {
  readonly #copy: StateCopy<QueueTable, QueueAnswer>
  readonly #replica: ServiceReplica<QueueTable, QueueAnswer>

  constructor(copy: StateCopy<QueueTable, QueueAnswer>, replica: ServiceReplica<QueueTable, QueueAnswer>) {
    this.#copy = copy
    this.#replica = replica
  }

  ticket(number: number): OwnJobTicket | undefined {
    return this.#copy.machine.find(this.#replica.self, number)
  }

  async info(queue: string, turn?: ScanTurn): Promise<QueueInfo> {
    const table = await this.#copy.sync()
    await turn?.()
    return queueInfoOf(table, queue, this.#replica)
  }

  async deadLetters(
    queue: string,
    after: number | undefined,
    limit: number | undefined,
    turn?: ScanTurn,
  ): Promise<readonly StoredDeadLetter[]> {
    const table = await this.#copy.sync()
    await turn?.()
    this.#replica.checkUpgraded('deadLetters')
    const time = readClock(this.#replica)
    const dead = table.deadLetters(queue).filter(({ id }) => id > (after ?? 0))
    return dead.slice(0, limit).map(job => ({ ...deadLetterInfoOf(job, time), value: job.value }))
  }
}

function readClock(service: ServiceView): ServiceClockReading {
  const now = service.now()
  return now === undefined ? { now: 0, offset: 0 } : { now, offset: clock(service.timers) - now }
}

export function queueInfoOf(table: QueueTable, name: string, service: ServiceView): QueueInfo {
  const time = readClock(service)
  const { jobs, delayed, dead, taken, waiting } = table.state(name)
  const takerOf = ({ owner: { nodeId }, pid, since }: JobTicket) => ({ nodeId, pid, since: dateOf(since) })
  const due = delayed.filter(({ at }) => at <= time.now)
  const pending = [...jobs, ...due]
  // The order in which the state machine will deliver them: see `addPending` in content.ts.
  const returned = pending.filter(({ grants }) => grants > 0).sort((a, b) => a.id - b.id)
  return {
    jobs: [...returned, ...pending.filter(({ grants }) => grants === 0)].map(infoOf),
    delayed: delayed.slice(due.length).map(job => ({ ...infoOf(job), dueAt: dateOf(job.at + time.offset) })),
    taken: taken.map(ticket => ({ ...infoOf(ticket.job!), ...takerOf(ticket) })),
    dead: dead.map(job => deadLetterInfoOf(job, time)),
    waiting: waiting.map(takerOf),
  }
}

function infoOf(job: QueuedJob): JobInfo {
  return { id: job.id, attempts: attemptsOf(job) }
}

function deadLetterInfoOf(job: QueuedJob, { offset }: ServiceClockReading): DeadLetterInfo {
  const lastError = job.lastError ?? 'not stored, because the queues were at their size limit'
  return { ...infoOf(job), lastError, failedAt: dateOf(job.at + offset) }
}
