import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RingIdentity } from '../../../src/engine/totem/types.js'
import { Checker } from '../../../src/sim/checker/checker.js'

const NO_RING: RingIdentity = { nodeId: 0, seq: 0 }

/** A trace written by hand: short words for what processes do. */
class Trace {
  readonly checker = new Checker()
  readonly #previous = new Map<number, RingIdentity>()

  start(nodeId: number): number {
    return this.checker.start(nodeId)
  }

  transitional(process: number, ring: RingIdentity, members: readonly number[], previous?: RingIdentity): void {
    const from = previous ?? this.#previous.get(process) ?? NO_RING
    this.checker.configured(process, { kind: 'transitional', members, left: [], joined: [], ring, previous: from })
  }

  regular(process: number, ring: RingIdentity, members: readonly number[]): void {
    const previous = this.#previous.get(process) ?? NO_RING
    this.checker.configured(process, { kind: 'regular', members, left: [], joined: [], ring, previous })
    this.#previous.set(process, ring)
  }

  /** Both changes. `along`: the transitional members. */
  install(process: number, ring: RingIdentity, members: readonly number[], along: readonly number[] = []): void {
    this.transitional(process, ring, along)
    this.regular(process, ring, members)
  }

  /** Fresh processes 1 .. n, all in the same first ring. */
  together(count: number, ring: RingIdentity = A): number[] {
    const nodeIds = Array.from({ length: count }, (_, index) => index + 1)
    const processes = nodeIds.map(nodeId => this.start(nodeId))
    for (const process of processes) this.install(process, ring, nodeIds)
    return processes
  }

  send(process: number, ring: RingIdentity, seq: number, hash = 1000 + seq): void {
    this.checker.numbered(process, ring, seq, hash)
  }

  deliver(process: number, ring: RingIdentity, seq: number, origin: number, hash = 1000 + seq): void {
    this.checker.delivered(process, ring, seq, origin, hash)
  }

  crash(process: number): void {
    this.checker.end(process)
  }

  /** Damages the disk of a stopped node, which then knows ring sequence numbers only up to `remains`. */
  damageDisk(nodeId: number, remains = 0): void {
    this.checker.diskDamaged(nodeId, remains)
  }

  get found(): string[] {
    return [...new Set(this.checker.violations.map(violation => violation.property))]
  }
}

const A: RingIdentity = { nodeId: 1, seq: 4 }
const B: RingIdentity = { nodeId: 1, seq: 8 }
const C: RingIdentity = { nodeId: 2, seq: 8 }
const D: RingIdentity = { nodeId: 1, seq: 12 }

/** The properties that the trace violates, in the order in which they were found. */
function violated(write: (trace: Trace) => void): string[] {
  const trace = new Trace()
  write(trace)
  assert.deepEqual(excused(trace), [])
  return trace.found
}

/** The violated properties that were excused. */
function excused(trace: Trace): string[] {
  return trace.checker.model.excused.map(({ property }) => property)
}

describe('the virtual synchrony checker on a correct trace', () => {
  it('reports no violation for a run with a partition, delivery gaps, a crash, a restart and a merge', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p1, A, 1)
      trace.send(p3, A, 2)
      trace.send(p2, A, 3)
      trace.send(p3, A, 4)
      for (const p of [p1, p2]) trace.deliver(p, A, 1, 1)
      for (const seq of [1, 2, 3, 4]) trace.deliver(p3, A, seq, [1, 3, 2, 3][seq - 1]!)
      // Node 3 crashes with packet 2, which no other node has; nodes 1 and 2 continue without it.
      trace.crash(p3)
      for (const p of [p1, p2]) {
        trace.transitional(p, B, [1, 2])
        trace.deliver(p, A, 3, 2)
        trace.regular(p, B, [1, 2])
      }
      trace.send(p2, B, 9)
      trace.deliver(p1, B, 9, 2)
      trace.deliver(p2, B, 9, 2)
      const again = trace.start(3)
      trace.install(again, { nodeId: 3, seq: 9 }, [3])
      for (const p of [p1, p2]) trace.install(p, D, [1, 2, 3], [1, 2])
      trace.install(again, D, [1, 2, 3], [3])
      trace.send(again, D, 1)
      for (const p of [p1, p2, again]) trace.deliver(p, D, 1, 3)
      trace.checker.finish()
    })
    assert.deepEqual(found, [])
  })

  it('accepts sequence numbers that wrap around', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      for (const seq of [0xfffffffe, 0xffffffff, 0, 1]) {
        trace.send(p1, A, seq)
        trace.deliver(p1, A, seq, 1)
        trace.deliver(p2, A, seq, 1)
      }
      trace.checker.finish()
    })
    assert.deepEqual(found, [])
  })
})

