// A replica's API and notifications, beyond what the multi-node histories cover.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ReplicaStage } from '../../../support/replication/replica-stage.js'

describe('a consensus replica', () => {
  it('accepts a node as a new voter only if that node holds the log', () => {
    const stage = new ReplicaStage(3, 2)
    stage.kill(3).settle()
    const { core } = stage.program(1)
    assert.equal(core.changeVoters([1, 2, 3]), 'no replica')
    assert.equal(core.changeVoters([1, 2, 77]), 'no replica')
    stage.start(3)
    assert.equal(core.changeVoters([1, 2, 3]), 'proposed')
  })

  it('distinguishes a voter change that is possible later from one that is never possible', () => {
    const stage = new ReplicaStage(3, 2)
    const { core } = stage.program(1)
    assert.equal(core.changeVoters([3]), 'not one step')
    stage.rings([1], [2, 3])
    assert.equal(core.changeVoters([1, 2, 3]), 'not now')
  })

  it('reports which voters are missing while a term is running', () => {
    const stage = new ReplicaStage(3)
    assert.equal(stage.program(1).core.blockingReason, undefined)
    stage.kill(2).kill(3).settle()
    const { follows, blockingReason } = stage.program(1).core
    assert.deepEqual([follows, blockingReason], [true, { kind: 'voters', nodes: [2, 3] }])
  })

  it('refuses to transfer a state that is too large, and commits without the replica that needs it', () => {
    const stage = new ReplicaStage(3).kill(1).settle().start(1, { stateBytes: 100 })
    // 1 speaks for the holders.
    const { core } = stage.program(1)
    stage.kill(3).settle().start(3, { stateBytes: 100 }).submit(2, 'a')
    assert.deepEqual(stage.shown, ['1 2: a', '3: nothing, waits'])
    assert.ok(stage.program(1).refusedBytes > 100 && stage.program(3).refusedBytes > 100)
    assert.equal(core.isReceiving, false)
  })

  it('needs no state transfer if it has the log and merely responds late', () => {
    const stage = new ReplicaStage(3).submit(1, 'a').stop(3).rings([1, 2, 3]).submit(1, 'b')
    const { core } = stage.program(3)
    stage.stop(3, false).until(() => {
      assert.equal(core.isReceiving, false)
      return stage.shown.length === 1
    })
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  })

  it('does not mistake a completed disk write of its old log for a write of its new log', () => {
    const { core } = new ReplicaStage(3, 3, true, true).program(1)
    const { journal, kernel } = core
    const { storedLength } = journal
    assert.equal(storedLength, kernel.log.point.length)
    core.rewrite()
    core.stored(1, storedLength)
    assert.equal(journal.storedLength, 0)
    core.stored(2, storedLength)
    assert.equal(journal.storedLength, storedLength)
  })

  it('keeps a read barrier that two callers share if only one of them cancels it', () => {
    const stage = new ReplicaStage(3)
    const { core } = stage.program(1)
    const number = core.sync()
    assert.equal(core.sync(), number)
    assert.equal(core.giveUp(number), false)
    assert.equal(core.pending.count, 1)
    stage.settle()
    assert.equal(core.pending.count, 0)
  })

  it('keeps waiting if its group becomes empty before a term starts', () => {
    const { core } = new ReplicaStage(3, 3, false).program(1)
    core.ringChanged({ nodeId: 1, seq: 100 }, [1, 2, 3])
    core.membershipChanged([])
    assert.equal(core.follows, false)
  })
})
