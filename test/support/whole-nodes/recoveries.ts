// A history in which a majority is lost, an administrator forces a recovery, and the lost hosts return as a second
// cluster, all under running network clients. In: a seed. Out: counts. Throws an AssertionError if a client that has
// seen a recovery uses another side of it, or if a client does not follow the recovery.

import assert from 'node:assert/strict'
import type { Host } from '../coordination/history/deployment.js'
import type { Focus } from '../coordination/history/setup.js'
import type { Tell } from '../coordination/history/stage.js'
import { Site, type Worker } from '../sessions/site.js'

/** Longer than the attempts at silent servers, and than the wait of a client for its own history. */
const FOLLOW_MS = 60_000

type Side = 'original' | 'recovered' | 'recovered separately'

interface Witness {
  side: Side
  acknowledgedAt: number
}

export class RecoveryHistory {
  readonly #site: Site
  /** By server name. It changes when a recovery is forced there, which is while that node has no majority. */
  readonly #sides = new Map<string | undefined, Side>()
  readonly #witnesses = new Map<Worker, Witness>()
  /** The keys that were written by clients that had seen the first recovery. */
  readonly #keys: string[] = []
  #lastKey = 0
  #isOver = false

  constructor(seed: number, tell: Tell | undefined, focus: Focus) {
    this.#site = new Site(seed, tell, { ...focus, hasRecoveries: true })
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#site.stage.counts
  }

  run(): Promise<void> {
    return this.#site.stage.run(() => this.#script())
  }

  async #script(): Promise<void> {
    const { stage } = this.#site
    const { deployment, prng, setup } = stage
    stage.tell(JSON.stringify({ ...setup, faults: undefined }), true)
    await this.#boot(deployment.hosts)
    await stage.until(() => deployment.hosts.every(({ keeper }) => keeper!.isReady), 'the nodes do not become ready')
    for (let left = 3; left > 0; left--) await this.#site.spawn(worker => this.#work(worker))
    await this.#served('the original cluster')
    const hosts = prng.shuffled(deployment.hosts)
    const survivors = hosts.slice(0, 1 + prng.int(Math.floor((hosts.length - 1) / 2)))
    const lost = hosts.slice(survivors.length)
    this.#powerOff(lost)
    deployment.ring.partition([survivors.map(({ nodeId }) => nodeId)])
    await this.#recover(survivors, 'recovered')
    if (prng.chance(0.7)) await this.#served('the recovered cluster')
    for (let left = 1 + prng.int(2); left > 0; left--) await this.#returnOf(lost, survivors)
    await this.#served('the recovered cluster')
    this.#isOver = true
    await this.#verify(survivors[0]!)
  }

  /** The lost hosts run beside the recovered cluster, which fails meanwhile. */
  async #returnOf(lost: readonly Host[], survivors: readonly Host[]): Promise<void> {
    const { stage, network } = this.#site
    const { prng, scheduler } = stage
    const isSeparate = [...this.#sides.values()].includes('recovered separately')
    const recoversAgain = !isSeparate && prng.chance(0.3)
    const returning = isSeparate || recoversAgain ? lost.slice(0, 1) : lost
    const ms = prng.pick([2000, 20_000, 50_000])
    stage.fault('returns of lost hosts', `${namesOf(returning)} return`)
    await this.#boot(returning)
    if (recoversAgain) await this.#recover(returning, 'recovered separately')
    await scheduler.sleep(prng.int(8000))
    if (prng.chance(0.5)) {
      stage.fault('TCP cuts', `TCP cuts at ${namesOf(survivors)} for ${ms} ms`)
      await network.cut((...ends) => survivors.some(host => ends.includes(host)), ms)
    } else {
      this.#powerOff(survivors)
      await scheduler.sleep(ms)
      await this.#boot(survivors)
    }
    await scheduler.sleep(prng.int(8000))
    this.#powerOff(returning)
  }

  async #boot(hosts: readonly Host[]): Promise<void> {
    for (const host of hosts) await this.#site.stage.deployment.start(host)
  }

  #powerOff(hosts: readonly Host[]): void {
    const { stage, network } = this.#site
    stage.fault('power cuts', `${namesOf(hosts)} lose power`)
    for (const host of hosts) {
      const { process } = host.keeper!
      // Otherwise a ring number could repeat.
      host.ringSequence += 1 << 20
      stage.deployment.cutPower(host)
      if (stage.prng.chance(0.5)) network.exit(process)
    }
  }

  async #recover(hosts: readonly Host[], side: Side): Promise<void> {
    const { stage } = this.#site
    const { deployment, prng, scheduler } = stage
    await stage.until(() => hosts.every(({ daemon }) => daemon!.ringMembers.length === hosts.length), 'no ring forms')
    await scheduler.sleep(1000 + prng.int(prng.pick([100, 20_000])))
    stage.fault('forced recoveries', `a recovery is forced on ${namesOf(hosts)}`)
    for (const { nodeId } of hosts) this.#sides.set(`node${nodeId}`, side)
    const { process, cluster } = prng.pick(hosts).keeper!
    await deployment.runIn(process, () => cluster.forceRecovery())
  }

  async #work(worker: Worker): Promise<void> {
    const { stage } = this.#site
    const witness: Witness = { side: 'original', acknowledgedAt: -1 }
    this.#witnesses.set(worker, witness)
    worker.client.on('serverRefused', () => stage.count('refused servers'))
    while (!this.#isOver) {
      await stage.scheduler.sleep(stage.prng.int(stage.prng.pick([200, 2000, 12_000])))
      await this.#write(worker, witness).catch(error => this.#site.failed(worker, error))
    }
  }

  async #write({ name, client, learnsServers }: Worker, witness: Witness): Promise<void> {
    const { stage } = this.#site
    const service = stage.prng.pick(stage.setup.services)
    const key = `${++this.#lastKey}`
    if (service === 'maps') await client.map('writes').set(key, true)
    else if (service === 'queues') await client.queue('writes').put(key)
    else await client.locks()
    // The connection has closed since the reply.
    if (client.server === undefined) return
    const side = this.#sides.get(client.server) ?? 'original'
    // A client that knows no voters cannot choose between two recoveries.
    const isStaying = witness.side === 'original' || witness.side === side || (!learnsServers && side !== 'original')
    this.#site.check(isStaying, `${name} has seen the ${witness.side} cluster, and goes back to the ${side} one`)
    if (side !== witness.side) stage.report('followed recoveries', `${name} follows to ${client.server}`)
    if (side === 'recovered' && service === 'maps') this.#keys.push(key)
    Object.assign(witness, { side, acknowledgedAt: stage.now })
  }

  /** A client that has followed the separate recovery stays with that. */
  async #served(cluster: string): Promise<void> {
    const { stage } = this.#site
    const since = stage.now
    const isServed = ({ side, acknowledgedAt }: Witness): boolean =>
      acknowledgedAt > since || side === 'recovered separately'
    await stage.until(() => [...this.#witnesses.values()].every(isServed), `a client does not use ${cluster}`)
    assert.ok(stage.now - since < FOLLOW_MS, `a client needs ${stage.now - since} ms to use ${cluster}`)
  }

  #verify({ keeper }: Host): Promise<void> {
    return this.#site.stage.deployment.runIn(keeper!.process, async () => {
      for (const key of [...this.#keys])
        assert.ok(await keeper!.cluster.map('writes').get(key), `the acknowledged write ${key} is lost`)
    })
  }
}

function namesOf(hosts: readonly Host[]): string {
  return `nodes ${hosts.map(({ nodeId }) => nodeId).join(', ')}`
}
