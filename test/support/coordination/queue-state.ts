// Lists one queue of a state machine, with copies of its jobs and tickets.

import { ownJob } from '../../../src/coordination/queues/job-records.js'
import type { QueueLists } from '../../../src/coordination/queues/queue-set.js'
import type { JobTicket } from '../../../src/coordination/queues/records.js'
import type { QueueTable } from '../../../src/coordination/queues/state.js'
import { runAtOnce } from '../../../src/coordination/state-machine/steps.js'

const copyOf = (ticket: JobTicket): JobTicket => ({ ...ticket })
const COPIES = { jobs: ownJob, delayed: ownJob, dead: ownJob, taken: copyOf, waiting: copyOf }

export function queueState(table: QueueTable, name: string): QueueLists<typeof COPIES> {
  return runAtOnce(table.listings.list(name, 0, COPIES))
}

export function queueNames(table: QueueTable): readonly string[] {
  return runAtOnce(table.listings.listAll(0, COPIES)).map(({ name }) => name)
}
