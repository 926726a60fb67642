// The stream protocol between a component and the agent of its node. Converts messages to bytes and back. Each message
// is JSON with a length prefix, u32 little-endian.

import { FrameReader } from '../../../connection/call-protocol/frame-reader.js'
import type { ActiveRole } from '../../../coordination/fencing/role-marks.js'
import type { ComponentCapability, ErrorRecovery } from '../../../engine/config/amf/model.js'
import type { ReadinessState } from '../../manager/explanations/overview.js'
import type { HaState } from '../../manager/state.js'

/** A component service instance (a piece of work), in the form that is sent to the component. */
export interface ComponentWork {
  /** The distinguished name of the service instance. */
  readonly instance: string
  /** The name of the component service instance within the service instance. */
  readonly part: string
  /** The configured attributes. Each may have several values. */
  readonly attributes: Readonly<Record<string, readonly string[]>>
}

/** Joins the values of each attribute with newlines, the format used in environment variables. */
export function attributesInText(attributes: ComponentWork['attributes']): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(attributes).map(([name, values]) => [name, values.join('\n')]))
}

/** `quiescing`: the component finishes its current work and accepts no new work. */
export type ComponentHaState = HaState | 'quiescing'

/** The state of the previously active component: there was none, or it has quiesced, failed or is still active. */
export type ActiveTransition = 'new' | 'quiesced' | 'not_quiesced' | 'still_active'

/** A call from the agent to a component. Every call requires a response. */
export type ComponentCall =
  | {
      readonly call: 'set'
      readonly work: ComponentWork
      readonly to: Exclude<ComponentHaState, 'none'>
      /** True if the component already has this work in another HA state. */
      readonly isKnown: boolean
      /** The name of the other component that is or was active for this work. Empty if there is none. */
      readonly activeName: string
      readonly transition: ActiveTransition
      /** The standby rank: 1 for the standby that takes over first; 0 if the component is not a standby. */
      readonly standbyRank: number
      /** With `active`: what the process claims before it uses checkpoints, maps or queues. */
      readonly role?: ActiveRole
    }
  | { readonly call: 'remove'; readonly work: ComponentWork }
  | { readonly call: 'terminate' | 'instantiate' | 'cleanup' }
  | { readonly call: 'healthcheck'; readonly key: string }

/** A request from a client to the agent. */
export type ComponentRequest =
  /** `proxy`: the registered component that acts as this component's proxy. */
  | {
      readonly ask: 'register' | 'unregister'
      readonly component: string
      readonly proxy?: string
      /** Absent if the client's library predates `role`. */
      readonly marksWrites?: true
    }
  /** Starts the configured health checks, or the library's default check if there are none. */
  | { readonly ask: 'checkHealth'; readonly component: string }
  | {
      readonly ask: 'startHealthcheck'
      readonly component: string
      readonly key: string
      /** True if the agent invokes the check. Otherwise the component confirms its health periodically. */
      readonly isAsked: boolean
      readonly recovery: ErrorRecovery
    }
  | {
      readonly ask: 'confirmHealthcheck'
      readonly component: string
      readonly key: string
      readonly isHealthy: boolean
    }
  /** Without `key`, stops all health checks of the component. */
  | { readonly ask: 'stopHealthcheck'; readonly component: string; readonly key?: string }
  | {
      readonly ask: 'watchProcess'
      readonly component: string
      readonly pid: number
      /** The number of descendant generations to watch; -1 for all. */
      readonly depth: number
      readonly ends: number
      readonly recovery: ErrorRecovery
    }
  /** Without `pid`, applies to all watched processes of the component. */
  | {
      readonly ask: 'unwatchProcess'
      readonly component: string
      readonly pid?: number
      readonly isWithDescendants: boolean
      readonly ends: number
    }
  /** `confirmActive` reads the manager's state with a majority, and replies with `isActive`. */
  | { readonly ask: 'haState' | 'confirmActive'; readonly component: string; readonly work: string }
  /** Reads the members of a protection group, or subscribes to or unsubscribes from its changes. */
  | { readonly ask: 'track' | 'members' | 'untrack'; readonly work: string }
  | {
      readonly ask: 'reportError'
      readonly component: string
      readonly recovery: ErrorRecovery
      readonly reason: string
    }
  | { readonly ask: 'clearError'; readonly component: string }
  | { readonly ask: 'names' }
  /** `trackReadiness`: subscribes to the readiness of a component, for as long as this client has it registered. */
  | { readonly ask: 'status' | 'trackReadiness'; readonly component: string }

