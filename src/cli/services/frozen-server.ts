// Keeps a tool from waiting forever for a frozen server. In: a connection, and a pending reply. Out: pings.

import type { CallClient } from '../../connection/call-protocol/client.js'
import { ConnectionLostError } from '../../connection/core/errors.js'

const PING_MS = 1000
/** A server that replies to no ping for this long is frozen. The library's default is the same. */
export const SILENT_SECONDS_MAX = 12

/** Closes the connection if the server stops replying before `reply` settles. */
export function unlessFrozen<Result>(client: CallClient, reply: Promise<Result>, name = client.name): Promise<Result> {
  let unanswered = 0
  let { transfers } = client
  const reset = (): void => {
    unanswered = 0
    transfers = client.transfers
  }
  const timer = setInterval(() => {
    if (client.transfers !== transfers) reset()
    if (++unanswered < SILENT_SECONDS_MAX) client.call('ping').then(reset, reset)
    else client.close(new ConnectionLostError(`${name} has not replied for ${SILENT_SECONDS_MAX} s`))
  }, PING_MS)
  return reply.finally(() => clearInterval(timer))
}
