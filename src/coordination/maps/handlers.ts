// The calls of maps (spec: coordination-calls 4), on the map service of the coordination server.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { GATED_BYTES_MIN } from '../../connection/call-protocol/request-gate.js'
import type { CallSession, CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { ClosedError } from '../../connection/core/errors.js'
import { ArgumentError, checkBoolean, checkWhole } from '../../connection/core/validation/arguments.js'
import { unchecked } from '../../connection/core/validation/options.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime } from '../../connection/core/validation/wait-options.js'
import { CALL_VALUES, type CallValue, checkCallBytes, checkCallValue, defineCall } from '../calls/define.js'
import { longResult, sizeOfItem } from '../calls/long-results.js'
import { ConnectionShare } from '../calls/share.js'
import { CallStream } from '../calls/streams.js'
import { WatchProgress } from '../calls/watch-progress.js'
import { sinkOf } from '../calls/writes.js'
import { MARK_CHECKS, type Marked, markCall } from '../fencing/handlers.js'
import { withMark } from '../fencing/mark-writes.js'
import type { CommandSink } from '../service/store-access.js'
import { CREDENTIALS_MAP } from './commands.js'
import type { LocalMapStore } from './local.js'
import {
  checkClearedPrefix,
  checkedTransaction,
  checkRevision,
  ENTRY_CHECKS,
  type EntryOptions,
  finiteTtlOf,
  INCREMENT_CHECKS,
  type IncrementOptions,
  type MapTransaction,
  type MapWatchOptions,
  PAGE_CHECKS,
  type PageOptions,
  READ_CHECKS,
  type ReadOptions,
  WATCH_CHECKS,
} from './options.js'
import { mapsOf } from './replica.js'
import type { MapAnswer, MapTable } from './state.js'
import { type KeyedValue, RevisionUnavailableError, visitEntriesBefore, watchStartOf } from './watchers.js'
import type { SwapArguments } from './writes.js'
import { MAP_WRITES } from './writes.js'

interface InMap {
  readonly map: string
}

interface AtKey extends InMap {
  readonly key: string
}

interface WatchArguments extends InMap, MapWatchOptions {
  readonly prefix?: string
  readonly progress?: boolean
}

interface OpenedWatch {
  readonly handle: number
  readonly revision: number
  readonly listed?: readonly KeyedValue[]
  /** The changes from the history, which the listed entries may refer to. */
  readonly copiedBytes?: number
}

const UNPACED_BYTES_MAX = 8192
const MAP = { map: checkName }
const KEY = { ...MAP, key: checkName }

function read<Value>({ cluster }: CallSession, action: (store: LocalMapStore) => Promise<Value>): Promise<Value> {
  return mapsOf(cluster).replica.serve(action)
}

function sink(call: RunningCall, { map, mark }: InMap & Marked, isEphemeral?: boolean): CommandSink<MapAnswer> {
  const { replica } = mapsOf(call.session.cluster)
  if (map !== CREDENTIALS_MAP) return withMark(sinkOf(call, replica, isEphemeral), mark)
  return {
    service: replica,
    async submit(command) {
      await call.session.authorize('credentials')
      return withMark(sinkOf<MapAnswer>(call, replica, isEphemeral), mark).submit(command)
    },
  }
}

/** Paces the reads of large values, so that concurrent ones do not all copy them into replies at once. */
export function turnForValue(session: CallSession, map: string, key: string): Promise<void> | undefined {
  const bytes = mapsOf(session.cluster).replica.machine.store.find(map, key)?.value.length ?? 0
  return bytes > UNPACED_BYTES_MAX ? ConnectionShare.of(session).turn(bytes >= GATED_BYTES_MIN) : undefined
}

export function entriesResult(
  session: CallSession,
  entries: readonly KeyedValue[],
  copiedBytes = 0,
): Promise<CallMessage> {
  return longResult(session, { entries }, ({ key, value, version }) => ({ key, value, version }), { copiedBytes })
}

async function watch(args: WatchArguments, call: RunningCall): Promise<CallMessage> {
  const { map, prefix = '', afterRevision, entries = true } = args
  const { session } = call
  const share = ConnectionShare.of(session)
  const table = await read(session, store =>
    store.settled(
      (table, now) => (entries ? table.store.overdue(map, prefix, now) : []),
      false,
      () => share.turn(false),
    ),
  )
  // The changes since an earlier revision are copied from the history. A few wait for no slow reader.
  const areCopies = afterRevision !== undefined && table.changeBytesAfter(map, afterRevision, prefix) >= GATED_BYTES_MIN
  const opening = (areCopies ? share.copyTurn : share.scanTurn).run(() => openWatch(args, call, table))
  const { handle, revision, listed, copiedBytes } = await share.holdTurns(opening)
  try {
    return { handle, revision, ...(listed && (await entriesResult(session, listed, copiedBytes))) }
  } catch (error) {
    session.remove(handle).close()
    throw error
  }
}

async function openWatch(
  { map, prefix = '', afterRevision, requireQuorum = false, entries = true, progress }: WatchArguments,
  { session, signal }: RunningCall,
  table: MapTable,
): Promise<OpenedWatch> {
  const { replica, service } = mapsOf(session.cluster)
  signal.throwIfAborted()
  if (replica.driver === undefined || table !== replica.machine) throw new ClosedError('the service of maps')
  const request = { map, prefix, afterRevision, requireQuorum, format: CALL_VALUES }
  const { revision, changes } = watchStartOf(table, request)
  const copiedBytes = changes.reduce(
    (sum, { key, before, after }) => sum + sizeOfItem({ key, ...after }) + (before?.value.length ?? 0),
    0,
  )
  // With little memory, the stream would overflow at once, and the client would resume it for ever.
  if (copiedBytes > ConnectionShare.of(session).unreadBytesMax) throw new RevisionUnavailableError(map, revision)
  const watcher = service.watchers.add(request, changes, CallStream.creator(session, prefix))
  const handle = session.add(watcher.stream)
  // Otherwise watches that resume together would push each other out before any is read.
  ConnectionShare.of(session).lists.wrote(watcher.stream, watcher.stream.writableLength)
  if (requireQuorum) service.monitorQuorum()
  if (progress)
    WatchProgress.of(session.cluster).add(watcher, afterRevision === undefined ? revision : table.revisionOf(map))
  try {
    if (!entries) return { handle, revision }
    const listed: KeyedValue[] = []
    await visitEntriesBefore(table, request, changes, entry => listed.push(entry))
    signal.throwIfAborted()
    return { handle, revision, listed, copiedBytes }
  } catch (error) {
    session.remove(handle).close()
    throw error
  }
}

export const MAP_CALLS: CallTable = {
  ...markCall('map.mark', 'maps'),
  ...defineCall<AtKey & ReadOptions>('map.get', {
    required: KEY,
    optional: READ_CHECKS,
    run: ({ map, key, local = false }, { session }) =>
      read(session, store => store.get(map, key, local, () => turnForValue(session, map, key))),
  }),
  ...defineCall<AtKey & ReadOptions>('map.has', {
    required: KEY,
    optional: READ_CHECKS,
    async run({ map, key, local = false }, { session }) {
      return { exists: await read(session, store => store.has(map, key, local)) }
    },
  }),
  ...defineCall<InMap & PageOptions>('map.size', {
    required: MAP,
    optional: { ...READ_CHECKS, prefix: checkName },
    async run({ map, prefix = '', local = false }, { session }) {
      const { scanTurn } = ConnectionShare.of(session)
      return { count: await read(session, store => store.size(map, prefix, local, scanTurn)) }
    },
  }),
  ...defineCall<InMap & PageOptions>('map.entries', {
    required: MAP,
    optional: { ...READ_CHECKS, prefix: checkName },
    async run({ map, prefix = '', local = false }, { session }) {
      const { scanTurn } = ConnectionShare.of(session)
      return entriesResult(session, await read(session, store => store.entries(map, prefix, local, scanTurn)))
    },
  }),
  ...defineCall<InMap & PageOptions>('map.page', {
    required: MAP,
    optional: PAGE_CHECKS,
    async run(args, { session }) {
      const { scanTurn } = ConnectionShare.of(session)
      const { entries, next } = await read(session, store => store.page(args.map, args, scanTurn))
      return { ...(await entriesResult(session, entries)), next }
    },
  }),
  ...defineCall<AtKey & EntryOptions & { readonly value: CallValue } & Marked>('map.set', {
    required: { ...KEY, value: checkCallValue },
    optional: { ...ENTRY_CHECKS, ...MARK_CHECKS },
    run: ({ map, key, value, ttlMs, ephemeral, mark }, call) =>
      MAP_WRITES['map.set'](sink(call, { map, mark }, ephemeral), {
        map,
        key,
        value: CALL_VALUES.encode(value),
        ttlMs: finiteTtlOf(ttlMs),
        ephemeral,
      }),
  }),
  ...defineCall<SwapArguments & Marked>('map.swap', {
    required: { ...KEY, version: checkRevision },
    optional: {
      ...MARK_CHECKS,
      value: checkCallBytes,
      ephemeral: checkBoolean,
      ttlMs: (name, time) => time === 0 || time === 'keep' || checkTime(name, time),
    },
    run: (args, call) => MAP_WRITES['map.swap'](sink(call, args, args.ephemeral), args),
  }),
  ...defineCall<AtKey & Marked>('map.delete', {
    required: KEY,
    optional: MARK_CHECKS,
    run: (args, call) => MAP_WRITES['map.delete'](sink(call, args), args),
  }),
  ...defineCall<InMap & { readonly prefix?: unknown } & Marked>('map.clear', {
    required: MAP,
    optional: { ...MARK_CHECKS, prefix: unchecked },
    run(args, call) {
      // Even if it is null, which otherwise counts as absent.
      if ('prefix' in args) throw new ArgumentError('map.clear deletes all entries; for a prefix, call map.clearPrefix')
      return MAP_WRITES['map.clear'](sink(call, args), args)
    },
  }),
  // Not an option of `map.clear`: an absent argument must not delete more.
  ...defineCall<InMap & { readonly prefix: string } & Marked>('map.clearPrefix', {
    required: { ...MAP, prefix: checkClearedPrefix },
    optional: MARK_CHECKS,
    run: (args, call) => MAP_WRITES['map.clearPrefix'](sink(call, args), args),
  }),
  ...defineCall<AtKey & IncrementOptions & { readonly by?: number } & Marked>('map.increment', {
    required: KEY,
    optional: {
      ...INCREMENT_CHECKS,
      ...MARK_CHECKS,
      by: (name, by) => checkWhole(name, by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
    },
    run: (args, call) => MAP_WRITES['map.increment'](sink(call, args), { ...args, ttlMs: finiteTtlOf(args.ttlMs) }),
  }),
  ...defineCall<InMap & MapTransaction<CallValue> & Marked>('map.transaction', {
    required: MAP,
    optional: { conditions: unchecked, writes: unchecked, ...MARK_CHECKS },
    run({ map, mark, ...transaction }, call) {
      const { conditions, writes } = checkedTransaction(transaction, CALL_VALUES)
      const isEphemeral = writes.some(({ ephemeral }) => ephemeral)
      return MAP_WRITES['map.transaction'](sink(call, { map, mark }, isEphemeral), { map, conditions, writes })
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
