// The state machine of the maps with its watches, without a cluster. The test sets the service time.

import { JSON_VALUES } from '../../../src/connection/core/validation/values.js'
import type { Owner } from '../../../src/coordination/claims/tickets.js'
import {
  changeCommand,
  incrementCommand,
  type MapChangeRequest,
  type MapWriteRequest,
  transactCommand,
} from '../../../src/coordination/maps/commands.js'
import { type MapAnswer, MapTable, type SharedEntry } from '../../../src/coordination/maps/state.js'
import { type MapTracking, MapWatchers } from '../../../src/coordination/maps/watchers.js'
import { hasRule, V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'

export const MAPS_START = 1_800_000_000_000_000

export function ownerOn(nodeId: number): Owner {
  return { nodeId, pid: 7 }
}

export function writeOf(key: string, value: unknown, more: Partial<MapWriteRequest> = {}): MapWriteRequest {
  return {
    key,
    value: value === undefined ? undefined : JSON_VALUES.encode(value),
    isEphemeral: false,
    ttlMs: 0,
    ...more,
  }
}

export class TimedMaps {
  readonly watchers = new MapWatchers()
  readonly table: MapTable
  time = MAPS_START
  #level: number

  constructor(level = V0_1_LEVEL, historyChanges?: number) {
    this.table = new MapTable(() => {}, { observer: this.watchers, ...(historyChanges && { historyChanges }) })
    this.#level = level
    this.table.featureLevelChanged(level)
  }

  upgrade(): void {
    this.#level = V0_1_LEVEL
    this.table.featureLevelChanged(V0_1_LEVEL)
  }

  pass(ms: number): void {
    this.time += ms * 1000
  }

  apply(command: Uint8Array, node = 1): MapAnswer {
    if (hasRule(this.#level, 'serviceTime')) this.table.advance(this.time)
    return this.table.apply(command, ownerOn(node))
  }

  /** Undefined deletes the entry. */
  set(key: string, value: unknown, more: Partial<MapChangeRequest> = {}, node = 1): MapAnswer {
    const request = { ...writeOf(key, value), map: 'm', expected: 'any', isEphemeral: false, ttlMs: 0 } as const
    return this.apply(changeCommand({ ...request, clock: this.time, ...more }), node)
  }

  transact(versions: Record<string, number>, writes: readonly MapWriteRequest[], node = 1): MapAnswer {
    const conditions = Object.entries(versions).map(([key, version]) => ({ key, version }))
    return this.apply(transactCommand('m', conditions, writes), node)
  }

  increment(key: string, by = 1, ttlMs = 0): MapAnswer {
    return this.apply(incrementCommand('m', key, by, ttlMs))
  }

  entry(key: string): SharedEntry {
    return this.table.find('m', key)!
  }

  get content(): Record<string, unknown> {
    return Object.fromEntries(
      Array.from(this.table.entries('m').values(), ({ key, value }) => [key, JSON_VALUES.decode(value)]),
    )
  }

  /** A state transfer. */
  copyFrom(other: TimedMaps): this {
    this.table.restore(other.table.snapshot())
    this.time = other.time
    return this
  }

  watch(afterRevision?: number, prefix = ''): MapTracking<unknown> {
    return this.watchers.open(this.table, { map: 'm', prefix, afterRevision, format: JSON_VALUES }).watch
  }
}
