// The writes of maps. In: the checked arguments of a call, from this process or from a client of the coordination
// server. Out: a command for the state machine, and the result of the call.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError } from '../../core/errors.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { clock } from '../common/clock.js'
import type { CommandSink } from '../common/store-access.js'
import { placeMark } from '../lifecycle/mark-writes.js'
import { submitUpgraded } from '../lifecycle/upgraded-command.js'
import type { Expected, MapWriteRequest, VersionCondition } from './commands.js'
import { changeCommand, clearCommand, incrementCommand, transactCommand } from './commands.js'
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
  /** 0 removes the expiry. If undefined, the entry keeps it where the feature level allows that. */
  readonly ttlMs?: number | 'keep' | undefined
  /** If undefined, the entry keeps its owner where the feature level allows that. */
  readonly ephemeral?: boolean | undefined
}

export const MAP_WRITES = {
  'map.mark': placeMark,

  async 'map.set'(sink: Sink, args: { readonly map: string } & CheckedWrite): Promise<void> {
    const write = requestOf(args)
    if (write.ttlMs === 'keep')
      await submitUpgraded(sink, 'mapTransactions', "ttlMs: 'keep'", transactCommand(args.map, [], [write]))
    else await sink.submit(replaceCommand(sink, args.map, write, 'any'))
  },

  async 'map.delete'(sink: Sink, { map, key }: AtKey): Promise<{ readonly existed: boolean }> {
    return { existed: (await sink.submit(replaceCommand(sink, map, requestOf({ key }), 'any'))).isDone }
  },

  async 'map.clear'(sink: Sink, { map }: { readonly map: string }): Promise<void> {
    await sink.submit(clearCommand(map))
  },

  async 'map.increment'(
    sink: Sink,
    { map, key, by = 1, ttlMs = 0 }: AtKey & { readonly by?: number; readonly ttlMs?: number | undefined },
  ): Promise<{ readonly count: number }> {
    const { isDone, count } = await submitUpgraded(
      sink,
      'mapTransactions',
      'increment',
      incrementCommand(map, key, by, ttlMs),
    )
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
    const { isDone, versions } = await submitUpgraded(sink, 'mapTransactions', 'transaction', command)
    return { succeeded: isDone, versions: Array.from(versions!, ([key, version]) => ({ key, version })) }
  },

  async 'map.swap'(
    sink: Sink,
    { map, key, version, value, ttlMs, ephemeral }: SwapArguments,
  ): Promise<{ readonly succeeded: boolean }> {
    const write: MapWriteRequest = { key, value, isEphemeral: ephemeral ?? 'keep', ttlMs: ttlMs ?? 'keep' }
    const { isDone } = await sink.submit(level => {
      if (hasRule(level, 'mapTransactions')) return transactCommand(map, [{ key, version }], [write])
      if (ttlMs === 'keep') throw sink.service.unsupported("ttlMs: 'keep'")
      return replaceCommand(sink, map, write, version)
    })
    return { succeeded: isDone }
  },
}

function requestOf({ key, value, ttlMs = 0, ephemeral = false }: CheckedWrite): MapWriteRequest {
  return { key, value, isEphemeral: ephemeral, ttlMs }
}

/** The command that all feature levels know. It keeps neither the expiry nor the owner. */
function replaceCommand(
  { service }: Sink,
  map: string,
  { key, value, isEphemeral, ttlMs }: MapWriteRequest,
  expected: Expected,
): Uint8Array {
  return changeCommand({
    map,
    key,
    value,
    expected,
    isEphemeral: isEphemeral === true,
    ttlMs: ttlMs === 'keep' ? 0 : ttlMs,
    clock: clock(service.timers),
  })
}
