// `remove_slow_nodes` with the default timers: which nodes are removed, how soon, and when they return.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { outvoted, PeerState } from '../../src/engine/totem/failure-detection/stall-reports.js'
import { Majority } from '../../src/engine/totem/membership/majority.js'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { runSeed } from '../../src/sim/run.js'
import {
  assertBetween,
  at,
  cut,
  hosts,
  LONG,
  pause,
  powerOff,
  repeat,
  timesOf,
  watch as watchSick,
} from '../support/sim/sick-cluster.js'
import { eventsOf, type Seen, type Setting } from '../support/sim/watched-cluster.js'

const BUSY = { gapMs: 60 }

function watch(setting: Setting, faults: readonly (Fault | ScheduledFault)[], watchMs: number): Seen {
  return watchSick({ ...setting, totem: { removesSlowNodes: true, ...setting.totem } }, faults, watchMs)
}

function assertRemoved(seen: Seen, nodes: number, gone: readonly number[], withinMs = 400): void {
  const others = hosts(nodes).flatMap(host => (gone.includes(host) ? [] : host + 1))
  for (const nodeId of others) assert.deepEqual(seen.rings.get(nodeId), others, `node ${nodeId}`)
  for (const host of gone) assertBetween(timesOf(seen, 'left', host + 1, others[0]).at(-1), 160, withinMs)
  assert.deepEqual(
    seen.lostQuorum.filter(nodeId => others.includes(nodeId)),
    [],
  )
}

