// Runs this process as a component of the availability manager. The manager assigns work, and the component confirms
// each assignment. In: the application's handlers. Out: responses, health checks and error reports for the agent that
// started this process.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, ConnectionLostError } from '../../connection/core/errors.js'
import { checkFunction, checkText, checkWord } from '../../connection/core/validation/arguments.js'
import { ERROR_RECOVERIES, type ErrorRecovery } from '../../engine/config/amf/model.js'
import { COMPONENT_VARIABLE } from '../../failover/agent/guard/guard-messages.js'
import { ComponentConnection } from '../../failover/agent/registration/component-connection.js'
import {
  AGENT_VARIABLE,
  attributesInText,
  type ComponentCall,
  type ComponentWork,
} from '../../failover/agent/registration/component-frames.js'
import type { Cluster } from '../cluster/cluster.js'
import { clusterOfComponent } from './component-cluster.js'

/** A component service instance: one component's part of a service instance. */
export interface ManagedWork extends Omit<ComponentWork, 'attributes'> {
  /** The configured attributes. Multiple values of one attribute are separated by newlines. */
  readonly attributes: Readonly<Record<string, string>>
}

/** The argument of the `quiesce` handler: the work that the component must stop serving. */
export interface QuiescedWork extends ManagedWork {
  /**
   * True for a graceful administrative shutdown: the component may finish work in progress, but accepts no new work.
   */
  readonly mayFinish: boolean
}

/**
 * Handlers for the requests of the availability manager. A request is complete when its handler returns or its promise
 * resolves. If a handler throws or times out, the component has failed. A request without a handler succeeds at once.
 */
export interface ComponentHandlers {
  /** Start serving this work. No other component is active for it, unless the redundancy model allows several. */
  active: (work: ManagedWork) => unknown
  /** Be ready to take this work over at any time. */
  standby: (work: ManagedWork) => unknown
  /**
   * Stop serving this work, and wait for the request handlers that are still running. Another component takes over once
   * this handler has returned. A write that begins later is that of a standby, and can overwrite the successor's.
   */
  quiesce: (work: QuiescedWork) => unknown
  /** The assignment of this work is removed. Discard its state. */
  remove: (work: ManagedWork) => unknown
  /** Clean up before the process exits. Also called on SIGTERM. */
  terminate: () => unknown
  /** Throw if the component is unhealthy. Without a handler, the check passes as long as the event loop runs. */
  healthcheck: () => unknown
}

const EVENTS: readonly (keyof ComponentHandlers)[] = [
  'active',
  'standby',
  'quiesce',
  'remove',
  'terminate',
  'healthcheck',
]
/** The component kills itself this long after its agent exits. Normally the agent's guard process kills it first. */
const ORPHAN_MS = 500

/**
 * This process as a component of the availability manager, which makes it active or standby. Get it from
 * `managedComponent()`, set the handlers with `on`, and call `ready`.
 */
export class ManagedComponent {
  /** Distinguished name: `safComp=web,safSu=one,safSg=shop,safApp=shop`. */
  readonly name: string
  readonly #handlers: Partial<ComponentHandlers> = {}
  readonly #lost = new AbortController()
  #link: Promise<ComponentConnection> | undefined
  #cluster: Promise<Cluster> | undefined
  #isEnding = false

  constructor(name: string) {
    this.name = name
  }

  /**
   * Aborted when the agent of this node has exited. Other components may soon take over this component's work, so it
   * must stop immediately. The process is killed within a second.
   */
  get signal(): AbortSignal {
    return this.#lost.signal
  }

  /**
   * Resolves with a cluster handle for maps, locks, elections and queues. If the node is a daemon, the rest of the
   * cluster API is available too.
   */
  cluster(): Promise<Cluster> {
    this.#cluster ??= clusterOfComponent()
    return this.#cluster
  }

  /** Sets the handler for an event, replacing any earlier one. */
  on<Event extends keyof ComponentHandlers>(event: Event, handler: ComponentHandlers[Event]): this {
    checkWord('event', event, EVENTS)
    checkFunction('handler', handler)
    this.#handlers[event] = handler
    return this
  }

  /** Registers this component with the manager. From then on it receives assignments and health checks. */
  async ready(): Promise<void> {
    this.#link ??= this.#register()
    await this.#link
  }

