// Token parking on rings with the default timers, in virtual time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MessageType } from '../../../../../src/base/wire/generation.js'
import { VISITS_AFTER_LOSS } from '../../../../../src/engine/totem/ordering/token-hold.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../../src/engine/totem/parameters.js'
import { Prng } from '../../../../../src/sim/prng.js'
import { RingNetwork } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

const parameters = { ...DEFAULT_TOTEM_PARAMETERS, repeatsEarly: true, parksToken: true, windowOffer: 300 }
const IDS = [1, 2, 3]

/** An idle ring. One hop takes 0.1 ms. */
function idleRing(withoutParking = 0) {
  const network = new RingNetwork({ parameters })
  const node = (id: number) => network.members.get(id)!
  network.transitMs = (from, to) => (from === to ? 0 : 0.1)
  for (const id of IDS) network.start(id).ring.setParameters(0, { ...parameters, parksToken: id !== withoutParking })
  network.run(1000)
  const losses: number[] = []
  const traffic = new Traffic(network, (from, to, bytes) => {
    if (from === to || bytes[3] !== losses[0]) return true
    losses.shift()
    return false
  })
  /** Returns the number of rotations that follow, once the message is safe on all nodes. */
  const write = (id: number) => {
    const { position } = node(id).ring
    traffic.clear()
    node(id).send('x')
    network.run(60)
    for (const each of IDS) assert.equal(node(each).safe, node(each).ring.position)
    assert.equal(node(id).ring.position, position + 1)
    return traffic.tokens.filter(({ from, at }) => from === id && at >= traffic.mcasts[0]!.at).length
  }
  write(2)
  return { network, node, traffic, losses, write }
}

describe('token parking (holding the token of an idle ring early)', () => {
  it('stops the token at the representative in the fourth rotation', () => {
    const { traffic, write } = idleRing()
    for (const id of [1, 3, 2, 2, 3, 1]) {
      assert.equal(write(id), 4)
      assert.equal(traffic.tokens.at(-1)!.to, 1)
    }
  })

  it('lets a partitioned node deliver no message before the membership changes', () => {
    for (const id of IDS) {
      const { network, node, write } = idleRing()
      write(id)
      const { position } = node(id).ring
      network.pass = (from, to) => (from === id) === (to === id)
      network.run(300)
      node(id).send('x')
      network.run(parameters.tokenTimeoutMs)
      assert.equal(node(id).ring.position, position)
    }
  })

  it('holds the token once in each idle rotation', () => {
    const { network, traffic } = idleRing()
    traffic.clear()
    network.run(10 * parameters.holdMs)
    assert.equal(traffic.tokens.length, 10 * IDS.length)
  })

  it('delays no message by more than a rotation and a hop, whenever it is sent', () => {
    const { network, node } = idleRing()
    const prng = new Prng(1, 'parking')
    for (let i = 0; i < 500; i++) {
      const sender = node(prng.pick(IDS))
      if (prng.chance(0.3)) node(prng.pick(IDS)).ring.requestToken()
      network.run(prng.between(0, 1.5))
      const sent = sender.ring.stats.mcast_tx
      sender.send('x')
      network.run(0.41)
      assert.equal(sender.ring.stats.mcast_tx, sent + 1, `message ${i}`)
    }
  })

  it('passes the token on if a message is submitted just as the token would be held', () => {
    const { network, node } = idleRing()
    const { safe } = node(2)
    let visits = 0
    node(1).onToken = () => ++visits === 4 && node(1).send('y')
    node(2).send('x')
    network.run(3)
    assert.equal(node(2).safe, safe + 2)
  })

  it('is not used if any member does not support it', () => {
    for (const id of IDS) {
      const { traffic, write } = idleRing(id)
      assert.ok(write(2) > parameters.seqnoUnchangedConst)
      assert.equal(traffic.tokens.at(-1)!.to, 1)
    }
  })

  it('is turned off if the number of idle rotations is configured explicitly at run time', () => {
    const { network, node, write } = idleRing()
    for (const id of IDS) node(id).ring.setParameters(network.now, { ...parameters, parksToken: false })
    assert.ok(write(3) > parameters.seqnoUnchangedConst)
  })

  it('recovers a lost hold cancel or multicast long before the hold time ends', () => {
    for (const type of [MessageType.tokenHoldCancel, MessageType.mcast]) {
      const { losses, write } = idleRing()
      losses.push(type, type)
      write(3)
      assert.deepEqual(losses, [])
    }
  })

  it('is suspended for a while after a token loss', () => {
    const { losses, write } = idleRing()
    losses.push(MessageType.orfToken)
    let visits = 0
    for (let rotations = write(2); rotations > 4; rotations = write(2)) visits += rotations
    assert.ok(Math.abs(visits - VISITS_AFTER_LOSS) < 50, `${visits}`)
  })
})
