// Runs the same faults with the default extensions on and off. In: a cluster and its faults. Out: the members and the
// time with quorum that the extensions have cost. `bench/compare.ts` asks the same question of the real C daemon.

import type { Day } from './everyday-faults.js'
import { hosts, watch } from './sick-cluster.js'
import { eventsOf, type Seen, type Setting } from './watched-cluster.js'

/** Timeouts depend on when the last token and ping were sent, so the run without extensions gets this many phases. */
const PHASES = 8
/** The span of those phases, and the margin for times, in token timeouts. It is just over one ping interval. */
const MARGIN = 0.3
const ON = { forwardsBulk: true, windowOffer: 300 }

export interface Cost {
  /** `restarts`: the node has waited after repeated restarts, as designed. */
  readonly kind: 'member' | 'quorum' | 'time' | 'restarts'
  readonly text: string
}

export function runOn({ setting, faults, watchMs }: Day): Seen {
  return watch(
    { libknet: setting.passive ?? [], ...setting, isBrief: true, totem: { ...ON, ...setting.totem } },
    faults,
    watchMs,
  )
}

export function runOff({ setting, faults, watchMs, tokenTimeoutMs }: Day, phase = 0): Seen {
  const shiftMs = (phase * MARGIN * tokenTimeoutMs) / PHASES
  const shifted = faults.map(({ atMs, fault }) => ({ atMs: atMs + shiftMs, fault }))
  return watch(
    { ...setting, libknet: hosts(setting.nodes), isBrief: true, passive: hosts(setting.nodes) },
    shifted,
    watchMs + shiftMs,
  )
}

/** Returns the costs that no phase of the run without extensions has, and whether a later phase explained any. */
export function compareDefaults(day: Day): { costs: Cost[]; isRace: boolean; findCause(): string } {
  const on = runOn(day)
  const off: Seen[] = []
  while (off.length < PHASES && costsOf(day, on, off).length > 0) off.push(runOff(day, off.length))
  const costs = costsOf(day, on, off)
  return { costs, isRace: off.length > 1 && costs.length === 0, findCause: () => causeOf(day, off) }
}

/** Names the first extension without which the costs vanish. */
function causeOf(day: Day, off: readonly Seen[]): string {
  const { setting } = day
  const without: Record<string, Partial<Setting>> = {
    readmission: { totem: { ...setting.totem, delaysReadmission: false } },
    'death notices': { totem: { ...setting.totem, usesDeathNotices: false } },
    'quick pings': { libknet: hosts(setting.nodes) },
    'token parking': { totem: { ...setting.totem, parksToken: false } },
    'early repeats': { totem: { ...setting.totem, repeatsEarly: false } },
  }
  const isCause = (name: string): boolean =>
    costsOf(day, runOn({ ...day, setting: { ...setting, ...without[name] } }), off).length === 0
  return Object.keys(without).find(isCause) ?? 'no single extension'
}

function costsOf({ setting, faults, tokenTimeoutMs }: Day, on: Seen, off: readonly Seen[]): Cost[] {
  return hosts(setting.nodes).flatMap((host): Cost[] => {
    const node = host + 1
    const runsThroughout = !faults.some(({ fault }) => 'host' in fault && fault.host === host && fault.kind !== 'pause')
    const isKept = off.every(({ removed, lostQuorum }) => !removed.has(node) && !lostQuorum.includes(node))
    if (runsThroughout && on.removed.has(node) && isKept) return [{ kind: 'member', text: `node ${node} is removed` }]
    const onMs = on.noQuorumMs.get(node) ?? 0
    const offMs = Math.max(0, ...off.map(({ noQuorumMs }) => noQuorumMs.get(node) ?? 0))
    const text = `node ${node} has no quorum for ${Math.ceil(onMs)} ms instead of ${Math.ceil(offMs)}`
    if (offMs === 0 && onMs > 0) return [{ kind: 'quorum', text }]
    const hasWaited = eventsOf(on, 'readmissionDelayed').some(({ nodeId, failures }) => nodeId === node && failures > 1)
    const kind = hasWaited && !runsThroughout ? 'restarts' : 'time'
    return onMs > offMs + MARGIN * tokenTimeoutMs ? [{ kind, text }] : []
  })
}
