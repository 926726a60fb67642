// The replicated state of the availability manager. It is the same on all nodes, because it depends only on the order
// of events. In: a catalog for a new state, or a snapshot from another node. Out: plain data.

import type { EvidenceCode } from '../../base/wire/released-sentences.js'
import type { AmfModel, PeriodicMonitor } from '../../engine/config/amf/model.js'
import type { NameLookup } from '../../engine/config/amf/named-monitors.js'
import type { PlannedAssignment } from './assignment.js'
import type { Catalog } from './model/catalog.js'
import type { EndedTrial, OpenTrial } from './model/program-trials.js'
import { readPlainText, writePlainText } from './plain-text.js'

/** The administrative states, from least to most restrictive. */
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

/** Identifies the process that is the agent of a node. */
export interface AmfOwner {
  readonly nodeId: number
  readonly pid: number
}

export function isSameOwner(owner: AmfOwner, other: AmfOwner | undefined): boolean {
  return owner.nodeId === other?.nodeId && owner.pid === other.pid
}

/**
 * The rule under which a side of a partition may commit. `follow`: the cluster's quorum, which only one side has.
 * `primary`: the same, except for nodes that have started independently. `split`: the cluster's
 * quorum, which both sides can have.
 */
export type QuorumRule = 'majority' | 'follow' | 'primary' | 'split'

/** The parts of an agent's `endsWithinMs`, for `explain`. The rest is a margin. */
export interface TakeoverParts {
  readonly leaseMs: number
  /** The token timeout plus the consensus timeout, which the lease outlasts. */
  readonly ringChangeMs: number
  /** The part of the lease in which a quorum device decides. */
  readonly deviceMs: number
  /** The time after the lease for the cleanups, or for the watchdog. */
  readonly stopMs: number
  /** Reported at feature level 8 (model/model-origin.ts). */
  readonly origin?: ModelOrigin
}

/** `new`: this release has created the cluster. Otherwise the digests of the loaded models that are inherited. */
export type ModelOrigin = 'new' | readonly string[]

/** By distinguished name: the time after a heartbeat by which a unit has stopped, if that is before `endsWithinMs`. */
export type UnitWaits = Readonly<Record<string, number>>

export type RunState = 'stopped' | 'running' | 'unknown'

/** Why a cleanup has failed. */
export type CleanupDoubt =
  /** Its monitor succeeds, or a tracked process may still run. */
  | 'running'
  /** A command has timed out, the monitor itself has failed, or there is no plain monitor. */
  | 'no_evidence'
  /** Its plain monitor has an ordinary failure, which proves nothing here. */
  | 'inconclusive'
  /** The same, and it has not worked since its stop or maintenance mode. A typo must not get every node fenced. */
  | 'never_up'

/** `escaped`: the monitor has succeeded after the tracked processes had exited. */
export type WorkloadTracking = 'tracked' | 'untracked' | 'escaped'

/** The known state of a component on its node. */
export interface Observation {
  readonly state: RunState
  /** Why, as a clause: `its monitor succeeds`. */
  readonly evidence: string
  /** Set for the evidence on which a decision depends. */
  readonly code?: EvidenceCode
  /**
   * The result of its last stop. `failed`: a copy with plain commands remains. `stuck`: the cleanup of a copy has
   * failed, which gets its node fenced. `unconfirmed`: it restarts in place, although nothing has confirmed its stop.
   */
  readonly stop?: 'failed' | 'stuck' | 'unconfirmed'
  /** Set for a copy that is not confirmed. */
  readonly certainty?: 'suspected'
  /** Set while starts elsewhere wait for the node's next probe. */
  readonly isProbeDue?: true
}

/** Only copies/level-5.ts uses these fields, and `isStray` and `isTaken` below. */
interface Level5NodeFields {
  /** The units of which the node has found copies before its join, and has not stopped them yet. */
  strays?: readonly string[]
  /** The components of which the node may have a copy. */
  copies?: readonly string[]
  /** The components of which the node has yet to find and stop any copy. Unset if its agent does not report that. */
  unprobed?: readonly string[]
  /** The components whose monitor still succeeds after a successful stop. */
  lingering?: readonly string[]
}

