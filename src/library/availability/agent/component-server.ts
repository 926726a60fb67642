// Where the programs of a node find its agent. In: programs on a socket. Out: their requests; calls that wait for their
// answers. Must not know: what a request means, and which components a program is.

import { chmodSync, existsSync, rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { CsError } from '../../../base/cs-errors.js'
import { isServed } from '../../coordination/server.js'
import { ClusterError } from '../../core/errors.js'
import { startTimer } from '../../core/wait-options.js'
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
  /** Rejects with the error that the program gets. */
  asked(program: ConnectedProgram, request: ComponentRequest): Promise<ComponentReply>
  disconnected(program: ConnectedProgram): void
}

/** Only the user of the agent may say what happens to its components. */
const SOCKET_MODE = 0o600
/** What may wait for a program that does not read. */
const UNREAD_BYTES_MAX = 16 << 20

export class ComponentServer {
  readonly #server: Server
  readonly #listener: ComponentServerListener
  readonly #programs = new Set<ConnectedProgram>()

  constructor(listener: ComponentServerListener) {
    this.#listener = listener
    this.#server = createServer(socket => this.#accept(socket))
  }

  /** What an agent that was killed has left there is replaced. Rejects if another one is there. */
  async listen(path: string): Promise<void> {
    if (existsSync(path) && !(await isServed(path))) rmSync(path)
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen(path, resolve)
    })
    chmodSync(path, SOCKET_MODE)
    this.#server.unref()
  }

  async close(): Promise<void> {
    for (const program of this.#programs) program.close()
    if (this.#server.listening) await new Promise(resolve => this.#server.close(resolve))
  }

  #accept(socket: Socket): void {
    const program = new ConnectedProgram(socket, this.#listener)
    this.#programs.add(program)
    socket.on('close', () => this.#programs.delete(program))
  }
}

export class ConnectedProgram {
  readonly #socket: Socket
  readonly #listener: ComponentServerListener
  /** What it has to answer, by kind and invocation. */
  readonly #awaited = new Map<string, (error?: string) => void>()
  #invocations = 0

  constructor(socket: Socket, listener: ComponentServerListener) {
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

  /** Resolves when it has said that it has done it. Rejects with the reason if it has not, or is late. */
  call(component: string, call: ComponentCall, timeoutMs: number): Promise<void> {
    return this.#await('answer', this.#tell(component, call), timeoutMs, call)
  }

  /** The same for what takes longer: it first says that it has begun. */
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
        clearTimeout(timer)
        this.#awaited.delete(key)
        if (error === undefined) resolve()
        else reject(new Error(`${what}: ${error}`))
      }
      // If this program was held up, the answer has come and is read only now.
      const timer = startTimer(timeoutMs, () => setImmediate(() => settle(`no answer within ${timeoutMs} ms`)))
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
