// The commands get, set, delete, watch and put of corosync-services. In: parsed arguments. Out: calls of the
// coordination server, their results as text or JSON, and an exit status.

import { completeResult } from '../../library/coordination/common/call-protocol.js'
import { ConnectionLostError } from '../../library/core/errors.js'
import { durationOption, integerOption, ShellOutcome, servicesFailure } from './options.js'
import type { ShellArguments } from './shell-arguments.js'
import { ShellConnection } from './shell-connection.js'
import { inputValue, outputOfValue, writeOutput } from './shell-io.js'
import { shellRecord, tabSeparated, unquotedValue } from './shell-values.js'

/** The exit status if there is no such entry, or no job. */
export const NOT_FOUND_STATUS = 2
/** The longest expiry of an entry, and the longest delay of a job, is ten years. */
const DELAY_SECONDS_MAX = 3650 * 86_400
const ATTEMPTS_MAX = 2 ** 31 - 1

interface Change {
  readonly key: string
  readonly value?: Uint8Array
  readonly revision?: number
  readonly isResync?: boolean
}

interface WatchStart {
  readonly handle: number
  readonly entries?: readonly Change[]
}

function write<Result>(call: string, args: object): Promise<Result> {
  return ShellConnection.use(connection =>
    connection.request<Result>(call, args).catch(error => {
      if (!(error instanceof ConnectionLostError)) throw error
      throw servicesFailure(`${error.message}; the write may or may not have been applied`)
    }),
  )
}

export async function shellGet({ operands: [map, key], options, format }: ShellArguments): Promise<number> {
  const { value, version } = await ShellConnection.use(connection =>
    connection.request<{ value?: Uint8Array; version?: number }>('map.get', { map, key, local: options.has('local') }),
  )
  if (value === undefined) throw new ShellOutcome(`the map '${map}' has no key '${key}'`, NOT_FOUND_STATUS)
  await writeOutput(outputOfValue('get', { key, version }, value, format))
  return 0
}

export async function shellSet({ operands: [map, key, text], options, format }: ShellArguments): Promise<number> {
  const ttlMs = durationOption(options, 'ttl', DELAY_SECONDS_MAX)
  if (ttlMs === 0) throw servicesFailure('--ttl must be at least 0.001; omit it for an entry that does not expire')
  await write('map.set', { map, key, ttlMs, value: await inputValue(text, format) })
  return 0
}

export async function shellDelete({ operands: [map, key], format }: ShellArguments): Promise<number> {
  const { existed } = await write<{ existed: boolean }>('map.delete', { map, key })
  if (format === 'json') await writeOutput(`${shellRecord('delete', { key, existed })}\n`)
  return 0
}

export async function shellPut({ operands: [queue, text], options, format }: ShellArguments): Promise<number> {
  const { id } = await write<{ id: number }>('queue.put', {
    queue,
    delayMs: durationOption(options, 'delay', DELAY_SECONDS_MAX),
    maxAttempts: integerOption(options, 'max-attempts', 1, ATTEMPTS_MAX),
    deduplicationId: options.get('deduplication-id'),
    value: await inputValue(text, format),
  })
  await writeOutput(`${format === 'json' ? shellRecord('put', { id }) : id}\n`)
  return 0
}

export function shellWatch({ operands: [map, prefix], options, format }: ShellArguments): Promise<number> {
  const afterRevision = integerOption(options, 'after-revision', 0, Number.MAX_SAFE_INTEGER)
  const lineOf = ({ key, value, revision, isResync }: Change): string => {
    const event = value === undefined ? 'delete' : 'set'
    if (format === 'json') return shellRecord('watch', { event, key, revision, isResync: isResync || undefined }, value)
    return tabSeparated(value === undefined ? [event, key] : [event, key, unquotedValue(value)])
  }
  return ShellConnection.use(async connection => {
    const args = {
      map,
      prefix,
      afterRevision,
      entries: afterRevision === undefined,
      requireQuorum: options.has('require-quorum'),
    }
    const start = await connection.request<WatchStart>('map.watch', args)
    const { handle, entries = [] } = await completeResult(connection, start)
    let batch: { events: readonly Change[]; done?: boolean } = { events: entries }
    for (;;) {
      for (const change of batch.events) if (!(await writeOutput(`${lineOf(change)}\n`))) return 0
      if (batch.done) throw servicesFailure('the coordination server has stopped the watch')
      const next = connection.call<typeof batch>('next', { handle })
      batch = await (args.requireQuorum ? connection.unlessFrozen(next) : next)
    }
  })
}