export interface ComponentStatus {
  readonly capability: ComponentCapability
  readonly readiness: ReadinessState
  /** Why the component is giving up work. */
  readonly operation: 'none' | 'switchover' | 'shutdown'
  /** False if its unit is disabled after failures. */
  readonly isEnabled: boolean
  /** True if a component of its unit should be stopped, but may still be running. */
  readonly hasUnconfirmedStop: boolean
}

/** A member of a protection group: a component to which the component service instance is assigned. */
export interface ProtectionMember {
  readonly component: string
  readonly state: Exclude<ComponentHaState, 'none'>
  /** The standby rank: 1 for the standby that takes over first; 0 if the component is not a standby. */
  readonly standbyRank: number
}

export interface ComponentReply {
  readonly state?: ComponentHaState
  readonly isActive?: boolean
  readonly members?: readonly ProtectionMember[]
  readonly names?: readonly string[]
  readonly status?: ComponentStatus
}

export type AgentMessage =
  | { readonly kind: 'call'; readonly invocation: number; readonly component: string; readonly call: ComponentCall }
  | { readonly kind: 'reply'; readonly number: number; readonly reply: ComponentReply }
  /** `code`: a CsError value. */
  | { readonly kind: 'refused'; readonly number: number; readonly code: number; readonly reason: string }
  | { readonly kind: 'members'; readonly work: string; readonly members: readonly ProtectionMember[] }
  | { readonly kind: 'readiness'; readonly component: string; readonly readiness: ReadinessState }

export type ComponentMessage =
  | { readonly kind: 'request'; readonly number: number; readonly request: ComponentRequest }
  /** `quiesced`: the second response to a quiescing call, which reports completion. `error`: why the call failed. */
  | { readonly kind: 'answer' | 'quiesced'; readonly invocation: number; readonly error?: string }

/** The environment variable that passes the agent's socket path to the programs that it starts. */
export const AGENT_VARIABLE = 'COROSYNC_AMF_SOCKET'

const MESSAGE_BYTES_MAX = 1 << 20
/** Valid messages have a few levels. The agent repeats parts of one in its reply, which it must be able to encode. */
const MESSAGE_DEPTH_MAX = 500

export function componentFrame(message: AgentMessage | ComponentMessage): Uint8Array {
  const body = new TextEncoder().encode(JSON.stringify(message))
  const bytes = new Uint8Array(4 + body.length)
  new DataView(bytes.buffer).setUint32(0, body.length, true)
  bytes.set(body, 4)
  return bytes
}

/** Decodes a byte stream into messages. Throws on a malformed frame. */
export class ComponentFrames<Message extends AgentMessage | ComponentMessage> {
  readonly #frames = new FrameReader(MESSAGE_BYTES_MAX);

  *take(chunk: Uint8Array): Generator<Message> {
    for (const bytes of this.#frames.take(chunk)) {
      const message: Message = JSON.parse(new TextDecoder().decode(bytes))
      checkDepth(message, 1)
      yield message
    }
  }
}

function checkDepth(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null) return
  if (depth > MESSAGE_DEPTH_MAX) throw new RangeError(`the message has more than ${MESSAGE_DEPTH_MAX} levels`)
  for (const part of Object.values(value)) checkDepth(part, depth + 1)
}
