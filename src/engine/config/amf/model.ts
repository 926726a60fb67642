// What the availability manager manages: applications, the groups of service units that run them, and the work that
// these units get. Plain data, from a file (read-model.ts) or from a program. Terms are those of the SA Forum's
// availability management framework (spec: ais 9).

/** Nodes, applications, and what belongs to them; each name is used once in its scope. Orders are those of the file. */
export interface AmfModel {
  readonly name: string
  /** After this time the work is assigned, although not all units run. */
  readonly startupTimeoutMs: number
  readonly nodes: readonly AmfNode[]
  readonly applications: readonly AmfApplication[]
  /** Where both sides of a partition can be quorate, take over without a fence. Both sides may then be active. */
  readonly acceptSplitBrain?: boolean
  /** Where both sides of a partition can be quorate, the standby waits this long before it fences. */
  readonly fenceDelayMs?: number
}

export interface AmfNode {
  readonly name: string
  /** The node of the cluster: its name in the nodelist, or its host name. */
  readonly clusterNode: string
  /** More failovers of its service units than this, within that time, and the whole node is given up. */
  readonly unitFailovers: Limit
  readonly isRepaired: boolean
  readonly rebootsOnInstantiationFailure: boolean
  readonly rebootsOnTerminationFailure: boolean
  readonly fence?: FenceAgent
  /** It resets this node if its components cannot be stopped in time. */
  readonly watchdog?: { readonly device: string; readonly timeoutMs: number }
}

/** A program that another node runs to power off or reset this one. */
export interface FenceAgent {
  readonly path: string
  /** It reads them from standard input. */
  readonly parameters: Readonly<Record<string, string>>
  readonly timeoutMs: number
}

export interface Limit {
  readonly withinMs: number
  readonly max: number
}

export interface AmfApplication {
  readonly name: string
  readonly groups: readonly ServiceGroup[]
  readonly instances: readonly ServiceInstance[]
}

export type RedundancyModel = '2n' | 'nplusm' | 'nway' | 'nwayactive' | 'noredundancy'

/** Service units that can take each other's place. */
export interface ServiceGroup {
  readonly name: string
  readonly redundancy: RedundancyModel
  readonly activeUnits: number
  readonly standbyUnits: number
  /** Infinity: all of them. */
  readonly inServiceUnits: number
  readonly assignedUnits: number
  /** Service instances per unit. */
  readonly maxActive: number
  readonly maxStandby: number
  /** More restarts of components within a unit, and the unit is restarted. */
  readonly componentRestarts: Limit
  /** More restarts of a unit, and it fails over. */
  readonly unitRestarts: Limit
  /** Work goes back to the units that the ranks prefer, when nothing has changed for that time. */
  readonly isAdjusted: boolean
  readonly adjustAfterMs: number
  readonly isRepaired: boolean
  /** A unit that was disabled after failures is used again after this time. Absent: only after `repair`. */
  readonly retryAfterMs?: number
  readonly units: readonly ServiceUnit[]
}

/** Components that fail over together, on one node. */
export interface ServiceUnit {
  readonly name: string
  readonly node: string
  /** 1 is the best; Infinity for a unit without a rank. */
  readonly rank: number
  readonly isExternal: boolean
  /** The failure of one component is that of the unit. */
  readonly failsWhole: boolean
  readonly components: readonly Component[]
}

export type ComponentCategory = 'sa_aware' | 'proxy' | 'proxied' | 'local'

export type ComponentCapability =
  | 'x_active_and_y_standby'
  | 'x_active_or_y_standby'
  | 'one_active_or_y_standby'
  | 'one_active_or_one_standby'
  | 'x_active'
  | '1_active'
  | 'non_preinstantiable'

/** What follows from an error. In the order of their numbers in the C header, which begin with 1. */
export const ERROR_RECOVERIES = [
  'no_recommendation',
  'component_restart',
  'component_failover',
  'node_switchover',
  'node_failover',
  'node_failfast',
  'cluster_reset',
  'application_restart',
] as const
export type ErrorRecovery = (typeof ERROR_RECOVERIES)[number]

/** The smallest thing that is started, watched and stopped: a program and its processes. */
export interface Component {
  readonly name: string
  readonly category: ComponentCategory
  readonly capability: ComponentCapability
  /** Types of component service instances that it can take. */
  readonly types: readonly string[]
  readonly maxActive: number
  readonly maxStandby: number
  readonly recovery: ErrorRecovery
  readonly isRestarted: boolean
  /** The component service instance of its proxy. */
  readonly proxyInstance: string | undefined
  /** Components of lower levels start first. */
  readonly level: number
  readonly commands: Readonly<Partial<Record<CommandName, ComponentCommand>>>
  readonly monitor?: PeriodicMonitor
  /** From SIGTERM to SIGKILL, for a program without a stop command. Absent: the timeout of its start. */
  readonly stopTimeoutMs?: number
  readonly environment: Readonly<Record<string, string>>
  readonly healthchecks: readonly Healthcheck[]
  readonly callbacks: Readonly<Record<CallbackName, number>>
  readonly attempts: {
    readonly atOnce: number
    readonly delayed: number
    readonly delayMs: number
    readonly startMonitor: number
    readonly stopMonitor: number
  }
}

export type CommandName = 'instantiate' | 'terminate' | 'cleanup' | 'startMonitor' | 'stopMonitor'

export interface ComponentCommand {
  /** Absolute. */
  readonly path: string
  readonly arguments: readonly string[]
  readonly timeoutMs: number
  /** In addition to that of the component. */
  readonly environment?: Readonly<Record<string, string>>
}

/** A command that exits with 0 while the component runs on this host. */
export interface PeriodicMonitor extends ComponentCommand {
  readonly intervalMs: number
  /** The exit codes for a component that has stopped; others mean that it has failed. Absent: all but 0. */
  readonly stoppedCodes?: readonly number[]
}

/** How long a component may take to answer, in ms. */
export type CallbackName = 'terminate' | 'set' | 'remove' | 'quiesce'

export interface Healthcheck {
  readonly key: string
  readonly periodMs: number
  readonly maxDurationMs: number
}

/** Work that a service unit does: a component service instance for each of several components. */
export interface ServiceInstance {
  readonly name: string
  readonly group: string
  readonly rank: number
  readonly activeAssignments: number
  readonly standbyAssignments: number
  readonly parts: readonly ComponentServiceInstance[]
  /** Units of its group that are preferred for it, with their ranks. */
  readonly rankedUnits: Readonly<Record<string, number>>
  /** Other instances that must be active, and for how long they may be missing. */
  readonly dependencies: readonly InstanceDependency[]
}

export interface InstanceDependency {
  readonly instance: string
  readonly toleranceMs: number
}

export interface ComponentServiceInstance {
  readonly name: string
  readonly type: string
  readonly attributes: Readonly<Record<string, readonly string[]>>
  /** Others of the same service instance, which are set before it. */
  readonly dependencies: readonly string[]
}
