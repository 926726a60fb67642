// Starts a process of node.ts, on this machine or on a host of a testbed. In: requests. Out: its events. Every wait is
// bounded, and fails if the process exits.

import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type Host, HostProcess } from '../testbed/testbed.js'
import type { NodeEvent, NodeRequest, NodeSetup } from './node.js'

const NODE = fileURLToPath(new URL('./node.js', import.meta.url))

export interface ProcessOptions {
  /** The file descriptor for its output. */
  readonly log: number
  /** The limit of each wait. */
  readonly stallMs: number
  readonly host?: Host
  readonly env?: NodeJS.ProcessEnv
}

export class NodeProcess {
  readonly #name: string
  readonly #child: ChildProcess
  readonly #program: HostProcess
  readonly #stallMs: number
  readonly #exited: Promise<unknown>
  readonly #events = new Map<NodeEvent['kind'], NodeEvent>()

  constructor(setup: NodeSetup, { log, stallMs, host, env }: ProcessOptions) {
    this.#name = setup.name
    this.#stallMs = stallMs
    const program = [NODE, JSON.stringify(setup)]
    const [command, args] = host?.wrap(process.execPath, program) ?? [process.execPath, program]
    this.#child = spawn(command, args, { stdio: ['ignore', log, log, 'ipc'], env })
    this.#program = new HostProcess(this.#child, host === undefined ? 'itself' : 'wrapper')
    this.#child.on('message', (event: NodeEvent) => this.#events.set(event.kind, event))
    // A request to a process that has died. The wait for its reply reports that.
    this.#child.on('error', () => {})
    this.#exited = new Promise(done => this.#child.once('exit', done))
  }

  /** Resolves at once if the event has already come. */
  async event(kind: NodeEvent['kind']): Promise<NodeEvent> {
    const arrived = new Promise<NodeEvent>(done => {
      const check = () => {
        if (!this.#events.has(kind)) return
        this.#child.off('message', check)
        done(this.#events.get(kind)!)
      }
      this.#child.on('message', check)
      check()
    })
    const event = await this.#inTime(kind, Promise.race([arrived, this.#exited.then(() => undefined)]))
    if (event === undefined) throw new Error(`${this.#name} exited before '${kind}'`)
    return event
  }

  call(request: NodeRequest): Promise<NodeEvent> {
    this.#events.delete(request.kind)
    this.#child.send(request)
    return this.event(request.kind)
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  async stop(how: 'close' | 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (!this.isRunning) throw new Error(`${this.#name} exited by itself`)
    if (how === 'close') this.#child.send({ kind: 'close' })
    else this.#program.signal(how)
    await this.#inTime('exit', this.#exited)
    const { exitCode } = this.#child
    if (exitCode) throw new Error(`${this.#name} exited with status ${exitCode} after ${how}`)
  }

  #inTime<Value>(what: string, promise: Promise<Value>): Promise<Value> {
    const stallMs = this.#stallMs
    return new Promise((done, fail) => {
      const timer = setTimeout(() => fail(new Error(`${this.#name}: no '${what}' in ${stallMs / 1000} s`)), stallMs)
      promise.then(done, fail).finally(() => clearTimeout(timer))
    })
  }
}
