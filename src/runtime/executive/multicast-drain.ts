// The first step of a clean shutdown. A multicast has no response, so its sender has CS_OK while it still waits in a
// socket or in shared memory. New ones are refused, and those get a limited time to reach the ring. In: loop turns and
// the clients' requests. Out: when the node may leave, and a warning for each process whose multicasts were dropped.

import type { LogSink } from '../../base/log-types.js'
import { CpgRequest } from '../../base/wire/cpg-ipc.js'
import { readS32 } from '../../base/wire/cursor.js'
import type { IpcServer } from '../ipc/server.js'
import type { IpcConnection } from '../ipc/types.js'
import type { LoopWorker } from './loop.js'

const SERVICE = 'cpg'
/** With the executive's own wait for the ring, this stays well below the daemon's timeout for leaving. */
export const MULTICAST_DRAIN_MS = 2000
/**
 * One empty read proves nothing: a client needs a millisecond to see the refusal (spec: stream-socket 7), and Node.js
 * reads between turns. Checks are counted instead of time, because a pause of the daemon would pass for silence.
 */
const QUIET_CHECKS = 4
const CHECK_MS = 3

export class MulticastDrain implements LoopWorker {
  isFinished = false
  readonly #server: IpcServer
  readonly #deadline: number
  /** The number of dropped multicasts by pid. */
  readonly #dropped = new Map<number, number>()
  #checkAt: number
  #quietChecks = 0

  constructor(server: IpcServer, now: number) {
    this.#server = server
    this.#deadline = now + MULTICAST_DRAIN_MS
    this.#checkAt = now + CHECK_MS
    const connections = [...(server.service(SERVICE)?.connections ?? [])]
    for (const connection of connections) connection.stopMulticasts()
    this.isFinished = connections.length === 0
  }

  nextDeadline(): number {
    return this.isFinished ? Number.POSITIVE_INFINITY : this.#checkAt
  }

  work(now: number): boolean {
    if (now < this.nextDeadline()) return false
    this.#checkAt = now + CHECK_MS
    const connections = [...(this.#server.service(SERVICE)?.connections ?? [])]
    this.#quietChecks = connections.some(({ hasBacklog }) => hasBacklog) ? 0 : this.#quietChecks + 1
    if (this.#quietChecks < QUIET_CHECKS && now < this.#deadline) return false
    this.isFinished = true
    // The rest is read only to be counted.
    this.#server.setRate(SERVICE, 'fast')
    this.#server.resume()
    return true
  }

  /** Sees each request. Returns true for a multicast that comes too late. */
  drops({ service, pid }: IpcConnection, buf: Uint8Array, off: number): boolean {
    if (service !== SERVICE || readS32(buf, off, true) !== CpgRequest.mcast) return false
    this.#quietChecks = 0
    if (this.isFinished) this.#dropped.set(pid, (this.#dropped.get(pid) ?? 0) + 1)
    return this.isFinished
  }

  report(log: LogSink): void {
    for (const [pid, count] of this.#dropped)
      log('warning', 'CPG', `Could not send at least ${count} multicasts of process ${pid} before the shutdown.`)
  }
}
