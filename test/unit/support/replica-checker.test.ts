import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { KeyValueCommand } from '../../../src/sim/workload/machines.js'
import { checkRecords } from '../../support/replication/replica-process-checker.js'
import { digestOf } from '../../support/replication/replica-process-machine.js'
import type { ReplicaRecord } from '../../support/replication/replica-process-records.js'

const ENTRIES = ['1: a', 'members {}', '2: b']

function entry(place: number, text = ENTRIES[place - 1]!): ReplicaRecord {
  return { is: 'entry', place, entry: text }
}

function call(name: string, client: number, at: number, step: KeyValueCommand): ReplicaRecord {
  return { is: 'call', at, client, command: { name, object: step.key, step } }
}

function answer(name: string, at: number, place: number, output: string): ReplicaRecord {
  return { is: 'answer', at, name, place, output }
}

function read(called: number, place: number, value: string, current = true): ReplicaRecord {
  return { is: 'read', client: 9, called, answered: called + 1, object: 'x', value, place, current }
}

function end(entries = ENTRIES): ReplicaRecord {
  return { is: 'end', place: entries.length, digest: entries.reduce(digestOf, '') }
}

const CALL_A = call('a', 1, 10, { op: 'put', key: 'x', value: '7' })
const CALL_B = call('b', 2, 30, { op: 'compareAndSet', key: 'x', expected: '7', value: '8' })

/** Node 1 writes 7, then node 2 turns it into 8; both read. */
const FIRST: readonly ReplicaRecord[] = [
  { is: 'replica', node: 1 },
  CALL_A,
  entry(1),
  answer('a', 20, 1, 'put'),
  entry(2),
  entry(3),
  read(50, 3, '8'),
  end(),
]
const SECOND: readonly ReplicaRecord[] = [
  { is: 'replica', node: 2 },
  entry(1),
  read(22, 1, '7'),
  entry(2),
  CALL_B,
  entry(3),
  answer('b', 40, 3, 'set'),
  end(),
]

function violations(first: readonly ReplicaRecord[], second: readonly ReplicaRecord[] = SECOND): readonly string[] {
  return checkRecords([first, second]).violations
}

function replaced(records: readonly ReplicaRecord[], index: number, ...by: ReplicaRecord[]): ReplicaRecord[] {
  return records.toSpliced(index, 1, ...by)
}

describe('the checker of recorded replica histories', () => {
  it('accepts a correct run', () => {
    const checkResult = checkRecords([FIRST, SECOND])
    assert.deepEqual(checkResult.violations, [])
    const { replicas, entries, answers, reads, objects, undecided } = checkResult
    assert.deepEqual(
      { replicas, entries, answers, reads, objects, undecided },
      { replicas: 2, entries: 3, answers: 2, reads: 2, objects: 1, undecided: 0 },
    )
  })

  it('finds an acknowledged command that is lost', () => {
    const entries = ['members {}', '1: b']
    const others = entries.map((text, i) => entry(i + 1, text))
    const second: ReplicaRecord[] = [{ is: 'replica', node: 2 }, ...others, end(entries)]
    const [found] = violations([{ is: 'replica', node: 1 }, CALL_A, answer('a', 20, 1, 'put'), end(entries)], second)
    assert.equal(found, 'a was answered at place 1, and is lost')
  })

  it('finds replicas that applied different commands at the same position', () => {
    const found = violations(replaced(FIRST, 5, entry(3, '2: c')))
    assert.equal(found[0], "node 2 applied '2: b' at place 3, where another replica has '2: c'")
  })

  it('finds a command that is applied twice', () => {
    const more = [...ENTRIES, '3: a']
    const found = violations([...FIRST.slice(0, -1), entry(4, '3: a'), end(more)], [...SECOND.slice(0, -1), end(more)])
    assert.equal(found[0], 'a was applied at places 1 and 4')
  })

  it('finds a read that returns an older state than an earlier read', () => {
    const found = violations(replaced(FIRST, 6, read(50, 3, '8'), read(60, 1, '7', false)))
    assert.deepEqual(found, ['node 1 read the state of place 1 after that of place 3'])
  })

  it('finds a read that returns stale data although it follows sync()', () => {
    const [found] = violations(replaced(FIRST, 6, read(50, 1, '7')))
    assert.match(found!, /^no order of the calls on x explains the answer/)
  })

  it('finds a read of a value that was never written', () => {
    const [found] = violations(replaced(FIRST, 6, read(50, 3, '9', false)))
    assert.equal(found, "a read at place 3 found '9' in x, which has '8'")
  })

  it('finds an error that misreports whether its command was applied', () => {
    const error = (applied: 'no' | 'yes' | 'unknown' | undefined): ReplicaRecord => ({
      is: 'error',
      name: 'a',
      applied,
      error: 'Some: words',
    })
    assert.deepEqual(violations(replaced(FIRST, 3, error('unknown'))), [])
    assert.deepEqual(violations(replaced(FIRST, 3, error('yes'))), [])
    assert.deepEqual(violations(replaced(FIRST, 3, error('no'))), ["a was applied at place 1, despite 'Some: words'"])
    assert.deepEqual(violations(replaced(FIRST, 3, error(undefined))), ["'Some: words' does not say what became of a"])
  })

  it('finds a replica whose final history differs from the others', () => {
    assert.deepEqual(violations(replaced(FIRST, 7, { is: 'end', place: 3, digest: 'x' })), [
      'a replica ended at place 3 with another history',
    ])
  })
})
