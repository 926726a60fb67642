import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LastMessages } from '../../../../src/runtime/executive/last-messages.js'
import { form, messages } from '../../../support/engine/formed-ring.js'

/** Node 2 stops, and the network has dropped its last message. */
function stopping() {
  const { network, members } = form([1, 2, 3])
  const { ring, events } = members[1]!
  network.pass = (_from, _to, bytes) => bytes.length < 1000
  members[1]!.send('x'.repeat(1000))
  network.run(5)
  const last = new LastMessages(ring)
  assert.equal(last.haveReachedMembers(), false)
  events.length = 0
  const outcome = () => {
    network.run(2000)
    for (const event of events) last.take(event)
    return [last.haveReachedMembers(), [...last.lostMembers], members.map(member => messages(member).length)]
  }
  return { network, members, outcome }
}

describe('the last messages of a node that stops', () => {
  it('are not considered delivered merely because a ring has formed without the members that lack them', () => {
    const { network, members, outcome } = stopping()
    const areSafe = members[1]!.ring.watchSafety()
    network.pass = (from, to) => (from === 3) === (to === 3)
    assert.deepEqual(outcome(), [true, [3], [1, 1, 0]])
    assert.equal(areSafe(), false)
  })

  it('are reported as possibly lost if the node ends up alone', () => {
    const { network, outcome } = stopping()
    network.pass = (from, to) => (from === 2) === (to === 2)
    assert.deepEqual(outcome(), [true, [1, 3], [0, 1, 0]])
  })

  it('are not reported as lost if the only member that lacks them is also stopping', () => {
    const { network, members, outcome } = stopping()
    network.pass = () => true
    members[2]!.ring.leave(network.now)
    assert.deepEqual(outcome(), [true, [], [1, 1, 0]])
  })
})
