import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MessageType } from '../../../../src/base/wire/generation.js'
import { RingNetwork } from '../../../support/engine/ring-network.js'

/** Only the representative, node 1, needs the joins of all members. */
function ringWithLostJoins(answersQueries: (nodeId: number) => boolean, isLost: (from: number, to: number) => boolean) {
  const network = new RingNetwork({ answersQueries })
  network.pass = (from, to, bytes) => bytes[3] !== MessageType.join || !isLost(from, to)
  const members = [1, 2, 3].map(nodeId => network.start(nodeId))
  network.run(400)
  for (const { ring } of members) assert.deepEqual(ring.members, [1, 2, 3])
  const ask = (from: number, to: number): string | undefined => {
    members[from - 1]!.ring.sendQuery(to, Buffer.from('text'))
    network.run(1)
    return members[to - 1]!.direct.pop()
  }
  return { ask, members }
}

describe('a query', () => {
  it('passes between two members that have missed the joins of each other', () => {
    const { ask } = ringWithLostJoins(
      () => true,
      (from, to) => from + to === 5,
    )
    assert.deepEqual([ask(2, 3), ask(3, 2)], ['2?text', '3?text'])
  })

  it('is not sent to a member without the offer, and can be answered by one that has missed the join', () => {
    const { ask, members } = ringWithLostJoins(
      nodeId => nodeId !== 1,
      (from, to) => from === 2 && to === 3,
    )
    assert.deepEqual([members[1]!.ring.answersQueries(1), ask(3, 2)], [false, undefined])
    assert.deepEqual([ask(2, 3), ask(3, 2)], ['2?text', '3?text'])
  })
})
