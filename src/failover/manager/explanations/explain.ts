// Explains an entity's state, what it is waiting for, and what an administrator can do. In: the manager's state, a
// distinguished name. Out: human-readable lines, with the summary first, derived from the state alone.

import { durationText } from '../../../base/duration.js'
import type { RedundancyModel } from '../../../engine/config/amf/model.js'
import { ManagerContext } from '../context.js'
import { fenceTestLines } from '../fence-tests.js'
import { doubtfulUnit, lostRival, PROBE_WAIT_MS } from '../fencing.js'
import { addressRival, holdsAddresses } from '../fitness.js'
import {
  Catalog,
  type CatalogComponent,
  type CatalogGroup,
  type CatalogInstance,
  type CatalogUnit,
} from '../model/catalog.js'
import { pendingReason } from '../model/model-preview.js'
import { AmfNames } from '../model/names.js'
import { groupsOf } from '../progress.js'
import { failedCleanupsOf } from '../retries.js'
import { awaitsCopy } from '../start-gate.js'
import type { AmfState, PartState } from '../state.js'
import { Blockers, type UnitBlocker } from './blockers.js'
import { unitsWith, wantedAssignments } from './overview.js'
import { copyLines, unstoppableCopyLines } from './run-state-lines.js'
import { takeoverLines } from './takeover-time.js'
import { counted } from './words.js'

const REDUNDANCY: Readonly<Record<RedundancyModel, string>> = {
  '2n': 'one unit is active and another is its standby',
  nplusm: 'some units are active and the others are standbys for any of them',
  nway: 'each unit can be active for some instances and standby for others',
  nwayactive: 'several units are active for the same instance',
  noredundancy: 'each unit serves at most one instance, without a standby',
}

/** Returns undefined if there is no entity with that name. `timeText` formats a time given in ms since 1970. */
export function explainAmf(
  state: AmfState,
  dn: string,
  timeText: (ms: number) => string = isoSecond,
): readonly string[] | undefined {
  const context = new ManagerContext(new Catalog(state.model), state)
  const isKnown = context.catalog.lockable.has(dn) || context.catalog.components.has(dn)
  if (!isKnown) return undefined
  const lines = new Explainer(context, timeText).explain(dn)
  const isMaintained = context.isMaintained(context.catalog.instances.get(dn)?.groupDn ?? dn)
  return isMaintained ? lines : [...lines, ...takeoverLines(context, dn)]
}

/** The explanations of all service instances, units and nodes, keyed by distinguished name, for the status pages. */
export function explainAllAmf(state: AmfState): Readonly<Record<string, readonly string[]>> {
  const context = new ManagerContext(new Catalog(state.model), state)
  const explainer = new Explainer(context, isoSecond)
  const { instances, units, nodes } = context.catalog
  return Object.fromEntries(
    [...instances.keys(), ...units.keys(), ...nodes.keys()].map(dn => [dn, explainer.explain(dn)]),
  )
}

/** Formats a time like `2026-12-22T03:07:17Z`. */
function isoSecond(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+/, '')
}

class Explainer {
  readonly #context: ManagerContext
  readonly #blockers: Blockers

  constructor(context: ManagerContext, timeText: (ms: number) => string) {
    this.#context = context
    this.#blockers = new Blockers(context, new AmfNames(context.catalog), timeText)
  }

  explain(dn: string): readonly string[] {
    // Remove duplicates, because several units may be blocked for the same reason.
    return [...new Set([...maintenanceLines(this.#context, this.#blockers, dn), ...this.#linesOf(dn)])].map(
      line => `${line[0]!.toUpperCase()}${line.slice(1)}`,
    )
  }

  #linesOf(dn: string): readonly string[] {
    const { components, units, instances, groups, nodes } = this.#context.catalog
    const component = components.get(dn)
    if (component !== undefined) return this.#component(component)
    const unit = units.get(dn)
    if (unit !== undefined) return this.#unit(unit)
    const instance = instances.get(dn)
    if (instance !== undefined) return this.#instance(instance)
    const group = groups.get(dn)
    if (group !== undefined) return this.#group(group)
    return nodes.has(dn) ? this.#node(dn) : this.#whole(dn)
  }

  #words(dn: string): string {
    return this.#blockers.words(dn)
  }

  /** Formats a list like `instance w` or `instances w, v`. */
  #instances(dns: readonly string[]): string {
    const names = dns.map(dn => this.#words(dn).replace(/^instance /, ''))
    return `instance${names.length > 1 ? 's' : ''} ${names.join(', ')}`
  }

  #idleLine(dn: string, { cause }: UnitBlocker): string {
    const words = this.#words(dn)
    return `${words} does not work: ${cause.startsWith(`${words} `) ? `it${cause.slice(words.length)}` : cause}.`
  }

