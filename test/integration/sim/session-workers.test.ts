// Workers with sessions that exit, are redeployed or block their event loop, in virtual time.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import type { ClusterClient, Job, JobQueue } from '../../../src/client.js'
import { queuesOf } from '../../../src/coordination/queues/replica.js'
import type { Host } from '../../support/coordination/history/deployment.js'
import { Site, type Worker } from '../../support/sessions/site.js'
import type { SimulatedProcess } from '../../support/simulation/scheduler.js'

const LEASE_MS = 20_000
const MAX_BLOCKED_MS = 60_000

class Scene {
  readonly site = new Site(1, undefined, {
    nodes: [1, 2, 3],
    isDurable: false,
    isTolerable: true,
    services: ['queues'],
  })
  readonly deployment = this.site.stage.deployment
  readonly scheduler = this.site.stage.scheduler
  worker!: Worker
  /** The worker's first server, and another one. */
  server!: Host
  other!: Host

  async #in<Result>(process: SimulatedProcess, act: () => Result): Promise<Awaited<Result>> {
    let result: Awaited<Result> | undefined
    await this.deployment.runIn(process, async () => {
      result = await act()
    })
    return result!
  }

  inWorker<Result>(act: (queue: JobQueue<unknown>, client: ClusterClient) => Result) {
    const { process, client } = this.worker
    return this.#in(process, () => act(client.queue('q'), client))
  }

  onNode<Result>(act: (queue: JobQueue<unknown>) => Result, { keeper } = this.other) {
    return this.#in(keeper!.process, () => act(keeper!.cluster.queue('q')))
  }

  put(host = this.other): Promise<number> {
    return this.onNode(queue => queue.put('job', { maxAttempts: 1 }), host)
  }

  async stateOf(id: number): Promise<string> {
    const job = await this.onNode(queue => queue.get(id))
    return job ? `${job.state} after ${job.attempts}` : 'done'
  }

  async work(handler: (job: Job<unknown>) => unknown = job => once(job.signal, 'abort')) {
    const worker = await this.inWorker(queue => queue.work(handler))
    await this.scheduler.sleep(2000)
    return worker
  }

  /** Takes a job, and blocks the worker's main thread. */
  async block(): Promise<Job<unknown>> {
    await this.put()
    const job = await this.inWorker(queue => queue.take())
    this.scheduler.block(this.worker.process)
    return job
  }

  /** Asks as synchronous code of the worker would. */
  isHeld(job: Job<unknown>): boolean {
    this.scheduler.current = this.worker.process
    const { isHeld } = job
    this.scheduler.current = undefined
    return isHeld
  }

  finish(job: Job<unknown>): Promise<string> {
    this.scheduler.unblock(this.worker.process, true)
    return this.inWorker(() => job.done().then(() => 'done', String))
  }
}

function play(script: (scene: Scene) => Promise<void>, maxBlockedMs?: number): Promise<void> {
  const scene = new Scene()
  const { site, deployment } = scene
  return site.stage.run(async () => {
    for (const host of deployment.hosts) await deployment.start(host)
    await scene.onNode(queue => queue.counts(), deployment.hosts[0])
    await site.spawn(() => {}, maxBlockedMs)
    scene.worker = site.workers[0]!
    const { server } = scene.worker.client.removeAllListeners('sessionExpired')
    scene.server = deployment.hosts.find(({ nodeId }) => server === `node${nodeId}`)!
    scene.other = deployment.hosts.find(host => host !== scene.server)!
    await script(scene)
  })
}

