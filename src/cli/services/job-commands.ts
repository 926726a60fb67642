// The commands `job ...` of corosync-services. In: parsed arguments. Out: calls on one server, and their results.

import { tableLines } from '../../base/table.js'
import { readText } from '../../base/wire/text.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import { checkWord } from '../../connection/core/validation/arguments.js'
import { completeResult } from '../../coordination/calls/protocol.js'
import type { RequesterInfo } from '../../coordination/claims/requester.js'
import type { JobState } from '../../coordination/queues/records.js'
import type { JobDetails, QueueInfo } from '../../coordination/queues/store.js'
import { withDates } from '../../coordination/server-connection/server-caller.js'
import { counted } from '../../failover/manager/explanations/words.js'
import { wholeNumber } from '../getopt.js'
import { type AdminCommands, type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { changeOn, withServer } from './admin-connection.js'
import { requesterText } from './lines.js'
import { ShellOutcome, servicesFailure } from './options.js'
import { NOT_FOUND_STATUS } from './shell-data.js'
import { shellRecord, unquotedValue } from './shell-values.js'

/** The list of `queue.info` for each state. */
const LISTS = { dead: 'dead', taken: 'taken', pending: 'jobs', delayed: 'delayed' } as const
const STATES = Object.keys(LISTS) as JobState[]
const NOT_FOUND_HELP = 'The exit status is 2 if there is no such job.'

type ListedJob = Omit<JobDetails<never>, 'value'>

export const JOB_COMMANDS: AdminCommands = {
  'job list': {
    operands: ['QUEUE'],
    withArgument: ['state'],
    help: `Lists the jobs and dead letters of a queue. It needs the role read.

  --state STATE         only the jobs that are pending, delayed, taken or dead`,
    run: listJobs,
  },
  'job show': {
    operands: ['QUEUE', 'ID'],
    help: `Shows a job or dead letter, with its value and last error. It needs the role read.\n${NOT_FOUND_HELP}`,
    run: showJob,
  },
  'job retry': {
    operands: ['QUEUE', '[ID]'],
    flags: ['all-dead'],
    help: `Returns a dead letter to its queue, and resets its attempts. It needs the role write.
${NOT_FOUND_HELP}

  --all-dead            instead of ID: retry all dead letters of the queue`,
    run: retryJobs,
  },
  'job remove': {
    operands: ['QUEUE', '[ID]'],
    flags: ['all-dead'],
    help: `Deletes a dead letter, or a job that no worker has taken. It needs the role write.
${NOT_FOUND_HELP}

  --all-dead            instead of ID: delete all dead letters of the queue`,
    run: removeJobs,
  },
}

async function listJobs({ operands: [queue], options, settings }: AdminRequest): Promise<AdminOutput> {
  const wanted = options.get('state')
  if (wanted !== undefined) checkWord('--state', wanted, STATES)
  const info = await withServer(settings, async server =>
    withDates(await completeResult(server, await server.call<QueueInfo>('queue.info', { queue }))),
  )
  const states = STATES.filter(state => state === (wanted ?? state))
  const jobs = states.flatMap((state): ListedJob[] => info[LISTS[state]].map(job => ({ ...job, state })))
  const rows = jobs.map(job => [`${job.id}`, job.state, `${job.attempts}`, detailOf(job)])
  const none = `the queue '${queue}' has no ${wanted === undefined ? '' : `${wanted} `}jobs`
  const lines = rows.length === 0 ? [none] : tableLines([['ID', 'STATE', 'ATTEMPTS', 'DETAIL'], ...rows])
  return adminOutput('jobs', { queue, jobs }, lines)
}

function detailOf(job: ListedJob | (ListedJob & RequesterInfo)): string {
  if ('since' in job) return requesterText(job)
  if (job.failedAt !== undefined) return `failed ${job.failedAt.toISOString()}: ${job.lastError}`
  return job.dueAt === undefined ? '' : `due ${job.dueAt.toISOString()}`
}

async function showJob({ operands: [queue, text], settings }: AdminRequest): Promise<AdminOutput> {
  const id = jobIdOf(text!)
  const { value, ...job } = await withServer(settings, server => existingJob(server, queue!, id))
  const shown = unquotedValue(value)
  const fields = {
    queue,
    id,
    state: job.state,
    attempts: job.attempts,
    due: job.dueAt?.toISOString(),
    failed: job.failedAt?.toISOString(),
    value: readText(shown, 0, shown.length),
    'last error': job.lastError,
  }
  const rows = Object.entries(fields).flatMap(([name, field]) =>
    field === undefined ? [] : [[`${name}:`, `${field}`]],
  )
  // The indentation keeps a line of an error from passing for a field.
  const details = job.lastErrorDetails?.split('\n').map((line, at) => [at === 0 ? 'details:' : '', line]) ?? []
  return { lines: tableLines([...rows, ...details]), json: shellRecord('job', { queue, ...job }, value) }
}

function retryJobs(request: AdminRequest): Promise<AdminOutput> {
  const [queue, id] = selectionOf(request)
  return withServer(request.settings, async server => {
    const count = await changeDead(server, 'queue.requeueDeadLetters', queue, id)
    if (count === 0 && id !== undefined) throw await refusalOf(server, queue, id, 'only a dead letter can be retried')
    return adminOutput('job-retry', { queue, id, count }, [`returned ${subjectOf(id, count)} to the queue '${queue}'`])
  })
}

function removeJobs(request: AdminRequest): Promise<AdminOutput> {
  const [queue, id] = selectionOf(request)
  return withServer(request.settings, async server => {
    let count = await changeDead(server, 'queue.removeDeadLetters', queue, id)
    if (count === 0 && id !== undefined) {
      const { cancelled } = await changeOn<{ cancelled: boolean }>(server, 'queue.cancel', { queue, id })
      if (!cancelled) throw await refusalOf(server, queue, id, 'try again when no worker has it')
      count = 1
    }
    return adminOutput('job-remove', { queue, id, count }, [
      `removed ${subjectOf(id, count)} from the queue '${queue}'`,
    ])
  })
}

/** An undefined id stands for all dead letters. */
function selectionOf({ operands: [queue, id], options }: AdminRequest): [queue: string, id: number | undefined] {
  if (options.has('all-dead') === (id !== undefined))
    throw servicesFailure("after QUEUE, give either an ID of 'job list' or --all-dead")
  return [queue!, id === undefined ? undefined : jobIdOf(id)]
}

function jobIdOf(text: string): number {
  const id = wholeNumber(text, 1, Number.MAX_SAFE_INTEGER)
  if (id === undefined) throw servicesFailure(`ID must be a number that 'job list' shows, not '${text}'`)
  return id
}

function subjectOf(id: number | undefined, count: number): string {
  return id === undefined ? counted(count, 'dead letter') : `job ${id}`
}

async function changeDead(server: CallClient, call: string, queue: string, id: number | undefined): Promise<number> {
  return (await changeOn<{ count: number }>(server, call, { queue, ids: id === undefined ? 'all' : [id] })).count
}

async function existingJob(server: CallClient, queue: string, id: number): Promise<JobDetails<Uint8Array>> {
  const { job } = await server.call<{ job?: JobDetails<Uint8Array> }>('queue.get', { queue, id })
  if (job === undefined) throw new ShellOutcome(`the queue '${queue}' has no job ${id}`, NOT_FOUND_STATUS)
  return withDates(job)
}

async function refusalOf(server: CallClient, queue: string, id: number, advice: string): Promise<Error> {
  const { state } = await existingJob(server, queue, id)
  const hint = state === 'taken' ? ". If its worker hangs, see 'session list QUEUE' and 'session end ID'" : ''
  return servicesFailure(`job ${id} is ${state}; ${advice}${hint}`)
}
