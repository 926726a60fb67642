// The availability manager as a replicated state machine: it decides which components run where, and which units do
// which work (spec: ais 9). Each node's agent executes the orders for its own components. In: ordered commands, process
// departures. Out: orders, timers. Must not know: processes, clocks.

import { isDeepStrictEqual } from 'node:util'
import type { Stake } from '../../coordination/claims/tickets.js'
import { throwViolation, type ViolationListener } from '../../coordination/state-machine/invariants.js'
import type { AmfModel, Component, ComponentServiceInstance, ErrorRecovery } from '../../engine/config/amf/model.js'
import { BASE_LEVEL, hasRule, RULE_LEVELS } from '../../replication/consensus/feature-rules.js'
import type { AmfOperation, AmfRefusal } from './administration.js'
import { restrictToLevel } from './command-rules.js'
import { ManagerContext } from './context.js'
import { type ReportedDoubt, withRestoredEvidence, withStoredEvidence } from './copies/evidence-codec.js'
import { convertToObservations } from './copies/level-5.js'
import type { CopyReport, EarlyReport } from './copies/records.js'
import { decide, STARTUP } from './decide.js'
import { waitsForDependents } from './dependencies.js'
import { quorumRuleOf } from './fencing.js'
import type { FitnessReport } from './fitness.js'
import { causesOf, recordHistory } from './history.js'
import { startViolations } from './invariants.js'
import { Maintenance, type MaintenanceReport } from './maintenance.js'
import { Catalog } from './model/catalog.js'
import { underChangedModel } from './model/model-change.js'
import { type CopyKind, noteDepartures, noteLoad, noteStart } from './model/model-copies.js'
import { problemsAtLevel } from './model/model-level.js'
import { isInherited } from './model/model-origin.js'
import type { TrialReport, TrialRequest } from './model/monitor-trials.js'
import { catalogOf, type LookupReport, noteLookups } from './model/name-lookups.js'
import { endTrialOf, type ProgramTrialReport, type ProgramTrialRequest } from './model/program-trials.js'
import { underNextModel } from './model/replace-model.js'
import { missingCopies, missingCopiesAtStart, notePassedModel } from './model/required-copies.js'
import { type AgentFacts, type JoinRequest, NodeAgents } from './node-agents.js'
import { amfRefused, DONE, perform } from './perform.js'
import { readPlainText, writePlainText } from './plain-text.js'
import {
  type AmfOwner,
  type AmfState,
  type ComponentOrderKind,
  createAmfState,
  type FenceTestResult,
  type HaState,
  isSameOwner,
  readAmfState,
  type TimerState,
  writeAmfState,
} from './state.js'

