// The connection of a shell command to the coordination server. In: the environment, calls. Out: results, or an error
// that says what to do about a server that is missing or frozen.

import { CallClient } from '../../connection/call-protocol/client.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import { serverSocket } from '../../connection/daemon-ipc/connect.js'
import { daemonOptions } from '../../connection/daemon-ipc/daemon-access.js'
import { completeResult } from '../../coordination/calls/protocol.js'
import { ACCESS_ADVICE } from '../../coordination/server-connection/server-refusal.js'
import { hostClock } from '../../failover/agent/processes/host-clock.js'
import { unlessFrozen } from './frozen-server.js'
import { servicesFailure } from './options.js'
import type { Holding, ShellBackend, ShellChange, ShellClaim, ShellWatch } from './shell-backend.js'
import { meansDaemon, NO_SERVER, standaloneSocket } from './target.js'

const START_ADVICE = "start it with 'systemctl enable --now corosync-services' or 'corosync-services serve'"
const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: START_ADVICE,
  ECONNREFUSED: START_ADVICE,
  EACCES: `run this as root, or ${ACCESS_ADVICE}`,
}
const CLAIM_CALLS = { lock: 'lock.acquire', election: 'election.campaign', job: 'queue.take' } as const

type Grant = { readonly handle: number } & (
  | { readonly fence: number }
  | { readonly term: number }
  | { readonly id: number; readonly value: Uint8Array; readonly attempts: number }
)

export function daemonServerPath(): string {
  const path = serverSocket(daemonOptions().prefix ?? '')
  if (path !== undefined) return path
  throw servicesFailure('this command needs the coordination server, but COROSYNC_SERVICES_SOCKET is empty')
}

/** Adds what to do if the error is that of connecting to the daemon's coordination server. */
export function withServerAdvice(error: Error): Error {
  const code = (error.cause as NodeJS.ErrnoException | undefined)?.code ?? ''
  const advice = ADVICE[code]
  if (advice === undefined) return error
  if (code !== 'EACCES' && !meansDaemon()) return servicesFailure(NO_SERVER)
  const own = standaloneSocket()
  const other = own === undefined ? '' : `. To use your corosync-node instead, pass --server ${own}`
  return servicesFailure(`${error.message}; ${advice}${other}`)
}

export class ShellConnection extends CallClient implements ShellBackend {
  readonly #path: string

  private constructor(path: string) {
    super(path)
    this.#path = path
  }

  static async open(): Promise<ShellConnection> {
    const connection = new ShellConnection(daemonServerPath())
    await connection.unlessFrozen(connection.ready).catch(error => {
      throw withServerAdvice(error)
    })
    return connection
  }

  async disconnect(): Promise<void> {
    // Unlike closing, a shutdown also works if a daemon has inherited the descriptor.
    // A destroyed socket never calls back.
    await Promise.race([new Promise<void>(resolve => this.socket.end(resolve)), this.closed])
    this.close()
  }

  get lifeline(): ShellBackend['lifeline'] {
    const fd = (this.socket as { _handle?: { fd: number } | null })._handle?.fd
    if (fd === undefined) throw new ConnectionLostError('the coordination server closed the connection')
    return { path: this.#path, fd, closed: this.closed }
  }

  get(map: string, key: string, local: boolean): ReturnType<ShellBackend['get']> {
    return this.#request('map.get', { map, key, local })
  }

  write<Result>(call: string, args: object): Promise<Result> {
    return this.#request<Result>(call, args).catch(error => {
      if (!(error instanceof ConnectionLostError)) throw error
      throw servicesFailure(`${error.message}; the write may or may not have been applied`)
    })
  }

  async *watch(request: ShellWatch): AsyncGenerator<ShellChange> {
    const start = await this.#request<{ handle: number; entries?: ShellChange[] }>('map.watch', request)
    const { handle, entries = [] } = await completeResult(this, start)
    yield* entries
    for (;;) {
      const next = this.call<{ events: ShellChange[]; done?: boolean }>('next', { handle })
      const { events, done } = await (request.requireQuorum ? this.unlessFrozen(next) : next)
      yield* events
      if (done) return
    }
  }

  /** Without `waitMs`, it also waits for a frozen server. */
  async acquire({ kind, name, shared }: ShellClaim, waitMs: number | undefined): Promise<Holding> {
    const reply = this.call<Grant>(CLAIM_CALLS[kind], { [kind === 'job' ? 'queue' : 'name']: name, shared, waitMs })
    const grant = await (waitMs === undefined ? reply : this.unlessFrozen(reply))
    const { handle } = grant
    return {
      ...('id' in grant ? { number: grant.id, job: grant } : { number: 'fence' in grant ? grant.fence : grant.term }),
      leaseEnd: async () => {
        const sentAt = hostClock()
        return sentAt + (await this.call<{ validMs: number }>('lease', { handle })).validMs
      },
      lost: () => this.call('lost', { handle }),
      finish: error =>
        this.#request(kind !== 'job' ? 'close' : error === undefined ? 'job.done' : 'job.fail', { handle, error }),
    }
  }

  #request<Result>(call: string, args: object): Promise<Result> {
    return this.unlessFrozen(this.call<Result>(call, args))
  }

  unlessFrozen<Result>(reply: Promise<Result>): Promise<Result> {
    return unlessFrozen(this, reply, 'the coordination server')
  }
}
