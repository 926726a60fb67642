// A program as a component of the availability manager: it is told what to do, and answers when it does that. In:
// handlers. Out: answers to the agent that has started this program, health checks, errors.

import { CsError } from '../base/cs-errors.js'
import { ERROR_RECOVERIES, type ErrorRecovery } from '../engine/config/amf/model.js'
import { ComponentConnection } from './availability/agent/component-connection.js'
import {
  AGENT_VARIABLE,
  attributesInText,
  type ComponentCall,
  type ComponentWork,
} from './availability/agent/component-frames.js'
import { COMPONENT_VARIABLE } from './availability/agent/guard-messages.js'
import type { Cluster } from './cluster.js'
import { clusterOfComponent } from './component-cluster.js'
import { checkFunction, checkText, checkWord } from './core/arguments.js'
import { ClusterError, ConnectionLostError } from './core/errors.js'

/** A component service instance: one component's part of a service instance. */
export interface ManagedWork extends Omit<ComponentWork, 'attributes'> {
  /** As configured. Several values of one attribute are on lines of their own. */
  readonly attributes: Readonly<Record<string, string>>
}

export interface QuiescedWork extends ManagedWork {
  /** An administrator shuts it down: the component may finish what it has begun, and takes nothing new. */
  readonly mayFinish: boolean
}

/**
 * What the manager wants. The component has done it when the handler has returned, or when the promise of the handler
 * resolves. If a handler throws or takes too long, the component has failed. Without a handler, there is nothing to do.
 */
export interface ComponentHandlers {
  /** Do this work. No other component does it now, unless the redundancy model wants several. */
  active: (work: ManagedWork) => unknown
  /** Be ready to take this work over at any time. */
  standby: (work: ManagedWork) => unknown
  /** Stop this work. Another component begins when this one has stopped. */
  quiesce: (work: QuiescedWork) => unknown
  /** Forget this work. */
  remove: (work: ManagedWork) => unknown
  /** Clean up: the process ends afterwards. SIGTERM means the same. */
  terminate: () => unknown
  /** Throw if something is wrong. Without a handler, it is enough that the event loop runs. */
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
/** The guard of the agent kills it at once. This is for the case that the guard has gone, too. */
const ORPHAN_MS = 500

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
   * Aborts when the agent of this node has ended. Others may do the work of this component soon, so it must stop at
   * once. The process is killed within a second.
   */
  get signal(): AbortSignal {
    return this.#lost.signal
  }

  /**
   * Resolves with the cluster, in which this component shares maps, locks, elections and queues with others. If the
   * node is a daemon, it has the rest, too.
   */
  cluster(): Promise<Cluster> {
    this.#cluster ??= clusterOfComponent()
    return this.#cluster
  }

  /** One handler for each event. */
  on<Event extends keyof ComponentHandlers>(event: Event, handler: ComponentHandlers[Event]): this {
    checkWord('event', event, EVENTS)
    checkFunction('handler', handler)
    this.#handlers[event] = handler
    return this
  }

  /** Resolves when the manager knows that this component is there. From then on it gets work, and is checked. */
  async ready(): Promise<void> {
    this.#link ??= this.#register()
    await this.#link
  }

  /**
   * Tells the manager that something is wrong, in words for the administrator. It restarts this component, or does what
   * is recommended.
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
      // A program with a handler of its own decides by itself.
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

  /** Resolves with what has gone wrong, if something has. */
  async #perform(call: ComponentCall): Promise<string | undefined> {
    try {
      await this.#callHandler(call)
      return undefined
    } catch (error) {
      console.error(`${this.name} has failed at '${call.call === 'set' ? call.to : call.call}':`, error)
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

  /** SIGTERM. */
  async #end(): Promise<void> {
    if (!this.#isEnding) process.exit((await this.#perform({ call: 'terminate' })) === undefined ? 0 : 1)
  }

  #orphaned(): void {
    if (this.#isEnding) return
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), ORPHAN_MS)
    this.#lost.abort(new ConnectionLostError('the agent of the availability manager has ended, and others take over'))
  }
}

function managedWork({ attributes, ...work }: ComponentWork): ManagedWork {
  return { ...work, attributes: attributesInText(attributes) }
}

let present: ManagedComponent | undefined

/**
 * This program as a component: further calls give the same object. Throws if the availability manager has not started
 * it.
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
