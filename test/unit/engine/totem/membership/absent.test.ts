import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createJoin, type Join } from '../../../../../src/base/wire/generation.js'
import { Absent, CIRCLE_ROUNDS, READMIT_ROUNDS } from '../../../../../src/engine/totem/membership/absent.js'
import type { Grounds } from '../../../../../src/engine/totem/membership/gather-sets.js'

/** The ring is {1, 2}, formed without 3. */
const MEMBERS = [1, 2]
const ROUND_MS = 10
const READMIT_AT = READMIT_ROUNDS * ROUND_MS

function without3(grounds: Grounds): Absent {
  const absent = new Absent()
  absent.formed(new Map([[3, grounds]]), 0, ROUND_MS)
  return absent
}

function joinOf3(failedList: number[]): Join {
  return { ...createJoin(), nodeId: 3, systemFrom: 3, procList: [1, 2, 3], failedList }
}

describe('a node that was excluded when the current ring formed', () => {
  it('is readmitted by a member that had excluded it for being silent', () => {
    const absent = without3({ kind: 'silent' })
    assert.ok(absent.admits(3, MEMBERS, 0))
    assert.ok(absent.admitsJoin(joinOf3([]), MEMBERS, 0))
  })

  it('has its joins ignored as long as the member that reported its failure is in the ring', () => {
    const absent = without3({ kind: 'told', by: 2 })
    assert.ok(!absent.admits(3, MEMBERS, 0))
    assert.ok(!absent.admitsJoin(joinOf3([]), MEMBERS, 0))
    const byAnother = without3({ kind: 'told', by: 4 })
    assert.ok(byAnother.admits(3, MEMBERS, 0))
    assert.ok(byAnother.admitsJoin(joinOf3([]), MEMBERS, 0))
  })

  it('must send a join message itself to be readmitted if it had listed a member as failed', () => {
    const absent = without3({ kind: 'refuses', whom: [1] })
    assert.ok(!absent.admits(3, MEMBERS, 0))
    assert.ok(absent.admitsJoin(joinOf3([]), MEMBERS, 0))
    assert.ok(without3({ kind: 'refuses', whom: [4] }).admits(3, MEMBERS, 0))
  })

  it('is not readmitted while it lists a member as failed', () => {
    for (const grounds of [{ kind: 'silent' }, { kind: 'told', by: 4 }, { kind: 'refuses', whom: [1] }] as Grounds[]) {
      assert.ok(!without3(grounds).admitsJoin(joinOf3([2]), MEMBERS, 0))
      assert.ok(without3(grounds).admitsJoin(joinOf3([4]), MEMBERS, 0))
    }
  })

  it('is readmitted after 64 membership rounds, whatever the reason for its exclusion', () => {
    for (const grounds of [
      { kind: 'told', by: 2 },
      { kind: 'refuses', whom: [1] },
    ] as Grounds[]) {
      assert.ok(!without3(grounds).admits(3, MEMBERS, READMIT_AT - 1))
      assert.ok(without3(grounds).admits(3, MEMBERS, READMIT_AT))
      assert.ok(without3(grounds).admitsJoin(joinOf3([]), MEMBERS, READMIT_AT))
    }
  })

  it('is sent a merge detect message if it had listed a member as failed, but not if it was merely silent', () => {
    const absent = new Absent()
    absent.formed(
      new Map<number, Grounds>([
        [3, { kind: 'refuses', whom: [1] }],
        [4, { kind: 'silent' }],
      ]),
      0,
      ROUND_MS,
    )
    assert.deepEqual([...absent.refusing()], [3])
    assert.ok(absent.isAsked(3, 1, 1, MEMBERS, 0))
    assert.ok(!absent.isAsked(4, 1, 1, MEMBERS, 0))
    assert.ok(absent.admits(9, MEMBERS, 0))
    assert.ok(absent.admitsJoin({ ...createJoin(), systemFrom: 9, failedList: [1] }, MEMBERS, 0))
  })

  it('is answered with increasing backoff if it keeps trying to merge through another member', () => {
    const refuses = { kind: 'refuses', whom: [1], carried: true } as const
    const absent = without3(refuses)
    const asked = (whom: number, now: number) => absent.isAsked(3, whom, 1, MEMBERS, now)
    assert.ok(!asked(2, CIRCLE_ROUNDS * ROUND_MS - 1))
    assert.ok(!asked(4, CIRCLE_ROUNDS * ROUND_MS), 'for one who is not here')
    assert.ok(asked(2, CIRCLE_ROUNDS * ROUND_MS))
    absent.formed(new Map([[3, refuses]]), 1000, ROUND_MS)
    assert.ok(!asked(2, 1000 + 2 * CIRCLE_ROUNDS * ROUND_MS - 1))
    assert.ok(asked(2, 1000 + 2 * CIRCLE_ROUNDS * ROUND_MS))
    // Once the node has been in the ring again, its earlier history is forgotten.
    absent.formed(new Map(), 2000, ROUND_MS)
    absent.formed(new Map([[3, refuses]]), 3000, ROUND_MS)
    assert.ok(asked(2, 3000 + CIRCLE_ROUNDS * ROUND_MS))
    // Grounds of the formation of this very ring leave no circle.
    absent.formed(new Map([[3, { kind: 'refuses', whom: [1] }]]), 4000, ROUND_MS)
    assert.ok(!asked(2, 4000 + CIRCLE_ROUNDS * ROUND_MS))
  })
})
