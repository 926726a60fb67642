// Clients that lock, lead, and list the holders. Beyond the checks of holds.ts: a resource that rejects lower fencing
// tokens has one writer at a time, the list agrees with the holders, and the locks of lost clients are freed in time.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import type { LeaderEvent, LockInfo } from '../../../../src/coordination/locks/store.js'
import { SharedResource } from '../shared-resource.js'
import type { Client } from './deployment.js'
import { type Hold, Holds } from './holds.js'
import { RequestOrder } from './request-order.js'
import type { Act, Stage, Workload } from './stage.js'

const LOCKS = ['a', 'b'] as const
const SHARED_LOCK = 'b'
const LEAD = 'lead'
/** An exit frees a lock within this time. */
const AT_ONCE_MS = 1500
/** The time allowed for freeing a lock after its lost holder's lease expires. */
const MARGIN_MS = 5000

export class LockWorkload implements Workload {
  readonly acts: readonly Act[] = [
    client => this.#lock(client),
    client => (this.#stage.prng.chance(0.5) ? this.#lock(client) : this.#elect(client)),
    client => this.#follow(client).then(() => this.#list(client)),
  ]
  readonly #stage: Stage
  readonly #holds: Holds
  readonly #order: RequestOrder | undefined
  /** The fencing tokens of exclusive grants. */
  readonly #exclusive = new Set<number>()
  /** The highest fencing token that any client has received. */
  #highest = 0
  /** The last event of each client's `followLeader`, while that runs. */
  readonly #followed = new Map<Client, LeaderEvent | undefined>()
  readonly #resources = new Map([...LOCKS, LEAD].map(name => [name, new SharedResource(name)]))

  constructor(stage: Stage) {
    this.#stage = stage
    this.#holds = new Holds(stage)
    this.#order = stage.setup.engine && new RequestOrder(stage)
  }

  async #lock(client: Client): Promise<void> {
    const stage = this.#stage
    const { prng } = stage
    const name = prng.pick(LOCKS)
    const isShared = name === SHARED_LOCK && prng.chance(0.5)
    const waitMs = prng.chance(0.3) ? prng.pick([0, 20, 3000]) : undefined
    const ttlMs = !stage.setup.engine?.isTargeted && prng.chance(0.3) ? prng.pick([20, 2000, 9000]) : undefined
    const askedAt = stage.now
    const options = { shared: isShared, ...(waitMs !== undefined && { waitMs }), ...(ttlMs && { ttlMs }) }
    const highest = this.#highest
    const locking = client.cluster.lock(name, options)
    const request = this.#order?.add(client, name, isShared, options)
    const lock = await (waitMs ? stage.call(client, 'lock', locking, waitMs) : locking).finally(request?.ended)
    request?.granted()
    this.#checkToken(lock.fence, highest)
    const hold = this.#holds.add({ client, name, held: lock, fence: lock.fence, isShared, ttlMs, askedAt })
    try {
      await this.#use(hold)
      if (prng.chance(0.2)) {
        const calledAt = stage.now
        await stage.call(client, 'renew', lock.renew())
        this.#holds.renewed(hold, calledAt)
        await this.#use(hold)
      }
    } finally {
      this.#holds.end(hold)
      await stage.call(client, 'release', lock.release())
    }
  }

