// A state of the search: the manager, and three hosts with their true condition, their history and their agent. Hosts
// are interned, so a state has a short key. A Turn is the draft of the next state, on which one move of one node works.

import type { AmfModel } from '../../../../src/engine/config/amf/model.js'
import type { ComponentEvent, MonitorOutcome, Probed } from '../../../../src/failover/agent/state/component-state.js'
import { hasRule } from '../../../../src/replication/consensus/feature-rules.js'
import type { Action } from '../tool-exit-codes.js'
import { ComponentStates, type Knowledge, type Step } from './component-states.js'
import {
  type Code,
  canonicalText,
  type Input,
  type ManagerState,
  ManagerStates,
  type NodeView,
} from './manager-states.js'
import {
  ADDRESS_POLICY,
  type Fencing,
  modelOf,
  policyOf,
  SERVICES,
  type Service,
  type ServiceName,
} from './services.js'

export type Defect =
  /** A typo, a late disk or a dead engine, as tool-exit-codes.ts defines it for each tool. */
  | 'misconfigured'
  | `${Action} ${'fails' | 'hangs' | 'is missing'}`
  | `monitor ends with ${number | string}`
  | 'not installed'
  | 'start fails after the launch'
  | 'stop returns early'
  | 'processes survive SIGKILL'

interface Truth {
  readonly hasPower: boolean
  readonly hasLink: boolean
  readonly hasGuard: boolean
  readonly workload: 'none' | 'tracked' | 'outside'
  readonly health: 'healthy' | 'busy' | 'hung'
  /** A stop takes effect later. */
  readonly isExiting: boolean
  readonly hasHelper: boolean
  readonly defect: Defect | undefined
  readonly isFenceBroken: boolean
  readonly address: 'none' | 'managed' | 'foreign'
  /** The next removal of the address fails. */
  readonly isAddressStuck: boolean
}

/** What has happened on a host since its last accepted stop. The shipped code never sees it. */
interface History {
  /** How far the manager's starts have come. */
  readonly progress: 'none' | 'tried' | 'refused' | 'up'
  /** The result of the last start command, until a stop command succeeds. */
  readonly launch: 'unfinished' | 'succeeded' | undefined
  /** The last start command has failed without leaving a process, before the workload had come up on any node. */
  readonly hasFailedUntracked: boolean
  readonly byHand: 'copy' | 'restart' | undefined
  /** No monitor has shown yet that the workload runs on this host, and outside the tracked processes. */
  readonly isHidden: boolean
  /** The last run of the monitor has succeeded. */
  readonly wasHealthy: boolean
  /** A stop command has succeeded on the workload, which still runs. */
  readonly hasIgnoredStop: boolean
  /** The command of the stop in progress has failed. */
  readonly hasStopFailed: boolean
  /** Any stop command since the last start. */
  readonly hasStopSucceeded: boolean
  /** One of them has ended a healthy workload that was restarted by hand. */
  readonly hadHealthyStop: boolean
  /** The agent has tried to stop a copy. */
  readonly wasSuspected: boolean
  /** Whether a probe has succeeded `beside` an active node, or has confirmed a copy `alone`. */
  readonly sight: 'none' | 'beside' | 'alone' | 'unclear'
  /** The monitor has succeeded, or maintenance mode has ended, without tracked processes. */
  readonly hasOutlived: boolean
  /** An administrator has run `repair`. */
  readonly isVouched: boolean
  /** An administrator has made sure that nothing runs after a failed cleanup, and no start has succeeded since. */
  readonly wasStoppedByHand: boolean
  readonly wasTrackedAtHold: boolean
  /** Neither a start nor the periodic monitor has succeeded since maintenance mode. Set only with retries. */
  readonly isUnproven: boolean
  /** A fault has occurred for which the manual promises no evidence of a stop. */
  readonly mayLackEvidence: boolean
  /** A start has ended a failed cleanup. */
  readonly wasRetried: boolean
  /** How the workload has come up so far, on any node. A stop does not reset this. */
  readonly pastRuns: 'none' | 'tracked' | 'mixed'
}

