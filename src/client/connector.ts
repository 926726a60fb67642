// Keeps one connection to one of the servers. In: their addresses. Out: each new connection, and its end. It tries the
// servers in turn, without waiting for one that is frozen, and returns to its preferred server after a restart. Must
// not know what the calls mean.

import type { Socket } from 'node:net'
import { CsError } from '../base/cs-errors.js'
import { CALLS_GREETING, CallClient, isCertificateFailure } from '../connection/call-protocol/client.js'
import { type CallMessage, encodeCallMessage } from '../connection/call-protocol/messages.js'
import type { ServedHistory } from '../connection/call-protocol/served-history.js'
import { ClusterError, ConnectionLostError, conditionOf } from '../connection/core/errors.js'
import { SYSTEM_TIMERS, type Timer, type Timers } from '../connection/core/timers.js'
import { dialServer, type HostLookup, lookUpHost, type ServerAddress } from './addresses.js'
import { Contacts, type KnownContacts } from './contacts.js'
import { dialInTurn } from './dial-turns.js'
import { isSameHistory, reasonToRefuse } from './own-history.js'
import { type Server, ServerList } from './server-list.js'
import { joinServerReasons } from './server-reasons.js'
import type { ClientSettings } from './settings.js'

/** While an attempt is pending, the next server is tried after about this long. */
const NEXT_SERVER_MS = 400
/** Sooner if all configured, or all learned servers would take longer than this. Retired hosts often stay silent. */
const PASS_MS = 1200
/** An attempt without a reply keeps the other clients of this process waiting for at most this long. */
const TURN_MS = 400
const ATTEMPT_MS = 10_000
/** Longer than a server without a majority takes to say so. */
const SILENT_MS = 4000
/** Silence is counted in ticks, so that a blocked event loop does not make running servers look gone. */
const SILENCE_TICK_MS = 500
/** The silence that an attempt counts for if it is closed without an answer, as by a port forwarder. */
const UNANSWERED_MS = 1000
/** The range of the delay after all servers have failed. It doubles with each round. */
const RETRY_MIN_MS = 50
const RETRY_MAX_MS = 1000
/** A connection that ends sooner counts as a failed attempt. */
const STABLE_MS = 1000
/**
 * After more than this many connections in a row that have closed within this time, the client no longer returns to the
 * start of its list. The first servers may accept it without a majority.
 */
const BRIEF_CONNECTIONS = 2
const BRIEF_MS = 15_000
/**
 * The range of the delay before preferred servers are tested. It doubles each time, in case one keeps failing. The
 * first test must not compete with the clients that have lost their connections at the same moment.
 */
const REBALANCE_MIN_MS = 40_000
const REBALANCE_MAX_MS = 300_000
/** A server that needs longer to pass that test is not worth a move. */
const REBALANCE_TEST_MS = 1000

/** The simulator replaces these. */
export interface ClientEnvironment {
  readonly timers: Timers
  random(): number
  /** Without it, a repeated attempt starts as soon as it is due. */
  readonly inTurn?: typeof dialInTurn
  /** Without it, `dial` gets the host names. */
  readonly lookUp?: HostLookup
  dial(address: ServerAddress, ca: ClientSettings['ca'], onReady: () => void): Socket
}

export const SYSTEM_ENVIRONMENT: ClientEnvironment = {
  timers: SYSTEM_TIMERS,
  random: Math.random,
  lookUp: lookUpHost,
  inTurn: dialInTurn,
  dial: dialServer,
}

export interface ConnectorListener {
  /** Throws to refuse the server. */
  connected(client: CallClient, hello: CallMessage, server: string): void
  disconnected(error: Error): void
  /** When the first of the client's valid leases ends, or infinity. */
  leaseEnd(): number
  /** Resolves with true if that server works, and a move would cost the application nothing. */
  mayMoveTo(client: CallClient): Promise<boolean>
  /** Most servers have refused this client, so there will be no further attempt. */
  refused(error: Error): void
  /** Every server has refused the first connection, because the service with the credentials has halted there. */
  halted?(): void
  /** The server has another history. With `mayFollow`, the client uses it if its own turns out to be gone. */
  serverRefused?(server: string, message: string, mayFollow: boolean): void
  /** The credential file, the list of learned servers or the history has changed. */
  contactsChanged?(): void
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
export function joinFailures(failures: readonly Pick<Error, 'message' | 'cause'>[]): string {
  const rank = ({ cause }: Pick<Error, 'cause'>): number => (conditionOf(cause) === 'no_majority' ? 0 : 1)
  return joinServerReasons(failures.toSorted((a, b) => rank(a) - rank(b)).map(({ message }) => message))
}

export class Connector {
  readonly contacts: Contacts
  readonly #environment: ClientEnvironment
  readonly #listener: ConnectorListener
  readonly #servers: ServerList
  readonly #attempts = new Map<Server, CallClient>()
  /** The attempts that wait behind those of other clients in this process. */
  readonly #turns = new Map<Server, Pick<Timer, 'cancel'>>()
  readonly #temporary = new Set<CallClient>()
  #current: Server | undefined
  #rebalanceMs = REBALANCE_MIN_MS
  #failures = 0
  #timer: Timer | undefined
  #hasConnected: boolean
  #briefConnections = 0
  /** For how long another history has been on offer while the client's own has not served it, and when it last was. */
  #waiting: { readonly ms: number; readonly at: number } | undefined
  #isStopped = false

