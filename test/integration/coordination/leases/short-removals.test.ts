// What the owners on a node keep while `totem.remove_slow_nodes` has removed it, in virtual time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import { Heartbeats } from '../../../../src/coordination/leases/heartbeats.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { QuorumDecisions } from '../../../../src/coordination/voters/quorum-decisions.js'
import { amfServiceOf } from '../../../../src/failover/agent/manager-service.js'
import { needsFence } from '../../../../src/failover/manager/fencing.js'
import { AmfManager } from '../../../../src/failover/manager/manager.js'
import { holdServicesOnVoter } from '../../../../src/node/operations/services.js'
import { ELECTION_DELAY_MS } from '../../../../src/replication/groups.js'
import { lckStateOf } from '../../../../src/saforum/lck/replica.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import type { Setup } from '../../../support/coordination/history/setup.js'
import { lockUserOf } from '../../../support/saforum/lock-user.js'

const LEASE_MS = 7200
const SHORT_MS = 4000

class Removals extends Fixture {
  constructor(service: Setup['services'][number], kind: Setup['kind'] = 'daemon') {
    super(service, { removesSlowNodes: true, tokenMs: 1000, kind, isDurable: kind === 'embedded' })
  }

  /** Resolves when node 1 has been away for that time. */
  remove(ms: number): Promise<void> {
    this.stage.deployment.ring.partition([[1]])
    return this.sleep(ms)
  }

  readmit(ms = 2 * LEASE_MS): Promise<void> {
    this.stage.deployment.ring.partition([])
    return this.sleep(ms)
  }
}

const NODES = {
  embedded: 'a slow embedded node',
  daemon: 'a slow node with a separate daemon',
  server: 'a slow node with a coordination server',
}

for (const kind of ['embedded', 'daemon', 'server'] as const) {
  describe(`${NODES[kind]} that is removed from the ring`, () => {
    it('keeps a lock until its lease ends', () => {
      const fixture = new Removals('locks', kind)
      return fixture.play(async () => {
        const { lock, lostAt } = await fixture.lock(fixture.hosts[0])
        const next = fixture.lock(fixture.hosts[1])
        await fixture.remove(SHORT_MS)
        await fixture.readmit()
        assert.equal(lock.signal.aborted, false)
        const end = fixture.stage.now + LEASE_MS
        await fixture.remove(0)
        const { grantedAt } = await next
        assert.ok(lostAt() <= end && lostAt() < grantedAt && grantedAt <= end + 1100, `${[lostAt(), end, grantedAt]}`)
      })
    })

    it('does not make the writes of other nodes wait for a timer', () => {
      const fixture = new Removals('maps', kind)
      const [, b] = fixture.hosts
      const write = () => fixture.on(b, cluster => cluster.map('m').increment('n'))
      return fixture.play(async () => {
        await write()
        for (const size of [2, 3]) {
          await (size === 2 ? fixture.remove(0) : fixture.readmit(0))
          while (b.daemon!.ringMembers.length !== size) await write()
          await write()
          const ms = fixture.stage.now - b.ringResizedAt
          assert.ok(ms < 80, `${ms} ms after the ring of ${size}`)
        }
      })
    })

    it('keeps an ephemeral entry for one lease period, while its calls and watches wait', () => {
      const fixture = new Removals('maps', kind)
      const [a, b] = fixture.hosts
      return fixture.play(async () => {
        const seen: unknown[] = []
        await fixture.on(a, cluster => cluster.map('m').set('here', 1, { ephemeral: true }))
        fixture.on(a, async cluster => {
          for await (const { value } of await cluster.map('m').watch()) seen.push(value)
        })
        await fixture.sleep(2 * LEASE_MS)
        await fixture.remove(SHORT_MS)
        const adding = fixture.on(a, cluster => cluster.map('m').increment('n', 10))
        for (const value of [1, 2]) await fixture.on(b, cluster => cluster.map('m').set('n', value))
        await fixture.readmit()
        assert.deepEqual([await adding, seen], [12, [1, 2, 12]])
        await fixture.remove(LEASE_MS + SHORT_MS)
        assert.equal(await fixture.on(b, cluster => cluster.map('m').has('here')), false)
      })
    })
  })
}

