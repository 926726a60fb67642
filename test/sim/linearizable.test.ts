// Histories written by hand, right and wrong, of one register and one queue; small random ones, judged a second time by
// trying every order; and the bounds of the search.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkLinearizable, MAX_OPEN_OPERATIONS, type Operation } from '../../src/sim/checker/linearizable.js'
import { type ObjectCommand, stepOf } from '../../src/sim/checker/objects.js'
import { Prng } from '../../src/sim/prng.js'

const put = (value: string): ObjectCommand => ({ op: 'put', key: 'k', value })
const swap = (expected: string | null, value: string): ObjectCommand => ({
  op: 'compareAndSet',
  key: 'k',
  expected,
  value,
})
const remove: ObjectCommand = { op: 'delete', key: 'k' }
const push = (item: string): ObjectCommand => ({ op: 'push', item })
const pop: ObjectCommand = { op: 'pop' }

/** Client, call and answer, command, output; without the last one there was no answer. */
type Row = readonly [client: number, called: number, answered: number, command: ObjectCommand, output?: string]
const NEVER = Number.POSITIVE_INFINITY

function operationsOf(rows: readonly Row[]): Operation[] {
  return rows.map(([client, called, answered, command, output]) => {
    return { client, called, answered, output, place: answered, step: stepOf(command) }
  })
}

/** 'linearizable', 'undecided', or the number of the row that cannot be explained. */
function verify(...rows: Row[]): string | number {
  const operations = operationsOf(rows)
  const verdict = checkLinearizable(operations)
  return verdict.kind === 'violated' ? operations.indexOf(verdict.operation) : verdict.kind
}

describe('the linearizability checker, for a register', () => {
  it('accepts commands that are executed sequentially', () => {
    const history: Row[] = [
      [1, 1, 2, swap(null, 'a'), 'set'],
      [2, 3, 4, swap(null, 'b'), 'found a'],
      [1, 5, 6, put('c'), 'put'],
      [2, 7, 8, remove, 'deleted'],
      [1, 9, 10, remove, 'absent'],
    ]
    assert.equal(verify(...history), 'linearizable')
  })

  it('accepts concurrent commands in any order', () => {
    // The first one called and answered is the last one in the order.
    assert.equal(
      verify([1, 1, 4, put('a'), 'put'], [2, 2, 5, put('b'), 'put'], [3, 3, 6, swap('b', 'c'), 'found a']),
      'linearizable',
    )
    assert.equal(
      verify([1, 1, 4, put('a'), 'put'], [2, 2, 5, put('b'), 'put'], [3, 6, 7, swap('c', 'd'), 'found a']),
      'linearizable',
    )
  })

  it('rejects a stale read after an acknowledged write', () => {
    assert.equal(verify([1, 1, 2, put('a'), 'put'], [2, 3, 4, swap('x', 'b'), 'found null']), 1)
  })

  it('rejects two successful compare-and-set commands on the same value', () => {
    assert.equal(verify([1, 1, 3, swap(null, 'a'), 'set'], [2, 2, 4, swap(null, 'b'), 'set']), 1)
  })

  it('rejects a history in which an overwritten value reappears', () => {
    const history: Row[] = [
      [1, 1, 2, put('a'), 'put'],
      [1, 3, 6, put('b'), 'put'],
      [2, 4, 5, swap('x', 'y'), 'found b'],
    ]
    assert.equal(verify(...history, [3, 7, 8, swap('x', 'y'), 'found b']), 'linearizable')
    assert.equal(verify(...history, [3, 7, 8, swap('x', 'y'), 'found a']), 3)
  })
})

describe('in the linearizability checker, an unacknowledged command', () => {
  const unknown: Row = [1, 1, NEVER, put('a')]

  it('may take effect at any time after its call, or never', () => {
    assert.equal(verify(unknown, [2, 2, 3, remove, 'absent'], [2, 4, 5, remove, 'absent']), 'linearizable')
    assert.equal(verify(unknown, [2, 2, 3, remove, 'absent'], [2, 4, 5, remove, 'deleted']), 'linearizable')
  })

  it('cannot take effect before its call, or twice', () => {
    assert.equal(verify([2, 1, 2, remove, 'deleted'], [1, 3, NEVER, put('a')]), 0)
    assert.equal(verify(unknown, [2, 2, 3, remove, 'deleted'], [2, 4, 5, remove, 'deleted']), 2)
  })

  it('cannot take effect after a later command of its client', () => {
    const seen = (client: number): Row[] => [
      [1, 1, NEVER, put('a')],
      [client, 2, NEVER, put('b')],
      [3, 3, 4, swap('x', 'y'), 'found b'],
      [3, 5, 6, swap('x', 'y'), 'found a'],
    ]
    assert.equal(verify(...seen(2)), 'linearizable')
    assert.equal(verify(...seen(1)), 3)
  })
})

