// What the availability manager knows of everything that it manages. Equal on all nodes, as it follows from the order
// of events alone. In: a catalog for a new state, or text that came from another node. Out: plain data.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { PlannedAssignment } from './assignment.js'
import type { Catalog } from './catalog.js'
import { readPlainText, writePlainText } from './plain-text.js'

/** What locks more comes later. */
export const ADMIN_STATES = ['unlocked', 'shutting_down', 'locked', 'locked_instantiation'] as const
export type AdminState = (typeof ADMIN_STATES)[number]

export type Presence =
  | 'uninstantiated'
  | 'instantiating'
  | 'instantiated'
  | 'terminating'
  | 'restarting'
  | 'instantiation_failed'
  | 'termination_failed'

/** A program that takes orders for a node. */
export interface AmfOwner {
  readonly nodeId: number
  readonly pid: number
}

export function isSameOwner(owner: AmfOwner, other: AmfOwner | undefined): boolean {
  return owner.nodeId === other?.nodeId && owner.pid === other.pid
}

/** The first feature level with fencing, retries and the stop order. Optional fields of the state begin with it. */
export const FAILOVER_LEVEL = 4

/**
 * What lets a side of a partition commit. `follow`: the cluster's quorum, which only one side has. `split`: the
 * cluster's quorum, which both sides can have.
 */
export type QuorumRule = 'majority' | 'follow' | 'split'

export interface AmfNodeState {
  /** The program that does what is ordered there. */
  owner: AmfOwner | undefined
  /** The node of the cluster where the last one has run. */
  lastNodeId: number | undefined
  /** The guard of the last one, which has gone when everything has ended. */
  lastGuard: string | undefined
  /** Everything that it runs has ended so long after its last sign of life. */
  endsWithinMs: number
  isEnabled: boolean
  /** Its program will end: others take over first, and then its components end. */
  isLeaving: boolean
  /** It is enabled again when all its components have ended. */
  isRepairing: boolean
  unitFailovers: number
  /** As its agent has reported them. */
  quorum?: QuorumRule
  hasWatchdog?: boolean
  bootId?: string
  /** Its lease has expired, and its work waits for a fence, for its return, or for an administrator. */
  isUnconfirmed?: true
  /** It has never joined, and is known to be down. */
  isConfirmed?: true
  /** The agent that is fencing it. */
  fencer?: AmfOwner
  /** The failed attempts to fence it, and the reason of the last one. */
  fenceFailure?: { readonly count: number; readonly reason: string }
}

export interface UnitState {
  isEnabled: boolean
  /** It is enabled again when all its components have ended. */
  isRepairing: boolean
  componentRestarts: number
  unitRestarts: number
  /** Too many of its components were restarted one by one. */
  isRestartedWhole: boolean
  /** How often others had to take over since its node joined, or since an administrator has trusted it again. */
  failovers: number
}

export interface ComponentState {
  presence: Presence
  /** What its node has to do, and has not answered yet. */
  order: { readonly number: number; readonly kind: ComponentOrderKind } | undefined
  /** How often it was started since it last ran, or how often a failed cleanup was repeated. */
  attempts: number
  /** It waits for the next attempt. */
  isDelayed: boolean
  /** Its node has joined with a failed cleanup, and the state does not say which work it may still be doing. */
  isStray?: true
}

export type ComponentOrderKind = 'instantiate' | 'terminate' | 'cleanup'

export type HaState = 'none' | 'standby' | 'active' | 'quiesced'

/** One component's part of a service instance. */
export interface PartState {
  readonly unit: string
  readonly component: string
  readonly instance: string
  readonly part: string
  state: HaState
  order: { readonly number: number; readonly to: HaState; readonly isGraceful: boolean } | undefined
  /** From the order to become active until it is certain that it is not. */
  mayBeActive: boolean
}

export interface InstanceState {
  /** What it depends on has been missing for too long. */
  isSuspended: boolean
  /** It was last active on this unit, and no other unit can have taken over since. */
  lastUnit?: string
}

export interface TimerState {
  readonly number: number
  readonly ms: number
}

