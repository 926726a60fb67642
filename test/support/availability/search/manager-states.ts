// The real AmfManager as a table of canonical states and memoised transitions. In: a state and a command. Out: the next
// state, with what each agent reads from it. A canonical state has no history, serial numbers or backoff counters.

import type { AmfModel } from '../../../../src/engine/config/amf/model.js'
import type { ManagerContext } from '../../../../src/failover/manager/context.js'
import { awaitsStoppedCode, probeIdOf } from '../../../../src/failover/manager/copies/probe-rounds.js'
import { isCopy } from '../../../../src/failover/manager/copies/run-state.js'
import { type AmfCommand, type AmfManager, amfCommand } from '../../../../src/failover/manager/manager.js'
import type { CatalogUnit } from '../../../../src/failover/manager/model/catalog.js'
import type {
  AmfOwner,
  AmfState,
  ComponentState,
  MaintenanceState,
  Observation,
  PartState,
  Presence,
} from '../../../../src/failover/manager/state.js'
import type * as shipped from './code.js'

export type Code = typeof shipped
/** `left`: the agent's process has left the group. */
export type Input = AmfCommand | { readonly do: 'left' }

/** What the manager knows of a node and its server. */
export interface NodeView {
  readonly isJoined: boolean
  readonly isLeaving: boolean
  readonly isLocked: boolean
  readonly isHeld: boolean
  readonly isIdle: boolean
  /** Its address is idle too. */
  readonly isUnitIdle: boolean
  readonly isEnabled: boolean
  readonly hasEnded: boolean
  readonly presence: Presence
  readonly order: ComponentState['order']
  readonly addressOrder: ComponentState['order']
  readonly copy: Observation | undefined
  readonly isProbeDue: boolean
  readonly mayHaveMoved: boolean
  /** The current phase of maintenance mode waits for its report. */
  readonly isAwaited: boolean
  readonly isStartRefused: boolean
  readonly leavesProcesses: boolean | undefined
  readonly needsFence: boolean
  /** The numbers of its timers, by the first word of their purpose. */
  readonly timers: Readonly<Record<string, number>>
}

export interface ManagerState {
  readonly id: number
  readonly text: string
  readonly nodes: readonly NodeView[]
  readonly maintenance: MaintenanceState['phase'] | undefined
  readonly decisions: Map<string, Decision>[]
}

export interface Decision {
  readonly next: ManagerState
  readonly isDone: boolean
  /** By node: the order for its server is still the same one. */
  readonly keepsOrder: readonly boolean[]
  readonly violation: string | undefined
}

export const MAINTENANCE_NUMBER = 99
const FIRST_TIMER_NUMBER = 100
/** Above all canonical numbers. */
const LAST_NUMBER = 1000
const MAPS = [
  'observations',
  'admin',
  'nodes',
  'units',
  'components',
  'instances',
  'plans',
  'maintenance',
  'timers',
  'parts',
] as const
/** The search lets each failure be the first or the last one of its window, so it needs no counts. */
const WINDOW_TIMERS = /^(clock|component restarts|unit restarts|unit failovers)/

