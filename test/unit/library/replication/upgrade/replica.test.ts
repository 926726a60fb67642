import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { replicate } from '../../../../../src/library/replication/replicate.js'
import { UpgradeMessage } from '../../../../../src/library/replication/upgrade/messages.js'
import { type FakeCluster, fakeCluster, settled } from '../../../../support/library/fake-cluster.js'
import { FakeCpg, type FakeNode } from '../../../../support/library/fake-cpg.js'
import { Diary } from '../../../../support/replication/diary.js'
import { SimReplica } from '../../../../support/replication/replica-sim.js'
import { UpgradeHistory, type UpgradeOptions } from '../../../../support/replication/upgrade-history.js'
import { UpgradeStage } from '../../../../support/replication/upgrade-stage.js'
import { TEST_SEED } from '../../../../support/seed.js'

const SEEDS = 12

function replace(stage: UpgradeStage, id: number, version: 'old' | 'new', pid?: number): void {
  stage.replica(id).kill()
  stage.settle()
  stage.start(id, version, pid)
  stage.pass(1)
}

/** Older replicas everywhere, of which some are replaced. */
function upgraded(...ids: readonly number[]): UpgradeStage {
  const stage = new UpgradeStage(3)
  for (const id of stage.ids) stage.start(id, 'old')
  stage.settle()
  stage.replica(1).submit('a')
  stage.settle()
  for (const id of ids) replace(stage, id, 'new')
  return stage
}

const commits = (stage: UpgradeStage) => stage.open.map(replica => replica.commits)
const states = (stage: UpgradeStage) => stage.open.map(({ core }) => core.state)
const lists = (stage: UpgradeStage) => stage.open.map(({ list }) => list.join(' '))
const ACTIVE = ['active', 'active', 'active']
const YES = [true, true, true]
const NO = [false, false, false]

/** Replaces the last older replica, and leaves the message that ends the old protocol queued at node 1. */
function almost(): { stage: UpgradeStage; nodes: FakeNode[] } {
  const stage = upgraded(1, 2)
  const { cpg } = stage
  const { connection } = stage.replica(1)
  let isSent = false
  const mcast = connection.mcast.bind(connection)
  connection.mcast = (bytes, from, length) => {
    isSent ||= bytes[3] === UpgradeMessage.HAND_OVER
    return mcast(bytes, from, length)
  }
  stage.replica(3).kill()
  stage.settle()
  stage.start(3, 'new')
  for (let i = 0; i < 10_000 && !isSent; i++) {
    for (const node of cpg.alive) cpg.number(node)
    for (const node of cpg.alive) cpg.deliver(node)
    for (const replica of stage.open) replica.pump()
  }
  assert.ok(isSent)
  return { stage, nodes: stage.ids.map(id => cpg.nodes.get(id)!) }
}

/** The ring breaks into two. Only one side gets the end of the order. */
function breakRing(stage: UpgradeStage, without: readonly number[], reached: readonly number[]): void {
  let side = 0
  stage.cpg.reconfigure([without, reached], n => (side++ === 0 ? 0 : n - 1))
}

