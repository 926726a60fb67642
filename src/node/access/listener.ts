// Serves the call protocol on a Unix socket and on TCP, for embedded nodes and for the coordination server. In: the
// `listen` option. Out: a listener that closes with its cluster. Start it before the replicas.

import { readFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { resolve } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import type { PeerCredentials } from '../../base/sys/unix-socket.js'
import { CLIENT_LEAVE_MS } from '../../connection/call-protocol/network.js'
import type { CallTable, SessionTerms } from '../../connection/call-protocol/session.js'
import { ClosedError, ClusterError } from '../../connection/core/errors.js'
import { memoryOf } from '../../connection/core/node-memory.js'
import type { Timer } from '../../connection/core/timers.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { loadReadings } from '../../coordination/calls/service-load.js'
import { locksOf } from '../../coordination/locks/replica.js'
import { type ListenerReading, listenerSourceOf } from '../../coordination/server/listener-reading.js'
import { CoordinationServer, type CoordinationServerOptions } from '../../coordination/server/server.js'
import { announceSessions, removeSessionMarker } from '../../coordination/sessions/session-terms.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import type { Cluster } from '../cluster/cluster.js'
import { serviceReadings } from '../health/replicas.js'
import { setStartCheck } from '../health/start-checks.js'
import { BACKUP_CALLS } from '../operations/backup-calls.js'
import { IN_USE_CALLS } from '../operations/in-use.js'
import { SERVER_CALLS } from '../operations/server-calls.js'
import { keepReplica } from '../operations/services.js'
import { usageOf } from '../operations/usage/reading.js'
import { ADMIN_CALLS } from './admin-calls.js'
import { Advertiser } from './advertiser.js'
import { CREDENTIAL_CALLS } from './credential-calls.js'
import { CredentialStore } from './credential-store.js'
import { AccessGuard } from './guard.js'
import { TcpHandshakes } from './handshakes.js'
import { endpointText, LEASE_CAP_MS, type ListenOptions, type NetworkSettings, networkSettingsOf } from './options.js'
import { RefusalLog } from './refusals.js'
import { ACCESS_RULES, type AccessRules } from './rules.js'
import { SecretFiles } from './secret-files.js'
import { ServerExchange } from './server-exchange.js'
import { SESSION_ADMIN_CALLS } from './session-calls.js'

export const LISTENER_CALLS: CallTable = {
  ...SERVER_CALLS,
  ...CREDENTIAL_CALLS,
  ...IN_USE_CALLS,
  ...ADMIN_CALLS,
  ...SESSION_ADMIN_CALLS,
  ...BACKUP_CALLS,
}

const KEEP_ALIVE_MS = 30_000
/** Connections that the kernel queues, as when the clients of a failed server arrive together. */
const BACKLOG = 8192
/** Assumed where the limit cannot be read. It is that of macOS. */
const USUAL_DESCRIPTORS = 10_240
/** The bounds on connections where neither file descriptors nor memory set a lower one. */
const NETWORK_CONNECTIONS_MAX = 32_768
const UNAUTHENTICATED_MAX = 4096
/** A connection has this long to start TLS, and as long again to authenticate. */
const HANDSHAKE_MS = 5000
/** A new address reaches the clients at once. This often, they also get the changes that no message announces. */
const DIRECTORY_MS = 1000

interface NetworkLimits {
  readonly connectionsMax: number
  readonly unauthenticatedMax: number
  readonly handshakeMs: number
}

interface Network {
  readonly tcp: Server
  readonly files: SecretFiles
  readonly guard: AccessGuard
  readonly handshakes: TcpHandshakes
  readonly exchange: ServerExchange
}

export interface ListenerSetup {
  /** For a socket that other users may open. By default, it is private. */
  readonly sharedSocket?: Pick<
    CoordinationServerOptions,
    'mode' | 'gid' | 'admission' | 'authorize' | 'credentialsOf' | 'log'
  > & {
    readonly hasSessions: boolean
  }
  readonly table?: CallTable
  readonly rules?: AccessRules
  readonly limits?: Partial<NetworkLimits>
}

/** A quarter of the file descriptors remains for the replicas and the application. */
function networkLimits(cluster: Cluster): NetworkLimits {
  let descriptors = USUAL_DESCRIPTORS
  try {
    descriptors = Number(
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? descriptors,
    )
  } catch {}
  const { connections } = memoryOf(cluster).own
  const quarter = Math.ceil(descriptors / 4)
  return {
    connectionsMax: Math.min(NETWORK_CONNECTIONS_MAX, 2 * quarter, connections),
    unauthenticatedMax: Math.min(UNAUTHENTICATED_MAX, quarter, connections),
    handshakeMs: HANDSHAKE_MS,
  }
}

/** Without native code, the kernel cannot be asked. Only this user and root can open a private socket. */
function ownUser(): PeerCredentials {
  return { pid: 0, uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 }
}

function cannotListen(place: string, cause: Error): Error {
  return new ClusterError(CsError.LIBRARY, `cannot listen at ${place}: ${cause.message}`, { cause })
}

/** Rejects for an unusable file, so that a node can fail before it has disturbed the ring. */
export async function checkSecretFiles(options: ListenOptions): Promise<void> {
  if (options.socket && process.platform === 'win32')
    throw cannotListen(options.socket, new Error('Node.js has no Unix sockets on Windows; listen on TCP instead'))
  const network = networkSettingsOf(options)
  if (network !== undefined) await SecretFiles.read(network)
}

export class ClientListener {
  readonly #cluster: Cluster
  readonly #path: string | undefined
  readonly #server: CoordinationServer
  readonly #refusals: RefusalLog
  #network: Network | undefined
  #directoryTimer: Timer | undefined
  #address: string | undefined
  #closing: Promise<void> | undefined

  static async start(cluster: Cluster, options: ListenOptions, setup: ListenerSetup = {}): Promise<ClientListener> {
    const { departure } = cluster.context
    const network = networkSettingsOf(options)
    const path = options.socket ? (setup.sharedSocket ? options.socket : resolve(options.socket)) : undefined
    const socket = setup.sharedSocket?.hasSessions === false ? undefined : path
    const maxLeaseMs = options.maxLeaseMs ?? LEASE_CAP_MS.usual
    const hasNetwork = network !== undefined
    const sessions =
      socket || hasNetwork ? await announceSessions(cluster, { maxLeaseMs, socket, hasNetwork }) : undefined
    const listener = new ClientListener(cluster, path, socket ? sessions : undefined, setup)
    try {
      if (network !== undefined) await listener.#listenOnNetwork(network, sessions, setup)
      await listener.#server.listen().catch(cause => Promise.reject(cannotListen(path!, cause)))
      if (departure.isClosed) throw new ClosedError('the cluster')
    } catch (error) {
      await listener.close(0)
      throw error
    }
    listenerSourceOf(cluster).read = () => listener.reading
    if (hasNetwork) listenerSourceOf(cluster).credentialProblem = () => CredentialStore.of(cluster).problem
    setStartCheck(cluster, 'the certificate and the credentials', () => checkSecretFiles(options))
    departure.dismissClients = () => listener.close()
    cluster.once('end', () => listener.close(0))
    return listener
  }

  private constructor(
    cluster: Cluster,
    path: string | undefined,
    sessions: SessionTerms | undefined,
    setup: ListenerSetup,
  ) {
    this.#cluster = cluster
    this.#path = path
    this.#refusals = new RefusalLog(cluster.context)
    this.#server = new CoordinationServer({
      path,
      ...(setup.sharedSocket ?? {
        mode: 'private',
        log: line => cluster.context.log('warning', line),
        ...(cluster.engine === 'dgram' && { credentialsOf: ownUser }),
      }),
      memory: memoryOf(cluster),
      replicaOf: service => keepReplica(cluster, service),
      calls: { cluster, table: setup.table ?? LISTENER_CALLS, sessions },
      status: async () => ({
        folder: storageOf(cluster).path,
        services: await cluster.serviceStatus(),
        replicas: await serviceReadings(cluster),
        upgrade: await cluster.upgradeStatus(),
      }),
      usage: async () => usageOf(cluster),
      restart: async () => (await cluster.health.restartFindings(true)).reasons,
      restartPreview: async () => (await cluster.health.restartFindings(false)).reasons,
      stop: nodeId => cluster.health.stopVerdicts(nodeId),
      finalize: () => cluster.finalizeUpgrade(),
    })
  }

  get reading(): ListenerReading {
    const { guard, handshakes, files } = this.#network ?? {}
    const network = guard?.count ?? 0
    return {
      socket: this.#path,
      address: this.#address,
      connections: { socket: this.#server.clientCount - network, network, unauthenticated: handshakes?.count ?? 0 },
      refusals: { ...this.#refusals.counts },
      load: loadReadings(this.#cluster.context),
      certificateExpiresAt: files?.certificate?.expiresAt,
    }
  }

  async #listenOnNetwork(
    settings: NetworkSettings,
    sessions: SessionTerms | undefined,
    setup: ListenerSetup,
  ): Promise<void> {
    const cluster = this.#cluster
    const { table = LISTENER_CALLS, rules = ACCESS_RULES } = setup
    const shared = { ...networkLimits(cluster), ...setup.limits, refusals: this.#refusals }
    const files = await SecretFiles.read(settings)
    const exchange = new ServerExchange(cluster)
    const guard = new AccessGuard({ ...shared, cluster, server: this.#server, table, rules, sessions, exchange })
    exchange.onChange = () => guard.announceServers()
    const handshakes = new TcpHandshakes({
      ...shared,
      secureContext: () => files.certificate?.context,
      authenticate: request => guard.authenticate(request),
    })
    const tcp = createServer(socket => handshakes.add(socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS)))
    this.#network = { tcp, files, guard, handshakes, exchange }
    files.follow(cluster.context, credentials => CredentialStore.of(cluster).useFile(credentials))
    await new Promise<void>((resolve, reject) => {
      tcp.once('error', cause => reject(cannotListen(endpointText(settings), cause)))
      // Without `exclusive`, the workers of node:cluster would share the port.
      tcp.listen({ host: settings.host, port: settings.port, backlog: BACKLOG, exclusive: true }, resolve)
    })
    tcp.on('error', ({ message }) => this.#refusals.add('an unknown address', { kind: 'limit', reason: message }))
    const bound = tcp.address() as AddressInfo
    this.#address = endpointText({ host: settings.host, port: bound.port })
    const terms = `tls=${settings.tls ? 'on' : 'off'} max_connections=${shared.connectionsMax}`
    cluster.context.log('notice', `Listening for clients at ${this.#address}. ${terms}`)
    this.#keepDirectory(this.#network, new Advertiser(cluster, settings, bound, address => exchange.advertise(address)))
  }

  #keepDirectory(network: Network, advertiser: Advertiser): void {
    const { timers, departure } = this.#cluster.context
    if (this.#closing !== undefined || departure.isClosed) return
    network.exchange.review()
    advertiser.review(network.files.certificate?.content)
    network.guard.announceServers()
    this.#directoryTimer = timers.after(DIRECTORY_MS, () => this.#keepDirectory(network, advertiser)).unref()
  }

  /** Stops accepting, asks the clients to move, and disconnects those that remain after `leaveMs`. */
  close(leaveMs = Math.min(CLIENT_LEAVE_MS, this.#cluster.context.departure.handOverMs)): Promise<void> {
    if (this.#closing === undefined) {
      this.#directoryTimer?.cancel()
      this.#network?.guard.announceServers()
      this.#network?.exchange.close()
      this.#network?.tcp.close()
      this.#network?.handshakes.close()
      this.#network?.files.close()
      this.#closing = this.#server.close(leaveMs).then(() => settledWithin(leaveMs, this.#forgetSessions()))
    }
    return this.#closing
  }

  /** A cluster of one without sessions knows that no client holds a lock, so its next start need not wait. */
  async #forgetSessions(): Promise<void> {
    const cluster = this.#cluster
    if (this.#network !== undefined || this.#path === undefined || cluster.nodes.length > 1) return
    const locks = locksOf(cluster).replica.clients.replica
    if (locks?.state !== 'active' || !locks.sessions.wasUsed || locks.sessions.size > 0 || locks.gate?.state.isPaused)
      return
    await locks.submitForSessions({ kind: 'forget' })
    await locks.driver.flush()
    await removeSessionMarker(this.#path)
  }
}
