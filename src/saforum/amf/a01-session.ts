// One client's session with AMF A.01.01. In: calls from the agent, and changes of readiness. Out: callbacks, and the
// client's responses. Two rules keep it as safe as B.01.01: only the client confirms an assignment, and an activation
// is queued at once, because one that waited for another response could arrive after a takeover.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { COMPONENT_VARIABLE } from '../../failover/agent/guard/guard-messages.js'
import { ComponentConnection } from '../../failover/agent/registration/component-connection.js'
import {
  AGENT_VARIABLE,
  type ComponentCall,
  type ComponentStatus,
  type ProtectionMember,
} from '../../failover/agent/registration/component-frames.js'
import { workNameOf } from '../../failover/agent/registration/component-work.js'
import { nameInDn, type ReadinessState } from '../../failover/manager/explanations/overview.js'
import {
  SA_AIS_ERR_BAD_OPERATION,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_TRACK_CHANGES_ONLY,
  SA_TRACK_CURRENT,
} from '../common/ais.js'
import { callingClient } from '../common/client.js'
import { Handles, SaError, SaSession } from '../common/session.js'
import { warn } from '../common/warnings.js'
import { callingProcess } from '../fencing/process.js'
import { TRANSITIONS } from './session.js'
import { currentProtectionGroup, HA_STATES, ProtectionTracking } from './tracking.js'
import {
  SA_AMF_HA_ACTIVE,
  SA_AMF_HA_QUIESCING,
  SA_AMF_PROTECTION_GROUP_NO_CHANGE,
  SA_AMF_PROTECTION_GROUP_REMOVED,
  SA_AMF_READINESS_IN_SERVICE,
  SA_AMF_READINESS_OUT_OF_SERVICE,
  SA_AMF_READINESS_STOPPING,
  type SaAmfProtectionGroupNotificationT,
} from './types.js'

export type A01Callback =
  | 'healthcheck'
  | 'readinessStateSet'
  | 'componentTerminate'
  | 'csiSet'
  | 'csiRemove'
  | 'protectionGroupTrack'
  | 'externalComponentControl'
export type A01Callbacks = Readonly<Partial<Record<A01Callback, (...args: unknown[]) => void>>>

type SetCall = Extract<ComponentCall, { readonly call: 'set' }>
/** Why a callback has failed; undefined if it has succeeded. */
type Outcome = Promise<string | undefined>

interface Invocation {
  readonly session: A01Session
  /** True for the change to STOPPING, which `saAmfStoppingComplete` ends. */
  readonly isStopping: boolean
  readonly settle: (failure: string | undefined) => void
}

interface Tracker {
  /** The name under which the client tracks the group. */
  readonly name: string
  readonly changed: (members: readonly ProtectionMember[]) => void
}

interface ClientComponent {
  readonly dn: string
  /** The name under which the client knows it. */
  readonly name: string
  readonly works: Set<string>
  /** The readiness in the manager, and in the last callback. */
  managed: ReadinessState
  announced: ReadinessState
  /** The outcome of that callback. */
  announcement: Outcome
  /** The number of assignments that are quiescing. */
  quiescing: number
}

export const READINESS_STATES: Readonly<Record<ReadinessState, number>> = {
  out_of_service: SA_AMF_READINESS_OUT_OF_SERVICE,
  in_service: SA_AMF_READINESS_IN_SERVICE,
  stopping: SA_AMF_READINESS_STOPPING,
}
const ADD_NEW_INSTANCE = 1
const POWER_ON = 3
const POWER_OFF = 4
const HEARTBEAT = 1
/** The keys of the health checks whose types follow the heartbeat. */
const HEALTHCHECK_LEVELS = ['level1', 'level2', 'level3']

/** A response names no session, so invocations are handles: unique, and valid only for their client. */
const INVOCATIONS = new Handles<Invocation>()

export class A01Session extends SaSession {
  readonly callbacks: A01Callbacks
  /** The component for which the agent has started the client. */
  readonly #ownDn = callingClient()?.environment[COMPONENT_VARIABLE]
  readonly #components = new Map<string, ClientComponent>()
  readonly #invocations = new Set<bigint>()
  readonly #tracked = new Map<string, Tracker>()
  #names = new PlainNames()
  #link: ComponentConnection | undefined

