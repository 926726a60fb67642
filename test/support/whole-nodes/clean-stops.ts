// A history in which all nodes stop and start again, while a network client may hold a lock and hear nothing of that.
// In: a seed. Out: counts. Throws an AssertionError if a lock has two holders, if a token falls, or if grants pause
// otherwise than docs/reference/coordination.md says.

import assert from 'node:assert/strict'
import { loadedReplicas } from '../../../src/coordination/service/service-replica.js'
import { hasRule } from '../../../src/replication/consensus/feature-rules.js'
import { backupOf, type FixtureBackup, restoreOn } from '../coordination/history/backups.js'
import { describe, type Host } from '../coordination/history/deployment.js'
import { type Focus, STOPS, type StopName } from '../coordination/history/setup.js'
import type { Stage, Tell } from '../coordination/history/stage.js'
import { Site, type Worker } from '../sessions/site.js'
import type { SimulatedProcess } from '../simulation/scheduler.js'

/** Well below the shortest pause. */
const AT_ONCE_MS = 2000
const GAPS_MS = [0, 10, 300, 3000]
/** Longer than any grant takes, even after several pauses. */
const WAIT_MS = 120_000
const HANG_MS = 400

/** What a client leaves behind. */
type Leftover = 'nothing' | 'session' | 'lock'
type Expected = 'at once' | 'pause' | 'either'

export class CleanStopHistory {
  readonly #site: Site
  readonly #stage: Stage
  readonly #hosts: readonly Host[]
  readonly #stops: readonly StopName[]
  #voters: readonly Host[]
  #grants = 0
  #token = 0
  /** When a client has last got the lock, and when the last node has stopped. */
  #usedAt = 0
  #stoppedAt = 0

  constructor(seed: number, tell: Tell | undefined, focus: Focus) {
    this.#site = new Site(seed, tell, focus)
    this.#stage = this.#site.stage
    this.#hosts = this.#stage.deployment.hosts
    this.#voters = this.#hosts.filter(host => this.#stage.deployment.isVoter(host))
    this.#stops = focus.stops ?? STOPS
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#stage.counts
  }

  run(): Promise<void> {
    return this.#stage.run(() => this.#script())
  }