describe('the linearizability checker, for a queue', () => {
  it('accepts any consistent order of concurrent pushes', () => {
    const pushes: Row[] = [
      [1, 1, 3, push('a'), '2'],
      [2, 2, 4, push('b'), '1'],
    ]
    assert.equal(verify(...pushes, [3, 5, 6, pop, 'b'], [3, 7, 8, pop, 'a'], [3, 9, 10, pop, 'empty']), 'linearizable')
    assert.equal(verify(...pushes, [3, 5, 6, pop, 'a']), 2)
  })

  it('rejects an item that is delivered to two clients, or lost', () => {
    const first: Row = [1, 1, 2, push('a'), '1']
    assert.equal(verify(first, [2, 3, 5, pop, 'a'], [3, 4, 6, pop, 'a']), 2)
    assert.equal(verify(first, [2, 3, 4, pop, 'empty']), 1)
  })

  it('rejects a push that succeeds beyond the capacity', () => {
    const full = Array.from({ length: 100 }, (_, i): Row => [1, 2 * i, 2 * i + 1, push(`${i}`), `${i + 1}`])
    assert.equal(verify(...full, [1, 200, 201, push('x'), 'full'], [1, 202, 203, pop, '0']), 'linearizable')
    assert.equal(verify(...full, [1, 200, 201, push('x'), '101']), 100)
  })
})

describe('the search of the linearizability checker', () => {
  it('agrees with an exhaustive search', () => {
    const prng = new Prng(7, 'histories')
    const found = { linearizable: 0, violated: 0 }
    for (let round = 0; round < 3000; round++) {
      const operations = operationsOf(randomHistory(prng))
      const { kind } = checkLinearizable(operations)
      assert.equal(kind, explains(operations, '') ? 'linearizable' : 'violated', `history ${round}`)
      found[kind as keyof typeof found]++
    }
    assert.ok(found.linearizable > 500 && found.violated > 500, JSON.stringify(found))
  })

  it('gives no verdict on a history with too many concurrent commands', () => {
    const open = (count: number) => Array.from({ length: count }, (_, i): Row => [i, i, 1000 + i, put(`${i}`), 'put'])
    assert.equal(verify(...open(MAX_OPEN_OPERATIONS)), 'linearizable')
    assert.equal(verify(...open(MAX_OPEN_OPERATIONS + 1)), 'undecided')
    // The operations of one client take effect in order.
    const waiting = Array.from(
      { length: 200 },
      (_, i): Row => [1, i, 1000 + i, push(`${i}`), i < 100 ? `${i + 1}` : 'full'],
    )
    assert.equal(verify(...waiting), 'linearizable')
  })

  it('tries the expected order of commands first', () => {
    const count = 40
    const pushes = Array.from({ length: count }, (_, i): Row => [i, i, NEVER, push(`${i}`)])
    const pops = Array.from({ length: count }, (_, i): Row => [99, 100 + 2 * i, 101 + 2 * i, pop, `${count - 1 - i}`])
    const operations = operationsOf([...pushes, ...pops])
    assert.equal(checkLinearizable(operations).kind, 'undecided')
    const told = operations.map((operation, i) => ({ ...operation, place: i < count ? -i : i }))
    assert.equal(checkLinearizable(told).kind, 'linearizable')
  })

  it('gives no verdict on a history with too many possible command orders', () => {
    const open = Array.from({ length: 40 }, (_, i): Row => [i, i, NEVER, push(`${i}`)])
    assert.equal(verify(...open, [50, 50, 51, pop, 'an item that nobody pushed']), 'undecided')
  })
})

/** Up to six commands on a register, of three clients, some with wrong answers and some without any. */
function randomHistory(prng: Prng): Row[] {
  const moments = prng.shuffled(Array.from({ length: 12 }, (_, i) => i))
  const value = () => prng.pick(['a', 'b'])
  return Array.from({ length: 2 + prng.int(5) }, (_, i): Row => {
    const [called, answered] = [moments[2 * i]!, moments[2 * i + 1]!].sort((a, b) => a - b) as [number, number]
    const [command, outputs] = prng.pick<[ObjectCommand, string[]]>([
      [put(value()), ['put']],
      [swap(value(), value()), ['set', 'set', 'found null', 'found a', 'found b']],
      [remove, ['deleted', 'absent']],
    ])
    const client = prng.int(3)
    return prng.chance(0.2) ? [client, called, NEVER, command] : [client, called, answered, command, prng.pick(outputs)]
  })
}

/** Whether some order of the operations, or of those with an answer and some others, is right. By definition. */
function explains(rest: readonly Operation[], state: string): boolean {
  if (rest.every(({ output }) => output === undefined)) return true
  return rest.some(next => {
    if (rest.some(({ answered }) => answered < next.called)) return false
    const earlier = rest.filter(({ client, called }) => client === next.client && called < next.called)
    if (earlier.some(({ output }) => output !== undefined)) return false
    const outcome = next.step(state)
    if (next.output !== undefined && next.output !== outcome.output) return false
    const others = rest.filter(other => other !== next && !earlier.includes(other))
    return explains(others, outcome.state)
  })
}
