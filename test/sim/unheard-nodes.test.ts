// `remove_slow_nodes: auto` with the timers of embedded nodes: only a long silence removes a node.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AUTO_UNHEARD_MS } from '../../src/engine/totem/failure-detection/slow-nodes.js'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { testSetup } from '../../src/testing/test-node.js'
import { assertBetween, at, hosts, LONG, pause, powerOff, repeat, timesOf, watch } from '../support/sim/sick-cluster.js'
import { eventsOf, type Seen, type Setting } from '../support/sim/watched-cluster.js'

/** Token plus consensus of three embedded nodes. */
const THREE_NODES_MS = 3630

/** Each node sends a message every 100 ms on average, so the token is asked for soon after a fault. */
function run(setting: Setting, faults: readonly (Fault | ScheduledFault)[], watchMs: number): Seen {
  const { totem } = testSetup({ nodeId: 1, nodes: hosts(setting.nodes).map(host => ({ nodeId: host + 1 })) })
  return watch({ gapMs: 100, isBrief: true, ...setting, totem: { ...totem, ...setting.totem } }, faults, watchMs)
}

function assertRemoved(seen: Seen, nodes: number, gone: readonly number[], withinMs = THREE_NODES_MS): void {
  const others = hosts(nodes).flatMap(host => (gone.includes(host) ? [] : host + 1))
  for (const nodeId of others) assert.deepEqual(seen.rings.get(nodeId), others, `node ${nodeId}`)
  for (const host of gone) assertBetween(timesOf(seen, 'left', host + 1, others[0])[0], AUTO_UNHEARD_MS - 100, withinMs)
}

const partition = (sides: number[][], forMs = LONG): Fault => ({ kind: 'partition', sides, forMs })

describe('with remove_slow_nodes: auto, a silent node', () => {
  it('costs no more than in a ring of three, at any size and as the representative too', () => {
    for (const [nodes, host] of [
      [4, 0],
      [4, 3],
      [7, 2],
      [16, 0],
      [16, 9],
    ] as const)
      assertRemoved(run({ nodes, seed: nodes + host }, [pause(host)], 4000), nodes, [host])
  })

  it('is removed together with the rest of a minority', () => {
    assertRemoved(run({ nodes: 7 }, [pause(0), powerOff(3), pause(4)], 4000), 7, [0, 3, 4])
    assertRemoved(
      run(
        { nodes: 7 },
        [
          partition([
            [0, 1, 2],
            [3, 4, 5, 6],
          ]),
        ],
        4000,
      ),
      7,
      [0, 1, 2],
    )
  })

  it('is removed if it falls silent during the silence of another', () => {
    assertRemoved(run({ nodes: 9 }, [pause(1), at(2000, pause(5))], 7500), 9, [1, 5], 2 * THREE_NODES_MS)
  })

  it('is removed if it freezes while a ring is forming', () => {
    for (const afterMs of [0.3, 1.5, 2.5, 4, 6, 8])
      assertRemoved(run({ nodes: 7 }, [{ kind: 'interface', host: 1 }, at(afterMs, pause(3))], 4000), 7, [3])
  })

  it('is removed on a busy host too', () => {
    const gaps = [0, 1, 2, 3, 4, 5].flatMap(host => repeat(pause(host, 250), 5, 1100, 10 * host))
    assertRemoved(run({ nodes: 7 }, [pause(6), ...gaps], 5000), 7, [6], 4500)
  })

  it('returns at once, however often it was removed', () => {
    for (const fault of [pause(2, 4000), partition([[2], [0, 1, 3, 4, 5, 6]], 4000)]) {
      const seen = run({ nodes: 7 }, repeat(fault, 3, 7000), 21_000)
      assert.deepEqual([...eventsOf(seen, 'readmissionDelayed'), ...eventsOf(seen, 'keptOut')], [])
      const returns = timesOf(seen, 'joined', 3)
      assert.equal(returns.length, 3)
      for (const [i, ms] of returns.entries()) assertBetween(ms - i * 7000, 4000, 4600)
    }
  })

  it('is left to the timeouts without a majority, or beside a node without the setting', () => {
    const halves = [
      partition([
        [0, 1],
        [2, 3],
      ]),
    ]
    const today = run({ nodes: 4, totem: { removesUnheardNodes: false } }, halves, 9000)
    assert.equal(run({ nodes: 4 }, halves, 9000).lastChangeMs >> 7, today.lastChangeMs >> 7)
    const mixed = run({ nodes: 5, passive: [4] }, [pause(1)], 8000)
    assert.deepEqual([eventsOf(mixed, 'slowNodeRemoved'), eventsOf(mixed, 'slowNodesUnsupported')], [[], []])
    assertRemoved(mixed, 5, [1], 6600)
  })
})

describe('remove_slow_nodes: auto removes no node', () => {
  it('that pauses for 3 s again and again', () => {
    assert.equal(run({ nodes: 7 }, repeat(pause(2, 3000), 5, 3300), 17_000).changes, 0)
  })

  it('if the nodes pause one after the other, for longer in all than one may', () => {
    const faults = hosts(4).map(host => at(host * 1200, pause(host, 2000)))
    assert.equal(run({ nodes: 16 }, faults, 7000).changes, 0)
  })

  it('if the whole machine pauses, and its nodes resume at different times', () => {
    const faults = hosts(16).map(host => pause(host, 5000 + (host === 7 ? 2500 : 20 * host)))
    assert.deepEqual(eventsOf(run({ nodes: 16 }, faults, 9000), 'slowNodeRemoved'), [])
  })

  it('on a network that loses a fifth of its packets', () => {
    assert.deepEqual(eventsOf(run({ nodes: 7, loss: 0.2 }, [], 20_000), 'slowNodeRemoved'), [])
  })
})
