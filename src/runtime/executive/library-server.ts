// Connects the IPC server to the services' library interfaces, in both directions (spec: ipc 5.3, 12.3, 13). In: client
// connections and requests. Out: admission decisions, calls to the library gate, request rates. It chooses the
// listeners of each engine, and does not interpret requests.

import type { LogSink } from '../../base/log-types.js'
import { Errno } from '../../base/sys/errno.js'
import { uidgidKeysOf } from '../../base/uidgid-keys.js'
import { CONFDB_SERVICE_ID } from '../../base/wire/confdb-ipc.js'
import { serviceShortName } from '../../base/wire/service.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import type { ClusterNode } from '../../engine/node/node.js'
import { ProgramStats } from '../../engine/services/cmap/program-stats.js'
import { LibraryGate } from '../../engine/services/gate.js'
import type { LibraryInterface } from '../../engine/services/library.js'
import { Acceptor } from '../ipc/acceptor.js'
import { LibqbListener } from '../ipc/libqb-listener.js'
import { LogBudget } from '../ipc/log-budget.js'
import { hostSocketDirectory } from '../ipc/names.js'
import { IpcServer } from '../ipc/server.js'
import { streamSocketPath } from '../ipc/stream/location.js'
import { NativeStreamListener } from '../ipc/stream/native-listener.js'
import { PortableStreamListener, type WakingLoop } from '../ipc/stream/portable-listener.js'
import type { Credentials, IpcConnection, IpcLoop, IpcOwner } from '../ipc/types.js'
import type { LoopWorker } from './loop.js'
import { MulticastDrain } from './multicast-drain.js'
import type { IpcSetup } from './setup.js'

/** The sockets on which clients reach the services could not be bound. */
export class LibraryServerError extends Error {
  readonly exitCode = ExitCode.SERVICE

  constructor(cause: Error, advice = '') {
    super(
      `Can't initialize IPC: ${cause.message}. If another daemon runs in this network namespace, ` +
        `set a different system.ipc_prefix (or COROSYNC_IPC_PREFIX).${advice}`,
      { cause },
    )
    this.name = 'LibraryServerError'
  }
}

/** If the first synchronisation takes longer, clients may read the map, where corosync-explain finds the cause. */
const FIRST_SYNC_MS = 5000

interface ServerLoop {
  readonly clock: () => number
  readonly now: number
  addWorker(worker: LoopWorker): void
}

/** Serves the node's services over libqb IPC and the stream socket. Throws LibraryServerError if the former fails. */
export function servePrograms(
  setup: IpcSetup,
  node: ClusterNode,
  loop: ServerLoop & IpcLoop,
  log: LogSink,
): LibraryServer {
  const listen = (server: IpcServer, openServices: () => void): Promise<void> => {
    const acceptor = new Acceptor(server, loop)
    server.addListener(acceptor)
    server.addListener(new LibqbListener(server, acceptor, { ...setup, socketDirectory: hostSocketDirectory() }))
    // A second daemon with this prefix fails here, before it touches the stream socket.
    openServices()
    try {
      server.addListener(new NativeStreamListener(server, acceptor, streamSocketPath(setup.prefix)))
    } catch (error) {
      const { message } = error as Error
      log('warning', 'MAIN', `Cannot create the stream socket: ${message}. Only clients of libqb IPC can connect.`)
    }
    return Promise.resolve()
  }
  return new LibraryServer({ node, loop, log, listen, hasCredentials: true })
}

/** Serves the node's services over the stream socket alone, without native code. See `LibraryServer.listening`. */
export function servePortably(
  setup: IpcSetup,
  node: ClusterNode,
  loop: ServerLoop & WakingLoop,
  log: LogSink,
): LibraryServer {
  const listen = async (server: IpcServer, openServices: () => void): Promise<void> => {
    const listener = new PortableStreamListener(server, loop)
    server.addListener(listener)
    openServices()
    try {
      await listener.listen(streamSocketPath(setup.prefix), setup.gid)
    } catch (error) {
      throw new LibraryServerError(error as Error, ' COROSYNC_IPC_DIR moves the socket.')
    }
  }
  return new LibraryServer({ node, loop, log, listen, hasCredentials: false })
}

