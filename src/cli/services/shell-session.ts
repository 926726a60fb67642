// The shell commands on the client library, whose session survives the failure of a server. In: a target. Out: the
// operations of shell-backend.ts.

import { once } from 'node:events'
import { exitBySignal } from '../../base/sys/exit-by-signal.js'
import { ClusterClient } from '../../client/client.js'
import { ClientConnection } from '../../client/client-connection.js'
import { SYSTEM_ENVIRONMENT } from '../../client/connector.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import type { HeldLease } from '../../coordination/leases/lease.js'
import { hostClock } from '../../failover/agent/processes/host-clock.js'
import { targetSettings } from './admin-connection.js'
import { SILENT_SECONDS_MAX } from './frozen-server.js'
import type { Holding, ShellBackend, ShellChange, ShellClaim, ShellWatch } from './shell-backend.js'
import type { Target } from './target.js'

const BYTES = { bytes: true } as const
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

export class ShellSession implements ShellBackend {
  readonly lifeline = undefined
  readonly #client: ClusterClient

  static async open(target: Target): Promise<ShellSession> {
    const settings = { ...(await targetSettings(target)), timeoutMs: SILENT_SECONDS_MAX * 1000 }
    const connection = new ClientConnection(settings, SYSTEM_ENVIRONMENT)
    await connection.open()
    return new ShellSession(new ClusterClient(connection))
  }

  private constructor(client: ClusterClient) {
    // The command reports these as its own error, so they need no process warning.
    this.#client = client.on('end', () => {}).on('sessionExpired', () => {})
  }

  get(map: string, key: string, local: boolean): ReturnType<ShellBackend['get']> {
    return this.#client.map(map, BYTES).getEntry(key, { local })
  }

  async write<Result>(call: Parameters<ShellBackend['write']>[0], args: object): Promise<Result> {
    const { map, queue, key, value, ...options } = args as Record<'map' | 'queue' | 'key', string> & {
      value: Uint8Array
    }
    if (call === 'queue.put') return { id: await this.#client.queue(queue, BYTES).put(value, options) } as Result
    if (call === 'map.delete') return { existed: await this.#client.map(map, BYTES).delete(key) } as Result
    return (await this.#client.map(map, BYTES).set(key, value, options)) as Result
  }

  async *watch({ map, prefix, ...options }: ShellWatch): AsyncGenerator<ShellChange> {
    const watch = await this.#client.map(map, BYTES).watch(prefix, options)
    for (const [key, value] of watch.entries) yield { key, value }
    yield* watch
  }

  /** A request that outlived this process would be granted, and would block the others for a lease. */
  async acquire(claim: ShellClaim, waitMs: number | undefined): Promise<Holding> {
    let exiting: Promise<void> | undefined
    const restoreSignals = (): void => {
      for (const signal of SIGNALS) process.off(signal, withdraw)
    }
    const withdraw = (signal: NodeJS.Signals): void => {
      restoreSignals()
      exiting = this.disconnect().then(() => exitBySignal(signal))
    }
    for (const signal of SIGNALS) process.on(signal, withdraw)
    try {
      return await this.#claim(claim, waitMs === undefined ? {} : { waitMs })
    } finally {
      restoreSignals()
      await exiting
    }
  }

  async #claim({ kind, name, shared = false }: ShellClaim, wait: { readonly waitMs?: number }): Promise<Holding> {
    const client = this.#client
    const offset = clockOffset()
    if (kind === 'job') {
      const job = await client.queue(name, BYTES).take(wait)
      const finish = (error?: string): Promise<void> => (error === undefined ? job.done() : job.fail(error))
      return { number: job.id, job, finish, ...leaseOf(job.signal, client.jobService.lease, offset) }
    }
    const held = await (kind === 'lock' ? client.lock(name, { ...wait, shared }) : client.elect(name, wait))
    const number = 'fence' in held ? held.fence : held.term
    return { number, finish: () => client.close(), ...leaseOf(held.signal, client.lockService.lease, offset) }
  }

  /** The client leaves a frozen server by itself. */
  unlessFrozen<Result>(reply: Promise<Result>): Promise<Result> {
    return reply
  }

  disconnect(): Promise<void> {
    return this.#client.close()
  }
}

function clockOffset(): number {
  return hostClock() - SYSTEM_TIMERS.now()
}

function leaseOf(signal: AbortSignal, lease: HeldLease, offsetAtRequest: number): Pick<Holding, 'leaseEnd' | 'lost'> {
  // The client's clock stops while the host is suspended. Such time must not extend the lease, so a renewal is
  // converted with the offset at the previous one.
  let offset = offsetAtRequest
  let known = { end: lease.end, onHost: lease.end + offset }
  return {
    async leaseEnd() {
      signal.throwIfAborted()
      if (lease.end !== known.end) {
        known = { end: lease.end, onHost: lease.end + offset }
        offset = clockOffset()
      }
      return known.onHost
    },
    async lost() {
      if (!signal.aborted) await once(signal, 'abort')
      return { reason: signal.reason.message, validMs: 0 }
    },
  }
}
