// A client's connection to the agent of its node. In: requests, responses to calls. Out: replies, calls from the agent,
// and a notification when the connection is lost.

import { connect, type Socket } from 'node:net'
import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { ClusterError, ConnectionLostError } from '../../../connection/core/errors.js'
import { OWN_ROLES, type ProcessRoles } from '../../../coordination/fencing/process-roles.js'
import type { ReadinessState } from '../../manager/explanations/overview.js'
import {
  AGENT_VARIABLE,
  type AgentMessage,
  type ComponentCall,
  ComponentFrames,
  type ComponentMessage,
  type ComponentReply,
  type ComponentRequest,
  componentFrame,
  type ProtectionMember,
} from './component-frames.js'
import { ComponentRoles } from './component-roles.js'

export interface ComponentConnectionListener {
  /** The agent has sent a call, which the client must acknowledge with `answer`. */
  called(invocation: number, component: string, call: ComponentCall): void
  /** The protection group of a tracked component service instance has changed. */
  membersChanged(work: string, members: readonly ProtectionMember[]): void
  /** Follows a `trackReadiness` request, and each change. */
  readinessChanged?(component: string, readiness: ReadinessState): void
  /** The connection has closed without a call to `close`. */
  lost(): void
}

interface WaitingRequest {
  readonly resolve: (reply: ComponentReply) => void
  readonly reject: (error: Error) => void
}

/** The socket path of the agent that started this process, or else of the local daemon's agent. */
export function usualAgentSocket(): string {
  const { COROSYNC_IPC_PREFIX: prefix = '' } = process.env
  // Escape the prefix, because it may contain characters that are special in a path, such as a slash.
  const name = prefix === '' ? '' : `-${encodeURIComponent(prefix)}`
  return process.env[AGENT_VARIABLE] ?? `/run/corosync-amf${name}.sock`
}

const NO_AGENT = 'the agent of the availability manager has exited'

export class ComponentConnection {
  readonly #socket: Socket
  readonly #listener: ComponentConnectionListener
  readonly #frames = new ComponentFrames<AgentMessage>()
  readonly #unread: AgentMessage[] = []
  #isReading = false
  readonly #waiting = new Map<number, WaitingRequest>()
  #last = 0
  #isClosed = false
  readonly #roles: ComponentRoles

  /**
   * Connects to the agent that started this process, or else to the daemon's agent. Rejects if it is unreachable.
   * `roles` are those of the client's process.
   */
  static async open(
    listener: ComponentConnectionListener,
    path = usualAgentSocket(),
    roles = OWN_ROLES,
  ): Promise<ComponentConnection> {
    const socket = connect({ path })
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', cause => {
        const advice = 'is it enabled, with amf { mode: enabled } in corosync.conf?'
        const message = `cannot connect to the availability manager at ${path} (${cause.message}): ${advice}`
        reject(new ClusterError(CsError.TRY_AGAIN, message, { cause }))
      })
    })
    return new ComponentConnection(socket, listener, roles)
  }

  /** `socket` is connected to the agent. */
  constructor(socket: Socket, listener: ComponentConnectionListener, roles: ProcessRoles) {
    this.#roles = new ComponentRoles(roles, request => this.request(request))
    this.#socket = socket
    this.#listener = listener
    socket.on('error', () => {})
    socket.on('close', () => this.#ended())
    socket.on('data', chunk => this.#read(chunk).catch(() => socket.destroy()))
  }

  /** Rejects with a ClusterError. */
  request(request: ComponentRequest): Promise<ComponentReply> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new ConnectionLostError(NO_AGENT)
      const number = ++this.#last
      this.#waiting.set(number, { resolve, reject })
      const send = (): void =>
        this.#send({
          kind: 'request',
          number,
          request: request.ask === 'register' ? { ...request, marksWrites: true } : request,
        })
      // A write may wait for the first of these, and the second has a deadline.
      if (request.ask === 'confirmActive' || request.ask === 'confirmHealthcheck') send()
      else this.#roles.afterAnswers(send)
    })
  }

  /** Responds to a call. `kind` is `quiesced` for the second response to a quiescing call, which reports completion. */
  answer(invocation: number, error?: string, kind: 'answer' | 'quiesced' = 'answer'): void {
    const message = { kind, invocation, ...(error === undefined ? {} : { error }) }
    this.#roles.answer(message, () => this.#send(message))
  }

  /** Closes the connection. Resolves when all earlier messages have been sent. */
  close(): Promise<void> {
    this.#isClosed = true
    return new Promise(resolve => {
      if (this.#socket.destroyed) resolve()
      this.#socket.once('close', () => resolve())
      this.#roles.afterAnswers(() => this.#socket.end())
    })
  }

  #send(message: ComponentMessage): void {
    if (!this.#socket.destroyed) this.#socket.write(componentFrame(message))
  }

  async #read(chunk: Uint8Array): Promise<void> {
    this.#unread.push(...this.#frames.take(chunk))
    if (this.#isReading) return
    this.#isReading = true
    for (let next = this.#unread.shift(); next !== undefined; next = this.#unread.shift()) {
      this.#handle(next)
      // Let the caller process its reply before any later message is handled.
      if (next.kind === 'reply') await new Promise(resolve => setImmediate(resolve))
    }
    this.#isReading = false
  }

  #handle(message: AgentMessage): void {
    if (message.kind === 'call') {
      this.#roles.called(message.invocation, message.component, message.call)
      this.#listener.called(message.invocation, message.component, message.call)
    } else if (message.kind === 'members') this.#listener.membersChanged(message.work, message.members)
    else if (message.kind === 'readiness') this.#listener.readinessChanged?.(message.component, message.readiness)
    else {
      const waiting = this.#waiting.get(message.number)
      this.#waiting.delete(message.number)
      if (message.kind === 'reply') waiting?.resolve(message.reply)
      else waiting?.reject(new ClusterError(message.code as CsErrorCode, message.reason))
    }
  }

  #ended(): void {
    for (const { reject } of this.#waiting.values()) reject(new ConnectionLostError(NO_AGENT))
    this.#waiting.clear()
    if (!this.#isClosed) this.#listener.lost()
  }
}
