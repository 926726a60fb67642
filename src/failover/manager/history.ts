// Records the history of a model's entities for explanations: since when each has been in its state, and the latest
// events. In: the context after an event, and the command's timestamp. Out: facts and events in the replicated state.
// No decision depends on them.

import type { ManagerContext } from './context.js'
import { derived } from './derived.js'
import { claimedNode, fenceCause, isLost, lostTimer } from './fencing.js'
import type { AmfCommand } from './manager.js'
import { type Catalog, type CatalogInstance, nodeDnOf } from './model/catalog.js'
import type { AmfEvent, AmfEventKind, AmfOwner, PartState } from './state.js'

const EVENTS_MAX = 200

/** The states, by entity kind, whose entry is recorded as an event. Other states are transient. */
const TOLD: Readonly<Record<string, AmfEventKind>> = {
  'node present': 'joined',
  'node lost': 'lost',
  'node unconfirmed': 'unconfirmed',
  'node disabled': 'given_up',
  'node absent': 'stopped',
  'unit enabled': 'repaired',
  'unit disabled': 'failed_over',
  'component instantiated': 'instantiated',
  'component uninstantiated': 'terminated',
  'component instantiation_failed': 'instantiation_failed',
  'component termination_failed': 'termination_failed',
  'instance interrupted': 'interrupted',
  'assignment active': 'active',
  'assignment standby': 'standby',
  'admin locked': 'locked',
}

type ThingKind = 'node' | 'unit' | 'component' | 'instance' | 'assignment' | 'admin'

type AmfCause = Omit<AmfEvent, 'number' | 'at'>

/** Returns the history key for the assignment of a service instance to a unit. */
export function assignmentKey(unitDn: string, instanceDn: string): string {
  return `${unitDn} ${instanceDn}`
}

export function adminKey(dn: string): string {
  return `admin ${dn}`
}

const adminKeysOf = derived(({ lockable }: Catalog) => Array.from(lockable, dn => ({ dn, key: adminKey(dn) })))
const assignmentKeyOf = derived(({ unit, instance }: PartState) => assignmentKey(unit, instance))

/** The events to record if the command succeeds. Call this before applying the command. */
export function causesOf(context: ManagerContext, command: AmfCommand, { nodeId }: AmfOwner): readonly AmfCause[] {
  if (command.do === 'join' && context.has('cleanupRetries')) {
    const known = (command.failed ?? []).filter(({ component }) => context.catalog.components.has(component))
    return known.map(({ component, reason }) => ({ what: 'refused', name: component, reason }))
  }
  if (command.do === 'try-programs')
    return command.units.map(name => ({ what: 'administered', name, reason: 'trial of changed programs on' }))
  if (command.do === 'confirm-down') return [{ what: 'administered', name: nodeDnOf(command.node), reason: command.do }]
  if (command.do !== 'fenced') return [causeOf(context, command) ?? []].flat()
  const name = claimedNode(context, command.number)
  if (name === undefined) return []
  if (command.isDone)
    return [{ what: 'fenced', name, reason: `by node id ${nodeId}, because ${fenceCause(context, name)}` }]
  // Record only the first failed fence attempt, because repeated ones would push all other events out of the history.
  return context.state.nodes.get(name)!.fenceFailure ? [] : [{ what: 'fence_failed', name, reason: command.reason }]
}

function causeOf(context: ManagerContext, command: AmfCommand): AmfCause | undefined {
  if (command.do === 'error') {
    const component = context.state.components.get(command.component)
    // A component that is already stopping does not count as failed.
    if (component?.presence !== 'instantiated' || component.order !== undefined) return undefined
    return { what: 'failed', name: command.component, reason: command.reason }
  }
  if (command.do === 'swap') return { what: 'administered', name: command.name, reason: command.do }
  if (command.do === 'maintenance') {
    return { what: 'administered', name: command.name, reason: `maintenance ${command.isOn ? 'on' : 'off'}` }
  }
  if (command.do === 'administer') return { what: 'administered', name: command.name, reason: command.operation }
  if (command.do !== 'answer' || command.isDone) return undefined
  const { components, parts } = context.state
  const isIt = ([, { order }]: readonly [string, { readonly order: { readonly number: number } | undefined }]) =>
    order?.number === command.number
  const name = [...components].find(isIt)?.[0] ?? [...parts].find(isIt)?.[1].component
  const isRetry = components.get(name ?? '')?.presence === 'termination_failed'
  if (name === undefined || isRetry) return undefined
  return { what: 'refused', name, reason: command.reason, ...(command.isKillDue && { isKillDue: true }) }
}

/**
 * Updates the history's facts and events. `at` is the time in ms since 1970; if undefined, the next command with a
 * timestamp supplies it. Returns true if a new fact is still missing its timestamp.
 */