/** JSON with sorted keys. */
export function canonicalText(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value ?? null)
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`
  const fields = value as Record<string, unknown>
  const keys = Object.keys(fields).filter(key => fields[key] !== undefined)
  return `{${keys
    .sort()
    .map(key => `"${key}":${canonicalText(fields[key])}`)
    .join()}}`
}

function ownerOf(node: number): AmfOwner {
  return { nodeId: node + 1, pid: 1 }
}

export class ManagerStates {
  readonly initial: ManagerState
  readonly units: readonly CatalogUnit[]
  readonly instance: string
  readonly probeId: string
  readonly #code: Code
  readonly #manager: AmfManager
  readonly #context: ManagerContext
  readonly #states = new Map<string, ManagerState>()
  #loaded: ManagerState | undefined
  #violation: string | undefined

  constructor(code: Code, model: AmfModel, level: number) {
    this.#code = code
    this.#manager = new code.AmfManager(undefined, violation => {
      this.#violation = violation
    })
    this.#manager.featureLevelChanged(level)
    this.#manager.apply(amfCommand({ do: 'load', model }), ownerOf(0))
    this.#context = code.AmfManager.contextOf(this.#manager)!
    this.units = [...this.#context.catalog.units.values()]
    this.instance = [...this.#context.catalog.instances.keys()][0]!
    this.probeId = probeIdOf(this.#context.state)
    this.initial = this.#intern()
  }

  /** `key` identifies the input among those of this node. */
  decide(from: ManagerState, node: number, key: string, input: () => Input): Decision {
    const known = from.decisions[node]!
    return known.get(key) ?? known.set(key, this.#apply(from, node, input())).get(key)!
  }

  #apply(from: ManagerState, node: number, input: Input): Decision {
    if (this.#loaded !== from) this.#load(from)
    if (input.do === 'copies' && !this.#context.copies.isNews(this.units[node]!.nodeDn, input))
      return { next: from, isDone: true, keepsOrder: [true, true, true], violation: undefined }
    this.#violation = undefined
    this.#loaded = undefined
    if (input.do === 'left') this.#manager.left([ownerOf(node)])
    const isDone = input.do === 'left' || this.#manager.apply(amfCommand(input), ownerOf(node)).isDone
    const keepsOrder = this.units.map(
      ({ components }) => (this.#context.component(components.at(-1)!).order?.number ?? LAST_NUMBER) < LAST_NUMBER,
    )
    return { next: this.#intern(), isDone, keepsOrder, violation: this.#violation }
  }

  /** Unlike `restore`, this keeps the catalog, which is slow to build. */
  #load(from: ManagerState): void {
    const { state } = this.#context
    const [isStarted, ...maps] = JSON.parse(from.text) as [boolean, ...([string, unknown][] | null)[]]
    state.isStarted = isStarted
    this.#setParts(maps.pop() as [string, PartState][])
    for (const [index, entries] of maps.entries())
      Reflect.set(state, MAPS[index]!, entries ? new Map(entries) : undefined)
    this.#loaded = from
  }

  #setParts(parts: readonly [string, PartState][]): void {
    for (const part of this.#context.state.parts.values()) this.#context.dropPart(part)
    for (const [, part] of parts) this.#context.addPart(part)
  }

  #intern(): ManagerState {
    const { state } = this.#context
    normalize(state)
    this.#setParts(sorted(state.parts))
    const text = canonicalText([state.isStarted, ...MAPS.map(name => state[name] && [...state[name]])])
    this.#loaded = this.#states.get(text) ?? {
      id: this.#states.size,
      text,
      nodes: this.units.map((unit, node) => this.#viewOf(unit, node)),
      maintenance: state.maintenance?.get(this.units[0]!.groupDn)?.phase,
      decisions: this.units.map(() => new Map()),
    }
    this.#states.set(text, this.#loaded)
    return this.#loaded
  }

  #viewOf(unit: CatalogUnit, node: number): NodeView {
    const context = this.#context
    const server = unit.components.at(-1)!
    const orders = this.#manager.ordersOf(ownerOf(node)).filter(order => order.kind !== 'assign')
    const observation = context.copies.of(server)
    const timers = [...context.state.timers].filter(([name]) => name.endsWith(unit.dn) || name.endsWith(unit.nodeDn))
    return {
      isJoined: context.isReachable(unit),
      isLeaving: context.node(unit).isLeaving,
      isLocked: context.adminOf(unit.dn) !== 'unlocked',
      isHeld: context.isHeld(unit),
      isIdle: context.isIdle(server),
      isUnitIdle: context.hasEnded(unit),
      isEnabled: context.unit(unit).isEnabled,
      hasEnded: this.#manager.hasEnded(ownerOf(node)),
      presence: context.component(server).presence,
      order: orders.find(({ component }) => component === server.dn),
      addressOrder: orders.find(({ component }) => component !== server.dn),
      copy: isCopy(observation) ? observation : undefined,
      isProbeDue: observation?.isProbeDue === true,
      mayHaveMoved: awaitsStoppedCode(context, server),
      isAwaited: context.state.maintenance?.get(unit.groupDn)?.waiting.includes(unit.nodeDn) === true,
      isStartRefused: this.#code.copyAgainst(context, server.dn) !== undefined,
      leavesProcesses: this.#code.leavesProcesses(context, server),
      needsFence: this.#code.needsFence(context, unit.nodeDn),
      timers: Object.fromEntries(timers.map(([name, { number }]) => [name.split(' ')[0], number])),
    }
  }
}

function sorted<Value>(map: ReadonlyMap<string, Value>): [string, Value][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1))
}

function normalize(state: AmfState): void {
  state.events.length = 0
  state.lastNumber = LAST_NUMBER
  delete state.probeRound
  for (const unit of state.units.values()) Object.assign(unit, { componentRestarts: 0, unitRestarts: 0, failovers: 0 })
  for (const node of state.nodes.values()) {
    node.unitFailovers = 0
    node.fenceFailure &&= { count: 1, reason: '' }
  }
  for (const [index, component] of [...state.components.values()].entries()) {
    component.order &&= { ...component.order, number: index + 1 }
    if (component.presence === 'termination_failed') component.attempts = 0
  }
  for (const mode of state.maintenance?.values() ?? []) Object.assign(mode, { number: MAINTENANCE_NUMBER })
  const timers = sorted(state.timers).filter(([name]) => !WINDOW_TIMERS.test(name))
  state.timers.clear()
  for (const [index, [name]] of timers.entries()) state.timers.set(name, { number: FIRST_TIMER_NUMBER + index, ms: 0 })
  state.observations &&= new Map(sorted(state.observations).map(([dn, each]) => [dn, { ...each, evidence: '' }]))
}
