// What a component and the agent of its node say to each other over a stream. In: messages. Out: bytes, and back. Each
// message is JSON behind its length, u32 little-endian.

import type { ErrorRecovery } from '../../../engine/config/amf/model.js'
import { FrameReader } from '../../coordination/backend/server-frames.js'
import type { HaState } from '../manager/state.js'

/** A component service instance, as the component gets it. */
export interface ComponentWork {
  /** Distinguished name of the service instance. */
  readonly instance: string
  /** Name of the component's part of it. */
  readonly part: string
  /** As configured: each may have several values. */
  readonly attributes: Readonly<Record<string, readonly string[]>>
}

/** Several values are on lines of their own, as programs find them in their environment. */
export function attributesInText(attributes: ComponentWork['attributes']): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(attributes).map(([name, values]) => [name, values.join('\n')]))
}

/** `quiescing`: it finishes what it has begun, and takes nothing new. */
export type ComponentHaState = HaState | 'quiescing'

/** Where an active component has its work from: from none, or from one that has stopped, failed or is still active. */
export type ActiveTransition = 'new' | 'quiesced' | 'not_quiesced' | 'still_active'

/** What the agent wants of a component. All are answered. */
export type ComponentCall =
  | {
      readonly call: 'set'
      readonly work: ComponentWork
      readonly to: Exclude<ComponentHaState, 'none'>
      /** It has had this work in another state. */
      readonly isKnown: boolean
      /** Of another component: active now, or before. Empty if there is none. */
      readonly activeName: string
      readonly transition: ActiveTransition
      /** 1 for the first standby to take over; 0 for others. */
      readonly standbyRank: number
    }
  | { readonly call: 'remove'; readonly work: ComponentWork }
  | { readonly call: 'terminate' | 'instantiate' | 'cleanup' }
  | { readonly call: 'healthcheck'; readonly key: string }

/** What a program wants of the agent. */
export type ComponentRequest =
  /** `proxy`: the registered component that speaks for it. */
  | { readonly ask: 'register' | 'unregister'; readonly component: string; readonly proxy?: string }
  /** With the health checks of the configuration, or one of the library if there are none. */
  | { readonly ask: 'checkHealth'; readonly component: string }
  | {
      readonly ask: 'startHealthcheck'
      readonly component: string
      readonly key: string
      /** Otherwise the component confirms its health by itself. */
      readonly isAsked: boolean
      readonly recovery: ErrorRecovery
    }
  | {
      readonly ask: 'confirmHealthcheck'
      readonly component: string
      readonly key: string
      readonly isHealthy: boolean
    }
  /** Without a key: all of them. */
  | { readonly ask: 'stopHealthcheck'; readonly component: string; readonly key?: string }
  | {
      readonly ask: 'watchProcess'
      readonly component: string
      readonly pid: number
      /** Generations of descendants; -1 for all. */
      readonly depth: number
      readonly ends: number
      readonly recovery: ErrorRecovery
    }
  /** Without a process: all of the component. */
  | {
      readonly ask: 'unwatchProcess'
      readonly component: string
      readonly pid?: number
      readonly isWithDescendants: boolean
      readonly ends: number
    }
  | { readonly ask: 'haState'; readonly component: string; readonly work: string }
  /** Members of the protection group now, and whenever they change. */
  | { readonly ask: 'track' | 'members' | 'untrack'; readonly work: string }
  | {
      readonly ask: 'reportError'
      readonly component: string
      readonly recovery: ErrorRecovery
      readonly reason: string
    }
  | { readonly ask: 'clearError'; readonly component: string }

/** A component that has a component service instance. */
export interface ProtectionMember {
  readonly component: string
  readonly state: Exclude<ComponentHaState, 'none'>
  /** 1 for the first standby to take over; 0 for others. */
  readonly standbyRank: number
}

export interface ComponentReply {
  readonly state?: ComponentHaState
  readonly members?: readonly ProtectionMember[]
}

export type AgentMessage =
  | { readonly kind: 'call'; readonly invocation: number; readonly component: string; readonly call: ComponentCall }
  | { readonly kind: 'reply'; readonly number: number; readonly reply: ComponentReply }
  /** `code`: of CsError. */
  | { readonly kind: 'refused'; readonly number: number; readonly code: number; readonly reason: string }
  | { readonly kind: 'members'; readonly work: string; readonly members: readonly ProtectionMember[] }

export type ComponentMessage =
  | { readonly kind: 'request'; readonly number: number; readonly request: ComponentRequest }
  /** `quiesced`: it has finished, after the answer that it will. `error`: why it could not be done. */
  | { readonly kind: 'answer' | 'quiesced'; readonly invocation: number; readonly error?: string }

/** Names the agent's socket, for the programs that it starts. */
export const AGENT_VARIABLE = 'COROSYNC_AMF_SOCKET'

const MESSAGE_BYTES_MAX = 1 << 20

export function componentFrame(message: AgentMessage | ComponentMessage): Uint8Array {
  const body = new TextEncoder().encode(JSON.stringify(message))
  const bytes = new Uint8Array(4 + body.length)
  new DataView(bytes.buffer).setUint32(0, body.length, true)
  bytes.set(body, 4)
  return bytes
}

/** Throws for what is no message. */
export class ComponentFrames<Message extends AgentMessage | ComponentMessage> {
  readonly #frames = new FrameReader(MESSAGE_BYTES_MAX);

  *take(chunk: Uint8Array): Generator<Message> {
    for (const bytes of this.#frames.take(chunk)) yield JSON.parse(new TextDecoder().decode(bytes))
  }
}
