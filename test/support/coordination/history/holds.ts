// The locks, leaderships and jobs that clients believe they hold. In: grants, renewals and releases as the clients see
// them. Throws if a signal aborts without a documented cause, if it does not abort in time, or if the next grant comes
// before the abort while the holder's event loop runs.

import assert, { AssertionError } from 'node:assert/strict'
import { type Client, RENEWAL_MS } from './deployment.js'
import type { Holder } from './exclusion.js'
import type { Periods } from './periods.js'
import type { Stage } from './stage.js'

/** Tolerance for messages in flight. */
const SLACK_MS = 100
/** The documented wait between the end of a lease and the next grant. */
const LEASE_MARGIN_MS = 1000

export interface Grant {
  readonly client: Client
  /** Such as "lock a". */
  readonly name: string
  readonly held: Holder['held']
  /** The fencing token; absent for a job. */
  readonly fence?: number
  /** The attempt of a job. */
  readonly attempts?: number
  readonly isShared?: boolean
  readonly ttlMs: number | undefined
  readonly askedAt: number
}

export interface Hold extends Grant {
  readonly grantedAt: number
  readonly stopObserving: (() => void) | undefined
  /** The interval in which the time to live started. */
  ttlStart: { readonly earliest: number; readonly latest: number }
}

export class Holds {
  readonly #stage: Stage
  readonly #holds = new Set<Hold>()
  /** When each holder has lost its grant because its lease ended in a minority. */
  readonly #expired = new Map<Hold, number>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** The grants that the client has neither released nor lost. */
  of(client: Client): readonly Hold[] {
    return [...this.#holds].filter(hold => hold.client === client)
  }

  has(hold: Hold): boolean {
    return this.#holds.has(hold)
  }

  add(grant: Grant): Hold {
    const stage = this.#stage
    const { client, name, held, fence, attempts, isShared = false } = grant
    const holder = { who: client.name, process: client.process, name, rank: fence ?? attempts!, isShared, held }
    const stopObserving = stage.exclusion?.add(holder)
    const hold: Hold = { ...grant, stopObserving, grantedAt: stage.now, ttlStart: this.#ttlStart(grant.askedAt) }
    stage.tell(`${hold.client.name} gets ${hold.name}${hold.ttlMs === undefined ? '' : ` for ${hold.ttlMs} ms`}`)
    if (held.signal.aborted) this.#lost(hold)
    else {
      for (const other of this.#holds) this.#checkExclusion(other, hold)
      for (const [other, lostAt] of this.#expired) this.#checkMargin(other, lostAt, hold)
      this.#holds.add(hold)
      held.signal.addEventListener('abort', () => this.#holds.delete(hold) && this.#lost(hold))
    }
    return hold
  }

  renewed(hold: Hold, calledAt: number): void {
    hold.ttlStart = this.#ttlStart(calledAt)
  }

  /** To be called just before the client releases it. */
  end(hold: Hold): void {
    hold.stopObserving?.()
    if (!this.#holds.has(hold)) return
    this.checkStillValid(hold)
    if (hold.client.cutOff.last > hold.grantedAt && this.#stage.setup.removesSlowNodes)
      this.#stage.count('holds across a removal')
    this.#holds.delete(hold)
    this.#stage.tell(`${hold.client.name} releases ${hold.name}`)
  }

  /** To be called in the client's process. */
  checkStillValid(hold: Hold): void {
    const { client, name, ttlMs, ttlStart } = hold
    const { now, setup } = this.#stage
    if (!this.#holds.has(hold) || client.blocked.last > now - SLACK_MS) return
    const heldMs = now - ttlStart.latest
    assert.ok(heldMs <= (ttlMs ?? heldMs) + SLACK_MS, `${client.name} still holds ${name} after its time to live`)
    const isAlone = client.isAlone(now, (setup.removesSlowNodes ? setup.leaseMs : setup.consensusMs) + SLACK_MS)
    assert.ok(!isAlone, `${client.name} is partitioned, and believes that it holds ${name}`)
  }

  /** In a calm cluster on a fast network, a grant or a renewal reaches the client at once. */
  #ttlStart(calledAt: number): Hold['ttlStart'] {
    const { now, deployment, setup } = this.#stage
    const { loss = 0, delayMs = 0, largeState } = setup.engine ?? {}
    const isFast = loss === 0 && delayMs < 1 && largeState === undefined
    const isCalm = isFast && deployment.disturbed.last < calledAt - RENEWAL_MS
    return { earliest: isCalm ? Math.max(calledAt, now - SLACK_MS) : calledAt, latest: now }
  }

  /** Called by the signal's listener, which must not throw. */
  #lost(hold: Hold): void {
    const stage = this.#stage
    const { client, name } = hold
    const { message } = hold.held.signal.reason as Error
    stage.tell(`${client.name} loses ${name}: ${message}`)
    const { setup, now } = stage
    const hasExpired = client.inMinority.holds && client.blocked.last < now - 2 * setup.leaseMs && !client.isEnding
    if (setup.engine && setup.removesSlowNodes && hasExpired && hold.ttlMs === undefined) this.#expired.set(hold, now)
    const cause = this.#causeOfLoss(hold)
    if (cause !== undefined) stage.count(`losses by ${cause}`)
    else
      stage.scheduler.fail(new AssertionError({ message: `${client.name} loses ${name} without a cause: ${message}` }))
  }

  /** The documented causes. A blocked event loop is none of them. */
  #causeOfLoss({ client, ttlMs, ttlStart, askedAt }: Hold): string | undefined {
    const { now, setup } = this.#stage
    if (ttlMs !== undefined && now >= ttlStart.earliest + ttlMs - 1) return 'time to live'
    if (client.mayHaveLost(askedAt, setup)) return 'partition'
    // A new ring may lose its first tokens, and sends each again after about a quarter of the token timeout.
    const replyMs = SLACK_MS + (setup.engine?.loss ? setup.tokenMs / 2 : 0)
    // Beside a transfer on slow links, a renewal takes longer than a holder that has just resumed may have left.
    const isSlow = setup.engine?.largeState !== undefined && client.blocked.last >= now - RENEWAL_MS
    return (isSlow || client.unreachable.last >= now - replyMs) && this.#mayHaveExpired(client, now)
      ? 'lease'
      : undefined
  }

  /** The client could not renew its lease for most of its length before that time. */
  #mayHaveExpired({ unreachable, blocked }: Client, time: number): boolean {
    const { leaseMs } = this.#stage.setup
    const msOf = (periods: Periods): number => periods.msSince(time - leaseMs) - periods.msSince(time)
    return msOf(unreachable) + msOf(blocked) >= leaseMs - RENEWAL_MS
  }

  /** A grant that was superseded while in flight to a paused client may have expired, but only by its time to live. */
  #checkExclusion(held: Hold, granted: Hold): void {
    if (held.name !== granted.name || (held.isShared && granted.isShared) || !held.client.process.isAlive) return
    const isOvertaken = granted.fence === undefined || granted.fence < held.fence!
    const mayBeOlder = granted.fence === undefined || granted.fence > held.fence!
    if (mayBeOlder && this.#isPaused(held.client)) {
      assert.ok(this.#causeOfLoss(held), `${held.client.name} loses ${held.name} without a cause, while it is blocked`)
      this.#stage.count('grants beside a paused holder')
    } else if (!isOvertaken || granted.ttlMs === undefined || !this.#isPaused(granted.client)) {
      assert.fail(`${granted.client.name} gets ${held.name} before the signal of ${held.client.name} aborts`)
    }
  }

  /** While the former holder's node cannot report the loss, the cluster waits for longer than its lease. */
  #checkMargin(expired: Hold, lostAt: number, granted: Hold): void {
    const { client, name } = expired
    const ms = Math.floor(this.#stage.now - lostAt)
    if (ms >= LEASE_MARGIN_MS - SLACK_MS || !client.process.isAlive) this.#expired.delete(expired)
    else if (name === granted.name && !(expired.isShared && granted.isShared) && client.inMinority.lasts(ms))
      assert.fail(`${granted.client.name} gets ${name} only ${ms} ms after the end of the lease of ${client.name}`)
  }

  /** If its lease expired during a stall, a holder checks with its node before it aborts. */
  #isPaused(client: Client): boolean {
    const { now, setup } = this.#stage
    const { from, to } = client.process.stall
    if (now <= to + SLACK_MS) return true
    return now <= to + Math.min(to - from, setup.leaseMs) + SLACK_MS && this.#mayHaveExpired(client, to)
  }
}
