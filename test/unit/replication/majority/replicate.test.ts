import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import {
  ClusterError,
  CommandOutdatedError,
  NoQuorumError,
  ResultUnknownError,
} from '../../../../src/connection/core/errors.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../../src/replication/replicate.js'
import { type FakeCluster, fakeCluster, quiesce, runUntil, settled } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { Diary } from '../../../support/replication/diary.js'

interface Writer {
  readonly node: FakeCluster
  readonly diary: Diary
  readonly replica: Replica<number>
}

/** The cluster's daemon does not say which messages all nodes have. */
function withoutSafeDelivery({ cluster: { cpg } }: FakeCluster): void {
  const join = cpg.join.bind(cpg) as (name: string, options?: { delivery?: string }) => Promise<unknown>
  const refused = () => Promise.reject(new ClusterError(CsError.NOT_SUPPORTED, 'no'))
  const joinAgreed: typeof join = (name, options) => (options?.delivery === 'safe' ? refused() : join(name, options))
  Object.assign(cpg, { join: joinAgreed })
}

/** Three nodes with a replica each, which is active. `agreed`: those with a C daemon. */
async function writers(
  options: ReplicaOptions = {},
  diary = () => new Diary(),
  agreed: readonly number[] = [],
): Promise<[FakeCpg, Writer[]]> {
  const cpg = new FakeCpg()
  const nodes = [1, 2, 3].map(id => fakeCluster(cpg, id))
  for (const id of agreed) withoutSafeDelivery(nodes[id - 1]!)
  cpg.reconfigure([[1, 2, 3]])
  const all: Writer[] = []
  for (const node of nodes) {
    const machine = diary()
    const joined = replicate(node.cluster, 'diary', machine, { quorum: 'majority', ...options })
    all.push({ node, diary: machine, replica: await settled(cpg, joined) })
  }
  await settled(cpg, Promise.all(all.map(({ replica }) => replica.active())))
  return [cpg, all]
}

const texts = (all: readonly Writer[]) => all.map(({ diary }) => diary.text)