export interface AmfNodeState extends Level5NodeFields {
  /** The node's agent, if it has one. */
  owner: AmfOwner | undefined
  /** The id of the cluster node on which the most recent agent ran. */
  lastNodeId: number | undefined
  /** The name of the most recent agent's guard, which exits when all its components have stopped. */
  lastGuard: string | undefined
  /** The time after the last heartbeat by which all of the node's components have stopped. */
  endsWithinMs: number
  isEnabled: boolean
  /** True while the agent is shutting down: other nodes take over first, and then its components stop. */
  isLeaving: boolean
  /** True if the node will be enabled again when all its components have stopped. */
  isRepairing: boolean
  unitFailovers: number
  /** The quorum rule, watchdog status and boot id, as reported by the node's agent. */
  quorum?: QuorumRule
  hasWatchdog?: boolean
  bootId?: string
  /** @internal */
  recordPath?: string
  /** @internal */
  host?: HostIdentity
  /** The lease for which the agent keeps its work if its node is removed from the ring. */
  leaseMs?: number
  /**
   * The agent also renews its lease without the log.
   * @internal
   */
  renewsInMemory?: true
  /** @internal */
  takeover?: TakeoverParts
  /** @internal */
  isDiskFull?: true
  /** @internal */
  triesPrograms?: true
  /** @internal */
  unitWaits?: UnitWaits
  /**
   * The hash of the stop notice of the most recent agent.
   * @internal
   */
  stopHash?: string
  /**
   * Set once that notice has arrived.
   * @internal
   */
  hasStopNotice?: true
  /**
   * The node's ring has no authentication (model/required-copies.ts).
   * @internal
   */
  needsCopy?: true
  /**
   * The digest of the last model that its agent has passed to `replaceModel`.
   * @internal
   */
  passedModel?: string
  /** Set while an agent with `leaseMs` is away, if the manager follows the quorum. */
  isAbsent?: true
  /** Set if the lease has expired, and takeover waits for a fence, the node's return, or an administrator. */
  isUnconfirmed?: true
  /**
   * False for an agent of version 0.1.0, for whose probes no start can wait.
   * @internal
   */
  reportsProbes?: boolean
  /** Set if the node has never joined, and is known to be down. */
  isConfirmed?: true
  /** The agent with that guard joins when these voters, which the model does not name, have reported to be idle. */
  awaitedVoters?: { readonly guard: string | undefined; ids: readonly number[] }
  /** The agent that is fencing this node. */
  fencer?: AmfOwner
  /** The number of failed attempts to fence this node, and the reason of the last one. */
  fenceFailure?: { readonly count: number; readonly reason: string }
  /**
   * The time from which this side of a partition counts its turns to fence the node, in ms since 1970.
   * @internal
   */
  firstFenceAt?: number
  /** The results of this node's tests of fence devices, by the distinguished name of their nodes. */
  fenceTests?: Readonly<Record<string, FenceTestResult>>
}

export interface FenceTestResult {
  /** Why the test has failed. Absent if it has passed. */
  readonly problem?: string
}

export interface UnitState {
  isEnabled: boolean
  /** True if the unit will be enabled again when all its components have stopped. */
  isRepairing: boolean
  componentRestarts: number
  unitRestarts: number
  /** True if too many component restarts have escalated to restarts of the whole unit. */
  isRestartedWhole: boolean
  /** The number of failovers since the unit's node joined, or since the last `repair` or `adjust`. */
  failovers: number
  /**
   * Set if a retry has resolved a failure of the unit, until a `repair` resolves a later one (retries.ts).
   * @internal
   */
  hasRecovered?: true
  /** The last report of the unit's current agent (fitness.ts). */
  fitness?: {
    readonly problem?: string
    readonly isTaken?: true
    readonly isChecking?: true
    readonly lacksModel?: true
  }
}

