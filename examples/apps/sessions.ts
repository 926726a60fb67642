// Sessions with a rate limiter. Every node can serve every request, and the limit counts for the whole cluster.

import { randomUUID } from 'node:crypto'
import type { Cluster } from 'corosync-ts'

export function openSessions(cluster: Cluster, { idleMs = 900_000, requestsPerMinute = 100 } = {}) {
  const users = cluster.map<string>('sessions')
  const requests = cluster.map<number>('requests')
  return {
    async login(user: string): Promise<string> {
      const token = randomUUID()
      await users.set(token, user, { ttlMs: idleMs })
      return token
    },
    /** Returns an HTTP status. Each request extends the session; `update` never revives an expired one. */
    async authorize(token: string): Promise<200 | 401 | 429> {
      const user = await users.update(token, current => current, { ttlMs: idleMs })
      if (user === undefined) return 401
      // The first request starts the minute.
      return (await requests.increment(user, 1, { ttlMs: 60_000 })) <= requestsPerMinute ? 200 : 429
    },
    logout: (token: string): Promise<boolean> => users.delete(token),
  }
}