  /**
   * Reports a failure to the manager, with a `reason` for the administrator. The manager restarts this component, or
   * performs the recommended `recovery`.
   */
  async fail(reason: string, recovery: ErrorRecovery = 'no_recommendation'): Promise<void> {
    checkText('reason', reason)
    checkWord('recovery', recovery, ERROR_RECOVERIES)
    if (this.#link === undefined) throw new ClusterError(CsError.BAD_OPERATION, 'call ready() before fail()')
    await (await this.#link).request({ ask: 'reportError', component: this.name, recovery, reason })
  }

  async #register(): Promise<ComponentConnection> {
    const link = await ComponentConnection.open({
      called: (invocation, _, call) => this.#called(link, invocation, call),
      membersChanged: () => {},
      lost: () => this.#orphaned(),
    })
    process.on('SIGTERM', () => {
      // If the application has its own SIGTERM handler, that handler decides when to exit.
      if (process.listenerCount('SIGTERM') === 1) this.#end()
    })
    await link.request({ ask: 'register', component: this.name })
    await link.request({ ask: 'checkHealth', component: this.name })
    return link
  }

  async #called(link: ComponentConnection, invocation: number, call: ComponentCall): Promise<void> {
    const isQuiescing = call.call === 'set' && call.to === 'quiescing'
    if (isQuiescing) link.answer(invocation)
    const error = await this.#perform(call)
    link.answer(invocation, error, isQuiescing ? 'quiesced' : 'answer')
    if (call.call !== 'terminate' || error !== undefined) return
    await link.close()
    process.exit()
  }

  /** Runs the handler for a call. Resolves with the error text if the handler fails. */
  async #perform(call: ComponentCall): Promise<string | undefined> {
    try {
      await this.#callHandler(call)
      return undefined
    } catch (error) {
      console.error(`${this.name} failed in '${call.call === 'set' ? call.to : call.call}':`, error)
      return String(error)
    }
  }

  async #callHandler(call: ComponentCall): Promise<void> {
    const { active, standby, quiesce, remove, terminate, healthcheck } = this.#handlers
    if (call.call === 'set') {
      const work = managedWork(call.work)
      if (call.to === 'active') await active?.(work)
      else if (call.to === 'standby') await standby?.(work)
      else await quiesce?.({ ...work, mayFinish: call.to === 'quiescing' })
    } else if (call.call === 'remove') await remove?.(managedWork(call.work))
    else if (call.call === 'healthcheck') await healthcheck?.()
    else if (call.call === 'terminate') {
      this.#isEnding = true
      await terminate?.()
    } else throw new ClusterError(CsError.NOT_SUPPORTED, 'proxies use corosync-ts/sa')
  }

  /** Handles SIGTERM: runs the `terminate` handler and exits. */
  async #end(): Promise<void> {
    if (!this.#isEnding) process.exit((await this.#perform({ call: 'terminate' })) === undefined ? 0 : 1)
  }

  #orphaned(): void {
    if (this.#isEnding) return
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), ORPHAN_MS)
    this.#lost.abort(
      new ConnectionLostError('the agent of the availability manager has exited; other components take over'),
    )
  }
}

function managedWork({ attributes, ...work }: ComponentWork): ManagedWork {
  return { ...work, attributes: attributesInText(attributes) }
}

let present: ManagedComponent | undefined

/**
 * Returns the component that represents this process; every call returns the same object.
 *
 * @throws If the availability manager did not start this process.
 * @example
 * ```ts
 * import { managedComponent } from 'corosync-ts'
 *
 * const component = managedComponent()
 * component.on('active', () => console.log('serving'))
 * component.on('standby', () => console.log('ready to take over'))
 * component.on('quiesce', () => console.log('no longer serving'))
 * await component.ready()
 * ```
 */
export function managedComponent(): ManagedComponent {
  const { [COMPONENT_VARIABLE]: name, [AGENT_VARIABLE]: path } = process.env
  if (name === undefined || path === undefined) {
    throw new ClusterError(
      CsError.NOT_EXIST,
      'the availability manager has not started this program: make it the command of a component in amf.conf ' +
        '(saAmfCompInstantiateCmd) or in the model of cluster.availability()',
    )
  }
  present ??= new ManagedComponent(name)
  return present
}
