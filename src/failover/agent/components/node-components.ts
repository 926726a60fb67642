// Manages all components of a node, and their requests to the agent. In: the manager's orders, and its state after each
// change. Out: order results, and component errors.

import { constants } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../../../base/cs-errors.js'
import { ClosedError, ClusterError } from '../../../connection/core/errors.js'
import type { Component, ErrorRecovery } from '../../../engine/config/amf/model.js'
import { isProbed } from '../../../engine/config/amf/probe-default.js'
import { leavesProcesses } from '../../manager/copies/tracking.js'
import { mayRestoreAddress } from '../../manager/fitness.js'
import { type AmfAnswer, type AmfCommand, AmfManager, type AmfOrder } from '../../manager/manager.js'
import { type CatalogUnit, isPreinstantiable, nodeDnOf, unitDnOf } from '../../manager/model/catalog.js'
import { needsRestart } from '../../manager/model/model-diff.js'
import { copyAgainst } from '../../manager/start-gate.js'
import { cleanupTimeOf } from '../../manager/times.js'
import { AddressProgram, withAddressCommands } from '../addresses/address-program.js'
import { NodeAddresses } from '../addresses/node-addresses.js'
import type { MonitorCommand } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'
import { AGENT_VARIABLE, type ComponentWork } from '../registration/component-frames.js'
import { ComponentRegistry } from '../registration/component-registry.js'
import { ComponentRequests } from '../registration/component-requests.js'
import { ComponentServer, type ComponentServerListener } from '../registration/component-server.js'
import { ActiveHistory, activeRoleOf, standbyRankOf, workNameOf } from '../registration/component-work.js'
import type { CoordinationSocket } from '../registration/coordination-socket.js'
import type { StopMode } from '../state/component-state.js'
import { isStartUnfinished } from '../state/views.js'
import { AwareProgram } from './aware-program.js'
import { evidenceMonitorOf } from './cleanup-settings.js'
import { type CleanupFailure, ComponentCleanups } from './component-cleanups.js'
import { checkUser, graceMsOf } from './component-commands.js'
import { MonitoredProgram } from './component-monitor.js'
import { ComponentProbes, type ProbeHost } from './component-probes.js'
import type { ComponentProgram } from './component-program.js'
import { ComponentStarts } from './component-starts.js'
import { ConsecutiveFailures } from './consecutive-failures.js'
import { Findings } from './findings.js'
import { HeldComponents } from './held-components.js'
import { LocalProgram } from './local-program.js'
import { PolledProgram } from './polled-program.js'
import { ProgramTrialRunner } from './program-trial-runner.js'
import { ProxiedProgram } from './proxied-program.js'
import { TrialRunner } from './trial-runner.js'
import { UnstoppableCopies } from './unstoppable-copies.js'

export interface ManagerAccess {
  readonly manager: AmfManager
  /** True while the agent has joined, and commands can be committed. */
  readonly mayReport?: boolean
  submit(command: AmfCommand): Promise<AmfAnswer>
  warn(words: string): void
  /** Throws if this node has not accepted the application of the component. */
  checkStart?(dn: string): void
  /** The unit as it is in force, if this node has not accepted its application. */
  refusedUnit?(dn: string): CatalogUnit | undefined
  /** False unless the component passes the test in a model that this node accepts. Ask before a trial. */
  acceptsComponent?(dn: string, test: (component: Component) => boolean): Promise<boolean>
}

export interface ReplicaAccess extends ManagerAccess {
  /** Resolves when the replica has applied every command committed before the call. */
  sync(): Promise<AmfManager>
  /** Changes when the manager loses its state, and so the numbers of its orders. */
  readonly stateId?: string | undefined
}