  static async open(callbacks: A01Callbacks): Promise<A01Session> {
    const session = new A01Session(callbacks)
    const link = await ComponentConnection.open(
      {
        called: (number, dn, call) => session.#called(number, dn, call).catch(() => session.lose()),
        membersChanged: (work, members) => session.#tracked.get(work)?.changed(members),
        readinessChanged: (dn, readiness) => session.#readinessChanged(dn, readiness),
        lost: () => session.lose(),
      },
      callingClient()?.environment[AGENT_VARIABLE],
      callingProcess().roles,
    )
    session.#link = link
    session.onFinalize(() => {
      for (const invocation of session.#invocations) INVOCATIONS.delete(invocation)
      session.#invocations.clear()
      return link.close()
    })
    return session
  }

  /** `error`: an `SaErrorT`. Throws INVALID_PARAM unless the invocation awaits such a response. */
  static respond(invocation: bigint, error: number, isStoppingComplete: boolean): void {
    const pending = INVOCATIONS.find(invocation)
    if (pending === undefined || (isStoppingComplete && !pending.isStopping))
      throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    pending.session.checkConnected()
    // The client may acknowledge STOPPING before it completes it.
    if (pending.isStopping && !isStoppingComplete && error === SA_AIS_OK) return
    INVOCATIONS.delete(invocation)
    pending.session.#invocations.delete(invocation)
    pending.settle(error === SA_AIS_OK ? undefined : `answered with error ${error}`)
  }

  private constructor(callbacks: A01Callbacks) {
    super()
    this.callbacks = callbacks
  }

  /** The connection to the agent. Throws LIBRARY if it is lost. */
  get link(): ComponentConnection {
    this.checkConnected()
    return this.#link!
  }

  /** The name of the client's own component, as it was registered. */
  get ownName(): string | undefined {
    return this.#ownDn && (this.#components.get(this.#ownDn)?.name ?? this.#ownDn)
  }

  /** Also refreshes the names for later callbacks. The client's own component wins over others of the same name. */
  async dnOf(nameClass: NameClass, name: string): Promise<string> {
    this.#names = new PlainNames((await this.link.request({ ask: 'names' })).names)
    const isOwn = nameClass === 'safComp' && this.#ownDn !== undefined && nameInDn(this.#ownDn) === name
    return isOwn ? this.#ownDn : this.#names.dnOf(nameClass, name)
  }

  async statusOf(component: string): Promise<ComponentStatus> {
    return (await this.link.request({ ask: 'status', component })).status!
  }

  async register(name: string, proxyName: string | undefined): Promise<void> {
    const component = await this.dnOf('safComp', name)
    const proxy = proxyName === undefined ? {} : { proxy: await this.dnOf('safComp', proxyName) }
    // Under the name of another component, the agent would stop the wrong process before a takeover.
    if (proxyName === undefined && component !== this.#ownDn) {
      await this.statusOf(component).catch(error => {
        if (error.number !== CsError.NOT_EXIST) throw error
        throw new ClusterError(CsError.INVALID_PARAM, error.message)
      })
      warn(`Process ${this.client?.pid} cannot register as '${name}': it was not started as that component.`)
      throw new SaError(SA_AIS_ERR_BAD_OPERATION)
    }
    await this.link.request({ ask: 'register', component, ...proxy })
    this.#add(component, name)
    if (this.callbacks.healthcheck !== undefined) await this.link.request({ ask: 'checkHealth', component })
    await this.link.request({ ask: 'trackReadiness', component })
  }

  async unregister(name: string): Promise<void> {
    const component = await this.dnOf('safComp', name)
    await this.link.request({ ask: 'unregister', component })
    this.#components.delete(component)
  }

  /** `trackId` tells the client which of its buffers receives a notification. */
  async track(name: string, flags: number, trackId: bigint): Promise<void> {
    const work = await this.dnOf('safCsi', name)
    const isTracking = flags !== SA_TRACK_CURRENT
    const { members = [] } = await this.link.request({ ask: isTracking ? 'track' : 'members', work })
    const notify = (items: readonly SaAmfProtectionGroupNotificationT[], count: number): void => {
      const notifications = items.map(item => this.#notificationOf(item))
      this.later(() => this.callbacks.protectionGroupTrack?.(trackId, notifications, count))
    }
    if ((flags & SA_TRACK_CURRENT) !== 0) notify(currentProtectionGroup(members).notification, members.length)
    if (!isTracking) return
    const tracking = new ProtectionTracking(withoutRanks(members), (flags & SA_TRACK_CHANGES_ONLY) !== 0)
    const changed: Tracker['changed'] = next => {
      const { notification } = tracking.review(withoutRanks(next))
      if (notification.some(({ change }) => change !== SA_AMF_PROTECTION_GROUP_NO_CHANGE))
        notify(notification, next.length)
    }
    this.#tracked.set(work, { name, changed })
  }

  /** Takes the name that `track` got, because the client finds its buffer by that. */
  async untrack(name: string): Promise<void> {
    const [work] = [...this.#tracked].find(([, tracker]) => tracker.name === name) ?? []
    if (work === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    this.#tracked.delete(work)
    await this.link.request({ ask: 'untrack', work })
  }

  /** A.01.01 has no quiescing state: such a member is active, and stopping. */
  #notificationOf({ member, change }: SaAmfProtectionGroupNotificationT): Record<string, unknown> {
    const isStopping = member.haState === SA_AMF_HA_QUIESCING
    const readiness =
      change === SA_AMF_PROTECTION_GROUP_REMOVED ? 'out_of_service' : isStopping ? 'stopping' : 'in_service'
    return {
      compName: this.#nameOf(member.compName),
      readinessState: READINESS_STATES[readiness],
      haState: isStopping ? SA_AMF_HA_ACTIVE : member.haState,
      change,
    }
  }

  #nameOf(dn: string): string {
    return this.#components.get(dn)?.name ?? this.#names.plainOf(dn)
  }

  #add(dn: string, name: string): ClientComponent {
    const component: ClientComponent = {
      dn,
      name,
      works: new Set(),
      managed: 'out_of_service',
      announced: 'out_of_service',
      announcement: Promise.resolve(undefined),
      quiescing: 0,
    }
    this.#components.set(dn, component)
    return component
  }

  async #called(number: number, dn: string, call: ComponentCall): Promise<void> {
    if (call.call !== 'set' && call.call !== 'remove') {
      this.link.answer(number, await this.#control(dn, call))
      return
    }
    // A proxied component that runs only while it is active does not register.
    const component = this.#components.get(dn) ?? this.#add(dn, this.#nameOf(dn))
    const work = workNameOf(call.work)
    if (call.call === 'remove') {
      const failure = await this.#invoke('csiRemove', [component.name, this.#names.plainOf(work)])
      if (failure === undefined) component.works.delete(work)
      this.link.answer(number, failure)
    } else if (call.to === 'quiescing') {
      this.link.answer(number)
      this.link.answer(number, await this.#quiesce(component, call), 'quiesced')
    } else {
      component.works.add(work)
      const announcement = call.to === 'quiesced' ? undefined : this.#announce(component, 'in_service')
      this.link.answer(number, (await this.#set(component, call)) ?? (await announcement))
    }
    this.#followReadiness(component)
  }

  #control(dn: string, call: Exclude<ComponentCall, { readonly call: 'set' | 'remove' }>): Outcome {
    const name = this.#nameOf(dn)
    if (call.call === 'healthcheck')
      return this.#invoke('healthcheck', [name, HEARTBEAT + 1 + HEALTHCHECK_LEVELS.indexOf(call.key)])
    this.#components.delete(dn)
    if (call.call === 'terminate') return this.#invoke('componentTerminate', [name])
    return this.#invoke('externalComponentControl', [name, call.call === 'instantiate' ? POWER_ON : POWER_OFF])
  }

  #set({ name }: ClientComponent, { work, to, isKnown, activeName, transition }: SetCall): Outcome {
    const csi = this.#names.plainOf(workNameOf(work))
    const active = activeName && this.#nameOf(activeName)
    const flags = isKnown ? 0 : ADD_NEW_INSTANCE
    return this.#invoke('csiSet', [name, csi, flags, HA_STATES[to], active, TRANSITIONS[transition]])
  }

  /** STOPPING applies to all work of a component, so the shutdown of a single instance omits it. */
  async #quiesce(component: ClientComponent, call: SetCall): Outcome {
    component.quiescing++
    const { readiness } = await this.statusOf(component.dn)
    const isCurrent = (): boolean => this.#components.get(component.dn) === component
    let failure = readiness === 'stopping' && isCurrent() ? await this.#announce(component, 'stopping') : undefined
    failure ??= isCurrent() ? await this.#set(component, { ...call, to: 'quiesced' }) : 'it was stopped meanwhile'
    component.quiescing--
    return failure
  }

  #readinessChanged(dn: string, readiness: ReadinessState): void {
    const component = this.#components.get(dn)
    if (component === undefined) return
    component.managed = readiness
    this.#followReadiness(component)
  }