describe('an unused coordination service after a slow node is removed from the ring', () => {
  it('postpones its leader election until the services in use have held theirs, or until it is first called', t => {
    const fixture = new Removals('maps', 'embedded')
    const [, b] = fixture.hosts
    return fixture.play(async () => {
      await Promise.all(fixture.hosts.map(host => fixture.on(host, holdServicesOnVoter)))
      await fixture.sleep(SHORT_MS)
      const replicas = await fixture.on(b, async cluster => loadedReplicas(cluster))
      const spies = ['queues', 'events'].map(name =>
        t.mock.method(replicas.get(name)!.driver!.algorithm, 'messageDelivered'),
      )
      const haveMessages = () => spies.map(spy => spy.mock.callCount() > 0)
      await fixture.remove(0)
      await fixture.on(b, cluster => cluster.map('m').set('k', 1))
      assert.deepEqual(haveMessages(), [false, false])
      await fixture.on(b, cluster => cluster.queue('q').put(1))
      assert.deepEqual(haveMessages(), [true, false])
      await fixture.sleep(2 * ELECTION_DELAY_MS)
      assert.deepEqual(haveMessages(), [true, true])
    })
  })
})

describe('an unused coordination service without totem.remove_slow_nodes', () => {
  it('postpones its leader election after a ring change only if no node has left', () => {
    const fixture = new Fixture('maps', { removesSlowNodes: false, kind: 'embedded', isDurable: true })
    return fixture.play(async () => {
      await Promise.all(fixture.hosts.map(host => fixture.on(host, holdServicesOnVoter)))
      await fixture.sleep(SHORT_MS)
      const replicas = await fixture.on(fixture.hosts[1], async cluster => loadedReplicas(cluster))
      for (const absent of [[[1]], []]) {
        fixture.stage.deployment.ring.partition(absent)
        await fixture.sleep(2 * LEASE_MS)
        assert.equal(replicas.get('queues')!.driver!.delaysElection, absent.length === 0)
      }
    })
  })
})

