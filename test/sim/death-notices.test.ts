// Failure detection with default settings: a death notice removes a node early, nothing else does, and neither a
// notice nor a partial cut costs a quorum that the timeouts would keep.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SimDeathNotice } from '../../src/sim/death-notice.js'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { runSeed } from '../../src/sim/run.js'
import { formatFailure } from '../../src/sim/trace.js'
import { eventsOf, type Seen, type Setting, watchCluster } from '../support/sim/watched-cluster.js'

const LONG = 1e6
const NETWORKS: readonly (readonly [string, Partial<Setting>])[] = [
  ['udpu', {}],
  ['knet with two links', { links: 2 }],
]

function watch(setting: Setting, faults: readonly (Fault | ScheduledFault)[], watchMs: number): Seen {
  const seen = watchCluster({ quorum: {}, ...setting }, faults, watchMs)
  assert.deepEqual(seen.result.violations, [], formatFailure(seen.result))
  return seen
}

const crash = (host: number, forMs = LONG): Fault => ({ kind: 'crash', host, forMs })
const removedEarly = (seen: Seen) => [...new Set(eventsOf(seen, 'failedByEvidence').flatMap(({ nodeIds }) => nodeIds))]

function assertRing(seen: Seen, members: number[], withinMs = LONG): void {
  for (const nodeId of members) assert.deepEqual(seen.rings.get(nodeId), members, `node ${nodeId}`)
  assert.ok(seen.lastChangeMs <= withinMs, `after ${seen.lastChangeMs} ms`)
}

