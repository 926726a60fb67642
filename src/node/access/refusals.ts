// Counts and logs what a listener refuses. In: the client's address and a reason, never a token. Out: log lines with
// a rate limit for each address and kind, and the frame that tells the client.

import { CsError } from '../../base/cs-errors.js'
import { SenderLog } from '../../base/log-rate-limit.js'
import { callFailureOf, encodeCallMessage } from '../../connection/call-protocol/messages.js'
import type { ClusterContext } from '../../connection/core/context.js'
import { ClusterError, type ErrorCondition, withCondition } from '../../connection/core/errors.js'
import type { AccessRefusal } from '../../coordination/server/listener-reading.js'

export interface ConnectionRefusal {
  readonly kind: AccessRefusal
  readonly reason: string
  readonly condition?: ErrorCondition
}

export function refusalFrame({ kind, reason, condition }: ConnectionRefusal): Buffer {
  const code = kind === 'unconfirmed' || kind === 'limit' ? CsError.TRY_AGAIN : CsError.ACCESS
  return encodeCallMessage({
    event: 'error',
    error: callFailureOf(withCondition(new ClusterError(code, reason), condition)),
  })
}

export class RefusalLog {
  readonly counts: Record<AccessRefusal, number> = { handshake: 0, credential: 0, unconfirmed: 0, limit: 0, call: 0 }
  readonly #lines: SenderLog

  constructor(context: ClusterContext) {
    this.#lines = new SenderLog((level, _tag, line) => context.log(level, line), 'warning', 'MAIN')
  }

  add(address: string, { kind, reason }: ConnectionRefusal): void {
    this.counts[kind]++
    const now = performance.now()
    const line = this.#lines.of(now, `${kind} ${address}`)
    if (line.ready(now)) line.write(now, `Refused a client at ${address}: ${reason}.`)
  }
}
