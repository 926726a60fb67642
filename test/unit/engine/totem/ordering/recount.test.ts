// Resetting the counters that C daemons keep from an interrupted RECOVERY (spec: totem 4.5.5).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MessageType } from '../../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../../src/base/wire/generation3.js'
import { RECOUNT_FLAG } from '../../../../../src/engine/totem/ordering/recovery.js'
import { messages } from '../../../../support/engine/formed-ring.js'
import { RingNetwork } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

/** Makes a node look like a C daemon, and keeps it from recognising others as such. */
function wireWithoutNotes() {
  const wire = createGeneration3()
  const writeJoin = wire.writeJoin.bind(wire)
  wire.writeJoin = (join, buf, off) => writeJoin({ ...join, notes: undefined }, buf, off)
  return Object.assign(wire, { behaviour: { ...wire.behaviour, hasNotes: false } })
}

/**
 * Forms a ring again while node 2 lacks a message, and drops the token with this number in the first attempt. Returns
 * the senders of the tokens with RECOUNT_FLAG, in order.
 */
function recounting(cNodes: readonly number[], lostToken?: number, missesJoins = false): number[] {
  const network = new RingNetwork({ wire: id => (cNodes.includes(id) ? wireWithoutNotes() : createGeneration3()) })
  const members = [1, 2, 3].map(id => network.start(id))
  network.run(2000)
  const first = members[0]!
  const old = first.ring.ring.seq
  const traffic: Traffic = new Traffic(network, (_from, to, bytes) => {
    if (bytes[3] === MessageType.mcast) return to !== 2 || traffic.mcasts.at(-1)!.message.ring.seq !== old
    if (bytes[3] === MessageType.join) return !(missesJoins && to === 2 && first.ring.ring.seq === old + 4)
    if (bytes[3] !== MessageType.orfToken) return true
    const { ring, tokenSeq } = traffic.tokens.at(-1)!.message
    return ring.seq !== old + 4 || tokenSeq !== lostToken
  })
  first.send('old')
  network.run(2)
  first.ring.forceGather(network.now)
  network.run(1000)
  first.send('new')
  network.run(100)
  for (const member of members) assert.deepEqual(messages(member), ['1:old', '1:new'])
  return traffic.tokens.filter(({ message }) => (message.retransFlag & RECOUNT_FLAG) !== 0).map(({ from }) => from)
}

describe('the extra token rotation that resets the RECOVERY counters of C daemons', () => {
  for (const [cNodes, senders] of [
    [[1, 3], '2,3,1'],
    [[1, 2], '3,1,2'],
    [[2, 3], '1,2,3'],
    [[1], '2,3,1'],
  ] as const) {
    it(`visits each member once after an interrupted RECOVERY (C daemon on node ${cNodes.join(' and node ')})`, () => {
      for (const lostToken of [1, 5, 9]) assert.equal(String(recounting(cNodes, lostToken)), senders)
    })
  }

  it('does not depend on the join messages of the second attempt to form the ring', () => {
    assert.deepEqual(recounting([1, 3], 9, true), [2, 3, 1])
  })

  it('is skipped in a first attempt at RECOVERY', () => assert.deepEqual(recounting([1, 3]), []))

  it('is skipped in a ring without C nodes', () => assert.deepEqual(recounting([], 9), []))
})