  /** A component leaves service only after its last assignment is removed. */
  #followReadiness(component: ClientComponent): void {
    if (component.quiescing > 0 || this.#components.get(component.dn) !== component) return
    if (component.managed === 'in_service') this.#announce(component, 'in_service')
    else if (component.works.size === 0) this.#announce(component, 'out_of_service')
  }

  #announce(component: ClientComponent, readiness: ReadinessState): Outcome {
    if (component.announced === readiness || this.callbacks.readinessStateSet === undefined)
      return component.announcement
    const args = [component.name, READINESS_STATES[readiness]]
    component.announced = readiness
    component.announcement = this.#invoke('readinessStateSet', args, readiness === 'stopping')
    component.announcement
      .then(failure => {
        // With an assignment, the failure is the answer to the agent's call.
        if (failure === undefined || component.works.size > 0) return
        const reason = `${readiness}: ${failure}`
        return this.link.request({ ask: 'reportError', component: component.dn, recovery: 'no_recommendation', reason })
      })
      .catch(error => warn(`Cannot report the failure of '${component.dn}': ${error.message}`))
    return component.announcement
  }

  #invoke(name: A01Callback, args: readonly unknown[], isStopping = false): Outcome {
    const callback = this.callbacks[name]
    if (callback === undefined) return Promise.resolve('the program has no callback for this')
    return new Promise(settle => {
      // Created at the dispatch, so that the client cannot confirm a callback that it has not received.
      this.later(() => {
        const invocation = INVOCATIONS.add({ session: this, isStopping, settle }, this.client)
        this.#invocations.add(invocation)
        callback(invocation, ...args)
      })
    })
  }
}

