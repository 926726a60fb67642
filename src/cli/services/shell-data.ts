// The commands get, set, delete, watch and put of corosync-services. In: parsed arguments. Out: calls of the
// coordination server, their results as text or JSON, and an exit status.

import { durationOption, integerOption, ShellOutcome, servicesFailure } from './options.js'
import type { ShellArguments } from './shell-arguments.js'
import type { ShellBackend, ShellChange } from './shell-backend.js'
import { ShellConnection } from './shell-connection.js'
import { inputValue, outputOfValue, writeOutput } from './shell-io.js'
import { shellRecord, tabSeparated, unquotedValue } from './shell-values.js'
import type { Target } from './target.js'

/** The exit status if there is no such entry, or no job. */
export const NOT_FOUND_STATUS = 2
/** The longest expiry of an entry, and the longest delay of a job, is ten years. */
const DELAY_SECONDS_MAX = 3650 * 86_400
const ATTEMPTS_MAX = 2 ** 31 - 1

/** Connects, runs `work`, and disconnects. */
export async function withBackend<Result>(
  target: Target | undefined,
  work: (backend: ShellBackend) => Promise<Result>,
): Promise<Result> {
  const backend = await (target
    ? (await import('./shell-session.js')).ShellSession.open(target)
    : ShellConnection.open())
  return work(backend).finally(() => backend.disconnect())
}

function write<Result>(target: Target | undefined, ...call: Parameters<ShellBackend['write']>): Promise<Result> {
  return withBackend(target, backend => backend.write<Result>(...call))
}

export async function shellGet({ operands: [map, key], options, format, target }: ShellArguments): Promise<number> {
  const { value, version } = (await withBackend(target, backend => backend.get(map!, key!, options.has('local')))) ?? {}
  if (value === undefined) throw new ShellOutcome(`the map '${map}' has no key '${key}'`, NOT_FOUND_STATUS)
  await writeOutput(outputOfValue('get', { key, version }, value, format))
  return 0
}

export async function shellSet({
  operands: [map, key, text],
  options,
  format,
  target,
}: ShellArguments): Promise<number> {
  const ttlMs = durationOption(options, 'ttl', DELAY_SECONDS_MAX)
  if (ttlMs === 0) throw servicesFailure('--ttl must be at least 0.001; omit it for an entry that does not expire')
  await write(target, 'map.set', { map, key, ttlMs, value: await inputValue(text, format) })
  return 0
}

export async function shellDelete({ operands: [map, key], format, target }: ShellArguments): Promise<number> {
  const { existed } = await write<{ existed: boolean }>(target, 'map.delete', { map, key })
  if (format === 'json') await writeOutput(`${shellRecord('delete', { key, existed })}\n`)
  return 0
}

export async function shellPut({ operands: [queue, text], options, format, target }: ShellArguments): Promise<number> {
  const { id } = await write<{ id: number }>(target, 'queue.put', {
    queue,
    delayMs: durationOption(options, 'delay', DELAY_SECONDS_MAX),
    maxAttempts: integerOption(options, 'max-attempts', 1, ATTEMPTS_MAX),
    deduplicationId: options.get('deduplication-id'),
    value: await inputValue(text, format),
  })
  await writeOutput(`${format === 'json' ? shellRecord('put', { id }) : id}\n`)
  return 0
}

export function shellWatch({ operands: [map, prefix], options, format, target }: ShellArguments): Promise<number> {
  const afterRevision = integerOption(options, 'after-revision', 0, Number.MAX_SAFE_INTEGER)
  const lineOf = ({ key, value, revision, isResync }: ShellChange): string => {
    const event = value === undefined ? 'delete' : 'set'
    if (format === 'json') return shellRecord('watch', { event, key, revision, isResync: isResync || undefined }, value)
    return tabSeparated(value === undefined ? [event, key] : [event, key, unquotedValue(value)])
  }
  const entries = afterRevision === undefined && !options.has('no-entries')
  const request = { map: map!, prefix, afterRevision, entries, requireQuorum: options.has('require-quorum') }
  return withBackend(target, async backend => {
    for await (const change of backend.watch(request)) if (!(await writeOutput(`${lineOf(change)}\n`))) return 0
    throw servicesFailure('the coordination server has stopped the watch')
  })
}
