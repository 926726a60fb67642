// The HTTP routes of `health.handler`, for an application's server and for the status server. In: a request. Out: a
// response, or a call of `next` for a path that belongs to the caller. It never throws, and checks no credentials.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { METRICS_TYPES, type MetricsFormat } from '../../runtime/observe/metrics.js'
import type { Health, HealthCheck, HealthHandler } from './api.js'
import { checkExplain, EXPLAIN_TOPICS, type ExplainOptions, type ExplainTopic } from './explain/options.js'
import { admitRequest, singleFlight } from './request-limits.js'

export const HEALTH_PATHS: readonly string[] = ['/livez', '/readyz', '/metrics', '/explain']

const TOPIC_PATHS = new Map(EXPLAIN_TOPICS.map(topic => [`/explain/${topic}`, topic]))
const EXPLAIN_PARAMETERS = ['count', 'nodeId', 'watchdogSeconds', 'without']
const TEXT = 'text/plain; charset=utf-8'

export interface HttpReply {
  readonly status: number
  readonly body: string
  readonly headers?: Readonly<Record<string, string>>
}

/** The results that concurrent requests share. */
interface SharedReadings extends Record<MetricsFormat, () => Promise<string>> {
  readonly readiness: () => Promise<HealthCheck>
}

export function createHealthHandler(health: Health): HealthHandler {
  const shared: SharedReadings = {
    readiness: singleFlight(() => health.readiness()),
    text: singleFlight(() => health.metrics({ format: 'text' })),
    openmetrics: singleFlight(() => health.metrics({ format: 'openmetrics' })),
  }
  return (request, response, next) => {
    const [path, query] = splitTarget(request)
    const isKnown = HEALTH_PATHS.includes(path) || TOPIC_PATHS.has(path)
    if (!isKnown && typeof next === 'function') return void next()
    if (!admitRequest(request, response)) return
    if (!isKnown) {
      const paths = [...HEALTH_PATHS, ...TOPIC_PATHS.keys()].join(', ')
      return sendReply(response, { status: 404, body: `Not found. Available paths: ${paths}.\n` })
    }
    replyTo(health, shared, request, path, query)
      .catch(failureReply)
      .then(reply => sendReply(response, reply))
  }
}

/** The path and the query of a request. `new URL` would throw for some targets that node:http accepts. */
export function splitTarget({ url = '/' }: IncomingMessage): [path: string, query: string] {
  // A client may send the absolute form, which includes the scheme and the host.
  const [, path, query = ''] = /^(?:https?:\/\/[^/?]*)?([^?]*)\??(.*)$/i.exec(url) ?? []
  return [path || '/', query]
}

export function sendReply(response: ServerResponse, { status, body, headers }: HttpReply): void {
  // The application may have answered meanwhile, for example after its own timeout.
  if (response.headersSent) return
  const fixed = { 'content-type': TEXT, 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }
  response.writeHead(status, { ...fixed, ...headers }).end(body)
}

export function checkReply({ isOk, reasons }: HealthCheck): HttpReply {
  return isOk ? { status: 200, body: 'ok\n' } : { status: 503, body: `${reasons.join('\n')}\n` }
}

async function replyTo(
  health: Health,
  shared: SharedReadings,
  { method, headers }: IncomingMessage,
  path: string,
  query: string,
): Promise<HttpReply> {
  if (method !== 'GET' && method !== 'HEAD') return { status: 405, body: '', headers: { allow: 'GET, HEAD' } }
  switch (path) {
    case '/livez':
      return checkReply(health.liveness())
    case '/readyz':
      return checkReply(await shared.readiness())
    case '/metrics': {
      const format = headers.accept?.includes('application/openmetrics-text') ? 'openmetrics' : 'text'
      return { status: 200, body: await shared[format](), headers: { 'content-type': METRICS_TYPES[format] } }
    }
    default: {
      const topic = TOPIC_PATHS.get(path)
      const options = explainOptions(topic, query)
      if (typeof options === 'string') return { status: 400, body: `${options}\n` }
      const { text, json } = await health.explain(topic, options)
      if (!headers.accept?.includes('application/json')) return { status: 200, body: `${text}\n` }
      const body = `${JSON.stringify(json, undefined, 2)}\n`
      return { status: 200, body, headers: { 'content-type': 'application/json' } }
    }
  }
}

/** The options in a query, or why they are invalid. */
function explainOptions(topic: ExplainTopic | undefined, query: string): ExplainOptions | string {
  const options: Record<string, string | number> = {}
  for (const [name, value] of new URLSearchParams(query)) {
    if (!EXPLAIN_PARAMETERS.includes(name)) {
      return `unknown parameter ${JSON.stringify(name)}; the parameters are ${EXPLAIN_PARAMETERS.join(', ')}`
    }
    options[name] = /^\d+$/.test(value) ? Number(value) : value
  }
  try {
    checkExplain(topic, options, { isStrict: true })
    return options
  } catch (error) {
    return (error as Error).message
  }
}

function failureReply(error: Error): HttpReply {
  const isInvalid = error instanceof ClusterError && error.number === CsError.INVALID_PARAM
  return { status: isInvalid ? 400 : 503, body: `${error.message}\n` }
}