describe("a queue worker's session that has lost its connection", () => {
  for (const isServerKilled of [false, true]) {
    it(`gets no job after ${isServerKilled ? 'its server has died with it' : 'its worker has exited'}`, () =>
      play(async scene => {
        await scene.work()
        if (isServerKilled) scene.deployment.killKeeper(scene.server)
        scene.site.network.exit(scene.worker.process)
        await scene.scheduler.sleep(LEASE_MS / 2)
        assert.equal(await scene.stateOf(await scene.put()), 'pending after 0')
      }))
  }

  it('does not use up a delivery attempt of a job that is assigned before the disconnect is detected', () =>
    play(async scene => {
      await scene.work()
      const { process } = scene.server.keeper!
      scene.scheduler.block(process)
      scene.site.network.exit(scene.worker.process)
      await scene.scheduler.sleep(50)
      const id = await scene.put()
      assert.equal(await scene.stateOf(id), 'taken after 1')
      scene.scheduler.unblock(process, false)
      await scene.scheduler.sleep(1000)
      assert.equal(await scene.stateOf(id), 'pending after 0')
    }))

  for (const delayMs of [0, 1, 2, 4, 8]) {
    it(`runs each job once and in order if its server dies ${delayMs} ms after a handler has returned`, () =>
      play(async scene => {
        const ids = [await scene.put(), await scene.put(), await scene.put()]
        const started: number[] = []
        await scene.inWorker(queue => queue.work(job => started.push(job.id)))
        while (started.length === 0) await scene.scheduler.sleep(1)
        await scene.scheduler.sleep(delayMs)
        scene.deployment.killKeeper(scene.server)
        await scene.scheduler.sleep(LEASE_MS)
        assert.deepEqual(started, ids)
        for (const id of ids) assert.equal(await scene.stateOf(id), 'done')
      }))
  }

  it('keeps an already delivered job until the lease expires, which uses up one delivery attempt', () =>
    play(async scene => {
      const id = await scene.put()
      await scene.work()
      scene.site.network.exit(scene.worker.process)
      await scene.scheduler.sleep(1000)
      assert.equal(await scene.stateOf(id), 'taken after 1')
      await scene.scheduler.sleep(2 * LEASE_MS)
      assert.equal(await scene.stateOf(id), 'dead after 1')
    }))

  it('keeps the attempt of a delivered job if its next connection closes before the session has moved there', () =>
    play(async scene => {
      const { deployment, scheduler, site } = scene
      const id = await scene.put()
      await scene.work()
      deployment.ring.setFrozen(scene.other.daemon!, true)
      site.network.reset(() => true)
      await scheduler.sleep(500)
      site.network.exit(scene.worker.process)
      await scheduler.sleep(100)
      deployment.ring.setFrozen(scene.other.daemon!, false)
      await scheduler.sleep(1000)
      assert.equal(await scene.stateOf(id), 'taken after 1')
    }))

  it('gets jobs after it resumes, which it keeps even if its old server reports the disconnect late', () =>
    play(async scene => {
      await scene.work()
      scene.site.network.reset(() => true)
      await scene.scheduler.sleep(2000)
      const id = await scene.put()
      await scene.onNode(() => {
        const { clients, machine, sessions } = queuesOf(scene.other.keeper!.cluster).replica
        const [{ owner, number } = assert.fail()] = machine.held()
        return clients.replica!.submitForSessions({
          kind: 'disconnect',
          id: sessions!.of(owner)!.id,
          epoch: 0,
          unsent: [number],
        })
      })
      assert.equal(await scene.stateOf(id), 'taken after 1')
      assert.equal(queuesOf(scene.other.keeper!.cluster).replica.machine.held().next().value.job.grants, 1)
    }))
})

it('a stopping queue worker hands its job back through another server if its own server dies', () =>
  play(async scene => {
    const id = await scene.put()
    const worker = await scene.work()
    scene.scheduler.block(scene.server.keeper!.process)
    const stopping = scene.inWorker((_, client) =>
      worker.stop({ waitMs: 0, postpone: true }).then(() => client.close()),
    )
    await scene.scheduler.sleep(100)
    scene.deployment.killKeeper(scene.server)
    await stopping
    assert.equal(await scene.stateOf(id), 'pending after 0')
  }))

describe('a queue worker whose event loop is blocked', () => {
  it('loses its job, and is notified of the cause and the remedy', () =>
    play(async scene => {
      const job = await scene.block()
      await scene.scheduler.sleep(2 * LEASE_MS)
      assert.match(await scene.finish(job), /OwnershipLostError.*blocked its event loop.*maxBlockedMs/)
    }))

  it('keeps its job if a background thread renews the lease, even while the servers restart in turn', () =>
    play(async scene => {
      const job = await scene.block()
      for (const host of scene.deployment.hosts) {
        await scene.scheduler.sleep(MAX_BLOCKED_MS / 4)
        await scene.deployment.stop(host)
        await scene.deployment.start(host)
      }
      assert.equal(await scene.finish(job), 'done')
    }, MAX_BLOCKED_MS))

  it('loses its job despite the lease renewal thread once maxBlockedMs has passed', () =>
    play(async scene => {
      const job = await scene.block()
      await scene.scheduler.sleep(MAX_BLOCKED_MS)
      assert.ok(scene.isHeld(job))
      await scene.scheduler.sleep(LEASE_MS + 3000)
      assert.equal(await scene.stateOf(job.id), 'dead after 1')
      assert.match(await scene.finish(job), /OwnershipLostError/)
    }, MAX_BLOCKED_MS))

  it('counts only confirmed lease renewals by its background thread, each from the time it was sent', () =>
    play(async scene => {
      const { network } = scene.site
      const { host } = scene.worker.process
      const job = await scene.block()
      await scene.scheduler.sleep(LEASE_MS)
      await network.nextWrite(host, LEASE_MS)
      network.cut((_, to) => to === host, 1500)
      await scene.scheduler.sleep(100)
      network.cut(from => from === host, 2 * LEASE_MS)
      await scene.scheduler.sleep(LEASE_MS - 1000)
      assert.ok(scene.isHeld(job))
      await scene.scheduler.sleep(1000)
      assert.ok(!scene.isHeld(job))
    }, MAX_BLOCKED_MS))
})