  async #script(): Promise<void> {
    const stage = this.#stage
    stage.tell(JSON.stringify({ ...stage.setup, faults: undefined }), true)
    await this.#restart('pause')
    for (let left = 2 + stage.prng.int(3); left > 0; left--) {
      const name = stage.prng.pick(this.#stops)
      stage.fault(`stops: ${name}`, `procedure ${name}`)
      await this.#procedures[name]()
      for (const { process } of this.#site.workers) process.kill()
      // The nodes are two clusters from then on.
      if (name === 'forcedRecovery') return
    }
  }

  readonly #procedures: Readonly<Record<StopName, () => Promise<void>>> = {
    idle: async () => {
      await this.#use('nothing')
      const expected = this.#recordsStops ? 'at once' : 'pause'
      await this.#stop()
      await this.#restart(expected)
    },

    inUse: async () => {
      await this.#use(this.#stage.prng.pick(['session', 'lock'] as const))
      await this.#stop()
      await this.#restart(this.#hasExpired ? 'either' : 'pause')
    },

    crashOfOne: async () => {
      await this.#use('nothing')
      this.#crash([this.#stage.prng.pick(this.#voters)])
      await this.#stop()
      await this.#restart('pause')
    },

    // Often no disk has the grant. Each node then closes cleanly, but is alone until it does.
    crashBeforeStop: async () => {
      // Only the first session of a server waits for the disks.
      for (const _ of this.#hosts) await this.#use('nothing')
      await this.#stage.scheduler.sleep(HANG_MS)
      await this.#use('lock', () => this.#hangDisks())
      this.#crash(this.#hosts)
      for (const host of this.#stage.prng.shuffled(this.#hosts)) {
        await this.#start([host])
        await this.#stage.scheduler.sleep(HANG_MS)
        await this.#stop()
      }
      await this.#restart('pause')
    },

    stopInPause: async () => {
      await this.#use('lock')
      this.#crash(this.#hosts)
      const crashedAt = this.#stage.now
      await this.#start(this.#hosts, 0)
      await this.#ready()
      await this.#stop(0)
      await this.#restart(this.#stoppedAt < crashedAt + this.#site.maxLeaseMs ? 'pause' : 'either')
    },

    // The other voters of the copy's stop may have stayed down since, so that their records are still valid.
    oldCopy: async () => {
      const { prng } = this.#stage
      await this.#stop()
      const voters = prng.shuffled(this.#voters)
      const { disks, nodeId } = voters[0]!
      const copy = disks.get('locks')!.restarted()
      const running = prng.chance(0.5) ? this.#hosts : voters.slice(0, Math.floor(voters.length / 2) + 1)
      await this.#restart('either', running)
      await this.#use('lock')
      if (prng.chance(0.5)) this.#crash(running)
      else await this.#stop()
      this.#stage.fault('old copies', `node ${nodeId} gets back a copy of its disk`)
      disks.set('locks', copy)
      const others = this.#hosts.filter(host => host !== voters[1])
      // Maps would lose writes in the same way.
      if (running !== this.#hosts) this.#token = 0
      await this.#restart('pause', running === this.#hosts ? running : others)
      await this.#start(this.#hosts)
      await this.#ready()
    },

    removedVoter: async () => {
      const { deployment, prng, setup } = this.#stage
      if (this.#voters.length <= 3) return
      await this.#stop()
      this.#voters = prng.shuffled(this.#voters).slice(1)
      const voters = this.#voters.map(({ nodeId }) => nodeId)
      this.#stage.fault('changes of voters', `the voters become ${voters.join(' ')}`)
      for (const { nodeId } of this.#hosts)
        deployment.engines!.configure({ ...describe({ ...setup, voters }, setup.engine!), nodeId })
      await this.#restart('either')
      await this.#use('lock')
      await this.#stop()
      await this.#restart(this.#hasExpired ? 'either' : 'pause')
    },

    restore: async () => {
      const { deployment, prng } = this.#stage
      const host = prng.pick(this.#voters)
      let backup: FixtureBackup | undefined
      await deployment.runIn(host.keeper!.process, () => {
        backup = backupOf(this.#stage, host.keeper!.cluster)
      })
      await this.#use('lock')
      await this.#stop()
      for (const { disks } of this.#hosts) disks.clear()
      await restoreOn(this.#stage, host, backup!)
      await this.#restart('pause')
    },

    forcedRecovery: async () => {
      const { deployment, prng, scheduler } = this.#stage
      await this.#stop()
      const host = prng.pick(this.#voters)
      await this.#start([host])
      await scheduler.sleep(3000)
      await deployment.runIn(host.keeper!.process, () => host.keeper!.cluster.forceRecovery())
      await this.#probe(host, 'pause')
      await this.#use('lock')
      this.#crash([host])
      this.#token = 0
      await this.#restart(
        'pause',
        this.#hosts.filter(other => other !== host),
      )
    },
  }

  get #running(): readonly Host[] {
    return this.#hosts.filter(({ daemon }) => daemon !== undefined)
  }

  get #recordsStops(): boolean {
    return hasRule(loadedReplicas(this.#voters[0]!.keeper!.cluster).get('locks')!.level, 'cleanStops')
  }

  /** True if the stop took so long that the session of the last client may have ended. */
  get #hasExpired(): boolean {
    return this.#stoppedAt > this.#usedAt + this.#site.maxLeaseMs / 2
  }

  /** A client takes the lock. If it leaves something behind, it cannot reach the nodes until its lease has ended. */
  async #use(leftover: Leftover, beforeRequest = (): void => {}): Promise<void> {
    const stage = this.#stage
    let isDone = false
    const main = async ({ client, name, process }: Worker): Promise<void> => {
      beforeRequest()
      const lock = await client.lock('a', { waitMs: WAIT_MS })
      const forget = this.#granted(name, process, lock)
      this.#usedAt = stage.now
      if (leftover !== 'lock') {
        forget()
        await lock.release()
      }
      if (leftover === 'nothing') await client.close()
      else this.#site.network.cut((...ends) => ends.includes(process.host), WAIT_MS)
      isDone = true
    }
    let hasConnected = false
    // An attempt may spend its time limit on the nodes that are down.
    while (!hasConnected) {
      await this.#site.spawn(worker => {
        hasConnected = true
        main(worker).catch(stage.scheduler.fail)
      })
    }
    await stage.until(() => isDone, 'a client gets no lock')
  }

  #granted(
    who: string,
    process: SimulatedProcess,
    held: { readonly fence: number; readonly signal: AbortSignal; readonly isHeld: boolean },
  ): () => void {
    this.#stage.tell(`${who} gets the lock`, true)
    assert.ok(held.fence > this.#token, `${who} gets an old token`)
    this.#token = held.fence
    return this.#stage.exclusion!.add({ who, process, held, name: 'lock a', rank: ++this.#grants, isShared: false })
  }

  #hangDisks(): void {
    for (const host of this.#hosts) host.disksHangUntil = this.#stage.now + HANG_MS
  }

  #crash(hosts: readonly Host[]): void {
    for (const host of hosts) {
      this.#stage.fault('power cuts', `node ${host.nodeId} loses power`)
      this.#stage.deployment.cutPower(host)
      host.disksHangUntil = 0
    }
    this.#stoppedAt = this.#stage.now
  }

  /** The nodes close together, or one after another. Non-voters close first. */
  async #stop(gapMs = this.#stage.prng.pick(GAPS_MS)): Promise<void> {
    const { deployment, prng, scheduler } = this.#stage
    const stop = async (host: Host): Promise<void> => {
      await scheduler.sleep(prng.float() * gapMs)
      this.#stage.fault('clean stops', `node ${host.nodeId} stops`)
      await deployment.stop(host)
    }
    await Promise.all(this.#running.filter(host => !this.#voters.includes(host)).map(stop))
    await Promise.all(this.#running.map(stop))
    this.#stoppedAt = this.#stage.now
  }

  async #start(hosts: readonly Host[], gapMs = this.#stage.prng.pick(GAPS_MS)): Promise<void> {
    const { deployment, prng, scheduler } = this.#stage
    const start = async (host: Host): Promise<void> => {
      await scheduler.sleep(prng.float() * gapMs)
      this.#stage.fault('starts', `node ${host.nodeId} starts`)
      await deployment.start(host)
    }
    await Promise.all(hosts.filter(({ daemon }) => daemon === undefined).map(start))
  }

  #ready(): Promise<void> {
    return this.#stage.until(() => this.#running.every(({ keeper }) => keeper!.isSettled), 'the nodes do not serve')
  }

  async #restart(expected: Expected, hosts = this.#hosts): Promise<void> {
    await this.#start(hosts)
    await this.#ready()
    await this.#probe(this.#stage.prng.pick(hosts), expected)
  }

  /** A node takes the lock, and releases it. */
  async #probe({ client }: Host, expected: Expected): Promise<void> {
    const stage = this.#stage
    const askedAt = stage.now
    await stage.deployment.runIn(client!.process, async () => {
      const lock = await client!.cluster.lock('a', { waitMs: WAIT_MS })
      const forget = this.#granted(client!.name, client!.process, lock)
      const [waitedMs, sinceStopMs] = [stage.now - askedAt, stage.now - this.#stoppedAt]
      const isEarly = sinceStopMs < this.#site.maxLeaseMs
      if (isEarly) stage.count('grants without a pause')
      // The check of the holders comes first.
      await stage.scheduler.sleep(1)
      assert.ok(
        expected !== 'pause' || !isEarly,
        `grants do not pause: the first comes ${sinceStopMs} ms after the stop`,
      )
      assert.ok(expected !== 'at once' || waitedMs < AT_ONCE_MS, `grants pause for ${waitedMs} ms after a clean stop`)
      forget()
      await lock.release()
    })
  }
}
