// One client's session with the availability management framework. In: calls from the agent. Out: callbacks that the
// client dispatches, and its responses (spec: ais 9.5).

import {
  ComponentConnection,
  type ComponentConnectionListener,
} from '../../failover/agent/registration/component-connection.js'
import type { ComponentCall, ProtectionMember } from '../../failover/agent/registration/component-frames.js'
import { AGENT_VARIABLE } from '../../failover/agent/registration/component-frames.js'
import { workNameOf } from '../../failover/agent/registration/component-work.js'
import {
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  type SaAisErrorT,
  type SaInvocationT,
  type SaNameT,
} from '../common/ais.js'
import { callingClient } from '../common/client.js'
import { SaError, SaSession } from '../common/session.js'
import { callingProcess } from '../fencing/process.js'
import { HA_STATES, ProtectionTracking } from './tracking.js'
import {
  SA_AMF_CSI_ADD_ONE,
  SA_AMF_CSI_NEW_ASSIGN,
  SA_AMF_CSI_NOT_QUIESCED,
  SA_AMF_CSI_QUIESCED,
  SA_AMF_CSI_STILL_ACTIVE,
  SA_AMF_CSI_TARGET_ONE,
  type SaAmfCallbacksT,
  type SaAmfCSIDescriptorT,
  type SaAmfCSIStateDescriptorT,
} from './types.js'

type SetCall = Extract<ComponentCall, { readonly call: 'set' }>

export const TRANSITIONS = {
  new: SA_AMF_CSI_NEW_ASSIGN,
  quiesced: SA_AMF_CSI_QUIESCED,
  not_quiesced: SA_AMF_CSI_NOT_QUIESCED,
  still_active: SA_AMF_CSI_STILL_ACTIVE,
} as const

export class ManagedSession extends SaSession {
  readonly callbacks: SaAmfCallbacksT
  /** The calls that the client has not responded to, with the kind of response expected. */
  readonly #unanswered = new Map<SaInvocationT, 'answer' | 'quiescing' | 'quiesced'>()
  readonly #tracked = new Map<SaNameT, ProtectionTracking>()
  #link: ComponentConnection | undefined

  static async open(callbacks: SaAmfCallbacksT): Promise<ManagedSession> {
    const session = new ManagedSession(callbacks)
    const listener: ComponentConnectionListener = {
      called: (invocation, component, call) => session.#called(invocation, component, call),
      membersChanged: (work, members) => session.#membersChanged(work, members),
      lost: () => session.lose(),
    }
    const link = await ComponentConnection.open(
      listener,
      callingClient()?.environment[AGENT_VARIABLE],
      callingProcess().roles,
    )
    session.#link = link
    session.onFinalize(() => link.close())
    return session
  }

  private constructor(callbacks: SaAmfCallbacksT) {
    super()
    this.callbacks = callbacks
  }

  /** The connection to the agent. Throws LIBRARY if it is lost. */
  get link(): ComponentConnection {
    this.checkConnected()
    return this.#link!
  }

  /** Responds to a call. Throws INVALID_PARAM if it is unknown or already has a response. */
  respond(invocation: SaInvocationT, error: SaAisErrorT): void {
    const how = this.#unanswered.get(invocation)
    if (how === undefined || how === 'quiesced') throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    if (how === 'quiescing' && error === SA_AIS_OK) this.#unanswered.set(invocation, 'quiesced')
    else this.#unanswered.delete(invocation)
    this.link.answer(Number(invocation), reasonOf(error))
  }

  /** Reports that a quiescing call has completed. Throws INVALID_PARAM if no such report is expected. */
  completeQuiescing(invocation: SaInvocationT, error: SaAisErrorT): void {
    if (this.#unanswered.get(invocation) !== 'quiesced') throw new SaError(SA_AIS_ERR_INVALID_PARAM)
    this.#unanswered.delete(invocation)
    this.link.answer(Number(invocation), reasonOf(error), 'quiesced')
  }

  follow(work: SaNameT, members: readonly ProtectionMember[], isOnlyChanges: boolean): void {
    this.#tracked.set(work, new ProtectionTracking(members, isOnlyChanges))
  }

  /** Stops tracking a protection group. Throws NOT_EXIST if it is not tracked. */
  unfollow(work: SaNameT): void {
    if (!this.#tracked.delete(work)) throw new SaError(SA_AIS_ERR_NOT_EXIST)
  }

  #membersChanged(work: SaNameT, members: readonly ProtectionMember[]): void {
    const buffer = this.#tracked.get(work)?.review(members)
    if (buffer === undefined) return
    this.later(() => this.callbacks.saAmfProtectionGroupTrackCallback?.(work, buffer, members.length, SA_AIS_OK))
  }

  #called(number: number, component: string, call: ComponentCall): void {
    const invocation = BigInt(number)
    const tell = this.#callbackFor(invocation, component, call)
    if (tell === undefined) {
      this.link.answer(number, 'the program has no callback for this')
      return
    }
    this.#unanswered.set(invocation, call.call === 'set' && call.to === 'quiescing' ? 'quiescing' : 'answer')
    this.later(tell)
  }

  /** Binds the client's callback for a call. Returns undefined if it has not registered one. */
  #callbackFor(invocation: SaInvocationT, component: string, call: ComponentCall): (() => void) | undefined {
    const { callbacks } = this
    switch (call.call) {
      case 'set': {
        const tell = callbacks.saAmfCSISetCallback
        return tell && (() => tell(invocation, component, HA_STATES[call.to], descriptorOf(call)))
      }
      case 'remove': {
        const tell = callbacks.saAmfCSIRemoveCallback
        return tell && (() => tell(invocation, component, workNameOf(call.work), SA_AMF_CSI_TARGET_ONE))
      }
      case 'healthcheck': {
        const tell = callbacks.saAmfHealthcheckCallback
        const { key } = call
        return tell && (() => tell(invocation, component, { key, keyLen: Buffer.byteLength(key) }))
      }
      case 'terminate':
        return bound(callbacks.saAmfComponentTerminateCallback, invocation, component)
      case 'instantiate':
        return bound(callbacks.saAmfExternalComponentInstantiateCallback, invocation, component)
      case 'cleanup':
        return bound(callbacks.saAmfExternalComponentCleanupCallback, invocation, component)
    }
  }
}

function bound(
  tell: ((invocation: SaInvocationT, component: SaNameT) => void) | undefined,
  invocation: SaInvocationT,
  component: SaNameT,
): (() => void) | undefined {
  return tell && (() => tell(invocation, component))
}

function reasonOf(error: SaAisErrorT): string | undefined {
  return error === SA_AIS_OK ? undefined : `answered with error ${error}`
}

function descriptorOf(call: SetCall): SaAmfCSIDescriptorT {
  const { work, isKnown } = call
  const attr = isKnown
    ? []
    : Object.entries(work.attributes).flatMap(([attrName, values]) =>
        values.map(attrValue => ({ attrName, attrValue })),
      )
  return {
    csiFlags: isKnown ? SA_AMF_CSI_TARGET_ONE : SA_AMF_CSI_ADD_ONE,
    csiName: workNameOf(work),
    csiStateDescriptor: stateDescriptorOf(call),
    csiAttr: { attr, number: attr.length },
  }
}

function stateDescriptorOf({ to, activeName, transition, standbyRank }: SetCall): SaAmfCSIStateDescriptorT {
  if (to === 'active') {
    return { activeDescriptor: { transitionDescriptor: TRANSITIONS[transition], activeCompName: activeName } }
  }
  return to === 'standby' ? { standbyDescriptor: { activeCompName: activeName, standbyRank } } : {}
}
