// Forced recovery, when nodes are missing that the coordination services need to start or continue.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NoQuorumError } from '../../../../src/connection/core/errors.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { forceReplicaQuorum } from '../../../../src/coordination/voters/force-quorum.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'
import { fakeCluster, quiesce, settled, skipIdleTime } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

describe('locks in a new cluster in which not all nodes have started', () => {
  it('become available after a forced recovery, which is skipped if it is not needed', async t => {
    skipIdleTime(t)
    const cpg = new FakeCpg()
    const [a, b] = [1, 2].map(id => fakeCluster(cpg, id).cluster) as [Cluster, Cluster]
    cpg.reconfigure([[1, 2]])
    const lock = a.lock('x')
    const other = b.lock('y')
    await quiesce(cpg)
    assert.equal(await settled(cpg, begin(a)), true)
    // Each node repeats its request on its own timer, so either may be granted first.
    const fences = [(await settled(cpg, lock)).fence, (await settled(cpg, other)).fence]
    assert.notEqual(fences[0], fences[1])
    assert.ok(Math.max(...fences) < (await settled(cpg, a.lock('z'))).fence)
    assert.equal(await settled(cpg, begin(b)), false)
  })

  it('fail with an error that tells the operator how to make them available', async () => {
    const fixture = new Fixture('locks')
    const [host] = fixture.hosts
    await fixture.stage.run(async () => {
      await fixture.stage.deployment.start(host)
      const refusal = await fixture.on(host, cluster => cluster.lock('x').catch((error: unknown) => error))
      assert.ok(refusal instanceof NoQuorumError)
      assert.match(refusal.reason, /may have one: start or reconnect nodes 2 3, or take them out of the nodelist$/)
    })
  })

  it('become available after a forced recovery through a coordination server', async t => {
    skipIdleTime(t)
    const cpg = new FakeCpg()
    const shared = new CoordinationServers(cpg)
    cpg.reconfigure([[1, 2]])
    await shared.listen()
    const program = shared.program(1)
    const lock = program.lock('x')
    assert.equal(await settled(cpg, begin(program)), true)
    assert.equal((await settled(cpg, lock)).name, 'x')
    assert.equal(await settled(cpg, begin(program)), false)
    await program.close()
    await shared.close()
  })
})

function begin(cluster: Cluster): Promise<boolean> {
  return locksOf(cluster).replica.forceQuorum()
}

describe('a forced recovery while other replicas have not replied', () => {
  function forceWithAnswerAfter(answerMs: number): Promise<boolean> {
    let now = 0
    const algorithm = {
      state: 'joining',
      blockingReason: { kind: 'answers' },
      forceRecovery: () => true,
      sync: (resolve: () => void) => resolve(),
    }
    const pause = async (ms: number) => {
      now += ms
      if (now >= answerMs) algorithm.state = 'active'
    }
    return forceReplicaQuorum({ algorithm, timers: { pause, after: () => ({ cancel() {} }) } } as never)
  }

  it('is skipped if the missing reply arrives late and makes the recovery unnecessary', async () => {
    assert.deepEqual([await forceWithAnswerAfter(2000), await forceWithAnswerAfter(8000)], [false, true])
  })
})

describe('a forced recovery of a replica that is active', () => {
  /** The replica confirms no write until it has been recovered. It notices the loss at `noticedAtMs`. */
  function force(noticedAtMs: number): Promise<boolean> {
    let now = 0
    let isRecovered = false
    const algorithm = {
      get state() {
        return isRecovered || now < noticedAtMs ? 'active' : 'readonly'
      },
      forceRecovery: () => (isRecovered = true),
      sync: (resolve: () => void, reject: (error: Error) => void) => (isRecovered ? resolve() : reject(new Error())),
    }
    const pause = async (ms: number) => {
      now += ms
    }
    const after = (ms: number, act: () => void) => {
      const immediate = setImmediate(() => pause(ms).then(act))
      return { cancel: () => clearImmediate(immediate) }
    }
    return forceReplicaQuorum({ name: 'maps', algorithm, timers: { pause, after } } as never)
  }

  it('waits until the ring has noticed the loss', async () => assert.equal(await force(8000), true))

  it('fails if no majority confirms a write', () =>
    assert.rejects(force(Number.POSITIVE_INFINITY), { code: 'CS_ERR_TRY_AGAIN', message: /not confirmed a write/ }))
})
