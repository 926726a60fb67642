import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { reportWhenBroken, throwWhenBroken } from '../../../../src/engine/totem/invariant.js'
import { type Member, RingNetwork } from '../../../support/engine/ring-network.js'

const TEXT = 'the upper layer does not change the membership state during a token visit'

/** A ring of one whose upper layer does at every token what it must not do. */
function misuse(network: RingNetwork): Member {
  const member = network.start(1)
  member.onToken = () => member.ring.forceGather(network.now)
  return member
}

describe('a violated Totem invariant', () => {
  it('throws in tests and in the simulator', () => {
    const network = new RingNetwork()
    misuse(network)
    assert.throws(() => network.run(1000), { message: `broken invariant: ${TEXT}` })
  })

  it('is reported as an event in production, and the ring continues', () => {
    const network = new RingNetwork({ strict: false })
    const member = misuse(network)
    network.run(1000)
    assert.deepEqual(
      member.events.filter(event => event.kind === 'invariantBroken'),
      [{ kind: 'invariantBroken', text: TEXT }],
    )
    member.onToken = () => {}
    network.run(1000)
    assert.equal(member.ring.state, 'operational')
  })

  it('is reported only once, however often it is violated', () => {
    const reports: string[] = []
    const invariant = reportWhenBroken(text => reports.push(text))
    for (const text of ['first', 'second', 'first', 'second']) invariant(false, text)
    assert.deepEqual(reports, ['first', 'second'])
  })
})

describe('a Totem invariant that holds', () => {
  it('neither throws nor is reported', () => {
    throwWhenBroken(true, 'holds')
    reportWhenBroken(() => assert.fail('reported'))(true, 'holds')
  })
})