export type AmfCommand =
  /** Loads the initial model. The first model wins. */
  | ({ readonly do: 'load'; readonly model: AmfModel; readonly kind?: CopyKind | undefined } & LookupReport)
  /** Reports the addresses that the host names in monitors have on the sender's node. */
  | ({ readonly do: 'resolved' } & LookupReport)
  /** Reports the content of the sender's amf.conf. */
  | { readonly do: 'file'; readonly digest: string }
  /** Moves a service instance to that unit or node. */
  | { readonly do: 'swap'; readonly name: string; readonly to: string }
  /** Replaces the model. What is the same in both keeps running. */
  | ({ readonly do: 'replace'; readonly model: AmfModel } & LookupReport)
  /** Has the agent of a running component run that monitor once. */
  | ({ readonly do: 'try-monitor' } & TrialRequest)
  | ({ readonly do: 'monitor-tried' } & TrialReport)
  /** Has the agents run the changed programs of that model in place of these standbys, until they register. */
  | ({ readonly do: 'try-programs' } & ProgramTrialRequest)
  | ({ readonly do: 'programs-tried' } & ProgramTrialReport)
  /** The sender becomes the agent of that node. */
  | ({ readonly do: 'join' } & JoinRequest)
  /** Before its join, an agent reports the components that it has found, and is still stopping. */
  | ({ readonly do: 'strays' } & EarlyReport)
  /** A voter outside the model runs no component, so the agent with that guard need not wait for it. */
  | { readonly do: 'idle'; readonly guard: string | undefined }
  | ({ readonly do: 'copies' } & CopyReport)
  /** The heartbeat of an agent. `isBusy`: its node has active work, so its side should win a merge. */
  | ({ readonly do: 'alive'; readonly isBusy?: boolean } & AgentFacts)
  /** Never submitted: it is applied in the name of an agent that has left the group, and keeps its lease. */
  | { readonly do: 'absent' }
  /** The sender has received the stop notice of that node's guard, which has this hash. */
  | { readonly do: 'stop-notice'; readonly node: string; readonly hash: string }
  /** Claims the right to run the fence agent for that node. The result has the claim's number. */
  | { readonly do: 'fence'; readonly node: string; readonly startedAt?: number }
  | { readonly do: 'fenced'; readonly number: number; readonly isDone: boolean; readonly reason?: string }
  | { readonly do: 'fence-tested'; readonly node: string; readonly result: FenceTestResult | undefined }
  /** An administrator confirms that a lost node runs nothing. */
  | { readonly do: 'confirm-down'; readonly node: string }
  /** Begins or ends maintenance mode for the groups that the name refers to. */
  | { readonly do: 'maintenance'; readonly name: string; readonly isOn: boolean }
  | ({ readonly do: 'maintained' } & MaintenanceReport)
  /** The sender is shutting down: other nodes take over its work, and then its components stop. */
  | { readonly do: 'withdraw' }
  /** The sender accepts no more orders, and has stopped all components that it has started. */
  | ({ readonly do: 'leave' } & CopyReport)
  | ({ readonly do: 'fitness' } & FitnessReport)
  /** Reports that an order has succeeded or failed. */
  | ({
      readonly do: 'answer'
      readonly number: number
      readonly isDone: boolean
      readonly reason?: string
      /** @internal */
      readonly isKillDue?: boolean
      /**
       * The start has failed, but not by an error of its command.
       * @internal
       */
      readonly isLaunched?: boolean
      /**
       * Further orders to assign work, which have succeeded like this one.
       * @internal
       */
      readonly others?: readonly number[]
    } & ReportedDoubt)
  /** Reports a component failure. `reason` is human-readable text. */
  | {
      readonly do: 'error'
      readonly component: string
      readonly recovery: ErrorRecovery
      readonly reason?: string
    }
  | { readonly do: 'administer'; readonly operation: AmfOperation; readonly name: string }
  /** Reports that a timer has expired. `isSilent`: the replicas have confirmed that the lease was not renewed. */
  | { readonly do: 'time'; readonly number: number; readonly isSilent?: true }

type DatedCommand = AmfCommand & { readonly at?: number | undefined }

export interface AmfAnswer {
  readonly isDone: boolean
  readonly reason?: string
  /** Why an administrative operation was refused. */
  readonly refusal?: AmfRefusal
  /**
   * A move was refused only until a node has finished its probe, or the stop of a copy.
   * @internal
   */
  readonly isPending?: true
  /**
   * A failure report was refused only while the service is in maintenance mode.
   * @internal
   */
  readonly isInMaintenance?: true
  /** The number of an accepted claim to fence a node. */
  readonly claim?: number
}

/** An action that a node must perform on one of its components. */
export type AmfOrder =
  | {
      readonly number: number
      readonly component: string
      readonly kind: ComponentOrderKind
      /** The work for which the component is started, if it runs only while it is active. */
      readonly work: readonly AmfWork[]
      /** @internal */
      readonly isRepair?: true
    }
  | {
      readonly number: number
      readonly component: string
      readonly kind: 'assign'
      readonly instance: string
      readonly part: string
      /** The target HA state; `none` removes the assignment. */
      readonly to: HaState
      /** True if the component may finish its current work first. */
      readonly isGraceful: boolean
    }

export interface AmfWork {
  readonly instance: string
  readonly part: string
}

/** A timer whose only purpose is to trigger a command with a timestamp for the history. */
const CLOCK = 'clock'
/** More orders, timers and events than a cluster numbers in years. */
const LOST_NUMBERS_MAX = 2 ** 32
const OF_AGENTS: readonly (AmfCommand['do'] | undefined)[] = ['join', 'withdraw', 'leave', 'time', 'answer', 'error']
const BOOKKEEPING: readonly AmfCommand['do'][] = [
  'load',
  'file',
  'resolved',
  'join',
  'copies',
  'strays',
  'idle',
  'withdraw',
  'leave',
  'time',
  'stop-notice',
  'fence',
  'fence-tested',
  'fitness',
  'try-monitor',
  'monitor-tried',
  'try-programs',
  'programs-tried',
]