describe("a replica with quorum 'majority'", () => {
  it('compares its state and its thrown commands with the others behind C daemons', async t => {
    const [cpg, all] = await writers({}, undefined, [1, 2, 3])
    const [a, b, c] = all as [Writer, Writer, Writer]
    const calls = [a.replica.submit('a'), b.replica.verify(), c.replica.submit('c')] as const
    assert.equal((await settled(cpg, Promise.all(calls)))[1].compared.length, 3)
    for (const { node } of all) node.cluster.context.logger = () => {}
    t.mock.method(c.diary, 'apply', () => assert.fail('only here'))
    await settled(cpg, a.replica.submit('b'))
    await runUntil(cpg, () => c.replica.state === 'closed')
    await assert.rejects(c.replica.sync(), /differs from that of a majority.* command 3 /)
    assert.equal((await settled(cpg, a.replica.verify())).compared.length, 2)
  })

  for (const agreed of [[], [2], [1, 2, 3]]) {
    it(`keeps acknowledged commands across a partition, when the C daemon runs on ${agreed.length} of the nodes`, () =>
      keepsWhatWasAnswered(agreed))
  }

  it('does not continue with an empty state after a rolling restart from a smaller quorum', async () => {
    const [cpg, all] = await writers({ quorum: 0 })
    await settled(cpg, all[0]!.replica.submit('a'))
    const early: Promise<unknown>[] = []
    for (const { node, replica } of all) {
      await settled(cpg, replica.close())
      const next = await settled(cpg, replicate(node.cluster, 'diary', new Diary(), { quorum: 'majority' }))
      if (early.length < 2) early.push(next.submit('b').catch(String))
      await quiesce(cpg)
    }
    for (const error of await settled(cpg, Promise.all(early)))
      assert.match(`${error}`, /pass their quorum, such as quorum: 0/)
  })

  async function keepsWhatWasAnswered(agreed: readonly number[]): Promise<void> {
    const [cpg, all] = await writers({}, undefined, agreed)
    const [a, b, c] = all as [Writer, Writer, Writer]
    assert.equal(await settled(cpg, a.replica.submit('a')), 1)
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.deepEqual([a.replica.state, b.replica.state, c.replica.state], ['readonly', 'active', 'active'])
    assert.deepEqual(a.replica.blockingReason?.nodes, [2, 3])
    const waiting = a.replica.submit('x')
    assert.equal(await settled(cpg, b.replica.submit('b')), 2)
    assert.deepEqual(texts(all), ['a', 'ab', 'ab'])
    cpg.reconfigure([[1, 2, 3]])
    // The command was never sent, so it is sent now.
    assert.equal(await settled(cpg, waiting), 3)
    await quiesce(cpg)
    assert.deepEqual(texts(all), ['abx', 'abx', 'abx'])
    assert.deepEqual(
      all.map(({ replica }) => replica.index),
      [3, 3, 3],
    )
  }

  it('stays active while others join and leave, as long as there is a quorum', async () => {
    const told: string[] = []
    const [cpg, all] = await writers({
      onChange: (state, members) => told.push(`${state} ${members.length}`),
    })
    told.length = 0
    await settled(cpg, all[2]!.replica.close())
    cpg.reconfigure([[1, 2], [3]])
    await quiesce(cpg)
    cpg.reconfigure([[1, 2, 3]])
    await settled(cpg, all[0]!.replica.submit('a'))
    assert.deepEqual([...new Set(told)].sort(), ['active 2', 'closed 2'])
  })

  it('queues commands while there is no quorum, and rejects them after quorumTimeoutMs', async () => {
    const [cpg, all] = await writers({ quorumTimeoutMs: 20 })
    const [a] = all as [Writer]
    cpg.reconfigure([[1], [2], [3]])
    await quiesce(cpg)
    await assert.rejects(settled(cpg, a.replica.submit('x')), (error: unknown) => {
      assert.ok(error instanceof NoQuorumError)
      assert.equal(error.applied, 'no')
      assert.match(error.message, /nodes 2 3 do not: start or reconnect nodes 2 3; the command was not applied/)
      return true
    })
    // Now it is known to be missing. A program may try again at once: the event loop turns meanwhile.
    for (const call of [() => a.replica.submit('y'), () => a.replica.sync()]) {
      let turns = 0
      setImmediate(() => turns++)
      await assert.rejects(call(), NoQuorumError)
      assert.equal(turns, 1)
    }
    cpg.reconfigure([[1, 2, 3]])
    await settled(cpg, a.replica.active())
    assert.equal(await settled(cpg, a.replica.submit('z')), 1)
  })

  it('keeps commands waiting, instead of failing them, during a slow state transfer', async () => {
    const [cpg, all] = await writers()
    const [a, , c] = all as [Writer, Writer, Writer]
    await settled(cpg, a.replica.submit('a'))
    await settled(cpg, c.replica.close())
    const diary = new Diary()
    let restore = () => {}
    const restoring = new Promise<void>(begun => {
      diary.restore = state =>
        new Promise<void>(resolve => {
          begun()
          restore = () => {
            diary.text = new TextDecoder().decode(state)
            resolve()
          }
        }) as never
    })
    const options = { quorum: 'majority', quorumTimeoutMs: 1 } as const
    const replica = await settled(cpg, replicate(c.node.cluster, 'diary', diary, options))
    await settled(cpg, restoring)
    const waiting = replica.submit('b')
    await new Promise(resolve => setTimeout(resolve, 20))
    restore()
    assert.equal(await settled(cpg, waiting), 2)
  })

  it('applies a command at most once, and its error says whether the command was applied', async () => {
    const [cpg, all] = await writers({ quorumTimeoutMs: 20 })
    const [a, b] = all as [Writer, Writer]
    const lost = a.replica.submit('x')
    // The command has been ordered, but the others have not seen it.
    while (a.node.node.queue.length === 0) await new Promise(resolve => setImmediate(resolve))
    cpg.number(a.node.node)
    cpg.reconfigure([[1], [2, 3]], () => 0)
    const outcome = await settled(
      cpg,
      lost.then(String, (error: unknown) => error),
    )
    assert.ok(outcome instanceof ResultUnknownError)
    assert.equal(outcome.applied, 'unknown')
    cpg.reconfigure([[1, 2, 3]])
    await settled(cpg, b.replica.submit('b'))
    assert.ok(['b', 'xb'].includes(b.diary.text))
  })

  it('rejects a command as outdated if its node was partitioned while the command was in flight', async () => {
    const [cpg, all] = await writers()
    const [a, b] = all as [Writer, Writer]
    const late = a.replica.submit('lock').then(String, (error: unknown) => error)
    while (a.node.node.queue.length === 0) await new Promise(resolve => setImmediate(resolve))
    cpg.number(a.node.node)
    cpg.reconfigure([[1], [2, 3]], () => 0)
    // The others commit the departure of node 1.
    await settled(cpg, b.replica.submit('b'))
    cpg.reconfigure([[1, 2, 3]])
    const outcome = await settled(cpg, late)
    assert.ok(outcome instanceof CommandOutdatedError)
    assert.equal(outcome.applied, 'no')
    await quiesce(cpg)
    assert.deepEqual(texts(all), ['b', 'b', 'b'])
  })

  it('reads the writes of other replicas once it is synchronised', async () => {
    const [cpg, all] = await writers()
    const [a, b] = all as [Writer, Writer]
    await settled(cpg, a.replica.submit('a'))
    await settled(cpg, b.replica.sync())
    assert.equal(b.diary.text, 'a')
  })

  it('handles large commands mixed with small ones', async () => {
    const [cpg, all] = await writers()
    const [a, b] = all as [Writer, Writer]
    const long = 'l'.repeat(1_000_000)
    const results = Promise.all([a.replica.submit(long), b.replica.submit('s'), a.replica.submit('t')])
    const [, short] = await settled(cpg, results)
    assert.equal(short, 1)
    await quiesce(cpg)
    assert.deepEqual(texts(all), [`s${long}t`, `s${long}t`, `s${long}t`])
  })

  it('notifies its state machine of membership changes between the same commands on every replica', async () => {
    class Register extends Diary {
      membersChanged({ left, joined }: { left: readonly { nodeId: number }[]; joined: readonly { nodeId: number }[] }) {
        for (const { nodeId } of left) this.text += `-${nodeId}`
        for (const { nodeId } of joined) this.text += `+${nodeId}`
      }
    }
    const [cpg, all] = await writers({}, () => new Register())
    const [a, b, c] = all as [Writer, Writer, Writer]
    await settled(cpg, b.replica.submit('b'))
    cpg.crash(c.node.node)
    cpg.reconfigure([[1, 2]])
    await settled(cpg, a.replica.submit('a'))
    await quiesce(cpg)
    assert.equal(a.diary.text, '+1+2+3b-3a')
    assert.equal(b.diary.text, a.diary.text)
  })

  it('lists itself as a member from the start, and reports each change once', async () => {
    const cpg = new FakeCpg()
    const { cluster } = fakeCluster(cpg, 1, { configured: [1] })
    cpg.reconfigure([[1]])
    const told: string[] = []
    const onChange: ReplicaOptions['onChange'] = (state, members) => told.push(`${state} ${members.length}`)
    const replica = await settled(cpg, replicate(cluster, 'diary', new Diary(), { quorum: 'majority', onChange }))
    await settled(cpg, replica.active())
    assert.deepEqual(told, ['electing 1', 'active 1'])
  })

  it('starts for the first time once all configured nodes are in the ring and most of them run a replica', async () => {
    const cpg = new FakeCpg()
    const nodes = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster)
    cpg.reconfigure([[1, 2, 3]])
    const start = (node: number) =>
      settled(cpg, replicate(nodes[node - 1]!, 'diary', new Diary(), { quorum: 'majority' }))
    const one = await start(1)
    const waiting = one.submit('a')
    await quiesce(cpg)
    assert.notEqual(one.state, 'active')
    await start(2)
    assert.equal(await settled(cpg, waiting), 1)
  })

  it('creates a new state only with all configured nodes in the ring, or by forced recovery', async () => {
    const cpg = new FakeCpg()
    const [one, two] = [fakeCluster(cpg, 1), fakeCluster(cpg, 2)]
    cpg.reconfigure([[1, 2]])
    const options = { quorum: 'majority', quorumTimeoutMs: 20 } as const
    const a = await settled(cpg, replicate(one.cluster, 'diary', new Diary(), options))
    const b = await settled(cpg, replicate(two.cluster, 'diary', new Diary(), options))
    await assert.rejects(
      settled(cpg, a.submit('x')),
      /no replica here has a state \(normal at a first start\), and node 3 may have one: start or reconnect node 3/,
    )
    assert.deepEqual([a.state, a.blockingReason?.kind], ['waiting', 'nodes'])
    assert.equal(a.forceRecovery(), true)
    await settled(cpg, Promise.all([a.active(), b.active()]))
    assert.equal(await settled(cpg, b.submit('x')), 1)
    assert.equal(a.forceRecovery(), false)
  })
})