describe('the virtual synchrony checker detects', () => {
  it('a delivered packet that no node has sent (B1)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.deliver(p2, A, 1, 1)
      trace.deliver(p2, A, 2, 1)
    })
    assert.deepEqual(found, ['B1'])
  })

  it('a packet that is attributed to the wrong sender (B1)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.deliver(p2, A, 1, 2)
    })
    assert.deepEqual(found, ['B1'])
  })

  it('a packet that is delivered twice (B2)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.deliver(p1, A, 1, 1)
      trace.deliver(p1, A, 1, 1)
    })
    assert.deepEqual(found, ['B2'])
  })

  it('a packet of the previous ring that is delivered after the next ring is installed (B3)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p2, A, 1)
      trace.crash(p2)
      trace.install(p1, B, [1], [1])
      trace.deliver(p1, A, 1, 2)
    })
    assert.deepEqual(found, ['B3'])
  })

  it('a packet that is sent in a transitional configuration (B3)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.transitional(p1, B, [1])
      trace.send(p1, A, 1)
    })
    assert.deepEqual(found, ['B3'])
  })

  it('a packet whose sender is not a member (B4)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p2, A, 1)
      trace.deliver(p1, A, 1, 7)
    })
    assert.deepEqual(found, ['B4'])
  })

  it('a delivery before the first configuration, or after a crash (B4)', () => {
    for (const prepare of [(trace: Trace) => trace.start(3), (trace: Trace) => crashed(trace)]) {
      const found = violated(trace => {
        const [p1] = trace.together(2) as [number, number]
        trace.send(p1, A, 1)
        trace.deliver(prepare(trace), A, 1, 1)
      })
      assert.deepEqual(found, ['B4'])
    }
    function crashed(trace: Trace): number {
      trace.crash(1)
      return 1
    }
  })

  it('a packet whose bytes have changed (B5)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1, 77)
      trace.deliver(p2, A, 1, 1, 78)
    })
    assert.deepEqual(found, ['B5'])
  })

  it('packets of one sender that are delivered out of order (B6)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.send(p1, A, 2)
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p2, A, 2, 1)
      trace.deliver(p2, A, 1, 1)
    })
    assert.ok(found.includes('B6'), found.join())
  })

  it('a regular configuration that omits the local process (C1)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      trace.install(p1, A, [2, 3])
    })
    assert.deepEqual(found, ['C1'])
  })

  it('a transitional configuration that omits the local process (C1)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.transitional(p1, B, [2])
    })
    assert.deepEqual(found, ['C1'])
  })

  it('two different memberships under one ring id (C2)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      const p2 = trace.start(2)
      trace.install(p1, A, [1, 2])
      trace.install(p2, A, [1, 2, 3])
    })
    assert.deepEqual(found, ['C2'])
  })

  it('two different transitional memberships for the same ring change (C2)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(3) as [number, number, number]
      trace.transitional(p1, B, [1, 2])
      trace.transitional(p2, B, [1, 2, 3])
    })
    assert.deepEqual(found, ['C2'])
  })

  it('a ring sequence number that does not increase across a restart (C3)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      trace.install(p1, B, [1])
      trace.crash(p1)
      trace.install(trace.start(1), A, [1])
    })
    assert.deepEqual(found, ['C3'])
  })

  it('a regular configuration without a preceding transitional configuration (C4)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.regular(p1, B, [1, 2])
    })
    assert.deepEqual(found, ['C4'])
  })

  it('two transitional configurations in a row (C4)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.transitional(p1, B, [1])
      trace.transitional(p1, D, [1])
    })
    assert.deepEqual(found, ['C4'])
  })

  it('a transitional member that was not in the previous ring (C4)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.transitional(p1, B, [1, 3])
    })
    assert.deepEqual(found, ['C4'])
  })

  it('a transitional configuration that omits a node that moved between the same two rings (C4)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.install(p1, B, [1, 2], [1])
      trace.transitional(p2, B, [2])
      trace.regular(p2, B, [1, 2])
    })
    assert.ok(found.includes('C4'), found.join())
  })

  it('a configuration change that names the wrong previous ring (C4)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.transitional(p1, D, [1], B)
    })
    assert.deepEqual(found, ['C4'])
  })

  it('a transitional member that came from a different ring (C5)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.install(p2, C, [2], [2])
      trace.install(p1, D, [1, 2], [1, 2])
      trace.install(p2, D, [1, 2], [2])
    })
    assert.deepEqual(found, ['C5'])
  })

  it('a transitional member that never installs the ring and is not excluded later (C5)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.install(p1, B, [1, 2], [1, 2])
      trace.transitional(p1, D, [1, 2])
    })
    assert.deepEqual(found, ['C5'])
  })

  it('a transitional member that has not installed the ring when the trace ends (C5)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.install(p1, B, [1, 2], [1, 2])
      trace.checker.finish()
    })
    assert.deepEqual(found, ['C5'])
  })

  it('a member that never installs the ring (C6)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      trace.start(2)
      trace.install(p1, A, [1, 2])
      trace.checker.finish()
    })
    assert.deepEqual(found, ['C6'])
  })

  it('a packet that is sent on a ring that its sender has not installed (C7)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.send(p1, B, 1)
    })
    assert.deepEqual(found, ['C7'])
  })

  it('a packet that is sent before all members have installed the ring (C7)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      trace.start(2)
      trace.install(p1, A, [1, 2])
      trace.send(p1, A, 1)
    })
    assert.deepEqual(found, ['C7'])
  })

  it('a delivery from a ring that the receiver has not installed (C7)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      for (const p of [p1, p2]) trace.install(p, B, [1, 2], [1, 2])
      const p3 = trace.start(3)
      trace.install(p3, { nodeId: 3, seq: 1 }, [3])
      trace.send(p1, B, 1)
      trace.deliver(p3, B, 1, 1)
    })
    assert.deepEqual(found, ['C7'])
  })

  it('a packet that is not delivered to its own sender before the next ring (D1)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.install(p1, B, [1], [1])
    })
    assert.deepEqual(found, ['D1'])
  })

  it('a packet that is not delivered to its own sender when the trace ends (D1)', () => {
    const found = violated(trace => {
      const p1 = trace.start(1)
      trace.install(p1, A, [1])
      trace.send(p1, A, 1)
      trace.checker.finish()
    })
    assert.ok(found.includes('D1'), found.join())
  })

  it('two nodes that move to the same ring after delivering different packets (D2)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p3, A, 1)
      trace.crash(p3)
      trace.transitional(p1, B, [1, 2])
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p1, A, 1, 3)
      trace.regular(p1, B, [1, 2])
      trace.regular(p2, B, [1, 2])
    })
    assert.deepEqual(found, ['D2'])
  })

  it('a packet that is delivered without a packet that causally precedes it (D3)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p1, A, 1)
      trace.deliver(p2, A, 1, 1)
      trace.send(p2, A, 2)
      trace.crash(p1)
      trace.transitional(p3, B, [2, 3])
      trace.deliver(p3, A, 2, 2)
    })
    assert.equal(found[0], 'D3')
  })

  it('two packets that are sent with the same sequence number (D4)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.send(p2, A, 1)
    })
    assert.deepEqual(found, ['D4'])
  })

  it('a sequence number that is skipped (D4)', () => {
    const found = violated(trace => {
      const [p1] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.send(p1, A, 3)
    })
    assert.deepEqual(found, ['D4'])
  })

  it('a transitional configuration that nodes deliver at different points in the total order (D4)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p3, A, 1)
      trace.crash(p3)
      trace.deliver(p1, A, 1, 3)
      trace.transitional(p1, B, [1, 2])
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p2, A, 1, 3)
    })
    assert.deepEqual(found, ['D4'])
  })

  it('two receivers that deliver different content for one sequence number (D4)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p1, A, 1, 5)
      trace.deliver(p2, A, 1, 1, 5)
      trace.deliver(p3, A, 1, 1, 6)
    })
    assert.deepEqual(found, ['B5', 'D4'])
  })

  it('a gap in the deliveries of a regular configuration (D5)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(2) as [number, number]
      trace.send(p1, A, 1)
      trace.send(p1, A, 2)
      trace.deliver(p2, A, 2, 1)
    })
    assert.deepEqual(found, ['D5'])
  })

  it('a skipped packet whose sender is a member of the transitional configuration (D6)', () => {
    const found = violated(trace => {
      const [p1, p2] = trace.together(3) as [number, number, number]
      trace.send(p1, A, 1)
      trace.send(p1, A, 2)
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p2, A, 2, 1)
    })
    assert.deepEqual(found, ['D6'])
  })

  it('a skipped packet that another member of the transitional configuration has (D6)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p3, A, 1)
      trace.send(p1, A, 2)
      trace.deliver(p1, A, 1, 3)
      trace.crash(p3)
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p2, A, 2, 1)
    })
    assert.deepEqual(found, ['D6'])
  })

  it('a packet of a departed node that is delivered after a gap (D6)', () => {
    const found = violated(trace => {
      const [, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p3, A, 1)
      trace.send(p3, A, 2)
      trace.crash(p3)
      trace.transitional(p2, B, [2])
      trace.deliver(p2, A, 2, 3)
    })
    assert.deepEqual(found, ['D6'])
  })

  it('a lower sequence number that is delivered after a higher one (D7)', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = trace.together(3) as [number, number, number]
      trace.send(p3, A, 1)
      trace.send(p1, A, 2)
      trace.crash(p3)
      trace.transitional(p2, B, [1, 2])
      trace.deliver(p2, A, 2, 1)
      trace.deliver(p2, A, 1, 3)
    })
    assert.deepEqual(found, ['D7'])
  })
})