export function recordHistory(
  context: ManagerContext,
  at: number | undefined,
  causes: readonly AmfCause[] = [],
): boolean {
  const { facts, events } = context.state
  if (at !== undefined) {
    for (const fact of facts.values()) fact.since ??= at
    for (const event of events) event.at ??= at
  }
  const tell = (event: AmfCause) => events.push({ number: ++context.state.lastNumber, at, ...event })
  // The initial states are not recorded as events.
  const isNew = facts.size === 0
  for (const cause of causes) tell(cause)
  const seen = new Set<string>()
  let isUndated = false
  for (const [kind, key, state] of factsOf(context)) {
    seen.add(key)
    const before = facts.get(key)
    if (before?.state === state) continue
    facts.set(key, { state, since: at })
    isUndated ||= at === undefined
    const what = TOLD[`${kind} ${state}`]
    if (isNew || what === undefined || (kind === 'component' && isQuiet(context, key, before?.state))) continue
    // A direct lock was already recorded as an administrative command.
    if (kind === 'admin' && before?.state !== 'shutting_down') continue
    const [name, instance] = kind === 'assignment' ? key.split(' saf') : [key.replace(/^admin /, '')]
    const isHolding = what === 'stopped' && context.unitsOn(key).some(unit => context.isHeld(unit))
    const why = isHolding && { reason: 'its services in maintenance mode are not stopped' }
    tell({ what, name: name!, ...why, ...(instance === undefined ? {} : { instance: `saf${instance}` }) })
  }
  if (facts.size > seen.size) for (const key of facts.keys()) if (!seen.has(key)) facts.delete(key)
  events.splice(0, events.length - EVENTS_MAX)
  return isUndated
}

/** True if a component's stop needs no event, for example because its whole node is gone. */
function isQuiet({ catalog, state }: ManagerContext, dn: string, before: string | undefined): boolean {
  const unit = catalog.units.get(catalog.components.get(dn)!.unitDn)!
  const isGone = state.nodes.get(unit.nodeDn)!.owner === undefined
  return state.components.get(dn)!.presence === 'uninstantiated' && (isGone || before !== 'terminating')
}

function* factsOf(context: ManagerContext): Generator<readonly [kind: ThingKind, key: string, state: string]> {
  const { catalog, state } = context
  for (const { dn, key } of adminKeysOf(catalog)) yield ['admin', key, context.adminOf(dn)]
  for (const [dn, { owner, isEnabled, isUnconfirmed }] of state.nodes) {
    const isBlocking = isUnconfirmed || (state.isStarted && isLost(context, dn))
    const absent = state.timers.has(lostTimer(dn)) ? 'lost' : isBlocking ? 'unconfirmed' : 'absent'
    yield ['node', dn, owner === undefined ? absent : isEnabled ? 'present' : 'disabled']
  }
  for (const [dn, { isEnabled }] of state.units) yield ['unit', dn, isEnabled ? 'enabled' : 'disabled']
  for (const instance of catalog.instances.values()) yield ['instance', instance.dn, instanceState(context, instance)]
  for (const [dn, { presence }] of state.components) yield ['component', dn, presence]
  yield* assignmentsOf(catalog, [...state.parts.values()])
}

/** True if the part is really being served, which excludes parts of a lost node or a failed component. */
export function isDoneNow(context: ManagerContext, part: PartState): boolean {
  const { catalog, state } = context
  const unit = catalog.units.get(part.unit)!
  const mode = state.maintenance?.get(unit.groupDn)
  // A cancelled end returns the mode to its first phase. The record shows that the node has confirmed it before.
  const hasRecord = context.has('runStates') && mode?.records?.[part.component] !== undefined
  const isKept =
    (mode?.phase === 'on' || mode?.phase === 'ending' || hasRecord) && part.state === 'active' && context.isHeld(unit)
  if (!(context.isReachable(unit) || isKept) || mode?.stopped.includes(part.component)) return false
  if (state.components.get(part.component)!.presence === 'instantiated') return true
  // A component that runs only while it is active counts as a standby even though it is not running.
  return part.state === 'standby' && !catalog.components.get(part.component)!.isPreinstantiable
}

/** An instance is `interrupted` if it was active and still should be, but is not. */
function instanceState(context: ManagerContext, { dn, groupDn }: CatalogInstance): string {
  const isServed = context.partsOf({ instance: dn }).some(part => part.state === 'active' && isDoneNow(context, part))
  if (isServed && context.isActive(dn)) return 'active'
  const before = context.state.facts.get(dn)?.state
  const isWanted = context.adminOf(context.catalog.clusterDn, groupDn.replace(/^.*?,/, ''), groupDn, dn) === 'unlocked'
  return isWanted && (before === 'active' || before === 'interrupted') ? 'interrupted' : 'unassigned'
}

function* assignmentsOf(
  { instances }: Catalog,
  parts: readonly PartState[],
): Generator<readonly [kind: ThingKind, key: string, state: string]> {
  const assignments = new Map<string, PartState[]>()
  for (const part of parts) {
    const key = assignmentKeyOf(part)
    assignments.set(key, [...(assignments.get(key) ?? []), part])
  }
  for (const [key, own] of assignments) {
    const [{ state, instance }] = own as [PartState]
    const isWhole = own.length === instances.get(instance)!.instance.parts.length
    yield ['assignment', key, isWhole && own.every(part => part.state === state) ? state : 'changing']
  }
}
