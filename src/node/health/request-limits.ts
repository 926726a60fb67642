// Bounds the work that HTTP clients can cause. node:http stops reading only when replies pile up, so it accepts any
// number of requests whose replies are still being computed. In: requests. Out: whether to serve them, and results
// that concurrent requests share.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { ClusterError, WaitTimeoutError } from '../../connection/core/errors.js'

/** How many requests may queue behind the current one of a connection. Load generators pipeline about ten. */
export const PIPELINED_MAX = 32
/** The same for all connections together, because each queued request holds its reply in memory. */
export const PIPELINED_TOTAL_MAX = 256
/** How many requests may wait for one result. Those of closed connections count too. */
export const WAITING_REQUESTS_MAX = 1024
/** How long a request waits for the node. */
export const NODE_REPLY_MS = 5000
/** The result of llhttp's header callback that ends parsing, as for a protocol upgrade. */
const STOP_PARSING = 2

const queues = new WeakMap<Socket, Set<ServerResponse>>()
let queuedTotal = 0

/**
 * False if the request exceeds a limit; its connection is then closed. A request that is not pipelined is always
 * admitted, so that a flood cannot fail the probes of other clients. A request counts once, however often it is passed.
 */
export function admitRequest({ socket }: IncomingMessage, response: ServerResponse): boolean {
  // A response gets its socket when all earlier ones have been sent.
  if (response.socket !== null || response.writableEnded) return true
  if (socket.destroyed) return false
  const queue = queues.get(socket) ?? createQueue(socket)
  if (queue.has(response)) return true
  if (queue.size >= PIPELINED_MAX || queuedTotal >= PIPELINED_TOTAL_MAX) {
    disconnect(socket)
    return false
  }
  queue.add(response)
  queuedTotal++
  response.once('finish', () => {
    if (queue.delete(response)) queuedTotal--
  })
  return true
}

function createQueue(socket: Socket): Set<ServerResponse> {
  const queue = new Set<ServerResponse>()
  queues.set(socket, queue)
  socket.once('close', () => {
    queuedTotal -= queue.size
    queue.clear()
  })
  return queue
}

function disconnect(socket: Socket & { parser?: { onIncoming: () => number } | null }): void {
  // node:http would still parse the 64 KiB that it has read, and keep thousands of requests per connection until the
  // end of this turn of the event loop. No documented call prevents that.
  if (socket.parser) socket.parser.onIncoming = () => STOP_PARSING
  socket.destroy()
}

/** Concurrent callers of the result share one call of `work`. Those beyond WAITING_REQUESTS_MAX are rejected. */
export function singleFlight<Value>(work: () => Promise<Value>): () => Promise<Value> {
  let current: Promise<Value> | undefined
  let waiting = 0
  return async () => {
    if (waiting >= WAITING_REQUESTS_MAX)
      throw new ClusterError(
        CsError.TRY_AGAIN,
        `${WAITING_REQUESTS_MAX} requests are waiting for the node; try again later`,
      )
    waiting++
    current ??= work().finally(() => {
      current = undefined
      waiting = 0
    })
    return current
  }
}

/** Rejects with a WaitTimeoutError after NODE_REPLY_MS. */
export async function nodeReply<Value>(work: Promise<Value>): Promise<Value> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    const message = `the node did not respond within ${NODE_REPLY_MS} ms`
    timer = setTimeout(() => reject(new WaitTimeoutError(message)), NODE_REPLY_MS)
  })
  try {
    return await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
  }
}