describe('a rolling upgrade from the old optimistic replication protocol to consensus', () => {
  const CASES: Readonly<Record<string, UpgradeOptions>> = {
    'loses no acknowledged command and applies none twice if no node fails': { nodes: 3, isRough: false },
    'loses no committed command when rings break and processes exit': { nodes: 3, isRough: true },
    'loses no committed command under faults with five nodes': { nodes: 5, isRough: true },
    'loses no committed command under faults with C daemons': { nodes: 3, isRough: true, agreed: 3 },
  }
  for (const [what, options] of Object.entries(CASES)) {
    it(what, () => {
      let answered = 0
      for (let seed = TEST_SEED; seed < TEST_SEED + SEEDS; seed++) {
        const history = new UpgradeHistory(seed, options)
        const problems = history.run()
        assert.deepEqual(problems, [], `seed ${seed}:\n${history.trace.join('\n')}`)
        answered += history.answered
      }
      assert.ok(answered > 50 * SEEDS, `only ${answered} answers`)
    })
  }

  it('uses the old protocol until the last old replica is replaced', () => {
    const stage = upgraded(1, 2)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE, NO])
    assert.deepEqual(stage.replica(1).outdated, ['2', '3'])
    replace(stage, 2, 'old')
    assert.deepEqual([states(stage), lists(stage)], [ACTIVE, ['a', 'a', 'a']])
    for (const id of [2, 3]) replace(stage, id, 'new')
    assert.deepEqual([states(stage), commits(stage), lists(stage)], [ACTIVE, YES, ['a', 'a', 'a']])
    assert.equal(stage.replica(1).core.index, 1)
  })

  it('does not wait forever for a node without a replica', () => {
    const stage = new UpgradeStage(3)
    for (const id of [1, 3]) stage.start(id, 'old')
    stage.settle()
    for (const id of [1, 3]) replace(stage, id, 'new')
    stage.pass(30)
    assert.deepEqual(commits(stage), [false, false])
    stage.pass(40)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE.slice(1), [true, true]])
  })

  it('can be forced to complete without a missing node', () => {
    const stage = upgraded(1, 2)
    assert.equal(stage.replica(1).core.forceRecovery?.(), false, 'an older one is there')
    stage.replica(3).kill()
    stage.cpg.crash(stage.cpg.nodes.get(3)!)
    stage.cpg.reconfigure([[1, 2]])
    stage.pass(100)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE.slice(1), [false, false]])
    assert.equal(stage.replica(2).core.forceRecovery?.(), true)
    stage.pass(1)
    assert.deepEqual([states(stage), commits(stage), lists(stage)], [ACTIVE.slice(1), [true, true], ['a', 'a']])
  })

  it('waits for a slow asynchronous state machine', async () => {
    const { stage } = almost()
    for (const { machine } of stage.open) {
      const apply = machine.apply.bind(machine)
      machine.apply = command => new Promise(resolve => setImmediate(() => resolve(apply(command)))) as never
    }
    const outcomes = stage.open.map((replica, i) => replica.submit(`${i}`))
    while (outcomes.some(({ state }) => state === 'pending')) {
      stage.pass(1)
      await new Promise(resolve => setImmediate(resolve))
    }
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE, YES])
    assert.equal(new Set(lists(stage)).size, 1)
    assert.deepEqual([...stage.replica(1).list].sort(), ['0', '1', '2', 'a'])
  })
})

describe('the switch of replicas from the old optimistic protocol to consensus', () => {
  it('loses no acknowledged command if only two of three replicas switch, and one of those loses its state', () => {
    const { stage, nodes } = almost()
    while (stage.cpg.number(nodes[0]!));
    breakRing(stage, [3], [1, 2])
    stage.pass(1)
    assert.deepEqual(commits(stage), [true, true, false])
    const answered = stage.replica(1).submit('b')
    stage.pass(1)
    assert.equal(answered.state, 'applied')
    // 3 knows nothing of this. A replica without a state must not make a majority of it.
    stage.cpg.reconfigure([[1], [2], [3]])
    replace(stage, 2, 'new')
    stage.cpg.reconfigure([[1], [2, 3]])
    const late = [2, 3].map(id => stage.replica(id).submit(`late ${id}`))
    stage.pass(5)
    assert.deepEqual(
      late.map(({ state }) => state),
      ['pending', 'pending'],
    )
    stage.cpg.reconfigure([[1, 2, 3]])
    stage.pass(2)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE, YES])
    assert.equal(new Set(lists(stage)).size, 1)
    assert.deepEqual([...stage.replica(1).list].sort(), ['a', 'b', 'late 2', 'late 3'])
  })

  it('needs a forced recovery if one node is missing and another has lost its state', () => {
    const { stage } = almost()
    stage.cpg.reconfigure([[1], [2, 3]])
    replace(stage, 2, 'new')
    stage.pass(5)
    assert.deepEqual(states(stage).slice(1), ['waiting', 'readonly'])
    assert.equal(stage.replica(3).core.forceRecovery?.(), true)
    stage.pass(5)
    assert.deepEqual([states(stage).slice(1), lists(stage).slice(1)], [ACTIVE.slice(1), ['a', 'a']])
  })

  it('keeps the history of the majority if only a partitioned replica with a longer history switches', () => {
    const { stage, nodes } = almost()
    for (const command of ['x', 'y', 'z']) stage.replica(3).submit(command)
    stage.replica(3).pump()
    for (const node of [nodes[2]!, nodes[0]!]) while (stage.cpg.number(node));
    breakRing(stage, [1, 2], [3])
    stage.pass(1)
    assert.deepEqual(
      [commits(stage), lists(stage)],
      [
        [false, false, true],
        ['a', 'a', 'a x y z'],
      ],
    )
    const answered = stage.replica(1).submit('b')
    stage.pass(1)
    assert.equal(answered.state, 'applied')
    stage.cpg.reconfigure([[1, 2, 3]])
    stage.pass(2)
    assert.deepEqual([states(stage), commits(stage), lists(stage)], [ACTIVE, YES, ['a b', 'a b', 'a b']])
  })

  it('is cancelled if the switch message arrives just after an old replica has rejoined', () => {
    const { stage, nodes } = almost()
    const { pid } = stage.replica(3)
    const node = nodes[2]!
    stage.replica(3).kill()
    while (stage.cpg.number(node));
    while (stage.cpg.deliver(node));
    stage.start(3, 'old', pid).pump()
    while (stage.cpg.number(node));
    stage.pass(1)
    assert.deepEqual([states(stage), commits(stage), lists(stage)], [ACTIVE, NO, ['a', 'a', 'a']])
  })
})

