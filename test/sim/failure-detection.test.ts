// The opt-in detectors, by refusals and by silence, with the default timers: how soon a failed node is gone, and what
// does not count as evidence. `npm run bench alarms` runs false evidence for a whole day.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Fault, ScheduledFault } from '../../src/sim/faults.js'
import { QUIET_NETWORK } from '../../src/sim/network.js'
import { factoryFor } from '../../src/sim/run.js'
import { defaultTimers, generateScenario, type Scenario } from '../../src/sim/scenario.js'
import { Simulation } from '../../src/sim/simulation.js'
import { formatFailure } from '../../src/sim/trace.js'
import { wireOfHost } from '../../src/sim/wire.js'
import { eventsOf, IDLE, type Seen, type Setting, watchCluster } from '../support/sim/watched-cluster.js'

const LONG = 1e6
const WITH_KEY = { removesSilentHosts: true }
/** Each network with the sizes of its rings. */
const NETWORKS: readonly (readonly [string, Partial<Setting>, readonly number[]])[] = [
  ['udpu', {}, [2, 3, 32]],
  ['knet', { links: 1 }, [2, 3, 12]],
  ['knet with two links', { links: 2 }, [3]],
]

function watch(setting: Setting, faults: readonly (Fault | ScheduledFault)[], watchMs: number): Seen {
  const totem = { usesDeathNotices: false, removesDeadDaemons: true, ...setting.totem }
  const seen = watchCluster({ ...setting, totem }, faults, watchMs)
  assert.deepEqual(seen.result.violations, [], formatFailure(seen.result))
  return seen
}

const hosts = (nodes: number) => Array.from({ length: nodes }, (_, host) => host)
const allBut = (nodes: number, ...gone: number[]) => hosts(nodes).filter(host => !gone.includes(host))

function assertGone(seen: Seen, nodes: number, gone: number[], withinMs: number): void {
  const others = allBut(nodes, ...gone).map(host => host + 1)
  for (const nodeId of others) assert.deepEqual(seen.rings.get(nodeId), others, `node ${nodeId}`)
  assert.ok(seen.lastChangeMs <= withinMs, `after ${seen.lastChangeMs} ms`)
}

function assertUndisturbed(seen: Seen): void {
  assert.deepEqual(eventsOf(seen, 'failedByEvidence'), [])
  assert.equal(seen.changes, 0)
}

