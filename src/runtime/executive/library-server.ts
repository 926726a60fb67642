// Connects the IPC server to the services' library interfaces, in both directions (spec: ipc 5.3, 12.3, 13). In: client
// connections and requests. Out: admission decisions, calls to the library gate, request rates. Independent of the IPC
// transport and of the meaning of requests.

import type { LogSink } from '../../base/log-types.js'
import { Errno } from '../../base/sys/errno.js'
import { uidgidKeysOf } from '../../base/uidgid-keys.js'
import { serviceShortName } from '../../base/wire/service.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import type { ClusterNode } from '../../engine/node/node.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { ProgramStats } from '../../engine/services/cmap/program-stats.js'
import type { StatsMap } from '../../engine/services/cmap/stats-map.js'
import { type GatePort, LibraryGate } from '../../engine/services/gate.js'
import type { LibraryInterface } from '../../engine/services/library.js'
import type { Service } from '../../engine/services/types.js'
import { LogBudget } from '../ipc/log-budget.js'
import { hostSocketDirectory } from '../ipc/names.js'
import { IpcServer } from '../ipc/server.js'
import type { Credentials, IpcConnection, IpcOwner, IpcRate } from '../ipc/types.js'
import type { RingLoop } from './loop.js'
import type { IpcSetup } from './setup.js'

/** The sockets on which clients reach the services could not be bound. */
export class LibraryServerError extends Error {
  readonly exitCode = ExitCode.SERVICE

  constructor(cause: Error) {
    super(
      `Can't initialize IPC: ${cause.message}. If another daemon runs in this network namespace, ` +
        'set a different system.ipc_prefix (or COROSYNC_IPC_PREFIX).',
      { cause },
    )
    this.name = 'LibraryServerError'
  }
}

/** If the first synchronisation takes longer, clients may read the map, where corosync-explain finds the cause. */
const FIRST_SYNC_MS = 5000

/** Serves the node's services to clients on this host. Throws LibraryServerError if the sockets cannot be bound. */
export function servePrograms(setup: IpcSetup, node: ClusterNode, loop: RingLoop, log: LogSink): LibraryServer {
  return new LibraryServer({
    services: node.services,
    port: node.layer.port,
    map: node.map,
    stats: node.cmap.stats,
    log,
    clock: loop.clock,
    tellTime: () => node.advance(loop.now),
    createServer: owner => {
      const server = new IpcServer({
        loop,
        owner,
        transport: setup.transport,
        prefix: setup.prefix,
        socketDirectory: hostSocketDirectory(),
        log: (level, message) => log(level, 'QB', message),
      })
      loop.addWorker(server)
      return server
    },
  })
}

/** The part of the IPC server that LibraryServer uses. */
export interface ProgramServer {
  open(service: string, serviceId: number): void
  setRate(service: string, rate: IpcRate): void
  /** Retries the requests that could not be accepted earlier. */
  resume(): void
  /** Notifies clients of their pending events. */
  announceEvents(): void
  connections(): Iterable<{ readonly pid: number; readonly serial: number }>
  readonly activeCount: number
  readonly closedCount: number
  clearStatistics(): void
  /** Closes all connections. Clients can still read what was already written for them. */
  closeAll(): void
}

export interface LibraryServerOptions {
  readonly services: readonly Service[]
  readonly port: GatePort
  readonly map: LiveMap
  /** The statistics map that holds the per-client counters. */
  readonly stats: StatsMap
  readonly log: LogSink
  /** Updates the node's clock before each request, because services set timers relative to it. */
  readonly tellTime: () => void
  /** The current time, in ms. */
  readonly clock: () => number
  /** A factory, because the server and its owner refer to each other. */
  readonly createServer: (owner: IpcOwner) => ProgramServer
}

