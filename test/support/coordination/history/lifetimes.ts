// Checks entries with a time to live, and ephemeral entries. The former must expire on time, despite restarts and wall
// clock changes. The latter must exist while their client runs and is in the majority.

import assert from 'node:assert/strict'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

const EXPIRING = 'expiring'
const PRESENT = 'present'
/** The replicas agree on the time by messages, which take time. */
const SLACK_MS = 500

interface Expiring {
  readonly key: string
  /** It expires in this interval. */
  readonly earliest: number
  latest: number
}

export class Lifetimes {
  readonly #stage: Stage
  readonly #expiring = new Set<Expiring>()
  /** When each client has last called for its ephemeral entry, if that was acknowledged. */
  readonly #announcedAt = new Map<Client, number>()
  #keys = 0
  /** On a saturated link, the slowest write. A replica accepts its last clock reading even if it is that late. */
  #lagMs = 0
  #inexactAt = Number.NEGATIVE_INFINITY

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** With one wrong clock, the downtime may be too short. With several, it may be anything. */
  stoppedWithWrongClocks(): void {
    for (const expiring of this.#expiring) expiring.latest = Number.POSITIVE_INFINITY
    if (this.#stage.setup.wrongClockNode === undefined) this.#stage.isTimeExact = false
    this.#inexactAt = this.#stage.now
  }

  async add(client: Client): Promise<void> {
    const stage = this.#stage
    const map = client.cluster.map<number>(EXPIRING)
    const key = `${++this.#keys}`
    const ttlMs = stage.prng.pick([1000, 8000, 40_000])
    const calledAt = stage.now
    await (stage.prng.chance(0.5) ? map.set(key, 1, { ttlMs }) : map.increment(key, 1, { ttlMs }))
    stage.tell(`${client.name} has set ${key} for ${ttlMs} ms, after ${stage.now - calledAt} ms`)
    if (stage.setup.engine?.largeState !== undefined) this.#lagMs = Math.max(this.#lagMs, stage.now - calledAt)
    if (calledAt <= client.host.suspendedUntil) return
    const latest = calledAt <= this.#inexactAt ? Number.POSITIVE_INFINITY : stage.now + ttlMs
    this.#expiring.add({ key, earliest: calledAt + ttlMs, latest })
  }

  /** Sometimes updates the entry first, which keeps its expiry. */
  async checkOne(client: Client): Promise<void> {
    const { prng } = this.#stage
    if (this.#expiring.size === 0) return
    const expiring = prng.pick([...this.#expiring])
    if (prng.chance(0.3)) await client.cluster.map<number>(EXPIRING).update(expiring.key, n => n && n + 1)
    await this.#check(client, expiring)
  }

  async #check(client: Client, expiring: Expiring): Promise<void> {
    const stage = this.#stage
    const { key, earliest, latest } = expiring
    const calledAt = stage.now
    const entry = await stage.call(client, 'getEntry', client.cluster.map<number>(EXPIRING).getEntry(key))
    if (!this.#expiring.has(expiring) || !stage.isTimeExact) return
    stage.count(entry === undefined ? 'expired entries' : 'remaining times')
    const leftMs = entry === undefined ? 0 : (entry.ttlMs ?? Number.POSITIVE_INFINITY)
    const [earlyMs, lateMs] = [earliest - (stage.now + leftMs), calledAt + leftMs - latest]
    const slackMs = Math.max(SLACK_MS, this.#lagMs)
    assert.ok(earlyMs <= slackMs, `for ${client.name}, entry ${key} expires ${earlyMs} ms early`)
    if (entry === undefined) this.#expiring.delete(expiring)
    else assert.ok(lateMs <= SLACK_MS, `for ${client.name}, entry ${key} expires ${lateMs} ms late`)
  }

  async announce(client: Client): Promise<void> {
    const map = client.cluster.map<number>(PRESENT)
    const { number } = client
    const calledAt = this.#stage.now
    const announcedAt = this.#announcedAt.get(client)
    if (announcedAt !== undefined) {
      if (await map.has(`${number}`)) return
      const { setup } = this.#stage
      // The timeouts count from the last token, which an idle ring holds for up to a fifth of the token timeout.
      const leaseMs = setup.leaseMs - (setup.isRemovalAuto ? setup.tokenMs / 5 : 0)
      assert.ok(
        client.mayHaveLost(announcedAt, { ...setup, leaseMs }),
        `${client.name} loses its ephemeral entry without a cause`,
      )
      this.#announcedAt.delete(client)
    }
    await map.set(`${number}`, number, { ephemeral: true })
    this.#announcedAt.set(client, calledAt)
  }

  async finish(client: Client): Promise<void> {
    await Promise.all([...this.#expiring].map(expiring => this.#check(client, expiring)))
    const running = this.#stage.deployment.hosts.map(host => host.client!.number)
    for (const number of (await client.cluster.map<number>(PRESENT).entries()).values()) {
      assert.ok(running.includes(number), `the entry of client ${number} has outlived it`)
    }
  }
}
