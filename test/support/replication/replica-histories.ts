// Scripted histories in which a wrong protocol decision would lose an acknowledged command. Each runs on a ReplicaStage
// and asserts the outcome.

import assert from 'node:assert/strict'
import { GroupMessage } from '../../../src/replication/consensus/messages.js'
import type { RecentEntries } from '../../../src/replication/consensus/transfer/recent-entries.js'
import { ReplicaStage } from './replica-stage.js'
import { WITNESS_HISTORIES } from './witness-histories.js'

/** The offsets of the sender's incarnation and of its term in each message. */
const INCARNATION_AT = 4
const ERA_AT = 8

function durable(nodes: number): ReplicaStage {
  return new ReplicaStage(nodes, nodes, true, true)
}

/**
 * Node 2 is busy when node 1 opens a term, and later tries to open one too. Only node 3 has missed node 1's message.
 */
function openTwice(stage: ReplicaStage, era: number): ReplicaStage {
  let opening: Uint8Array = new Uint8Array()
  const [first, second] = [stage.program(1), stage.program(2)]
  const { take } = first
  first.take = () => {
    const bytes = take.call(first)
    if (bytes?.[3] === GroupMessage.OPEN) opening = bytes.slice()
    return bytes
  }
  stage.rings([1, 2, 3]).submit(1, 'b').listen(3, 1).stop(3, false)
  stage.until(() => stage.program(3).core.nodes.length > 0)
  const fields = new DataView(opening.buffer)
  fields.setUint32(INCARNATION_AT, second.core.options.self.incarnation, true)
  fields.setUint32(ERA_AT, era, true)
  second.take = () => {
    second.take = take
    return opening
  }
  return stage.settle()
}

