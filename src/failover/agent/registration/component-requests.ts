// Handles client requests to a node's agent (spec: ais 9.5, 9.8): registration, health monitoring and assignment
// queries. In: requests. Out: replies, errors with codes, failure reports.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { ClusterError } from '../../../connection/core/errors.js'
import { quoteValue } from '../../../connection/core/validation/arguments.js'
import { type Component, ERROR_RECOVERIES, type ErrorRecovery } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { possibleCopiesOf } from '../../manager/copies/run-state.js'
import { type ReadinessState, readinessOf } from '../../manager/explanations/overview.js'
import { AmfManager } from '../../manager/manager.js'
import type { Host } from '../host/host.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import type { ComponentReply, ComponentRequest, ComponentStatus, ProtectionMember } from './component-frames.js'
import { HealthWatch } from './component-health.js'
import { ProcessWatches } from './component-processes.js'
import type { ComponentRegistry } from './component-registry.js'
import type { ConnectedProgram } from './component-server.js'
import { protectionGroupOf, workNameOf } from './component-work.js'

export interface ComponentEnvironment {
  readonly manager: AmfManager
  readonly registry: ComponentRegistry
  /** The component runs on this node. */
  isLocal(component: string): boolean
  failed(component: string, recovery: ErrorRecovery, reason: string): void
  /** Resolves when the manager has recorded the error; rejects if it refuses the report. */
  report(component: string, recovery: ErrorRecovery, reason: string): Promise<void>
  clear(component: string): Promise<void>
  /** Resolves when `manager` has applied every command that was committed before the call. */
  sync(): Promise<unknown>
  warn(words: string): void
  outcomeOf(component: string, pid: number): ProcessOutcome | undefined
}

interface StartedHealthcheck {
  readonly component: string
  readonly key: string
  readonly program: ConnectedProgram
  readonly watch: HealthWatch
}

type Asked<Name extends ComponentRequest['ask']> = Extract<ComponentRequest, { readonly ask: Name }>

/** The default health check for library components that have none configured. */
const LIBRARY_CHECK = { key: '', periodMs: 5000, maxDurationMs: 5000 }
const NOTHING: ComponentReply = {}
/** How long to wait for a process to exit after its connection has closed. */
const PROCESS_END_MS = 200
const LOOK_MS = 10

export class ComponentRequests {
  readonly #host: Host
  readonly #environment: ComponentEnvironment
  readonly #processes: ProcessWatches
  #healthchecks: StartedHealthcheck[] = []
  /** The component service instances that each client tracks, with the members last sent to it. */
  readonly #tracked = new Map<ConnectedProgram, Map<string, string>>()
  /** The registered components whose clients track their readiness, with the state last sent. */
  readonly #readiness = new Map<string, ReadinessState>()

