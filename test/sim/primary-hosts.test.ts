// New hosts, cloned disks and changed addresses under a primary component. The campaign runs random sequences of them.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FEATURE_LEVEL, V0_3_LEVEL } from '../../src/replication/consensus/feature-rules.js'
import { PrimaryCluster } from '../support/primary/cluster.js'
import { runHostChanges } from '../support/primary/hosts.js'

const MINUTE_MS = 60_000

/** Writes to both logs of a node. Returns how many writes are acknowledged. */
function write(cluster: PrimaryCluster, nodeId: number, text: string, count = 1): number {
  let acknowledged = 0
  for (const { replica } of cluster.nodes.get(nodeId)!.logs)
    for (let i = 0; i < count; i++)
      replica.submit(
        Buffer.from(text),
        () => acknowledged++,
        () => {},
      )
  cluster.settle(0)
  return acknowledged
}

/** The words in each log of each node, if they are the same everywhere. */
function wordsOf(cluster: PrimaryCluster): string {
  const logs = [...cluster.nodes.values()].flatMap(({ logs }) => logs)
  const words = logs.map(({ state }) => [...new Set(state)].filter(each => /^(old|new)/.test(each)).join(' '))
  return [...new Set(words)].join(' | ')
}

function oldCluster(nodes: string, seed = 1, hasData = true): PrimaryCluster {
  const cluster = new PrimaryCluster(nodes, { seed }).settle().age(MINUTE_MS)
  cluster.isChecked = false
  if (hasData) write(cluster, Number(nodes[0]), 'old')
  return cluster
}

/** New nodes found a primary beside the cluster. */
function addNew(cluster: PrimaryCluster, nodes: string, writes = 40): PrimaryCluster {
  const sides = `${[...cluster.nodes.keys()].join('')}|${nodes}`
  for (const id of nodes) cluster.start(Number(id))
  assert.equal(write(cluster.partition(sides).settle(), Number(nodes[0]), 'new', writes), 2 * writes)
  return cluster
}

/** The clone 5 has the MAC address of node 1, so it looks like that host. */
function withSameHardware(cluster: PrimaryCluster): PrimaryCluster {
  cluster.disks.get(5)!.hardware = cluster.disks.get(1)!.hardware
  return cluster
}

function merged(cluster: PrimaryCluster): string {
  const all = [...cluster.nodes.keys()].sort().join('')
  assert.equal(cluster.partition(all).serving(4), all)
  return wordsOf(cluster)
}

