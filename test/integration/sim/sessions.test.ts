// A few histories of clients with sessions. `npm run campaign sessions` runs many.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SessionHistory } from '../../support/sessions/history.js'
import { Site, type Worker } from '../../support/sessions/site.js'

describe('simulated clients with sessions', () => {
  it('keep the guarantees of locks, maps and queues under faults', async () => {
    const seen = new Set<string>()
    for (let seed = 1; seed <= 16; seed++) {
      const history = new SessionHistory(seed)
      await assert.doesNotReject(history.run(), `seed ${seed}`)
      for (const name of Object.keys(history.counts)) seen.add(name)
    }
    for (const name of ['moves', 'replayed results', 'expiries', 'ended sessions', 'grants', 'increments', 'jobs done'])
      assert.ok(seen.has(name), `no history has ${name}`)
  })

  it('produce the same history for the same seed', async () => {
    const stories: string[][] = [[], []]
    for (const story of stories) await new SessionHistory(2, line => story.push(line)).run()
    assert.deepEqual(stories[0], stories[1])
  })
})

describe("a client's lock with a TTL", () => {
  function play(script: (site: Site, worker: Worker) => Promise<void>): Promise<void> {
    const focus = { nodes: [1, 2, 3], isDurable: false, isTolerable: true }
    const site = new Site(1, undefined, { ...focus, services: ['locks'] })
    const { deployment } = site.stage
    return site.stage.run(async () => {
      for (const host of deployment.hosts) await deployment.start(host)
      const { process, cluster } = deployment.hosts[0]!.keeper!
      await deployment.runIn(process, () => cluster.lock('a', () => {}))
      await site.spawn(() => {})
      await script(site, site.workers[0]!)
    })
  }

  it("is not handed to the application if it expires while the server's reply is in flight", () =>
    play(async ({ stage: { deployment, scheduler }, network }, { client, process }) => {
      const node = deployment.hosts[0]!.keeper!
      const fences: number[] = []
      const delayReply = async (ms: number): Promise<void> => {
        await network.nextWrite(process.host, 100)
        scheduler.block(process)
        await scheduler.sleep(ms)
        scheduler.unblock(process, false)
      }
      await deployment.runIn(process, () => client.lock('a', () => {}))
      const locking = deployment.runIn(process, async () => fences.push((await client.lock('a', { ttlMs: 400 })).fence))
      await delayReply(300)
      deployment.runIn(node.process, () => node.cluster.lock('a', ({ fence }) => fences.push(fence)))
      await delayReply(2000)
      await locking
      assert.ok(fences[0]! < fences[1]!, `the tokens are ${fences}`)
    }))

  it('lasts for its TTL although the request that opened the session was slow', () =>
    play(({ stage: { deployment, scheduler }, network }, { client, process }) => {
      network.cut(from => from === process.host, 1000)
      return deployment.runIn(process, () => client.lock('a', { ttlMs: 500 }, () => scheduler.sleep(450)))
    }))

  it("is timed by an estimate of the server's clock that does not drift while the client is busy", () =>
    play(({ stage: { deployment, scheduler } }, { client, process }) =>
      deployment.runIn(process, async () => {
        const leadMs = (): number => client.lockService.access.now()! / 1000 - scheduler.now
        await client.lock('a', () => {})
        const firstMs = leadMs()
        for (let i = 0; i < 60; i++) await client.lock('a', () => scheduler.sleep(5000))
        assert.ok(leadMs() - firstMs < 50, `the clock has gained ${leadMs() - firstMs} ms`)
      }),
    ))
})