  constructor(host: Host, environment: ComponentEnvironment) {
    this.#host = host
    this.#environment = environment
    this.#processes = new ProcessWatches(
      host,
      ({ component, pid, recovery }) =>
        environment.failed(component, recovery, `process ${pid} or a descendant has ended`),
      (component, pid) => environment.outcomeOf(component, pid),
    )
  }

  /** Executes a request. Rejects with the error to return to the client. */
  async perform(program: ConnectedProgram, request: ComponentRequest): Promise<ComponentReply> {
    checkRequest(request)
    if (this.#environment.manager.state === undefined) throw refusal(CsError.TRY_AGAIN, 'the manager has no model yet')
    // Let the client's earlier responses take effect first.
    await new Promise<void>(resolve => this.#host.setImmediate(resolve))
    switch (request.ask) {
      case 'register':
        return this.#register(program, request)
      case 'unregister':
        return this.#unregister(program, request.component)
      case 'checkHealth':
        return this.#checkHealth(program, request.component)
      case 'startHealthcheck':
        return this.#startHealthcheck(program, request)
      case 'confirmHealthcheck':
        return this.#confirmHealthcheck(request)
      case 'stopHealthcheck': {
        const { component, key = undefined } = request
        if (this.#stopHealthchecks(each => each.component === component && (key ?? each.key) === each.key))
          return NOTHING
        throw refusal(CsError.NOT_EXIST, 'there is no such health check')
      }
      case 'watchProcess':
        return this.#watchProcess(request)
      case 'unwatchProcess':
        return this.#unwatchProcess(request)
      case 'haState':
        return this.#haState(request)
      case 'confirmActive':
        return this.#confirmActive(program, request)
      case 'members':
        return { members: this.#membersOf(request.work) }
      case 'track':
        return this.#track(program, request.work)
      case 'untrack':
        if (this.#tracked.get(program)?.delete(request.work) === true) return NOTHING
        throw refusal(CsError.NOT_EXIST, `'${request.work}' is not tracked`)
      case 'reportError':
        this.#componentOf(request.component)
        await this.#environment.report(request.component, request.recovery, request.reason)
        return NOTHING
      case 'clearError':
        this.#componentOf(request.component)
        await this.#environment.clear(request.component)
        return NOTHING
      case 'names':
        return { names: distinguishedNamesOf(AmfManager.contextOf(this.#environment.manager)!) }
      case 'status':
        this.#componentOf(request.component)
        return { status: this.#statusOf(request.component)! }
      case 'trackReadiness':
        return this.#trackReadiness(program, request.component)
      default:
        throw refusal(CsError.INVALID_PARAM, 'unknown request')
    }
  }

  /** Notifies trackers of readiness and of protection groups. Called after each change of the manager's state. */
  review(): void {
    for (const component of this.#readiness.keys()) this.#sendReadiness(component)
    for (const [program, works] of this.#tracked) {
      for (const [work, known] of works) {
        const members = protectionGroupOf(AmfManager.contextOf(this.#environment.manager)!, work) ?? []
        const now = JSON.stringify(members)
        if (now === known) continue
        works.set(work, now)
        program.send({ kind: 'members', work, members })
      }
    }
  }

  /** Stops all health checks and process watches of a component that is stopping. */
  forget(component: string): void {
    this.#stopHealthchecks(each => each.component === component)
    this.#processes.forget(component)
    this.#readiness.delete(component)
  }

  disconnected(program: ConnectedProgram): void {
    this.#tracked.delete(program)
    this.#stopHealthchecks(each => each.program === program)
    for (const component of this.#environment.registry.componentsOf(program)) this.#lost(component)
  }

  /** Reports a lost connection. If the process is watched, waits briefly for its exit, which is more informative. */
  async #lost(component: string): Promise<void> {
    const { registry } = this.#environment
    const program = registry.programOf(component)
    const isLost = () => registry.programOf(component) === program
    for (let waitedMs = 0; this.#processes.has(component) && waitedMs < PROCESS_END_MS; waitedMs += LOOK_MS) {
      this.#processes.look()
      await new Promise<void>(resolve => this.#host.setTimeout(resolve, LOOK_MS))
    }
    if (isLost()) this.#environment.failed(component, 'no_recommendation', 'has ended its connection to the agent')
  }

  /** Throws if there is no component with that name. */
  #componentOf(name: string, code: CsErrorCode = CsError.NOT_EXIST): Component {
    const component = this.#environment.manager.componentOf(name)
    if (component === undefined) throw refusal(code, `there is no component '${name}'`)
    return component
  }

  #register(
    program: ConnectedProgram,
    { component: name, proxy, marksWrites }: Asked<'register' | 'unregister'>,
  ): ComponentReply {
    const { registry, manager } = this.#environment
    const component = this.#componentOf(name, CsError.INVALID_PARAM)
    if (registry.programOf(name) !== undefined)
      throw refusal(CsError.EXIST, `the component '${name}' is already registered`)
    if (proxy !== undefined) {
      const isProxy =
        registry.programOf(proxy) === program && registry.isActiveFor(proxy, component.proxyInstance ?? '')
      if (!isProxy) throw refusal(CsError.BAD_OPERATION, `'${proxy}' is not an active proxy of '${name}' on this node`)
    }
    if (!registry.isExpected(name)) {
      const isEnded = manager.state?.components.get(name)?.presence === 'uninstantiated'
      const reason = `the availability manager has not started the component '${name}' on this node`
      throw refusal(isEnded ? CsError.TRY_AGAIN : CsError.BAD_OPERATION, reason)
    }
    registry.register(name, program)
    if (marksWrites === undefined) {
      this.#environment.warn(
        `${name} uses a library before version 0.5.0, so its writes to checkpoints, maps and queues can be applied ` +
          'after another process has taken over',
      )
    }
    return NOTHING
  }

  /** A component that unregisters without being ordered to stop has failed. */
  #unregister(program: ConnectedProgram, name: string): ComponentReply {
    this.#checkRegistered(program, name)
    this.#environment.failed(name, 'no_recommendation', 'has unregistered')
    this.#environment.registry.forget(name)
    return NOTHING
  }

  #checkRegistered(program: ConnectedProgram, name: string): void {
    if (this.#environment.registry.programOf(name) !== program)
      throw refusal(CsError.NOT_EXIST, `this client has not registered a component '${name}'`)
  }

  #checkHealth(program: ConnectedProgram, component: string): ComponentReply {
    const { healthchecks } = this.#componentOf(component)
    for (const check of healthchecks.length > 0 ? healthchecks : [LIBRARY_CHECK]) {
      this.#watchHealth(program, component, check, 'no_recommendation')
    }
    return NOTHING
  }

  #startHealthcheck(program: ConnectedProgram, request: Asked<'startHealthcheck'>): ComponentReply {
    const { component, key, isAsked, recovery } = request
    const check = this.#componentOf(component).healthchecks.find(each => each.key === key)
    if (check === undefined) throw refusal(CsError.NOT_EXIST, `'${component}' has no health check '${key}'`)
    if (this.#findHealthcheck(component, key) !== undefined) {
      throw refusal(CsError.EXIST, `the health check '${key}' is already running`)
    }
    this.#watchHealth(program, component, check, recovery, isAsked)
    return NOTHING
  }

  #watchHealth(
    program: ConnectedProgram,
    component: string,
    { key, periodMs, maxDurationMs }: Component['healthchecks'][number],
    recovery: ErrorRecovery,
    isAsked = true,
  ): void {
    const ask = () => program.call(component, { call: 'healthcheck', key }, maxDurationMs)
    const failed = (reason: string) => this.#environment.failed(component, recovery, reason)
    const watch = new HealthWatch(this.#host, periodMs, isAsked ? ask : undefined, failed)
    this.#healthchecks.push({ component, key, program, watch })
  }

  #findHealthcheck(component: string, key: string): StartedHealthcheck | undefined {
    return this.#healthchecks.find(each => each.component === component && each.key === key)
  }

  #confirmHealthcheck({ component, key, isHealthy }: Asked<'confirmHealthcheck'>): ComponentReply {
    const check = this.#findHealthcheck(component, key)
    if (check === undefined) throw refusal(CsError.NOT_EXIST, `the health check '${key}' has not been started`)
    if (check.watch.confirm === undefined)
      throw refusal(CsError.INVALID_PARAM, 'this health check is invoked by the manager, not by the component')
    check.watch.confirm(isHealthy)
    return NOTHING
  }

  #stopHealthchecks(isMeant: (check: StartedHealthcheck) => boolean): boolean {
    const stopped = this.#healthchecks.filter(isMeant)
    for (const { watch } of stopped) watch.stop()
    this.#healthchecks = this.#healthchecks.filter(each => !stopped.includes(each))
    return stopped.length > 0
  }

  #watchProcess({ ask: _, ...watch }: Asked<'watchProcess'>): ComponentReply {
    const { component, pid } = watch
    this.#componentOf(component)
    const presence = this.#environment.manager.state?.components.get(component)?.presence ?? ''
    if (!this.#environment.isLocal(component) || !['instantiating', 'instantiated', 'restarting'].includes(presence)) {
      throw refusal(CsError.FAILED_OPERATION, `'${component}' does not run on this node`)
    }
    if (!this.#host.hasProcessTable) throw refusal(CsError.NOT_SUPPORTED, 'passive monitoring needs the /proc of Linux')
    if (!this.#processes.start(watch)) throw refusal(CsError.INVALID_PARAM, `there is no process ${pid}`)
    return NOTHING
  }

  #unwatchProcess({ component, pid, isWithDescendants, ends }: Asked<'unwatchProcess'>): ComponentReply {
    if (this.#processes.stop(component, pid, isWithDescendants, ends)) return NOTHING
    throw refusal(CsError.NOT_EXIST, 'the process is not being monitored')
  }

  #haState({ component, work }: Asked<'haState' | 'confirmActive'>): ComponentReply {
    this.#componentOf(component)
    const members = this.#membersOf(work)
    const state =
      this.#environment.registry.stateOf(component, work) ?? members.find(each => each.component === component)?.state
    if (state === undefined) throw refusal(CsError.NOT_EXIST, `'${component}' has no assignment for '${work}'`)
    return { state }
  }

  /** A node rejoins only after its components have stopped, so a program that is still registered has no successor. */
  async #confirmActive(
    program: ConnectedProgram,
    { component, work }: Asked<'haState' | 'confirmActive'>,
  ): Promise<ComponentReply> {
    await this.#environment.sync()
    const { manager, registry } = this.#environment
    const parts = AmfManager.contextOf(manager)?.partsOf({ component }) ?? []
    const mayBeActive = parts.some(part => part.mayBeActive && workNameOf(part) === work)
    return { isActive: mayBeActive && registry.programOf(component) === program }
  }

  #statusOf(component: string): ComponentStatus | undefined {
    return componentStatusOf(AmfManager.contextOf(this.#environment.manager)!, component)
  }

  #trackReadiness(program: ConnectedProgram, component: string): ComponentReply {
    this.#checkRegistered(program, component)
    this.#sendReadiness(component)
    return NOTHING
  }

  #sendReadiness(component: string): void {
    const readiness = this.#statusOf(component)?.readiness
    if (readiness === undefined || readiness === this.#readiness.get(component)) return
    this.#readiness.set(component, readiness)
    this.#environment.registry.programOf(component)?.send({ kind: 'readiness', component, readiness })
  }

  #membersOf(work: string): readonly ProtectionMember[] {
    const members = protectionGroupOf(AmfManager.contextOf(this.#environment.manager)!, work)
    if (members === undefined) throw refusal(CsError.NOT_EXIST, `there is no component service instance '${work}'`)
    return members
  }

  #track(program: ConnectedProgram, work: string): ComponentReply {
    const members = this.#membersOf(work)
    const works = this.#tracked.get(program) ?? new Map<string, string>()
    this.#tracked.set(program, works.set(work, JSON.stringify(members)))
    return { members }
  }
}

const FIELDS: Readonly<Record<string, (value: unknown) => boolean>> = {
  component: isText,
  proxy: isText,
  key: isText,
  work: isText,
  reason: isText,
  recovery: value => ERROR_RECOVERIES.some(each => each === value),
  pid: Number.isInteger,
  depth: Number.isInteger,
  ends: Number.isInteger,
}

function isText(value: unknown): boolean {
  return typeof value === 'string'
}

/** Validates a request, because the client may use another library version, or none. */
function checkRequest(request: ComponentRequest): void {
  for (const [name, value] of Object.entries(request ?? {})) {
    if (FIELDS[name]?.(value) === false)
      throw refusal(CsError.INVALID_PARAM, `${name} is invalid: ${quoteValue(value)}`)
  }
}

function refusal(code: CsErrorCode, reason: string): ClusterError {
  return new ClusterError(code, reason)
}

// Describes components to local clients. In: the manager's state. Out: the names of the model, and the status of one
// component. Changes nothing.

/** The distinguished names of all components and component service instances. */
function distinguishedNamesOf({ catalog }: ManagerContext): readonly string[] {
  const works = [...catalog.instances.values()].flatMap(({ dn, instance }) =>
    instance.parts.map(({ name }) => workNameOf({ instance: dn, part: name })),
  )
  return [...catalog.components.keys(), ...works]
}

/** Returns undefined if the model has no such component. */
function componentStatusOf(context: ManagerContext, dn: string): ComponentStatus | undefined {
  const known = context.catalog.components.get(dn)
  if (known === undefined) return undefined
  const unit = context.catalog.units.get(known.unitDn)!
  const parts = context.partsOf({ component: dn })
  const isShuttingDown = context.adminOf(...unit.around, ...parts.map(({ instance }) => instance)) === 'shutting_down'
  const isLosingWork = parts.some(part => part.state === 'active' && !context.isPlannedActive(part.instance, unit.dn))
  return {
    capability: known.component.capability,
    readiness: readinessOf(context, unit),
    operation: isShuttingDown ? 'shutdown' : isLosingWork ? 'switchover' : 'none',
    isEnabled: context.unit(unit).isEnabled,
    hasUnconfirmedStop:
      unit.components.some(each => context.component(each).presence === 'termination_failed') ||
      possibleCopiesOf(context, unit.components).length > 0,
  }
}
