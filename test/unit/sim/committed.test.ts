// Hand-written traces of replicas that acknowledge on commit: a correct one, and the ways to violate R2, R3 and R4.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CallChecker } from '../../../src/sim/checker/calls.js'
import { CommittedChecker, CommittedCopy } from '../../../src/sim/checker/committed.js'
import { Process, TraceModel } from '../../../src/sim/checker/model.js'
import type { ObjectCommand } from '../../../src/sim/checker/objects.js'

const put = (value: string): ObjectCommand => ({ op: 'put', key: 'x', value })

/** Three nodes with a copy on each. Histories are named by their first entry. */
class Trace {
  readonly model = new TraceModel()
  readonly committed = new CommittedChecker(this.model, new CallChecker(this.model))
  readonly copies = [1, 2, 3].map(node => this.start(node))

  start(node: number): CommittedCopy {
    const copy = new CommittedCopy(`${node}`, new Process(node, node))
    this.committed.started(copy)
    return copy
  }

  /** Applies these further entries to a copy's state machine. */
  told(copy: CommittedCopy, ...entries: string[]): this {
    for (const words of entries) {
      const { origin, count } = copy.place
      const place = { origin: count === 0 ? words : origin, count: count + 1 }
      this.committed.told(copy, words, place, false)
    }
    return this
  }

  call(copy: CommittedCopy, name: string, command = put(name)) {
    return this.committed.called(name, command, copy.process.nodeId, copy)
  }

  get found(): string {
    return this.model.violations.map(({ property, text }) => `${property} ${text}`).join('\n')
  }
}

function trace() {
  const stage = new Trace()
  const [one, two, three] = stage.copies as [CommittedCopy, CommittedCopy, CommittedCopy]
  return { stage, committed: stage.committed, one, two, three }
}