describe('a replica of an old release with the optimistic protocol', () => {
  it('receives no state once the others have switched to consensus, even from other old replicas', () => {
    const stage = upgraded(1, 2, 3)
    replace(stage, 3, 'old')
    stage.pass(3)
    const answered = stage.replica(1).submit('b')
    stage.pass(1)
    assert.equal(answered.state, 'applied')
    assert.deepEqual([states(stage), stage.replica(1).outdated.at(-1)], [['active', 'active', 'electing'], '3 waits'])
    replace(stage, 2, 'old')
    stage.pass(3)
    assert.deepEqual(states(stage), ['readonly', 'electing', 'electing'])
    for (const id of [2, 3]) replace(stage, id, 'new')
    stage.pass(2)
    assert.deepEqual([states(stage), lists(stage)], [ACTIVE, ['a b', 'a b', 'a b']])
  })

  it('does not take part in replication when the other replicas keep their state on disk', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'upgrade-'))
    try {
      const cpg = new FakeCpg()
      const clusters = [1, 2, 3].map(id => fakeCluster(cpg, id))
      cpg.reconfigure([[1, 2, 3]])
      const start = ({ cluster }: FakeCluster) => {
        const directory = join(folder, `${cluster.nodeId}`)
        return replicate(cluster, 'replicas', new Diary(), { quorum: 'majority', directory, fsync: true })
      }
      const first = await settled(cpg, Promise.all(clusters.map(start)))
      assert.equal(await settled(cpg, first[0]!.submit('a')), 1)
      await settled(cpg, Promise.all(first.map(replica => replica.close())))
      const old = new SimReplica(cpg.nodes.get(3)!, { pid: 5, incarnation: 1, quorum: 2, chunkBytes: 100 })
      const pump = () => {
        old.pump()
        if (old.open) setImmediate(pump)
      }
      pump()
      const second = await settled(cpg, Promise.all(clusters.slice(0, 2).map(start)))
      assert.equal(await settled(cpg, second[1]!.submit('b')), 2)
      assert.equal(second[1]!.index, 2)
      old.kill()
      await settled(cpg, Promise.all(second.map(replica => replica.close())))
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  it('is awaited for a limited time before upgraded replicas create the initial state', () => {
    const stage = new UpgradeStage(3)
    const silent = { deliver() {}, deliverPartial() {}, membershipChanged() {}, ringChanged() {} }
    stage.cpg.nodes.get(2)!.connect(silent).join(new TextEncoder().encode('replicas'), 1, 0)
    for (const id of stage.ids) stage.start(id, 'new')
    stage.pass(3)
    assert.deepEqual(new Set(states(stage)), new Set(['electing']))
    // That member is not a replica.
    stage.pass(20)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE, YES])
  })

  it('creates the initial state together with upgraded replicas, once all nodes are present', () => {
    const stage = new UpgradeStage(3)
    stage.cpg.reconfigure([[1, 2], [3]])
    stage.start(1, 'new')
    stage.pass(1)
    stage.start(2, 'old')
    stage.pass(10)
    assert.deepEqual(states(stage), ['waiting', 'electing'])
    stage.cpg.reconfigure([[1, 2, 3]])
    stage.start(3, 'new')
    stage.pass(2)
    assert.deepEqual([states(stage), commits(stage)], [ACTIVE, NO])
  })
})