/** A.01.01 does not show ranks, so a new rank is no change. */
function withoutRanks(members: readonly ProtectionMember[]): readonly ProtectionMember[] {
  return members.map(member => ({ ...member, standbyRank: 0 }))
}

// Names in AMF A.01.01, whose programs use plain names such as `web` instead of distinguished names. In: the
// distinguished names of the model. Out: each form from the other.

type NameClass = 'safComp' | 'safCsi'

class PlainNames {
  readonly #dns: readonly string[]

  constructor(dns: readonly string[] = []) {
    this.#dns = dns
  }

  /** Returns an unknown name unchanged. Throws INVALID_PARAM for an ambiguous one. */
  dnOf(nameClass: NameClass, name: string): string {
    const [dn = name, other] = this.#startingWith(`${nameClass}=${name},`)
    if (other === undefined) return dn
    throw new ClusterError(CsError.INVALID_PARAM, `the name '${name}' is ambiguous: it matches '${dn}' and '${other}'`)
  }

  /** Returns the distinguished name unchanged unless the plain one is unique. */
  plainOf(dn: string): string {
    return this.#startingWith(dn.slice(0, dn.indexOf(',') + 1)).length === 1 ? nameInDn(dn) : dn
  }

  #startingWith(prefix: string): readonly string[] {
    return this.#dns.filter(dn => dn.startsWith(prefix))
  }
}