describe("the simulator's checker of replicated logs", () => {
  it('accepts replicas that each hold a prefix of the log, and a state transfer to a late replica', () => {
    const { stage, committed, one, two, three } = trace()
    const call = stage.call(one, 'a')
    stage.told(one, 'begin', 'a').told(two, 'begin')
    committed.answeredCommand(one, call, 'put')
    const read = stage.call(two, 'read', { op: 'get', key: 'x' })
    stage.told(two, 'a')
    committed.answeredRead(two, read, 'a')
    committed.takesOver(three, { origin: 'begin', count: 2 }, 7)
    committed.looked(one, one.place, 7)
    committed.finish(false, () => 7)
    assert.equal(stage.found, '')
    assert.deepEqual([committed.committed, committed.answered, committed.reads], [2, 1, 1])
  })

  it('detects two different entries at one log position (R4)', () => {
    const { stage, one, two } = trace()
    stage.told(one, 'begin', 'a').told(two, 'begin', 'b')
    assert.equal(stage.found, "R4 replica 2 has 'b' at 2, where others have 'a'")
  })

  it('detects a replica whose log position goes backwards (R4)', () => {
    const { stage, committed, one } = trace()
    stage.told(one, 'begin', 'a')
    committed.takesOver(one, { origin: 'begin', count: 1 }, 7)
    assert.equal(stage.found, 'R4 replica 1 goes back from 2 to 1')
  })

  it('detects different states at the same log position (R4)', () => {
    const { stage, committed, one, two } = trace()
    stage.told(one, 'begin').told(two, 'begin')
    committed.looked(one, one.place, 7)
    committed.looked(two, two.place, 8)
    assert.equal(stage.found, 'R4 replica 2 has another state after 1 entries than others had')
  })

  it('lets a replica start a new, empty log only if no replica still has the previous log (R4)', () => {
    for (const isLost of [true, false]) {
      const { stage, committed, one, two, three } = trace()
      stage.told(one, 'begin', 'a').told(two, 'begin')
      committed.ended(one)
      if (isLost) committed.ended(two)
      stage.told(three, 'begin again')
      assert.equal(stage.found, isLost ? '' : 'R4 replica 3 starts a new history, although 2 has the previous one')
      assert.equal(committed.histories, 2)
    }
  })

  it('never lets a replica start a new, empty log if the previous log is on disk (R4)', () => {
    const { stage, committed, one, two } = trace()
    committed.isDurable = true
    stage.told(one, 'begin')
    committed.ended(one)
    stage.told(two, 'begin again')
    assert.equal(stage.found, 'R4 replica 2 starts a new history, although disks have the previous one')
  })

  it('requires every replica to have the whole log when the run ends, unless all replicas are blocked (R4)', () => {
    for (const isWaiting of [true, false]) {
      const { stage, committed, one, two } = trace()
      stage.told(one, 'begin', 'a').told(two, 'begin')
      committed.finish(isWaiting, copy => copy.place.count)
      assert.equal(stage.found, isWaiting ? '' : 'R4 replica 2 has 1 of 2 entries in the end')
    }
  })

  it('detects a command that is both refused and applied, in either order (R2)', () => {
    const before = trace()
    before.committed.wasRefused(before.two, 'a')
    before.stage.told(before.one, 'begin', 'a')
    assert.equal(before.stage.found, 'R2 replica 1 applies a, which was refused')
    const after = trace()
    after.stage.told(after.one, 'begin', 'a')
    after.committed.wasRefused(after.two, 'a')
    assert.equal(after.stage.found, 'R2 replica 2 refuses a, which is applied')
  })

  it('detects a command that is reported as applied but is not in the log (R2)', () => {
    const { stage, committed, one } = trace()
    committed.wasClaimed(one, 'a')
    assert.equal(stage.found, 'R2 replica 1 reports a as applied, but it is not')
  })

  it('detects an acknowledged command that no replica has (R3)', () => {
    const { stage, committed, one } = trace()
    committed.answeredCommand(one, stage.call(one, 'a'), 'put')
    assert.equal(stage.found, 'R3 a was acknowledged, and no replica has it')
  })

  it('detects a read that follows sync() but misses an acknowledged command (R3)', () => {
    const { stage, committed, one, two } = trace()
    const call = stage.call(one, 'a')
    stage.told(one, 'begin', 'a').told(two, 'begin')
    committed.answeredCommand(one, call, 'put')
    committed.answeredRead(two, stage.call(two, 'read', { op: 'get', key: 'x' }), '')
    assert.equal(stage.found, 'R3 replica 2 answers read after 1 entries, and 2 show in earlier answers')
  })

  it('detects a result that no order of the commands explains (R3)', () => {
    const { stage, committed, one } = trace()
    const call = stage.call(one, 'a', { op: 'delete', key: 'x' })
    stage.told(one, 'begin', 'a')
    committed.answeredCommand(one, call, 'deleted')
    committed.finish(false, () => 7)
    assert.equal(stage.found, "R3 a on x returned 'deleted', which no order of the commands explains")
  })
})

describe("the simulator's tracking of which replicas hold the state", () => {
  it('does not count a replica that joined after the state was created but before its first log entry', () => {
    const { stage, committed, one } = trace()
    committed.sawState(['1', '2'])
    stage.told(one, 'begin', 'a')
    assert.equal(committed.remembering.map(({ name }) => name).join(' '), '1 2')
  })

  it('drops a replica that exits, and counts it again after a state transfer', () => {
    const { stage, committed, one, two, three } = trace()
    const remembering = () => committed.remembering.map(({ name }) => name).join(' ')
    assert.equal(remembering(), '1 2 3')
    stage.told(one, 'begin', 'a')
    for (const copy of [two, three]) committed.ended(copy)
    const again = stage.start(2)
    assert.equal(remembering(), '1')
    committed.takesOver(again, { origin: 'begin', count: 2 }, 7)
    assert.equal(remembering(), '1 2')
  })
})
