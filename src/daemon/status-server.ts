// Serves the daemon's status over HTTP, on a loopback address and only if configured: /metrics for Prometheus, a status
// page, a page of applications that fail over, and the same data as JSON. In: snapshots of the node, membership
// changes, reports of the availability manager. Out: responses. Runs on the main thread, and requests at most a few
// snapshots per second from the ring, regardless of the number of clients.

import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import type { LogSink } from '../base/log-types.js'
import { connectionBound } from '../base/sys/unix-socket.js'
import { membershipEvidence, membershipSentence } from '../runtime/observe/explain-membership.js'
import type { MembershipRecord } from '../runtime/observe/membership-record.js'
import { changeReason, METRICS_TYPES, metricsText } from '../runtime/observe/metrics.js'
import type { NodeSnapshot } from '../runtime/observe/snapshot.js'
import { EVENTS_HEADERS, EventFollowers } from './event-followers.js'
import { LoopDelay } from './loop-delay.js'

/** Maximum age of a snapshot, ms. */
export const FRESH_MS = 200
const RECORDS_MAX = 50
/** Maximum number of connections, /events included; fewer where the process may open few files. */
export const STATUS_CONNECTIONS_MAX = 256
/**
 * A connection without a complete request is closed after this time, so that idle clients cannot use up all
 * connections.
 */
export const REQUEST_TIMEOUT_MS = 5000
/** Refused connections are logged again only after this much time without any refusal. */
const REFUSALS_APART_MS = 60_000
/** The reported start time follows only clock steps of at least this size. Smaller changes would look like restarts. */
const CLOCK_STEP_MS = 1000
const STATUS_SCHEMA = 'corosync-status/1'
const AVAILABILITY_SCHEMA = 'corosync-availability/1'

export interface StatusServerOptions {
  readonly address: string
  readonly port: number
  readonly log: LogSink
  readonly snapshot: () => Promise<NodeSnapshot>
  readonly stalls: () => number
  /** Fetches the availability manager's report, and rejects if there is none. Undefined if the manager is disabled. */
  readonly availability?: (() => Promise<object>) | undefined
}

/** Caches a value for FRESH_MS. */
class Fresh<Value> {
  readonly #read: () => Promise<Value>
  #last: { readonly at: number; readonly value: Promise<Value> } | undefined

  constructor(read: () => Promise<Value>) {
    this.#read = read
  }

  get(): Promise<Value> {
    const now = performance.now()
    if (this.#last === undefined || now - this.#last.at > FRESH_MS) this.#last = { at: now, value: this.#read() }
    return this.#last.value
  }
}

export class StatusServer {
  readonly #options: StatusServerOptions
  readonly #server: Server
  readonly #snapshot: Fresh<NodeSnapshot>
  readonly #followers = new EventFollowers(() => this.#status())
  readonly #report: Fresh<object>
  readonly #reportFollowers = new EventFollowers(() => this.#availability())
  readonly #records: MembershipRecord[] = []
  readonly #changes = new Map<string, number>()
  readonly #delay = new LoopDelay()
  #startedAt = startTime()
  #refusedAt = Number.NEGATIVE_INFINITY

