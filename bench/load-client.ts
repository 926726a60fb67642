// The handle of a client process: network-client-process.ts for our servers, or etcd-client.go for etcd's. Each uses
// its system's own client library, and times the calls itself. They read lines of JSON, first an `Access` and then
// loads, and reply to each with one line.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { CHECKOUT } from './checkout.js'
import { missingCommand } from './etcd.js'
import { goEnvironment } from './go-environment.js'
import { end } from './store.js'

export const SYSTEMS = ['ours', 'etcd'] as const
export type System = (typeof SYSTEMS)[number]

const OUR_CLIENT = fileURLToPath(new URL('./network-client-process.js', import.meta.url))
const ETCD_SOURCE = fileURLToPath(new URL('bench/etcd-client.go', CHECKOUT))
const ETCD_CLIENT = fileURLToPath(new URL('./etcd-client', import.meta.url))

export interface Access {
  /** Empty for etcd without TLS. */
  readonly ca: string
  readonly token: string
}

export interface ClientLoad {
  /**
   * Writes have 100 B, and reads are linearizable. `lock` acquires and releases a lock, and `acquire` does the same
   * without timing the release. `hold`, only for ours, opens its connections over `seconds`, and takes a lock on each.
   */
  readonly kind: 'write' | 'read' | 'lock' | 'acquire' | 'hold'
  /** One connection for each entry. Connections stay open for later loads. */
  readonly servers: readonly string[]
  /** The number of concurrent callers. Defaults to one for each connection. */
  readonly inFlight?: number
  /** Each caller makes at least this many calls (default: 1), for at least this time (default: 0). */
  readonly calls?: number
  readonly seconds?: number
}

export interface ClientReading {
  readonly calls: number
  /** The mean over the callers of the median latency of each. */
  readonly medianMs: number
  readonly perSecond: number
}

type Spawn = (command: string, args: string[]) => ChildProcess

/** Compiles the client of etcd. Returns the reason why etcd cannot be measured, if any. */
export function buildEtcdClient(): string | undefined {
  const missing = missingCommand()
  if (missing !== undefined) return `${missing} is not installed`
  const env = goEnvironment()
  const { status, stderr } = spawnSync('go', ['build', '-o', ETCD_CLIENT, ETCD_SOURCE], { env, encoding: 'utf8' })
  if (status === 0) return undefined
  return `${stderr ?? ''}the client of etcd needs the packages golang-go and golang-etcd-server-dev`
}

/** `count` connections, spread evenly over the servers. */
export function spreadOver(servers: readonly string[], count: number): string[] {
  return Array.from({ length: count }, (_, i) => servers[i % servers.length]!)
}

export interface ServedClient {
  readonly client: LoadClient
  readonly servers: readonly string[]
}

/** The writes go one at a time, because V8 optimises the code of a batch only after thousands of batches. */
export async function warmUp(systems: readonly ServedClient[], writes: number): Promise<void> {
  await Promise.all(
    systems.map(async ({ client, servers }) => {
      for (const server of servers)
        await client.run({ kind: 'write', servers: [server], calls: Math.ceil(writes / servers.length) || 1 })
    }),
  )
}

export class LoadClient {
  readonly process: ChildProcess
  readonly #replies: AsyncIterator<string>

  static async start(
    system: System,
    access: Access,
    launch: Spawn = (command, args) => spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] }),
  ): Promise<LoadClient> {
    const client = new LoadClient(system === 'ours' ? launch(process.execPath, [OUR_CLIENT]) : launch(ETCD_CLIENT, []))
    await client.#request(access)
    return client
  }

  private constructor(child: ChildProcess) {
    this.process = child
    this.#replies = createInterface(child.stdout!)[Symbol.asyncIterator]()
  }

  run(load: ClientLoad): Promise<ClientReading> {
    return this.#request({ inFlight: load.servers.length, calls: 1, seconds: 0, ...load })
  }

  close(): Promise<void> {
    return end(this.process)
  }

  async #request(request: Access | Required<ClientLoad>): Promise<ClientReading> {
    this.process.stdin!.write(`${JSON.stringify(request)}\n`)
    const { done, value } = await this.#replies.next()
    if (done) throw new Error('the client has exited')
    const reply: ClientReading | { error: string } = JSON.parse(value)
    if ('error' in reply) throw new Error(reply.error)
    return reply
  }
}
