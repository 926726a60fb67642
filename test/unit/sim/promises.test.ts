import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PromiseChecker } from '../../../src/sim/checker/promises.js'
import { Counts } from '../../../src/sim/counts.js'
import { RING, Rotation } from '../../support/sim/rotation.js'

/** Node 1 of two sends and delivers two messages. Returns the violated properties. */
function violationsWith(between: 'a rotation' | 'a loan' | 'nothing'): string[] {
  const { checker, members, token } = new Rotation()
  const promises = new PromiseChecker(checker.model, new Counts())
  const [own, other] = members.map(process => promises.observerOf(() => process))
  const { index } = members[0]!
  const client = promises.begin(10, members[0]!, false)
  const roundTrip = (kind: 'first' | 'second', seq: number): void => {
    promises.sent(client, kind, false)
    checker.numbered(index, RING, seq, seq)
    own!.numbered!(RING, seq, new Uint8Array(), 0, 0)
    checker.delivered(index, RING, seq, 1, seq)
    promises.delivered(client, seq - 1)
  }
  other!.tokenAccepted!(1, token)
  own!.tokenAccepted!(1, token)
  roundTrip('first', 1)
  if (between === 'a rotation') other!.tokenAccepted!(1, token)
  if (between === 'a loan') own!.loanUsed!(1)
  else own!.tokenAccepted!(1, token)
  roundTrip('second', 2)
  return checker.violations.map(({ property }) => property)
}

describe('the checker of two consecutive own deliveries', () => {
  it('accepts them if the token has visited the other node in between, or was lent', () => {
    assert.deepEqual([violationsWith('a rotation'), violationsWith('a loan')], [[], []])
  })

  it('detects that the token has skipped a node (rule T9)', () => {
    assert.deepEqual(violationsWith('nothing'), ['T9'])
  })
})

/** Two members with safe delivery. The first has delivered its safe send, and the second has not. */
function afterSafeDeliveryOnOneNode() {
  const { checker, members } = new Rotation()
  const promises = new PromiseChecker(checker.model, new Counts())
  const clients = members.map((process, index) => promises.begin(10 + index, process, true))
  for (const client of clients) client.members = clients
  promises.sent(clients[0]!, 'short', true)
  promises.delivered(clients[0]!, 0)
  promises.confirmed(clients[0]!, 1, [])
  return { promises, late: clients[1]!, found: () => checker.violations.map(({ property }) => property) }
}

describe('the checker of a member whose safe delivery lags', () => {
  it('requires a confirmed message before its next ring event (rule S8)', () => {
    for (const isDelivered of [true, false]) {
      const { promises, late, found } = afterSafeDeliveryOnOneNode()
      promises.uncertain(late)
      if (isDelivered) promises.delivered(late, 0)
      promises.ringChanged(late)
      assert.deepEqual(found(), isDelivered ? [] : ['S8'])
    }
  })

  it('requires a message that was safe elsewhere before a later read barrier (rule S10)', () => {
    for (const isDelivered of [true, false]) {
      const { promises, late, found } = afterSafeDeliveryOnOneNode()
      promises.sent(late, 'barrier', false)
      if (isDelivered) promises.delivered(late, 0)
      promises.delivered(late, 1)
      assert.deepEqual(found(), isDelivered ? [] : ['S10'])
    }
  })
})