  /** `hasConnected`: the client is already running, on another connection. */
  constructor(known: KnownContacts, environment: ClientEnvironment, listener: ConnectorListener, hasConnected = false) {
    this.#environment = environment
    this.#listener = listener
    this.#hasConnected = hasConnected
    this.#servers = new ServerList(environment.random, environment.lookUp)
    this.contacts = new Contacts(known, () => {
      this.#updateServers()
      listener.contactsChanged?.()
    })
    this.#updateServers()
  }

  #updateServers(): void {
    this.#servers.update(this.contacts.known.servers, this.contacts.learnedServers)
  }

  /** The last failure of each server. */
  get reasons(): string {
    const failures = this.#servers.all.map(
      ({ listed, address, failure }) =>
        failure ?? { message: address ? `${address.text}: no reply` : `${listed.text}: not resolved yet` },
    )
    const { reloadFailure } = this.contacts
    return joinFailures(reloadFailure === undefined ? failures : [...failures, { message: reloadFailure }])
  }

  /** True while every server refuses connections, because the service with the credentials has halted there. */
  get areAllHalted(): boolean {
    return this.#servers.all.every(({ outcome, failure }) => outcome && conditionOf(failure?.cause) === 'halted')
  }

  start(): void {
    this.#attempt(this.#servers.next())
  }

  /** Settles when the server has replied. Undefined if no connection was opened. */
  #attempt(server: Server): Promise<unknown> | undefined {
    this.#retryAfter(this.#headStartMs(server))
    this.#resolve(server)
    if (server.address === undefined || this.#attempts.has(server)) return undefined
    this.#cancelTurns()
    this.#use(server, server.address)
    return this.#attempts.get(server)?.ready
  }

  #headStartMs({ kind }: Server): number {
    return Math.min(NEXT_SERVER_MS, PASS_MS / this.#servers.all.filter(each => each.kind === kind).length)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelExcept(undefined)
    for (const client of this.#temporary) client.close()
  }

  get #isSearching(): boolean {
    return this.#current === undefined && !this.#isStopped
  }

  /** Only the first attempt waits for the lookup, so a failover does not depend on the name server. */
  async #resolve(server: Server): Promise<void> {
    try {
      const added = await this.#servers.refresh(server.listed)
      if (server.address !== undefined || added.length === 0 || !this.#isSearching) return
      this.#servers.tryNext(added.reduce((a, b) => (b.rank < a.rank ? b : a)))
      this.start()
    } catch (error) {
      if (server.address !== undefined || !this.#isSearching) return
      server.silentMs = Number.POSITIVE_INFINITY
      this.#failed(server, error as Error)
    }
  }

  #cancelExcept(kept: Server | undefined): void {
    this.#timer?.cancel()
    this.#cancelTurns()
    for (const [server, client] of this.#attempts) {
      if (server === kept) continue
      client.close()
      this.#attempts.delete(server)
    }
  }

  #cancelTurns(): void {
    for (const turn of this.#turns.values()) turn.cancel()
    this.#turns.clear()
  }

  #retryAfter(ms: number): void {
    const { timers, random } = this.#environment
    this.#timer?.cancel()
    this.#timer = timers.after(Math.ceil(ms * (0.5 + random())), () => this.#retry())
  }

  /** The client may come to wait for all servers, and then takes the first that has room. */
  #retry(): void {
    // The file may name a successor long before a silent server counts as failed.
    this.contacts.reload()
    const server = this.#servers.next()
    if (this.#environment.inTurn === undefined || this.#attempts.has(server)) return void this.#attempt(server)
    if (!this.#turns.has(server)) this.#awaitTurn(server, this.#listener.leaseEnd())
    if (this.#servers.all.some(each => !this.#turns.has(each))) this.#retryAfter(this.#headStartMs(server))
  }

  #awaitTurn(server: Server, leaseEnd: number): void {
    const { timers, inTurn } = this.#environment
    const dial = (): Promise<unknown> | undefined => {
      this.#turns.delete(server)
      // A lease that is already lost must not cost those that can still be saved.
      if (leaseEnd < timers.now()) return void this.#awaitTurn(server, Number.POSITIVE_INFINITY)
      const reply = this.#attempt(server)
      return reply && Promise.race([reply, new Promise<void>(done => timers.after(TURN_MS, done).unref())])
    }
    this.#turns.set(server, inTurn!((server.address ?? server.listed).text, leaseEnd, dial))
  }

  async #use(server: Server, address: ServerAddress): Promise<void> {
    const { timers, dial } = this.#environment
    let client: CallClient | undefined
    const silence = (): void => client?.close(new ConnectionLostError(`${address.text}: no reply`))
    const timer = timers.after(ATTEMPT_MS, silence)
    try {
      client = openCallClient(address, this.contacts.known, dial)
      this.#attempts.set(server, client)
      this.#countSilence(server, client)
      const hello = await client.ready
      timer.cancel()
      if (this.#attempts.get(server) === client) throw await this.#serve(server, client, hello)
    } catch (error) {
      timer.cancel()
      client?.close()
      if (this.#attempts.get(server) !== client || this.#isStopped) return
      const { syscall } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
      if (syscall === 'connect') server.silentMs = Number.POSITIVE_INFINITY
      else if (!client?.hasReceived) server.silentMs += UNANSWERED_MS
      else server.silentMs = 0
      this.#failed(server, error as Error)
    }
  }

  #countSilence(server: Server, client: CallClient): void {
    const tick = (): void => {
      if (client.hasReceived || client.end !== undefined) return
      server.silentMs += SILENCE_TICK_MS
      this.#countSilence(server, client)
    }
    this.#environment.timers.after(SILENCE_TICK_MS, tick).unref()
  }

  /** Closes the connection unless the client may use a server with that history. */
  #checkHistory(server: Server, client: CallClient, history: ServedHistory): void {
    const now = this.#environment.timers.now()
    const { ms = 0, at = now } = this.#waiting ?? {}
    if (server === this.#current) this.#servers.doubtAddresses()
    server.offered = history.services
    const around = {
      seenAt: this.#servers.namesOffering(offered => isSameHistory(offered, history.services)),
      silent: this.#servers.silentFor(SILENT_MS),
      waitedMs: ms + Math.min(now - at, SILENT_MS),
    }
    const verdict = this.contacts.judge(server.listed, history, client.servers, around)
    if (verdict === 'same' || verdict === 'follow') {
      this.#waiting = undefined
      server.offered = undefined
      return
    }
    if (verdict === 'wait') this.#waiting = { ms: around.waitedMs, at: now }
    const message = `${client.name}: ${reasonToRefuse(verdict)}`
    client.close(new ConnectionLostError(message))
    if (server.reportedRefusal !== verdict)
      this.#listener.serverRefused?.(server.listed.text, message, verdict === 'wait')
    server.reportedRefusal = verdict
  }

  /** Resolves with the reason when the connection has closed. */
  async #serve(server: Server, client: CallClient, hello: CallMessage): Promise<Error> {
    const { timers } = this.#environment
    client.onHistory = history => this.#checkHistory(server, client, history)
    if (client.history !== undefined) client.onHistory(client.history)
    if (client.end !== undefined) return client.end
    this.#listener.connected(client, hello, server.listed.text)
    this.#cancelExcept(server)
    this.#current = server
    this.contacts.follow(client)
    this.#servers.connected(server)
    if (this.#hasConnected && !this.#isStopped) this.#rebalanceLater(server, client)
    this.#hasConnected = true
    const since = timers.now()
    const error = await client.closed
    this.#briefConnections = timers.now() - since < BRIEF_MS ? this.#briefConnections + 1 : 0
    if (this.#briefConnections <= BRIEF_CONNECTIONS) this.#servers.restartAfter(server)
    if (timers.now() - since >= STABLE_MS) this.#failures = 0
    if (timers.now() - since >= REBALANCE_MAX_MS) this.#rebalanceMs = REBALANCE_MIN_MS
    return error
  }

  #rebalanceLater(server: Server, client: CallClient): void {
    const { timers, random } = this.#environment
    const delayMs = Math.ceil(this.#rebalanceMs * (0.5 + random()))
    this.#timer = timers.after(delayMs, () => this.#rebalance(server, client)).unref()
  }

  /** Without this, the server that restarts last would stay without clients. */
  async #rebalance(current: Server, client: CallClient): Promise<void> {
    const servers = this.#servers
    this.#rebalanceMs = Math.min(2 * this.#rebalanceMs, REBALANCE_MAX_MS)
    await Promise.allSettled(servers.all.map(({ listed }) => servers.refresh(listed)))
    const preferred = servers.all.filter(({ rank }) => rank < current.rank).sort((a, b) => a.rank - b.rank)
    for (const server of preferred) {
      if (client.end !== undefined || !(await this.#isWorthMove(server, client)) || client.end !== undefined) continue
      servers.tryNext(server)
      client.close(new ConnectionLostError(`${client.name}: the client moves to balance the load`))
    }
    // A restarting server may be missing from its name for a while.
    const mayImprove = preferred.length > 0 || this.#rebalanceMs < REBALANCE_MAX_MS
    if (mayImprove && client.end === undefined) this.#rebalanceLater(current, client)
  }

  async #isWorthMove({ address }: Server, current: CallClient): Promise<boolean> {
    const { nodeId } = await current.ready
    const test = async (client: CallClient): Promise<boolean> =>
      (await client.ready).nodeId !== nodeId && this.#listener.mayMoveTo(client)
    return this.#withConnection(address, REBALANCE_TEST_MS, test)
  }

  /** Tests all servers at once. Resolves with true if one has passed; it is then the next to be tried. */
  async chooseNext(limitMs: number, passes: (client: CallClient) => Promise<boolean>): Promise<boolean> {
    const servers = this.#servers
    const clients: CallClient[] = []
    let isOver = false
    const test = async (server: Server): Promise<Server> => {
      const use = async (client: CallClient): Promise<boolean> => {
        clients.push(client)
        return !isOver && passes(client)
      }
      if (!isOver && !this.#isStopped && (await this.#withConnection(server.address, limitMs, use))) return server
      throw new ConnectionLostError(`${server.listed.text} is not usable`)
    }
    const testNew = async ({ listed }: Server): Promise<Server> =>
      Promise.any((await servers.refresh(listed)).map(test))
    let timer: Timer | undefined
    const chosen = await new Promise<Server | undefined>(resolve => {
      // A lookup may take longer.
      timer = this.#environment.timers.after(limitMs, () => resolve(undefined)).unref()
      Promise.any([...servers.all.map(test), ...servers.all.map(testNew)]).then(resolve, () => resolve(undefined))
    })
    isOver = true
    timer?.cancel()
    for (const client of clients) client.close()
    if (chosen !== undefined) servers.tryNext(chosen)
    return chosen !== undefined
  }

  /** Makes one call to the current server on a connection of its own. Resolves with false if it fails. */
  callSeparately(call: string, args: object, limitMs: number): Promise<boolean> {
    return this.#withConnection(this.#current?.address, limitMs, client => client.call(call, args).then(() => true))
  }

  async #withConnection(
    address: ServerAddress | undefined,
    limitMs: number,
    use: (client: CallClient) => Promise<boolean>,
  ): Promise<boolean> {
    if (address === undefined) return false
    const { timers, dial } = this.#environment
    let client: CallClient | undefined
    const timer = timers.after(limitMs, () => client?.close())
    try {
      client = openCallClient(address, this.contacts.known, dial)
      this.#temporary.add(client)
      client.onHistory = history => {
        if (!this.contacts.isOwn(history)) client!.close()
      }
      await client.ready
      return await use(client)
    } catch {
      // The first connection may outlive the CA.
      this.contacts.reload()
      return false
    } finally {
      timer.cancel()
      client?.close()
      this.#temporary.delete(client!)
    }
  }

  #failed(server: Server, error: Error): void {
    const { all } = this.#servers
    const { length } = all
    this.#attempts.delete(server)
    server.failure = error
    server.outcome = { refusal: this.#refusalOf(error) }
    if (server === this.#current) {
      this.#current = undefined
      this.#servers.doubtAddresses()
      this.#listener.disconnected(error)
    }
    if (!this.#hasConnected && this.areAllHalted) this.#listener.halted?.()
    if (this.#isStopped) return
    const { refusal } = this.#servers
    if (refusal !== undefined && (this.#hasConnected || all.every(({ failure }) => failure))) {
      this.#listener.refused(refusal)
      return
    }
    this.contacts.reload()
    const rounds = Math.floor(++this.#failures / length)
    this.#retryAfter(this.#failures % length === 0 ? Math.min(RETRY_MIN_MS * 2 ** rounds, RETRY_MAX_MS) : 0)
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
