// The daemon and the coordination server of one testbed host, as a client on that host starts and stops them, and the
// helpers that the scenarios share.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Cluster, ConnectionError, connect, type ReconnectEvent, type StateMachine } from '../../../src/index.js'
import { Child } from '../processes/child.js'
import { type DaemonKind, daemonCommand } from '../testbed/service-cluster.js'
import { until } from '../testbed/testbed.js'

const SERVICES = fileURLToPath(new URL('../../../../bin/corosync-services', import.meta.url))
const WAIT_MS = 60_000

export class Site {
  daemon: Child | undefined
  server: Child | undefined
  readonly kind: DaemonKind
  readonly hasServer: boolean
  readonly #file: string

  constructor(kind: DaemonKind, file: string, hasServer: boolean) {
    this.kind = kind
    this.#file = file
    this.hasServer = hasServer
  }

  spawnDaemon(kind = this.kind): Child {
    const [program, ...args] = daemonCommand(kind)
    this.daemon = new Child(program!, [...args, '-f', '-c', this.#file])
    return this.daemon
  }

  /** Resolves when the daemon accepts clients. */
  async startDaemon(kind = this.kind): Promise<void> {
    this.spawnDaemon(kind)
    const probe = (): Promise<Cluster | undefined> =>
      connect().catch(error => {
        if (!(error instanceof ConnectionError)) throw error
        return undefined
      })
    await (await until('the daemon', WAIT_MS, probe, () => this.daemon!.stderr)).close()
  }

  async startServer(): Promise<void> {
    this.server = new Child(process.execPath, [SERVICES, 'serve'])
    await this.server.until(/serves programs at/, WAIT_MS)
  }

  async start(): Promise<void> {
    await this.startDaemon()
    if (this.hasServer) await this.startServer()
  }

  async stopServer(signal: NodeJS.Signals): Promise<void> {
    this.server?.kill(signal)
    await this.server?.ended
  }

  /** A clean stop ends the server first, as the service manager does. After SIGKILL, the server exits by itself. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    if (signal === 'SIGTERM') await this.stopServer(signal)
    this.daemon?.kill(signal)
    await Promise.all([this.daemon?.ended, this.server?.ended])
  }

  edit(from: string, to: string): void {
    const text = readFileSync(this.#file, 'utf8')
    assert.ok(text.includes(from), from)
    writeFileSync(this.#file, text.replace(from, to))
  }
}

/** Reads a stream in the background. `end` is its error, or 'done'. */
export function collect<Event>(stream: AsyncIterable<Event>): { readonly events: Event[]; end?: unknown } {
  const seen: { events: Event[]; end?: unknown } = { events: [] }
  const read = async (): Promise<void> => {
    for await (const event of stream) seen.events.push(event)
  }
  read().then(
    () => Object.assign(seen, { end: 'done' }),
    end => Object.assign(seen, { end }),
  )
  return seen
}

export function nextReconnect(cluster: Cluster): Promise<ReconnectEvent> {
  return new Promise(resolve => cluster.once('reconnect', resolve))
}

/** A state machine that lists its commands. */
export function listMachine(): StateMachine<number> & { list: string[] } {
  return {
    list: [],
    apply(command) {
      const length = this.list.push(Buffer.from(command).toString())
      if (this.list.at(-1)!.startsWith('refused')) throw new Error('refused on every replica')
      return length
    },
    snapshot() {
      return Buffer.from(JSON.stringify(this.list))
    },
    restore(bytes) {
      this.list = JSON.parse(Buffer.from(bytes).toString())
    },
  }
}
