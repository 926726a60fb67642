// What each node of a simulated cluster reports while one is sick, and that it accuses no healthy one (E1).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClusterNode } from '../../src/engine/node/node.js'
import { Explanations } from '../../src/runtime/executive/explanations.js'
import { keptOutAdvice, missedReloadWarning, type SickReport } from '../../src/runtime/observe/sickness.js'
import { FAULTS_INJECTED, FAULTS_NAMED } from '../../src/sim/checker/explanations.js'
import { Counts } from '../../src/sim/counts.js'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { factoryFor, runScenario, runSeed } from '../../src/sim/run.js'
import type { Scenario } from '../../src/sim/scenario.js'
import { at, cut, hosts, LONG, pause, powerOff, repeat, watch } from '../support/sim/sick-cluster.js'
import { eventsOf, type Setting, scenarioOf } from '../support/sim/watched-cluster.js'

/** Returns each node's log, and its report when the faults end. */
function observe(setting: Setting, faults: readonly (Fault | ScheduledFault)[], forMs: number) {
  const totem = { repeatsEarly: true, delaysReadmission: true, seqnoUnchangedConst: 4, ...setting.totem }
  const { scenario } = scenarioOf({ gapMs: 300, ...setting, totem }, faults, forMs)
  const logs = hosts(setting.nodes).map(() => '')
  const observers: Explanations[] = []
  const factory = factoryFor(scenario, (config, { output, random, observer, links }) => {
    const { nodeId } = config
    const explanations: Explanations = new Explanations({
      nodeId,
      transport: { readings: () => [], refusals: () => [], addressesOf: () => [], foreign() {} },
      ring: () => node.ring,
      log: (_level, _subsystem, line) => {
        logs[nodeId - 1] += `${line}\n`
      },
      now: links.now,
      timeOfDay: links.now,
      hostsWanted: record => explanations.hostsAnswered(record, []),
      recorded() {},
    })
    const node = new ClusterNode({ config, output, random, observer, totemEvent: explanations.take.bind(explanations) })
    observers[nodeId - 1] = explanations
    return node
  })
  let reports: SickReport[] = []
  const { violations } = runScenario(
    { ...scenario, settleMs: 120_000 },
    {
      factory,
      observe: ({ kind }) => {
        if (kind === 'faultsEnd') reports = observers.map(each => each.sickness())
      },
    },
  )
  assert.deepEqual(violations, [])
  const named = reports.map(({ sick }) =>
    sick.map(({ from, nodeId, reason }) => `${from ? `${from}>` : ''}${nodeId} ${reason}`).join(),
  )
  return { logs, reports, named }
}

const lose = (senders: number[], receivers: number[]): Fault => ({
  kind: 'link',
  link: 0,
  senders,
  receivers,
  loss: 0.1,
  extraMs: 0,
  forMs: LONG,
})

describe('a node with packet loss', () => {
  it('is reported once by every node, itself included, with its loss rate', () => {
    const { named, reports, logs } = observe({ nodes: 3 }, [lose([1], [0, 2]), lose([0, 2], [1])], 15_000)
    assert.deepEqual(named, Array(3).fill('2 packet_loss'))
    assert.ok(Math.abs(reports[0]!.sick[0]!.loss! - 0.1) < 0.05)
    assert.equal(logs[0]!.match(/^Node 2 loses \d+ % of its packets; this has stalled the ring for/gm)?.length, 1)
    assert.match(logs[1]!, /^Node 2 \(this node\) loses/m)
  })
})

describe('a retransmitted token that overtakes the original on a second link', () => {
  it('is not counted as a token loss', () => {
    const delay: Fault = { kind: 'link', link: 0, senders: [0], receivers: [1], loss: 0, extraMs: 35, forMs: LONG }
    const seen = watch({ nodes: 3, links: 2, gapMs: 1000 }, [delay], 2000)
    assert.deepEqual(eventsOf(seen, 'tokenRecovered'), [])
  })
})

describe('a node that stalls the ring without leaving it', () => {
  for (const setting of [{ nodes: 3 }, { nodes: 3, links: 1, passive: [1] }]) {
    it(`is reported as unresponsive when it pauses repeatedly${'passive' in setting ? ', even if it behaves like a C daemon' : ''}`, () => {
      const { named, reports } = observe(setting, repeat(pause(1, 800), 6, 1000), 6000)
      assert.deepEqual(named, ['2 unresponsive', '', '2 unresponsive'])
      const { stallMs } = reports[0]!.sick[0]!
      assert.ok(stallMs > 2500 && stallMs <= 4800, `${stallMs}`)
    })
  }

  it('reports itself as unresponsive when its network port flaps', () => {
    const down: Fault = { kind: 'partition', sides: [[2], [0, 1]], forMs: 700 }
    assert.deepEqual(observe({ nodes: 3 }, repeat(down, 6, 1500), 9000).named, Array(3).fill('3 unresponsive'))
  })

  it('is correctly identified even if the ring includes a C daemon, which answers no health probes', () => {
    const { named } = observe({ nodes: 4, passive: [3] }, repeat(pause(1, 800), 5, 1000), 5000)
    assert.equal(named[0], '2 unresponsive')
  })
})

describe('crash loop detection', () => {
  for (const [how, faults] of [
    ['when the other nodes are notified of each crash', repeat({ kind: 'crash', host: 1, forMs: 1000 }, 5, 2000)],
    ['even if it restarts before any timeout expires', repeat(powerOff(1, 1000), 5, 2000)],
  ] as const) {
    it(`reports a node that crashes repeatedly, ${how}`, () => {
      const { named, logs } = observe({ nodes: 3, gapMs: 3000 }, faults, 10_000)
      assert.deepEqual(named, ['2 crash_loop', '', '2 crash_loop'])
      assert.match(logs[0]!, /^Node 2 is kept out .*, because it is in a crash loop/m)
    })
  }

  it('ignores a series of clean restarts', () => {
    const { named } = observe({ nodes: 3, gapMs: 3000 }, repeat({ kind: 'leave', host: 1, forMs: 1 }, 5, 2000), 10_000)
    assert.deepEqual(named, ['', '', ''])
  })
})

