// A window that the members of a ring agree on, as it shows on the wire.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCommitToken } from '../../../../../src/base/wire/generation.js'
import { agreedWindow, offerWindow } from '../../../../../src/engine/totem/membership/window-offer.js'
import { FAST, type Member, RingNetwork } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

const OFFERING = { ...FAST, windowOffer: 300 }

/** Members with these offers, in a ring. */
function form(offers: readonly number[]) {
  const network = new RingNetwork({ parameters: OFFERING })
  const members = offers.map((windowOffer, i) => {
    const member = network.start(i + 1)
    member.ring.setParameters(network.now, { ...FAST, windowOffer })
    return member
  })
  network.run(5000)
  for (const member of members) assert.equal(member.ring.members.length, offers.length)
  return { network, members }
}

/** The most messages that the second member sends in one visit when it has a thousand. */
function mostInVisit(network: RingNetwork, members: readonly Member[]): number {
  const traffic = new Traffic(network)
  const before = members[0]!.story.length
  for (let i = 0; i < 1000; i++) members[1]!.queue(`m${i}`)
  members[1]!.ring.requestToken()
  network.run(5000)
  assert.equal(members[0]!.story.length - before, 1000)
  const visits = new Map<number, number>()
  for (const { from, to, at } of traffic.mcasts) {
    if (from === 2 && to === 1) visits.set(at, (visits.get(at) ?? 0) + 1)
  }
  return Math.max(...visits.values())
}

describe('the flow control window of a ring', () => {
  it('is the smallest advertised size if all members advertise one', () => {
    const { network, members } = form([300, 150, 300])
    assert.equal(mostInVisit(network, members), 50)
    const agreed = members.map(({ events }) => events.findLast(event => event.kind === 'recoveryEntered')?.window)
    assert.deepEqual(agreed, [150, 150, 150])
  })

  it('falls back to the configured size if a member, such as a C node, advertises none', () => {
    for (const without of [0, 1, 2]) {
      const { network, members } = form([300, 300, 300].map((offer, i) => (i === without ? 0 : offer)))
      assert.equal(mostInVisit(network, members), FAST.maxMessages)
    }
  })

  it('is renegotiated at every membership change', () => {
    const { network, members } = form([300, 300])
    const third = network.start(3)
    third.ring.setParameters(network.now, FAST)
    network.run(5000)
    assert.equal(members[0]!.ring.members.length, 3)
    assert.equal(mostInVisit(network, members), FAST.maxMessages)
    third.ring.leave(network.now)
    network.run(5000)
    assert.equal(members[0]!.ring.members.length, 2)
    assert.equal(mostInVisit(network, members), 100)
  })

  it('is overridden immediately by a size that an administrator sets', () => {
    const { network, members } = form([300, 300])
    members[1]!.ring.setParameters(network.now, { ...FAST, windowSize: 30, maxMessages: 10 })
    assert.equal(mostInVisit(network, members), 10)
  })

  it('is overridden by a size that is set while the ring is forming', () => {
    const network = new RingNetwork({ parameters: OFFERING })
    const members = [network.start(1), network.start(2)]
    const ring = members[1]!.ring
    let isSet = false
    network.pass = (from, to) => {
      // Before that each forms a ring of its own.
      if (ring.state === 'commit' && from !== to && !isSet) {
        isSet = true
        network.later(() => ring.setParameters(network.now, { ...FAST, windowSize: 30, maxMessages: 10 }))
      }
      return true
    }
    network.run(5000)
    assert.equal(ring.members.length, 2)
    assert.equal(mostInVisit(network, members), 10)
  })

  it('keeps its negotiated size when another parameter changes', () => {
    const { network, members } = form([300, 300])
    members[1]!.ring.setParameters(network.now, { ...OFFERING, holdMs: 70 })
    assert.equal(mostInVisit(network, members), 100)
  })
})

describe('the window sizes advertised in a commit token', () => {
  it('are encoded as zero, as by a C daemon, if no member advertises a size', () => {
    const token = createCommitToken()
    offerWindow(token, 0)
    assert.equal(token.retransFlag, 0)
  })

  it('are ignored unless every member has advertised one', () => {
    const token = createCommitToken()
    token.members = [1, 2]
    offerWindow(token, 100)
    assert.equal(agreedWindow(token), 0)
    offerWindow(token, 5000)
    assert.equal(agreedWindow(token), 100)
  })

  it('are decoded correctly for the largest ring and the largest window', () => {
    const token = createCommitToken()
    token.members = Array.from({ length: 384 }, (_, i) => i + 1)
    for (const _ of token.members) offerWindow(token, 9999)
    assert.equal(agreedWindow(token), 4095)
  })
})