describe('a merge of two separately created clusters (primary components)', () => {
  it('prefers three old, idle nodes to a new, busy one', () => {
    assert.equal(merged(addNew(oldCluster('234'), '1')), 'old')
  })

  it('prefers one old node with data to two new ones', () => {
    assert.equal(merged(addNew(oldCluster('3'), '12')), 'old')
  })

  it('prefers a new node with data to an old cluster without data', () => {
    assert.equal(merged(addNew(oldCluster('123', 1, false), '4', 1)), 'new')
  })

  it('counts the uptime before a power cut when it decides which cluster is older', () => {
    const cluster = oldCluster('23')
    cluster
      .kill(2)
      .kill(3)
      .start(1)
      .partition('1')
      .settle()
      .age(MINUTE_MS / 2)
    write(cluster, 1, 'new', 40)
    assert.match(merged(cluster.start(2).start(3)), /^old$/)
  })

  it('waits for a quorum of the older cluster, and erases nothing meanwhile', () => {
    const cluster = addNew(oldCluster('123').kill(1).kill(2), '4')
    assert.equal(cluster.partition('34').serving(4), '')
    assert.deepEqual(cluster.nodes.get(4)!.voting.missing, [1, 2])
    assert.equal(merged(cluster.start(1)), 'old')
  })

  it("replaces the losing side's logs even if its replicas start before those of the winner", () => {
    const cluster = addNew(oldCluster('23'), '1')
    cluster.kill(2).kill(3).start(2, true, [0]).start(3, true, [0]).partition('123').settle(4)
    assert.equal(write(cluster, 1, 'newer'), 0)
    assert.equal(write(cluster.restart(1).settle(4), 1, 'newest'), 0)
    cluster.join(2, [1, 2]).join(3, [1, 2])
    assert.doesNotMatch(merged(cluster), /new\b/)
    assert(cluster.nodes.get(1)!.logs[0]!.state.includes('old'))
  })

  it('ends the current term of the losing side when the winner appears in the same ring', () => {
    const cluster = addNew(oldCluster('23'), '1')
    cluster.kill(2).kill(3).start(2, true, []).start(3, true, []).partition('123').settle(4)
    cluster.join(2, [0]).join(3, [0]).settle(4)
    assert.equal(write(cluster, 1, 'newer'), 0)
    assert.deepEqual(cluster.nodes.get(1)!.logs[0]!.replica.established, [])
  })

  it("keeps the winning side's log even if the two logs meet before the nodes have voted", () => {
    const cluster = addNew(oldCluster('23'), '1')
    cluster.kill(2).kill(3).start(2, true, []).start(3, true, []).partition('123').settle(4)
    cluster.join(2, [1, 2]).join(3, [1, 2]).settle(8).join(2, [0]).join(3, [0])
    assert.equal(merged(cluster), 'old')
  })

  it('refuses a forced recovery on a node of the losing side, whose data it would replace', () => {
    const cluster = addNew(oldCluster('123').kill(1).kill(2), '45').partition('345').settle(4)
    for (const { replica } of cluster.nodes.get(4)!.logs) replica.forceRecovery()
    assert.equal(cluster.serving(4), '')
    assert.match(
      cluster.nodes.get(4)!.logs[0]!.replica.blockingReason!.text,
      /lacks nodes 1 2: .* stop or empty node 3/,
    )
    assert.match(cluster.nodes.get(3)!.logs[0]!.replica.blockingReason!.text, /state of nodes 4 5, stop or empty this/)
    assert.equal(merged(cluster.kill(3)), 'new')
  })

  it('sends no data to an empty losing node until that node has stored which side won', () => {
    const cluster = addNew(oldCluster('3', 1, false), '12')
    const disks = cluster.disks.get(3)!
    disks.fault = 'hung'
    cluster.partition('123').settle(4)
    assert.equal(write(cluster, 1, 'newer'), 2)
    assert.doesNotMatch(`${cluster.nodes.get(3)!.logs.map(({ state }) => state)}`, /new/)
    disks.fault = undefined
    assert.equal(merged(cluster.restart(3)), 'new newer')
  })

  it('replaces the log of a node that had already lost the merge under release 0.3.0', () => {
    for (const isLate of [false, true]) {
      const cluster = oldCluster('23')
      cluster.level = V0_3_LEVEL
      addNew(cluster, '1').kill(1).kill(2).kill(3)
      cluster.level = FEATURE_LEVEL
      const [loser, ...winners] = [1, 2, 3].map(id => cluster.disks.get(id)!)
      const profile = { ...winners[0]!.details.profile!, isOfOlderRelease: true }
      for (const disks of [loser!, ...winners]) disks.details = { ...disks.details, profile }
      loser!.record = { ...loser!.record, history: winners[0]!.record.history }
      loser!.labels = [profile.root, profile.root]
      for (const id of [1, 2, 3]) cluster.start(id, true, isLate && id > 1 ? [0] : [0, 1, 2])
      if (isLate) cluster.partition('123').settle(4).join(2, [1, 2]).join(3, [1, 2])
      merged(cluster)
      for (const { logs } of cluster.nodes.values()) assert.deepEqual(logs[0]!.state.slice(0, 1), ['old'])
    }
  })

  it("marks a log as belonging to the winner only once the winner's data is on that disk", () => {
    const cluster = addNew(oldCluster('23'), '1')
    const disks = cluster.disks.get(1)!
    const before = [...disks.labels]
    disks.logs[0]!.setFault('hung')
    cluster.partition('123').settle(4)
    assert.deepEqual([disks.labels[0] === before[0], disks.labels[1] === before[1]], [true, false])
  })
})

