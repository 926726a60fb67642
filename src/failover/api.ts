// The public API of the availability manager: its state, and administrative commands. Given a node name, this process
// also acts as that node's agent. In: calls, with names in any unambiguous form. Out: the manager's state and command
// results.

import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../base/cs-errors.js'
import { ClusterError, EngineError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { checkBoolean, checkText, wrongArgument } from '../connection/core/validation/arguments.js'
import type { Strictness } from '../connection/core/validation/ignored-input.js'
import { checkOptions, unchecked } from '../connection/core/validation/options.js'
import { checkName } from '../connection/core/validation/values.js'
import { unlessAborted } from '../connection/core/validation/wait-options.js'
import type { ReadOptions } from '../coordination/maps/api.js'
import type { OpenService } from '../coordination/server/server.js'
import type { AmfModel } from '../engine/config/amf/model.js'
import { AmfAgent } from './agent/agent.js'
import { guardProblem } from './agent/guard/process-guard.js'
import { managerChanges } from './agent/manager-changes.js'
import { type AmfService, amfServiceOf } from './agent/manager-service.js'
import { loadAmfModel, type ModelSource } from './agent/model-source.js'
import { followReadings } from './agent/reporting/readings.js'
import type { AmfOperation } from './manager/administration.js'
import type { PlannedAssignment } from './manager/assignment.js'
import { ManagerContext } from './manager/context.js'
import { explainAmf } from './manager/explanations/explain.js'
import { withMaskedReasons } from './manager/explanations/masked-reasons.js'
import { type AmfOverview, nameInDn, overviewOfAmf } from './manager/explanations/overview.js'
import { type AvailabilityCheck, checkAmf } from './manager/explanations/problems.js'
import { runStateLines } from './manager/explanations/run-state-lines.js'
import type { AmfAnswer, AmfCommand } from './manager/manager.js'
import type { Catalog } from './manager/model/catalog.js'
import { type ModelPreview, previewModel } from './manager/model/model-preview.js'
import { AmfNames } from './manager/model/names.js'
import { asReplicated } from './manager/plain-text.js'
import { groupsOf, isAmfSettled } from './manager/progress.js'
import type { AmfState } from './manager/state.js'

/** The options of `cluster.availability()`. Without any, the handle only inspects and administers. */
export interface AvailabilityOptions {
  /** Makes this process the agent of that node of the model: it starts and stops the node's components. */
  readonly node?: string
  /**
   * The model to manage: an object, the path of an `amf.conf`, or its text. The first model loaded into the cluster
   * wins.
   */
  readonly model?: ModelSource
  /**
   * With `node`: the path of a socket for clients that the manager did not start. They connect to
   * /run/corosync-amf.sock, or to the path in COROSYNC_AMF_SOCKET.
   */
  readonly socket?: string
}

/** The maximum number of names in an error message. */
const LISTED_MAX = 10
/** How long a move waits for probes. That allows for a monitor and a stop command with their default timeouts. */
const MOVE_WAIT_MS = 60_000
/** Each attempt is a commit. */
const MOVE_RETRY_MS = 200

/**
 * A handle of the availability manager, which fails services over between nodes. It has the queries and administrative
 * commands of `corosync-amf`. Get one from `cluster.availability()`.
 *
 * A name is a service (`web`), a unit (`web-n1`), a node (`n1`) or a distinguished name.
 *
 * **A command resolves when the cluster has accepted it, before the nodes have carried it out.** Its result is true if
 * it was accepted, and false if there was nothing to do. To learn the outcome, wait for `settled`, and then call
 * `state` or `check`.
 *
 * Calls can reject with these errors:
 *
 * | error | cause |
 * |---|---|
 * | {@link ClusterError} with `CS_ERR_BAD_OPERATION` | The manager has refused the command. The message says why. |
 * | `CS_ERR_NOT_EXIST` | No model is loaded, or the name matches nothing that the call applies to. |
 * | `CS_ERR_INVALID_PARAM` | The name is ambiguous. |
 * | {@link NoQuorumError} | No majority was available in time. The call had no effect. |
 * | {@link ResultUnknownError} | The command may have been accepted. Call `state` before you repeat a `swap`. |
 *
 * @example
 * ```ts
 * await using availability = await cluster.availability()
 * await availability.lock('n1') // moves its services to other nodes
 * const isSettled = await availability.settled('n1', { signal: AbortSignal.timeout(60_000) })
 * if (!isSettled) console.log((await availability.explain('n1')).join('\n'))
 * ```
 */
export class Availability {
  readonly #service: AmfService
  readonly #strictness: Strictness
  readonly #warn: (line: string) => void
  readonly #agent: AmfAgent | undefined
  readonly #closed = new AbortController()
  /** The error that closed the cluster handle, unless the application closed it. */
  #lost: Error | undefined
  /** @internal */
  moveWaitMs = MOVE_WAIT_MS
  /**
   * Receives the reason why a command has succeeded without a change.
   * @internal
   */
  onNotice: (line: string) => void

  /** If `options.model` is given, resolves only when the manager has a model. */
  static async open(
    cluster: ClusterHandle,
    options: AvailabilityOptions,
    openService: OpenService,
  ): Promise<Availability> {
    checkOptions(options, { node: checkName, model: checkModel, socket: checkText }, 'availability', cluster.context)
    const model = options.model === undefined ? undefined : loadAmfModel(options.model, warningsTo(cluster))
    const { node } = options
    if (node !== undefined && cluster.context.reconnector !== undefined) {
      const reason =
        'an agent stops its components when the daemon exits, and needs a handle without the option reconnect'
      throw new ClusterError(
        CsError.NOT_SUPPORTED,
        `availability with the option node is not supported here: ${reason}`,
      )
    }
    if (node !== undefined) checkGuard(cluster)
    if (node !== undefined && model !== undefined) checkNode(node, model)
    if (node !== undefined && cluster.context.mayHaveOpenRing) {
      const { accepted } = amfServiceOf(cluster)
      if (model !== undefined) accepted.offer('program', model)
      await accepted.openForAgent()
    }
    const availability = new Availability(cluster, node, openService, options.socket)
    await availability.#agent?.listen().catch(({ message }: Error) => {
      cluster.context.log(
        'warning',
        `Only components that it starts can connect to the availability manager here: ${message}.`,
      )
    })
    if (model === undefined || (await availability.#load(model))) return availability
    cluster.context.log('warning', OTHER_MODEL)
    // The model in force may have different nodes.
    const inForce = availability.#service.manager.state?.model
    if (node === undefined || inForce === undefined) return availability
    try {
      checkNode(node, inForce)
      return availability
    } catch (error) {
      await availability.close()
      throw error
    }
  }

  private constructor(
    cluster: ClusterHandle,
    node: string | undefined,
    openService: OpenService,
    socket: string | undefined,
  ) {
    this.#strictness = cluster.context
    this.#warn = warningsTo(cluster)
    this.onNotice = line => cluster.context.log('notice', line)
    this.#service = amfServiceOf(cluster)
    cluster.context.availabilityReading ??= followReadings(this.#service)
    cluster.once('end', error => {
      this.#lost = error
      this.#closed.abort()
    })
    this.#agent = node === undefined ? undefined : new AmfAgent(this.#service, node, openService, socket)
  }

  /** Loads the model. An agent waits until the cluster is quorate. */
  #load(model: AmfModel): Promise<boolean> {
    return this.#agent === undefined ? this.#service.load(model) : this.#agent.load(model)
  }

  /**
   * Returns the applications, and what runs on which node. With `local`, it reads this node's copy of the state, which
   * needs no majority and may be stale.
   *
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * for (const { instances } of (await availability.state()).applications) {
   *   for (const { name, active, standby } of instances) console.log(name, active, standby)
   * }
   * ```
   */
  async state(options: ReadOptions = {}): Promise<AmfOverview> {
    checkOptions(options, { local: checkBoolean }, 'availability.state', this.#strictness)
    return overviewOfAmf((await this.#managed(options)).state)
  }

  /**
   * Explains an entity's state, what it is waiting for, and the next step, as human-readable lines. The summary is
   * first.
   */
  async explain(typed: string, options: ReadOptions = {}): Promise<readonly string[]> {
    checkText('name', typed)
    checkOptions(options, { local: checkBoolean }, 'availability.explain', this.#strictness)
    const { state, catalog } = await this.#managed(options)
    const dn = findName(catalog, typed, 'explain')
    return [...(explainAmf(state, dn) ?? []), ...runStateLines(new ManagerContext(catalog, state), dn)]
  }

  /**
   * Lists the problems of all services, or of one, with the commands that help. A service that is down is `critical`,
   * and one without a standby is a `warning`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. The state of the services is then unknown.
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * const { status, problems } = await availability.check('web')
   * if (status !== 'ok') console.error(problems.flatMap(({ explanation }) => explanation).join('\n'))
   * ```
   */
  async check(service?: string): Promise<AvailabilityCheck> {
    if (service !== undefined) checkText('service', service)
    const { state, catalog } = await this.#managed()
    const dn = service === undefined ? undefined : findName(catalog, service, 'check')
    return checkAmf(new ManagerContext(catalog, state), dn)
  }

  /**
   * Yields the current state, and then every change until this handle is closed. Throws if the node stops.
   *
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * for await (const { nodes } of availability.changes()) {
   *   console.log('lost:', nodes.filter(({ isLost }) => isLost).map(({ name }) => name))
   * }
   * ```
   */
  async *changes(): AsyncGenerator<AmfOverview, void> {
    let before: AmfOverview | undefined
    for await (const { state } of managerChanges(this.#service, this.#closed.signal)) {
      const next = state && overviewOfAmf(withMaskedReasons(state))
      if (next !== undefined && !isDeepStrictEqual(next, before)) yield next
      before = next
    }
    if (this.#lost !== undefined) throw this.#lost
  }

  /**
   * Resolves with true when nothing in the entity's services is starting, stopping or being handed over. Resolves with
   * false if the signal aborts first, or this handle closes; the command then stays in force.
   *
   * **True does not mean success**: a service that has failed to start is settled too. The call has no timeout of its
   * own, so pass a signal.
   */
  async settled(typed: string, options: { readonly signal?: AbortSignal } = {}): Promise<boolean> {
    checkOptions(options, { signal: unchecked }, 'availability.settled', this.#strictness)
    const { signal } = options
    checkText('name', typed)
    const name = findName((await this.#managed()).catalog, typed, 'explain')
    const ends = AbortSignal.any([this.#closed.signal, ...(signal === undefined ? [] : [signal])])
    // Until this process's agent has joined, the manager has no pending action for its node.
    const joining = this.#agent?.joining
    if (joining !== undefined && !ends.aborted) await unlessAborted(ends, joining).catch(() => {})
    for await (const { state } of managerChanges(this.#service, ends)) {
      if (state !== undefined && isAmfSettled(state, name)) return true
    }
    return false
  }

  async #managed(options: ReadOptions = {}): Promise<{ readonly state: AmfState; readonly catalog: Catalog }> {
    const { state, catalog } = await (options.local === true ? this.#service.open() : this.#service.sync())
    if (state === undefined || catalog === undefined) throw new ClusterError(CsError.NOT_EXIST, NO_MODEL)
    return { state: withMaskedReasons(state), catalog }
  }

  /**
   * Takes a service, a unit or a node out of service until `unlock`. The work of a locked unit or node moves to other
   * nodes. A locked service is active on no node. This is not a distributed lock; for that, use `cluster.lock`.
   *
   * Resolves with true when the lock is accepted, and with false if the entity was already locked. **Its components may
   * still be running in both cases**, until `settled` resolves.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if one of its services is in maintenance mode, or
   * after `lockInstantiation`.
   */
  lock(name: string): Promise<boolean> {
    return this.#administer('lock', name)
  }

  /**
   * Undoes `lock` or `shutdown`: the entity's units may get work again. By default, work that has moved away does not
   * return; `adjust` moves it back. Resolves with false if the entity was not locked.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` after `lockInstantiation`. Undo that first.
   */
  unlock(name: string): Promise<boolean> {
    return this.#administer('unlock', name)
  }

  /**
   * Like `lock`, but the units finish their current work first. Resolves with false if the entity was already locked or
   * shutting down.
   */
  shutdown(name: string): Promise<boolean> {
    return this.#administer('shutdown', name)
  }

  /**
   * Stops the components of a locked entity that still run, such as hot standbys. Resolves with false if that was
   * already requested.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if the entity is not locked.
   */
  lockInstantiation(name: string): Promise<boolean> {
    return this.#administer('lock-instantiation', name)
  }

  /**
   * Undoes `lockInstantiation`. The entity stays locked until `unlock`. The result is always true.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if `lockInstantiation` is not in force.
   */
  unlockInstantiation(name: string): Promise<boolean> {
    return this.#administer('unlock-instantiation', name)
  }

  /**
   * Restarts the running components of a service, a unit or a node, or one component, on the same node.
   *
   * Resolves with true when the restart is accepted, and never with false. The start can still fail afterwards.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if no such component is running, the service is
   * in maintenance mode, or another node would block the start. Nothing is stopped then.
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * await availability.restart('web')
   * await availability.settled('web', { signal: AbortSignal.timeout(60_000) })
   * console.log((await availability.check('web')).status)
   * ```
   */
  restart(name: string): Promise<boolean> {
    return this.#administer('restart', name)
  }

  /**
   * Re-enables an entity that was disabled after failures. The result is always true. For a unit that has recovered by
   * itself, the call changes nothing.
   *
   * After a failed cleanup, this confirms that the component has stopped. **If it still runs, it can then run twice.**
   * So `lock` its unit, stop the workload by hand, call `repair`, and then `unlock`.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if there is nothing to repair, or if the manager
   * may have started the component there again.
   */
  repair(name: string): Promise<boolean> {
    return this.#administer('repaired', name)
  }

  // Figures: MOVE_WAIT_MS
  /**
   * Moves a service to its standby (switchover), or to the unit or node `to`.
   *
   * Resolves with true when the move is accepted, and with false if `to` already has the service or is taking it over.
   * The target can still fail to start, so read `state` after `settled` to see where the service runs.
   *
   * While another node is probing for a stray copy or stopping one, the call waits for at most 60 s. So do `restart`
   * and `adjust`.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if the service is not active or is in maintenance
   * mode, if the target is unknown or not ready, or if another node would block the start. Nothing is stopped then.
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * await availability.swap('web', { to: 'n2' })
   * await availability.settled('web', { signal: AbortSignal.timeout(60_000) })
   * const instances = (await availability.state()).applications.flatMap(({ instances }) => instances)
   * console.log(instances.find(({ name }) => name === 'web')?.active) // ['web-n2'] if it has moved
   * ```
   */
  async swap(name: string, options: { readonly to?: string | undefined } = {}): Promise<boolean> {
    checkOptions(options, { to: checkText }, 'availability.swap', this.#strictness)
    const { to } = options
    if (to === undefined) return this.#administer('swap', name)
    checkText('name', name)
    const dn = findName((await this.#managed()).catalog, name, 'swap')
    return resultOf(await this.#submitAfterProbes({ do: 'swap', name: dn, to }), `swap ${name}`)
  }

  /**
   * Moves a service to its most preferred available node (failback). Resolves with true when that is accepted, even if
   * the service is already there.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if the service is in maintenance mode, or another
   * node would block the start. Nothing is stopped then.
   */
  adjust(name: string): Promise<boolean> {
    return this.#administer('adjust', name)
  }

  /**
   * Begins maintenance mode for a service, by default for all: no node starts, stops or fences for it. Once `settled`
   * resolves with true, its components outlive their agents. Resolves with false if the mode was already requested.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if the state is only in memory, or the service
   * has a hot standby, or is starting or stopping. The message names any other reason.
   * @example
   * ```ts
   * const availability = await cluster.availability({ node: 'n1' })
   * await availability.beginMaintenance('web')
   * // The service keeps running after this process has exited.
   * if (await availability.settled('web', { signal: AbortSignal.timeout(60_000) })) await cluster.close()
   * ```
   */
  beginMaintenance(name?: string): Promise<boolean> {
    return this.#setMaintenance(name, true)
  }

  /**
   * Ends maintenance mode for a service, by default for all. Resolves with false if the mode was off, or already
   * ending. `settled` resolves when every node was probed, fenced or confirmed down. **A node with a fence agent is
   * fenced if it stays absent.**
   */
  endMaintenance(name?: string): Promise<boolean> {
    return this.#setMaintenance(name, false)
  }

  async #setMaintenance(typed: string | undefined, isOn: boolean): Promise<boolean> {
    if (typed !== undefined) checkText('name', typed)
    const { catalog } = await this.#managed()
    const name = typed === undefined ? catalog.clusterDn : findName(catalog, typed, 'maintenance')
    const { replica } = this.#service
    if (isOn && replica.identity?.isDurable !== true) throw new ClusterError(CsError.BAD_OPERATION, MEMORY_ONLY)
    return resultOf(await this.#service.submit({ do: 'maintenance', name, isOn }), `maintenance ${isOn ? 'on' : 'off'}`)
  }

  /**
   * Confirms that a lost node is powered off or runs nothing, so that other nodes take over. **If that is not true, its
   * work runs twice.** Resolves with false if the node was already known to be down.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_BAD_OPERATION` if the node's agent is running.
   */
  async confirmDown(typed: string): Promise<boolean> {
    checkText('name', typed)
    const node = nameInDn(findName((await this.#managed()).catalog, typed, 'confirm-down'))
    return resultOf(await this.#service.submit({ do: 'confirm-down', node }), `confirm-down ${typed}`)
  }

  /**
   * Replaces the cluster's model. Changed components are restarted, with those that depend on them. Resolves when the
   * model is committed, with false if it is unchanged or the first one. `state()` has `pendingModel` until it is in
   * force. Unlike `corosync-amf load`, it does not try changed monitors and programs first.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_INVALID_PARAM` if the model is invalid, makes no choice of
   * fencing, or changes a service in maintenance mode. On a ring without authentication, it also rejects until every
   * agent has the model in its amf.conf, or has passed it itself.
   * @example
   * ```ts
   * const availability = await cluster.availability()
   * const { restarted, blockedBy } = await availability.previewModel('/etc/corosync/amf.conf')
   * if (restarted.length === 0 && blockedBy === undefined) await availability.replaceModel('/etc/corosync/amf.conf')
   * ```
   */
  async replaceModel(model: ModelSource): Promise<boolean> {
    checkModel('model', model)
    return this.#service.replace(loadAmfModel(model, this.#warn))
  }

  /**
   * Validates a model, and returns what `replaceModel` would do now. It changes nothing.
   *
   * @throws {@link ClusterError} with the code `CS_ERR_INVALID_PARAM` if the model is invalid, or makes no choice of
   * fencing.
   */
  async previewModel(model: ModelSource): Promise<ModelPreview> {
    checkModel('model', model)
    const next = asReplicated(loadAmfModel(model, this.#warn))
    await this.#service.checkReplacement(next)
    const { state, catalog } = await this.#managed()
    return previewModel(new ManagerContext(catalog, state), next)
  }

  /** Closes this handle, and stops the components that this process has started, except in maintenance mode. */
  async close(): Promise<void> {
    this.#closed.abort()
    await this.#agent?.close()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Resolves with false if the entity was already in the requested state. */
  async #administer(operation: AmfOperation, typed: string): Promise<boolean> {
    checkText('name', typed)
    const { catalog } = await this.#managed()
    const name = findName(catalog, typed, operation)
    const answer = await this.#submitAfterProbes({ do: 'administer', operation, name })
    const call = `${operation === 'repaired' ? 'repair' : operation} ${typed}`
    if (answer.isDone && answer.reason !== undefined) this.onNotice(`${call}: ${answer.reason}.`)
    return resultOf(answer, call)
  }

  /** Repeats a move while the manager refuses it only because a node is probing for a copy, or stopping one. */
  async #submitAfterProbes(command: AmfCommand & { readonly name: string }): Promise<AmfAnswer> {
    const deadline = this.#service.host.uptimeMs() + this.moveWaitMs
    const before = this.#plannedActives(command.name)
    for (;;) {
      const answer = await this.#service.submit(command)
      if (!answer.isPending || this.#service.host.uptimeMs() >= deadline) return answer
      await this.#service.host.pause(MOVE_RETRY_MS)
      // After a failover, a swap would move the service away from the node that is taking over.
      if (this.#closed.signal.aborted || !isDeepStrictEqual(this.#plannedActives(command.name), before)) return answer
    }
  }

  #plannedActives(name: string): readonly PlannedAssignment[] {
    const { state, catalog } = this.#service.manager
    const plans = catalog && groupsOf(catalog, name).flatMap(({ dn }) => state?.plans.get(dn) ?? [])
    return plans?.filter(({ role }) => role === 'active') ?? []
  }
}

/** @internal */
export type NameUse = AmfOperation | 'explain' | 'check' | 'confirm-down' | 'maintenance'

function resultOf({ isDone, refusal, reason }: AmfAnswer, call: string): boolean {
  if (isDone || refusal === 'no_op') return isDone
  throw new ClusterError(CsError.BAD_OPERATION, `${call}: ${reason}`)
}

const OTHER_MODEL =
  'The cluster has a different availability model from this process. The model that was loaded first stays ' +
  'in force until it is replaced (corosync-amf load, or replaceModel()).'
const MEMORY_ONLY =
  'maintenance mode needs the state on disk: after a stop of all nodes, they would not know that a service still runs'
export const NO_MODEL = 'there is nothing to manage yet: no model has been loaded into the cluster'

function warningsTo({ context }: ClusterHandle): (line: string) => void {
  return line => context.log('warning', `${line}.`)
}

function checkModel(name: string, value: unknown): void {
  if (typeof value !== 'string' && typeof value !== 'object') {
    throw wrongArgument(name, 'an object, or the path or the text of an amf.conf', value)
  }
}

function checkNode(node: string, { nodes }: AmfModel): void {
  if (nodes.some(({ name }) => name === node)) return
  const names = nodes.map(({ name }) => name)
  const others = names.length === 0 ? 'which has no nodes' : `which has ${listed(names)}`
  throw new ClusterError(CsError.NOT_EXIST, `there is no node '${node}' in the availability model, ${others}`)
}

/** The names of the entities to which the operation applies. */
function namesFor(operation: NameUse, catalog: Catalog): readonly string[] {
  const { nodes, units, components, groups, instances, lockable } = catalog
  if (operation === 'explain') return [...lockable, ...components.keys()]
  if (operation === 'confirm-down') return [...nodes.keys()]
  if (operation === 'swap' || operation === 'check') return [...instances.keys()]
  if (operation === 'maintenance') return [...lockable].filter(name => !nodes.has(name) && !units.has(name))
  if (operation === 'adjust') return [...groups.keys()]
  if (operation === 'repaired') return [...nodes.keys(), ...groups.keys(), ...units.keys(), ...components.keys()]
  if (operation === 'restart') return [...lockable, ...components.keys()].filter(name => !instances.has(name))
  return [...lockable]
}

/** @internal */
export function findName(catalog: Catalog, typed: string, operation: NameUse): string {
  const possible = namesFor(operation, catalog)
  const found = new AmfNames(catalog).match(typed).filter(name => possible.includes(name))
  const [name, another] = found
  if (name !== undefined && another === undefined) return name
  // In the short form of amf.conf, a service's instance, group and application share one name, which is not ambiguous.
  // Neither is a component of the service with that name.
  const service = ['safSi', 'safSg'].map(each => `${each}=${typed},safApp=${typed}`).concat(`safApp=${typed}`)
  const whole = service.find(each => found.includes(each))
  const isPart = (each: string): boolean => catalog.components.has(each) && each.endsWith(`,${service[1]}`)
  if (whole !== undefined && found.every(each => service.includes(each) || isPart(each))) return whole
  if (name !== undefined) {
    throw new ClusterError(CsError.INVALID_PARAM, `'${typed}' is ambiguous: specify ${listed(found)}`)
  }
  const others = possible.length === 0 ? 'nothing' : listed([...new Set(possible.map(nameInDn))])
  throw new ClusterError(
    CsError.NOT_EXIST,
    `there is no '${typed}' for ${operation === 'repaired' ? 'repair' : operation}, which applies to ${others}`,
  )
}

function listed(names: readonly string[]): string {
  const others = names.length - LISTED_MAX
  return `${names.slice(0, LISTED_MAX).join(' or ')}${others > 0 ? `, or ${others} others` : ''}`
}

function checkGuard(cluster: ClusterHandle): void {
  const problem = guardProblem()
  if (problem !== undefined) throw new EngineError(`no components can be started: ${problem}`)
  if (process.platform === 'linux') return
  const limit = `on ${process.platform}, the guard cannot find a process that has left its process group`
  if (cluster.engine === 'daemon') throw new EngineError(`no components can be started: ${limit}`)
  // Earlier releases have run the components of an embedded node on any system.
  cluster.context.log('warning', `Components must stay in the foreground: ${limit}.`)
}