/** `failed`: the new monitor has failed, and the current one has then succeeded. */
export type TrialResult =
  | { readonly verdict: 'passed' }
  | { readonly verdict: 'failed' | 'inconclusive'; readonly reason: string }

export interface ComponentState {
  presence: Presence
  /** The pending order, which the node's agent has not acknowledged yet. */
  order:
    | {
        readonly number: number
        readonly kind: ComponentOrderKind
        /**
         * Set on a cleanup after `repair`, by which an administrator confirms a stop by hand.
         * @internal
         */
        isRepair?: true
      }
    | undefined
  /** The number of start attempts since the component last ran, or of retries of a failed cleanup. */
  attempts: number
  /** True while the component waits for its next start attempt. */
  isDelayed: boolean
  /**
   * Why its last cleanup has failed. Below feature level 7, only `never_up` is kept.
   * @internal
   */
  doubt?: CleanupDoubt
  /**
   * Set from a retry of the failed cleanup until the start that follows it (retries.ts).
   * @internal
   */
  isStartDue?: true
  /**
   * Set once such an attempt has ended without an error of its start command, so that the workload may run again.
   * @internal
   */
  isRelaunched?: true
  /** @internal */
  tracking?: WorkloadTracking
  /**
   * The last report of its node (copies/unstoppable.ts).
   * @internal
   */
  hasUnstoppableCopy?: true
  /**
   * The latest trial of a changed monitor (model/monitor-trials.ts).
   * @internal
   */
  trial?: { readonly id: string } & ({ readonly monitor: PeriodicMonitor } | { readonly result: TrialResult })
  /**
   * Set if the node has joined with a failed cleanup, and it is unknown which work the component may still be doing.
   */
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
  /** True from the order to become active until the part is known to have stopped. */
  mayBeActive: boolean
}

export interface InstanceState {
  /** True if a dependency of the instance has been missing for longer than its tolerance. */
  isSuspended: boolean
  /** The unit on which the instance was last active, if no other unit can have taken over since. */
  lastUnit?: string
}

export interface MaintenanceState {
  /** Identifies the phase in the agents' reports. */
  readonly number: number
  /** `announced`: all nodes acknowledge the command, because the manager follows the quorum. No guard acts yet. */
  readonly phase: 'announced' | 'beginning' | 'on' | 'ending'
  /** The nodes that have not reported in this phase. */
  waiting: readonly string[]
  /** The nodes that were fenced or confirmed down, and have not joined since. */
  down: readonly string[]
  /** The components that were running when the mode began, and are known to have stopped. */
  stopped: readonly string[]
  /** While `ending`: all nodes know of the mode, and none has begun its probe, so no side of a partition can end it. */
  isReversible?: true
  /** The components in `stopped` that were restarted by hand, and work in their place. */
  replaced?: readonly string[]
  /** Set in the second round of probes at the end: the components that count as started. */
  mayHaveMoved?: readonly string[]
  /** By node: why its part of this phase has failed. The agent retries. */
  failures?: Readonly<Record<string, string>>
  /** By component: a copy of its run record, in case the file is deleted. Only agents interpret it. */
  records?: Readonly<Record<string, string>>
}

/** Distinguishes hosts that use the same node id. A field is empty if it is unknown. */
export interface HostIdentity {
  /** Stays the same across reboots. */
  readonly machine: string
  /** The network namespace, which distinguishes containers within one boot. */
  readonly network: string
}

export interface TimerState {
  readonly number: number
  readonly ms: number
}

/** The externally visible state of an entity, and when it began. */
export interface AmfFact {
  readonly state: string
  /** When the state began, in ms since 1970 by a node's clock. Undefined until a command supplies a timestamp. */
  since: number | undefined
}

