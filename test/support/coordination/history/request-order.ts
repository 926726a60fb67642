// Locks are granted in request order. In: the requests of clients, and lists of the waiters. Throws if a request is
// granted before one that a list had shown as waiting when it was made.

import assert from 'node:assert/strict'
import type { LockOptions } from '../../../../src/coordination/locks/api.js'
import type { LockInfo } from '../../../../src/coordination/locks/store.js'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

interface Request {
  readonly client: Client
  readonly name: string
  readonly isShared: boolean
  /** False if it may give up its place by a timeout, or lose its grant to a time to live before it learns of it. */
  readonly isPatient: boolean
  readonly askedAt: number
  isListed: boolean
}

export class RequestOrder {
  readonly #stage: Stage
  readonly #pending = new Set<Request>()
  /** When a request of each client has last ended. A list may still show it. */
  readonly #endedAt = new Map<Client, number>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  add(client: Client, name: string, isShared: boolean, options: LockOptions): { ended(): void; granted(): void } {
    const earlier = [...this.#pending].filter(other => other.name === name && other.isListed && other.isPatient)
    const isPatient = options.waitMs === undefined && options.ttlMs === undefined
    const request: Request = { client, name, isShared, isPatient, askedAt: this.#stage.now, isListed: false }
    this.#pending.add(request)
    return {
      ended: () => {
        this.#pending.delete(request)
        this.#endedAt.set(client, this.#stage.now)
      },
      granted: () => {
        for (const other of earlier) if (!(isShared && other.isShared)) this.#checkServed(other, request)
      },
    }
  }

  listed(infos: readonly LockInfo[], calledAt: number): void {
    for (const { name, waiting } of infos) {
      for (const request of this.#pending) {
        const { client, askedAt } = request
        if (request.name !== name || askedAt >= calledAt) continue
        const own = [...this.#pending].filter(other => other.client === client && other.name === name)
        const isCertain = (this.#endedAt.get(client) ?? 0) < askedAt && client.cutOff.last < askedAt
        request.isListed ||= isCertain && waiting.filter(({ pid }) => pid === client.process.pid).length === own.length
      }
    }
  }

  /** A waiter keeps its place while its node has a majority. */
  #checkServed(earlier: Request, later: Request): void {
    const { client, name, askedAt } = earlier
    if (!client.process.isAlive || Math.max(client.cutOff.last, client.unreachable.last) >= askedAt) return
    assert.ok(!this.#pending.has(earlier), `${later.client.name} gets ${name} before ${client.name}, which asked first`)
    this.#stage.count('grants in request order')
  }
}
