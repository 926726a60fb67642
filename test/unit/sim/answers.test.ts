// Hand-written traces of the results that replicas return: valid results, results from the losing side of a partition,
// and the ways to violate R3.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AnswerChecker } from '../../../src/sim/checker/answers.js'
import { CallChecker } from '../../../src/sim/checker/calls.js'
import { MAX_OPEN_OPERATIONS } from '../../../src/sim/checker/linearizable.js'
import { Process, TraceModel } from '../../../src/sim/checker/model.js'
import type { ObjectCommand } from '../../../src/sim/checker/objects.js'

const ON_NODE_1 = new Process(0, 1)

/** States are named by the commands that made them: 'ab' is the state after a and b. */
class Trace {
  readonly model = new TraceModel()
  readonly checker = new CallChecker(this.model)
  readonly answers = new AnswerChecker(this.checker)

  call(name: string, command: ObjectCommand, client = 1) {
    return this.answers.called(name, command, client, ON_NODE_1)
  }

  /** Records a command that is submitted, applied after the commands of `from`, and acknowledged. */
  submit(name: string, command: ObjectCommand, output: string, from: string): this {
    const call = this.call(name, command)
    this.answers.applied(name, from, from + name)
    this.answers.answered(call, output, from + name)
    return this
  }

  /** The violations if this state wins. */
  found(state: string | undefined): string {
    this.answers.finish(state)
    return this.model.violations.map(({ property, nodeId, text }) => `${property} node ${nodeId} ${text}`).join('\n')
  }
}

const put = (key: string, value: string): ObjectCommand => ({ op: 'put', key, value })
const swap = (key: string, expected: string | null, value: string): ObjectCommand => ({
  op: 'compareAndSet',
  key,
  expected,
  value,
})

describe("the simulator's linearizability check of replica results", () => {
  it('accepts results that follow from the preceding commands on each key', () => {
    const trace = new Trace()
    trace.submit('a', put('x', '1'), 'put', '').submit('b', swap('y', null, '1'), 'set', 'a')
    trace.submit('c', swap('x', '1', '2'), 'set', 'ab')
    assert.equal(trace.found('abc'), '')
    assert.deepEqual([trace.checker.checked, trace.checker.undecided], [2, 0])
  })

  it('rejects a result from a stale replica (R3)', () => {
    const trace = new Trace().submit('a', put('x', '1'), 'put', '')
    trace.submit('b', swap('x', '0', '2'), 'found null', 'a')
    assert.equal(trace.found('ab'), "R3 node 1 b on x returned 'found null', which no order of the commands explains")
  })

  it('rejects a result that was returned early and contradicts the final command order (R3)', () => {
    const trace = new Trace()
    const early = trace.call('a', swap('x', null, '1'), 1)
    trace.answers.answered(early, 'set', '')
    trace.submit('b', swap('x', null, '2'), 'set', '')
    trace.answers.applied('a', 'b', 'ba')
    assert.match(trace.found('ba'), /^R3 .* 'set', which no order of the commands explains$/)
  })

  it('ignores results from the losing side of a partition', () => {
    const trace = new Trace().submit('a', put('x', '1'), 'put', '')
    // Two sides go on from there. The one with b loses.
    trace.submit('b', swap('x', '1', '2'), 'set', 'a').submit('c', swap('x', '1', '3'), 'set', 'a')
    trace.answers.mayLose()
    trace.submit('d', swap('x', '0', '4'), 'found 3', 'ac')
    assert.equal(trace.found('acd'), '')
  })

  it('rejects the loss of an acknowledged command when there was no partition (R3)', () => {
    const trace = new Trace().submit('a', put('x', '1'), 'put', '')
    trace.answers.mayLose()
    trace.submit('b', put('x', '2'), 'put', 'a').submit('c', put('x', '3'), 'put', 'a')
    assert.match(trace.found('ac'), /^R3 node 1 b was acknowledged and is lost, although no node was partitioned/)
  })

  it('tolerates the loss of acknowledged commands only if the last replica with the state is lost', () => {
    for (const last of [true, false]) {
      const trace = new Trace().submit('a', put('x', '1'), 'put', '').submit('b', put('x', '2'), 'put', 'a')
      trace.answers.holds(1, () => 'ab')
      // Node 2 lags slightly.
      trace.answers.holds(2, () => 'a')
      // Node 3 has started a new state.
      trace.answers.holds(3, () => '')
      trace.answers.ended(1)
      if (last) trace.answers.ended(2)
      trace.submit('c', put('x', '3'), 'put', '')
      assert.match(trace.found('c'), last ? /^$/ : /^R3 node 1 a was acknowledged and is lost/)
    }
  })

  it('allows a lost command if the only other replica is lagging and partitioned', () => {
    for (const isCutOff of [true, false]) {
      const trace = new Trace().submit('a', put('x', '1'), 'put', '').submit('b', put('x', '2'), 'put', 'a')
      trace.answers.holds(1, () => 'ab')
      trace.answers.holds(2, () => 'a')
      trace.answers.ended(1, isCutOff ? [] : [2])
      assert.match(trace.found('a'), isCutOff ? /^$/ : /^R3 node 1 b was acknowledged and is lost/)
    }
  })

  it('accepts a command without a result, whether or not it was applied', () => {
    const trace = new Trace()
    trace.call('a', put('x', '1'), 2)
    trace.call('lost', put('x', '9'), 3)
    trace.answers.applied('a', '', 'a')
    trace.submit('b', swap('x', '1', '2'), 'set', 'a')
    assert.equal(trace.found('ab'), '')
  })

  it('rejects a result that reflects a command that no replica has applied (R3)', () => {
    const trace = new Trace()
    trace.call('lost', put('x', '9'), 3)
    trace.submit('a', swap('x', '9', '2'), 'set', '')
    assert.match(trace.found('a'), /^R3 node 1 a on x returned 'set'/)
  })

  it('leaves a key unchecked, and counts it as undecided, if too many commands on it are concurrent', () => {
    const trace = new Trace()
    const calls = Array.from({ length: MAX_OPEN_OPERATIONS + 1 }, (_, i) => trace.call(`${i}`, put('x', `${i}`), i))
    for (const call of calls) trace.answers.answered(call, 'put', '')
    assert.equal(trace.found(''), '')
    assert.deepEqual([trace.checker.checked, trace.checker.undecided], [0, 1])
  })

  it('checks no results if no replica holds any state at the end of the run', () => {
    const trace = new Trace().submit('a', put('x', '1'), 'put', '')
    trace.answers.mayLose()
    assert.equal(trace.found(undefined), '')
  })
})
