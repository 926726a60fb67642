// Maps and queues of active processes, whose roles the tests assign. With coordination servers, the client on node 3
// has a copy of the state, as a component of an embedded node does.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NoQuorumError } from '../../../../src/connection/core/errors.js'
import { ProcessRoles, processRolesOf } from '../../../../src/coordination/fencing/process-roles.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import type { Focus } from '../../../support/coordination/history/setup.js'
import { ROLE_LOST, role } from '../../../support/coordination/roles.js'

const yes = async () => true
const no = async () => false
const unexpected = () => assert.fail('the manager is asked')

function start(focus: Focus) {
  const fixture = new Fixture('maps', { services: ['locks', 'maps', 'queues'], ...focus }, ({ cluster }) => {
    processRolesOf(cluster, new ProcessRoles())
  })
  const on = <Result>(host: Host, act: (cluster: Cluster, roles: ProcessRoles) => Promise<Result>) =>
    fixture.on(host, cluster => act(cluster, processRolesOf(cluster)))
  return { fixture, on }
}

for (const [clients, kind, first] of [
  ['replicas', 'daemon', 0],
  ['clients of a server', 'server', 0],
  ['clients with a copy', 'server', 2],
] as const) {
  describe(`active processes that are ${clients}`, () => {
    const setup = () => start({ kind })

    it("cannot write to a map after their successor's first read, and do not affect other processes", () => {
      const { fixture, on } = setup()
      const [former, successor, other] = [first, 1, 2 - first].map(i => fixture.hosts[i]!) as [Host, Host, Host]
      return fixture.play(async () => {
        await on(former, async (cluster, roles) => {
          roles.add(role('a', 5), no)
          await cluster.map('m').set('k', 1)
        })
        await on(successor, async (cluster, roles) => {
          roles.add(role('b', 9), unexpected)
          assert.equal(await cluster.map('m').get('k', { local: true }), 1)
        })
        await on(former, async cluster => {
          const map = cluster.map<number>('m')
          const writes = [map.set('k', 2), map.increment('k'), map.delete('k'), map.clear(), map.clear({ prefix: 'k' })]
          await Promise.all(writes.map(write => assert.rejects(write, ROLE_LOST)))
          await assert.rejects(
            map.update('k', () => 3),
            ROLE_LOST,
          )
          await cluster.lock('a', lock => assert.rejects(lock.map('m').set('k', 4), ROLE_LOST))
        })
        await on(other, cluster => cluster.map('m').increment('k'))
        assert.equal(await on(successor, cluster => cluster.map('m').get('k')), 2)
      })
    })

    it('can neither add, cancel nor acknowledge a job after the first call of their successor', () => {
      const { fixture, on } = setup()
      const [former, successor] = [fixture.hosts[first], fixture.hosts[1]]
      return fixture.play(async () => {
        const { job, id } = await on(former, async (cluster, roles) => {
          roles.add(role('a', 5), no)
          const queue = cluster.queue('q')
          for (const value of [1, 2]) await queue.put(value)
          await (await queue.take()).done()
          return { job: await queue.take(), id: await queue.put(3) }
        })
        const counts = await on(successor, (cluster, roles) => {
          roles.add(role('b', 9), unexpected)
          return cluster.queue('q').counts()
        })
        await on(former, async cluster => {
          const queue = cluster.queue('q')
          const writes = [queue.put(4), queue.cancel(id), queue.clear(), queue.forgetDeduplicationIds(), job.done()]
          writes.push(queue.requeueDeadLetters('all'), queue.removeDeadLetters('all'))
          await Promise.all(writes.map(write => assert.rejects(write, ROLE_LOST)))
          await assert.rejects(queue.take({ waitMs: 0 }), ROLE_LOST)
        })
        assert.deepEqual(await on(successor, cluster => cluster.queue('q').counts()), counts)
      })
    })

    it('commit their writes before a handover, and write again as a standby and after a swap back', () => {
      const { fixture, on } = setup()
      const [one, two] = [fixture.hosts[first], fixture.hosts[1]]
      const serve = (host: Host, active: ReturnType<typeof role>) =>
        on(host, async (cluster, roles) => {
          const map = cluster.map<number>('m')
          roles.add(active, unexpected)
          const before = (await map.get('k')) ?? 0
          let count = 0
          for (const write of [map.set('k', before + 1), map.update('k', value => value! + 1)])
            write.then(() => count++)
          await roles.release(active)
          assert.equal(count, 2)
        })
      return fixture.play(async () => {
        await serve(one, role('a', 5))
        await serve(two, role('b', 6))
        await on(one, cluster => cluster.map('m').increment('k'))
        await serve(one, role('a', 7))
        assert.equal(await on(two, cluster => cluster.map('m').get('k')), 7)
      })
    })
  })
}

describe('an active process', () => {
  it('takes over from a role with a higher number once the manager has confirmed its own', () => {
    const { fixture, on } = start({ kind: 'server' })
    const [one, two] = fixture.hosts
    return fixture.play(async () => {
      await on(one, (cluster, roles) => {
        roles.add(role('a', 100), no)
        return cluster.map('m').set('k', 1)
      })
      await on(two, async (cluster, roles) => {
        let confirm = (): Promise<boolean> => Promise.reject(new NoQuorumError(0, 0, 'the manager waits'))
        roles.add(role('b', 3), () => confirm())
        await assert.rejects(cluster.map('m').get('k'), { name: 'NoQuorumError' })
        confirm = yes
        await cluster.map('m').set('k', 2)
      })
      await on(one, async cluster => {
        for (const value of [3, 4]) await assert.rejects(cluster.map('m').set('k', value), ROLE_LOST)
      })
      assert.equal(await on(two, cluster => cluster.map('m').get('k')), 2)
    })
  })

  for (const kind of ['daemon', 'server'] as const) {
    it(`writes under a lock and a job, with its replica in the ${kind === 'server' ? kind : 'process'}`, () => {
      const { fixture, on } = start({ kind })
      return fixture.play(() =>
        on(fixture.hosts[0], async (cluster, roles) => {
          roles.add(role('a', 5), unexpected)
          await cluster.lock(['a', 'b'], lock => lock.queue('q').put(1))
          const job = await cluster.queue('q').take()
          await job.map('m').set('k', job.value)
          await job.done()
          assert.equal(await cluster.lock('a', lock => lock.map('m').increment('k')), 2)
        }),
      )
    })
  }

  it('keeps the order of its writes while it gains and releases another role', () => {
    const { fixture, on } = start({ kind: 'server' })
    return fixture.play(() =>
      on(fixture.hosts[0], async (cluster, roles) => {
        const second = role('a', 6, { work: 'second' })
        const add = () => cluster.map('m').increment('k')
        const counts = [add()]
        roles.add(role('a', 5), unexpected)
        counts.push(add(), add())
        roles.add(second, unexpected)
        counts.push(add())
        await roles.release(second)
        counts.push(add())
        assert.deepEqual(await Promise.all(counts), [1, 2, 3, 4, 5])
      }),
    )
  })
})