describe('with remove_slow_nodes, a node that stalls the ring', () => {
  it('is removed in about 0.3 s, at any cluster size and ring position', () => {
    for (const nodes of [3, 5, 24]) {
      for (const host of nodes > 3 ? [nodes - 2] : hosts(nodes)) {
        assertRemoved(watch({ nodes, seed: host + 1 }, [pause(host)], 1000), nodes, [host])
      }
    }
    for (const links of [1, 2]) assertRemoved(watch({ nodes: 3, links, ...BUSY }, [powerOff(0)], 1000), 3, [0], 320)
  })

  it('is removed together with a second stalled node', () => {
    assertRemoved(watch({ nodes: 5 }, [pause(0), powerOff(1)], 1000), 5, [0, 1])
  })

  it('is removed if it freezes while a ring is forming', () => {
    for (const afterMs of [0.3, 0.8, 1.5, 2.5, 4]) {
      assertRemoved(watch({ nodes: 3 }, [{ kind: 'interface', host: 1 }, at(afterMs, pause(0))], 1000), 3, [0])
    }
  })

  it('is removed if it can only send, or only receive', () => {
    assertRemoved(watch({ nodes: 3, links: 1 }, [cut(1, 0), cut(2, 0)], 9000), 3, [0], 500)
    assertRemoved(watch({ nodes: 3, links: 1 }, [cut(0, 1), cut(0, 2)], 9000), 3, [0], 500)
  })

  it('is removed if it cannot reach one other node, and stays out while that lasts', () => {
    for (const [a, b] of [
      [0, 1],
      [1, 2],
      [0, 2],
    ] as const) {
      const seen = watch({ nodes: 3, links: 1 }, [cut(a, b), cut(b, a)], 9000)
      assertRemoved(seen, 3, [b], 500)
      assert.equal(seen.changes, 1)
      assert.deepEqual(eventsOf(seen, 'slowNodeRemoved')[0]?.cutFrom, [a + 1])
    }
  })

  const smallMtu = (a: number, b: number): Fault => ({ kind: 'mtu', hosts: [a, b], bytes: 200, forMs: LONG })
  const ROTATING = { nodes: 3, links: 1, gapMs: 150, totem: { seqnoUnchangedConst: 30 } }

  it('is removed if its network drops large packets, whichever node sends such a packet first', () => {
    for (const host of hosts(3)) {
      const seen = watch(ROTATING, [smallMtu(host, (host + 1) % 3), smallMtu(host, (host + 2) % 3)], 700)
      assertRemoved(seen, 3, [host], 500)
      assert.ok(eventsOf(seen, 'slowNodeRemoved').some(({ dropsMessages }) => dropsMessages))
    }
  })

  it('is not removed for dropping large packets if locks are not protected by leases', t => {
    t.mock.method(Majority.prototype, 'lackForRemoval', () => 'leases')
    assert.equal(watch(ROTATING, [smallMtu(0, 2), smallMtu(1, 2)], 700).changes, 0)
  })

  it('is not blamed if all paths drop large packets', () => {
    for (const lastAtMs of [0, 120]) {
      assert.equal(watch(ROTATING, [at(lastAtMs, smallMtu(0, 1)), smallMtu(0, 2), smallMtu(1, 2)], 900).changes, 0)
    }
  })

  it('is removed when its short pauses add up', () => {
    assertRemoved(watch({ nodes: 3, ...BUSY }, repeat(pause(2, 160), 10, 210), 2000), 3, [2], 2000)
  })

  it('is removed if it loses most of its packets, in either direction', () => {
    const link = { kind: 'link', link: 0, loss: 0.85, extraMs: 0, forMs: LONG } as const
    for (const way of [
      { senders: [0], receivers: [1, 2] },
      { senders: [1, 2], receivers: [0] },
    ]) {
      const seen = watch({ nodes: 3, ...BUSY }, [{ ...link, ...way }], 6000)
      assertRemoved(seen, 3, [0], 6000)
    }
  })

  it('is removed again at once if its one-way network failure lasts longer than its one-minute exclusion', () => {
    const seen = watch({ nodes: 3, links: 1 }, [cut(1, 2)], 65_000)
    assert.deepEqual(
      eventsOf(seen, 'slowNodeRemoved').filter(({ stallMs }) => stallMs > 500),
      [],
    )
    assert.deepEqual(seen.rings.get(1), [1, 2])
    assertBetween(seen.lastChangeMs, 55_000, 60_000)
  })

  it('is soon readmitted even if it had itself been keeping another node out of the ring', () => {
    const seen = watch({ nodes: 3, links: 1 }, [cut(1, 2, 700), at(1019, cut(1, 0, 700))], 6000)
    assert.deepEqual(seen.rings.get(1), [1, 2, 3])
  })

  it('loses its quorum when it resumes from a pause, and rejoins half a second later', () => {
    const seen = watch({ nodes: 3, links: 1 }, [pause(2, 800)], 3000)
    assertBetween(timesOf(seen, 'left', 1, 3)[0], 800, 830)
    assert.deepEqual(seen.lostQuorum, [3])
    assertBetween(timesOf(seen, 'joined', 3)[0], 1300, 1450)
  })

  it('is excluded for growing periods of up to a minute while it keeps pausing', () => {
    const seen = watch({ nodes: 3 }, repeat(pause(2, 800), 102, 1000), 102_000)
    const left = timesOf(seen, 'left', 3)
    const absences = timesOf(seen, 'joined', 3).map((ms, i) => ms - left[i]!)
    for (const [i, ms] of [2000, 8000, 24_000, 58_000].entries()) assertBetween(absences[i], ms, ms + 2000)
  })

  it('is readmitted if another member freezes while it is excluded', () => {
    const seen = watch({ nodes: 3 }, [cut(0, 2, 600), cut(1, 2, 600), at(700, pause(1))], 3000)
    assert.deepEqual([seen.rings.get(1), seen.lostQuorum], [[1, 3], [3]])
    assertBetween(timesOf(seen, 'left', 2)[0], 850, 2000)
  })
})