for (const [name, network, sizes] of NETWORKS) {
  describe(`a daemon that crashes (transport: ${name})`, () => {
    const crash = (host: number): Fault => ({ kind: 'crash', host, forMs: LONG })

    for (const nodes of sizes) {
      it(`is removed from a ring of ${nodes} within 0.3 s`, () => {
        for (const host of nodes > 8 ? [0] : hosts(nodes)) {
          assertGone(watch({ nodes, seed: host + 1, ...network }, [crash(host)], 1000), nodes, [host], 300)
        }
      })
    }

    it("is removed without extra delay from a busy ring, whose traffic exhausts the host's ICMP rate limit", () => {
      assertGone(watch({ nodes: 3, gapMs: 10, ...network }, [crash(1)], 1000), 3, [1], 300)
    })

    it('is detected even if only one node sends liveness probes, wherever that node is in the ring', () => {
      for (const host of network.links === undefined ? [0, 3, 5] : [3]) {
        assertGone(watch({ nodes: 6, passive: allBut(6, 1), ...network }, [crash(host)], 1000), 6, [host], 300)
      }
    })

    it('is removed when both its neighbours crash too, although no surviving node was probing it', () => {
      assertGone(watch({ nodes: 7, ...network }, [2, 3, 4].map(crash), 3000), 7, [2, 3, 4], 600)
    })

    it('is removed from a ring of 8 within 0.3 s, without waiting for the join messages to be repeated', () => {
      for (const host of network.links === undefined ? hosts(8) : [3]) {
        const seen = watch({ nodes: 8, seed: host + 1, ...network }, [crash(host)], 1000)
        assertGone(seen, 8, [host], 300)
        const agreementMs = seen.lastChangeMs - eventsOf(seen, 'failedByEvidence')[0]!.ms
        assert.ok(agreementMs < defaultTimers(8).joinMs / 2, `${agreementMs} ms after the verdict on host ${host}`)
      }
    })

    it('is reported as failed on every node, together with the evidence of the crash', () => {
      const verdicts = eventsOf(watch({ nodes: 6, ...network }, [crash(2)], 1000), 'failedByEvidence')
      assert.deepEqual(verdicts.map(({ nodeId }) => nodeId).sort(), [1, 2, 4, 5, 6])
      for (const { nodeIds, evidence } of verdicts) assert.deepEqual([nodeIds, evidence], [[3], 'refused'])
    })

    it('stays a member until the timeouts expire if the detection of dead daemons is off', () => {
      assertUndisturbed(watch({ nodes: 3, totem: { removesDeadDaemons: false }, ...network }, [crash(1)], 2500))
    })
  })

  describe(`ICMP port-unreachable errors for a running daemon (transport: ${name})`, () => {
    const forge = (from: number, to: number): Fault => ({ kind: 'forge', from, to, everyMs: 2, forMs: 600 })

    it('do not get the daemon removed from the ring if a firewall rejects its packets only briefly', () => {
      for (const host of network.links === undefined ? hosts(4) : [network.links]) {
        const reject: Fault = { kind: 'reject', host, senders: allBut(4, host), link: 0, forMs: 600 }
        assertUndisturbed(watch({ nodes: 4, seed: host + 1, ...network }, [reject], 6000))
      }
    })

    it('do not get the daemon removed if no liveness probe was sent to it before a membership change began', () => {
      const faults: ScheduledFault[] = [
        { atMs: 0, fault: forge(2, 0) },
        // The token stalls at node 5, and the first join of node 3 is late.
        { atMs: -50, fault: { kind: 'pause', host: 4, forMs: 700, inputFirst: true } },
        { atMs: 490, fault: { kind: 'pause', host: 2, forMs: 50, inputFirst: true } },
        { atMs: 500, fault: { kind: 'interface', host: 0 } },
      ]
      assert.deepEqual(eventsOf(watch({ nodes: 5, ...network }, faults, 6000), 'failedByEvidence'), [])
    })

    it('do not get the daemon removed from the ring if they are forged, even for a ring neighbour', () => {
      for (const from of [1, 2]) assertUndisturbed(watch({ nodes: 5, ...network }, [forge(from, 0)], 6000))
    })

    it('do not get a C daemon removed from the ring if they are forged', () => {
      for (const from of [1, 2]) {
        assertUndisturbed(watch({ nodes: 4, passive: [1, 2], ...network }, [forge(from, 3)], 6000))
      }
    })

    it('do not get the daemon removed while it is paused, if earlier such errors were false alarms', () => {
      const pause: ScheduledFault = { atMs: 300, fault: { kind: 'pause', host: 1, forMs: 400, inputFirst: true } }
      const seldom: Fault = { kind: 'forge', from: 1, to: 0, everyMs: 70, forMs: 700 }
      assertUndisturbed(watch({ nodes: 3, ...network }, [seldom, pause], 6000))
    })

    it('do not get the daemon removed from the ring if it has restarted immediately', () => {
      const seen = watch({ nodes: 3, ...network }, [{ kind: 'crash', host: 1, forMs: 90 }], 15_000)
      assert.deepEqual(eventsOf(seen, 'failedByEvidence'), [])
      assert.deepEqual(seen.rings.get(1), [1, 2, 3])
    })

    it("do not get the daemon removed by a peer that was paused when the daemon's probe replies arrived", () => {
      const faults: ScheduledFault[] = [
        { atMs: 0, fault: { kind: 'forge', from: 2, to: 0, everyMs: 1, forMs: 2 } },
        // The answer of node 3 is late, and waits in the socket of node 1.
        { atMs: 0, fault: { kind: 'pause', host: 2, forMs: 50, inputFirst: true } },
        { atMs: 3, fault: { kind: 'pause', host: 0, forMs: 400, inputFirst: false } },
      ]
      assertUndisturbed(watch({ nodes: 5, ...network }, faults, 6000))
    })
  })

  describe(`the detection of silent hosts (transport: ${name})`, () => {
    const cutOff = (nodes: number, host: number): Fault => ({
      kind: 'partition',
      sides: [[host], allBut(nodes, host)],
      forMs: LONG,
    })

    it('is off by default, so a silent host stays a member until the timeouts expire', () => {
      assertUndisturbed(watch({ nodes: 3, ...network }, [cutOff(3, 1)], 2500))
    })

    for (const nodes of sizes) {
      it(`removes a silent host from a ring of ${nodes} within 1.5 s`, () => {
        const off: Fault = { kind: 'poweroff', host: 0, forMs: LONG }
        const seen = watch({ nodes, totem: WITH_KEY, ...network }, [nodes === 3 ? cutOff(3, 0) : off], 2000)
        assertGone(seen, nodes, [0], 1500)
        assert.ok(eventsOf(seen, 'failedByEvidence').every(({ evidence }) => evidence === 'silent'))
      })
    }

    it('removes a silent host that runs a C daemon as quickly as any other host', () => {
      assertGone(
        watch({ nodes: 5, totem: WITH_KEY, passive: [1, 2, 3], ...network }, [cutOff(5, 2)], 2000),
        5,
        [2],
        1500,
      )
    })

    it('does not remove a host whose daemon is merely paused or overloaded', () => {
      const pause: Fault = { kind: 'pause', host: 1, forMs: 2000, inputFirst: false }
      const overflow: Fault = { kind: 'overflow', host: 1, readMs: 30, bufferBytes: 2048, forMs: 2000 }
      for (const fault of [pause, overflow]) {
        assertUndisturbed(watch({ nodes: 5, totem: WITH_KEY, ...network }, [fault], 2500))
      }
    })

    it('does not remove a neighbour whose probe replies are still unread in the local socket', () => {
      for (const readMs of [35, 40, 45, 49]) {
        const backlog: Fault = { kind: 'overflow', host: 0, readMs, bufferBytes: 1 << 20, forMs: 4500 }
        const seen = watch({ nodes: 5, totem: WITH_KEY, passive: [1, 2], ...network }, [backlog], 5000)
        assert.deepEqual(eventsOf(seen, 'failedByEvidence'), [], `${readMs} ms for a datagram`)
      }
    })

    it('does not remove a host whose daemon is paused while a ring is forming', () => {
      const faults: ScheduledFault[] = [
        { atMs: 0, fault: { kind: 'interface', host: 0 } },
        { atMs: 0, fault: { kind: 'pause', host: 2, forMs: 2000, inputFirst: false } },
      ]
      assert.deepEqual(eventsOf(watch({ nodes: 5, totem: WITH_KEY, ...network }, faults, 2500), 'failedByEvidence'), [])
    })

    it('removes a host without extra delay if it goes silent while a ring is forming', () => {
      const faults: Fault[] = [
        { kind: 'poweroff', host: 2, forMs: LONG },
        { kind: 'interface', host: 0 },
      ]
      assertGone(watch({ nodes: 5, totem: WITH_KEY, passive: [1, 2, 3], ...network }, faults, 2000), 5, [2], 1500)
    })

    it('does not let a node that receives nothing declare its neighbours failed', () => {
      const deaf = allBut(5, 2).map((from): Fault => ({ kind: 'cut', from, to: 2, forMs: 2000 }))
      assert.deepEqual(eventsOf(watch({ nodes: 5, totem: WITH_KEY, ...network }, deaf, 2500), 'failedByEvidence'), [])
    })
  })
}