/** Something that can be seen from outside. */
export interface AmfFact {
  readonly state: string
  /** ms since 1970, by the clock of a node; undefined for the moment until one tells the time. */
  since: number | undefined
}

export type AmfEventKind =
  // Of a node.
  | 'joined'
  | 'lost'
  | 'stopped'
  | 'given_up'
  | 'unconfirmed'
  | 'fenced'
  | 'fence_failed'
  // Of a unit.
  | 'failed_over'
  | 'repaired'
  // Of a component. Refused: it has not done what it was told.
  | 'failed'
  | 'refused'
  | 'instantiated'
  | 'terminated'
  | 'instantiation_failed'
  | 'termination_failed'
  // Of a service instance, and of a unit with one.
  | 'interrupted'
  | 'active'
  | 'standby'
  // Of anything that an administrator has named. Locked: what was being shut down.
  | 'administered'
  | 'locked'

export interface AmfEvent {
  /** Higher than that of all earlier events. */
  readonly number: number
  /** As in AmfFact. */
  at: number | undefined
  readonly what: AmfEventKind
  /** Distinguished name. */
  readonly name: string
  readonly instance?: string
  /** Of an error, or the administrator's operation. */
  readonly reason?: string | undefined
}

export interface AmfState {
  readonly model: AmfModel
  /** It takes the place of the present one when everything has ended that it does not have. */
  next: AmfModel | undefined
  /** Work is assigned. Before, all units have some time to start. */
  isStarted: boolean
  /**
   * Set by a stop of all nodes: the next model that is loaded replaces the stored one, so that an edited file counts.
   */
  awaitsModel?: true
  /** Of orders, timers and events. */
  lastNumber: number
  /** By distinguished name; without an entry, it is unlocked. */
  readonly admin: Map<string, AdminState>
  readonly nodes: Map<string, AmfNodeState>
  readonly units: Map<string, UnitState>
  readonly components: Map<string, ComponentState>
  readonly instances: Map<string, InstanceState>
  /** By unit, instance and name. */
  readonly parts: Map<string, PartState>
  /** By group: who should do what. */
  readonly plans: Map<string, readonly PlannedAssignment[]>
  /** By what they are for. */
  readonly timers: Map<string, TimerState>
  /** By what they are about (history.ts). */
  readonly facts: Map<string, AmfFact>
  /** The latest ones, in their order. */
  readonly events: AmfEvent[]
}

const VERSION = 1
/** Of programs that do not say it. */
const ENDS_WITHIN_MS = 5000

export function createAmfState(model: AmfModel, catalog: Catalog): AmfState {
  const each = <Value>(names: Iterable<string>, make: () => Value) => new Map(Array.from(names, name => [name, make()]))
  return {
    model,
    next: undefined,
    isStarted: false,
    lastNumber: 0,
    admin: new Map(),
    nodes: each(catalog.nodes.keys(), () => ({
      owner: undefined,
      lastNodeId: undefined,
      lastGuard: undefined,
      endsWithinMs: ENDS_WITHIN_MS,
      isLeaving: false,
      isEnabled: true,
      isRepairing: false,
      unitFailovers: 0,
    })),
    units: each(catalog.units.keys(), () => ({
      isEnabled: true,
      isRepairing: false,
      componentRestarts: 0,
      unitRestarts: 0,
      isRestartedWhole: false,
      failovers: 0,
    })),
    components: each(catalog.components.keys(), () => ({
      presence: 'uninstantiated',
      order: undefined,
      attempts: 0,
      isDelayed: false,
    })),
    instances: each(catalog.instances.keys(), () => ({ isSuspended: false })),
    parts: new Map(),
    plans: new Map(),
    timers: new Map(),
    facts: new Map(),
    events: [],
  }
}

export function writeAmfState(state: AmfState): string {
  return writePlainText({ version: VERSION, ...state })
}

export function readAmfState(text: string): AmfState {
  const { version, ...state } = readPlainText(text) as AmfState & { readonly version: unknown }
  if (version !== VERSION) throw new RangeError(`the state is of version ${version}, not ${VERSION}`)
  // rule: restore-whole-state
  return state
}
