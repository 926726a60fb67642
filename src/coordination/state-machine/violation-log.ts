// Logs and counts the violated invariants of one service (./invariants.ts).

import { RateLimitedLog } from '../../base/log-rate-limit.js'
import type { ClusterContext } from '../../connection/core/context.js'
import { hasStrictInvariants } from '../../replication/strict-invariants.js'
import type { ViolationListener } from './invariants.js'

const LOG_INTERVAL_MAX_MS = 60_000

export class ViolationLog {
  count = 0
  readonly report: ViolationListener

  constructor(context: ClusterContext, service: string) {
    const log = new RateLimitedLog((level, _, line) => context.alert(level, line), 'error', 'MAIN', LOG_INTERVAL_MAX_MS)
    this.report = violation => {
      this.count++
      const message = `An invariant of the service '${service}' is violated: ${violation}. This is a bug: please report it.`
      const now = context.timers.now()
      if (log.ready(now)) log.write(now, message)
      // An exception would only become the result of the command that is being applied. This fails the process.
      if (hasStrictInvariants()) Promise.reject(new Error(message))
    }
  }
}
