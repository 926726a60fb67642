import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClosedError, NoQuorumError, QueueFullError } from '../../../src/connection/core/errors.js'
import type { StateMachine } from '../../../src/replication/application/types.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../src/replication/replicate.js'
import { type FakeCluster, fakeCluster, quiesce, settled } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'

class Counter implements StateMachine<number> {
  total = 0
  /** Makes the snapshot large. */
  padding = 0
  apply(command: Uint8Array): number {
    this.total += Number(new TextDecoder().decode(command))
    return this.total
  }
  snapshot(): Uint8Array {
    const bytes = new Uint8Array(8 + this.padding)
    new DataView(bytes.buffer).setFloat64(0, this.total)
    return bytes
  }
  restore(snapshot: Uint8Array): void {
    this.total = new DataView(snapshot.buffer, snapshot.byteOffset).getFloat64(0)
    this.padding = snapshot.length - 8
  }
}

function clusters(count: number): { cpg: FakeCpg; nodes: FakeCluster[] } {
  const cpg = new FakeCpg()
  const nodes = Array.from({ length: count }, (_, i) => fakeCluster(cpg, i + 1))
  cpg.reconfigure([nodes.map(({ node }) => node.id)])
  return { cpg, nodes }
}

async function replica(
  cpg: FakeCpg,
  node: FakeCluster,
  options: ReplicaOptions = {},
  machine = new Counter(),
): Promise<{ replica: Replica<number>; machine: Counter }> {
  return {
    machine,
    replica: await settled(cpg, replicate(node.cluster, 'counter', machine, { quorum: 0, ...options })),
  }
}

