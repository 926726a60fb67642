// The data model of the availability manager: applications, the groups of service units that run them, and the work
// assigned to those units. It is plain data, from a file (read-model.ts) or a client. The terms come from the SA
// Forum's Availability Management Framework (spec: ais 9).

/**
 * The complete model of the availability manager: the cluster's nodes and applications, in file order. Each name is
 * unique within its scope.
 */
export interface AmfModel {
  readonly name: string
  /** After this timeout, work is assigned even if some service units have not started. */
  readonly startupTimeoutMs: number
  readonly nodes: readonly AmfNode[]
  readonly applications: readonly AmfApplication[]
  /**
   * `none` accepts a takeover from a lost node that has no fence agent and no watchdog. If that node cannot stop its
   * components, they then run twice.
   */
  readonly fencing?: 'none'
  /**
   * If true, the standby takes over without fencing even if both sides of a partition can be quorate. Both sides may
   * then be active. It implies `fencing: 'none'`.
   */
  readonly acceptSplitBrain?: boolean
  /** Where both sides of a partition can be quorate, the standby waits this long before it fences. */
  readonly fenceDelayMs?: number
  /** The command that reports failures and takeovers to an operator. */
  readonly notify?: Omit<ComponentCommand, 'environment'>
}

export interface AmfNode {
  readonly name: string
  /** The cluster node that this entry refers to: its name in the nodelist, or its host name. */
  readonly clusterNode: string
  /** If service units on this node fail over more often than this limit allows, the whole node fails over. */
  readonly unitFailovers: Limit
  readonly isRepaired: boolean
  readonly rebootsOnInstantiationFailure: boolean
  readonly rebootsOnTerminationFailure: boolean
  readonly fence?: FenceAgent
  /** A watchdog that resets this node if its components cannot be stopped in time. */
  readonly watchdog?: { readonly device: string; readonly timeoutMs: number }
}

