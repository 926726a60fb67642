// The status server of `system.status_listen`, in the daemon or in an embedded node: the routes of the health handler,
// a status page, a page of applications that fail over, and the same data as JSON. In: the node's monitor and health,
// reports of the availability manager. Out: responses. Runs on the main thread.

import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer, type Server as HttpsServer } from 'node:https'
import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { durationText } from '../../base/duration.js'
import type { LogSink } from '../../base/log-types.js'
import { printableJson } from '../../base/printable.js'
import type { Wording } from '../../base/program-wording.js'
import { connectionBound } from '../../base/sys/unix-socket.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import type { StatusListen } from '../../engine/config/status.js'
import { membershipEvidence, membershipSentence } from '../../runtime/observe/explain-membership.js'
import { Fresh } from '../../runtime/observe/fresh.js'
import { REPLICA_PREFIX } from '../../runtime/observe/metrics.js'
import type { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import { withRepairCommands } from '../../runtime/observe/repair-commands.js'
import type { Usage } from '../../runtime/observe/usage.js'
import type { Health } from '../health/api.js'
import { summarize } from '../health/check/summary.js'
import { admitRequest, nodeReply, singleFlight } from '../health/request-limits.js'
import { checkReply, HEALTH_PATHS, type HttpReply, sendReply, splitTarget } from '../health/routes.js'
import { hasMajority, standingOf } from '../health/standing.js'
import {
  credentialsRefusal,
  loadStatusCredentials,
  requiresCredentials,
  type StatusCredentials,
} from './credentials.js'
import { EVENTS_HEADERS, EventFollowers } from './event-followers.js'
import { pageText } from './pages.js'
import { CHECK_VALID_MS, SharedCheck } from './shared-check.js'

/** Maximum number of connections, /events included; fewer where the process may open few files. */
export const STATUS_CONNECTIONS_MAX = 256
/**
 * A connection without a complete request is closed after this time, so that idle clients cannot use up all
 * connections.
 */
export const REQUEST_TIMEOUT_MS = 5000
/** A connection without progress for this time is closed, such as that of a client that never reads its replies. */
const INACTIVE_MS = 30_000
/** Refused connections are logged again only after this much time without any refusal. */
const REFUSALS_APART_MS = 60_000
/** How often the files with credentials are read again, so that renewing them needs no restart of the node. */
const RELOAD_MS = 30_000
/**
 * How long /page.json waits for a check or for the usage. A browser has six connections to a host for all its tabs, so
 * the pages must not hold one for long, nor follow an event stream.
 */
const PAGE_WAIT_MS = 250
const STATUS_SCHEMA = 'corosync-status/1'
const USAGE_SCHEMA = 'corosync-usage/1'
const AVAILABILITY_SCHEMA = 'corosync-availability/1'

export interface StatusServerOptions {
  readonly listen: StatusListen
  readonly log: LogSink
  readonly monitor: NodeMonitor
  readonly health: Health
  readonly wording?: Wording
  /** Fetches the availability manager's report, and rejects if there is none. Undefined if the manager is disabled. */
  readonly availability?: (() => Promise<object>) | undefined
}

export class StatusServer {
  readonly #options: StatusServerOptions
  readonly #status = singleFlight(() => nodeReply(this.#readStatus()))
  /** Apart from the status, so that a frozen coordination server does not delay the facts about the ring. */
  readonly #freshUsage = new Fresh(() => this.#readUsage())
  readonly #usage = singleFlight(() => this.#freshUsage.get())
  readonly #usageWithRestart = singleFlight(() => this.#readUsageWithRestart())
  readonly #page = singleFlight(() => this.#readPage())
  readonly #check: SharedCheck
  readonly #availability = singleFlight(() => this.#readAvailability())
  readonly #readiness = singleFlight(() => this.#options.health.readiness())
  readonly #followers = new EventFollowers(() => this.#status())
  readonly #report: Fresh<object>
  readonly #maxConnections = connectionsMax()
  #lastUsage: { readonly at: number; readonly usage: Usage } | undefined
  #server: Server | HttpsServer | undefined
  #credentials: StatusCredentials = { tokenDigests: undefined, tls: undefined }
  #reloadTimer: NodeJS.Timeout | undefined
  /** Why the last attempt to listen or to reload the credentials failed, so that it is logged once. */
  #reloadProblem: string | undefined
  #refusedAt = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(options: StatusServerOptions) {
    this.#options = options
    this.#check = new SharedCheck(options.health)
    options.monitor.onChange = () => this.#followers.tell()
    this.#report = new Fresh(async () => options.availability?.() ?? {})
  }

  /**
   * Never rejects. If the port is in use or a credential is invalid, this is logged and the node continues without the
   * status server until a later attempt succeeds.
   */
  async listen(): Promise<void> {
    const { listen, log } = this.#options
    const { address, port, tls, tokenFile } = listen
    const failed = ({ message }: Error): void =>
      log('error', 'MAIN', `Cannot serve the status page on ${address}:${port}: ${message}`)
    try {
      this.#credentials = await loadStatusCredentials(listen)
      if (this.#isClosed) return
      this.#server = this.#createServer()
      await once(this.#server.listen(port, address).unref(), 'listening')
    } catch (error) {
      const { message } = error as Error
      if (message !== this.#reloadProblem) failed(error as Error)
      this.#reloadProblem = message
      if (!this.#isClosed) this.#reloadTimer = setTimeout(() => this.listen(), RELOAD_MS).unref()
      return
    }
    this.#reloadProblem = undefined
    this.#server.on('error', failed)
    if (tls !== undefined || tokenFile !== undefined)
      this.#reloadTimer = setInterval(() => this.reloadCredentials(), RELOAD_MS).unref()
    log(
      'notice',
      'MAIN',
      `Serving the status page and metrics on ${tls ? 'https' : 'http'}://${hostPort(address, port)}/`,
    )
  }

  /** Reads the credentials again. If they are invalid, the previous ones stay in use. Never rejects. */
  async reloadCredentials(): Promise<void> {
    const { listen, log } = this.#options
    try {
      const credentials = await loadStatusCredentials(listen)
      this.#reloadProblem = undefined
      if (isDeepStrictEqual(credentials, this.#credentials)) return
      if (credentials.tls !== undefined) (this.#server as HttpsServer).setSecureContext(credentials.tls)
      this.#credentials = credentials
      // Open connections were authorized with the old credentials.
      this.#server?.closeAllConnections()
      log('notice', 'MAIN', 'The status server has loaded new credentials')
    } catch (error) {
      const { message } = error as Error
      if (message !== this.#reloadProblem)
        log('warning', 'MAIN', `The status server keeps its previous credentials: ${message}`)
      this.#reloadProblem = message
    }
  }

  close(): void {
    this.#isClosed = true
    clearInterval(this.#reloadTimer)
    this.#followers.close()
    this.#server?.close()
    this.#server?.closeAllConnections()
  }

  #createServer(): Server | HttpsServer {
    const { tls } = this.#credentials
    const http = {
      // The replies of node:http itself, to a missing Host or an unknown Expect, would bypass `admitRequest`.
      requireHostHeader: false,
      headersTimeout: REQUEST_TIMEOUT_MS,
      requestTimeout: REQUEST_TIMEOUT_MS,
      connectionsCheckingInterval: REQUEST_TIMEOUT_MS / 5,
    }
    // Client certificates are checked for each request, because probes have none.
    const handshake = {
      handshakeTimeout: REQUEST_TIMEOUT_MS,
      requestCert: tls?.ca !== undefined,
      rejectUnauthorized: false,
    }
    const server = tls === undefined ? createServer(http) : createHttpsServer({ ...http, ...handshake, ...tls })
    server.on('request', (request: IncomingMessage, response: ServerResponse) => {
      if (!admitRequest(request, response)) return
      this.#answer(request, response).catch(error => {
        if (!response.headersSent) response.writeHead(503, { 'content-type': 'text/plain' })
        response.end(`${(error as Error).message}\n`)
      })
    })
    server.on('checkExpectation', (request: IncomingMessage, response: ServerResponse) => {
      if (admitRequest(request, response)) response.writeHead(417).end()
    })
    server.timeout = INACTIVE_MS
    server.maxConnections = this.#maxConnections
    server.on('drop', () => this.#refused())
    return server
  }

  /** Logs one warning per burst of refused connections. */
  #refused(): void {
    const now = performance.now()
    if (now - this.#refusedAt > REFUSALS_APART_MS) {
      const maxConnections = this.#maxConnections
      this.#options.log(
        'warning',
        'MAIN',
        `The status page refuses connections: it has reached its limit of ${maxConnections}`,
      )
    }
    this.#refusedAt = now
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.httpVersion === '1.1' && request.headers.host === undefined)
      return sendReply(response, {
        status: 400,
        body: 'The Host header is missing.\n',
        headers: { connection: 'close' },
      })
    const [pathname] = splitTarget(request)
    const refusal = credentialsRefusal(this.#credentials, request)
    if (refusal !== undefined) return sendReply(response, (await this.#anonymousProbe(pathname)) ?? refusal)
    if (!requiresCredentials(this.#credentials) && !namesThisHost(request.headers.host)) {
      response
        .writeHead(403, { 'content-type': 'text/plain' })
        .end('The status page is available under an IP address or localhost only, not under other host names.\n')
      return
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.writeHead(405, { allow: 'GET, HEAD' }).end()
      return
    }
    // The availability pages exist only if the availability manager is enabled.
    const isKnown = !pathname.startsWith('/availability') || this.#options.availability !== undefined
    switch (isKnown ? pathname : undefined) {
      case '/status.json':
        answerJson(response, await this.#status())
        break
      case '/usage.json':
        answerJson(response, await this.#usageWithRestart())
        break
      case '/page.json':
        answerJson(response, await this.#page())
        break
      case '/availability.json':
        answerJson(response, await this.#availability())
        break
      case '/events':
        if (request.method === 'HEAD') response.writeHead(200, EVENTS_HEADERS).end()
        else this.#followers.follow(response)
        break
      case '/':
        answerPage(response, 'status')
        break
      case '/availability':
        answerPage(response, 'availability')
        break
      default:
        this.#options.health.handler(request, response, () =>
          response.writeHead(404, { 'content-type': 'text/plain' }).end(this.#notFound),
        )
    }
  }

  /** The kubelet and load balancers cannot present a certificate, so they get the result of a probe without reasons. */
  async #anonymousProbe(path: string): Promise<HttpReply | undefined> {
    if (path !== '/livez' && path !== '/readyz') return undefined
    const { health } = this.#options
    const { isOk } = path === '/livez' ? health.liveness() : await this.#readiness()
    return checkReply({ isOk, reasons: ['failed; the reasons require credentials'] })
  }

  get #notFound(): string {
    const pages = ['/', ...HEALTH_PATHS, '/usage.json', '/status.json', '/events']
    if (this.#options.availability !== undefined) pages.splice(1, 0, '/availability', '/availability.json')
    return `Not found. Available pages: ${pages.slice(0, -1).join(', ')} and ${pages.at(-1)}.\n`
  }

  async #readStatus(): Promise<object> {
    const changes = this.#options.monitor.records.map(record => ({
      time: record.time,
      left: record.left,
      summary: membershipSentence(record, this.#options.wording),
      evidence: membershipEvidence(record),
    }))
    const availability = this.#options.availability !== undefined
    const node = await this.#options.monitor.snapshot()
    return { schema: STATUS_SCHEMA, ...node, hasMajority: hasMajority(standingOf(node)), changes, availability }
  }

  /** Everything that the status page shows. `usage` is missing until it has been read. */
  async #readPage(): Promise<object> {
    const { health, monitor } = this.#options
    const checked = this.#check.refresh(await nodeReply(monitor.snapshot()))
    await settledWithin(PAGE_WAIT_MS, Promise.all([checked, this.#usage()]))
    const [status, ring, node] = await Promise.all([this.#status(), health.ring(), nodeReply(monitor.snapshot())])
    const last = this.#lastUsage
    const usage = last !== undefined && performance.now() - last.at < CHECK_VALID_MS ? last.usage : undefined
    const current = {
      ...ring,
      hasMajority: hasMajority(ring),
      lackingVotes: node.quorum.needed - node.quorum.total,
      areServicesBlocked: usage?.counts !== undefined && (!usage.locks || usage.locks.staleReason !== undefined),
    }
    return { summary: summarize(current, this.#check.results(node)), status, usage }
  }

  async #readUsageWithRestart(): Promise<object> {
    const restart = nodeReply(this.#options.monitor.snapshot()).then(
      node => this.#check.restartProblems(node),
      ({ message }: Error) => [message],
    )
    const [usage, restartProblems] = await Promise.all([this.#usage(), restart])
    return { ...usage, restartProblems }
  }

  async #readUsage(): Promise<object> {
    const { health } = this.#options
    const reading = await health.usage()
    const replicas = health.applicationReplicas().map(({ name, notReadyReason, isDurable, lag, application }) => ({
      name: name.slice(REPLICA_PREFIX.length),
      isReady: notReadyReason === undefined,
      problem: application?.difference ?? notReadyReason ?? application?.snapshotError,
      isDurable,
      index: application?.index,
      lag,
      voters: application?.voters,
    }))
    const { queueSeries: _, ...usage } = reading ?? {}
    const time = Date.now()
    const { showsNames } = health
    const result = { schema: USAGE_SCHEMA, time, showsNames, replicas, ...withRepairCommands(usage, time) }
    this.#lastUsage = { at: performance.now(), usage: result }
    return result
  }

  /**
   * In the result, `problem` says why the report is missing. `forming` is included because the manager learns of a
   * partition only after a new ring has formed.
   */
  async #readAvailability(): Promise<object> {
    const report = await this.#report.get().catch(error => ({ problem: (error as Error).message }))
    const { forming } = await nodeReply(this.#options.monitor.snapshot())
    return { schema: AVAILABILITY_SCHEMA, time: Date.now(), forming, ...report }
  }
}

function connectionsMax(): number {
  try {
    return connectionBound(STATUS_CONNECTIONS_MAX)
  } catch {
    // Without the binding to the C library the limit of open files is unknown. This is its default on macOS.
    return connectionBound(STATUS_CONNECTIONS_MAX, 256)
  }
}

function answerJson(response: ServerResponse, data: object): void {
  response.writeHead(200, { 'content-type': 'application/json' }).end(`${printableJson(data, 2)}\n`)
}

/** Serves the page conf/NAME.html, whose script may call `durationText`. */
function answerPage(response: ServerResponse, name: string): void {
  const text = pageText(name).replace('<script>', `<script>const durationText = ${durationText};`)
  response.writeHead(200, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy':
      "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'",
  })
  response.end(text)
}

/**
 * Protects against DNS rebinding: a foreign web page can make its own host name resolve to this host, but its requests
 * then carry that name. Clients that send no name are not browsers. Such a page has no credentials, so a server that
 * requires them accepts any name.
 */
function namesThisHost(host: string | undefined): boolean {
  if (host === undefined) return true
  const name = host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
  return isIP(name) !== 0 || name.toLowerCase() === 'localhost'
}

function hostPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}
