// Cuts between some nodes while the others hear all nodes: the cluster settles on a largest fully connected set, keeps
// it, and reports the broken paths. `CUT_SEEDS` runs more of the random patterns.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { Prng } from '../../src/sim/prng.js'
import { SHORT_TIMERS } from '../../src/sim/scenario.js'
import { formatFailure } from '../../src/sim/trace.js'
import { eventsOf, type Seen, type Setting, watchCluster } from '../support/sim/watched-cluster.js'

const SEEDS = Number(process.env.CUT_SEEDS ?? 8)
/** In these patterns, the nodes outside the largest set form rings of their own several times. */
const HARD_SEEDS = [98, 659, 1124]
const ROUND_MS = SHORT_TIMERS.tokenTimeoutMs + SHORT_TIMERS.consensusMs
const WATCH_MS = 20 * ROUND_MS
const TIMERS = { ...SHORT_TIMERS, removesDeadDaemons: true, repeatsEarly: true, delaysReadmission: true }

/** A direction between two node ids. */
type Way = readonly [from: number, to: number]

const both = (a: number, b: number): Way[] => [
  [a, b],
  [b, a],
]
const cut = ([from, to]: Way): Fault => ({ kind: 'cut', from: from - 1, to: to - 1, forMs: 1e6 })

function watch(setting: Setting, ways: readonly Way[], more: readonly (Fault | ScheduledFault)[] = []): Seen {
  const seen = watchCluster({ totem: TIMERS, gapMs: 2000, ...setting }, [...ways.map(cut), ...more], WATCH_MS)
  const story = `${JSON.stringify({ ...setting, ways })} ${formatFailure(seen.result)}`
  assert.deepEqual(seen.result.violations, [], story)
  assert.ok(seen.lastChangeMs < WATCH_MS / 2, `a change after ${seen.lastChangeMs} ms: ${story}`)
  return seen
}

function largestRing({ rings }: Seen): readonly number[] {
  return [...rings.values()].reduce((a, b) => (b.length > a.length ? b : a))
}

function namedBy(seen: Seen, nodeId: number): string[] {
  const named = eventsOf(seen, 'waysBroken').findLast(event => event.nodeId === nodeId)
  return (named?.ways ?? []).map(({ from, to }) => `${from}>${to}`).sort()
}

/** Finds the size of the largest fully connected set by trying all subsets. */
function largestSize(nodes: number, ways: readonly Way[]): number {
  let best = 0
  for (let set = 0; set < 1 << nodes; set++) {
    const has = (nodeId: number) => (set & (1 << (nodeId - 1))) !== 0
    if (!ways.some(way => way.every(has))) best = Math.max(best, set.toString(2).replaceAll('0', '').length)
  }
  return best
}

for (const [name, network] of [
  ['udpu', {}],
  ['knet', { links: 1 }],
] as const) {
  describe(`a cluster in which some nodes cannot reach each other, over ${name}`, () => {
    it('drops one node of a disconnected pair, and the remaining nodes report the broken path', () => {
      for (let seed = 1; seed <= 5; seed++) {
        const seen = watch({ nodes: 4, seed, ...network }, both(2, 3))
        assert.deepEqual(largestRing(seen), [1, 2, 4])
        assert.equal(seen.changes, 1)
        for (const nodeId of [1, 2, 4]) assert.deepEqual(namedBy(seen, nodeId), ['2>3', '3>2'])
      }
    })

    it('drops a node that receives from few peers, rather than the peers that it cannot hear', () => {
      const seen = watch(
        { nodes: 5, ...network },
        [2, 3, 5].map(from => [from, 1]),
      )
      assert.deepEqual(largestRing(seen), [2, 3, 4, 5])
      assert.equal(seen.changes, 1)
    })

    it('drops only the worst-connected node, even if silent hosts are removed early', () => {
      const totem = { ...TIMERS, tokenTimeoutMs: 3000, consensusMs: 3600, removesSilentHosts: true }
      const seen = watch({ nodes: 5, totem, ...network }, [...both(1, 2), ...both(1, 3)])
      assert.deepEqual(largestRing(seen), [2, 3, 4, 5])
    })

    it('does not let a returning node displace a member', () => {
      const away: Fault = { kind: 'crash', host: 0, forMs: 2 * ROUND_MS }
      const seen = watch({ nodes: 4, ...network }, both(1, 2), [away])
      assert.deepEqual(largestRing(seen), [2, 3, 4])
    })

    it('readmits a dropped node once the peer that it could not reach is gone', () => {
      const dies: ScheduledFault = { atMs: 4 * ROUND_MS, fault: { kind: 'crash', host: 1, forMs: 1e6 } }
      assert.deepEqual(watch({ nodes: 4, ...network }, both(2, 3), [dies]).rings.get(3), [1, 3, 4])
    })
  })
}

describe('a node whose cable is reconnected just before the consensus timeout', () => {
  it('displaces no node that stayed connected, although its links come up one after the other', () => {
    for (const links of [{}, { links: 1 }]) {
      for (let backMs = 5800; backMs <= 7800; backMs += 200) {
        const faults = [both(1, 2), both(1, 3)].flatMap((ways, i) =>
          ways.map(way => ({ ...cut(way), forMs: backMs + 800 * i })),
        )
        const seen = watchCluster({ nodes: 3, quorum: {}, ...links }, faults, 20_000)
        const left = eventsOf(seen, 'membershipFormed').flatMap(({ nodeId, left }) => (nodeId === 1 ? [] : left))
        assert.deepEqual(
          left.filter(nodeId => nodeId !== 1),
          [],
          `${backMs} ms, ${JSON.stringify(links)}`,
        )
      }
    }
  })
})

describe('a knet link that flaps', () => {
  it('stops disrupting the other nodes after its second outage, even if outages exceed the timeouts', () => {
    for (const forMs of [5000, 9000]) {
      const everyMs = forMs + 1500
      const flaps = Array.from(
        { length: 10 },
        (_, i): ScheduledFault => ({
          atMs: i * everyMs,
          fault: { kind: 'partition', sides: [[0], [1, 2]], forMs },
        }),
      )
      const seen = watchCluster({ nodes: 3, links: 1 }, flaps, 10 * everyMs - 1500)
      const stalls = eventsOf(seen, 'gatherEntered').filter(({ nodeId, ms }) => nodeId === 2 && ms > 3 * everyMs)
      assert.deepEqual(stalls, [], `${forMs} ms`)
    }
  })
})

describe('several random link failures among four to eight nodes', () => {
  it('leave a ring as large as the largest fully connected set of nodes', () => {
    for (const seed of new Set([...Array.from({ length: SEEDS }, (_, i) => i + 1), ...HARD_SEEDS])) {
      const prng = new Prng(seed, 'cuts')
      const nodes = 4 + prng.int(5)
      const ways = Array.from({ length: 2 + prng.int(3) }, (): Way[] => {
        const from = 1 + prng.int(nodes)
        const to = 1 + ((from + prng.int(nodes - 1)) % nodes)
        return prng.chance(0.5) ? both(from, to) : [[from, to]]
      }).flat()
      const ring = largestRing(watch({ nodes, seed }, ways))
      assert.ok(ring.length >= largestSize(nodes, ways), `seed ${seed}: {${ring}} of ${nodes}, ${JSON.stringify(ways)}`)
    }
  })
})