  #component(component: CatalogComponent): readonly string[] {
    const { dn, unitDn } = component
    const unit = this.#context.catalog.units.get(unitDn)!
    const { presence } = this.#context.component(component)
    const blocker = this.#blockers.ofNode(unit.nodeDn, unit) ?? this.#blockers.ofComponent(component)
    if (presence === 'instantiated' && blocker === undefined) {
      const where = `${this.#words(dn)} runs on ${this.#words(unit.nodeDn)}${this.#blockers.since(dn)}.`
      const work = this.#context.partsOf({ component: dn }).map(part => this.#partLine(part))
      return [where, ...(work.length === 0 ? ['It has no assignment.', ...this.#unit(unit)] : work)]
    }
    const cause = blocker ?? this.#blockers.ofUnit(unit)
    if (cause !== undefined) return [this.#idleLine(dn, cause), ...stepOf(cause)]
    return [`${this.#words(dn)} runs only while its unit is active.`, ...this.#unit(unit)]
  }

  #partLine({ instance, part, state, order }: PartState): string {
    const what = `${part} of ${this.#words(instance)}`
    if (order !== undefined)
      return `It was ordered to ${order.to === 'none' ? 'release' : `become ${order.to} for`} ${what}.`
    return state === 'none' ? `It will be assigned ${what}.` : `It is ${state} for ${what}.`
  }

  /** Explains a unit. The first line gives its node and roles, or the reason why it is out of service. */
  #unit(unit: CatalogUnit): readonly string[] {
    return [...this.#unitState(unit), ...this.#copyLines(unit)]
  }

  #copyLines(unit: CatalogUnit): readonly string[] {
    return [copyLines, unstoppableCopyLines].flatMap(linesFor => linesFor(this.#context, this.#blockers, unit))
  }

  #unitState(unit: CatalogUnit): readonly string[] {
    const blocker = this.#blockers.ofUnit(unit)
    const own = this.#context.partsOf({ unit: unit.dn })
    const instances = [...new Set(own.map(({ instance }) => instance))]
    const active = instances.filter(dn => unitsWith(this.#context, dn, 'active').includes(unit))
    const standby = instances.filter(dn => unitsWith(this.#context, dn, 'standby').includes(unit))
    const roles = [...this.#roles(unit, 'active', active), ...this.#roles(unit, 'standby', standby)]
    const where = `${this.#words(unit.dn)} ${this.#context.hasEnded(unit) ? 'is' : 'runs'} on ${this.#words(unit.nodeDn)}`
    const moves = own.filter(({ order }) => order !== undefined).map(part => this.#moveLine(part))
    if (roles.length > 0) {
      const lines = blocker === undefined ? [] : linesOf(blocker)
      return [`${where} and is ${roles.join(', and ')}.`, ...lines, ...this.#reasonsToBeReady(standby), ...moves]
    }
    const busy = blocker ?? this.#busyComponent(unit)
    if (busy !== undefined) return [this.#idleLine(unit.dn, busy), ...stepOf(busy)]
    return [`${where} and has no assignment.`, ...(moves.length > 0 ? moves : this.#reasonsToBeIdle(unit))]
  }

  /** Describes a plain program in the unit that is starting or stopping, if there is one. */
  #busyComponent({ components }: CatalogUnit): UnitBlocker | undefined {
    return components.map(each => (each.isPreinstantiable ? undefined : this.#blockers.ofComponent(each))).find(Boolean)
  }

  #roles(unit: CatalogUnit, role: 'active' | 'standby', instances: readonly string[]): readonly string[] {
    const [first] = instances
    if (first === undefined) return []
    return [`${role} for ${this.#instances(instances)}${this.#blockers.since(`${unit.dn} ${first}`)}`]
  }

  #moveLine({ component, instance, order }: PartState): string {
    const { to } = order!
    const role = to === 'none' ? 'to release' : `to become ${to} for`
    return `${this.#words(component)} was ordered ${role} ${this.#words(instance)}, and has not responded yet.`
  }

  #reasonsToBeReady(instances: readonly string[]): readonly string[] {
    const others = new Map<string, string[]>()
    for (const dn of instances) {
      for (const unit of unitsWith(this.#context, dn, 'active')) {
        others.set(unit.dn, [...(others.get(unit.dn) ?? []), dn])
      }
    }
    return Array.from(others, ([dn, [first]]) => {
      return `It takes over when ${this.#words(dn)} fails, which is active${this.#blockers.since(`${dn} ${first}`)}.`
    })
  }

  #reasonsToBeIdle(unit: CatalogUnit): readonly string[] {
    const { group, instances, dn } = this.#context.catalog.groups.get(unit.groupDn)!
    if (!this.#context.state.isStarted) return [this.#startLine()]
    if (instances.length === 0) return [`${this.#words(dn)} has no service instances.`]
    const planned = (this.#context.state.plans.get(dn) ?? []).filter(each => each.unit === unit.unit.name)
    if (planned.length > 0) {
      const next = planned.map(({ instance, role }) => `${role} for instance ${instance}`).join(', ')
      return [`It will become ${next} once other units are confirmed to have stopped.`]
    }
    const waiting = instances.find(instance => unitsWith(this.#context, instance.dn, 'active').length === 0)
    const spare = `It is a spare. In ${this.#words(dn)}, ${REDUNDANCY[group.redundancy]}.`
    return waiting === undefined ? [spare] : this.#instance(waiting)
  }

  #startLine(): string {
    const { startupTimeoutMs } = this.#context.state.model
    return `Work is assigned when all units are running, or at the latest ${durationText(startupTimeoutMs)} after the first start.`
  }

  #instance(instance: CatalogInstance): readonly string[] {
    const { dn, groupDn } = instance
    const { group, units } = this.#context.catalog.groups.get(groupDn)!
    const active = unitsWith(this.#context, dn, 'active')
    const standby = unitsWith(this.#context, dn, 'standby')
    const wanted = wantedAssignments(group, instance.instance)
    const lines = [
      active.length > 0
        ? `${this.#words(dn)} is active on ${active.map(unit => this.#unitSince(unit, dn)).join(' and ')}.`
        : `${this.#words(dn)} has no active unit${this.#blockers.since(dn)}.`,
    ]
    if (active.length === 0) lines.push(...this.#pendingLoad(), ...this.#reasonsToWait(instance))
    else if (!this.#context.isMaintained(groupDn))
      for (const { dn, nodeDn } of standby)
        lines.push(`${this.#words(dn)} on ${this.#words(nodeDn)} is ready to take over.`)
    lines.push(...units.flatMap(unit => this.#copyLines(unit)))
    lines.push(...active.flatMap(({ nodeDn }) => fenceTestLines(this.#context, nodeDn)))
    if (active.length >= wanted.active && standby.length >= wanted.standby) return lines
    const idle = units.filter(unit => !active.includes(unit) && !standby.includes(unit))
    const missing = wanted.active - active.length
    if (active.length > 0)
      lines.push(missing > 0 ? `It needs ${counted(missing, 'more active unit')}.` : 'No other unit can take over.')
    return [...lines, ...idle.flatMap(unit => this.#blockerLines(unit))]
  }

  #unitSince({ dn, nodeDn }: CatalogUnit, instance: string): string {
    return `${this.#words(dn)} on ${this.#words(nodeDn)}${this.#blockers.since(`${dn} ${instance}`)}`
  }

  #blockerLines(unit: CatalogUnit): readonly string[] {
    const blocker = this.#blockers.ofUnit(unit)
    return blocker === undefined ? [] : linesOf(blocker)
  }

  #pendingLoad(): readonly string[] {
    const isBlocked = this.#context.state.isNextInPlace && this.#context.stopping === undefined
    return isBlocked ? [`A loaded configuration is not in force yet: ${pendingReason(this.#context)}`] : []
  }

  /** Explains why an instance has no active unit. */
  #reasonsToWait(instance: CatalogInstance): readonly string[] {
    const { dn, groupDn, needed } = instance
    if (this.#context.isMaintained(groupDn)) return []
    const { units } = this.#context.catalog.groups.get(groupDn)!
    const locks = this.#blockers.ofLocks([...(units[0]?.around.slice(0, 3) ?? []), dn])
    if (locks !== undefined) return linesOf(locks)
    if (!this.#context.state.isStarted) return [this.#startLine()]
    const missing = needed.filter(each => unitsWith(this.#context, each.dn, 'active').length === 0)
    if (missing.length > 0) {
      const all = missing.map(each => each.dn)
      const step = `To see why: ${this.#blockers.command('explain', all[0]!)}`
      return [`It is waiting for ${this.#instances(all)} to become active.`, step]
    }
    const rival = units.some(unit => holdsAddresses(this.#context, unit))
      ? undefined
      : addressRival(this.#context, groupDn)
    if (rival !== undefined && this.#context.copies.hasForeignAddress(rival)) return this.#blockerLines(rival)
    const hasCopyLines = units.some(unit => copyLines(this.#context, this.#blockers, unit).length > 0)
    if (awaitsCopy(this.#context, groupDn) && hasCopyLines) return []
    const planned = (this.#context.state.plans.get(groupDn) ?? []).find(
      each => each.role === 'active' && each.instance === instance.instance.name,
    )
    if (planned !== undefined) {
      const next = `safSu=${planned.unit},${groupDn}`
      const active = this.#context.partsOf({ instance: dn }).filter(part => part.mayBeActive)
      const unit = this.#context.catalog.units.get(next)!
      const stuck = [unit, ...units].find(each => failedCleanupsOf(this.#context, each).length > 0)
      if (stuck === unit) return this.#blockerLines(unit)
      const busy = this.#busyComponent(unit)
      const doubtful =
        active.length > 0 && busy ? undefined : doubtfulUnit(this.#context, this.#context.catalog.groups.get(groupDn)!)
      const lost = lostRival(this.#context, this.#context.catalog.groups.get(groupDn)!)
      if (lost !== undefined && doubtful === undefined && active.length === 0)
        return linesOf(this.#blockers.ofNode(lost)!)
      const before = active.find(part => part.unit !== next)?.unit ?? doubtful?.dn ?? (busy ? undefined : stuck?.dn)
      if (before === undefined) return [`${this.#words(next)} is becoming active${busy ? `: ${busy.cause}` : ''}.`]
      const wait = `${this.#words(next)} takes over when ${this.#words(before)} is confirmed to have stopped.`
      return [wait, ...(stuck?.dn === before ? this.#blockerLines(stuck) : [])]
    }
    const free = units.filter(unit => this.#blockers.ofUnit(unit) === undefined)
    if (free.length === 0) return ['No unit is in service:']
    return [
      `No unit has capacity for it (${counted(free.length, 'unit')} in service).`,
      'Add a unit or raise the limits in amf.conf, then: corosync-amf load FILE',
    ]
  }

  #group({ dn, group, units, instances }: CatalogGroup): readonly string[] {
    const locks = this.#blockers.ofLocks(units[0]?.around.slice(0, 3) ?? [dn])
    return [
      `In ${this.#words(dn)}, ${REDUNDANCY[group.redundancy]} (${group.redundancy}).`,
      ...(locks === undefined ? [] : linesOf(locks)),
      ...units.map(unit => this.#unit(unit)[0]!),
      ...instances.map(instance => this.#instance(instance)[0]!),
      ...units.flatMap(unit => this.#copyLines(unit)),
    ]
  }

  #node(dn: string): readonly string[] {
    const blocker = this.#blockers.ofNode(dn) ?? this.#blockers.ofLocks([dn])
    const units = [...this.#context.catalog.units.values()].filter(({ nodeDn }) => nodeDn === dn)
    return [
      ...(blocker === undefined ? [`${this.#words(dn)} is in service${this.#blockers.since(dn)}.`] : linesOf(blocker)),
      ...fenceTestLines(this.#context, dn),
      ...units.map(unit => this.#unit(unit)[0]!),
    ]
  }

  /** Explains an application or the whole cluster. */
  #whole(dn: string): readonly string[] {
    const { catalog, state } = this.#context
    const isCluster = dn === catalog.clusterDn
    const locks = this.#blockers.ofLocks([dn])
    const nodes = isCluster ? [...state.nodes.keys()].flatMap(node => this.#blockers.ofNode(node) ?? []) : []
    const units = [...catalog.units.values()].filter(each => isCluster || each.dn.endsWith(`,${dn}`))
    const own = [...catalog.instances.values()].filter(each => isCluster || each.dn.endsWith(`,${dn}`))
    return [
      ...(locks === undefined ? [`${this.#words(dn)} is unlocked.`] : linesOf(locks)),
      ...nodes.flatMap(linesOf),
      ...own.map(instance => this.#instance(instance)[0]!),
      ...units.flatMap(unit => this.#copyLines(unit)),
      ...units.flatMap(unit => (this.#context.copies.hasForeignAddress(unit) ? this.#blockerLines(unit) : [])),
    ]
  }
}

function linesOf(blocker: UnitBlocker): readonly string[] {
  return [`${blocker.cause}.`, ...stepOf(blocker)]
}

function stepOf({ step }: UnitBlocker): readonly string[] {
  return step === undefined ? [] : [step]
}

// Explains maintenance mode. In: the context, a distinguished name. Out: for each of its groups that is in the mode,
// what that waits for, and the command that helps.

function* maintenanceLines(context: ManagerContext, blockers: Blockers, name: string): Generator<string> {
  const { catalog, state } = context
  for (const { dn, units } of groupsOf(catalog, name)) {
    const mode = state.maintenance?.get(dn)
    if (mode === undefined) continue
    const group = blockers.words(dn)
    const absent = mode.waiting.filter(node => state.nodes.get(node)!.owner === undefined)
    const awaited = (absent.length > 0 ? absent : mode.waiting).map(node => blockers.words(node)).join(' and ')
    if (mode.phase === 'on') {
      yield `${group} is in maintenance mode: it is not monitored, and does not fail over.`
    } else if (mode.phase === 'ending') yield `${group} leaves maintenance mode after a probe of ${awaited}.`
    else yield `${group} enters maintenance mode after a confirmation from ${awaited}. Do not stop corosync yet.`
    if (mode.phase === 'ending' && absent.length > 0) yield 'Until then, it is not restarted, and does not fail over.'
    for (const [node, failure] of Object.entries(mode.failures ?? {})) {
      if (mode.waiting.includes(node)) yield `${blockers.words(node)} reports that ${failure}`
    }
    for (const each of mode.stopped) yield `${blockers.words(each)} has stopped, and starts at the end of the mode.`
    for (const unit of units.filter(each => !context.isReachable(each) && !context.hasEnded(each))) {
      yield `${blockers.words(unit.nodeDn)} has no agent, so it is unknown whether ${blockers.words(unit.dn)} still runs.`
    }
    for (const node of absent) {
      const words = blockers.words(node)
      const failure = state.nodes.get(node)!.fenceFailure
      if (failure !== undefined) yield `Fencing of ${words} has failed, and is retried: ${failure.reason}`
      else if (mode.phase === 'ending' && catalog.nodes.get(node)!.fence !== undefined) {
        yield `${words} is fenced when the probe has waited ${durationText(PROBE_WAIT_MS)} for its agent.`
      }
      yield `Start corosync on ${words}. If you are sure that it runs nothing: ${blockers.command('confirm-down', node)}`
    }
    if (mode.phase !== 'ending') yield `To end the mode: ${blockers.command('maintenance off', dn)}`
  }
}