/** Why the agent runs commands. `abandon`: it has lost the majority, or its guard has lost it. */
export type Job =
  | 'order'
  | 'old order'
  | 'abandon'
  | 'leftovers'
  | 'join'
  | 'required'
  | 'periodic'
  | 'leave'
  | 'close'
  | 'adopt'

interface Agent {
  readonly agent: 'none' | 'joining' | 'joined'
  /** False from a boot until the next join. */
  readonly isKnownBoot: boolean
  readonly server: Knowledge
  readonly addressState: Knowledge
  readonly job: Job | undefined
  readonly task: 'spawn' | 'start' | 'await' | 'examine' | 'check' | 'stop' | 'sweep' | 'monitor' | 'probe' | undefined
  /** The facts of the probe in progress. */
  readonly attempt: number
  readonly othersBefore: Probed['othersBefore'] | undefined
  /** The result of a start or a slow probe that the agent has yet to see. */
  readonly lateOutcome: MonitorOutcome
  /** Set if the agent will not get the guard's state after this cleanup: the state that it has kept. */
  readonly staleState: Knowledge | undefined
  /** A resource agent has refused its last probe. */
  readonly hasRefused: boolean
}

export type HostFields = Truth & History & Agent

export interface Host extends HostFields {
  readonly id: number
  /** By field and value: the host that differs only in that. */
  readonly variants: Map<string, Map<unknown, Host>>
}

export interface World {
  readonly manager: ManagerState
  readonly hosts: readonly Host[]
}

export const NO_WORKLOAD = {
  workload: 'none',
  health: 'healthy',
  isExiting: false,
  isHidden: false,
  hasIgnoredStop: false,
} as const
export const NO_HISTORY = {
  progress: 'none',
  launch: undefined,
  hasFailedUntracked: false,
  byHand: undefined,
  wasHealthy: false,
  hasStopFailed: false,
  hasStopSucceeded: false,
  hadHealthyStop: false,
  wasSuspected: false,
  sight: 'none',
  hasOutlived: false,
  isVouched: false,
  wasStoppedByHand: false,
  wasTrackedAtHold: false,
  isUnproven: false,
  wasRetried: false,
  mayLackEvidence: false,
} as const
export const NO_PROBE = { attempt: 0, othersBefore: undefined, lateOutcome: undefined } as const
export const NO_JOB = { job: undefined, task: undefined, staleState: undefined, ...NO_PROBE } as const

const models = new Map<string, AmfModel>()
/** By manager class, model and level. Services with the same keys share a table, and so do the mutants of `step`. */
const managerTables = new WeakMap<object, Map<string, ManagerStates>>()

export interface Cluster {
  readonly service: ServiceName
  readonly fencing: Fencing
  /** The feature level of the manager. */
  readonly level: number
}

/** The tables for one cluster. */
export class Setup {
  readonly service: Service
  readonly fencing: Fencing
  readonly canReset: boolean
  /** A takeover from a lost node rests on assumption 1. */
  readonly reliesOnLease: boolean
  readonly managers: ManagerStates
  readonly servers: ComponentStates
  readonly addresses: ComponentStates
  readonly newHost: Host
  readonly #hosts = new Map<string, Host>()
  readonly #fields: readonly (keyof HostFields)[]

  constructor(code: Code, { service, fencing, level }: Cluster) {
    this.service = SERVICES[service]
    this.fencing = fencing
    this.canReset = fencing === 'fence' || fencing === 'watchdog'
    this.reliesOnLease = !this.canReset && (fencing === 'none' || !hasRule(level, 'declaredFencing'))
    const model = models.get(service + fencing) ?? modelOf(this.service, fencing)
    models.set(service + fencing, model)
    const tables = managerTables.get(code.AmfManager) ?? new Map<string, ManagerStates>()
    const key = JSON.stringify([model, level])
    this.managers = tables.get(key) ?? new ManagerStates(code, model, level)
    managerTables.set(code.AmfManager, tables.set(key, this.managers))
    this.servers = new ComponentStates(code, policyOf(this.service, model))
    this.addresses = new ComponentStates(code, ADDRESS_POLICY)
    const fields: HostFields = {
      ...NO_WORKLOAD,
      ...NO_HISTORY,
      ...NO_JOB,
      pastRuns: 'none',
      hasPower: true,
      hasLink: true,
      hasGuard: true,
      hasHelper: false,
      defect: undefined,
      isFenceBroken: false,
      address: 'none',
      isAddressStuck: false,
      agent: 'joining',
      isKnownBoot: false,
      server: this.servers.unprobed,
      addressState: this.addresses.unprobed,
      hasRefused: false,
    }
    this.#fields = Object.keys(fields) as (keyof HostFields)[]
    this.newHost = this.#intern(fields)
  }