const AGAIN_MS = 1000
const SYNC_AGAIN_MS = 200
const ANSWER_POLL_MS = 20
/** After a start beside an untracked workload: the time in which a second server gives up on a port that is in use. */
const TRACKING_CHECK_MS = 2000
/** The environment variables that let components find their agent's daemon if it is not the default one. */
const DAEMON_VARIABLES = ['COROSYNC_IPC_PREFIX', 'COROSYNC_IPC_DIR', 'COROSYNC_SERVICES_SOCKET']
const REMOVABLE_SETTINGS = { stopTimeoutMs: undefined, monitorStoppedCodes: undefined, monitorFailures: undefined }
const REFUSALS = {
  not_exist: CsError.NOT_EXIST,
  bad_operation: CsError.BAD_OPERATION,
  no_op: CsError.BAD_OPERATION,
} as const

export class NodeComponents {
  readonly addresses: NodeAddresses
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ReplicaAccess
  readonly #path: string | undefined
  /** The folder that holds the socket for components. */
  #folder: string | undefined
  readonly #programs = new Map<string, ComponentProgram>()
  /** The configuration from which each program was created. */
  readonly #configured = new Map<string, Component>()
  /** Each component's configuration, with this agent's environment variables added. */
  readonly #runnable = new Map<string, Component>()
  readonly #polled = new Map<string, PolledProgram>()
  readonly #aware = new Map<string, AwareProgram>()
  /** The number of cleanups of each component, used to discard errors from before the latest one. */
  readonly #ends = new Map<string, number>()
  readonly findings: Findings
  readonly probes: ComponentProbes
  readonly #unstoppable: UnstoppableCopies
  readonly #trials: TrialRunner
  readonly #programTrials: ProgramTrialRunner
  readonly #cleanups: ComponentCleanups
  readonly #starts: ComponentStarts
  /** The cleanups in progress. Errors of these components are not reported as failures. */
  readonly #cleaning = new Map<string, Promise<void>>()
  /** For each component whose last cleanup failed, the number of the order that requested it. */
  readonly #failedCleanups = new Set<string>()
  readonly #failures = new ConsecutiveFailures()
  readonly #running = new Set<string>()
  readonly held: HeldComponents
  readonly #history = new ActiveHistory()
  readonly #registry: ComponentRegistry
  readonly #requests: ComponentRequests
  /** `#server` accepts this agent's components; `#hostServer` accepts other clients on this host. */
  readonly #server: ComponentServer
  readonly #hostServer: ComponentServer
  readonly #sharing: CoordinationSocket | undefined
  readonly #guardEnded = (line: string): void => this.#access.warn(line)
  #hostListening: Promise<void> | undefined
  #listening: Promise<void> | undefined

