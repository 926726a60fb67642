// When a failed node becomes a member again, with default settings and timers.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterNode } from '../../src/engine/node/node.js'
import type { Fault } from '../../src/sim/faults.js'
import { defaultTimers } from '../../src/sim/scenario.js'
import type { Simulation } from '../../src/sim/simulation.js'
import { assertBetween, at, cut, LONG, pause, powerOff, repeat, timesOf, watch } from '../support/sim/sick-cluster.js'
import { eventsOf } from '../support/sim/watched-cluster.js'

const TOKEN_MS = defaultTimers(3).tokenTimeoutMs
const crash = (host: number, forMs: number): Fault => ({ kind: 'crash', host, forMs })
const leave = (host: number, forMs: number): Fault => ({ kind: 'leave', host, forMs })
const partition = (some: number[], others: number[], forMs: number): Fault => ({
  kind: 'partition',
  sides: [some, others],
  forMs,
})
/** Node 3 fails three times, and waits for its readmission from 50 s to 57 s. */
const OFFENDER = repeat(powerOff(2, 10_000), 3, 20_000)

describe('the readmission of a failed node to the ring', () => {
  it('is delayed longer after each restart, but by less than 10 s', () => {
    const seen = watch({ nodes: 3 }, repeat(powerOff(2, 10_000), 4, 20_000), 80_000)
    assert.deepEqual(
      timesOf(seen, 'joined', 3).map(ms => Math.round((ms % 10_000) / 1000)),
      [0, 3, 7, 7],
    )
    assert.deepEqual(
      eventsOf(seen, 'keptOut').map(({ waitMs }) => waitMs),
      [2738, 7000, 7000],
    )
  })

  it('is no longer delayed by earlier failures once the node has been a member for a minute', () => {
    const seen = watch({ nodes: 3 }, repeat(powerOff(2, 10_000), 2, 80_000), 95_000)
    assertBetween(timesOf(seen, 'joined', 3)[1], 90_000, 90_400)
  })

  it('happens at the time when libknet would declare its link up', () => {
    for (const fault of [powerOff(2, 10_000), partition([0, 1], [2], 10_000)]) {
      const [backMs] = timesOf(watch({ nodes: 3, links: 1 }, [fault], 20_000), 'joined', 3)
      assertBetween(backMs, 12_000, 13_200)
    }
  })

  it('is not delayed after repeated partitions or pauses, or after one restart that follows them', () => {
    for (const fault of [partition([0, 1], [2], 10_000), pause(2, 10_000)]) {
      const seen = watch({ nodes: 3 }, [...repeat(fault, 3, 15_000), at(45_000, powerOff(2, 10_000))], 57_000)
      for (let i = 0; i < 4; i++) assertBetween(timesOf(seen, 'joined', 3)[i]! - i * 15_000, 10_000, 10_500)
      assert.deepEqual([...eventsOf(seen, 'keptOut'), ...eventsOf(seen, 'readmissionDelayed')], [])
    }
  })

  it('brings back all nodes of its partition in one step, even if their links recover at different times', () => {
    for (let seed = 1; seed <= 4; seed++)
      for (const late of [1, 4]) {
        const cuts = [partition([0, 2, 3], [1, 4], 11_500), partition([0, 2, 3], [late], 12_800)]
        const seen = watch({ nodes: 5, links: 1, seed }, cuts, 19_000)
        assert.equal(seen.rings.get(1)?.length, 5)
        const gathers = eventsOf(seen, 'gatherEntered').filter(({ ms, nodeId }) => nodeId === 1 && ms > 11_500)
        assertBetween(seen.lastChangeMs - gathers[0]!.ms, 0, 300)
      }
  })

  it('lets a paused node keep quorum, as with the C daemon, unless remove_slow_nodes is on', () => {
    const seen = watch({ nodes: 3, links: 1 }, [pause(2, 12_000)], 14_500)
    assert.deepEqual([timesOf(seen, 'joined', 3).length, seen.lostQuorum], [1, []])
    const slow = watch({ nodes: 3, links: 1, totem: { removesSlowNodes: true } }, [pause(2, 12_000)], 12_400)
    assert.deepEqual([slow.rings.get(3), slow.lostQuorum], [[3], [3]])
  })

  it('does not happen during a crash loop, even if the node restarts before the timeouts', () => {
    for (const network of [{}, { links: 1 }]) {
      const seen = watch({ nodes: 3, ...network }, repeat(powerOff(2, 1000), 12, 2500), 29_000)
      assert.ok(timesOf(seen, 'joined', 3).length <= 1)
      assert.deepEqual(seen.rings.get(1), [1, 2])
      assert.ok(eventsOf(seen, 'readmissionDelayed').at(-1)!.restarts >= 8)
    }
  })

  it('stalls the ring only once if the node keeps restarting, each time after the token timeout', () => {
    for (const host of [1, 2]) {
      const seen = watch({ nodes: 3, links: 1 }, repeat(powerOff(host, 4500), 3, 5500), 17_000)
      assert.deepEqual(timesOf(seen, 'joined', host + 1), [])
      assertBetween(timesOf(seen, 'left', host + 1)[0], 4500, 5500)
    }
  })

  it('is immediate after one quick restart, and takes seconds after a slow one', () => {
    const backMs = (downMs: number) =>
      timesOf(watch({ nodes: 3, links: 1 }, [powerOff(2, downMs)], 11_000), 'joined', 3)[0]
    assertBetween(backMs(1000), 1000, 2000)
    assertBetween(backMs(4500), 4500 + TOKEN_MS / 2, 7500)
  })

  it("disturbs no other node even if only some members remember the node's last failure", () => {
    // Only a few seeds have a member in COMMIT when the other one rejects the node.
    for (let seed = 1; seed <= 12; seed++)
      for (const downMs of [1000, 4500]) {
        const faults = [powerOff(0, 500), at(2000, leave(1, 200)), at(4000, powerOff(0, downMs))]
        const seen = watch({ nodes: 3, links: 1, seed }, faults, 5500 + downMs)
        const changes = eventsOf(seen, 'membershipFormed').filter(({ ms, nodeId }) => ms > 4000 && nodeId !== 1)
        assert.deepEqual(
          changes.map(({ left }) => left),
          [[1], [1]],
          `seed ${seed}`,
        )
      }
  })

  it('costs no timeout if two nodes restart together, and one of them has failed before', () => {
    const faults = [powerOff(1, 200), at(3000, powerOff(0, 1000)), at(3000, powerOff(1, 1000))]
    for (const removesSlowNodes of [false, true])
      for (let seed = 1; seed <= 6; seed++) {
        const seen = watch({ nodes: 4, seed, totem: { removesSlowNodes } }, faults, 5000)
        assert.deepEqual(seen.rings.get(3), [1, 2, 3, 4], `seed ${seed}`)
        assert.ok(timesOf(seen, 'joined', 2, 3).at(-1)! > 4000, `seed ${seed}`)
      }
  })

  it('causes no loss of quorum if the node restarts while another node joins', () => {
    const seen = watch({ nodes: 4, links: 1 }, [crash(1, 9600), at(5250, crash(3, 7600))], 20_000)
    assert.deepEqual([seen.lostQuorum, seen.rings.get(1), seen.changes], [[], [1, 2, 3, 4], 3])
  })

  it("takes less than a second after the node's broken path to a peer is restored", () => {
    for (const forMs of [10_000, 11_000])
      assertBetween(watch({ nodes: 3 }, [cut(1, 2, forMs)], 14_000).lastChangeMs, forMs, forMs + 800)
  })

  it("takes less than three knet ping intervals after the node's broken path to a peer is restored", () => {
    for (const seed of [4, 6]) {
      const forMs = 14_000 + seed * 310
      const seen = watch({ nodes: 3, links: 1, seed, gapMs: 300 }, [partition([1], [2], forMs)], 20_000)
      assertBetween(seen.lastChangeMs, forMs, forMs + 3000)
    }
  })

  it('still happens if the node has pauses that are too short to get a member removed', () => {
    const seen = watch({ nodes: 3, links: 1 }, [...OFFENDER, ...repeat(pause(2, 2000), 2, 8000, 54_000)], 66_000)
    assertBetween(timesOf(seen, 'joined', 3).at(-1), 57_000, 62_000)
  })

  it('is not delayed after a clean stop', () => {
    const seen = watch({ nodes: 3 }, [...OFFENDER, at(51_000, leave(2, 500)), at(53_000, leave(2, 500))], 55_000)
    assertBetween(timesOf(seen, 'joined', 3)[2], 51_500, 52_000)
    assertBetween(timesOf(seen, 'joined', 3)[3], 53_500, 54_000)
  })

  it('is not delayed if the node is needed for quorum', () => {
    const seen = watch({ nodes: 3 }, [...OFFENDER, at(49_000, leave(1, LONG))], 55_000)
    assertBetween(timesOf(seen, 'joined', 3)[2], 50_000, 50_500)
  })

  it('happens in time to replace a member that stops or fails, so that quorum is never lost', () => {
    for (const fault of [leave(1, LONG), powerOff(1), { kind: 'crash', host: 1, forMs: LONG } as const]) {
      const seen = watch({ nodes: 3 }, [...OFFENDER, at(51_000, fault)], 61_000)
      assert.deepEqual(seen.rings.get(1), [1, 3], fault.kind)
      assert.ok(!seen.lostQuorum.includes(1), fault.kind)
      const change = eventsOf(seen, 'membershipFormed').find(({ nodeId, left }) => nodeId === 1 && left.includes(2))
      assert.deepEqual(change?.joined, [3], fault.kind)
      assertBetween(timesOf(seen, 'left', 2)[0], 51_000, fault.kind === 'leave' ? 51_300 : 59_500)
    }
  })

  it('is no longer delayed once a reload turns remove_slow_nodes off', () => {
    const reload = ({ hosts, scenario }: Simulation, now: number) => {
      for (const host of hosts.slice(0, 2)) {
        const node = host.node as ClusterNode
        host.now = now
        node.setTotemParameters(host.clock.local(now), { ...scenario.totem, removesSlowNodes: false })
        host.touched()
      }
    }
    // After its fourth pause, node 3 would wait from 12.5 s to 16.5 s.
    const setting = { nodes: 3, totem: { removesSlowNodes: true }, actions: [[13_000, reload]] } as const
    const seen = watch(setting, repeat(pause(2, 500), 4, 4000), 17_000)
    assertBetween(timesOf(seen, 'joined', 3)[3], 13_000, 13_500)
  })

  it('is withheld while the node cannot reach one peer, so that the ring suffers no more than from a crash', () => {
    for (const host of [0, 1, 2]) {
      const seen = watch({ nodes: 3, links: 1 }, [cut(host, (host + 1) % 3)], 25_000)
      assert.equal(seen.changes, 1)
      assertBetween(seen.lastChangeMs, 7000, 8500)
    }
  })

  it('is withheld from both nodes if two broken paths get two nodes removed in the same round', () => {
    for (let seed = 1; seed <= 6; seed++) {
      const seen = watch({ nodes: 5, seed }, [cut(0, 1), cut(2, 3), cut(3, 2)], 12_000)
      assert.equal(seen.rings.get(5)?.length, 3, `seed ${seed}`)
    }
  })

  it('does not stall the ring again after two nodes with broken paths have formed a ring of their own', () => {
    for (const pauseAtMs of [10_400, 10_700]) {
      const faults = [cut(0, 1), cut(2, 3), cut(3, 2), at(pauseAtMs, pause(1, 150))]
      const rings = eventsOf(watch({ nodes: 5, gapMs: 1000 }, faults, 21_000), 'membershipFormed')
      assert.equal(rings.filter(({ nodeId }) => nodeId === 5).length, 1)
    }
  })

  it("does not delay that node's own loss of quorum if it loses its peers one after the other", () => {
    const seen = watch({ nodes: 3 }, [cut(0, 1), cut(1, 0), at(6500, cut(2, 1)), at(6500, cut(1, 2))], 13_000)
    assert.equal(eventsOf(seen, 'yields')[0]?.nodeId, 2)
    const removedMs = timesOf(seen, 'left', 2)[0]!
    assertBetween(timesOf(seen, 'left', 1, 2)[0], removedMs - 1000, removedMs + 300)
  })

  it('is not withheld in a ring with a C daemon', () => {
    const seen = watch({ nodes: 3, passive: [1] }, repeat(crash(2, 10_000), 3, 20_000), 55_000)
    assertBetween(timesOf(seen, 'joined', 3)[2], 50_000, 50_500)
    assert.deepEqual(eventsOf(seen, 'keptOut'), [])
  })
})