  constructor(options: StatusServerOptions) {
    this.#options = options
    this.#snapshot = new Fresh(options.snapshot)
    this.#report = new Fresh(async () => options.availability?.() ?? {})
    const timeouts = {
      headersTimeout: REQUEST_TIMEOUT_MS,
      requestTimeout: REQUEST_TIMEOUT_MS,
      connectionsCheckingInterval: REQUEST_TIMEOUT_MS / 5,
    }
    this.#server = createServer(timeouts, (request, response) => {
      this.#answer(request, response).catch(error => {
        if (!response.headersSent) response.writeHead(503, { 'content-type': 'text/plain' })
        response.end(`${(error as Error).message}\n`)
      })
    })
    this.#server.maxConnections = connectionBound(STATUS_CONNECTIONS_MAX)
    this.#server.on('drop', () => this.#refused())
    this.#server.on('error', error =>
      options.log(
        'error',
        'MAIN',
        `Cannot serve the status page on ${options.address}:${options.port}: ${error.message}`,
      ),
    )
  }

  /** If the port is in use, this is logged and the daemon continues without the status server. */
  listen(): void {
    const { address, port, log } = this.#options
    this.#server.listen(port, address, () =>
      log('notice', 'MAIN', `Serving the status page and metrics on http://${hostPort(address, port)}/`),
    )
    this.#server.unref()
  }

  membershipChanged(record: MembershipRecord): void {
    const reason = changeReason(record)
    this.#changes.set(reason, (this.#changes.get(reason) ?? 0) + 1)
    this.#records.unshift(record)
    if (this.#records.length > RECORDS_MAX) this.#records.pop()
    this.#followers.tell()
  }

  close(): void {
    this.#followers.close()
    this.#reportFollowers.close()
    this.#server.close()
    this.#delay.close()
  }

  /** Logs one warning per burst of refused connections. */
  #refused(): void {
    const now = performance.now()
    if (now - this.#refusedAt > REFUSALS_APART_MS) {
      const { maxConnections } = this.#server
      this.#options.log('warning', 'MAIN', `The status page refuses connections: it has ${maxConnections}, its limit`)
    }
    this.#refusedAt = now
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (!namesThisHost(request.headers.host)) {
      response
        .writeHead(403, { 'content-type': 'text/plain' })
        .end('The status page is available under an IP address or localhost only, not under other host names.\n')
      return
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.writeHead(405, { allow: 'GET, HEAD' }).end()
      return
    }
    const { pathname } = new URL(request.url ?? '/', 'http://localhost')
    // The availability pages exist only if the availability manager is enabled.
    const isKnown = !pathname.startsWith('/availability') || this.#options.availability !== undefined
    switch (isKnown ? pathname : undefined) {
      case '/metrics': {
        const format = request.headers.accept?.includes('application/openmetrics-text') ? 'openmetrics' : 'text'
        const text = metricsText(await this.#snapshot.get(), this.#facts(), format)
        response.writeHead(200, { 'content-type': METRICS_TYPES[format] }).end(text)
        break
      }
      case '/status.json':
        answerJson(response, await this.#status())
        break
      case '/availability.json':
        answerJson(response, await this.#availability())
        break
      case '/events':
      case '/availability/events': {
        const followers = pathname === '/events' ? this.#followers : this.#reportFollowers
        if (request.method === 'HEAD') response.writeHead(200, EVENTS_HEADERS).end()
        else followers.follow(response)
        break
      }
      case '/':
        answerPage(response, 'status')
        break
      case '/availability':
        answerPage(response, 'availability')
        break
      default:
        response.writeHead(404, { 'content-type': 'text/plain' }).end(this.#notFound)
    }
  }

  get #notFound(): string {
    const pages = ['/', '/metrics', '/status.json', '/events']
    if (this.#options.availability !== undefined) pages.splice(1, 0, '/availability', '/availability.json')
    return `Not found. Available pages: ${pages.slice(0, -1).join(', ')} and ${pages.at(-1)}.\n`
  }

  async #status(): Promise<object> {
    const changes = this.#records.map(record => ({
      time: record.time,
      summary: membershipSentence(record),
      evidence: membershipEvidence(record),
    }))
    const availability = this.#options.availability !== undefined
    return { schema: STATUS_SCHEMA, ...(await this.#snapshot.get()), changes, availability }
  }

  /**
   * In the result, `problem` says why the report is missing. `forming` is included because the manager learns of a
   * partition only after a new ring has formed.
   */
  async #availability(): Promise<object> {
    const report = await this.#report.get().catch(error => ({ problem: (error as Error).message }))
    const { forming } = await this.#snapshot.get()
    return { schema: AVAILABILITY_SCHEMA, time: Date.now(), forming, ...report }
  }

  #facts() {
    const startedAt = startTime()
    if (Math.abs(startedAt - this.#startedAt) >= CLOCK_STEP_MS) this.#startedAt = startedAt
    return {
      residentBytes: process.memoryUsage.rss(),
      loopDelayP99: this.#delay.p99Ms / 1000,
      stalls: this.#options.stalls(),
      changes: this.#changes,
      startedAt: this.#startedAt,
    }
  }
}

/** The start time of the process, according to the current wall clock. */
function startTime(): number {
  return Date.now() - process.uptime() * 1000
}

function answerJson(response: ServerResponse, data: object): void {
  response.writeHead(200, { 'content-type': 'application/json' }).end(`${JSON.stringify(data, undefined, 2)}\n`)
}

const texts = new Map<string, string>()

/** Serves the page conf/NAME.html. */
function answerPage(response: ServerResponse, name: string): void {
  const text = texts.get(name) ?? readFileSync(new URL(`../../../conf/${name}.html`, import.meta.url), 'utf8')
  texts.set(name, text)
  response.writeHead(200, {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy':
      "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'",
  })
  response.end(text)
}

/**
 * Protects against DNS rebinding: a foreign web page can make its own host name resolve to this host, but its requests
 * then carry that name. Clients that send no name are not browsers.
 */
function namesThisHost(host: string | undefined): boolean {
  if (host === undefined) return true
  const name = host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
  return isIP(name) !== 0 || name.toLowerCase() === 'localhost'
}

function hostPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}
