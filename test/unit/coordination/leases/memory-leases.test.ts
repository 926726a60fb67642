import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { GroupEvent } from '../../../../src/connection/core/events.js'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import { Heartbeats } from '../../../../src/coordination/leases/heartbeats.js'
import { LEASE_REQUESTS_MAX } from '../../../../src/coordination/leases/lease-votes.js'
import { MemoryLeases } from '../../../../src/coordination/leases/memory-leases.js'
import type { ReplicaDriver } from '../../../../src/replication/driver.js'
import type { ReplicaPresence } from '../../../../src/replication/presence.js'
import { runLeaseHistory } from '../../../support/availability/lease-history.js'

/** Node 1 of two, alone on a quorate ring after a takeover. */
function follower() {
  const self = { nodeId: 1, pid: 1 }
  const ring = { seq: 8, nodes: [1], isInSync: true }
  const presence = {
    ringSeq: 8,
    nodes: [1],
    members: [self],
    leases: undefined as ReplicaPresence['leases'],
    notify: async (bytes: Uint8Array): Promise<void> => presence.leases!.onNotice(self, bytes),
  }
  const algorithm = { state: 'active', voters: [1], control: { quorateRing: ring } }
  const voters = { followsQuorum: true, configured: { lists: { nodes: [1, 2], voters: [1, 2] } } }
  const clock = { now: 0 }
  const leases = new MemoryLeases(
    1,
    { presence, algorithm } as unknown as ReplicaDriver<unknown>,
    voters,
    () => clock.now,
  )
  const depart = () =>
    presence.leases!.onMembers({
      type: 'membership',
      left: [{ nodeId: 2, reason: 'nodedown' }],
    } as unknown as GroupEvent)
  depart()
  leases.review()
  return { ring, presence, algorithm, clock, leases, depart }
}

describe('a lease that is renewed in memory, without a disk write,', () => {
  it('never expires while its holder may be running, whichever replicas restart', () => {
    for (let seed = 1; seed <= 400; seed++) runLeaseHistory(seed)
  })

  it('rejects its oldest pending renewal when too many renewals are waiting', async () => {
    const { ring, leases } = follower()
    ring.isInSync = false
    const [oldest] = Array.from({ length: LEASE_REQUESTS_MAX + 1 }, () => leases.renew())
    await assert.rejects(oldest!, /too few replicas/)
  })
})

describe('an in-memory lease of a service that takes its quorum from votequorum', () => {
  it('is renewed only on a quorate ring, and only if no voter outside that ring can have taken over', async () => {
    for (const [expected, decided, current] of [
      [true, {}, {}],
      [false, {}, { ringSeq: 12 }],
      [false, { nodes: [1, 2] }, {}],
      [false, { isInSync: false }, {}],
      [true, { isInSync: false, nodes: [1, 2] }, { nodes: [1, 2] }],
      [false, { nodes: [1, 2] }, { nodes: [1, 2], members: [{ nodeId: 1 }, { nodeId: 2 }] }],
    ] as const) {
      const { ring, presence, leases } = follower()
      Object.assign(ring, decided)
      Object.assign(presence, current)
      const isRenewed = await Promise.race([leases.renew().then(() => true), turn(false)])
      assert.equal(isRenewed, expected, JSON.stringify([decided, current]))
    }
  })

  it('runs from the departure of its holder, and restarts when the replica becomes writable again', () => {
    const { algorithm, clock, leases, depart } = follower()
    const waits: number[] = []
    const become = (state: string) => () => {
      algorithm.state = state
      leases.review()
    }
    for (const event of [depart, become('readonly'), become('active'), become('active')]) {
      clock.now += 1000
      event()
      leases.poll(2, 500, waitMs => waits.push(waitMs))
    }
    assert.deepEqual(waits, [500, 500, 0])
  })
})

describe('an in-memory lease of a service that uses a primary component', () => {
  it('is not renewed by outdated voters outside the primary component', async () => {
    for (const decision of [true, false, undefined]) {
      const { algorithm, presence, leases } = follower()
      Object.assign(algorithm.control, { primary: { isPrimary: () => decision } })
      const driver = {
        algorithm: { ...algorithm, sync() {} },
        presence: { ...presence, reachAll: async () => presence.nodes },
        timers: SYSTEM_TIMERS,
      }
      const heartbeats = new Heartbeats(driver as never, { minorityCount: 0 } as never, { ms: 1 } as never, true)
      for (const renewal of [leases.renew(), heartbeats.send()])
        assert.equal(await Promise.race([renewal.then(() => true), turn(false)]), decision === true)
    }
  })
})
