// The writes of maps. In: the checked arguments of a call, from this process or from a client of the coordination
// server. Out: a command for the state machine, and the result of the call.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { placeMark } from '../fencing/mark-writes.js'
import type { CommandSink } from '../service/store-access.js'
import { clock } from '../time/clock.js'
import type { MapWriteRequest, VersionCondition } from './commands.js'
import { changeCommand, clearCommand, clearPrefixCommand, incrementCommand, transactCommand } from './commands.js'
import type { CheckedTransaction, CheckedWrite } from './options.js'
import type { MapAnswer } from './state.js'

type Sink = CommandSink<MapAnswer>

interface AtKey {
  readonly map: string
  readonly key: string
}

export interface SwapArguments extends AtKey {
  /** The version that the entry must have; 0 if it must be absent. */
  readonly version: number
  /** Undefined deletes the entry. */
  readonly value?: Uint8Array | undefined
  /** 0 removes the expiry. If undefined, the entry keeps it. */
  readonly ttlMs?: number | 'keep' | undefined
  /** If undefined, the entry keeps its owner. */
  readonly ephemeral?: boolean | undefined
}

export const MAP_WRITES = {
  'map.mark': placeMark,

  async 'map.set'(sink: Sink, args: { readonly map: string } & CheckedWrite): Promise<void> {
    const write = requestOf(args)
    await sink.submit(
      write.ttlMs === 'keep' ? transactCommand(args.map, [], [write]) : replaceCommand(sink, args.map, write),
    )
  },

  async 'map.delete'(sink: Sink, { map, key }: AtKey): Promise<{ readonly existed: boolean }> {
    return { existed: (await sink.submit(replaceCommand(sink, map, requestOf({ key })))).isDone }
  },

  async 'map.clear'(sink: Sink, { map }: { readonly map: string }): Promise<void> {
    await sink.submit(clearCommand(map))
  },

  async 'map.clearPrefix'(
    sink: Sink,
    { map, prefix }: { readonly map: string; readonly prefix: string },
  ): Promise<void> {
    await sink.submit(clearPrefixCommand(map, prefix))
  },

  async 'map.increment'(
    sink: Sink,
    { map, key, by = 1, ttlMs = 0 }: AtKey & { readonly by?: number; readonly ttlMs?: number | undefined },
  ): Promise<{ readonly count: number }> {
    const { isDone, count } = await sink.submit(incrementCommand(map, key, by, ttlMs))
    if (isDone) return { count: count! }
    const reason = count === undefined ? 'its value is not a safe integer' : `${count} + ${by} is not a safe integer`
    const error = new ClusterError(
      CsError.INVALID_PARAM,
      `the entry '${key}' of the map '${map}' cannot be incremented: ${reason}`,
    )
    error.applied = 'no'
    throw error
  },

  async 'map.transaction'(
    sink: Sink,
    { map, conditions, writes }: { readonly map: string } & CheckedTransaction,
  ): Promise<{ readonly succeeded: boolean; readonly versions: readonly VersionCondition[] }> {
    const command = transactCommand(map, conditions, writes.map(requestOf))
    const { isDone, versions } = await sink.submit(command)
    return { succeeded: isDone, versions: Array.from(versions!, ([key, version]) => ({ key, version })) }
  },

  async 'map.swap'(
    sink: Sink,
    { map, key, version, value, ttlMs, ephemeral }: SwapArguments,
  ): Promise<{ readonly succeeded: boolean }> {
    const write: MapWriteRequest = { key, value, isEphemeral: ephemeral ?? 'keep', ttlMs: ttlMs ?? 'keep' }
    const { isDone } = await sink.submit(transactCommand(map, [{ key, version }], [write]))
    return { succeeded: isDone }
  },
}

function requestOf({ key, value, ttlMs = 0, ephemeral = false }: CheckedWrite): MapWriteRequest {
  return { key, value, isEphemeral: ephemeral, ttlMs }
}

/** The command of a plain write. It keeps neither the expiry nor the owner. */
function replaceCommand(
  { service }: Sink,
  map: string,
  { key, value, isEphemeral, ttlMs }: MapWriteRequest,
): Uint8Array {
  return changeCommand({
    map,
    key,
    value,
    expected: 'any',
    isEphemeral: isEphemeral === true,
    ttlMs: ttlMs === 'keep' ? 0 : ttlMs,
    clock: clock(service.timers),
  })
}