  async #elect(client: Client): Promise<void> {
    const stage = this.#stage
    const askedAt = stage.now
    const highest = this.#highest
    const lead = await client.cluster.elect(LEAD, stage.prng.chance(0.3) ? { waitMs: 50 } : {})
    this.#checkToken(lead.term, highest)
    const hold = this.#holds.add({
      client,
      name: LEAD,
      held: lead,
      fence: lead.term,
      ttlMs: undefined,
      askedAt,
    })
    await this.#use(hold)
    this.#holds.end(hold)
    await stage.call(client, 'resign', lead.resign())
  }

  #checkToken(fence: number, highestAtRequest: number): void {
    assert.ok(fence >= highestAtRequest, `fence ${fence} is lower than an earlier one`)
    this.#highest = Math.max(this.#highest, fence)
  }

  /** The client does not look at its signal. */
  async #use(hold: Hold): Promise<void> {
    const stage = this.#stage
    const fence = hold.fence!
    const resource = this.#resources.get(hold.name)!
    stage.occurred('grants', hold.client.host.nodeId)
    if (!hold.isShared) this.#exclusive.add(fence)
    for (let i = stage.prng.pick(stage.setup.engine?.isTargeted ? [2, 8] : [0, 1, 2, 8]); i > 0; i--) {
      if (!(hold.isShared ? resource.read(fence, hold) : resource.write(fence, hold))) stage.count('fenced writes')
      await stage.pause()
      this.#holds.checkStillValid(hold)
    }
  }

  /** Starts to follow the leader, or checks that a client without a majority knows of none. */
  async #follow(client: Client): Promise<void> {
    const { now, setup, scheduler } = this.#stage
    if (this.#followed.has(client)) {
      const leaseMs = setup.leaseMs + AT_ONCE_MS
      const isFrozen = client.unserved.lasts(leaseMs) && client.blocked.last < now - 2 * leaseMs
      if (!isFrozen && !client.isAlone(now, setup.removesSlowNodes ? leaseMs : setup.consensusMs + AT_ONCE_MS)) return
      assert.equal(this.#followed.get(client)?.leader, undefined, `${client.name} knows a leader without a majority`)
      this.#stage.count('followers without a majority')
      return
    }
    const events = await client.cluster.followLeader(LEAD)
    this.#followed.set(client, undefined)
    const follow = async (): Promise<void> => {
      for await (const event of events) this.#followed.set(client, event)
    }
    follow()
      .catch(error => error instanceof ClusterError || scheduler.fail(error))
      .then(() => this.#followed.delete(client))
  }

  async #list(client: Client): Promise<void> {
    const calledAt = this.#stage.now
    const before = this.#holds.of(client)
    const infos = await this.#all(client)
    this.#order?.listed(infos, calledAt)
    for (const { name, holders } of infos) {
      const isAlone = name !== SHARED_LOCK || holders.some(({ fence }) => this.#exclusive.has(fence))
      assert.ok(holders.length <= 1 || !isAlone, `${holders.length} clients hold ${name}`)
      for (const { pid } of holders) this.#checkFreed(name, pid, client, calledAt)
    }
    const fences = new Set(infos.flatMap(({ holders }) => holders.map(({ fence }) => fence)))
    for (const hold of before.filter(hold => this.#holds.has(hold))) {
      assert.ok(fences.has(hold.fence!), `${client.name} believes that it holds ${hold.name}, and the list disagrees`)
    }
  }

  /** `observer` has seen this holder in a list that it asked for at `calledAt`. */
  #checkFreed(name: string, pid: number, observer: Client, calledAt: number): void {
    const { deployment, setup, now } = this.#stage
    const holder = deployment.clients.findLast(({ process }) => process.pid === pid)!
    const { exitedAt } = holder
    if (exitedAt !== undefined && deployment.disturbed.last < exitedAt - AT_ONCE_MS) {
      assert.ok(calledAt < exitedAt + AT_ONCE_MS, `${name} stays locked after the exit of ${holder.name}`)
    }
    const since = calledAt - setup.leaseMs - MARGIN_MS
    const isWatched = observer.stalled.last < since && deployment.clients.every(({ blocked }) => blocked.last < since)
    // A frozen coordination server keeps the locks of its node until it resumes.
    const isFrozen = deployment.clients.some(
      ({ host, serverBlocked }) => host === holder.host && serverBlocked.last >= since,
    )
    const isLost = !setup.changesVoters && !isFrozen && holder.cutOff.lasts(now - since)
    assert.ok(!isWatched || !isLost, `${name} stays locked after the lease of ${holder.name}`)
  }

  async #all(client: Client): Promise<readonly LockInfo[]> {
    const service = locksOf(client.cluster).service
    const lists = Promise.all([service.list(LockKind.LOCK), service.list(LockKind.ELECTION)])
    return (await this.#stage.call(client, 'locks', lists)).flat()
  }

  async finish(client: Client): Promise<void> {
    assert.deepEqual(await this.#all(client), [], 'something stays locked')
    for (const name of LOCKS) {
      const lock = await client.cluster.lock(name)
      assert.ok(this.#resources.get(name)!.write(lock.fence, lock), `fence ${lock.fence} is lower than an earlier one`)
      await lock.release()
    }
  }
}