/** A program that another node runs to power off or reset this one. */
export interface FenceAgent {
  readonly path: string
  /** Parameters passed to the fence agent on standard input. */
  readonly parameters: Readonly<Record<string, string>>
  readonly timeoutMs: number
  /** The pause between tests of the device; 0 disables them. If absent, only standard agents are tested. */
  readonly testIntervalMs?: number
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

/** A set of service units that can take over from each other. */
export interface ServiceGroup {
  readonly name: string
  readonly redundancy: RedundancyModel
  readonly activeUnits: number
  readonly standbyUnits: number
  /** The preferred number of service units in service. Infinity means all. */
  readonly inServiceUnits: number
  readonly assignedUnits: number
  /** The maximum number of active service instances per service unit. */
  readonly maxActive: number
  readonly maxStandby: number
  /** If components of a service unit restart more often than this limit allows, the whole unit restarts. */
  readonly componentRestarts: Limit
  /** If a service unit restarts more often than this limit allows, it fails over. */
  readonly unitRestarts: Limit
  /** If true, work fails back to the best-ranked service units after `adjustAfterMs` without changes. */
  readonly isAdjusted: boolean
  readonly adjustAfterMs: number
  readonly isRepaired: boolean
  /** The delay before a unit that was disabled after failures is retried. If absent, the unit waits for `repair`. */
  readonly retryAfterMs?: number
  /** Runs on the node of each unit that is not active. While it fails, that unit is out of service. */
  readonly standbyCheck?: PeriodicMonitor
  readonly units: readonly ServiceUnit[]
}

/** Components that fail over together, on one node. */
export interface ServiceUnit {
  readonly name: string
  readonly node: string
  /** The unit's preference rank: 1 is the most preferred, and Infinity means unranked. */
  readonly rank: number
  readonly isExternal: boolean
  /** If true, the failure of any component counts as a failure of the whole service unit. */
  readonly failsWhole: boolean
  readonly components: readonly Component[]
}

export type ComponentCategory = 'sa_aware' | 'proxy' | 'proxied' | 'local'

/** The capability models, in the order of their values in the C headers, which start at 1. */
export const COMPONENT_CAPABILITIES = [
  'x_active_and_y_standby',
  'x_active_or_y_standby',
  'one_active_or_y_standby',
  'one_active_or_one_standby',
  'x_active',
  '1_active',
  'non_preinstantiable',
] as const
export type ComponentCapability = (typeof COMPONENT_CAPABILITIES)[number]

/** The recovery actions for a component error, in the order of their values in the C header, which start at 1. */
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

/** The smallest entity that is started, monitored and stopped: a program and its processes. */
export interface Component {
  readonly name: string
  readonly category: ComponentCategory
  readonly capability: ComponentCapability
  /** The types of component service instances that this component can be assigned. */
  readonly types: readonly string[]
  readonly maxActive: number
  readonly maxStandby: number
  readonly recovery: ErrorRecovery
  readonly isRestarted: boolean
  /** For a proxied component, the component service instance that identifies its proxy. */
  readonly proxyInstance: string | undefined
  /** Components of lower levels start first. */
  readonly level: number
  /** Set for the built-in address component, which has no commands and no monitor. */
  readonly address?: FloatingAddress
  readonly commands: Readonly<Partial<Record<CommandName, ComponentCommand>>>
  readonly monitor?: PeriodicMonitor
  /** The exit codes with which a plain monitor proves that the component has stopped on this host. */
  readonly monitorStoppedCodes?: readonly number[]
  // Figures: DEFAULT_MONITOR_FAILURES
  /** The number of consecutive monitor failures that counts as a failure of the component. Defaults to 1. */
  readonly monitorFailures?: number
  /** False if the monitor says nothing about this host. `isProbed` has the default. */
  readonly probe?: boolean
  /** The time between SIGTERM and SIGKILL for a program without a stop command. Defaults to the start timeout. */
  readonly stopTimeoutMs?: number
  /** The name or id of the user that runs all its commands. Defaults to the agent's user. */
  readonly user?: string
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

export interface FloatingAddress {
  readonly ip: string
  readonly prefixLength: number
  /** By default, the interface that has another address of the subnet. */
  readonly interface?: string
}

export type CommandName = 'instantiate' | 'terminate' | 'cleanup' | 'startMonitor' | 'stopMonitor'

export interface ComponentCommand {
  /** The absolute path of the executable. */
  readonly path: string
  readonly arguments: readonly string[]
  readonly timeoutMs: number
  /** Environment variables added to the component's environment for this command. */
  readonly environment?: Readonly<Record<string, string>>
}

/** A command that exits with 0 while the component runs on this host. */
export interface PeriodicMonitor extends ComponentCommand {
  readonly intervalMs: number
  /**
   * Exit codes that mean "stopped"; other non-zero codes mean "failed". By default, all non-zero codes mean "stopped".
   */
  readonly stoppedCodes?: readonly number[]
}

/** The component callbacks that have a response timeout, given in milliseconds. */
export type CallbackName = 'terminate' | 'set' | 'remove' | 'quiesce'

export interface Healthcheck {
  readonly key: string
  readonly periodMs: number
  readonly maxDurationMs: number
}

/**
 * A workload assigned to a service unit. It consists of component service instances, which go to the unit's components.
 */
export interface ServiceInstance {
  readonly name: string
  readonly group: string
  readonly rank: number
  readonly activeAssignments: number
  readonly standbyAssignments: number
  readonly parts: readonly ComponentServiceInstance[]
  /** The service units preferred for this instance, with their ranks. */
  readonly rankedUnits: Readonly<Record<string, number>>
  /** The service instances that must be active for this one, and how long their absence is tolerated. */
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
  /** The component service instances of the same service instance that must be assigned before this one. */
  readonly dependencies: readonly string[]
}

export function allUnits({ applications }: Pick<AmfModel, 'applications'>): readonly ServiceUnit[] {
  return applications.flatMap(({ groups }) => groups.flatMap(({ units }) => units))
}

export function allComponents(model: AmfModel): readonly Component[] {
  return allUnits(model).flatMap(({ components }) => components)
}