interface LibraryServerOptions {
  readonly node: ClusterNode
  readonly loop: ServerLoop
  readonly log: LogSink
  /** Adds the listeners, and calls `openServices` before it returns. */
  readonly listen: (server: IpcServer, openServices: () => void) => Promise<void>
  /** If false, the socket's directory has decided who may connect. */
  readonly hasCredentials: boolean
}

export class LibraryServer implements IpcOwner {
  /** Resolves when clients can connect. On the portable engine, it can reject with LibraryServerError. */
  readonly listening: Promise<void>
  readonly #options: LibraryServerOptions
  readonly #libraries = new Map<string, LibraryInterface>()
  readonly gate: LibraryGate
  readonly #denials: LogBudget
  readonly #server: IpcServer
  readonly #counted: ProgramStats
  /** Clients are admitted once the first synchronisation has finished. */
  #ready = false
  /** When the first synchronisation counts as stuck. */
  readonly #stuckAt: number
  #leaving = false
  #drain: MulticastDrain | undefined

  constructor(options: LibraryServerOptions) {
    this.#options = options
    this.#stuckAt = options.loop.clock() + FIRST_SYNC_MS
    this.#denials = new LogBudget((level, message) => options.log(level, 'MAIN', message))
    this.gate = new LibraryGate(options.node.layer.port)
    this.#server = new IpcServer({ owner: this, log: (level, message) => options.log(level, 'QB', message) })
    options.loop.addWorker(this.#server)
    this.#counted = new ProgramStats(options.node.cmap.stats, this.#server)
    this.listening = options.listen(this.#server, () => this.#openServices())
    this.synchronising()
  }

  #openServices(): void {
    const options = this.#options
    for (const { id, library } of options.node.services) {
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
    // No libqb client knows confdb, so only the stream socket serves it.
    const { confdb } = options.node
    this.#libraries.set(confdb.name, confdb)
    this.#server.open(confdb.name, CONFDB_SERVICE_ID, true)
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

  /** See `IpcServer.answerCaller`. Only the CPG service expects requests during a token visit. */
  answerCaller(): boolean {
    return this.#server.answerCaller('cpg')
  }

  awaitCaller(ms: number): boolean {
    return this.#server.awaitCaller(ms)
  }

  serveCaller(): void {
    this.#server.serveCaller()
  }

  /** Refuses new clients and multicasts before the node leaves. Further calls have no effect. */
  refuse(): void {
    if (this.#leaving) return
    this.#leaving = true
    this.#ready = false
    this.#drain = new MulticastDrain(this.#server, this.#options.loop.clock())
    this.#options.loop.addWorker(this.#drain)
  }

  /** True after `refuse`, while accepted multicasts are still being passed to the ring. */
  get isDraining(): boolean {
    return this.#drain?.isFinished === false
  }

  /** Closes all client connections after the node has left. */
  close(): void {
    this.#drain?.report(this.#options.log)
    this.#server.closeAll()
  }

  /** Closes all sockets after a fatal error, without calling the services. */
  abort(): void {
    this.#server.abort()
  }

  admit(service: string, program: Credentials): number {
    const explainsStall = service === 'cmap' && !this.#leaving && this.#options.loop.clock() >= this.#stuckAt
    if (!this.#ready && !explainsStall) return -Errno.EAGAIN
    if (!this.#libraries.has(service)) return -Errno.ENOSYS
    if (!this.#options.hasCredentials) return 0
    const { uid, gid } = program
    if (uid === 0 || gid === 0) return 0
    const { map } = this.#options.node
    if (uidgidKeysOf(uid, gid).some(key => map.getNumber(key, 'u8') === 1)) return 0
    this.#denials.write(this.#options.loop.clock(), 'error', `Denied connection attempt from ${uid}:${gid}`)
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
    if (library === undefined || this.#drain?.drops(connection, buf, off)) return true
    // Services set timers relative to the node's clock.
    this.#options.node.advance(this.#options.loop.now)
    const result = this.gate.request(library, connection, buf, off, len)
    if (result === 'invalid') connection.statistics.invalidRequest++
    return result !== 'later'
  }

  disconnected(connection: IpcConnection): void {
    this.#libraries.get(connection.service)?.disconnected(connection)
    this.#counted.disconnected(connection)
  }
}