for (const [name, network] of NETWORKS) {
  describe(`a killed daemon on the transport ${name}`, () => {
    it('is removed from the membership within 0.3 s, wherever it is in the ring', () => {
      for (const host of [0, 1, 2]) {
        const others = [1, 2, 3].filter(nodeId => nodeId !== host + 1)
        assertRing(watch({ nodes: 3, seed: host + 1, ...network }, [crash(host)], 1000), others, 300)
      }
      assertRing(watch({ nodes: 2, quorum: { quorum: { two_node: 1 } }, ...network }, [crash(0)], 1000), [2], 300)
    })

    it('is removed within 0.3 s even if others are killed too, or if the ring has C daemons', () => {
      assertRing(watch({ nodes: 7, ...network }, [crash(2), crash(3), crash(4)], 1000), [1, 2, 6, 7], 300)
      assertRing(watch({ nodes: 5, passive: [0, 3, 4], ...network }, [crash(2)], 1000), [1, 2, 4, 5], 300)
    })

    it('is removed within 0.3 s even if it has crashed and restarted before', () => {
      const seen = watch({ nodes: 3, ...network }, [{ atMs: -9000, fault: crash(1, 500) }, crash(1)], 1000)
      assertRing(seen, [1, 3], 300)
    })

    it('is removed only by timeout if it is a C daemon, its host is down too, or early removal is off', () => {
      const cases: [Partial<Setting>, Fault][] = [
        [{ passive: [1] }, crash(1)],
        [{}, { kind: 'poweroff', host: 1, forMs: LONG }],
        [{ totem: { usesDeathNotices: false } }, crash(1)],
      ]
      for (const [setting, fault] of cases)
        assert.equal(watch({ nodes: 3, ...setting, ...network }, [fault], 2500).changes, 0)
    })

    it('causes no loss of quorum if it restarts while another node is down', () => {
      const seen = watch({ nodes: 3, ...network }, [{ atMs: -5000, fault: crash(2) }, crash(1, 1500)], 15_000)
      assert.deepEqual(
        eventsOf(seen, 'deathNoticeAccepted').map(({ isDeferred }) => isDeferred),
        [true],
      )
      assertRing(seen, [1, 2])
      assert.deepEqual(seen.lostQuorum, [])
    })

    it('causes no loss of quorum even if it has the deciding votes or wins ties', () => {
      const weighted = watch({ nodes: 3, quorum: { votes: { 2: 3 } }, ...network }, [crash(1, 1500)], 9000)
      const ties = { nodes: 2, quorum: { quorum: { auto_tie_breaker: 1 } }, ...network }
      for (const seen of [weighted, watch(ties, [crash(0, 1500)], 9000)])
        assert.deepEqual([removedEarly(seen), seen.lostQuorum], [[], []])
      assertRing(watch(ties, [crash(1)], 1000), [1], 300)
    })

    it('causes no loss of quorum if a second node fails at the same time and one of the two returns', () => {
      const off: Fault = { kind: 'poweroff', host: 2, forMs: LONG }
      for (const restartMs of [200, 1000, 2500]) {
        for (const other of [off, crash(2), { atMs: 30, fault: crash(2) }]) {
          const seen = watch({ nodes: 3, ...network }, [crash(1, restartMs), other], 20_000)
          assertRing(seen, [1, 2])
          assert.deepEqual(seen.lostQuorum, [], `${restartMs} ms, ${JSON.stringify(other)}`)
        }
      }
    })

    it('causes no loss of quorum if one member misses the crash notification while another is paused', () => {
      const actions: Setting['actions'] = [[-1, ({ hosts }) => hosts[1]!.deathNotice!.setRecipients([1, 4])]]
      const pause: Fault = { kind: 'pause', host: 3, forMs: 7000, inputFirst: true }
      assert.deepEqual(
        watch({ nodes: 4, actions, ...network }, [crash(1), pause], 20_000).lostQuorum.filter(id => id !== 4),
        [],
      )
    })

    it('causes no loss of quorum in a series of crashes and restarts while another host is powered off', () => {
      const off = (host: number, forMs: number): Fault => ({ kind: 'poweroff', host, forMs })
      const histories: [nodes: number, faults: (Fault | ScheduledFault)[]][] = [
        [4, [off(3, 6000), crash(2, 1000), { atMs: 2000, fault: crash(1, 500) }]],
        [5, [off(4, LONG), crash(1, 1500), { atMs: 1000, fault: crash(3, 9000) }]],
      ]
      for (const [nodes, faults] of histories)
        assert.ok(!watch({ nodes, ...network }, faults, 25_000).lostQuorum.includes(1), `${nodes} nodes`)
    })

    it('does not cause a paused node to be removed before the token and consensus timeouts expire', () => {
      const pause: Fault = { kind: 'pause', host: 2, forMs: 8000, inputFirst: true }
      for (const passive of [[], [0], [0, 2, 4]]) {
        const seen = watch({ nodes: 5, passive, ...network }, [crash(1), pause], 15_000)
        assertRing(seen, [1, 3, 4, 5])
        assert.deepEqual(
          eventsOf(seen, 'silentProcessors').filter(({ nodeId }) => nodeId !== 3),
          [],
          `C: ${passive}`,
        )
      }
    })
  })

  describe(`a false crash notification about a running daemon, on the transport ${name}`, () => {
    const send = (incarnation: number): NonNullable<Setting['actions']> => {
      const notice = new SimDeathNotice(2, incarnation)
      notice.setRecipients([1, 3])
      return [[0, (simulation, now) => simulation.hosts[1]!.sendDeathNotice(now, notice)]]
    }

    it("is rejected if it has a wrong secret, or the secret of the daemon's previous run", () => {
      const forged = watch({ nodes: 3, actions: send(77), ...network }, [], 2000)
      const replayed = watch({ nodes: 3, actions: send(1), ...network }, [{ atMs: -9000, fault: crash(1, 100) }], 2000)
      for (const seen of [forged, replayed]) {
        assert.equal(seen.changes, 0)
        assert.notDeepEqual(eventsOf(seen, 'deathNoticeRejected'), [])
      }
    })
  })

  describe(`firewalls that reject packets for one second, on the transport ${name}`, () => {
    it('cause no membership change, on any hosts and in any direction', () => {
      const totem = { tokenTimeoutMs: 10_000, consensusMs: 12_000 }
      for (const hosts of [[1], [0, 2], [0, 1, 2]]) {
        for (const [incoming, outgoing] of [
          [true, false],
          [false, true],
          [true, true],
        ] as const) {
          const fault: Fault = { kind: 'firewall', hosts, link: 0, count: 2, incoming, outgoing, forMs: 1000 }
          assert.equal(watch({ nodes: 3, totem, ...network }, [fault], 25_000).changes, 0, JSON.stringify(fault))
        }
      }
    })
  })
}

describe('an idle ring with early removal of failed nodes', () => {
  const packetsInTenSeconds = (setting: Partial<Setting>): number => {
    const sent: number[] = []
    const actions = [0, 10_000].map((atMs): NonNullable<Setting['actions']>[number] => [
      atMs,
      ({ network }) => sent.push(network.sent),
    ])
    watch({ nodes: 4, actions, ...setting }, [], 11_000)
    return sent[1]! - sent[0]!
  }

  it('sends no more packets than a ring without early removal', () => {
    assert.ok(packetsInTenSeconds({}) < 1.05 * packetsInTenSeconds({ totem: { usesDeathNotices: false } }))
  })
})