  variant(host: Host, field: string, value: unknown): Host {
    const known = host.variants.get(field) ?? host.variants.set(field, new Map()).get(field)!
    return known.get(value) ?? known.set(value, this.#intern({ ...host, [field]: value })).get(value)!
  }

  #intern(fields: HostFields): Host {
    const values = this.#fields.map(name => fields[name])
    const key = values.map(value => (typeof value === 'object' ? value.id : value)).join()
    return (
      this.#hosts.get(key) ?? this.#hosts.set(key, { ...fields, id: this.#hosts.size, variants: new Map() }).get(key)!
    )
  }
}

export class Turn implements World {
  readonly setup: Setup
  readonly service: Service
  readonly hosts: Host[]
  readonly steps: Step[] = []
  manager: ManagerState
  node: number
  violation: string | undefined
  /** Set if the move turns out to be impossible, or needs a fault that is not generated. */
  isExcluded = false
  /** The role of the host that this move has reset. */
  reset: string | undefined
  /** Set to record a history. */
  lines: string[] | undefined

  constructor(setup: Setup, { manager, hosts }: World, node: number) {
    this.setup = setup
    this.service = setup.service
    this.manager = manager
    this.hosts = hosts.slice()
    this.node = node
  }

  get host(): Host {
    return this.hosts[this.node]!
  }

  get view(): NodeView {
    return this.manager.nodes[this.node]!
  }

  get hasProcesses(): boolean {
    return this.host.workload === 'tracked' || this.host.hasHelper
  }

  get isActiveElsewhere(): boolean {
    return this.someOther((_, { isIdle }) => !isIdle)
  }

  someOther(test: (host: Host, view: NodeView) => boolean): boolean {
    return this.hosts.some((host, node) => node !== this.node && test(host, this.manager.nodes[node]!))
  }

  set(change: Partial<HostFields>, node = this.node): void {
    let host = this.hosts[node]!
    for (const name in change) {
      const value = change[name as keyof HostFields]
      if (host[name as keyof HostFields] !== value) host = this.setup.variant(host, name, value)
    }
    this.hosts[node] = host
  }

  setAll(change: Partial<HostFields>): void {
    for (const node of this.hosts.keys()) this.set(change, node)
  }

  step(event: ComponentEvent, component: 'server' | 'addressState' = 'server'): Step {
    const step = this.setup[component === 'server' ? 'servers' : 'addresses'].step(this.host[component], event)
    this.steps.push(step)
    this.lines?.push(`${brief(event)} -> ${brief(step.next.state)}`)
    if (step.next !== this.host[component]) this.hosts[this.node] = this.setup.variant(this.host, component, step.next)
    return step
  }

  /** Returns false if the manager refuses the command. */
  submit(input: Input, node = this.node): boolean {
    return this.submitLazily(JSON.stringify(input), () => input, node)
  }

  /** `key` must identify the command, which is built only once. */
  submitLazily(key: string, input: () => Input, node = this.node): boolean {
    const { next, isDone, keepsOrder, violation } = this.setup.managers.decide(this.manager, node, key, input)
    this.manager = next
    if (violation !== undefined) this.violation ??= `invariant: ${violation}`
    for (let each = 0; each < keepsOrder.length; each++)
      if (!keepsOrder[each] && this.hosts[each]!.job === 'order') this.set({ job: 'old order' }, each)
    return isDone
  }

  check(isTrue: boolean, violation: string): void {
    if (!isTrue) this.violation ??= violation
  }
}

function brief(value: unknown): string {
  return canonicalText(value).replaceAll(/"evidence":"",?|"/g, '')
}
