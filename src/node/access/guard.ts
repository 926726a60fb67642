// Authenticates the clients on the network, and checks each of their calls. In: tokens, the call table. Out:
// connections for the coordination server, with a table that applies rules.ts; their end after a revocation; and the
// list of servers for each.

import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CsError } from '../../base/cs-errors.js'
import { encodeCallMessage } from '../../connection/call-protocol/messages.js'
import type { ServerDirectory } from '../../connection/call-protocol/server-directory.js'
import type { CallHandler, CallTable, Credential, SessionTerms } from '../../connection/call-protocol/session.js'
import { ClosedError, ClusterError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { LeaseLength } from '../../coordination/leases/lease.js'
import type { CoordinationServer } from '../../coordination/server/server.js'
import { isLoopbackHost } from './advertised-address.js'
import { CredentialStore } from './credential-store.js'
import { type HashedCredential, hashOfToken, withoutHash } from './credentials.js'
import type { TokenRequest } from './handshakes.js'
import { type ConnectionRefusal, type RefusalLog, refusalFrame } from './refusals.js'
import { type AccessRule, type AccessRules, reasonToDeny } from './rules.js'
import type { Directories, ServerExchange } from './server-exchange.js'

/** How long an authentication waits for a majority. */
const CONFIRM_MS = 3000
/** The same for an administrator, who is then admitted for the calls that need no majority. */
const ADMIN_CONFIRM_MS = 500
/** The clients that connect within this time share one read. A revocation waits for much older views. */
const SHARED_READ_MS = 250
/** Beyond the limit of connections, so that an administrator can revoke the credential that has exhausted it. */
const ADMIN_CONNECTIONS = 16
/** How long a refused client has to read the reason. */
const LINGER_MS = 1000
const DELAYED_CALLS_PER_TURN = 256

export interface AccessGuardOptions {
  readonly cluster: ClusterHandle
  readonly server: CoordinationServer
  readonly table: CallTable
  readonly rules: AccessRules
  readonly sessions: SessionTerms | undefined
  readonly refusals: RefusalLog
  readonly connectionsMax: number
  readonly exchange: ServerExchange
}

interface Client {
  readonly socket: Socket
  readonly address: string
  readonly credential: HashedCredential
  /** The calls that wait for a recent view of the revocations, in their order. */
  readonly delayed: (() => void)[]
  readonly place: keyof Directories
  /** The last list of servers that it was sent. */
  directory: ServerDirectory | undefined
  hasUnreadDirectory?: boolean
  connection?: ReturnType<CoordinationServer['adopt']>
}

export class AccessGuard {
  readonly #options: AccessGuardOptions
  readonly #store: CredentialStore
  readonly #table: CallTable
  /** Each connection has its own copy of its credential, which is the key. */
  readonly #clients = new Map<Credential | undefined, Client>()

  constructor(options: AccessGuardOptions) {
    const { cluster, table, rules } = options
    this.#options = options
    this.#store = CredentialStore.of(cluster)
    this.#store.onChange = () => this.#dismissRevoked()
    this.#store.isNeeded = () => this.count > 0
    this.#table = Object.fromEntries(
      Object.entries(table).map(([name, handler]) => [
        name,
        this.#guarded(name, rules[name], name === 'session.open' ? this.#opening(handler) : handler),
      ]),
    )
  }

  get count(): number {
    return this.#clients.size
  }

  async authenticate({ socket, address, token, rest }: TokenRequest): Promise<ConnectionRefusal | undefined> {
    const { server, sessions, connectionsMax } = this.#options
    const hash = hashOfToken(token)
    const known = this.#store.find(hash)
    // An unknown credential may have been added since the last read.
    const needsRead = known === undefined || this.#store.ageMs >= SHARED_READ_MS
    const problem = await (needsRead
      ? this.#store.confirm(known?.role === 'admin' ? ADMIN_CONFIRM_MS : CONFIRM_MS)
      : undefined)
    if (socket.destroyed) return undefined
    const found = this.#store.find(hash)
    if (problem !== undefined && found?.role !== 'admin') return problem
    if (found === undefined) return { kind: 'credential', reason: 'the credential is unknown or revoked' }
    if (this.count >= connectionsMax + (found.role === 'admin' && found.prefix === '' ? ADMIN_CONNECTIONS : 0)) {
      const reason = `this server has its maximum of ${connectionsMax} connections, which depends on its open-file limit`
      return { kind: 'limit', reason }
    }
    const credential = withoutHash(found)
    const place = isLoopbackHost(socket.remoteAddress ?? '') ? 'local' : 'remote'
    const directory = this.#directories?.[place]
    const client: Client = { socket, address, credential: found, delayed: [], place, directory }
    const whenValid = (start: () => void): void => this.#whenValid(client, start)
    this.#clients.set(credential, client)
    socket.on('close', () => this.#clients.delete(credential))
    client.connection = server.adopt(socket, { credential, whenValid, sessions, table: this.#table, directory }, rest)
    return undefined
  }

  /** Sends the list of servers to the clients that lack it. One that does not read gets only the latest, later. */
  announceServers(): void {
    const directories = this.#directories
    if (directories === undefined) return
    for (const client of this.#clients.values()) {
      const { socket, place } = client
      if (!socket.writable || (socket.writableNeedDrain && client.hasUnreadDirectory)) continue
      // A client must not learn the servers of a cluster that it would refuse.
      client.connection?.announceHistory()
      if (client.directory === directories[place]) continue
      client.directory = directories[place]
      client.hasUnreadDirectory = true
      socket.write(encodeCallMessage({ event: 'servers', ...client.directory }), () => {
        client.hasUnreadDirectory = false
      })
    }
  }

  /** Without a majority, this may be a retired host, whose list would make clients forget the cluster. */
  get #directories(): Directories | undefined {
    // rule: server-list-needs-majority
    const isConfirmed = this.#store.isFresh
    return isConfirmed ? this.#options.exchange.directories : undefined
  }

  /** The first session of locks needs the copy of the credentials before the next periodic read would make it. */
  #opening(open: CallHandler): CallHandler {
    return async (args, call) => {
      const result = await open(args, call)
      if (args.service === 'locks') this.#store.ensureCopy()
      return result
    }
  }

  #guarded(name: string, rule: AccessRule | undefined, handler: CallHandler): CallHandler {
    return (args, call) => {
      const client = this.#clients.get(call.session.credential)
      if (!client?.socket.writable) throw new ClosedError('the connection')
      const { credential, delayed } = client
      const denial = reasonToDeny(rule, credential, args)
      if (denial !== undefined) {
        const reason = `the credential '${credential.name}' may not call ${name}: ${denial}`
        this.#options.refusals.add(client.address, { kind: 'call', reason })
        throw withFate(new ClusterError(CsError.ACCESS, reason), 'no')
      }
      if (delayed.length === 0 && this.#store.isFresh) return handler(args, call)
      if (rule?.worksWithoutMajority && credential.role === 'admin') return handler(args, call)
      const start = async (): Promise<unknown> => {
        call.signal.throwIfAborted()
        return handler(args, call)
      }
      return new Promise(resolve => this.#whenValid(client, () => resolve(start())))
    }
  }

  #whenValid(client: Client, start: () => void): void {
    if (!client.socket.writable) return
    if (client.delayed.length === 0 && this.#store.isFresh) start()
    else if (client.delayed.push(start) === 1) this.#startDelayed(client)
  }

  /**
   * Without a confirmation, the connection is closed. Failing single calls would break their order, and would deny
   * the result of a write that the client repeats from another server.
   */
  async #startDelayed(client: Client): Promise<void> {
    const { socket, delayed } = client
    /** These calls arrived before the last read was sent, so it covers them however long it took. */
    let confirmed = 0
    while (socket.writable) {
      if (this.#store.isFresh) confirmed = delayed.length
      if (confirmed === 0) {
        confirmed = delayed.length
        const problem = await this.#store.confirm(LeaseLength.of(this.#options.cluster).callSeconds * 1000)
        if (problem !== undefined) this.#dismiss(client, problem)
        continue
      }
      const batch = delayed.splice(0, Math.min(confirmed, DELAYED_CALLS_PER_TURN))
      confirmed -= batch.length
      for (const start of batch) start()
      if (delayed.length === 0) return
      await nextTurn()
    }
  }

  #dismissRevoked(): void {
    for (const client of this.#clients.values()) {
      const { sha256, id, name, role, prefix } = client.credential
      const now = this.#store.find(sha256)
      if (now?.id === id && now.role === role && now.prefix === prefix) continue
      this.#dismiss(client, { kind: 'credential', reason: `the credential '${name}' was revoked` })
    }
  }

  #dismiss({ socket, address }: Client, refusal: ConnectionRefusal): void {
    if (!socket.writable) return
    this.#options.refusals.add(address, refusal)
    socket.end(refusalFrame(refusal))
    setTimeout(() => socket.destroy(), LINGER_MS).unref()
  }
}