export const REPLICA_HISTORIES: Readonly<Record<string, () => void>> = {
  'a command commits on three of five nodes, and only one of those three later joins the other two': () => {
    const stage = new ReplicaStage(5).submit(1, 'a').rings([1, 2, 3], [4, 5]).submit(1, 'b')
    assert.deepEqual(stage.shown, ['1 2 3: a b', '4 5: a, waits for voters 1 2 3'])
    stage.rings([1], [2], [3], [4], [5]).rings([3, 4, 5])
    assert.deepEqual(stage.shown, [
      '1: a b, waits for voters 2 3 4 5',
      '2: a b, waits for voters 1 3 4 5',
      '3 4 5: a b',
    ])
  },

  'an isolated node forms several rings in a row': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').rings([1], [2, 3])
    for (let i = 0; i < 5; i++) stage.rings([1])
    stage.submit(1, 'x').submit(2, 'b')
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: a b'])
    // The command was never sent, so it is sent now.
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a b x'])
  },

  'one replica restarts empty while the only other one with the last command is partitioned': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').rings([1, 2], [3]).submit(1, 'b')
    // 3 was away, so it cannot know what 1 and 2 have done.
    stage.rings([1], [2]).restart(2).rings([2, 3])
    assert.deepEqual(stage.shown, [
      '1: a b, waits for voters 2 3',
      '2: nothing, waits for memory 1 2',
      '3: a, waits for memory 1 2',
    ])
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
    // 3 has been there all the time: nothing was committed without it.
    stage.rings([1], [2, 3]).restart(2).submit(2, 'c')
    assert.deepEqual(stage.shown, ['1: a b, waits for voters 2 3', '2 3: a b c'])
  },

  'two replicas restart empty while the third is partitioned': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').rings([1], [2, 3]).submit(2, 'b').restart(2).restart(3)
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: a b'])
    stage.kill(2).kill(3).settle().start(2).start(3)
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: nothing, waits for nodes 1'])
    // Node 1 cannot know what the others had, so a forced recovery is needed.
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1: a, waits for memory 2 3', '2 3: nothing, waits for memory 2 3'])
    assert.ok(stage.forceRecovery(3).submit(3, 'c').shown.includes('1 2 3: a c'))
  },

  'the majority returns after a forced recovery of the minority': () => {
    const stage = new ReplicaStage(3)
      .submit(1, 'a')
      .rings([1], [2, 3])
      .submit(2, 'b', 'c', 'd')
      .forceRecovery(1)
      .submit(1, 'e')
    // The forced recovery wins, although the others are a majority and have a longer log.
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a e'])
  },

  'the voter set grows from three to five before a partition': () => {
    const stage = new ReplicaStage(5, 3).submit(1, 'a').voters(1, 1, 2, 3, 4).voters(1, 1, 2, 3, 4, 5)
    // Nodes 1 and 2 were a majority of the three original voters.
    stage.rings([1, 2], [3, 4, 5]).submit(3, 'b').submit(1, 'x')
    assert.deepEqual(stage.shown, ['1 2: a, waits for voters 3 4 5', '3 4 5: a b'])
    assert.throws(() => stage.voters(3, 3, 4), /cannot change/)
  },

  'a change of voters reaches only one node': () => {
    const stage = new ReplicaStage(2).submit(1, 'a').reach(2).voters(2, 2).rings([1], [2]).submit(2, 'b')
    // If 2 went on alone, and died, 1 would not know.
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2', '2: a, waits for voters 1'])
    stage.rings([1, 2])
    assert.deepEqual(stage.shown, ['1 2: a b'])
  },

  'a replica dies while it sends its snapshot to the others': () => {
    const stage = new ReplicaStage(4, 3).submit(1, 'a').reach(1).submit(1, 'b').rings([1], [2], [3], [4])
    // Node 1 has the best log, because only it contains 'b', which was not acknowledged.
    stage.reform([1, 2, 3]).until(() => stage.program(2).core.isReceiving && stage.program(3).core.isReceiving)
    stage.kill(1).settle()
    assert.deepEqual(stage.shown, ['2 3: a', '4: a, waits for voters 1 2 3'])
  },

  'only one of two replicas on a node has the committed commands': () => {
    const stage = new ReplicaStage(3)
      .kill(3)
      .settle()
      .start(3, { backlogBytes: 0 })
      .start(2, { pid: 2, backlogBytes: 0 })
    stage.submit(1, 'a').reach(1).submit(1, 'b').rings([1], [2], [3])
    // Commands arrive while the state transfer to three replicas is in flight. Only one replica can buffer them all.
    let count = 0
    stage.reform([1, 2, 3]).until(
      () => stage.program(2).content.index > 8,
      () => stage.program(1).submit(`${count++}`),
    )
    assert.ok(!stage.program(2, 2).core.follows && !stage.program(3).core.follows)
    stage.kill(2).rings([1], [2, 3])
    const [, others] = stage.shown
    assert.equal(others, '2/2 3: a, waits for memory 1 2')
  },

  'messages are delivered after a gap in the message sequence numbers': () => {
    const stage = new ReplicaStage(3).submit(1, 'a')
    const { log } = stage.program(1).core.kernel
    const { length } = log.point
    stage.reach(3).submit(3, 'lost').reach(1, 2).skip(1, 2).submit(1, 'b')
    stage.reform([1], [2], [3]).settle()
    assert.equal(log.point.length, length)
    stage.rings([1, 2, 3])
    assert.equal(stage.shown.length, 1)
  },

  'a command reaches only its sender before a partition': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').reach(1).submit(1, 'b').rings([1], [2, 3]).submit(2, 'c')
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: a c'])
    // The others have since removed node 1. Its pending command, such as a lock request, may be stale, so it fails.
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a c'])
    assert.equal(stage.program(1).core.pending.count, 0)
    stage.submit(1, 'd').reach(1).submit(1, 'e').rings([1], [2], [3]).rings([1, 2, 3])
    // This time, the others did not continue without node 1.
    assert.deepEqual(stage.shown, ['1 2 3: a c d e'])
  },

  'only one replica has the latest log, and the others cannot catch up': () => {
    const stage = new ReplicaStage(3)
    for (const node of [2, 3]) stage.kill(node).settle().start(node, { backlogBytes: 0 })
    stage.submit(1, 'a').reach(1).submit(1, 'b').rings([1], [2], [3])
    // Commands come all the time, and 2 and 3 cannot keep them until they have the state.
    let count = 0
    stage.reform([1, 2, 3]).until(
      () => count === 20,
      () => stage.program(1).submit(`${count++}`),
    )
    assert.ok(stage.program(1).core.follows)
    assert.deepEqual(stage.shown, ['1: a', '2 3: a, waits'])
    stage.settle()
    assert.equal(stage.shown.length, 1)
  },

  'a longer log competes with a log of a later term': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').reach(1).submit(1, 'b', 'c', 'd', 'e').rings([1], [2, 3])
    stage.submit(2, 'f').rings([1, 2], [3])
    assert.equal(stage.shown[0], '1 2: a f')
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a f'])
  },

  'the creator of the initial state is partitioned before any peer learns of it': () => {
    const stage = new ReplicaStage(3, 3, false)
    stage.until(() => stage.isSending(1, GroupMessage.OPEN))
    stage.reach(1).settle().rings([1], [2, 3])
    // The others must notice when the transfer restarts, because the founder may be partitioned again.
    stage.reform([1, 2, 3]).until(() => stage.isSending(1, GroupMessage.CHUNK))
    stage.rings([1], [2, 3]).rings([1, 2, 3]).submit(2, 'a')
    assert.deepEqual(stage.shown, ['1 2 3: a'])
  },

  'the creator of the initial state is partitioned during the state transfer': () => {
    const stage = new ReplicaStage(3, 3, false)
    stage.until(() => stage.isSending(1, GroupMessage.CHUNK)).rings([1], [2, 3])
    assert.deepEqual(stage.shown, ['1: nothing, waits for voters 2 3', '2 3: nothing, waits for nodes 1'])
    stage.rings([1, 2, 3]).submit(2, 'a')
    assert.deepEqual(stage.shown, ['1 2 3: a'])
  },

  'the other replicas restart before they have received the initial state': () => {
    const stage = new ReplicaStage(3, 3, false).kill(3)
    stage.until(() => stage.program(1).core.follows).rings([1], [2, 3])
    // None of the other nodes' current replicas witnessed the creation of the state.
    stage.restart(2).start(3).rings([1, 2, 3]).submit(2, 'a')
    assert.deepEqual(stage.shown, ['1 2 3: a'])
  },

  'most replicas of a new cluster start late': () => {
    const stage = new ReplicaStage(5, 5, false).kill(3).kill(4).kill(5).settle()
    assert.deepEqual(stage.shown, ['1 2: nothing, waits for voters 3 4 5'])
    // The later ones could not tell whether their nodes had committed something with 1.
    stage.restart(1).start(3).submit(3, 'a').start(4).start(5)
    assert.deepEqual(stage.shown, ['1 2 3 4 5: a'])
  },

  'a partitioned replica requests a read barrier': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').rings([1], [2, 3]).submit(2, 'b')
    const { core } = stage.program(1)
    assert.equal(core.sync(), core.sync(), 'one serves both')
    stage.settle()
    assert.equal(core.pending.count, 1)
    stage.rings([1, 2, 3])
    assert.equal(core.pending.count, 0)
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'the ring sequence numbers are reset': () => {
    const stage = new ReplicaStage(3).rings([1, 2, 3]).submit(1, 'a').rings([1], [2, 3]).forgetRings()
    stage.rings([2, 3]).submit(2, 'b').rings([2], [3])
    // The term of 2 and 3 has a lower number than that of 1, and is later.
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'the power fails while disks are slow': () => {
    const stage = durable(3).submit(1, 'a').stopDisks(2, 3).submit(1, 'b')
    // All nodes have the command, but only one has it on disk.
    assert.deepEqual(stage.shown, ['1 2 3: a'])
    stage.stopDisks(3).settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
    stage.submit(1, 'c').cutPower(1, 2, 3).stopDisks().rings([2, 3])
    assert.deepEqual(stage.shown, ['1: a b, waits', '2 3: a b c'])
  },

  'a snapshot is sent to replicas with slow disks': () => {
    const stage = durable(3).submit(1, 'a').stopDisks(2, 3).kill(2).kill(3).submit(1, 'b')
    // Without the recent entries, they get a snapshot.
    const recent = stage.program(1).core.kernel.recent as RecentEntries
    recent.clear()
    assert.deepEqual(stage.start(2).start(3).shown, ['1 2 3: a'])
  },

  'a replica rejoins with the log as it was at the start of the current term': () => {
    const stage = durable(3).submit(1, 'a').kill(3).rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2: a'])
    stage.start(3).submit(1, 'b')
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'a replica joins a running term and receives a duplicate start message for that term': () => {
    // Node 3 has the earlier log, without 'b'.
    const stage = durable(3).submit(1, 'a').cutPower(3).kill(3)
    assert.deepEqual(openTwice(stage, 0).submit(1, 'c').shown, ['1 2 3: a b c'])
  },

  'a replica joins a running term and receives a conflicting start message for that term': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').kill(3)
    assert.deepEqual(openTwice(stage, 1).submit(1, 'c').shown, ['1 2 3: a b c'])
  },

  'a majority restarts while the remaining replica is sending its snapshot': () => {
    const stage = new ReplicaStage(4, 3, true, true).submit(1, 'a').kill(4).settle()
    const donor = stage.program(1)
    const { finishSnapshot } = donor
    donor.finishSnapshot = () => {}
    stage.start(4, { isEmpty: true }).kill(2).kill(3).settle().start(2).start(3)
    // They have caused another term, because node 1 has nothing for them yet.
    assert.match(stage.submit(2, 'b').submit(1, 'c').shown[0]!, /^1 2 3( 4)?: a b c$/)
    donor.finishSnapshot = finishSnapshot
    assert.deepEqual(stage.settle().shown, ['1 2 3 4: a b c'])
  },

  'a voter starts with an empty state directory, and later with its old one': () => {
    const stage = durable(3).submit(1, 'a').stopDisks(3).kill(2).settle().start(2, { isEmpty: true }).submit(1, 'b')
    // If 2 counted, 3 would have to know, for it may meet the old directory of 2.
    assert.deepEqual(stage.shown, ['1 2 3: a'])
    stage.stopDisks().settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
    stage.kill(2).findOldDirectory(2).rings([1], [2, 3]).start(2)
    assert.ok(stage.shown.includes('3: a b, waits for memory 1 2'))
  },

  'a ring number is reused because a slow disk did not store it': () => {
    const stage = durable(3).submit(1, 'a').stopDisks(3).rings([1], [2, 3]).rings([2, 3]).rings([2, 3])
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: a, waits for disk 1 3'])
    // 3 does not know any more in which rings it was. A term of 2 would be later than that of 1 and 3.
    stage.cutPower(3).stopDisks().forgetRings(3).rings([1, 3]).submit(1, 'b').rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'a voter is added before its state directory has been registered': () => {
    const stage = new ReplicaStage(2, 1, true, true).submit(1, 'a').kill(2).findOldDirectory(2).settle()
    const { core } = stage.listen(2, 1).stop(2, false).program(1)
    stage.until(
      () => core.kernel.log.voters.length === 2,
      () => core.changeVoters([1, 2]),
    )
    // With two voters, a replaced directory could not be agreed on.
    assert.deepEqual(stage.submit(1, 'b').shown, ['1 2: a b'])
  },

  'one of two voters loses its disk': () => {
    const stage = durable(2).submit(1, 'a').kill(2).settle().start(2, { isEmpty: true }).submit(2, 'b')
    assert.deepEqual(stage.shown, ['1 2: a b'])
    // After a restart, 1 is not sure: it may have started in an old directory.
    stage.kill(2).kill(1).settle().start(1).start(2, { isEmpty: true }).settle()
    assert.equal(stage.program(1).core.blockingReason?.kind, 'memory')
    assert.deepEqual(stage.forceRecovery(1).submit(2, 'c').shown, ['1 2: a b c'])
  },

  ...WITNESS_HISTORIES,
}
