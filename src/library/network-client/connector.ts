// Keeps one connection to one of the servers. In: their addresses. Out: each new connection, and its end. It tries the
// servers in turn, without waiting for one that is frozen. Must not know what the calls mean.

import type { Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { CALLS_GREETING, CallClient, isCertificateFailure } from '../call-protocol/client.js'
import { type CallMessage, encodeCallMessage } from '../call-protocol/messages.js'
import { NO_MAJORITY } from '../coordination/common/session-protocol.js'
import { ClusterError, ConnectionLostError } from '../core/errors.js'
import { SYSTEM_TIMERS, type Timer, type Timers } from '../core/timers.js'
import { dialServer, type ServerAddress } from './addresses.js'
import type { ClientSettings } from './settings.js'

/** While an attempt is pending, the next server is tried after about this long. */
const NEXT_SERVER_MS = 400
const ATTEMPT_MS = 10_000
/** The range of the delay after all servers have failed. It doubles with each round. */
const RETRY_MIN_MS = 50
const RETRY_MAX_MS = 1000
/** A connection that ends sooner counts as a failed attempt. */
const STABLE_MS = 1000

/** The simulator replaces these. */
export interface ClientEnvironment {
  readonly timers: Timers
  random(): number
  dial(address: ServerAddress, ca: ClientSettings['ca'], onReady: () => void): Socket
}

export const SYSTEM_ENVIRONMENT: ClientEnvironment = { timers: SYSTEM_TIMERS, random: Math.random, dial: dialServer }

export interface ConnectorListener {
  /** Throws to refuse the server. */
  connected(client: CallClient, hello: CallMessage, server: string): void
  disconnected(error: Error): void
  /** Most servers have refused this client, so there will be no further attempt. */
  refused(error: Error): void
}

interface Server {
  readonly address: ServerAddress
  attempt?: CallClient | undefined
  failure?: Error | undefined
  refusal?: Error | undefined
}

/** Opens a connection, and authenticates if it is not to a Unix socket. */
export function openCallClient(
  address: ServerAddress,
  { ca, token }: Pick<ClientSettings, 'ca' | 'token'>,
  dial = dialServer,
): CallClient {
  const frames = address.kind === 'socket' ? [] : [encodeCallMessage({ token })]
  const socket: Socket = dial(address, ca, () => socket.write(Buffer.concat([CALLS_GREETING, ...frames])))
  return new CallClient({ socket, name: address.text })
}

/** A missing majority comes first, because it sums up the failures of the other servers. */
export function joinFailures(messages: readonly string[]): string {
  return messages.toSorted((a, b) => Number(b.includes(NO_MAJORITY)) - Number(a.includes(NO_MAJORITY))).join('; ')
}

export class Connector {
  #settings: ClientSettings
  readonly #environment: ClientEnvironment
  readonly #listener: ConnectorListener
  #servers: readonly Server[]
  #current: Server | undefined
  #index: number
  #failures = 0
  #timer: Timer | undefined
  #hasConnected = false
  #isReloading = false
  #reloadFailure: string | undefined
  #isStopped = false

  constructor(settings: ClientSettings, environment: ClientEnvironment, listener: ConnectorListener) {
    this.#settings = settings
    this.#environment = environment
    this.#listener = listener
    this.#servers = settings.servers.map(address => ({ address }))
    this.#index = Math.floor(environment.random() * this.#servers.length)
  }

  /** The last failure of each server. */
  get reasons(): string {
    const messages = this.#servers.map(({ address, failure }) => failure?.message ?? `${address.text}: no reply`)
    return joinFailures(messages.concat(this.#reloadFailure ?? []))
  }

  start(): void {
    const server = this.#servers[this.#index++ % this.#servers.length]!
    this.#retryAfter(NEXT_SERVER_MS)
    if (server.attempt === undefined) this.#use(server)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelExcept(undefined)
  }

  #cancelExcept(kept: Server | undefined): void {
    this.#timer?.cancel()
    for (const server of this.#servers) {
      if (server === kept) continue
      server.attempt?.close()
      server.attempt = undefined
    }
  }

  #retryAfter(ms: number): void {
    const { timers, random } = this.#environment
    this.#timer?.cancel()
    this.#timer = timers.after(Math.ceil(ms * (0.5 + random())), () => this.start())
  }

  async #use(server: Server): Promise<void> {
    const { timers, dial } = this.#environment
    const { address } = server
    let client: CallClient | undefined
    const silence = (): void => client?.close(new ConnectionLostError(`${address.text}: no reply`))
    const timer = timers.after(ATTEMPT_MS, silence)
    try {
      client = openCallClient(address, this.#settings, dial)
      server.attempt = client
      const hello = await client.ready
      timer.cancel()
      if (server.attempt === client) throw await this.#serve(server, client, hello)
    } catch (error) {
      timer.cancel()
      client?.close()
      if (server.attempt === client && !this.#isStopped) this.#failed(server, error as Error)
    }
  }

  /** Resolves with the reason when the connection has closed. */
  async #serve(server: Server, client: CallClient, hello: CallMessage): Promise<Error> {
    const { timers } = this.#environment
    this.#listener.connected(client, hello, server.address.text)
    this.#cancelExcept(server)
    this.#current = server
    this.#index = this.#servers.indexOf(server) + 1
    this.#hasConnected = true
    for (const each of this.#servers) each.refusal = undefined
    const since = timers.now()
    const error = await client.closed
    if (timers.now() - since >= STABLE_MS) this.#failures = 0
    return error
  }

  #failed(server: Server, error: Error): void {
    const { length } = this.#servers
    server.attempt = undefined
    server.failure = error
    server.refusal = this.#refusalOf(error)
    if (server === this.#current) {
      this.#current = undefined
      this.#listener.disconnected(error)
    }
    if (this.#isStopped) return
    // One server may be misconfigured, and one that works is enough.
    const refusals = this.#servers.flatMap(({ refusal }) => refusal ?? [])
    if (2 * refusals.length > length && (this.#hasConnected || this.#servers.every(({ failure }) => failure))) {
      this.#listener.refused(refusals[0]!)
      return
    }
    this.#reload()
    const rounds = Math.floor(++this.#failures / length)
    this.#retryAfter(this.#failures % length === 0 ? Math.min(RETRY_MIN_MS * 2 ** rounds, RETRY_MAX_MS) : 0)
  }

  /** Follows a change of the CA or the servers. While the file is invalid, the previous settings stay in use. */
  async #reload(): Promise<void> {
    const { reload } = this.#settings
    if (reload === undefined || this.#isReloading) return
    this.#isReloading = true
    try {
      this.#settings = { ...(await reload()), reload }
      const known = this.#servers
      const listed = this.#settings.servers.map(
        address => known.find(each => each.address.text === address.text) ?? { address },
      )
      this.#servers = [...new Set([...listed, ...known.filter(({ attempt }) => attempt !== undefined)])]
      this.#reloadFailure = undefined
    } catch (error) {
      this.#reloadFailure = (error as Error).message
    }
    this.#isReloading = false
  }

  /** A running client waits for anything but its credential to be repaired. `connect` reports such faults at once. */
  #refusalOf(error: Error): Error | undefined {
    const { code = '' } = (error.cause ?? {}) as NodeJS.ErrnoException
    if (code === 'CS_ERR_ACCESS') return new ClusterError(CsError.ACCESS, error.message)
    if (this.#hasConnected) return undefined
    if (isCertificateFailure(code) || /^ERR_SSL|^EACCES/.test(code))
      return new ClusterError(code === 'EACCES' ? CsError.ACCESS : CsError.SECURITY, error.message, {
        cause: error.cause,
      })
    return error instanceof ConnectionLostError ? undefined : error
  }
}
