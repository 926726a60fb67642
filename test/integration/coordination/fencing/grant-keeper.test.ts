import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { keepGrants } from '../../../../src/coordination/fencing/grant-keeper.js'
import { LockTable } from '../../../../src/coordination/locks/state.js'
import { ReplicaDriver } from '../../../../src/replication/driver.js'
import { createTestCluster } from '../../../../src/testing.js'
import { IGNORED, ServedMachine } from '../../../support/coordination/served-machine.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

describe('a durable lock service', () => {
  it('confirms a new upper bound for fencing tokens only after it has been flushed to disk', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { connected } = new ServedMachine(() => new LockTable(IGNORED))
    const gate = connected.gate!
    const flushes: ((isStored: boolean) => void)[] = []
    const driver = {
      algorithm: {
        state: 'active',
        index: 1,
        submit: (command: Uint8Array, resolve: (result: unknown) => void) =>
          resolve(connected.apply(command, { nodeId: 1, pid: 1 })),
      },
      status: { isDurable: true },
      timers: { now: () => 0 },
      commitLatency: { add: () => {} },
      active: async () => {},
      flush: () => new Promise(resolve => flushes.push(resolve)),
    }
    const pass = async (ms: number): Promise<void> => {
      await turn()
      t.mock.timers.tick(ms)
      await turn()
    }
    keepGrants(fakeCluster(new FakeCpg(), 1).cluster, gate, driver as unknown as ReplicaDriver<unknown>)
    for (const isStored of [false, true]) {
      await pass(1000)
      assert.deepEqual([gate.state.reserved > 0, gate.state.ceiling, flushes.length], [true, 0, 1])
      flushes.pop()!(isStored)
    }
    await pass(0)
    assert.equal(gate.state.ceiling, gate.state.reserved)
  })

  it('does not treat a new cluster as recovered from a crash while its first write to disk is being retried', async t => {
    const { flush } = ReplicaDriver.prototype
    const retried = new Set<unknown>()
    t.mock.method(ReplicaDriver.prototype, 'flush', async function (this: ReplicaDriver<unknown>) {
      if (retried.has(this)) return flush.call(this)
      retried.add(this)
      return false
    })
    const cluster = await createTestCluster()
    t.after(() => cluster.close())
    const { fence } = await cluster.advanceUntil(cluster.node(1).lock('l'))
    assert.ok(retried.size > 0)
    assert.equal(Math.round((fence / 1000 - cluster.now()) / 60_000) + 0, 0)
  })
})