describe('a slow node that is removed from the ring', () => {
  it('keeps its place among the waiters for a lock', () => {
    const fixture = new Removals('locks')
    const [a, b, c] = fixture.hosts
    return fixture.play(async () => {
      const { lock } = await fixture.lock(b)
      const first = fixture.lock(a).then(() => 'first')
      await fixture.sleep(2 * LEASE_MS)
      const second = fixture.lock(c).then(() => 'second')
      await fixture.remove(2500)
      await fixture.on(b, () => lock.release())
      await fixture.readmit()
      assert.equal(await Promise.race([first, second]), 'first')
    })
  })

  it('keeps its queue job and its SA Forum lock', () => {
    const fixture = new Removals('queues')
    const [a] = fixture.hosts
    return fixture.play(async () => {
      await Promise.all(fixture.hosts.map(host => fixture.on(host, cluster => lckStateOf(cluster).replica.sync())))
      const owned = await fixture.on(a, async cluster => {
        const state = lckStateOf(cluster)
        const opened = await state.open(lockUserOf(state), 'r', true, undefined)
        const lock = state.want(opened, { isExclusive: true, isOrphanable: false, isQueued: true, signal: 0n })
        await state.granted(lock, undefined)
        await cluster.queue('q').put(1)
        return [lock.claim!, await cluster.queue('q').take()]
      })
      await fixture.remove(SHORT_MS)
      await fixture.readmit()
      for (const { signal } of owned) assert.equal(signal.reason, undefined)
    })
  })

  it('loses its lock at once if its lease has expired during a pause', async t => {
    const play = () => {
      const fixture = new Removals('locks')
      return fixture.play(async () => {
        const { lock } = await fixture.lock(fixture.hosts[0])
        await Promise.all([fixture.remove(2 * LEASE_MS + 50), fixture.block(fixture.hosts[0], 2 * LEASE_MS)])
        assert.ok(lock.signal.aborted)
      })
    }
    await play()
    // A client of a coordination server learns of the removal only from its heartbeat.
    t.mock.getter(Heartbeats.prototype, 'removal', () => undefined)
    await play()
  })

  it('does not renew an expired lease before it has caught up', () => {
    const fixture = new Removals('locks')
    const [a, b, c] = fixture.hosts
    return fixture.play(async () => {
      const { lock } = await fixture.lock(a)
      fixture.block(a, 2 * LEASE_MS + 1000)
      await fixture.remove(2 * LEASE_MS)
      for (const host of [b, c]) fixture.block(host, LEASE_MS)
      await fixture.readmit(1500)
      assert.ok(lock.signal.aborted)
    })
  })

  it('renews its lease even while the other replicas are busy', () => {
    const fixture = new Removals('locks')
    const [a, b, c] = fixture.hosts
    return fixture.play(async () => {
      const { lock } = await fixture.lock(a)
      await fixture.sleep(2000)
      await fixture.remove(SHORT_MS)
      for (const host of [b, c]) fixture.block(host, LEASE_MS)
      await fixture.readmit()
      assert.equal(lock.signal.reason, undefined)
    })
  })

  for (const quorum of ['majority', 'follow'] as const) {
    it(`is fenced only when the lease of its failover agent has expired, if quorum is decided by ${quorum === 'follow' ? 'votequorum' : 'a majority of voters'}`, () => {
      const fixture = new Removals('maps')
      const [a, b] = fixture.hosts
      const model = readModel('service = s {\nnodes = n1\ncomponent = a {\nrun = /a\n}\n}\nnode = n1 {\nfence = /f\n}')
      const facts = { quorum, leaseMs: 20_000, endsWithinMs: 60_000 }
      return fixture.play(async () => {
        await Promise.all(fixture.hosts.map(host => fixture.on(host, cluster => amfServiceOf(cluster).load(model))))
        await fixture.on(a, cluster => amfServiceOf(cluster).submit({ do: 'join', node: 'n1', ...facts }))
        const manager = await fixture.on(b, cluster => amfServiceOf(cluster).sync())
        const isFenced = () => needsFence(AmfManager.contextOf(manager)!, 'safAmfNode=n1')
        const timer = () => manager.state!.timers.get('lost safAmfNode=n1')!.number
        const atHeartbeat = timer()
        await fixture.remove(facts.leaseMs - 100)
        assert.equal(isFenced(), false)
        const atRemoval = timer()
        assert.equal(atRemoval !== atHeartbeat, quorum === 'follow')
        await fixture.sleep(SHORT_MS)
        assert.deepEqual([isFenced(), timer()], [true, atRemoval])
      })
    })
  }
})

describe('a majority of the voters that loses quorum under "shared_state: follow"', () => {
  it('loses its locks before the quorate minority grants them', t => {
    t.mock.method(QuorumDecisions, 'of', (cluster: ClusterHandle) => ({
      async listen(decide: (ringSeq: number, isQuorate: boolean) => void) {
        const report = () => cluster.ring && decide(cluster.ring.seq, cluster.members.includes(1))
        cluster.on('ring', report)
        report()
        return () => {}
      },
    }))
    const fixture = new Removals('locks')
    const nodes = [1, 2, 3].map(value => [`nodelist.node.${value}.nodeid`, { type: 'u32', value }] as const)
    for (const { listed } of fixture.hosts)
      listed.set([...nodes, ['quorum.shared_state', { type: 'str', value: 'follow' }]])
    return fixture.play(async () => {
      const { lostAt } = await fixture.lock(fixture.hosts[1])
      const next = fixture.lock(fixture.hosts[0])
      await fixture.sleep(2000)
      await fixture.remove(0)
      const { grantedAt } = await next
      assert.ok(lostAt() < grantedAt)
    })
  })
})
