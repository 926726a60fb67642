// The log and the group of replicas have separate connections, so either may be ahead of the other. The evictor must
// not take a holder that runs for one that has exited.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ClusterContext } from '../../../../src/connection/core/context.js'
import type { GroupEvent, Member, MemberChange } from '../../../../src/connection/core/events.js'
import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import { DEFAULT_RING_CHANGE_MS } from '../../../../src/connection/core/ring-change-time.js'
import { Evictor } from '../../../../src/coordination/leases/evictor.js'
import { LEASE_MARGIN_MS, SLACK_MS } from '../../../../src/coordination/leases/lease.js'
import type { ReplicaDriver } from '../../../../src/replication/driver.js'
import { ReplicaPresence } from '../../../../src/replication/presence.js'
import { HOLDER, OBSERVER, OwnersState } from '../../../support/coordination/owners-state.js'

const ring = (...members: number[]): GroupEvent => ({ type: 'ring', ring: { nodeId: 1, seq: 4 }, members })
const JOINED: GroupEvent = {
  type: 'membership',
  members: [OBSERVER, HOLDER],
  left: [],
  joined: [{ ...HOLDER, reason: 'join' }],
}

function left(reason: MemberChange['reason']): GroupEvent {
  return { type: 'membership', members: [OBSERVER], left: [{ ...HOLDER, reason }], joined: [] }
}

/** An evictor on the observer's node. Its clock moves only when a test sets it. */
async function start() {
  const state = new OwnersState()
  const context = new ClusterContext()
  const clock = { ms: 0 }
  const timers = { ...context.timers, now: () => clock.ms }
  const inFlight: Uint8Array[] = []
  let onEvent = (_: GroupEvent): void => {}
  const group = { members: [OBSERVER] as readonly Member[], send: async (data: Uint8Array) => inFlight.push(data) }
  const join = async (_: string, options: { onEvent: typeof onEvent }) => {
    onEvent = options.onEvent
    return group
  }
  const empty = { get: async () => undefined }
  const cluster = { nodeId: 1, context, cpg: { join }, cmap: empty, stats: empty } as unknown as ClusterHandle
  const presence = new ReplicaPresence(cluster, 'locks', () => {})
  await presence.join()
  const driver = {
    timers,
    presence,
    algorithm: { state: 'active', voters: [1, 2, 3] },
  } as unknown as ReplicaDriver<unknown>
  new Evictor(cluster, state.machine, driver, async command => state.machine.apply(command, OBSERVER))
  const deliver = (...events: GroupEvent[]): void => {
    for (const event of events) {
      if (event.type === 'membership') group.members = event.members
      onEvent(event)
    }
  }
  /** The events follow the first round trip. Resolves with the number of evictions. */
  const settle = async (...events: GroupEvent[]): Promise<number> => {
    for (await nextTurn(); inFlight.length > 0; await nextTurn()) {
      deliver({ type: 'message', ...OBSERVER, data: inFlight.shift()! }, ...events.splice(0))
    }
    return state.released.length
  }
  deliver(ring(1, 2, 3))
  return { state, clock, deliver, settle }
}

describe('the eviction of departed lock holders', () => {
  it('frees the locks of a process that has exited', async () => {
    const { state, deliver, settle } = await start()
    deliver(JOINED, left('procdown'))
    state.change({ left: [HOLDER] })
    assert.equal(await settle(), 1)
  })

  it('waits for an up-to-date member list, so that it does not evict a process that has just started', async () => {
    const { state, deliver, settle } = await start()
    state.change({ left: [HOLDER] })
    await nextTurn()
    deliver(JOINED)
    assert.equal(await settle(), 0)
  })

  it('evicts no holder in a minority partition, where every process seems gone', async () => {
    const { state, deliver, settle } = await start()
    deliver(JOINED, left('procdown'), ring(1))
    state.change({ left: [HOLDER] })
    assert.equal(await settle(), 0)
  })

  it("restarts a holder's lease when a snapshot is installed, because the snapshot may hide recent requests", async () => {
    const { state, clock, deliver, settle } = await start()
    deliver(ring(1, 3))
    clock.ms = 60_000
    const donor = new OwnersState()
    donor.change({ left: [HOLDER] })
    state.machine.restore(donor.machine.snapshot())
    assert.equal(await settle(), 0)
    clock.ms = 120_000
    deliver(ring(1, 3))
    assert.equal(await settle(), 1)
  })

  it('counts the lease from about the end of the ring, because the last heartbeat may have been lost', async () => {
    const { state, clock, deliver, settle } = await start()
    const leaseMs = DEFAULT_RING_CHANGE_MS + SLACK_MS
    const ringEndedAt = 1400
    deliver(JOINED)
    clock.ms = ringEndedAt + DEFAULT_RING_CHANGE_MS
    deliver(left('nodedown'), ring(1, 3))
    state.change({ left: [HOLDER] })
    await settle()
    clock.ms = ringEndedAt + leaseMs
    deliver(ring(1, 3))
    assert.equal(await settle(), 0)
    clock.ms += LEASE_MARGIN_MS
    deliver(ring(1, 3))
    assert.equal(await settle(), 1)
  })

  it('is cancelled when the log shows that a process with the same id has joined again', async () => {
    const { state, deliver, settle } = await start()
    deliver(JOINED, left('procdown'), ring(1, 3))
    // The next process held a lock on a ring without this node.
    state.change({ joined: [HOLDER] })
    state.change({ left: [HOLDER] })
    assert.equal(await settle(), 0)
  })

  it('does not mistake a lost node for a process exit before the next ring has formed', async () => {
    const { state, deliver, settle } = await start()
    deliver(JOINED)
    state.change({ left: [HOLDER] })
    assert.equal(await settle(left('nodedown')), 0)
  })
})