describe('the virtual synchrony checker, after a node has lost its stored ring id,', () => {
  /**
   * Nodes 1 and 2 in ring A; 1 crashes and forgets, and forms A again, alone, while 2 is still in it, or after 2 has
   * left. Returns the processes of both.
   */
  function reuse(trace: Trace, leftBefore = false): [number, number] {
    const [p1, p2] = [trace.start(1), trace.start(2)]
    for (const p of [p1, p2]) trace.install(p, A, [1, 2])
    trace.send(p1, A, 1, 100)
    for (const p of [p1, p2]) trace.deliver(p, A, 1, 1, 100)
    trace.crash(p1)
    if (leftBefore) trace.install(p2, C, [2], [2])
    trace.damageDisk(1)
    const again = trace.start(1)
    trace.install(again, A, [1])
    return [again, p2]
  }

  it('lets that node reuse a ring id with other members and packets', () => {
    const found = violated(trace => {
      const [again, p2] = reuse(trace, true)
      trace.send(again, A, 1, 200)
      trace.deliver(again, A, 1, 1, 200)
      trace.install(p2, D, [1, 2], [2])
      trace.install(again, D, [1, 2], [1])
      trace.checker.finish()
    })
    assert.deepEqual(found, [])
  })

  it('lets the other nodes continue in their old ring although its id has been reused', () => {
    const found = violated(trace => {
      const [, p2] = reuse(trace)
      trace.send(p2, A, 2, 300)
      trace.deliver(p2, A, 2, 2, 300)
    })
    assert.deepEqual(found, [])
  })

  it("lets a member install the old ring after the ring's creator has crashed and reused its id", () => {
    const found = violated(trace => {
      const [p1, p2, p3] = [trace.start(1), trace.start(2), trace.start(3)]
      trace.install(p1, A, [1, 2])
      trace.crash(p1)
      trace.damageDisk(1)
      trace.install(trace.start(1), A, [1])
      trace.install(p2, A, [1, 2])
      trace.install(p3, C, [3])
    })
    assert.deepEqual(found, [])
  })

  it('accepts that other nodes install a ring whose creator crashed first and then reused the id', () => {
    const found = violated(trace => {
      const [p1, p2, p3] = [trace.start(1), trace.start(2), trace.start(3)]
      trace.install(p1, { nodeId: 1, seq: 1 }, [1])
      trace.crash(p1)
      trace.damageDisk(1)
      const again = trace.start(1)
      trace.install(p2, A, [1, 2, 3])
      trace.install(again, A, [1])
      trace.install(p3, A, [1, 2, 3])
    })
    assert.deepEqual(found, [])
  })

  it('still detects conflicting memberships in the new ring with a reused id (C2)', () => {
    const found = violated(trace => {
      const p3 = trace.start(3)
      trace.install(p3, { nodeId: 3, seq: 1 }, [3])
      const [first] = reuse(trace, true)
      trace.crash(first)
      trace.damageDisk(1)
      const second = trace.start(1)
      trace.install(second, A, [1, 3])
      trace.install(p3, A, [1, 2, 3], [3])
    })
    assert.deepEqual(found, ['C2'])
  })

  it('still detects conflicting memberships in the old ring with a reused id (C2)', () => {
    const found = violated(trace => {
      const p3 = trace.start(3)
      const [p1, p2] = [trace.start(1), trace.start(2)]
      trace.install(p1, A, [1, 2, 3])
      trace.crash(p1)
      trace.damageDisk(1)
      trace.install(trace.start(1), A, [1])
      trace.install(p2, A, [1, 2, 3])
      trace.install(p3, A, [2, 3])
    })
    assert.deepEqual(found, ['C2'])
  })

  it('still detects conflicting memberships for ring ids that were not lost (C2)', () => {
    for (const [damaged, remains] of [
      [3, 0],
      [1, A.seq],
    ] as const) {
      const found = violated(trace => {
        const [p1, p2] = [trace.start(1), trace.start(2)]
        trace.install(p1, A, [1, 2])
        trace.crash(p1)
        trace.damageDisk(damaged, remains)
        trace.install(p2, A, [2])
      })
      assert.deepEqual(found, ['C2'], `node ${damaged} remembers up to ${remains}`)
    }
  })

  it('still requires increasing ring sequence numbers on the nodes that have lost nothing (C3)', () => {
    for (const [nodeId, damaged, remains] of [
      [2, 1, 0],
      [1, 1, A.seq],
    ] as const) {
      const found = violated(trace => {
        const process = trace.start(nodeId)
        trace.install(process, { nodeId, seq: D.seq }, [nodeId])
        trace.crash(process)
        trace.damageDisk(damaged, remains)
        trace.install(trace.start(nodeId), { nodeId, seq: A.seq }, [nodeId])
      })
      assert.deepEqual(found, ['C3'], `node ${nodeId}, damaged ${damaged}`)
    }
  })

  it("requires that node's ring sequence numbers to increase again after its restart (C3)", () => {
    const found = violated(trace => {
      const [again] = reuse(trace)
      trace.crash(again)
      trace.install(trace.start(1), A, [1])
    })
    assert.deepEqual(found, ['C3'])
  })

  it('distinguishes the packets of two rings with the same id (B1, D4)', () => {
    const foreign = violated(trace => {
      const [again] = reuse(trace, true)
      trace.deliver(again, A, 1, 1, 100)
    })
    assert.deepEqual(foreign, ['B1'])
    const twice = violated(trace => {
      const [again] = reuse(trace, true)
      trace.send(again, A, 1, 200)
      trace.send(again, A, 1, 201)
    })
    assert.deepEqual(twice, ['D4'])
  })

  it('tolerates violations on nodes that were in, or merged with, two concurrent rings with the same id', () => {
    const trace = new Trace()
    const [p3, p4] = [trace.start(3), trace.start(4)]
    trace.install(p3, { nodeId: 3, seq: 4 }, [3])
    trace.install(p4, { nodeId: 4, seq: 4 }, [4])
    const [again, p2] = reuse(trace)
    trace.send(again, A, 2, 200)
    trace.deliver(p2, A, 7, 1)
    assert.deepEqual(excused(trace), ['B1'])
    trace.install(p2, { nodeId: 2, seq: 20 }, [2, 3], [2])
    trace.install(p3, { nodeId: 2, seq: 20 }, [2, 3], [3])
    trace.deliver(p3, { nodeId: 2, seq: 20 }, 1, 2)
    assert.deepEqual(excused(trace), ['B1', 'B1'])
    assert.deepEqual(trace.found, [])
    trace.deliver(p4, { nodeId: 4, seq: 4 }, 1, 4)
    assert.deepEqual(trace.found, ['B1'], 'of node 4, which has met none of them, everything is')
  })

  it('tracks whether two rings with the same id are active at once', () => {
    const trace = new Trace()
    const [again] = reuse(trace)
    assert.equal(trace.checker.model.sharesId, true)
    trace.crash(again)
    assert.equal(trace.checker.model.sharesId, false)
  })
})