export class LibraryServer implements IpcOwner {
  readonly #options: LibraryServerOptions
  readonly #libraries = new Map<string, LibraryInterface>()
  readonly #gate: LibraryGate
  readonly #denials: LogBudget
  readonly #server: ProgramServer
  readonly #counted: ProgramStats
  /** Clients are admitted once the first synchronisation has finished. */
  #ready = false
  /** When the first synchronisation counts as stuck. */
  readonly #stuckAt: number
  #leaving = false

  constructor(options: LibraryServerOptions) {
    this.#options = options
    this.#stuckAt = options.clock() + FIRST_SYNC_MS
    this.#denials = new LogBudget((level, message) => options.log(level, 'MAIN', message))
    this.#gate = new LibraryGate(options.port)
    this.#server = options.createServer(this)
    this.#counted = new ProgramStats(options.stats, this.#server)
    for (const { id, library } of options.services) {
      const label = `${serviceShortName(id)} [${id}]`
      if (library === undefined) {
        options.log('debug', 'MAIN', `NOT Initializing IPC on ${label}`)
        continue
      }
      options.log('debug', 'MAIN', `Initializing IPC on ${label}`)
      this.#libraries.set(library.name, library)
      try {
        this.#server.open(library.name, id)
      } catch (error) {
        throw new LibraryServerError(error as Error)
      }
      options.log('info', 'QB', `server name: ${library.name}`)
    }
    this.synchronising()
  }

  /**
   * Called when the membership changes: requests wait in the clients' ring buffers until the services are synchronised.
   */
  synchronising(): void {
    for (const [name, { servesDuringSync }] of this.#libraries)
      if (!servesDuringSync) this.#server.setRate(name, 'off2')
  }

  synchronised(): void {
    if (!this.#leaving) this.#ready = true
    for (const name of this.#libraries.keys()) this.#server.setRate(name, 'fast')
    this.#server.resume()
  }

  /** Retries the requests that the ring refused earlier. */
  resume(): void {
    this.#server.resume()
  }

  /** Notifies clients of their pending events now. Otherwise the server does so at the end of the turn. */
  announce(): void {
    this.#server.announceEvents()
  }

  /** Stops admitting clients before the node leaves, so that existing clients can be shut down cleanly. */
  refuse(): void {
    this.#leaving = true
    this.#ready = false
  }

  /** Closes all client connections after the node has left. */
  close(): void {
    this.#server.closeAll()
  }

  admit(service: string, program: Credentials): number {
    const explainsStall = service === 'cmap' && !this.#leaving && this.#options.clock() >= this.#stuckAt
    if (!this.#ready && !explainsStall) return -Errno.EAGAIN
    if (!this.#libraries.has(service)) return -Errno.ENOSYS
    const { uid, gid } = program
    if (uid === 0 || gid === 0) return 0
    const { map } = this.#options
    if (uidgidKeysOf(uid, gid).some(key => map.getNumber(key, 'u8') === 1)) return 0
    this.#denials.write(this.#options.clock(), 'error', `Denied connection attempt from ${uid}:${gid}`)
    return -Errno.EACCES
  }

  /** The number of connected client processes; each may have several connections. */
  get count(): number {
    // Clients in other containers have no visible pid, so each of their connections counts.
    return new Set([...this.#server.connections()].map(({ pid, serial }) => (pid === 0 ? -serial : pid))).size
  }

  connected(connection: IpcConnection): void {
    this.#counted.connected(connection)
    this.#libraries.get(connection.service)?.connected(connection)
  }

  request(connection: IpcConnection, buf: Uint8Array, off: number, len: number): boolean {
    const library = this.#libraries.get(connection.service)
    if (library === undefined) return true
    this.#options.tellTime()
    const result = this.#gate.request(library, connection, buf, off, len)
    if (result === 'invalid') connection.statistics.invalidRequest++
    return result !== 'later'
  }

  disconnected(connection: IpcConnection): void {
    this.#libraries.get(connection.service)?.disconnected(connection)
    this.#counted.disconnected(connection)
  }
}