describe('a firewall that permanently rejects one of two links', () => {
  it('causes no membership change, even if the affected node runs a C daemon', () => {
    for (const link of [0, 1]) {
      const reject: Fault = { kind: 'reject', host: 1, senders: [0, 2], link, forMs: LONG }
      assertUndisturbed(watch({ nodes: 3, links: 2, passive: [1], totem: WITH_KEY }, [reject], 30_000))
    }
  })
})

describe('a firewall that permanently rejects packets on a standby link', () => {
  it('does not get a daemon declared dead while its main link is temporarily silent', () => {
    const spare: ScheduledFault = {
      atMs: -5000,
      fault: { kind: 'reject', host: 1, senders: [0, 2], link: 1, forMs: LONG },
    }
    const pause: Fault = { kind: 'pause', host: 1, forMs: 2900, inputFirst: true }
    const cable: Fault = { kind: 'link', link: 0, senders: [1], receivers: [0, 2], loss: 1, extraMs: 0, forMs: 2900 }
    for (const fault of [pause, cable]) {
      assert.deepEqual(eventsOf(watch({ nodes: 3, links: 2 }, [spare, fault], 12_000), 'failedByEvidence'), [])
    }
  })
})

describe('ICMP port-unreachable errors from a node that is needed for quorum', () => {
  it('do not get that node removed, so a firewall change on all hosts does not cause a loss of quorum', () => {
    const all: Fault = {
      kind: 'firewall',
      hosts: hosts(3),
      link: 0,
      count: 1,
      incoming: true,
      outgoing: false,
      forMs: 1000,
    }
    assert.deepEqual(watch({ nodes: 3, quorum: {} }, [all], 10_000).lostQuorum, [])
  })
})