describe('a ring member that runs an older release', () => {
  it('does not remove a live node whose firewall briefly rejects packets', () => {
    for (const passive of [[], [2, 3]]) {
      const reject: Fault = { kind: 'reject', host: 1, senders: [0, 2, 3], link: 0, forMs: 1000 }
      const seen = watch({ nodes: 4, older: [0], passive }, [reject], 10_000)
      assert.deepEqual([removedEarly(seen), seen.changes], [[], 0])
    }
  })

  it('removes a killed node as quickly as the newer members, which are notified of the crash', () => {
    assertRing(watch({ nodes: 5, older: [0] }, [crash(2)], 1000), [1, 2, 4, 5], 300)
  })
})

describe('a partial network partition among nodes with unequal votes', () => {
  const cuts = (...pairs: [number, number][]): Fault[] =>
    pairs.flatMap(([a, b]): Fault[] => [
      { kind: 'cut', from: a - 1, to: b - 1, forMs: LONG },
      { kind: 'cut', from: b - 1, to: a - 1, forMs: LONG },
    ])
  const CASES: readonly (readonly [name: string, setting: Setting, faults: Fault[], wanted: number[]])[] = [
    ['the node that has a vote', { nodes: 3, quorum: { votes: { 1: 0 } } }, cuts([1, 3]), [2, 3]],
    ['a smaller set that has quorum', { nodes: 5, quorum: { votes: { 5: 4 } } }, cuts([5, 1], [5, 2], [5, 3]), [4, 5]],
    ['the quorate set with more votes', { nodes: 5, quorum: { votes: { 5: 2 } } }, cuts([4, 5]), [1, 2, 3, 5]],
    [
      'the half that has the tie-breaker',
      { nodes: 4, quorum: { quorum: { auto_tie_breaker: 1, auto_tie_breaker_node: 'highest' } } },
      cuts([1, 3], [1, 4], [2, 4]),
      [3, 4],
    ],
  ]

  for (const [name, setting, faults, wanted] of CASES) {
    it(`leaves ${name} in the surviving ring`, () => {
      for (const [seed, network] of [1, 2, 3].flatMap(seed => NETWORKS.map(([, each]) => [seed, each] as const))) {
        const seen = watch({ ...setting, seed, ...network }, faults, 60_000)
        assertRing(seen, wanted, 30_000)
        assert.deepEqual(
          seen.lostQuorum.filter(nodeId => wanted.includes(nodeId)),
          [],
          `seed ${seed}`,
        )
      }
    })
  }

  it('still leaves the best-ranked set of nodes in the ring if a node rejoins during the partition', () => {
    const cases: [Setting, Fault[], returning: number, wanted: number[]][] = [
      [{ nodes: 3, quorum: { votes: { 1: 3, 3: 2 } } }, cuts([2, 3]), 3, [1, 3]],
      [{ nodes: 3, quorum: { votes: { 2: 0 } } }, cuts([2, 3]), 3, [1, 3]],
      [{ nodes: 5, quorum: { votes: { 1: 2, 3: 0, 4: 2 } } }, cuts([4, 5]), 4, [1, 2, 3, 4]],
    ]
    for (const [setting, faults, nodeId, wanted] of cases) {
      const away: ScheduledFault = { atMs: -9000, fault: { kind: 'leave', host: nodeId - 1, forMs: 10_000 } }
      const seen = watch(setting, [away, ...faults], 90_000)
      assertRing(seen, wanted, 30_000)
      assert.deepEqual(
        eventsOf(seen, 'gatherEntered').filter(({ ms }) => ms > 30_000),
        [],
      )
    }
  })

  it('is resolved by node count, not votes, while a member runs an older release', () => {
    assertRing(watch({ nodes: 3, older: [1], quorum: { votes: { 1: 0 } } }, cuts([1, 3]), 60_000), [1, 2], 30_000)
  })
})

describe('a crash notification from a node that announced its authentication hash in the Totem COMMIT state', () => {
  it('removes the dead node from the membership', () => {
    assert.deepEqual(runSeed(206_903, { sick: true }).violations, [])
  })
})

/** Node 3 runs release 0.5.0, which has no run ids, from its next start on; or this release again. */
const runIdsOf3 = (atMs: number, hasRunIds: boolean): NonNullable<Setting['actions']>[number] => [
  atMs,
  ({ hosts }) => Object.assign(hosts[2]!, { hasRunIds }),
]
const WITHOUT_RUN_IDS: Setting = { nodes: 3, actions: [runIdsOf3(-9000, false)] }
const RESTART_OF_3: ScheduledFault = { atMs: -8000, fault: { kind: 'leave', host: 2, forMs: 50 } }