describe('a node that remove_slow_nodes has removed from the ring', () => {
  const SLOW = { nodes: 3, totem: { removesSlowNodes: true } }

  it('is named in a warning that a configuration reload did not reach it, until it rejoins', () => {
    const warningsAt = (ms: number) => observe(SLOW, [pause(1, 1000)], ms).reports.map(missedReloadWarning)
    assert.match(warningsAt(900)[0]!, /did not reach node 2, which is kept out/)
    assert.match(warningsAt(1300)[1]!, /did not reach the other nodes, because this node is kept out/)
    assert.deepEqual(warningsAt(2500), [undefined, undefined, undefined])
  })

  it('is no longer given as the cause of lost quorum once the other nodes have failed', () => {
    const faults = [pause(1, 1000), at(1200, powerOff(0)), at(1200, powerOff(2))]
    const adviceAt = (ms: number) => keptOutAdvice(observe(SLOW, faults, ms).reports[1]!)
    assert.match(adviceAt(1300)!, /^this node is kept out/)
    assert.equal(adviceAt(12_000), undefined)
  })

  it('is not logged as readmitted if it stalls again while it joins', () => {
    const { logs } = observe(SLOW, [cut(1, 2), cut(2, 1), ...repeat(pause(2, 200), 12, 400, 600)], 5000)
    assert.match(logs[0]!, /same members: node 3 stalled the ring while joining, and was not admitted/)
  })

  it('reports its removal, and so do the remaining nodes', () => {
    const { logs, reports } = observe(
      { nodes: 3, totem: { removesSlowNodes: true } },
      repeat(pause(1, 800), 4, 1000),
      4000,
    )
    assert.match(logs[0]!, /^Node 2 was removed, because it stalled the ring for \d+ ms.*^Node 2 was readmitted/ms)
    assert.deepEqual(
      reports.map(({ keptOut }) => keptOut.map(({ nodeId }) => nodeId)),
      [[2], [2], [2]],
    )
    assert.match(logs[0]!, /stall_ms=(\d+)\nMembership explained: node 2 was removed.* took_ms=\1$/m)
    assert.match(logs[1]!, /this node lost nodes 1, 3: it was removed, because it stalled the ring/)
  })
})

describe('the explanations, compared with the injected faults,', () => {
  /** Returns how many faults were named. */
  function explain(setting: Setting, faults: (Fault | ScheduledFault)[], forMs: number, more: Partial<Scenario> = {}) {
    const totem = { delaysReadmission: true, seqnoUnchangedConst: 4, parksToken: true, ...setting.totem }
    const { scenario } = scenarioOf({ links: 1, ...setting, totem }, faults, forMs)
    const { violations, counts } = runScenario({ ...scenario, ...more }, { explains: true })
    assert.deepEqual(violations, [])
    return counts[FAULTS_NAMED]
  }

  it('report no packet loss after quick clean restarts', () => {
    assert.equal(explain({ nodes: 3 }, repeat({ kind: 'leave', host: 2, forMs: 700 }, 3, 4000), 12_000), 3)
  })

  it('report no packet loss after a quick reboot, during which no host refuses the pings', () => {
    assert.equal(explain({ nodes: 3 }, repeat(powerOff(2, 200), 6, 3100), 20_000), 6)
  })

  it('report no restart of a new node that one member cannot reach at first', () => {
    assert.equal(explain({ nodes: 4 }, [cut(2, 3, 14_000), cut(3, 2, 14_000)], 20_000, { startMs: [0, 0, 0, 9000] }), 2)
  })

  it('report no restart of a node with a slow clock that returns from a partition', () => {
    const partition: Fault = { kind: 'partition', sides: [[2], [0, 1]], forMs: 9000 }
    assert.equal(explain({ nodes: 3 }, [at(60_000, partition)], 75_000, { clockRates: [1, 1, 0.9] }), 1)
  })

  it('say that a crash is only a guess if a firewall may have refused the packets', () => {
    const firewall: Fault = {
      kind: 'firewall',
      hosts: [2],
      link: 0,
      count: 1,
      incoming: true,
      outgoing: true,
      forMs: LONG,
    }
    assert.equal(explain({ nodes: 3 }, [firewall], 12_000), 1)
  })

  for (const [what, seed] of [
    ['a delayed leave message of an earlier run', 112],
    ['a delayed join of an earlier run', 672],
    ['a node that sends no joins, because it has installed another ring', 906],
    ['a third node that sends no joins while it forms another ring', 939],
  ] as const) {
    it(`name a cause that has happened for ${what} (seed ${seed})`, () => {
      assert.deepEqual(runSeed(seed, {}, { explains: true }).violations, [])
    })
  }

  it('accuse no healthy node or network in random runs, and name the cause of most faults', () => {
    const all = new Counts()
    // Seed 1 has more faults than all of these together, and they are too short to be named.
    for (let seed = 2; seed <= 16; seed++) {
      const { violations, counts } = runSeed(seed, { sick: true, removesSlowNodes: seed % 2 === 0 }, { explains: true })
      assert.deepEqual(violations, [], `seed ${seed}`)
      all.addAll(counts)
    }
    const { [FAULTS_NAMED]: named = 0, [FAULTS_INJECTED]: injected = 0 } = all.totals
    assert.ok(named / injected >= 0.7, `${named} of ${injected}`)
  })
})