export class AmfManager {
  /** At feature level 9, the copy of a client of 0.5.0 cannot compute what follows from a command. */
  readonly legacy = {
    level: RULE_LEVELS.programTrials,
    // An agent acts on its copy, whose rules would start work too early. A heartbeat causes no decisions, and succeeds
    // if the agent has joined.
    substitute: (): Uint8Array | undefined =>
      OF_AGENTS.includes(this.#lastCommand) ? amfCommand({ do: 'alive' }) : undefined,
  }
  #context: ManagerContext | undefined
  #level = BASE_LEVEL
  #lastCommand: AmfCommand['do'] | undefined
  /** By component: the violated invariant that forbids its start. */
  #violations: ReadonlyMap<string, string> = new Map()
  readonly #decided: () => void
  readonly #onViolation: ViolationListener

  /** `decided`: called after each event. */
  constructor(decided: () => void = () => {}, onViolation: ViolationListener = throwViolation) {
    this.#decided = decided
    this.#onViolation = onViolation
  }

  get state(): AmfState | undefined {
    return this.#context?.state
  }

  /** Gives the agent access to the manager's state queries. It is static so that it is not part of the public API. */
  static contextOf(manager: AmfManager): ManagerContext | undefined {
    return manager.#context
  }

  /**
   * A manager for queries, with the same state and other definitions of its entities. The next command outdates it.
   * @internal
   */
  static withCatalog(manager: AmfManager, catalog: Catalog): AmfManager {
    const view = new AmfManager()
    view.#context = manager.#context?.withState(catalog, manager.#context.state)
    view.#violations = manager.#violations
    return view
  }

  /** The index of the model's entities. */
  get catalog(): Catalog | undefined {
    return this.#context?.catalog
  }

  /** Applies a command. Throws on an invalid one; every replica does, so the state stays the same everywhere. */
  apply(bytes: Uint8Array, owner: AmfOwner): AmfAnswer {
    const command = parseCommand(bytes)
    this.#lastCommand = command.do
    restrictToLevel(command, this.#level)
    this.#convertState()
    const causes = this.#context === undefined ? [] : causesOf(this.#context, command, owner)
    const answer = this.#perform(command, owner)
    if ('lookups' in command && this.#context !== undefined) this.#context = noteLookups(this.#context, command.lookups)
    // Heartbeats are frequent and change no decision, so skip the decision step.
    if (command.do !== 'alive') {
      this.#decide()
      if (this.#context !== undefined) recordHistory(this.#context, command.at, answer.isDone ? causes : [])
    }
    this.#decided()
    return answer
  }

  /** True if the command need not survive a merge. Such commands do not count, so the side with active work wins. */
  isBookkeeping(bytes: Uint8Array): boolean {
    const command = parseCommand(bytes)
    if (command.do === 'alive') return command.isBusy !== true
    return command.do === 'fenced' ? !command.isDone : BOOKKEEPING.includes(command.do)
  }

  featureLevelChanged(level: number): void {
    this.#level = level
    if (this.#context !== undefined) this.#context.featureLevel = level
  }

  /** @internal */
  leaseMsOf(owner: AmfOwner): number | undefined {
    return this.#context && new NodeAgents(this.#context).leaseMsOf(owner)
  }

  /** @internal */
  stakeOf(owner: AmfOwner): Stake {
    // rule: removed-agent-keeps-its-node
    return this.leaseMsOf(owner) === undefined ? 'none' : 'leased'
  }

  /** @internal */
  commandAtAbsence(owner: AmfOwner): Uint8Array | undefined {
    const isNeeded = this.stakeOf(owner) !== 'none' && quorumRuleOf(this.#context!) !== 'majority'
    return isNeeded ? amfCommand({ do: 'absent' }) : undefined
  }

  /** Called when these processes have left the group, and any lease that they kept has expired. */
  left(owners: readonly AmfOwner[]): void {
    const context = this.#context
    this.#lastCommand = undefined
    if (context !== undefined) new NodeAgents(context).left(owners)
    if (context !== undefined) noteDepartures(context.state, owners)
    if (context !== undefined) endTrialOf(context, owners)
    this.#decide()
    if (context !== undefined && recordHistory(context, undefined)) context.startTimer(CLOCK, 0)
    this.#decided()
  }

  prepareRestore(): void {
    this.left([...(this.state?.nodes.values() ?? [])].flatMap(({ owner }) => owner ?? []))
  }

  /**
   * Called after a full cluster restart. Restarts the startup timeout, so that not all work is assigned to the first
   * node that returns. Administrative states and assignment plans are kept.
   */
  restarted(): boolean {
    const context = this.#context
    if (context === undefined) return false
    context.state.isStarted = false
    context.state.awaitsModel = true
    noteDepartures(context.state)
    context.stopTimer(STARTUP)
    context.startTimer(STARTUP, context.state.model.startupTimeoutMs)
    return true
  }

  /**
   * The lost part of the log may have activated a process, whose successor needs a higher number.
   * @internal
   */
  recovered(): boolean {
    if (!this.#context?.has('roleMarks')) return false
    // rule: recovery-skips-numbers
    this.#context.state.lastNumber += LOST_NUMBERS_MAX
    return true
  }

  /** This cannot happen when the level changes, because a snapshot may then still replace the state. */
  #convertState(): void {
    const context = this.#context
    if (!context?.has('runStates')) return
    // rule: first-model-requires-fencing
    if (context.has('declaredFencing') && !context.state.requiresFencing && !isInherited(context.state))
      context.state.requiresFencing = true
    if (context.state.observations === undefined) convertToObservations(context)
  }

  #perform(command: AmfCommand, owner: AmfOwner): AmfAnswer {
    if (command.do === 'load') return this.#load(command.model, command.kind, owner)
    const context = this.#context
    if (context === undefined) return amfRefused('no availability model is loaded')
    if (command.do === 'replace') notePassedModel(context.state, command.model, owner)
    return command.do === 'replace' ? this.#replace(context, command.model) : perform(context, command, owner)
  }

  #load(model: AmfModel, kind: CopyKind | undefined, owner: AmfOwner): AmfAnswer {
    if (this.#context !== undefined) return this.#reload(this.#context, model, kind, owner)
    const [problem] = problemsAtLevel(model, this.#level)
    if (problem !== undefined) return amfRefused(problem.message)
    const catalog = new Catalog(model)
    this.#context = new ManagerContext(catalog, createAmfState(model, catalog), this.#level)
    this.#convertState()
    this.#context.startTimer(STARTUP, model.startupTimeoutMs)
    if (this.#context.has('modelCopies')) noteStart(this.#context.state, owner, kind, model)
    return DONE
  }

  #reload(context: ManagerContext, model: AmfModel, kind: CopyKind | undefined, owner: AmfOwner): AmfAnswer {
    const { state } = context
    const applies = context.has('modelCopies') ? noteStart(state, owner, kind, model) : state.awaitsModel
    delete state.awaitsModel
    if (!applies) return amfRefused('an availability model is already loaded')
    if (isDeepStrictEqual(state.next ?? state.model, model)) return DONE
    const refusal = missingCopiesAtStart(state, model)
    return refusal === undefined ? this.#replace(context, model) : amfRefused(refusal)
  }

  #replace({ catalog, state }: ManagerContext, model: AmfModel): AmfAnswer {
    const [problem] = problemsAtLevel(model, this.#level)
    if (problem !== undefined) return amfRefused(problem.message)
    const refusal = new Maintenance(this.#context!).modelRefusal(model) ?? missingCopies(state, model)
    if (refusal !== undefined) return amfRefused(refusal)
    if (hasRule(this.#level, 'modelCopies')) noteLoad(state)
    if (hasRule(this.#level, 'inPlaceModelChanges')) state.isNextInPlace = true
    state.next = model
    this.#context = new ManagerContext(catalog, state, this.#level)
    return DONE
  }

  /** Switches to the next model once all changed groups have stopped. Returns true if it has switched. */
  #switchModel(): boolean {
    const context = this.#context
    const next = context?.state.next
    if (context === undefined || next === undefined) return false
    const units = [...context.catalog.units.values()].filter(({ groupDn }) => context.ending.has(groupDn))
    if (!units.every(unit => context.hasEnded(unit) && context.partsOf({ unit: unit.dn }).length === 0)) return false
    const state = context.state.isNextInPlace ? underChangedModel(context, next) : underNextModel(context.state, next)
    if (state === undefined) return false
    if (context.has('declaredFencing') && !isDeepStrictEqual(next, context.state.model)) state.requiresFencing = true
    this.#context = new ManagerContext(catalogOf(state), state, this.#level)
    new NodeAgents(this.#context).modelChanged()
    return true
  }

  /** Makes decisions until the state no longer changes. */
  #decide(): void {
    if (this.#context === undefined) return
    do decide(this.#context)
    while (this.#switchModel())
    this.#checkInvariants()
  }

  /** Reports each violation once. It changes no replicated state, so it needs no feature level. */
  #checkInvariants(): void {
    const known = new Set(this.#violations.values())
    this.#violations = this.#context === undefined ? new Map() : startViolations(this.#context)
    for (const violation of new Set(this.#violations.values())) if (!known.has(violation)) this.#onViolation(violation)
  }

  /**
   * False for a start or an activation that must wait, because an invariant is violated.
   * @internal
   */
  mayExecute(order: AmfOrder): boolean {
    const isStart = order.kind === 'assign' ? order.to === 'active' : order.kind === 'instantiate'
    return !isStart || !this.#violations.has(order.component)
  }

  /** The pending orders for all nodes of which `owner` is the agent. */
  ordersOf(owner: AmfOwner): readonly AmfOrder[] {
    const context = this.#context
    if (context === undefined) return []
    const units = [...context.catalog.units.values()].filter(unit => isSameOwner(owner, context.node(unit).owner))
    const components = units.flatMap(unit => unit.components)
    const names = new Set(components.map(({ dn }) => dn))
    // The check reads all parts of the component, so it must not be repeated for each of them.
    const waiting = new Map<string, boolean>()
    const waits = (dn: string): boolean => {
      if (!waiting.has(dn)) waiting.set(dn, waitsForDependents(context, dn))
      return waiting.get(dn)!
    }
    return [
      ...components.flatMap(component => {
        const { order } = context.component(component)
        // rule: stops-reverse-the-starts
        if (order === undefined || (order.kind !== 'instantiate' && waitsForDependents(context, component.dn)))
          return []
        const parts = context.partsOf({ component: component.dn }).filter(part => part.mayBeActive)
        const work = parts.map(({ instance, part }) => ({ instance, part }))
        return [{ ...order, component: component.dn, work }]
      }),
      ...[...context.state.parts.values()].flatMap(({ component, instance, part, order }) =>
        order === undefined || !names.has(component) || (order.to === 'quiesced' && waits(component))
          ? []
          : [{ ...order, component, kind: 'assign' as const, instance, part }],
      ),
    ]
  }

  /** True if `owner` is the agent of a node. */
  hasJoined(owner: AmfOwner): boolean {
    return [...(this.#context?.state.nodes.values() ?? [])].some(node => isSameOwner(owner, node.owner))
  }

  /** True if nothing runs on the nodes of which `owner` is the agent, except in maintenance mode. */
  hasEnded(owner: AmfOwner): boolean {
    const units = [...(this.#context?.catalog.units.values() ?? [])].filter(
      unit => !this.#context!.isMaintained(unit.groupDn),
    )
    return units.every(unit => !isSameOwner(owner, this.#context!.node(unit).owner) || this.#context!.hasEnded(unit))
  }

  componentOf(dn: string): Component | undefined {
    return this.#context?.catalog.components.get(dn)?.component
  }

  /** The merged attributes of the given parts. */
  attributesOf(work: readonly AmfWork[]): ComponentServiceInstance['attributes'] {
    const parts = work.flatMap(({ instance, part }) => {
      const known = this.#context?.catalog.instances.get(instance)?.instance.parts
      return known?.find(({ name }) => name === part) ?? []
    })
    return Object.assign({}, ...parts.map(({ attributes }) => attributes))
  }

  get timers(): readonly TimerState[] {
    return [...(this.#context?.state.timers.values() ?? [])]
  }

  snapshot(): Uint8Array {
    const { state } = this
    return new TextEncoder().encode(state === undefined ? '' : writeAmfState(withStoredEvidence(state, this.#level)))
  }

  /** Replaces the whole state with the snapshot. */
  restore(snapshot: Uint8Array): void {
    const state =
      snapshot.length === 0 ? undefined : withRestoredEvidence(readAmfState(new TextDecoder().decode(snapshot)))
    this.#context = state === undefined ? undefined : new ManagerContext(catalogOf(state), state, this.#level)
    this.#checkInvariants()
  }
}

/** Encodes a command. `at`: the wall-clock time in ms since 1970, which is used only for the history. */
export function amfCommand(command: AmfCommand, at?: number): Uint8Array {
  return new TextEncoder().encode(writePlainText({ ...command, at } satisfies DatedCommand))
}

function parseCommand(bytes: Uint8Array): DatedCommand {
  return readPlainText(new TextDecoder().decode(bytes)) as DatedCommand
}
