// The text listing of corosync-services. In: an overview of the coordination services. Out: lines. A long list is cut
// to a limit, with busy or contended items first, followed by a count of the rest.

import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import type { LockHolder, LockInfo } from '../../coordination/locks/store.js'
import { linesByText, type ServiceStatus } from '../../coordination/service/service-status.js'
import type { SessionInfo } from '../../coordination/sessions/session-list.js'
import type { LockResourceInfo, MessageQueueInfo, SaLockInfo, SaProgram } from '../../node/operations/sa-overview.js'
import { LISTED_SERVICES } from '../../node/operations/service-listing.js'
import type { SharedOverview, UncertainService } from './overview.js'

/** The maximum number of items listed per kind. */
const THINGS_MAX = 20
/** The maximum number of holders, waiters or dead letters listed per item. */
export const PROGRAMS_MAX = 5

interface Thing {
  readonly line: string
  /** One line for each client that waits for the item or works on it. */
  readonly details: readonly string[]
  /** The number of further details, which the server has left out. */
  readonly omitted?: number
}

/** Truncates long lists, and records whether anything was omitted. */
class Excerpt {
  readonly #isWhole: boolean
  isComplete = true

  constructor(isWhole: boolean) {
    this.#isWhole = isWhole
  }

  /** Returns the items to show and, as `more`, the number omitted. */
  cut<Item>(items: readonly Item[], most: number): { readonly shown: readonly Item[]; readonly more: number } {
    if (this.#isWhole || items.length <= most) return { shown: items, more: 0 }
    this.isComplete = false
    return { shown: items.slice(0, most), more: items.length - most }
  }

  join(programs: readonly string[]): string {
    const { shown, more } = this.cut(programs, PROGRAMS_MAX)
    return `${shown.join(', ')}${more === 0 ? '' : ` and ${more} more`}`
  }
}

/** Filters the overview by name. Without a name, returns it unchanged. */
export function onlyNamed(overview: SharedOverview, name: string | undefined): SharedOverview {
  if (name === undefined) return overview
  const kinds = Object.entries(overview).map(([kind, things]) => {
    return [
      kind,
      kind === 'uncertain' || kind === 'grantPauses'
        ? things
        : things.filter((thing: { name?: string; label?: string }) => (thing.name ?? thing.label) === name),
    ]
  })
  return Object.fromEntries(kinds)
}

export function isEmptyOverview({ grantPauses: _, ...overview }: SharedOverview): boolean {
  return Object.values(overview).every(things => things.length === 0)
}

export function grantPauseLine(remainingMs: number): string {
  return `${ERROR_SENTENCES.grants_paused}, in at most ${Math.ceil(remainingMs / 1000)} s`
}

/** Formats the overview. If `name` is given, the overview is already filtered by it and nothing is truncated. */
export function* overviewLines(overview: SharedOverview, name: string | undefined): Generator<string> {
  for (const { remainingMs } of overview.grantPauses ?? []) yield grantPauseLine(remainingMs)
  const excerpt = new Excerpt(name !== undefined)
  for (const [kind, things] of kindsOf(overview, excerpt)) {
    const byInterest = things.toSorted((a, b) => Number(isQuiet(a)) - Number(isQuiet(b)))
    // Reorder the items only if some must be omitted.
    const { shown, more } = excerpt.cut(things.length > THINGS_MAX ? byInterest : things, THINGS_MAX)
    for (const { line, details, omitted = 0 } of shown) {
      yield `${kind} ${line}`
      const told = excerpt.cut(details, PROGRAMS_MAX)
      for (const detail of told.shown) yield `  ${detail}`
      if (told.more + omitted > 0) yield `  and ${told.more + omitted} more`
      if (omitted > 0) excerpt.isComplete = false
    }
    if (more > 0) yield `${kind}: ${more} more`
  }
  if (!excerpt.isComplete) yield 'For the full list, use --json or give the name of one item.'
  if (isEmptyOverview(overview))
    yield name === undefined ? 'there is no shared state' : `there is no shared item named '${name}'`
}

/** Warnings about services whose state is stale or unknown, one line per reason. */
export function doubtLines(uncertain: readonly UncertainService[]): readonly string[] {
  return linesByText(
    uncertain.map(({ service, isKnown, reason }) => [
      service,
      `${isKnown ? 'may be out of date' : 'unknown'}: ${reason}`,
    ]),
    LISTED_SERVICES,
  )
}

/** Where the state is kept: one line if that is the same for all services. */
export function storageLines(services: readonly ServiceStatus[]): readonly string[] {
  const texts = services.flatMap(({ service, storage, memoryOnlyReason }): [string, string][] => {
    if (storage === 'unknown') return []
    return [[service, storage === 'disk' ? 'on disk' : `memory only: ${memoryOnlyReason}`]]
  })
  const [first] = texts
  const isUniform = first !== undefined && texts.every(([, text]) => text === first[1])
  return isUniform ? [`storage: ${first[1]}`] : linesByText(texts).map(line => `storage of ${line}`)
}

function isQuiet({ details }: Thing): boolean {
  return details.length === 0
}

function* kindsOf(
  overview: SharedOverview,
  excerpt: Excerpt,
): Generator<readonly [kind: string, things: readonly Thing[]]> {
  yield ['lock', overview.locks.map(lock => lockThing('held by', lock, excerpt))]
  yield ['election', overview.elections.map(election => lockThing('led by', election, excerpt))]
  yield ['queue', overview.queues.map(queueThing)]
  yield ['map', overview.maps.map(({ name, entries }) => plain(`${name}: ${counted(entries, 'entry', 'entries')}`))]
  yield [
    'channel',
    overview.channels.map(({ name, programs, retained }) =>
      plain(`${name}: ${counted(programs, 'program')}, ${counted(retained, 'retained event')}`),
    ),
  ]
  yield [
    'checkpoint',
    overview.checkpoints.map(({ name, sections, openings }) =>
      plain(`${name}: ${counted(sections, 'section')}, ${opened(openings)}`),
    ),
  ]
  yield ['lock resource', overview.lockResources.map(resource => resourceThing(resource, excerpt))]
  yield [
    'event channel',
    overview.eventChannels.map(({ name, openings, retained }) =>
      plain(`${name}: ${opened(openings)}, ${counted(retained, 'retained event')}`),
    ),
  ]
  yield ['message queue', overview.messageQueues.map(queue => plain(messageQueueLine(queue)))]
  yield [
    'message group',
    overview.messageGroups.map(({ name, policy, queues }) =>
      plain(`${name}: ${policy}, ${queues.length === 0 ? 'no queues' : `queues ${excerpt.join(queues)}`}`),
    ),
  ]
  yield ['client', (overview.clients ?? []).map(clientThing)]
}

function clientThing({ label, credential, nodeId, services }: SessionInfo): Thing {
  const access = credential === undefined ? 'by its socket' : `with the credential '${credential}'`
  return plain(`${label}: on node ${nodeId} ${access}, uses ${services.join(', ')}`)
}

function plain(line: string): Thing {
  return { line, details: [] }
}

function lockThing(how: string, { name, holders, waiting }: LockInfo, excerpt: Excerpt): Thing {
  return {
    line: `${name}: ${how} ${excerpt.join(holders.map(requesterText))}`,
    details: waiting.map(program => `${requesterText(program)} waits`),
  }
}

function queueThing(queue: SharedOverview['queues'][number]): Thing {
  const { name, jobs, delayed, taken, dead, waiting, deduplicationIds } = queue
  const total = queue.counts ?? { pending: jobs.length, delayed: delayed.length, dead: dead.length }
  const counts = [`${counted(total.pending, 'job')} left`, `${taken.length} in progress`]
  if (delayed[0] !== undefined) counts.push(`${total.delayed} delayed (next due ${delayed[0].dueAt.toISOString()})`)
  if (total.dead > 0) counts.push(counted(total.dead, 'dead letter'))
  if (deduplicationIds !== undefined) counts.push(counted(deduplicationIds, 'remembered deduplication id'))
  return {
    line: `${name}: ${counts.join(', ')}`,
    omitted: total.dead - dead.length,
    details: [
      ...taken.map(job => `${requesterText(job)} has job ${job.id}, attempt ${job.attempts}`),
      ...waiting.map(program => `${requesterText(program)} waits`),
      ...dead.map(job => `job ${job.id} failed after ${counted(job.attempts, 'attempt')}: ${job.lastError}`),
    ],
  }
}

function resourceThing({ name, openings, holders, waiting, orphans }: LockResourceInfo, excerpt: Excerpt): Thing {
  const parts = [
    ...(holders.length === 0 ? [] : [`held by ${excerpt.join(holders.map(describeLock))}`]),
    ...Object.entries(orphans).flatMap(([mode, count]) => (count === 0 ? [] : [counted(count, `${mode} orphan`)])),
  ]
  return {
    line: `${name}: ${parts.length === 0 ? `free, ${opened(openings)}` : parts.join(', ')}`,
    details: waiting.map(lock => `${describeLock(lock)} waits`),
  }
}

function messageQueueLine({ name, messages, openedBy, closedAt }: MessageQueueInfo): string {
  const user = openedBy === undefined ? `closed since ${closedAt?.toISOString()}` : `read by ${programText(openedBy)}`
  return `${name}: ${counted(messages, 'message')}, ${user}`
}

export function requesterText({ nodeId, pid, since, client }: LockHolder): string {
  return `${client === undefined ? `process ${pid} on node ${nodeId}` : `client ${client}`} since ${since.toISOString()}`
}

function describeLock(lock: SaLockInfo): string {
  return `${programText(lock)} (${lock.mode}, requested ${lock.requestedAt.toISOString()})`
}

function programText({ nodeId, pid }: SaProgram): string {
  return `${pid === undefined ? 'a program' : `process ${pid}`} on node ${nodeId}`
}

function opened(times: number): string {
  return `opened ${counted(times, 'time')}`
}

function counted(count: number, one: string, several = `${one}s`): string {
  return `${count} ${count === 1 ? one : several}`
}