describe('under dynamic voting, nodes whose disks were moved or cloned to new addresses', () => {
  it('can vote once a primary component has recorded their new addresses', () => {
    const cluster = oldCluster('123').move([[3, 5]])
    assert.equal(cluster.partition('1|25').settle(4).nodes.get(2)!.voting.isPrimary(), false)
    assert.equal(merged(cluster), 'old')
    assert.equal(cluster.partition('1|25').serving(), '25')
  })

  it('can vote only when all members are present, even if they have swapped addresses', () => {
    for (const to of ['132', '231', '456']) {
      const cluster = oldCluster('123').move([1, 2, 3].map(id => [id, Number(to[id - 1])]))
      assert.equal(cluster.partition(`${to.slice(0, 2)}|${to[2]}`).serving(4), '')
      const { text } = cluster.nodes.get(Number(to[0]))!.logs[0]!.replica.blockingReason!
      assert.match(text, /vote only when all members .* the host that was node 3,/)
      assert.equal(merged(cluster), 'old')
    }
  })

  it('can vote again at their old addresses if no primary component has accepted the new ones', () => {
    const cluster = oldCluster('123')
      .kill(1)
      .move([[3, 5]])
    assert.equal(cluster.partition('25').serving(), '')
    assert.equal(
      cluster
        .move([[5, 3]])
        .partition('23')
        .serving(),
      '23',
    )
  })

  it('do not replace a voter whose log has later writes', () => {
    const cluster = oldCluster('123').clone(2, 5).partition('123').settle()
    cluster.disks.get(3)!.logs[0]!.setFault('hung')
    write(cluster, 1, 'old2')
    cluster.kill(2).start(5).stalledGroups = [1, 2]
    cluster.partition('135').settle().kill(1).kill(3).disks.get(3)!.logs[0]!.setFault(undefined)
    cluster.start(3).partition('35').stalledGroups = []
    assert.equal(cluster.settle(4).nodes.get(3)!.voting.isPrimary(), true)
    assert.deepEqual(cluster.nodes.get(3)!.logs[0]!.replica.blockingReason?.nodes, [1, 2])
  })

  it("report which member is missing, even if one of them now has that member's node id", () => {
    const cluster = oldCluster('12')
      .stop(2)
      .settle(4)
      .kill(1)
      .start(2)
      .move([[2, 1]])
    assert.equal(cluster.partition('1').serving(4), '')
    assert.match(cluster.nodes.get(1)!.logs[0]!.replica.blockingReason!.text, /the host that was node 1,/)
  })

  it('can vote if only the address has changed, not the hardware, even if one node alone is a quorum', () => {
    for (const nodes of ['1', '12']) assert.equal(merged(oldCluster(nodes).move([[1, 5]])), 'old')
  })

  it('do not replace an original node that can be the primary alone, until a forced recovery', () => {
    assert.equal(oldCluster('1').clone(1, 5).start(5).partition('1|5').serving(4), '1')
    const cluster = oldCluster('12').partition('12').clone(1, 5).partition('12').settle(4)
    assert.equal(cluster.start(5).partition('1|25').serving(4), '1')
    assert.equal(cluster.nodes.get(2)!.voting.isPrimary(), false)
    for (const { replica } of cluster.kill(1).partition('25').settle(4).nodes.get(2)!.logs) replica.forceRecovery()
    assert.equal(merged(cluster.settle(4)), 'old')
  })

  it('are not mistaken for having moved again while their MAC address is unknown', () => {
    const cluster = oldCluster('12').clone(1, 5).partition('12').settle(4).partition('1|2').settle(4)
    const disks = cluster.disks.get(2)!
    const { hardware } = disks
    disks.hardware = 0
    assert.equal(
      cluster
        .move([[2, 4]])
        .start(5)
        .partition('1|45')
        .serving(4),
      '1',
    )
    cluster.nodes.get(4)!.voting.setHardware(hardware)
    assert.equal(cluster.settle(4).nodes.get(4)!.voting.isPrimary(), false)
  })

  it('can vote once a network interface that comes up late shows that the hardware is unchanged', () => {
    const cluster = oldCluster('1')
    const disks = cluster.disks.get(1)!
    const { hardware } = disks
    disks.hardware = 0
    assert.equal(
      cluster
        .move([[1, 5]])
        .partition('5')
        .serving(4),
      '',
    )
    cluster.nodes.get(5)!.voting.setHardware(hardware)
    assert.equal(merged(cluster), 'old')
  })

  it('have their new addresses recorded even if a voter change began before they moved', () => {
    for (const seed of [2019, 4810]) runHostChanges(seed)
  })

  it('do not replace a voter that can commit alone', () => {
    const cluster = oldCluster('12').clone(1, 5).partition('12').settle(4)
    cluster.disks.get(2)!.logs[0]!.setFault('hung')
    write(cluster, 1, 'old2')
    cluster.stalledGroups = [1, 2]
    cluster.start(3).partition('123').settle().kill(1).kill(2).disks.get(2)!.logs[0]!.setFault(undefined)
    cluster.start(2).start(5).partition('235').stalledGroups = []
    assert.equal(cluster.settle(4).nodes.get(2)!.voting.isPrimary(), true)
    assert.equal(cluster.nodes.get(2)!.logs[0]!.replica.blockingReason?.nodes.includes(1), true)
  })

  it('do not replace an original that they were cloned from and have shared a ring with', () => {
    const cluster = withSameHardware(oldCluster('1').clone(1, 5)).start(5)
    assert.equal(merged(cluster), 'old')
    assert.equal(cluster.stop(5).start(5).partition('1|5').serving(4), '1')
    assert.equal(cluster.start(2).partition('12|5').serving(), '12')
    assert.equal(cluster.partition('1|25').serving(4), '1')
  })

  it('lose a merge with the original cluster if they formed a primary component on their own', () => {
    const cluster = withSameHardware(oldCluster('1').clone(1, 5)).start(2).partition('12').settle().age(MINUTE_MS)
    write(cluster, 1, 'old2')
    assert.equal(write(cluster.start(5).partition('12|5').settle(), 5, 'new', 40), 80)
    assert.equal(merged(cluster), 'old old2')
  })

  it('keep their state when a stale node, which the primary component had left behind, returns', () => {
    const cluster = oldCluster('123').partition('12|3').settle()
    const { details } = cluster.disks.get(3)!
    cluster.disks.get(3)!.details = { ...details, profile: { ...details.profile!, ageMs: 2 * MINUTE_MS } }
    cluster
      .kill(3)
      .move([
        [1, 4],
        [2, 5],
      ])
      .partition('45')
      .settle()
    assert.equal(merged(cluster.start(3)), 'old')
  })
})

it('the primary component stays safe and available when hosts are randomly added, cloned or moved', () => {
  for (let seed = 0; seed < 10; seed++) runHostChanges(seed)
})