export type AmfEventKind =
  // Node events.
  | 'joined'
  | 'lost'
  | 'stopped'
  | 'given_up'
  | 'unconfirmed'
  | 'fenced'
  | 'fence_failed'
  // Unit events.
  | 'failed_over'
  | 'repaired'
  // Component events. `refused`: the component failed to execute an order.
  | 'failed'
  | 'refused'
  | 'instantiated'
  | 'terminated'
  | 'instantiation_failed'
  | 'termination_failed'
  // Events of a service instance, and of its assignment to a unit.
  | 'interrupted'
  | 'active'
  | 'standby'
  // Administrative events. `locked`: a shutdown has completed.
  | 'administered'
  | 'locked'

export interface AmfEvent {
  /** The event's sequence number, which is higher than that of all earlier events. */
  readonly number: number
  /** When the event occurred, in ms since 1970 by a node's clock. Undefined until a command supplies a timestamp. */
  at: number | undefined
  readonly what: AmfEventKind
  /** The distinguished name of the entity. */
  readonly name: string
  readonly instance?: string
  /** The error text, or the name of the administrative operation. */
  readonly reason?: string | undefined
  /**
   * A stop has failed while its processes still run. Absent below feature level 7, and from older agents.
   * @internal
   */
  readonly isKillDue?: true
}

/** A node's own copy of the model (model-copies.ts). */
export interface ModelCopy {
  readonly nodeId: number
  readonly kind: 'file' | 'program'
  /** The process that has reported it, until that leaves. */
  pid?: number
  digest: string
  /** True if it has changed since the last load. */
  isEdit: boolean
}

export interface AmfState {
  /**
   * Counts the unlocks and repairs after which the agents had to probe again.
   * @internal
   */
  probeRound?: number
  /**
   * By component. Absent until the first command of feature level 6.
   * @internal
   */
  observations?: Map<string, Observation>
  readonly model: AmfModel
  /** The model that replaces the current one once all removed or changed groups have stopped. */
  next: AmfModel | undefined
  /** Set if only the components that differ stop for the next model (model-change.ts). */
  isNextInPlace?: true
  /**
   * Set from feature level 9 on, unless the model in force is inherited, and fails over without `fencing = none`.
   * @internal
   */
  requiresFencing?: true
  copies?: readonly ModelCopy[]
  /**
   * The addresses of the host names in monitors (name-lookups.ts).
   * @internal
   */
  lookups?: readonly NameLookup[]
  /**
   * The latest trial of changed programs (model/program-trials.ts).
   * @internal
   */
  programTrial?: OpenTrial | EndedTrial
  /**
   * The digest of the last model that has failed its trial since a load. A start does not apply it.
   * @internal
   */
  failedModel?: string
  /** The digests of the models that were replaced, oldest first. */
  replaced?: readonly string[]
  /** True once work is being assigned. Before that, units have the startup timeout in which to start. */
  isStarted: boolean
  /**
   * Set after a full cluster restart. The next loaded model then replaces the stored one, so edits to the file take
   * effect.
   */
  awaitsModel?: true
  /** The last number given to an order, a timer or an event. */
  lastNumber: number
  /** The administrative states, keyed by distinguished name. An entity without an entry is unlocked. */
  readonly admin: Map<string, AdminState>
  readonly nodes: Map<string, AmfNodeState>
  readonly units: Map<string, UnitState>
  readonly components: Map<string, ComponentState>
  readonly instances: Map<string, InstanceState>
  /** The assigned parts, keyed by unit, instance and part name. */
  readonly parts: Map<string, PartState>
  /** The planned assignments of each group. */
  readonly plans: Map<string, readonly PlannedAssignment[]>
  /** The groups in maintenance mode. Absent if there are none. */
  maintenance?: Map<string, MaintenanceState>
  /** The running timers, keyed by purpose. */
  readonly timers: Map<string, TimerState>
  /** The facts for the history, keyed by their subject (history.ts). */
  readonly facts: Map<string, AmfFact>
  /** The most recent events, oldest first. */
  readonly events: AmfEvent[]
}

const VERSION = 1
/** The default for agents that do not report `endsWithinMs`. */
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
  if (version !== VERSION)
    throw new RangeError(`the state has format version ${version}, but this release reads version ${VERSION}`)
  // rule: restore-whole-state
  return state
}
