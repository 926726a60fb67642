// The voting and the logs of a primary component. `npm run campaign primary-component` runs all sequences.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../src/replication/consensus/feature-rules.js'
import { searchAttempts } from '../support/primary/attempts.js'
import { PrimaryCluster } from '../support/primary/cluster.js'
import { FOLDER_SEQUENCES, runFolderSequence } from '../support/primary/folders.js'
import { runEmptiedStart, runFirstStart, runLateMerge, runSequence, SEQUENCES } from '../support/primary/sequences.js'

function started(nodes: string, options = {}): PrimaryCluster {
  const cluster = new PrimaryCluster(nodes, options)
  assert.equal(cluster.serving(), nodes)
  return cluster
}

function servingAfter(cluster: PrimaryCluster, ...partitions: readonly string[]): readonly string[] {
  return partitions.map(sides => cluster.partition(sides).serving())
}

describe('the primary component under dynamic voting', () => {
  it('is unique no matter how attempts to form it are interrupted', () => {
    assert(searchAttempts(5, 2).cases > 1000)
    assert(searchAttempts(3, 4).cases > 1000)
  })

  it('loses no write under a sample of the possible fault sequences', () => {
    for (let i = 0; i < SEQUENCES.length; i += 463) runSequence(SEQUENCES[i]!, i)
  })

  it('loses no write after a change of port number, whatever happens to the state directories', async () => {
    const shrunk = ['partition 12|34', 'partition 1|234']
    await runFolderSequence(['port 123'], 1)
    await runFolderSequence(['unreadable 123'], 1)
    await runFolderSequence([...shrunk, 'port 1', 'force 3'], 1)
    for (let i = 0; i < FOLDER_SEQUENCES.length; i += 1777) await runFolderSequence(FOLDER_SEQUENCES[i]!, i)
  })

  it('forms whatever the order in which the nodes first start', () => {
    for (let seed = 0; seed < 10; seed++) runFirstStart(seed)
  })

  it('keeps the older of two histories that were created separately, no matter when their replicas join', () => {
    for (const seed of [1, 2, 3, 6, 36, 47, 110, 351, 547, 1120]) runEmptiedStart(seed)
    for (const seed of [106, 123, 197]) runLateMerge(seed)
  })

  it('can shrink to one node, and breaks ties by the lowest node id', () => {
    for (const hasDisks of [true, false]) {
      const steps = ['1|2345', '134|25', '1345|2', '12345']
      assert.deepEqual(servingAfter(started('12345', { hasDisks }), ...steps), ['2345', '25', '2', '12345'])
    }
  })

  it('continues with a majority after a power cut, but not on a node that restarts alone', () => {
    const cluster = started('123').partition('1|2|3').restart(1).restart(2).restart(3)
    assert.deepEqual(servingAfter(cluster, '1|2|3', '23'), ['', '23'])
  })

  it('passes to whichever node stops last in a clean shutdown, and waits for that node to return', () => {
    const cluster = started('1234')
    assert.deepEqual(
      [1, 2, 3].map(id => cluster.stop(id).serving()),
      ['234', '34', '4'],
    )
    cluster.stop(4).start(1).start(2).start(3)
    assert.equal(cluster.partition('123').serving(), '')
    assert.equal(cluster.start(4).partition('123|4').serving(), '4')
  })

  it('forms again after all nodes have stopped at once', () => {
    for (let seed = 1; seed <= 5; seed++)
      assert.equal(started('123', { seed }).stop(1, 2, 3).start(1).start(2).start(3).partition('123').serving(), '123')
  })

  it('stays unavailable until its members have copied the latest write', () => {
    const cluster = started('12345')
    for (const id of [4, 5]) cluster.disks.get(id)!.logs[0]!.setFault('hung')
    assert.equal(cluster.serving(), '12345')
    cluster.stalledGroups = [1, 2]
    cluster.partition('12|345').settle().partition('123|45').settle().stalledGroups = []
    assert.equal(cluster.serving(), '')
    assert.equal(cluster.partition('12345').serving(), '12345')
  })

  it("accepts no writes in a new ring on the basis of the previous ring's vote", () => {
    const cluster = started('123')
    cluster.stalledGroups = [0]
    cluster.isChecked = false
    assert.equal(cluster.partition('12|3').serving(), '')
  })

  it('does not count the vote of a node with a new disk', () => {
    const cluster = started('123')
    assert.equal(cluster.partition('12|3').serving(), '12')
    cluster.replaceDisks(2).partition('1|2|3').settle()
    assert.deepEqual(servingAfter(cluster, '1|23', '123'), ['1', '123'])
  })

  it('creates no empty state on nodes that joined it but have not received the state', () => {
    const cluster = started('1').start(2)
    assert.equal(cluster.partition('12').serving(), '12')
    cluster.stop(1).settle().stalledGroups = [1, 2]
    cluster.replaceDisks(1).partition('12').settle().partition('1|2').stalledGroups = []
    assert.equal(cluster.serving(8), '')
    assert.equal(cluster.partition('12').serving(), '12')
  })

  it('waits while the replicas that have the state in memory are frozen', () => {
    const cluster = started('123', { hasDisks: false }).stop(1).settle()
    cluster.frozenLogs = [2, 3]
    assert.equal(cluster.start(1).partition().serving(60), '')
    cluster.frozenLogs = []
    assert.equal(cluster.serving(8), '123')
  })

  it('resumes after a forced recovery, and a node that returns later accepts the recovered state', () => {
    const cluster = started('123').kill(1).kill(2).partition('3').settle()
    for (const { replica } of cluster.nodes.get(3)!.logs) assert(replica.forceRecovery())
    assert.equal(cluster.serving(), '3')
    assert.deepEqual(servingAfter(cluster.start(2), '23', '2|3'), ['23', '2'])
  })

  it('excludes a node whose disk fails or hangs, or whose process is frozen', () => {
    for (const fault of ['failing', 'hung', 'frozen'] as const) {
      const cluster = started('1234')
      if (fault === 'frozen') cluster.frozenNodes = [3]
      else cluster.disks.get(3)!.fault = fault
      assert.equal(cluster.partition('123').serving(fault === 'frozen' ? 12 : 1), '123')
      assert.deepEqual(cluster.settle(45).nodes.get(1)!.voting.members, [1, 2])
      cluster.frozenNodes = []
      cluster.disks.get(3)!.fault = undefined
      assert.deepEqual(cluster.settle(45).nodes.get(1)!.voting.members, [1, 2, 3])
    }
  })

  it('survives a node crash while the log writes of its tie-breaker node hang', () => {
    const cluster = started('1234')
    const disks = cluster.disks.get(1)!
    for (const log of disks.logs) log.setFault('hung')
    disks.hasSickLogs = true
    assert.equal(cluster.settle(4).kill(4).partition().serving(4), '123')
  })

  it('is enforced as soon as an old log has switched to a feature level that has it', () => {
    const cluster = started('123', { level: V0_2_LEVEL })
    cluster.isChecked = false
    assert.equal(cluster.partition('12|3').serving(), '12|3')
    cluster.level = FEATURE_LEVEL
    cluster.partition('123').settle(4).kill(1).kill(2).kill(3).start(1).start(2).start(3).partition('123').settle(4)
    cluster.partition('12|3').settle()
    assert.deepEqual([cluster.serving(), ...servingAfter(cluster, '123', '1|23')], ['12', '123', '23'])
  })

  it('can be turned on and off one node at a time', () => {
    const cluster = new PrimaryCluster('12', { hasKey: false })
    for (const [hasKey, serving] of [
      [true, '1'],
      [false, '1|2'],
    ] as const) {
      cluster.isChecked = false
      for (const id of [1, 2])
        assert.equal(cluster.partition('12').settle().stop(id).settle(4).start(id, hasKey).partition().serving(4), '12')
      assert.equal(cluster.partition('1|2').serving(), serving)
    }
  })

  it('keeps its writes when an idle node that has dynamic voting turned off returns', () => {
    const cluster = new PrimaryCluster('3', { hasKey: false }).settle().start(1).start(2).partition('123').settle(4)
    const log = cluster.partition('12|3').settle(4).nodes.get(1)!.logs[0]!
    log.replica.submit(Buffer.from('kept'), () => {}, assert.ifError)
    assert.equal(cluster.settle().partition('123').serving(4), '123')
    assert(log.state.includes('kept'))
  })
})
