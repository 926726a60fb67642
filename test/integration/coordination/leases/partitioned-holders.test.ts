// Holders of a lock on whole nodes, whose partition begins at the worst moment. `Exclusion` looks at both holders
// after every step.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Heartbeats } from '../../../../src/coordination/leases/heartbeats.js'
import type { Lock } from '../../../../src/coordination/locks/api.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture, PLAIN_ENGINE } from '../../../support/coordination/history/fixture.js'

class Nodes extends Fixture {
  constructor(removesSlowNodes: boolean, tokenMs = 3000) {
    super('locks', { kind: 'embedded', nodes: [1, 2, 3, 4, 5], engine: PLAIN_ENGINE, removesSlowNodes, tokenMs })
  }

  /** At the first failure after the start, the other nodes count every lease from the membership change. */
  override play(script: () => Promise<void>): Promise<void> {
    const { deployment } = this.stage
    return super.play(async () => {
      await deployment.stop(this.host(3))
      await this.start([this.host(3)])
      await this.sleep(this.stage.setup.leaseMs)
      await script()
    })
  }

  host(nodeId: number): Host {
    return this.stage.deployment.hosts[nodeId - 1]!
  }

  /** Requests the lock. `lock` is set at the grant. */
  request(nodeId: number): { lock?: Lock } {
    const { process, name: who } = this.host(nodeId).client!
    const request: { lock?: Lock } = {}
    this.on(this.host(nodeId), async cluster => {
      const held = await cluster.lock('a')
      this.stage.exclusion!.add({ who, process, name: 'a', rank: held.fence, isShared: false, held })
      request.lock = held
    })
    return request
  }

  async granted(request: { lock?: Lock }): Promise<Lock> {
    await this.stage.until(() => request.lock !== undefined, 'the lock is not granted')
    return request.lock!
  }

  partition(...minority: number[]): void {
    this.stage.deployment.ring.partition([minority])
  }
}

describe('a waiter that is partitioned with the representative, which lends it the token', () => {
  for (const [name, removesSlowNodes] of Object.entries({ with: true, without: false })) {
    it(`does not get its grant, ${name} the removal of slow nodes`, async () => {
      // The token is parked for most of each hold time, so some of these partitions find it at the representative.
      for (const waitMs of [9000, 9150, 9300]) {
        const nodes = new Nodes(removesSlowNodes)
        const { scheduler } = nodes.stage
        await nodes.play(async () => {
          const first = await nodes.on(nodes.host(4), cluster => cluster.lock('a'))
          const second = nodes.request(2)
          await nodes.sleep(500)
          const third = nodes.request(5)
          await nodes.sleep(waitMs)
          const { process } = nodes.host(2).client!
          scheduler.block(process)
          await nodes.on(nodes.host(4), () => first.release())
          await nodes.sleep(20)
          nodes.partition(1, 2)
          scheduler.unblock(process, false)
          await nodes.granted(third)
          assert.equal(second.lock, undefined)
        })
      }
    })
  }
})

describe('a holder that blocks its event loop in long steps, with the removal of slow nodes', () => {
  /** Resolves with `isHeld` before each step. The heartbeats get no turn in which to finish. */
  async function stepAfter(t: TestContext, fault: (nodes: Nodes) => Promise<void>): Promise<boolean[]> {
    const nodes = new Nodes(true)
    const { scheduler, setup } = nodes.stage
    const seen: boolean[] = []
    await nodes.play(async () => {
      const { process } = nodes.host(2).client!
      const lock = await nodes.on(nodes.host(2), cluster => cluster.lock('a'))
      await nodes.sleep(1500)
      scheduler.block(process)
      await nodes.sleep(2 * setup.leaseMs)
      await fault(nodes)
      t.mock.method(Heartbeats.prototype, 'send', () => new Promise(() => {}))
      t.mock.method(Heartbeats.prototype, 'review', () => {})
      for (let step = 0; step < 2; step++) {
        scheduler.unblock(process, true)
        await nodes.sleep(1)
        seen.push(scheduler.readIn(process, () => lock.isHeld))
        scheduler.block(process)
        await nodes.sleep(3000)
      }
    })
    return seen
  }

  it('starts no step once it has read that its node is in a minority', async t => {
    const seen = await stepAfter(t, async nodes => {
      nodes.partition(1, 2)
      await nodes.sleep(nodes.stage.setup.leaseMs)
    })
    assert.deepEqual(seen, [false, false])
  })

  it('gets no second step to catch up after its node has returned', async t => {
    const seen = await stepAfter(t, async nodes => {
      nodes.partition(2)
      await nodes.sleep(8000)
      nodes.stage.deployment.ring.partition([])
      await nodes.sleep(3000)
    })
    assert.equal(seen[1], false)
  })
})

for (const [name, removesSlowNodes] of Object.entries({ with: true, without: false })) {
  describe(`a holder whose event loop was blocked for longer than its lease, ${name} the removal of slow nodes`, () => {
    async function play(fault: (nodes: Nodes, resume: () => void) => Promise<void>, isLost: boolean): Promise<void> {
      const nodes = new Nodes(removesSlowNodes, 5000)
      const { scheduler, setup } = nodes.stage
      await nodes.play(async () => {
        const lock = await nodes.granted(nodes.request(2))
        const next = nodes.request(5)
        const { process } = nodes.host(2).client!
        await nodes.sleep(1500)
        scheduler.block(process)
        await nodes.sleep(2 * setup.leaseMs)
        await fault(nodes, () => scheduler.unblock(process, true))
        await (isLost ? nodes.granted(next) : nodes.sleep(3 * setup.leaseMs))
        await nodes.sleep(1000)
        assert.equal(lock.signal.aborted, isLost)
      })
    }

    it('is notified before the next grant if its node has not noticed its partition yet', async () => {
      for (const unnoticedMs of [1, 3000, 9000]) {
        await play(async (nodes, resume) => {
          nodes.partition(2)
          await nodes.sleep(unnoticedMs)
          resume()
        }, true)
      }
    })

    it('is notified at once if it was evicted, even if its ring is changing again', async t => {
      const fault = async (nodes: Nodes, resume: () => void) => {
        nodes.partition(1, 2)
        await nodes.sleep(3 * nodes.stage.setup.leaseMs)
        nodes.stage.deployment.ring.partition([[1], [2]])
        await nodes.sleep(1000)
        resume()
      }
      await play(fault, true)
      // A client of a coordination server learns of the removal only from its heartbeat.
      t.mock.getter(Heartbeats.prototype, 'removal', () => undefined)
      await play(fault, true)
    })

    it('is notified at once if its whole process was frozen, and has lost the lock meanwhile', () =>
      play(async (nodes, resume) => {
        const { deployment, setup } = nodes.stage
        deployment.ring.setFrozen(nodes.host(2).daemon!, true)
        nodes.partition(2)
        await nodes.sleep(3 * setup.leaseMs)
        deployment.ring.setFrozen(nodes.host(2).daemon!, false)
        resume()
      }, true))

    it('keeps the lock if it resumes while the ring waits for another node', () =>
      play(async (nodes, resume) => {
        nodes.partition(3)
        await nodes.sleep(50)
        resume()
      }, false))
  })
}