describe('a replica created with replicate()', () => {
  it('resolves a command with the result of apply(), after all earlier commands', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await replica(cpg, nodes[0]!)
    const b = await replica(cpg, nodes[1]!)
    const results = Promise.all([a.replica.submit('1'), b.replica.submit('10'), a.replica.submit('100')])
    const [first, , third] = await settled(cpg, results)
    assert.ok(first === 1 || first === 11)
    assert.ok(third === 111 || third === 101)
    await quiesce(cpg)
    assert.deepEqual([a.machine.total, b.machine.total], [111, 111])
    assert.deepEqual([a.replica.index, b.replica.index], [3, 3])
    assert.deepEqual(
      b.replica.established.map(member => member.nodeId),
      [1, 2],
    )
  })

  it('receives a state transfer of many megabytes while commands continue', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await replica(cpg, nodes[0]!)
    a.machine.padding = 5_000_000
    await settled(cpg, a.replica.submit('1'))
    const joining = replica(cpg, nodes[1]!)
    const submits = Promise.all(Array.from({ length: 200 }, () => a.replica.submit('1')))
    const b = await joining
    await settled(cpg, b.replica.active())
    await settled(cpg, submits)
    await quiesce(cpg)
    assert.equal(b.machine.total, 201)
    assert.equal(b.machine.padding, 5_000_000)
  })

  it('accepts many concurrent commands, up to a limit', async () => {
    const { cpg, nodes } = clusters(1)
    const a = await replica(cpg, nodes[0]!)
    await settled(cpg, a.replica.active())
    const submits = Array.from({ length: 16_384 }, () => a.replica.submit('1'))
    await assert.rejects(a.replica.submit('1'), QueueFullError)
    await settled(cpg, Promise.all(submits))
    assert.equal(a.machine.total, 16_384)
  })

  it('reports changes of its state and members', async () => {
    const { cpg, nodes } = clusters(2)
    const told: string[] = []
    await replica(cpg, nodes[0]!, {
      quorum: 1,
      onChange: (state, members) => told.push(`${state} ${members.map(m => m.nodeId).join()}`),
    })
    await quiesce(cpg)
    const b = await replica(cpg, nodes[1]!, { quorum: 1 })
    await quiesce(cpg)
    await settled(cpg, b.replica.close())
    await quiesce(cpg)
    assert.deepEqual(told, ['electing 1', 'active 1', 'electing 1,2', 'active 1,2', 'active 1'])
  })

  it('accepts a node count as its quorum if the configuration lists no nodes', async () => {
    const cpg = new FakeCpg()
    const nodes = [1, 2].map(id => fakeCluster(cpg, id, { configured: [] }))
    cpg.reconfigure([[1, 2]])
    const [a] = [await replica(cpg, nodes[0]!, { quorum: 2 }), await replica(cpg, nodes[1]!, { quorum: 2 })]
    assert.equal(await settled(cpg, a.replica.submit('1')), 1)
  })

  it('rejects failed calls with stable error codes', async () => {
    const { cpg, nodes } = clusters(2)
    const a = await replica(cpg, nodes[0]!, { quorum: 2, quorumTimeoutMs: 0 })
    await assert.rejects(settled(cpg, a.replica.submit('1')), (error: unknown) => {
      assert.ok(error instanceof NoQuorumError)
      assert.deepEqual([error.code, error.number, error.applied], ['CS_ERR_TRY_AGAIN', 6, 'no'])
      return true
    })
    const active = assert.rejects(a.replica.active(), ClosedError)
    await settled(cpg, a.replica.close())
    await active
    await assert.rejects(a.replica.submit('1'), { code: 'CS_ERR_BAD_HANDLE' })
    assert.equal(a.replica.state, 'closed')
  })

  it('closes and reports the error when its state machine fails to restore a snapshot', async () => {
    const { cpg, nodes } = clusters(2)
    const ends: (Error | undefined)[] = []
    const a = await replica(cpg, nodes[0]!)
    await settled(cpg, a.replica.submit('5'))
    const broken = new Counter()
    broken.restore = () => {
      throw new Error('no disk')
    }
    const b = await replica(cpg, nodes[1]!, { onEnd: error => ends.push(error) }, broken)
    await quiesce(cpg)
    await quiesce(cpg)
    assert.equal(b.replica.state, 'closed')
    assert.match(ends[0]?.message ?? '', /no disk/)
    await assert.rejects(b.replica.submit('1'), { code: 'CS_ERR_FAILED_OPERATION' })
    assert.equal(await settled(cpg, a.replica.submit('1')), 6)
    assert.deepEqual(
      a.replica.members.map(member => member.nodeId),
      [1],
    )
  })

  it('passes itself to the onChange callback, which is called before replicate() resolves', async () => {
    const { cpg, nodes } = clusters(1)
    const states: string[] = []
    const a = await replica(cpg, nodes[0]!, { onChange: (state, _, self) => states.push(`${state} ${self.state}`) })
    assert.equal(await settled(cpg, a.replica.submit('1')), 1)
    assert.deepEqual(states, ['electing electing', 'active active'])
  })

  it('ignores a group member that is not a replica, and logs that', async () => {
    const { cpg, nodes } = clusters(2)
    const lines: string[] = []
    nodes[0]!.cluster.context.logger = ({ level, message }) => lines.push(`${level} ${message}`)
    const a = await replica(cpg, nodes[0]!)
    const plain = await settled(cpg, nodes[1]!.cluster.cpg.join('counter', { onEvent() {} }))
    assert.equal(await settled(cpg, a.replica.submit('1')), 1)
    assert.deepEqual(a.replica.members, [{ nodeId: 1, pid: process.pid }])
    assert.deepEqual(lines, [
      `warning Process ${process.pid} on node 2 is in the group 'counter', but is not a replica. The replicas ignore it.`,
    ])
    await settled(cpg, plain.leave())
    assert.equal(await settled(cpg, a.replica.submit('1')), 2)
  })

  for (const [nodeId, where] of [
    [1, 'lower'],
    [3, 'higher'],
  ] as const)
    it(`ignores a non-replica that joined the group before the first replica, on a node with a ${where} id`, async () => {
      const { cpg, nodes } = clusters(3)
      const lines: string[] = []
      nodes[1]!.cluster.context.logger = ({ level, message }) => lines.push(`${level} ${message}`)
      await settled(cpg, nodes[nodeId - 1]!.cluster.cpg.join('counter', { onEvent() {} }))
      const b = await replica(cpg, nodes[1]!)
      assert.equal(await settled(cpg, b.replica.submit('1')), 1)
      assert.deepEqual(b.replica.members, [{ nodeId: 2, pid: process.pid }])
      assert.deepEqual(lines, [
        `warning Process ${process.pid} on node ${nodeId} is in the group 'counter', but is not a replica. The replicas ignore it.`,
      ])
    })

  it('can be created again as soon as its predecessor has closed, even with a name of maximum length', async () => {
    const { cpg, nodes } = clusters(1)
    const { cluster } = nodes[0]!
    const name = 'n'.repeat(128)
    const next = new Promise<Replica<number>>((resolve, reject) => {
      const onEnd = () => replicate(cluster, name, new Counter(), { quorum: 0 }).then(resolve, reject)
      replicate(cluster, name, new Counter(), { quorum: 0, onEnd }).then(first => first.close(), reject)
    })
    const second = await settled(cpg, next)
    assert.equal(await settled(cpg, second.submit('1')), 1)
    await assert.rejects(settled(cpg, replicate(cluster, name, new Counter(), { quorum: 0 })), {
      code: 'CS_ERR_EXIST',
      message: `this process has already joined the group '${name}'`,
    })
  })

  it('has left its group when close() resolves, so that a new replica can start', async () => {
    const { cpg, nodes } = clusters(2)
    const { cluster, node } = nodes[0]!
    const first = await settled(cpg, replicate(cluster, 'counter', new Counter(), { quorum: 0 }))
    const left = first.close().then(() => node.records.length)
    assert.equal(await settled(cpg, left), 0)
  })

  it('reports how many of its commands are discarded when two partitions merge', async () => {
    const { cpg, nodes } = clusters(3)
    const lost: number[] = []
    const all = [
      await replica(cpg, nodes[0]!, { onDiscarded: discarded => lost.push(discarded.count) }),
      await replica(cpg, nodes[1]!),
      await replica(cpg, nodes[2]!),
    ]
    await quiesce(cpg)
    cpg.reconfigure([[1], [2, 3]])
    assert.equal(await settled(cpg, all[0]!.replica.submit('7')), 7)
    assert.equal(await settled(cpg, all[1]!.replica.submit('8')), 8)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.deepEqual(
      all.map(({ machine }) => machine.total),
      [8, 8, 8],
    )
    assert.deepEqual(lost, [1])
  })
})

