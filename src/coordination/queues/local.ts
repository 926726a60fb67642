// Job queues on a copy of the state in this process. The coordination server serves its clients from this store, too.

import type { ScanTurn } from '../calls/event-sink.js'
import { requesterOf } from '../claims/requester.js'
import type { ServiceReplica } from '../service/service-replica.js'
import type { StateCopy } from '../service/state-copy.js'
import type { ServiceView } from '../service/store-access.js'
import type { SessionTable } from '../sessions/state.js'
import { runInSteps, scanInTurn } from '../state-machine/background.js'
import { collect, type Work } from '../state-machine/steps.js'
import { clock, dateOf } from '../time/clock.js'
import type { QueueHeading } from './queue-set.js'
import type { JobCounts, JobTicket, QueuedJob } from './records.js'
import { attemptsOf } from './records.js'
import type { QueueAnswer, QueueTable } from './state.js'
import type {
  DeadLetterInfo,
  JobDetails,
  JobInfo,
  OwnJobTicket,
  QueueInfo,
  QueueStore,
  StoredDeadLetter,
} from './store.js'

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
    return scanInTurn(turn, () => {
      const time = readClock(this.#replica)
      return runInSteps(
        this.#replica.timers,
        table.listings.list(queue, time.now, describerAt(time, this.#replica.sessions)),
      )
    })
  }

  async counts(queue: string): Promise<JobCounts> {
    const content = (await this.#copy.sync()).byName.get(queue)
    return content?.countsAt(readClock(this.#replica).now) ?? { pending: 0, delayed: 0, taken: 0, dead: 0 }
  }

  async get(queue: string, id: number, turn?: ScanTurn): Promise<JobDetails<Uint8Array> | undefined> {
    const table = await this.#copy.sync()
    return scanInTurn(turn, async () => {
      const time = readClock(this.#replica)
      const found = table.byName.get(queue)?.find(id, time.now)
      if (found === undefined) return undefined
      const { job, state } = found
      const info = state === 'delayed' || state === 'dead' ? describerAt(time)[state](job) : infoOf(job)
      const { lastError, value } = job
      return {
        ...info,
        state,
        value: new Uint8Array(value),
        ...(lastError !== undefined && { lastError }),
        ...detailsOf(job),
      }
    })
  }

  async deadLetters(
    queue: string,
    after: number | undefined,
    limit: number | undefined,
    turn?: ScanTurn,
  ): Promise<readonly StoredDeadLetter[]> {
    const table = await this.#copy.sync()
    const time = readClock(this.#replica)
    const { timers } = this.#replica
    return scanInTurn(turn, async () => {
      const dead = await runInSteps(timers, table.listings.deadLetters(queue, after, limit))
      return runInSteps(
        timers,
        collect(dead, job => Object.assign(deadLetterInfoOf(job, time), { value: job.value }, detailsOf(job))),
      )
    })
  }
}

function readClock(service: ServiceView): ServiceClockReading {
  const now = service.now()
  return now === undefined ? { now: 0, offset: 0 } : { now, offset: clock(service.timers) - now }
}

export function queueInfosOf(
  table: QueueTable,
  service: ServiceReplica<QueueTable, QueueAnswer>,
  limit?: number,
): Work<(QueueInfo & QueueHeading)[]> {
  const time = readClock(service)
  return table.listings.listAll(time.now, describerAt(time, service.sessions), limit)
}

type InfoDescriber = {
  [List in keyof QueueInfo]: (item: List extends 'taken' | 'waiting' ? JobTicket : QueuedJob) => QueueInfo[List][number]
}

function describerAt(time: ServiceClockReading, sessions?: SessionTable): InfoDescriber {
  const takerOf: InfoDescriber['waiting'] = ticket => requesterOf(ticket, sessions)
  return {
    jobs: infoOf,
    delayed: job => ({ id: job.id, attempts: attemptsOf(job), dueAt: dateOf(job.at + time.offset) }),
    taken: ticket => ({ ...infoOf(ticket.job!), ...takerOf(ticket) }),
    dead: job => deadLetterInfoOf(job, time),
    waiting: takerOf,
  }
}

function infoOf(job: QueuedJob): JobInfo {
  return { id: job.id, attempts: attemptsOf(job) }
}

function detailsOf({ lastErrorDetails }: QueuedJob): Pick<StoredDeadLetter, 'lastErrorDetails'> {
  return lastErrorDetails === undefined ? {} : { lastErrorDetails }
}

function deadLetterInfoOf(job: QueuedJob, { offset }: ServiceClockReading): DeadLetterInfo {
  const lastError = job.lastError ?? 'not stored, because the data was at its quota, disk space limit or size limit'
  return { id: job.id, attempts: attemptsOf(job), lastError, failedAt: dateOf(job.at + offset) }
}
