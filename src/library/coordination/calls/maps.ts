// The calls of maps (spec: coordination-calls 4), on the map service of the coordination server.

import type { CallMessage } from '../../calls/messages.js'
import type { CallSession, CallTable, RunningCall } from '../../calls/session.js'
import { checkBoolean, checkWhole } from '../../core/arguments.js'
import { ClosedError } from '../../core/errors.js'
import { unchecked } from '../../core/options.js'
import { checkName } from '../../core/values.js'
import { mapServiceOf } from '../maps/api.js'
import { transactCommand } from '../maps/commands.js'
import {
  checkedTransaction,
  ENTRY_CHECKS,
  type EntryOptions,
  INCREMENT_CHECKS,
  type IncrementOptions,
  type MapTransaction,
  type MapWatchOptions,
  PAGE_CHECKS,
  type PageOptions,
  READ_CHECKS,
  type ReadOptions,
  WATCH_CHECKS,
} from '../maps/options.js'
import { findMapEntry, hasMapEntry, readPage } from '../maps/reads.js'
import { entriesBefore, type KeyedValue, watchStartOf, withPrefix } from '../maps/watchers.js'
import type { ServedClients } from '../replica/served-clients.js'
import { CALL_VALUES, type CallValue, checkCallValue, defineCall } from './define.js'
import { longResult } from './long-results.js'
import { ConnectionShare } from './share.js'
import { CallStream } from './streams.js'

interface InMap {
  readonly map: string
}

interface AtKey extends InMap {
  readonly key: string
}

interface WatchArguments extends InMap, MapWatchOptions {
  readonly prefix?: string
  readonly entries?: boolean
  readonly progress?: boolean
}

const UNPACED_BYTES_MAX = 8192
const MAP = { map: checkName }
const KEY = { ...MAP, key: checkName }

/** A connection as the owner of ephemeral entries. */
class EntryOwner {
  readonly #clients: ServedClients
  readonly #connection: number
  readonly #writes = new Set<Promise<unknown>>()

  constructor({ cluster, connection }: CallSession) {
    this.#clients = mapServiceOf(cluster).replica.clients
    this.#connection = connection
    this.#clients.thin.set(connection, this.#clients.thin.get(connection))
  }

