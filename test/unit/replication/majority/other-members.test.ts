import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { SimReplica, settle } from '../../../support/replication/replica-sim.js'

const NODES = [1, 2, 3]
const ACTIVE = ['active', 'active', 'active']
const GROUP = new TextEncoder().encode('replicas')

/** Three nodes on the fake ring. */
class Stage {
  readonly cpg = new FakeCpg()
  readonly #replicas: SimReplica[] = []
  readonly #isAgreed: boolean

  constructor(isAgreed = false) {
    this.#isAgreed = isAgreed
    for (const id of NODES) this.cpg.start(id)
    this.cpg.reconfigure([NODES])
  }

  start(id: number, kind: 'optimistic' | 'majority'): SimReplica {
    const pid = 100 + this.#replicas.length
    const majority = kind === 'majority' ? { configured: NODES, isAgreed: this.#isAgreed } : {}
    const options = { pid, incarnation: pid, quorum: 0, chunkBytes: 300, ...majority }
    this.#replicas.push(new SimReplica(this.cpg.nodes.get(id)!, options))
    return this.#replicas.at(-1)!
  }

  /** Joins a process that is no replica. Returns its connection, and the messages that it gets. */
  join(id: number) {
    const received: number[][] = []
    const connection = this.cpg.nodes.get(id)!.connect({
      deliver: (_node, _pid, buf, off, len) => void received.push([...buf.subarray(off, off + len)]),
      deliverPartial() {},
      membershipChanged() {},
      ringChanged() {},
    })
    connection.join(GROUP, 1, 0)
    return { connection, received }
  }

  pass(seconds: number): void {
    const open = this.#replicas.filter(replica => replica.open)
    const members = open.map(({ node, pid }) => ({ nodeId: node.id, pid }))
    assert.ok(settle(this.cpg, open))
    for (let i = 0; i < seconds; i++) {
      for (const { core } of open) {
        if (core.awaitsReplies) core.repliesTimedOut(members)
        core.confirmationsTimedOut?.()
      }
      assert.ok(settle(this.cpg, open))
    }
  }
}

const states = (replicas: readonly SimReplica[]) => replicas.map(({ core }) => core.state)

for (const isAgreed of [false, true]) {
  describe(`majority replicas beside an optimistic one, with ${isAgreed ? 'agreed' : 'safe'} delivery`, () => {
    it('create no second state, name its quorum, and do not stop it', () => {
      const stage = new Stage(isAgreed)
      const optimistic = stage.start(3, 'optimistic')
      stage.pass(1)
      const replicas = NODES.map(id => stage.start(id, 'majority'))
      stage.pass(3)
      for (const { failure } of replicas) assert.match(`${failure}`, /pass their quorum, such as quorum: 0/)
      const own = optimistic.submit('own')
      stage.pass(1)
      assert.equal(own.state, 'applied')
    })

    it('keep their log, and transfer it to a new replica', () => {
      const stage = new Stage(isAgreed)
      const replicas = [2, 3].map(id => stage.start(id, 'majority'))
      stage.pass(10)
      replicas[0]!.submit('a')
      const optimistic = stage.start(1, 'optimistic')
      stage.pass(3)
      replicas.push(stage.start(1, 'majority'))
      stage.pass(10)
      replicas[2]!.submit('b')
      stage.pass(1)
      assert.deepEqual([states(replicas), replicas[2]!.list], [ACTIVE, ['a', 'b']])
      assert.deepEqual(replicas[0]!.optimistic, [1])
      assert.match(`${optimistic.failure}`, /pass quorum: 'majority'/)
    })
  })
}

describe('majority replicas beside a process outside the group of replicas', () => {
  it('wait for a limited time before they create a state', () => {
    const stage = new Stage()
    stage.join(2)
    const replicas = NODES.map(id => stage.start(id, 'majority'))
    stage.pass(19)
    assert.deepEqual(new Set(states(replicas)), new Set(['electing']))
    stage.pass(4)
    assert.deepEqual(states(replicas), ACTIVE)
  })

  it('announce their log if it is a replica of 0.5.0 that runs the optimistic algorithm', () => {
    const stage = new Stage()
    for (const id of NODES) stage.start(id, 'majority')
    stage.pass(2)
    const { connection, received } = stage.join(2)
    stage.pass(0)
    const present = (incarnation: number, hasLog: number) => [0x52, 0x4d, 2, 96, incarnation, 0, 0, 0, hasLog, 0, 0, 0]
    connection.mcast(Uint8Array.from(present(7, 0)), 0, 12)
    stage.pass(2)
    assert.deepEqual(
      received.filter(bytes => bytes[3] === 96).sort(),
      [present(7, 0), present(100, 1), present(101, 1), present(102, 1)].sort(),
    )
  })
})