  /**
   * `path`: the socket for clients that this agent did not start. `sharing`: the coordination server of an embedded
   * node.
   */
  constructor(host: Host, node: string, access: ReplicaAccess, path?: string, sharing?: CoordinationSocket) {
    this.#host = host
    this.addresses = new NodeAddresses(host, words => this.#access.warn(words))
    this.#sharing = sharing
    this.#nodeDn = nodeDnOf(node)
    this.#access = access
    this.#path = path
    guardOf(host).listeners.add(this.#guardEnded)
    this.#cleanups = new ComponentCleanups(host, words => access.warn(words))
    this.#starts = new ComponentStarts(host, this.#cleanups)
    const runnable: ProbeHost['runnable'] = ({ dn, component }) => this.#withVariables(dn, component)
    this.#unstoppable = new UnstoppableCopies(host, this.#nodeDn, { access, runnable })
    this.#trials = new TrialRunner(host, this.#nodeDn, access, dn =>
      this.#running.has(dn) ? this.#runnable.get(dn) : undefined,
    )
    this.#programTrials = new ProgramTrialRunner(host, this.#nodeDn, access, async (dn, component) => {
      await this.#sharing?.listen()
      return this.#withVariables(dn, component)
    })
    this.findings = new Findings(host, this.#nodeDn, access, this.#cleanups.states, this.#unstoppable)
    this.probes = new ComponentProbes(host, this.#nodeDn, {
      access,
      cleanups: this.#cleanups,
      starts: this.#starts,
      findings: this.findings,
      runnable,
      endAll: names => this.endAll(names),
    })
    this.held = new HeldComponents(host, {
      cleanups: this.#cleanups,
      running: this.#running,
      open: dn => ({ program: this.#programOf(dn), component: this.#runnable.get(dn)! }),
      definitionOf: dn => {
        const component = access.manager.componentOf(dn)
        return component && this.#withVariables(dn, component)
      },
      forget: dn => {
        this.#ends.set(dn, (this.#ends.get(dn) ?? 0) + 1)
        for (const each of [this.#running, this.#programs]) each.delete(dn)
        this.probes.forget(dn)
      },
      probe: units => this.probes.probe(units),
      endAll: names => this.endAll(names),
    })
    this.#registry = new ComponentRegistry(host, component => this.#requests.forget(component))
    this.#requests = new ComponentRequests(host, {
      get manager() {
        return access.manager
      },
      registry: this.#registry,
      isLocal: component => this.#isLocal(component),
      failed: (component, recovery, reason) => this.#failed(component, recovery, reason),
      report: (component, recovery, reason) => this.#order({ do: 'error', component, recovery, reason }),
      clear: name => this.#order({ do: 'administer', operation: 'repaired', name }),
      sync: () => access.sync(),
      warn: words => access.warn(words),
      outcomeOf: (component, pid) => this.#aware.get(component)?.outcomeOf(pid),
    })
    const listener: ComponentServerListener = {
      asked: (program, request) => this.#requests.perform(program, request),
      disconnected: program => this.#requests.disconnected(program),
    }
    this.#server = new ComponentServer(host, listener)
    this.#hostServer = new ComponentServer(host, listener)
  }

  /** Resolves when all programs of this host can connect. Rejects if the socket cannot be opened. */
  async listen(): Promise<void> {
    if (this.#path !== undefined) this.#hostListening ??= this.#hostServer.listen(this.#path)
    await this.#hostListening
  }

  #listenToComponents(): Promise<void> {
    this.#listening ??= this.#server.listen(this.#socketPath).catch(error => {
      this.#listening = undefined
      throw error
    })
    return this.#listening
  }

  get #socketPath(): string {
    this.#folder ??= guardOf(this.#host).createSocketFolder()
    return join(this.#folder, 'agent.sock')
  }

  /** Stops all components, then closes the sockets. */
  async close(): Promise<void> {
    guardOf(this.#host).listeners.delete(this.#guardEnded)
    this.probes.close()
    this.#unstoppable.close()
    await Promise.all([this.endAll(), this.#programTrials.close()])
    this.addresses.close()
    await Promise.all([this.#server.close(), this.#hostServer.close()])
    await this.#sharing?.close()
    if (this.#folder !== undefined) guardOf(this.#host).removeSocketFolder(this.#folder)
  }

  /** Called after each change of the manager's state. */
  review(): void {
    const { state } = this.#access.manager
    if (state === undefined) return
    this.#history.review(state)
    this.#requests.review()
    this.probes.review()
    this.#unstoppable.review()
    this.#trials.review()
    this.#programTrials.review()
    this.findings.report()
  }

  /**
   * Adds the components left by earlier agents to the next `endAll`. Returns false while one of their guards is
   * running.
   */
  adoptLeftovers(scope: readonly string[]): boolean {
    return this.#cleanups.adopt(scope)
  }

  get unstopped(): readonly string[] {
    return this.#cleanups.components
  }

  get stopMs(): number {
    return this.#cleanups.stopMs
  }

  get hasFailure(): boolean {
    return this.#failedCleanups.size > 0
  }

  mayRunOthersThan(components: readonly string[]): boolean {
    const names = components.flatMap(dn => this.#cleanups.namesOf(dn))
    return this.#cleanups.names.some(name => !names.includes(name))
  }

  /** Cleans up the named components, by default all. Resolves with those that may still be running. */
  async endAll(
    names: readonly string[] = [...new Set([...this.#programs.keys(), ...this.#cleanups.names])],
  ): Promise<readonly CleanupFailure[]> {
    const failures = names.map(name =>
      this.#cleanUp(name, true).then(
        () => [],
        ({ message }: Error) => {
          const failure = this.#cleanups.describeFailure(name, message)
          this.#failedCleanups.add(failure.component)
          return failure
        },
      ),
    )
    return (await Promise.all(failures)).flat()
  }

  /** Executes an order from the manager. Rejects with the reason if it fails. */
  async perform(order: AmfOrder): Promise<void> {
    const { component: dn } = order
    if (order.kind === 'instantiate') {
      this.#access.checkStart?.(dn)
      this.#followModel(dn)
    }
    const program = this.#programOf(dn)
    switch (order.kind) {
      case 'instantiate':
        return this.#instantiate(order, program)
      case 'terminate': {
        this.#running.delete(dn)
        const hasCommand = this.#runnable.get(dn)!.commands.terminate !== undefined
        const stop = this.#cleanups.stop(dn, hasCommand, () => program.terminate())
        this.#cleanups.stopping(dn, stop)
        return stop
      }
      case 'cleanup':
        return this.#cleanUpByOrder(order)
      case 'assign': {
        const { to, isGraceful, instance, part } = order
        const work = this.#workOf(instance, part)
        const context = AmfManager.contextOf(this.#access.manager)!
        const before = this.#history.before(context, dn, workNameOf(work))
        const unit = unitDnOf(dn)
        const standbyRank = to === 'standby' ? standbyRankOf(context, { unit, instance }) : 0
        // A proxy may outlive its component without a call that ends the role.
        const role =
          to === 'active' && this.#aware.has(dn)
            ? activeRoleOf(context, this.#access.stateId ?? '', dn, workNameOf(work), order.number)
            : undefined
        return program.assign({ work, to, isGraceful, standbyRank, ...before, ...(role && { role }) })
      }
    }
  }

  async #instantiate(order: Exclude<AmfOrder, { kind: 'assign' }>, program: ComponentProgram): Promise<void> {
    const { component: dn } = order
    this.probes.forget(dn)
    const ends = this.#ends.get(dn)
    const isCancelled = (): boolean => this.#ends.get(dn) !== ends
    // Ignore socket errors here, because only some components need the sockets.
    await Promise.allSettled([this.#listenToComponents(), this.#sharing?.listen()])
    // With an unknown user, the stop command would fail too, and block the service or get the node fenced.
    await checkUser(this.#host, this.#runnable.get(dn)!)
    checkMonitor(this.#host, evidenceMonitorOf(this.#host, dn, this.#runnable.get(dn)!))
    // The stop of a copy must not hit the new processes.
    await this.#cleaning.get(dn)?.catch(() => {})
    await this.#programTrials.stopped(unitDnOf(dn))
    // After a pause, this replica may have the order, but not yet the reports that followed it.
    // rule: start-follows-read-barrier
    while (!isCancelled() && !(await this.#access.sync().catch(() => undefined)))
      await this.#host.pause(SYNC_AGAIN_MS, { ref: false })
    if (isCancelled()) throw new Error('its start was cancelled')
    const context = AmfManager.contextOf(this.#access.manager)
    const copy = context && copyAgainst(context, dn)
    // rule: gate-applies-at-execution
    if (copy !== undefined) throw new Error(`it was not started, because ${copy} may be running`)
    this.#failedCleanups.delete(dn)
    const known = context?.catalog.components.get(dn)
    this.#starts.begin(dn, this.#runnable.get(dn)!, known && leavesProcesses(context!, known))
    await program.instantiate(order.work.map(({ instance, part }) => this.#workOf(instance, part))).catch(error => {
      throw isStartUnfinished(this.#cleanups.states.of(dn)) ? error : Object.assign(error, { isLaunched: true })
    })
    this.#failures.started(dn, this.#host.uptimeMs())
    if (isCancelled()) return
    if (this.#starts.succeeded(dn, this.#runnable.get(dn)!, program.launched?.pid))
      this.#polled.get(dn)?.reschedule(TRACKING_CHECK_MS)
    this.#running.add(dn)
  }

  async #cleanUpByOrder(order: Exclude<AmfOrder, { kind: 'assign' }>): Promise<void> {
    const { component: dn } = order
    const names = this.#cleanups.namesOf(dn)
    // The cleanup of a failed SA-aware component is abrupt (spec: ais 9.4), so that its hot standby takes over at once.
    if (this.#aware.has(dn) && !this.#cleaning.has(dn)) this.#cleanups.endGrace(dn)
    // rule: retry-is-no-repair
    const isRepair = order.isRepair === true
    // A retry that is still running does not know of the repair, so its failure must not be the result.
    if (isRepair) await Promise.allSettled(names.map(name => this.#cleaning.get(name)))
    try {
      await Promise.all(names.map(name => this.#cleanUp(name, false, isRepair ? 'repair' : 'cleanup')))
    } catch (error) {
      this.#failedCleanups.add(dn)
      throw error
    }
  }

  #cleanUp(name: string, isInOrder: boolean, mode: StopMode = 'cleanup'): Promise<void> {
    const running = this.#cleaning.get(name)
    if (running !== undefined) return running
    this.#running.delete(name)
    this.#ends.set(name, (this.#ends.get(name) ?? 0) + 1)
    const dn = this.#cleanups.componentOf(name)
    const cleaning = this.#cleanups
      .run(name, isInOrder, () => this.#programs.get(name)?.cleanUp(), mode)
      .then(() => void this.#failedCleanups.delete(dn))
      .finally(() => this.#cleaning.delete(name))
    this.#cleaning.set(name, cleaning)
    return cleaning
  }

  #workOf(instance: string, part: string): ComponentWork {
    return { instance, part, attributes: this.#access.manager.attributesOf([{ instance, part }]) }
  }

  #isAddressFree(dn: string): boolean | undefined {
    const context = AmfManager.contextOf(this.#access.manager)
    const unit = context?.catalog.units.get(unitDnOf(dn))
    return unit !== undefined && mayRestoreAddress(context!, unit.groupDn)
  }

  #isLocal(component: string): boolean {
    const unit = unitDnOf(component)
    const { catalog } = this.#access.manager
    return catalog?.units.get(unit)?.nodeDn === this.#nodeDn
  }

  /** Reports a failure to the manager, retrying until it is committed or the component has been cleaned up. */
  async #failed(component: string, recommended: ErrorRecovery, reason: string): Promise<void> {
    if (this.#cleaning.has(component)) return
    this.#starts.unhealthy(component)
    const ends = this.#ends.get(component)
    let recovery: ErrorRecovery | undefined
    while (this.#ends.get(component) === ends) {
      // The manager ignores failures until it has the answer to its order.
      if (this.#access.manager.state?.components.get(component)?.order?.kind === 'instantiate') {
        await this.#host.pause(ANSWER_POLL_MS, { ref: false })
        continue
      }
      recovery ??= this.#recoveryOf(component, recommended)
      try {
        const answer = await this.#access.submit({ do: 'error', component, recovery, reason })
        if (!answer.isInMaintenance) return
      } catch (error) {
        if (error instanceof ClosedError || (error as Partial<ClusterError>).applied === 'yes') return
      }
      await this.#host.pause(AGAIN_MS, { ref: false })
    }
  }

  /** Counts only failures on which the manager acts. */
  #recoveryOf(dn: string, recommended: ErrorRecovery): ErrorRecovery {
    const { state, catalog } = this.#access.manager
    const { presence, order } = state?.components.get(dn) ?? {}
    const isRunning = presence === 'instantiated' && order === undefined
    return isRunning ? this.#failures.failed(catalog!, dn, recommended, this.#host.uptimeMs()) : recommended
  }

  async #order(command: AmfCommand): Promise<void> {
    const { isDone, reason = '', refusal } = await this.#access.submit(command)
    if (isDone) return
    throw new ClusterError(refusal === undefined ? CsError.NOT_EXIST : REFUSALS[refusal], reason)
  }

  /** Applies the settings of the current model that need no restart. Returns false if one must wait. */
  updateSettings(): boolean {
    let isDone = true
    for (const [dn, old] of this.#configured) {
      const next = this.#access.manager.componentOf(dn)
      if (next === undefined || isDeepStrictEqual(old, next) || needsRestart(old, next)) continue
      // A stop in progress never loses time, even if a fault hands it over to the guard.
      const timesOf = (each: Component): number[] => [cleanupTimeOf(each), graceMsOf(each, 'instantiate', 'terminate')]
      if (this.#cleanups.isStopping(unitDnOf(dn)) && timesOf(next).some((ms, i) => ms < timesOf(old)[i]!)) {
        isDone = false
        continue
      }
      this.#configured.set(dn, next)
      // The component's programs share this object, and read it whenever they run a command.
      const runnable = Object.assign(this.#runnable.get(dn)!, REMOVABLE_SETTINGS, this.#withVariables(dn, next))
      this.#cleanups.update(dn, runnable)
      this.#polled.get(dn)?.reschedule()
    }
    return isDone
  }

  /** Called before a component starts. Discards its program if the model has changed its configuration. */
  #followModel(dn: string): void {
    const configured = this.#access.manager.componentOf(dn)
    if (!isDeepStrictEqual(configured, this.#configured.get(dn))) this.#programs.delete(dn)
  }

  #programOf(dn: string): ComponentProgram {
    const known = this.#programs.get(dn)
    if (known !== undefined) return known
    const configured = this.#access.manager.componentOf(dn) as Component
    this.#configured.set(dn, configured)
    const component = this.#withVariables(dn, configured)
    this.#runnable.set(dn, component)
    const failed = (reason: string) => this.#failed(dn, 'no_recommendation', reason)
    const create = (ended: (reason: string) => void) => this.#createProgram(dn, component, ended)
    const warn = (line: string): void => this.#access.warn(line)
    const program =
      component.monitor === undefined || component.address !== undefined
        ? create(failed)
        : new PolledProgram(this.#host, dn, component, create, failed, warn)
    if (program instanceof PolledProgram) {
      this.#polled.set(dn, program)
      program.onResult = isHealthy =>
        isHealthy ? this.#starts.healthy(dn, component, program.launched?.pid) : this.#starts.unhealthy(dn)
    }
    const { startMonitor } = component.commands
    const monitorFailed = (reason: string) => failed(`monitor ${reason}`)
    const watched =
      startMonitor === undefined ? program : new MonitoredProgram(this.#host, dn, component, program, monitorFailed)
    this.#programs.set(dn, watched)
    return watched
  }

  #withVariables(dn: string, component: Component): Component {
    const unit = this.#access.manager.catalog?.units.get(unitDnOf(dn))?.unit
    const probe = unit === undefined || isProbed(component, unit)
    const own = { ...daemonVariables(this.#host), ...this.#sharing?.variables, [AGENT_VARIABLE]: this.#socketPath }
    return { ...withAddressCommands(this.#host, component), probe, environment: { ...own, ...component.environment } }
  }

  #createProgram(dn: string, component: Component, failed: (reason: string) => void): ComponentProgram {
    if (component.address !== undefined)
      return new AddressProgram(this.#host, dn, component, this.addresses, failed, () => this.#isAddressFree(dn))
    if (component.category === 'proxied') return new ProxiedProgram(dn, component, this.#registry)
    if (!isPreinstantiable(component))
      return new LocalProgram(this.#host, dn, component, failed, (...result) => this.#starts.exited(dn, ...result))
    const program = new AwareProgram(this.#host, dn, component, this.#registry)
    this.#aware.set(dn, program)
    return program
  }
}

/** Throws if a plain monitor cannot run. After a start, nothing could then confirm a stop. */
function checkMonitor(host: Host, monitor: MonitorCommand | undefined): void {
  try {
    if (monitor?.kind === 'plain') host.files.accessSync(monitor.path, constants.X_OK)
  } catch (cause) {
    throw new Error(`its monitor cannot run: ${(cause as Error).message}`, { cause })
  }
}

function daemonVariables(host: Host): Readonly<Record<string, string>> {
  return Object.fromEntries(
    DAEMON_VARIABLES.flatMap(name => {
      const value = host.env[name]
      return value === undefined ? [] : [[name, value]]
    }),
  )
}
