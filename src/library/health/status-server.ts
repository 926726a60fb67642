// The status server of `system.status_listen`, in the daemon or in an embedded node: the routes of the health handler,
// a status page, a page of applications that fail over, and the same data as JSON. In: the node's monitor and health,
// reports of the availability manager. Out: responses. Runs on the main thread.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import type { LogSink } from '../../base/log-types.js'
import { connectionBound } from '../../base/sys/unix-socket.js'
import type { Configuration } from '../../engine/config/types.js'
import { membershipEvidence, membershipSentence } from '../../runtime/observe/explain-membership.js'
import { Fresh } from '../../runtime/observe/fresh.js'
import type { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import type { NodeSnapshot } from '../../runtime/observe/snapshot.js'
import type { Health } from './api.js'
import { EVENTS_HEADERS, EventFollowers } from './event-followers.js'
import { HEALTH_PATHS, splitTarget } from './routes.js'

/** Maximum number of connections, /events included; fewer where the process may open few files. */
export const STATUS_CONNECTIONS_MAX = 256
/**
 * A connection without a complete request is closed after this time, so that idle clients cannot use up all
 * connections.
 */
export const REQUEST_TIMEOUT_MS = 5000
/** Refused connections are logged again only after this much time without any refusal. */
const REFUSALS_APART_MS = 60_000
const STATUS_SCHEMA = 'corosync-status/1'
const AVAILABILITY_SCHEMA = 'corosync-availability/1'

export interface StatusServerOptions {
  readonly listen: NonNullable<Configuration['statusListen']>
  readonly log: LogSink
  /** Without it, only the routes of the health handler have data. */
  readonly monitor: NodeMonitor | undefined
  readonly health: Health
  /** Fetches the availability manager's report, and rejects if there is none. Undefined if the manager is disabled. */
  readonly availability?: (() => Promise<object>) | undefined
}

export class StatusServer {
  readonly #options: StatusServerOptions
  readonly #server: Server
  readonly #followers = new EventFollowers(() => this.#status())
  readonly #report: Fresh<object>
  readonly #reportFollowers = new EventFollowers(() => this.#availability())
  #refusedAt = Number.NEGATIVE_INFINITY

  constructor(options: StatusServerOptions) {
    this.#options = options
    if (options.monitor !== undefined) options.monitor.onChange = () => this.#followers.tell()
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
    this.#server.maxConnections = connectionsMax()
    this.#server.on('drop', () => this.#refused())
    this.#server.on('error', error =>
      options.log(
        'error',
        'MAIN',
        `Cannot serve the status page on ${options.listen.address}:${options.listen.port}: ${error.message}`,
      ),
    )
  }

  /** Never rejects. If the port is in use, this is logged and the node continues without the status server. */
  async listen(): Promise<void> {
    const { listen, log } = this.#options
    this.#server.listen(listen.port, listen.address).unref()
    const logUrl = (): void =>
      log('notice', 'MAIN', `Serving the status page and metrics on http://${hostPort(listen.address, listen.port)}/`)
    await once(this.#server, 'listening').then(logUrl, () => {})
  }

  close(): void {
    this.#followers.close()
    this.#reportFollowers.close()
    this.#server.close()
    this.#server.closeAllConnections()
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
    const [pathname] = splitTarget(request)
    // The availability pages exist only if the availability manager is enabled.
    const isKnown = !pathname.startsWith('/availability') || this.#options.availability !== undefined
    switch (isKnown ? pathname : undefined) {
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
        this.#options.health.handler(request, response, () =>
          response.writeHead(404, { 'content-type': 'text/plain' }).end(this.#notFound),
        )
    }
  }

  get #notFound(): string {
    const pages = ['/', ...HEALTH_PATHS, '/status.json', '/events']
    if (this.#options.availability !== undefined) pages.splice(1, 0, '/availability', '/availability.json')
    return `Not found. Available pages: ${pages.slice(0, -1).join(', ')} and ${pages.at(-1)}.\n`
  }

  async #snapshot(): Promise<NodeSnapshot> {
    const { monitor } = this.#options
    if (monitor === undefined) throw new Error(`This engine has no status page. Use ${HEALTH_PATHS.join(', ')}.`)
    return monitor.snapshot()
  }

  async #status(): Promise<object> {
    const changes = (this.#options.monitor?.records ?? []).map(record => ({
      time: record.time,
      summary: membershipSentence(record),
      evidence: membershipEvidence(record),
    }))
    const availability = this.#options.availability !== undefined
    return { schema: STATUS_SCHEMA, ...(await this.#snapshot()), changes, availability }
  }

  /**
   * In the result, `problem` says why the report is missing. `forming` is included because the manager learns of a
   * partition only after a new ring has formed.
   */
  async #availability(): Promise<object> {
    const report = await this.#report.get().catch(error => ({ problem: (error as Error).message }))
    const { forming } = await this.#snapshot()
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
  response.writeHead(200, { 'content-type': 'application/json' }).end(`${JSON.stringify(data, undefined, 2)}\n`)
}

const texts = new Map<string, string>()

/** Serves the page conf/NAME.html. */
function answerPage(response: ServerResponse, name: string): void {
  const text = texts.get(name) ?? readFileSync(new URL(`../../../../conf/${name}.html`, import.meta.url), 'utf8')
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