/** An asynchronous state machine that would lose updates if calls overlapped. */
class SlowCounter {
  total = 0
  async apply(command: Uint8Array): Promise<number> {
    const before = this.total
    await new Promise(resolve => setImmediate(resolve))
    if (command.length === 0) throw new Error('nothing to add')
    this.total = before + Number(new TextDecoder().decode(command))
    return this.total
  }
  async snapshot(): Promise<string> {
    const { total } = this
    await new Promise(resolve => setImmediate(resolve))
    return String(total)
  }
  async restore(snapshot: Uint8Array): Promise<void> {
    await new Promise(resolve => setImmediate(resolve))
    this.total = Number(new TextDecoder().decode(snapshot))
  }
}

describe('a replicated state machine with asynchronous methods', () => {
  const slow = async (cpg: FakeCpg, node: FakeCluster, machine = new SlowCounter()) => ({
    machine,
    replica: await settled(cpg, replicate(node.cluster, 'counter', machine, { quorum: 0 })),
  })

  it('is given one command at a time', async () => {
    const { cpg, nodes } = clusters(2)
    const [a, b] = [await slow(cpg, nodes[0]!), await slow(cpg, nodes[1]!)]
    const results = Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? a : b).replica.submit('1'))
    const numbers = await settled(cpg, Promise.all(results))
    assert.deepEqual(
      numbers.sort((x, y) => x - y),
      Array.from({ length: 20 }, (_, i) => i + 1),
    )
    await assert.rejects(settled(cpg, a.replica.submit('')), /nothing to add/)
    assert.equal(await settled(cpg, b.replica.submit('1')), 21)
    assert.deepEqual([a.machine.total, b.machine.total], [21, 21])
  })

  it('takes and restores snapshots while commands arrive', async () => {
    const { cpg, nodes } = clusters(3)
    const a = await slow(cpg, nodes[0]!)
    const submits = Array.from({ length: 50 }, () => a.replica.submit('1'))
    const [b, c] = await Promise.all([slow(cpg, nodes[1]!), slow(cpg, nodes[2]!)])
    await settled(cpg, Promise.all([...submits, b.replica.submit('1'), c.replica.submit('1')]))
    await quiesce(cpg)
    assert.deepEqual([a.machine.total, b.machine.total, c.machine.total], [52, 52, 52])
  })

  it('does not delay the closing of its replica', async () => {
    const { cpg, nodes } = clusters(1)
    const machine = new SlowCounter()
    const a = await slow(cpg, nodes[0]!, machine)
    machine.apply = () => new Promise(() => {})
    const stuck = assert.rejects(a.replica.submit('1'), ClosedError)
    const behind = assert.rejects(a.replica.submit('1'), ClosedError)
    await quiesce(cpg)
    await settled(cpg, a.replica.close())
    await Promise.all([stuck, behind])
  })
})