describe('a node that may have missed join messages', () => {
  const { tokenTimeoutMs, consensusMs } = defaultTimers(4)
  // Node 4 is gone, so the others wait for consensus. Node 2 begins that, and its round ends first.
  const waiting: Fault[] = [
    { kind: 'poweroff', host: 3, forMs: LONG },
    ...[0, 2].map((to): Fault => ({ kind: 'freeze', from: 1, to, forMs: 1000 })),
    { kind: 'interface', host: 1 },
  ]
  const watchMs = 2 * (tokenTimeoutMs + consensusMs)

  it('does not declare others failed when it resumes from a pause after the consensus timeout', () => {
    const pause: Fault = { kind: 'pause', host: 1, forMs: consensusMs + 1, inputFirst: false }
    const seen = watch({ nodes: 4 }, [...waiting, { atMs: 5, fault: pause }], watchMs)
    assert.equal(eventsOf(seen, 'doubtsItself')[0]?.cause, 'paused')
    for (const { nodeIds } of eventsOf(seen, 'silentProcessors')) assert.deepEqual(nodeIds, [4])
  })

  it('extends the consensus timeout while its socket overflows', () => {
    const overflow: Fault = { kind: 'overflow', host: 1, readMs: 1, bufferBytes: 1, forMs: consensusMs + 100 }
    const seen = watch({ nodes: 4 }, [...waiting, { atMs: 5, fault: overflow }], watchMs)
    assert.equal(eventsOf(seen, 'doubtsItself')[0]?.cause, 'overflow')
    for (const { nodeIds } of eventsOf(seen, 'silentProcessors')) assert.deepEqual(nodeIds, [4])
  })

  it('extends the consensus timeout only briefly if the nodes that it still hears have no quorum', () => {
    const overflow: Fault = { kind: 'overflow', host: 1, readMs: 1, bufferBytes: 1, forMs: LONG }
    const seen = watch({ nodes: 4, quorum: {} }, [...waiting, { atMs: 5, fault: overflow }], watchMs)
    const verdict = eventsOf(seen, 'silentProcessors').find(({ nodeId }) => nodeId === 2)
    assert.ok(verdict !== undefined && verdict.ms < consensusMs + 400, JSON.stringify(verdict))
  })

  it('stops waiting after twice the consensus timeout if its socket keeps overflowing', () => {
    const overflow: Fault = { kind: 'overflow', host: 1, readMs: 1, bufferBytes: 1, forMs: LONG }
    const seen = watch({ nodes: 4 }, [...waiting, { atMs: 5, fault: overflow }], watchMs)
    const verdict = eventsOf(seen, 'silentProcessors').find(({ nodeId }) => nodeId === 2)
    assert.ok(verdict !== undefined && verdict.ms < 2 * consensusMs + 100, JSON.stringify(verdict))
  })
})

describe('many nodes that start at the same time', () => {
  it('form one ring long before the token timeout, with a few dozen packets per pair of nodes', () => {
    const nodes = 32
    const scenario: Scenario = {
      ...generateScenario(1, { nodes, faults: [], engine: 'node' }),
      totem: defaultTimers(nodes),
      // Stagger the starts, so that nodes appear while commit tokens are in flight.
      startMs: hosts(nodes).map(host => (100 * ((host * 37) % nodes)) / nodes),
      conditions: QUIET_NETWORK,
      faultEndMs: 1000,
      workload: { groups: 1, programsPerNode: 0, gapMs: IDLE, burst: 0, burstLength: 1, churn: 0, bigMessages: 0 },
    }
    const simulation = new Simulation(scenario, { factory: factoryFor(scenario), wire: wireOfHost })
    let sent = 0
    simulation.queue.pushAction(scenario.faultEndMs, () => {
      sent = simulation.network.sent
    })
    const { violations, settleChanges } = simulation.run()
    assert.deepEqual([violations, settleChanges], [[], 0])
    assert.ok(sent < 40 * nodes * nodes, `${sent} packets`)
  })
})