  track<Result>(write: Promise<Result>): Promise<Result> {
    this.#writes.add(write)
    return write.finally(() => this.#writes.delete(write))
  }

  async close(): Promise<void> {
    // A write that followed the release would leave an entry that is never deleted.
    await Promise.allSettled(this.#writes)
    this.#clients.release(this.#connection)
  }
}

function write<Result>(
  session: CallSession,
  isEphemeral: boolean,
  submit: (connection?: number) => Promise<Result>,
): Promise<Result> {
  if (!isEphemeral) return submit()
  return session.state('entry owner', () => new EntryOwner(session)).track(submit(session.connection))
}

/** Paces the reads of large values, so that concurrent ones do not all copy them into replies at once. */
export function turnForValue(session: CallSession, map: string, key: string): Promise<void> | undefined {
  const bytes = mapServiceOf(session.cluster).replica.machine.find(map, key)?.value.length ?? 0
  return bytes > UNPACED_BYTES_MAX ? ConnectionShare.of(session).turn() : undefined
}

export function entriesResult(session: CallSession, entries: readonly KeyedValue[]): CallMessage {
  return longResult(session, { entries }, ({ key, value, version }) => ({ key, value, version }))
}

async function watch(args: WatchArguments, { session, signal }: RunningCall): Promise<CallMessage> {
  const { map, prefix = '', afterRevision, requireQuorum = false, entries = true, progress } = args
  const maps = mapServiceOf(session.cluster)
  const table = await maps.settled(
    table => (entries ? withPrefix(table, map, prefix) : []),
    false,
    ConnectionShare.of(session).turn,
  )
  signal.throwIfAborted()
  if (maps.replica.driver === undefined || table !== maps.replica.machine) throw new ClosedError('the service of maps')
  if (afterRevision !== undefined) maps.checkLevel('watch with afterRevision')
  const passed = progress ? (revision: number): void => stream.progress(revision) : undefined
  const request = { map, prefix, afterRevision, requireQuorum, format: CALL_VALUES, passed }
  const { revision, changes } = watchStartOf(table, request)
  const stream: CallStream = maps.watchers.add(request, changes, CallStream.creator(session)).stream
  const handle = session.add(stream)
  if (requireQuorum) maps.monitorQuorum()
  if (afterRevision !== undefined) passed?.(table.revisionOf(map))
  try {
    return { handle, revision, ...(entries && entriesResult(session, entriesBefore(table, request, changes))) }
  } catch (error) {
    session.remove(handle).close()
    throw error
  }
}

export const MAP_CALLS: CallTable = {
  ...defineCall<AtKey & ReadOptions>('map.get', {
    required: KEY,
    optional: READ_CHECKS,
    run: ({ map, key, local = false }, { session }) =>
      findMapEntry(mapServiceOf(session.cluster), map, key, local, () => turnForValue(session, map, key)),
  }),
  ...defineCall<AtKey & ReadOptions>('map.has', {
    required: KEY,
    optional: READ_CHECKS,
    async run({ map, key, local = false }, { session }) {
      return { exists: await hasMapEntry(mapServiceOf(session.cluster), map, key, local) }
    },
  }),
  ...defineCall<InMap & PageOptions>('map.entries', {
    required: MAP,
    optional: { ...READ_CHECKS, prefix: checkName },
    async run({ map, prefix, local }, { session }) {
      const { turn } = ConnectionShare.of(session)
      return entriesResult(session, await mapServiceOf(session.cluster).entries(map, prefix, local, turn))
    },
  }),
  ...defineCall<InMap & PageOptions>('map.page', {
    required: MAP,
    optional: PAGE_CHECKS,
    async run(args, { session }) {
      const { turn } = ConnectionShare.of(session)
      const { entries, next } = await readPage(mapServiceOf(session.cluster), args.map, args, turn)
      return { ...entriesResult(session, entries), next }
    },
  }),
  ...defineCall<AtKey & EntryOptions & { readonly value: CallValue }>('map.set', {
    required: { ...KEY, value: checkCallValue },
    optional: ENTRY_CHECKS,
    async run(args, { session }) {
      const { map, key, value, ephemeral = false } = args
      const maps = mapServiceOf(session.cluster)
      await write(session, ephemeral, owner => maps.set(map, key, CALL_VALUES.encode(value), args, owner))
    },
  }),
  ...defineCall<AtKey>('map.delete', {
    required: KEY,
    async run({ map, key }, { session }) {
      return { existed: await mapServiceOf(session.cluster).change(map, key, undefined, 'any') }
    },
  }),
  ...defineCall<InMap>('map.clear', {
    required: MAP,
    run: ({ map }, { session }) => mapServiceOf(session.cluster).clear(map),
  }),
  ...defineCall<AtKey & IncrementOptions & { readonly by?: number }>('map.increment', {
    required: KEY,
    optional: {
      ...INCREMENT_CHECKS,
      by: (name, by) => checkWhole(name, by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
    },
    async run({ map, key, by = 1, ttlMs }, { session }) {
      return { count: await mapServiceOf(session.cluster).increment(map, key, by, ttlMs) }
    },
  }),
  ...defineCall<InMap & MapTransaction<CallValue>>('map.transaction', {
    required: MAP,
    optional: { conditions: unchecked, writes: unchecked },
    async run({ map, ...transaction }, { session }) {
      const { conditions, writes } = checkedTransaction(transaction, CALL_VALUES)
      const command = transactCommand(map, conditions, writes)
      const maps = mapServiceOf(session.cluster)
      const isEphemeral = writes.some(each => each.isEphemeral)
      const { isDone, versions } = await write(session, isEphemeral, owner =>
        maps.submitTimed('transaction', command, owner),
      )
      return { succeeded: isDone, versions: Array.from(versions!, ([key, version]) => ({ key, version })) }
    },
  }),
  ...defineCall<WatchArguments>('map.watch', {
    required: MAP,
    optional: {
      prefix: checkName,
      afterRevision: WATCH_CHECKS.afterRevision,
      requireQuorum: checkBoolean,
      entries: checkBoolean,
      progress: checkBoolean,
    },
    run: watch,
  }),
}