describe('remove_slow_nodes removes no node', () => {
  const assertKept = (seen: Seen) => assert.deepEqual([seen.changes, eventsOf(seen, 'failedByEvidence')], [0, []])

  it('for one short pause, or for moderate packet loss', () => {
    assertKept(watch({ nodes: 3, ...BUSY }, [pause(1, 160)], 1000))
    assertKept(watch({ nodes: 5, links: 1, loss: 0.1 }, [], 10_000))
  })

  it('unless the remaining nodes have a strict majority of the votes', () => {
    assertKept(watch({ nodes: 4 }, [pause(2, 2000), pause(3, 2000)], 1900))
    const seen = watch({ nodes: 2, quorum: { quorum: { two_node: 1 } } }, [pause(1, 2000)], 3000)
    assertKept(seen)
    assert.deepEqual(
      eventsOf(seen, 'slowNodeKept').map(({ nodeIds, lacking }) => [nodeIds, lacking]),
      [[[2], 'majority']],
    )
  })

  it('if two nodes cannot reach each other but both are needed for the majority', () => {
    const seen = watch({ nodes: 5 }, [powerOff(3), powerOff(4), at(1000, cut(1, 2, 1500))], 4000)
    assertRemoved(seen, 5, [3, 4])
    assert.equal(seen.changes, 1)
  })

  it('at the request of a node that has no quorum provider and has always been alone', () => {
    assert.deepEqual(runSeed(217_140, { sick: true, removesSlowNodes: true }).violations, [])
  })

  it('if the option is not enabled on every member', () => {
    for (const host of [1, 2]) assertKept(watch({ nodes: 5, passive: [2] }, [pause(host, 2000)], 3000))
  })

  it('if all nodes are slow', () => {
    const together = hosts(3).map(host => pause(host, 600))
    const inTurn = hosts(3).flatMap(host => repeat(pause(host, 600), 5, 2100, 1000 + 700 * host))
    assertKept(watch({ nodes: 3 }, [...together, ...inTurn], 12_000))
  })

  it('if the network suddenly delays all packets', () => {
    for (const [nodes, extraMs] of [
      [3, 250],
      [5, 300],
      [5, 600],
    ] as const) {
      const slow: Fault = {
        kind: 'link',
        link: 0,
        senders: hosts(nodes),
        receivers: hosts(nodes),
        loss: 0,
        extraMs,
        forMs: 4000,
      }
      assertKept(watch({ nodes, links: 1 }, [slow], 6000))
    }
  })

  it('based on stale reports that waited in the socket of a paused node', () => {
    const seen = watch({ nodes: 3, links: 1 }, [pause(2, 600), at(220, powerOff(1))], 4000)
    assert.deepEqual([seen.rings.get(1), seen.lostQuorum], [[1, 3], []])
  })

  it('if one of two links fails', () => {
    const link = { kind: 'link', link: 0, loss: 1, extraMs: 0, forMs: LONG } as const
    const faults = [
      { ...link, senders: [2], receivers: [0, 1] },
      { ...link, senders: [0, 1], receivers: [2] },
    ]
    assertKept(watch({ nodes: 3, links: 2 }, faults, 5000))
  })

  it('that is sending bulk data over a slow link', () => {
    // Node 1 is sending a large message to node 2, and the copies for the others wait behind it.
    const report = (state: number) => new Map([[1, state]])
    const reports = new Map([2, 3, 4, 5].map(node => [node, report(PeerState.unheard)]))
    const verdict = () => outvoted([1, 2, 3, 4, 5], reports, nodes => nodes.length >= 3)
    assert.deepEqual(verdict(), [1])
    reports.set(2, report(PeerState.backlogged))
    assert.deepEqual(verdict(), [])
  })

  it('for a pause that is short relative to the network latency', () => {
    const far: Fault = {
      kind: 'link',
      link: 0,
      senders: hosts(3),
      receivers: hosts(3),
      loss: 0,
      extraMs: 60,
      forMs: LONG,
    }
    const seen = watch({ nodes: 3, links: 1, gapMs: 300 }, [far, at(5000, pause(2, 600)), at(8000, pause(2))], 12_000)
    assertBetween(eventsOf(seen, 'failedByEvidence')[0]?.ms, 8500, 9500)
  })
})