/** For each time that node 2 has lost node 3, whether a leave message has proved its exit. */
const leavesOf3 = (seen: Seen): boolean[] =>
  eventsOf(seen, 'membershipFormed')
    .filter(({ nodeId, left, ms }) => nodeId === 2 && left.includes(3) && ms >= 0)
    .map(({ unannounced }) => !unannounced.includes(3))

describe('the leave message of a run without the ring id file, delayed until the next run has joined', () => {
  const stray: Fault = { kind: 'stray', host: 2, forMs: 5000, lateMs: 12_000 }
  const CASES: Readonly<Record<string, Partial<Setting>>> = {
    'in a ring of this release': {},
    'on knet': { links: 2 },
    'beside a C daemon that forwards the commit token': { nodes: 4, passive: [3] },
    'if that run was rolled back to 0.5.0': { actions: [runIdsOf3(-1, false), runIdsOf3(1, true)] },
    'if the next run is rolled back to 0.5.0': { actions: [runIdsOf3(1, false)] },
  }

  for (const [name, setting] of Object.entries(CASES)) {
    it(`proves no exit of the running process ${name}`, () => {
      const seen = watch({ nodes: 3, ...setting }, [stray], 30_000)
      assert.ok(!leavesOf3(seen).includes(true))
      assert.ok(seen.rings.get(2)!.includes(3))
    })
  }

  it('proves no exit in random histories', () => {
    for (let seed = 1; seed <= 40; seed++) {
      const result = runSeed(seed, { faults: ['disk', 'clog'] })
      assert.deepEqual(result.violations, [], formatFailure(result))
    }
  })
})

describe('the exit of the run that is in the ring', () => {
  const SETTINGS: Readonly<Record<string, Setting>> = {
    'with a run id': { nodes: 3 },
    'without a run id': WITHOUT_RUN_IDS,
    'between C daemons': { nodes: 4, passive: [0, 3] },
  }

  for (const [name, setting] of Object.entries(SETTINGS)) {
    it(`is proved at once by its leave message or death notice, ${name}`, () => {
      const left = watch(setting, [RESTART_OF_3, { kind: 'leave', host: 2, forMs: LONG }], 300)
      assert.deepEqual(leavesOf3(left), [true])
      const crashed = watch(setting, [RESTART_OF_3, crash(2)], 300)
      assert.deepEqual(removedEarly(crashed), [3])
    })
  }

  it('is proved by its death notice if it has started without its ring id file', () => {
    const lost: Fault = { kind: 'crash', host: 2, forMs: 500, disk: { kind: 'lost' } }
    assertRing(watch({ nodes: 3 }, [{ atMs: -9000, fault: lost }, crash(2)], 1000), [1, 2], 300)
  })
})

describe('a leave message that arrives after its sender has restarted and rejoined', () => {
  it('does not prove that the new process has exited, with or without run ids', () => {
    const faults: ScheduledFault[] = [
      { atMs: 0, fault: { kind: 'clog', from: 2, to: 1, forMs: 600 } },
      { atMs: 10, fault: { kind: 'leave', host: 2, forMs: 50 } },
      { atMs: 580, fault: { kind: 'leave', host: 0, forMs: LONG } },
      { atMs: 601, fault: { kind: 'pause', host: 2, forMs: LONG, inputFirst: true } },
    ]
    for (const setting of [{ nodes: 3 }, WITHOUT_RUN_IDS])
      assert.equal(leavesOf3(watch(setting, [RESTART_OF_3, ...faults], 12_000)).at(-1), false)
  })
})

describe('a death notice that arrives with its join after their sender has restarted and rejoined', () => {
  it('does not prove that the next run has exited, with or without run ids', () => {
    const faults: ScheduledFault[] = [
      { atMs: 0, fault: crash(2, 500) },
      { atMs: 400, fault: { kind: 'clog', from: 2, to: 1, forMs: 2600 } },
      { atMs: 900, fault: crash(2, 100) },
      { atMs: 2995, fault: { kind: 'pause', host: 2, forMs: LONG, inputFirst: true } },
    ]
    for (const setting of [{ nodes: 3 }, WITHOUT_RUN_IDS]) {
      const seen = watch(setting, [RESTART_OF_3, ...faults], 15_000)
      assertRing(seen, [1, 2])
      assert.deepEqual(
        eventsOf(seen, 'deathNoticeAccepted').filter(({ ms }) => ms > 2900),
        [],
      )
    }
  })
})
