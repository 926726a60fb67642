// Scripted operator histories that each depend on one rule of the built-in services. A script fixes the steps, and a
// seed the timing. The checker checks every step; a script adds only the checks that the checker cannot make.

import { V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { EntryKind } from '../../../src/replication/consensus/log.js'
import { decodeGroupMessage, GroupMessage } from '../../../src/replication/consensus/messages.js'
import { restoredImage } from '../../../src/replication/majority/restored.js'
import { CommitViolation } from '../../../src/sim/replicas/checker.js'
import type { OperatedNode } from '../../../src/sim/replicas/operator/cluster.js'
import { oneSickDisk, setDiskFault } from '../../../src/sim/replicas/operator/disk-faults.js'
import { type DiskFactory, modelDisk } from '../../../src/sim/replicas/operator/node-disk.js'
import * as operations from '../../../src/sim/replicas/operator/operations.js'
import type { Operator, Turns } from '../../../src/sim/replicas/operator/operator.js'
import type { ClusterPlan } from '../../../src/sim/replicas/operator/plan.js'
import { snapshotOf, TURNS_PER_SECOND } from '../../../src/sim/replicas/operator/process.js'
import { busySurvivor, pausedVoters, runOperatorHistory } from '../../../src/sim/replicas/operator/run.js'
import { writeMissingIn } from '../../../src/sim/replicas/operator/state-tree.js'
import * as founding from './founding-scripts.js'
import * as levels from './level-scripts.js'
import * as ringEnd from './ring-end-scripts.js'
import { busyWriterAtMerge, forgottenTakeover, lateSickReplica, restartBesideOldTerm } from './takeover-scripts.js'
import * as twoClusters from './two-cluster-scripts.js'

type Nodes = readonly [OperatedNode, OperatedNode, OperatedNode]

interface Script {
  readonly plan: Partial<ClusterPlan>
  readonly createDisk?: DiskFactory
  /** True if the script starts the nodes itself. Otherwise they are already running, and each has written. */
  readonly startsNodes?: true
  play(operator: Operator, nodes: Nodes): Turns
}

const THREE = [1, 2, 3]
const FIVE = [1, 2, 3, 4, 5]
const DURABLE: Partial<ClusterPlan> = {
  setup: 'durable',
  nodes: THREE,
  voters: THREE,
  onDisk: THREE,
  isEmbedded: true,
  hasSafeDelivery: true,
  commitsInMemory: false,
  load: 0,
}
const MEMORY = { ...DURABLE, setup: 'memory', onDisk: [] } as const
const LOCKS = { ...DURABLE, setup: 'locks', commitsInMemory: true } as const
const UPGRADE = { ...DURABLE, setup: 'upgrade' } as const
const DEVICE = { ...DURABLE, setup: 'device', nodes: [1, 2], voters: [1, 2] } as const
const WITH_NON_VOTER = { ...DEVICE, nodes: THREE }
const BOTH_SIDES = { ...DEVICE, setup: 'both sides' } as const
const DAEMONS = { isEmbedded: false }
const C_DAEMONS = { ...DURABLE, ...DAEMONS, hasSafeDelivery: false }
const FOREVER = Number.POSITIVE_INFINITY

function split({ cluster }: Operator, ...side: readonly OperatedNode[]): void {
  cluster.partition(side)
  cluster.followNetwork()
}

function* expectNoWrite(operator: Operator, node: OperatedNode): Turns {
  if (yield* operator.tryWrites([node], TURNS_PER_SECOND)) throw new CommitViolation(`node ${node.id} writes`)
}

/** Returns a test of whether an OPEN has been sent on the node's current ring since this call. */
function watchForOpen({ host }: OperatedNode): () => boolean {
  const { messages } = host.ring!
  const sent = messages.length
  return () =>
    messages.slice(sent).some(message => message.kind === 'message' && message.bytes[3] === GroupMessage.OPEN)
}

function* newDiskDuringTakeover(operator: Operator, [one, two]: Nodes): Turns {
  const hasOpened = watchForOpen(two)
  operator.cluster.kill(one)
  yield* operator.expect('2 opens a term', hasOpened)
  operator.cluster.renewRing(two)
  operator.cluster.replaceDisk(one)
}

/** Node 1 gets the device's vote in a partition. */
function giveQuorumToOne(operator: Operator, one: OperatedNode): void {
  operator.cluster.giveVote(one)
  split(operator, one)
}

function apart(count: number, play: Script['play'], onDisk?: readonly number[]): Script {
  const nodes = Array.from({ length: count }, (_, i) => i + 1)
  return { plan: { ...DURABLE, nodes, voters: nodes, onDisk: onDisk ?? nodes }, startsNodes: true, play }
}

/** Acknowledges writes that are not on disk, and does not notice their loss. */
const lyingDisk: DiskFactory = prng => {
  const disk = modelDisk(prng)
  const open = disk.open.bind(disk)
  disk.open = self => {
    open(self)
    const directory = disk.directory!
    const { takeFound } = directory
    directory.takeFound = () => ({ saved: { ...takeFound()!.saved, unreadable: undefined } })
  }
  return disk
}

export const OPERATOR_SCRIPTS: Readonly<Record<string, Script>> = {
  // Feature levels.

  'an upgrade is deferred, rolled back and then finalized': {
    plan: { ...DURABLE, load: 0.1 },
    startsNodes: true,
    play: levels.holdAndFinalize,
  },
  'a node is downgraded after the cluster has enabled a newer protocol version': {
    plan: DURABLE,
    startsNodes: true,
    play: levels.lateRollback,
  },
  'a tie-breaker node runs an unknown release': {
    plan: { ...MEMORY, ...DAEMONS },
    startsNodes: true,
    play: levels.unknownTieBreaker,
  },
  'the daemon of a tie-breaker is upgraded': {
    plan: { ...MEMORY, ...DAEMONS },
    startsNodes: true,
    play: levels.upgradedTieBreaker,
  },
  'a server of an old release restarts on an upgraded daemon': {
    plan: { ...DURABLE, ...DAEMONS },
    startsNodes: true,
    play: levels.oldVoterRestarts,
  },
  'a replica of an old release is busy on an upgraded daemon': {
    plan: { ...MEMORY, ...DAEMONS },
    startsNodes: true,
    play: levels.oldVoterIsBusy,
  },
  'the node with the older release restarts in a two-node cluster': {
    plan: DEVICE,
    startsNodes: true,
    play: levels.oldVoterRestarts,
  },
  'old logs of unequal length, one with an uncommitted tail, start without a voter': {
    plan: { ...DURABLE, load: 0.1 },
    startsNodes: true,
    play: levels.oldLogsWithAbsentVoter,
  },
  'nodes lose power while an old log switches': {
    plan: { ...DURABLE, load: 0.1 },
    startsNodes: true,
    play: levels.killsDuringSwitch,
  },
  'nodes lose power while an old log of locks switches': {
    plan: { ...LOCKS, load: 0.1 },
    startsNodes: true,
    play: levels.killsDuringSwitch,
  },
  'a node holds the level of an old log': {
    plan: DURABLE,
    startsNodes: true,
    play: levels.heldOldLog,
  },
  'the volumes have no room for the switch of an old log': {
    plan: DURABLE,
    startsNodes: true,
    play: levels.fullVolumes,
  },
  'a member of the previous release keeps an old log': {
    plan: DURABLE,
    startsNodes: true,
    play: levels.unfinalizedMember,
  },
  'a node is upgraded beside releases before the previous one': {
    plan: DURABLE,
    startsNodes: true,
    play: levels.oldMembers,
  },

  // Directories that have not been read.

  'a state directory restored from a backup is unreadable at first': {
    plan: DURABLE,
    play: founding.restoredNodeStartsAs('unreadable'),
  },
  'the hosts are slow to report their data after a restore from a backup': {
    plan: { ...DURABLE, ...DAEMONS },
    play: founding.restoredNodeStartsAs('daemon', { areReportsLate: true }),
  },
  'a host restored from a backup runs only a C daemon and a client': {
    plan: C_DAEMONS,
    play: founding.restoredNodeStartsAs('client'),
  },
  'a host restored from a backup runs only a C daemon': {
    plan: C_DAEMONS,
    play: founding.restoredNodeStartsAs('daemon', { areHostsNew: false }),
  },
  'all servers start with the wrong directory': { plan: { ...DURABLE, ...DAEMONS }, play: founding.wrongDirectories },
  'the node that continued alone returns without its directory': {
    plan: { ...DURABLE, ...DAEMONS, setup: 'device' },
    play: founding.soleWriterHasNoServer,
  },
  'a server starts late after a split brain': {
    plan: { ...BOTH_SIDES, ...DAEMONS },
    play: founding.lateSoleVoter,
  },

  // Restarts.

  'a replica joins just before a term starts': {
    plan: { ...LOCKS, ...DAEMONS },
    startsNodes: true,
    play: founding.staggeredStart,
  },

  'in-memory replicas are restarted cleanly one by one': { plan: MEMORY, play: operations.cleanRollingRestart },

  'the last replica with the state shuts down while a new replica is slow': {
    plan: { ...MEMORY, ...DAEMONS },
    *play(operator, [one, two, three]) {
      yield* operator.stop([one])
      yield* operator.stop([two])
      yield* operator.start([one])
      yield* operator.expect('1 is in the view', () =>
        three.process!.replica.members.some(({ nodeId }) => nodeId === 1),
      )
      one.process!.stalledUntil = operator.cluster.turns + 2 * TURNS_PER_SECOND
      yield* operator.stop([three])
    },
  },

  'the ring changes just after the last replica has handed over its state': {
    plan: MEMORY,
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      yield* operator.stop([one])
      yield* operator.stop([two])
      yield* operator.start([one])
      cluster.stop(three)
      const { replica } = three.process!
      yield* operator.expect('1 holds the state', () => replica.established.some(({ nodeId }) => nodeId === 1))
      yield* operator.waitFor(() => replica.handover === 'done', 1)
      cluster.renewRing(one)
    },
  },

  'a partitioned voter meets a voter that has restarted': {
    plan: MEMORY,
    *play(operator, [one, two, three]) {
      split(operator, three)
      yield* operator.expectWrites([one, two])
      operator.cluster.kill(two)
      split(operator, one)
      yield* operator.start([two])
      yield* expectNoWrite(operator, three)
      operator.mayForce = true
    },
  },

  'two voters are killed before the first write': {
    plan: MEMORY,
    startsNodes: true,
    *play(operator, nodes) {
      yield* operator.start(nodes)
      yield* operator.awaitReady(nodes)
      for (const node of nodes.slice(1)) operator.cluster.kill(node)
    },
  },

  'the last replica with the state is killed while its peers are connected': {
    plan: MEMORY,
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      cluster.checker.excuse('memory')
      for (const node of [one, two]) cluster.kill(node)
      yield* operator.start([one, two])
      yield* operator.expect('1 waits', () => one.process!.replica.blockingReason?.kind === 'memory')
      cluster.kill(three)
      yield* operator.start([three])
      yield* operator.expect('1 reports the loss', () => one.process!.losses > 0)
    },
  },

  'the ring changes while the state is being recovered from a single disk': {
    plan: { ...MEMORY, onDisk: [1] },
    *play(operator, nodes) {
      const { cluster } = operator
      cluster.checker.excuse('memory')
      yield* operator.stop(nodes)
      yield* operator.start(nodes)
      yield* operator.expect('a term opens', () => nodes[0].process!.replica.established.length > 0)
      cluster.renewRing(nodes[0])
    },
  },

  'the in-memory voters restart while a non-voter keeps running': {
    plan: { ...MEMORY, voters: [1, 2] },
    play: operations.restartOfVoters,
  },

  'the voters get new disks, and a non-voter does not': {
    plan: { ...DURABLE, voters: [1, 2] },
    play: operations.restartOfVoters,
  },

  'clients start before their servers': { plan: { ...DURABLE, ...DAEMONS }, play: operations.clientsFirst },

  'clients start before servers that commit by cluster quorum': {
    plan: { ...DURABLE, ...DAEMONS, setup: 'device' },
    *play(operator) {
      // The clients' writes are on no disk, so no replica may be left to report their loss.
      operator.hasLostDisk = true
      yield* operations.clientsFirst(operator)
    },
  },

  'a force-recovered replica joins peers that have already elected a leader': {
    plan: { ...DURABLE, ...DAEMONS },
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      for (const node of [one, two]) cluster.cutPower(node)
      cluster.checker.excuse('forced')
      yield* operator.expect(
        '3 waits',
        () => three.host.ring?.hosts.length === 1 && three.process!.replica.state === 'readonly',
      )
      yield* operator.wait(TURNS_PER_SECOND / 4)
      three.process!.replica.forceRecovery()
      yield* operator.expectWrites([three])
      const { state } = three.process!
      yield* operator.stop([three])
      yield* operator.start([one, two])
      yield* operator.expect('one ring forms', () => one.host.ring?.hosts.length === 3)
      yield* operator.wait(TURNS_PER_SECOND)
      yield* operator.start([three])
      yield* operator.expectWrites([three])
      const lost = writeMissingIn(three.process!.state, state)
      if (lost !== undefined) throw new CommitViolation(`'${lost.event}' of the forced recovery is lost`)
    },
  },

  // Disks.

  'the only reachable copy of a write is damaged': { plan: DURABLE, play: operations.damageAfterWrites },

  'one of two voters gets a new disk': { plan: { ...DURABLE, voters: [1, 2] }, play: operations.lossOfHalfTheDisks },

  'three voters get new disks one after the other': { plan: DURABLE, play: operations.rollOntoNewDisks },

  'five voters get new disks one after the other': {
    plan: { ...DURABLE, nodes: FIVE, voters: FIVE, onDisk: FIVE },
    play: operations.rollOntoNewDisks,
  },

  'two servers get new disks one after the other': {
    plan: { ...DURABLE, ...DAEMONS, voters: [1, 2] },
    play: operations.rollOntoNewDisks,
  },

  'two voters that commit by cluster quorum get new disks one after the other': {
    plan: DEVICE,
    play: operations.rollOntoNewDisks,
  },

  'a ring change cancels a failover to one of two voters, and the other gets a new disk': {
    plan: { ...DEVICE, ...DAEMONS, nodes: THREE },
    startsNodes: true,
    *play(operator, nodes) {
      // From level 5 on, another rule continues the takeover.
      for (const node of nodes) node.release = { level: V0_1_LEVEL }
      yield* operator.recover()
      yield* newDiskDuringTakeover(operator, nodes)
    },
  },

  'the ring changes during a failover to one of two voters, and the other gets a new disk': {
    plan: { ...WITH_NON_VOTER, ...DAEMONS },
    play: newDiskDuringTakeover,
  },

  'a voter with a new disk learns of the quorum late': {
    plan: { ...DEVICE, ...DAEMONS },
    *play(operator, [one, two]) {
      const { cluster } = operator
      yield* operator.stop([one])
      // Otherwise 2 takes this for a stop of all nodes, and waits for none.
      yield* operator.expect('2 is alone', () => two.process!.replica.members.length === 1)
      cluster.replaceDisk(one)
      cluster.start(one)
      yield* operator.expect('1 starts', () => one.process !== undefined)
      const late = one.process!.decisions.splice(0)
      cluster.stop(two)
      yield* operator.wait(2 * TURNS_PER_SECOND)
      one.process!.decisions.push(...late)
      yield* operator.stop([two])
      cluster.replaceDisk(two)
    },
  },

  'all voters shut down at once without waiting for each other': {
    plan: DURABLE,
    *play(operator, nodes) {
      const { turns } = operator.cluster
      yield* operator.stop(nodes)
      if (operator.cluster.turns - turns >= TURNS_PER_SECOND) throw new CommitViolation('a voter waits')
    },
  },

  'all directories are damaged': {
    plan: DURABLE,
    *play(operator, nodes) {
      yield* operator.stop(nodes)
      for (const { disk } of nodes) disk!.damage()
      operator.cluster.checker.excuse('forced')
      operator.mayForce = true
      yield* operator.start(nodes)
      yield* operator.expect('they wait', () => nodes[0].process!.replica.blockingReason?.kind === 'replaced')
    },
  },

  'two disks lose a write that they have acknowledged': {
    plan: DURABLE,
    createDisk: lyingDisk,
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      // The last batch of each disk must be one that is committed.
      cluster.hasLoad = false
      yield* operator.expectWrites([one])
      yield* operator.wait(TURNS_PER_SECOND / 4)
      cluster.checker.excuse('forced')
      split(operator, one)
      for (const node of [two, three]) cluster.cutPower(node)
      cluster.hasLoad = true
      operator.mayForce = true
      if ([two, three].some(({ disk }) => disk!.damage() !== 'the last batch')) return
      yield* operator.start([two, three])
      yield* operator.expectWrites([two, three])
      one.isUnwelcome = true
      cluster.partition()
      yield* operator.expect('1 stops', () => one.isStopped)
      cluster.replaceDisk(one)
    },
  },

  'C daemons are partitioned under load': {
    plan: { ...DURABLE, ...DAEMONS, hasSafeDelivery: false },
    *play(operator, nodes) {
      for (const node of nodes) {
        for (let turn = 0; turn < 6; turn++) {
          for (const writer of nodes) operator.cluster.write(writer)
          yield
        }
        split(operator, node)
        yield* operator.expectWrites(nodes.filter(other => other !== node))
        yield* operator.recover()
      }
    },
  },

  'the power fails before locks are on disk': {
    plan: LOCKS,
    *play(operator, nodes) {
      operator.cluster.checker.excuse('locks')
      for (const node of nodes) node.diskStalledUntil = FOREVER
      for (let i = 0; i < 5; i++) yield* operator.expectWrites(nodes)
      for (const node of nodes) {
        operator.cluster.cutPower(node)
        node.diskStalledUntil = 0
      }
    },
  },

  'the voters of the lock service change while two disks stall': {
    plan: { ...LOCKS, nodes: [1, 2, 3, 4, 5], onDisk: [1, 2, 3, 4, 5] },
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      cluster.checker.excuse('locks')
      for (const node of [one, two]) node.diskStalledUntil = FOREVER
      for (let i = 0; i < 5; i++) yield* operator.expectWrites([one, two, three])
      cluster.lists = { ...cluster.lists, voters: [3, 4, 5] }
      yield* operator.wait(TURNS_PER_SECOND)
      three.process!.flush()
      yield* operator.wait(TURNS_PER_SECOND / 4)
      for (const node of cluster.nodes) {
        cluster.cutPower(node)
        node.diskStalledUntil = 0
      }
      yield* operator.start([one, two])
      yield* operator.tryWrites([one, two], 2 * TURNS_PER_SECOND)
    },
  },

  // Upgrades and backups.

  'the nodes are upgraded to a new release': { plan: UPGRADE, play: operations.upgrade },

  'a node goes back to the old release': { plan: DURABLE, play: operations.rollBack },

  'the switch from in-memory to on-disk state reaches only one node': {
    plan: { ...UPGRADE, ...DAEMONS },
    *play(operator, nodes) {
      const { cluster } = operator
      // Node 3 then has all reports, and proposes the switch when the others have had their turn.
      for (const node of nodes.toReversed()) {
        yield* operator.awaitReady(nodes)
        yield* operator.stop([node])
        node.isOld = false
        yield* operator.start([node])
      }
      const { messages } = nodes[0].host.ring!
      const findSwitch = () =>
        messages.findIndex(message => {
          const decoded = message.kind === 'message' ? decodeGroupMessage(message.bytes) : undefined
          return (
            decoded?.type === GroupMessage.ENTRY && decoded.kind === EntryKind.UPGRADE && decoded.members.length > 0
          )
        })
      yield* operator.expect('the switch is sent', () => findSwitch() >= 0)
      const first = nodes.find(({ host }) => host.received.has(findSwitch()))!
      const [second, third] = nodes.filter(node => node !== first) as [OperatedNode, OperatedNode]
      split(operator, first)
      yield* operator.expectWrites([second, third])
      cluster.kill(second)
      split(operator, third)
      yield* operator.start([second])
      yield* operator.tryWrites([first], TURNS_PER_SECOND)
      operator.mayForce = true
    },
  },

  'a cluster restored from a backup meets a node of the old cluster': {
    plan: DURABLE,
    play: operations.backupAndRestore,
  },

  'a backup is restored on one node of a running cluster': {
    plan: DURABLE,
    *play(operator, [one]) {
      const { cluster } = operator
      const backup = restoredImage(snapshotOf(one.process!.state), 1)
      yield* operator.stop([one])
      cluster.replaceDisk(one, backup)
      yield* operations.expectRefusal(operator, one)
      cluster.replaceDisk(one)
    },
  },

  // Two clusters.

  'a node of another cluster meets a working cluster': apart(4, operator => twoClusters.strayNode(operator, 1)),

  'a node of another cluster meets a busy cluster': apart(4, operator =>
    twoClusters.strayNode(operator, 5 * TURNS_PER_SECOND),
  ),

  'a starting cluster meets a node of another cluster': apart(4, twoClusters.lateCluster),

  'half of a cluster meets a cluster of one node': apart(5, twoClusters.strayMinority),

  'a node that was never written to meets an unrelated node with data': apart(2, twoClusters.unusedNode),

  'a diskless node of another cluster meets a working cluster': apart(4, twoClusters.strayNodeInMemory, [3, 4]),

  // Following the quorum.

  'one side of a partition writes, and the other only opens handles': {
    plan: BOTH_SIDES,
    *play(operator, [one, two]) {
      split(operator, one)
      yield* operator.expectWrites([one])
      for (let i = 0; i < 2; i++) {
        yield* operator.wait(TURNS_PER_SECOND / 2)
        operator.cluster.renewRing(two)
      }
      two.process!.openHandle()
      yield* operator.wait(TURNS_PER_SECOND / 2)
    },
  },

  'a diskless client carries the later write to the other side of a partition': {
    plan: { ...BOTH_SIDES, ...DAEMONS, nodes: THREE, onDisk: [1, 2] },
    *play(operator, [one, two, three]) {
      operator.cluster.checker.excuse('merge')
      split(operator, one)
      yield* operator.expectWrites([three])
      yield* operator.wait(TURNS_PER_SECOND)
      split(operator, two)
      yield* operator.expectWrites([three])
      yield* operator.expect('the state stays on disk', () => one.process!.replica.status.isDurable)
    },
  },

  'the side of a partition that has written rejoins after the other side has elected a leader': {
    plan: { ...BOTH_SIDES, ...DAEMONS },
    startsNodes: true,
    *play(operator, [one, two]) {
      // From level 6 on, node 2 would also start an election by itself.
      for (const node of [one, two]) node.release = { level: V0_1_LEVEL }
      yield* operator.recover()
      split(operator, one)
      yield* operator.expectWrites([two])
      yield* operator.wait(TURNS_PER_SECOND / 2)
      yield* operator.stop([two])
      operator.cluster.partition()
      yield* operator.wait(TURNS_PER_SECOND)
      yield* operator.start([two])
      yield* operator.awaitReady([two])
    },
  },

  'the side of a partition that has written is busy when the partition heals': {
    plan: { ...BOTH_SIDES, ...DAEMONS },
    play: busyWriterAtMerge,
  },

  'one side of a split brain restarts after its last write, and its writes are discarded': {
    plan: BOTH_SIDES,
    *play(operator, [one, two]) {
      const { cluster } = operator
      cluster.checker.excuse('merge')
      split(operator, one)
      yield* operator.expectWrites([one])
      cluster.kill(one)
      yield* operator.wait(TURNS_PER_SECOND / 2)
      cluster.renewRing(two)
      yield* operator.expectWrites([two])
      // Node 1 opens a term, but cannot commit it.
      yield* operator.start([one])
      yield* operator.expect('1 opens a term', () => one.process!.replica.established.length > 0)
      one.diskStalledUntil = cluster.turns + TURNS_PER_SECOND
    },
  },

  'both sides of a partition write': {
    plan: BOTH_SIDES,
    *play(operator, [one, two]) {
      operator.cluster.checker.excuse('merge')
      split(operator, one)
      yield* operator.expectWrites([one, two])
    },
  },

  'a node is killed as soon as its restarted peer is ready': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      operator.cluster.kill(two)
      yield* operator.expectWrites([one])
      yield* operator.start([two])
      yield* operator.awaitReady([two])
      operator.cluster.kill(one)
      yield* operator.expectWrites([two])
    },
  },

  'a node stops as soon as its peer has started': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      operator.cluster.kill(two)
      yield* operator.expectWrites([one])
      yield* operator.start([two])
      yield* operator.expect('2 is a member', () => one.process!.replica.members.length === 2)
      yield* operator.stop([one])
      yield* operator.expectWrites([two])
    },
  },

  'a node shuts down while a ring change cancels a failover to it': {
    plan: { ...DEVICE, ...DAEMONS, onDisk: [] },
    *play(operator, [one, two]) {
      const { cluster } = operator
      const hasOpened = watchForOpen(two)
      yield* operator.stop([one])
      yield* operator.expect('2 opens a term', hasOpened)
      cluster.renewRing(two)
      cluster.start(one)
      cluster.stop(two)
      // Node 2 processes the end of the old ring; the next ring takes a while to form.
      const { inbox } = two.process!
      while (inbox.length > 0) two.process!.handleEvent()
      if (two.process!.replica.handover === 'done') throw new CommitViolation('2 would stop with the only copy')
    },
  },

  'a stale replica joins during a failover': {
    plan: { ...DURABLE, ...DAEMONS, setup: 'device' },
    *play(operator, [one, two, three]) {
      const { cluster } = operator
      cluster.kill(one)
      yield* operator.expectWrites([two])
      cluster.start(one)
      yield* operator.wait(operator.prng.int(8))
      cluster.kill(three)
      // Node 1's reply timeout may expire at any moment.
      for (let turn = 0; turn < TURNS_PER_SECOND / 4; turn++) {
        one.process?.handleEvent()
        one.process?.replica.repliesTimedOut()
        yield
      }
    },
  },

  'a node fails, and later starts alone': { plan: DEVICE, play: operations.failover },

  'one of two voters is paused': { plan: DEVICE, play: pausedVoters },

  'voters of a three-node cluster are paused': {
    plan: { ...DURABLE, ...DAEMONS, setup: 'device' },
    play: pausedVoters,
  },

  'one of two nodes fails while the other is busy': { plan: DEVICE, play: busySurvivor },

  'a node detects its own pause before the ring changes': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      operator.cluster.pauseRing(two, true)
      yield* operator.expectWrites([one])
      operator.cluster.cutPower(one)
      operator.cluster.resumeRing(two)
      const { pauses, replica } = two.process!
      pauses.refresh(() => replica.confirmationsTimedOut())
      pauses.answer()
      yield* expectNoWrite(operator, two)
    },
  },

  'the ring survives a pause, and a node fails later': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      operator.cluster.pauseRing(two, true)
      operator.cluster.resumeRing(two)
      // One timer reads the pause, and the next one makes the replica notice it.
      yield* operator.wait(4 * TURNS_PER_SECOND)
      operator.cluster.cutPower(one)
      yield* operator.expectWrites([two])
    },
  },

  'a node continues alone, and loses its disk': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      const { cluster } = operator
      giveQuorumToOne(operator, one)
      yield* operator.expectWrites([one])
      cluster.cutPower(one)
      cluster.replaceDisk(one)
      cluster.partition()
      yield* operator.start([one])
      yield* expectNoWrite(operator, two)
      operator.mayForce = true
      operator.hasLostDisk = true
    },
  },

  'the disk of one of two nodes is failing': { plan: DEVICE, play: oneSickDisk },
  'a replica with a failing disk reports its status late': { plan: DEVICE, play: lateSickReplica },
  'the only voter restarts beside a busy non-voter': {
    plan: { ...WITH_NON_VOTER, ...DAEMONS },
    play: restartBesideOldTerm,
  },
  'a write follows a failover that never reached the disk': { plan: WITH_NON_VOTER, play: forgottenTakeover('during') },
  'a write precedes a failover that never reached the disk': {
    plan: WITH_NON_VOTER,
    play: forgottenTakeover('before'),
  },
  'a failover never reaches the disk, and its log lacks a write': {
    plan: WITH_NON_VOTER,
    play: forgottenTakeover('partitioned'),
  },

  'the ring changes before a voter has processed its own failover': {
    plan: { ...WITH_NON_VOTER, onDisk: [] },
    play: ringEnd.takeoverLateOnVoter,
  },
  'the ring changes before a non-voter has processed a failover': {
    plan: { ...WITH_NON_VOTER, onDisk: [] },
    play: ringEnd.takeoverLateOnNonVoter,
  },
  'the ring changes during a failover that one voter misses': { plan: DEVICE, play: ringEnd.takeoverMissesVoter },
  'the only replica with the state shuts down before quorum is decided': {
    plan: { ...DEVICE, ...DAEMONS },
    play: ringEnd.closeBeforeQuorum,
  },
  'the ring changes just as the last peer leaves cleanly': { plan: MEMORY, play: ringEnd.lateDeparture },
  'the ring changes just as a replica leaves cleanly during a partition': {
    plan: { ...MEMORY, ...DAEMONS },
    play: ringEnd.lateDepartureInPartition,
  },

  'the disk of a node that ran alone hangs while its returning peer regains its vote': {
    plan: { ...DEVICE, commitsInMemory: true },
    *play(operator, [one, two]) {
      const { cluster } = operator
      const { replica } = one.process!
      cluster.checker.excuse('locks')
      setDiskFault(operator, two, 'full')
      yield* operator.expect('node 1 continues alone', () => replica.voters.length === 1)
      setDiskFault(operator, two, undefined)
      yield* operator.expect('node 2 is added', () => replica.voters.length === 2)
      setDiskFault(operator, one, 'hung')
      yield* operator.wait(2 * TURNS_PER_SECOND)
      if (replica.voters.length === 1) throw new CommitViolation('both disks record that their node continues alone')
      setDiskFault(operator, one, undefined)
    },
  },

  'the power fails before a failover of the lock service is on disk': {
    plan: { ...DEVICE, commitsInMemory: true },
    *play(operator, [one]) {
      operator.cluster.checker.excuse('locks')
      one.diskStalledUntil = FOREVER
      giveQuorumToOne(operator, one)
      yield* operator.tryWrites([one], TURNS_PER_SECOND)
      operator.cluster.cutPower(one)
      one.diskStalledUntil = 0
    },
  },

  'the deciding quorum vote moves from a minority of nodes to the majority': {
    plan: { ...DURABLE, setup: 'device' },
    *play(operator, [one, two]) {
      giveQuorumToOne(operator, one)
      yield* operator.expectWrites([one])
      operator.cluster.cutPower(one)
      yield* expectNoWrite(operator, two)
    },
  },

  'the deciding quorum vote moves away from a node that runs alone': {
    plan: { ...DEVICE, commitsInMemory: true },
    *play(operator, [one, two]) {
      giveQuorumToOne(operator, one)
      yield* operator.expectWrites([one])
      operator.cluster.write(one)
      operator.cluster.giveVote(two)
      while (one.process!.decisions.length > 0) one.process!.handleDecision()
      const { answers } = operator.cluster.checker
      yield* operator.wait(TURNS_PER_SECOND / 2)
      if (operator.cluster.checker.answers > answers) throw new CommitViolation('node 1 writes without the quorum')
    },
  },

  'a node learns of its loss of quorum before it learns of the ring change': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      giveQuorumToOne(operator, one)
      while (two.process!.decisions.length > 0) two.process!.handleDecision()
      yield* operator.expectWrites([one])
      operator.cluster.cutPower(one)
      yield* expectNoWrite(operator, two)
    },
  },

  'the daemon of one node stops while the other node takes over from it': {
    plan: { ...BOTH_SIDES, ...DAEMONS },
    *play(operator, [one, two]) {
      const { cluster } = operator
      const hasOpened = watchForOpen(one)
      cluster.stop(two)
      yield* operator.expect('1 opens a term', hasOpened)
      cluster.cutPower(two)
      yield* operator.expectWrites([one])
    },
  },

  'a ring is replaced before its quorum is decided': {
    plan: DEVICE,
    *play(operator, [one, two]) {
      const { cluster } = operator
      cluster.giveVote(one)
      cluster.formRings([[one.host], [two.host]])
      two.process!.decisions.length = 0
      yield* operator.expectWrites([one])
      cluster.cutPower(one)
      cluster.renewRing(two)
      yield* expectNoWrite(operator, two)
    },
  },

  'one of two nodes is isolated, and returns before its peer has formed a new ring': {
    plan: { ...DEVICE, ...DAEMONS },
    *play(operator, [one, two]) {
      const { cluster } = operator
      cluster.formRings([[one.host]])
      yield* operator.expectWrites([one])
      cluster.kill(one)
      cluster.followNetwork()
      yield* expectNoWrite(operator, two)
    },
  },
}

/** Returns the fault, if there is one. At the end, all nodes must recover. */
export function playOperatorScript(
  name: string,
  seed: number,
  tell?: (line: string) => void,
  usesDirectReports = false,
): string | undefined {
  const script = OPERATOR_SCRIPTS[name]
  if (script === undefined) throw new Error(`no script '${name}'`)
  const { plan, startsNodes, createDisk = modelDisk } = script
  function* play(operator: Operator): Turns {
    if (!startsNodes) yield* operator.recover()
    yield* script!.play(operator, operator.cluster.nodes as unknown as Nodes)
    yield* operator.recover()
  }
  return runOperatorHistory(seed, { plan: { ...plan, usesDirectReports }, createDisk, tell, script: play }).fault
}
