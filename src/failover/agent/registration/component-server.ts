// The agent's socket server for local clients. In: connections. Out: their requests, and calls that await a response.
// Must not know: what a request means, or which components a client represents.

import type { Server, Socket } from 'node:net'
import { CsError } from '../../../base/cs-errors.js'
import { ClusterError } from '../../../connection/core/errors.js'
import type { Host } from '../host/host.js'
import { startTimeLimit } from '../processes/long-timer.js'
import {
  type AgentMessage,
  type ComponentCall,
  ComponentFrames,
  type ComponentMessage,
  type ComponentReply,
  type ComponentRequest,
  componentFrame,
} from './component-frames.js'

export interface ComponentServerListener {
  /** Handles a request. Rejects with the error to return to the client. */
  asked(program: ConnectedProgram, request: ComponentRequest): Promise<ComponentReply>
  disconnected(program: ConnectedProgram): void
}

/** Only the agent's own user may control its components. */
const SOCKET_MODE = 0o600
/** The maximum output buffered for a client that does not read. Beyond it, the client is disconnected. */
const UNREAD_BYTES_MAX = 16 << 20

export class ComponentServer {
  readonly #host: Host
  readonly #server: Server
  readonly #listener: ComponentServerListener
  readonly #programs = new Set<ConnectedProgram>()

  constructor(host: Host, listener: ComponentServerListener) {
    this.#host = host
    this.#listener = listener
    this.#server = host.createServer(socket => this.#accept(socket))
  }

  /** Replaces a stale socket file left by a killed agent. Rejects if another agent is listening. */
  async listen(path: string): Promise<void> {
    if (this.#host.files.existsSync(path) && !(await this.#host.isServed(path))) this.#host.files.rmSync(path)
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen(path, resolve)
    })
    this.#host.files.chmodSync(path, SOCKET_MODE)
    this.#server.unref()
  }

  async close(): Promise<void> {
    for (const program of this.#programs) program.close()
    if (this.#server.listening) await new Promise(resolve => this.#server.close(resolve))
  }

  #accept(socket: Socket): void {
    const program = new ConnectedProgram(this.#host, socket, this.#listener)
    this.#programs.add(program)
    socket.on('close', () => this.#programs.delete(program))
  }
}

export class ConnectedProgram {
  readonly #host: Host
  readonly #socket: Socket
  readonly #listener: ComponentServerListener
  /** The calls that await a response, keyed by kind and invocation number. */
  readonly #awaited = new Map<string, (error?: string) => void>()
  #invocations = 0

  constructor(host: Host, socket: Socket, listener: ComponentServerListener) {
    this.#host = host
    this.#socket = socket
    this.#listener = listener
    const frames = new ComponentFrames<ComponentMessage>()
    socket.unref()
    socket.on('error', () => {})
    socket.on('close', () => {
      for (const settle of [...this.#awaited.values()]) settle('has ended')
      listener.disconnected(this)
    })
    socket.on('data', chunk => {
      try {
        for (const message of frames.take(chunk)) this.#handle(message)
      } catch {
        socket.destroy()
      }
    })
  }

  /** Resolves when the client confirms the call. Rejects with the reason on failure or timeout. */
  call(component: string, call: ComponentCall, timeoutMs: number): Promise<void> {
    return this.#await('answer', this.#tell(component, call), timeoutMs, call)
  }

  /** Like `call`, for long operations: the client first acknowledges the start, and later reports completion. */
  async callAtLength(
    component: string,
    call: ComponentCall,
    [timeoutMs, finishMs]: readonly [timeoutMs: number, finishMs: number],
    begun: () => void,
  ): Promise<void> {
    const invocation = this.#tell(component, call)
    const begins = this.#await('answer', invocation, timeoutMs, call).then(begun)
    await Promise.all([begins, this.#await('quiesced', invocation, timeoutMs + finishMs, call)])
  }

  send(message: AgentMessage): void {
    if (this.#socket.destroyed) return
    this.#socket.write(componentFrame(message))
    if (this.#socket.writableLength > UNREAD_BYTES_MAX) this.#socket.destroy()
  }

  close(): void {
    this.#socket.destroy()
  }

  #tell(component: string, call: ComponentCall): number {
    const invocation = ++this.#invocations
    this.send({ kind: 'call', invocation, component, call })
    return invocation
  }

  #await(kind: 'answer' | 'quiesced', invocation: number, timeoutMs: number, call: ComponentCall): Promise<void> {
    const key = `${kind} ${invocation}`
    const what = call.call === 'set' ? call.to : call.call
    return new Promise((resolve, reject) => {
      const settle = (error?: string) => {
        this.#host.clearTimer(timer)
        this.#awaited.delete(key)
        if (error === undefined) resolve()
        else reject(new Error(`${what}: ${error}`))
      }
      // If this process was stalled, the response may be waiting unread, so process I/O before timing out.
      const timer = startTimeLimit(this.#host, timeoutMs, () =>
        this.#host.setImmediate(() => settle(`no answer within ${timeoutMs} ms`)),
      )
      this.#awaited.set(key, settle)
      if (this.#socket.destroyed) settle('has ended')
    })
  }

  #handle(message: ComponentMessage): void {
    if (message.kind === 'request') this.#serve(message.number, message.request)
    else this.#awaited.get(`${message.kind} ${message.invocation}`)?.(message.error)
  }

  async #serve(number: number, request: ComponentRequest): Promise<void> {
    try {
      this.send({ kind: 'reply', number, reply: await this.#listener.asked(this, request) })
    } catch (error) {
      const code = error instanceof ClusterError ? error.number : CsError.LIBRARY
      this.send({ kind: 'refused', number, code, reason: (error as Error).message })
    }
  }
}
