// Faults and readings for tests of slow nodes and readmission, on a cluster of watched-cluster.ts.

import assert from 'node:assert/strict'
import type { Fault, ScheduledFault } from '../../../src/sim/faults.js'
import { formatFailure } from '../../../src/sim/trace.js'
import { eventsOf, type Seen, type Setting, watchCluster } from './watched-cluster.js'

export const LONG = 1e6

/** Watches a cluster with votequorum and the daemon's defaults, and checks all its guarantees. */
export function watch(setting: Setting, faults: readonly (Fault | ScheduledFault)[], watchMs: number): Seen {
  // The token is held soon, because idle rotations only cost time.
  const totem = {
    repeatsEarly: true,
    parksToken: true,
    delaysReadmission: true,
    seqnoUnchangedConst: 4,
    ...setting.totem,
  }
  const seen = watchCluster({ quorum: {}, ...setting, totem }, faults, watchMs)
  assert.deepEqual(seen.result.violations, [], formatFailure(seen.result))
  return seen
}

export const hosts = (nodes: number): number[] => Array.from({ length: nodes }, (_, host) => host)
export const pause = (host: number, forMs = LONG): Fault => ({ kind: 'pause', host, forMs, inputFirst: true })
export const powerOff = (host: number, forMs = LONG): Fault => ({ kind: 'poweroff', host, forMs })
export const cut = (from: number, to: number, forMs = LONG): Fault => ({ kind: 'cut', from, to, forMs })
export const at = (atMs: number, fault: Fault): ScheduledFault => ({ atMs, fault })

export function repeat(fault: Fault, times: number, everyMs: number, fromMs = 0): ScheduledFault[] {
  return Array.from({ length: times }, (_, i) => at(fromMs + i * everyMs, fault))
}

/** The times at which node `observer` installed a ring that `nodeId` had joined or left. */
export function timesOf(seen: Seen, change: 'joined' | 'left', nodeId: number, observer = 1): number[] {
  return eventsOf(seen, 'membershipFormed').flatMap(ring =>
    ring.nodeId === observer && ring[change].includes(nodeId) ? Math.round(ring.ms) : [],
  )
}

export function assertBetween(ms: number | undefined, least: number, most: number): void {
  assert.ok(ms !== undefined && ms >= least && ms <= most, `${ms} is not from ${least} to ${most}`)
}
