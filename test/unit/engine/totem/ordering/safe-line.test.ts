// Safe messages: those that every member of the ring is known to have (spec: evs-properties D8).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SafeLine } from '../../../../../src/engine/totem/ordering/safe-line.js'
import { form } from '../../../../support/engine/formed-ring.js'
import { FAST, type Member, type RingNetwork } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

const MCAST = 1

/** Node 3 gets no multicasts while the result says that it is deaf. */
function deafen(network: RingNetwork): { deaf: boolean } {
  const state = { deaf: true }
  network.pass = (_from, to, bytes) => !(state.deaf && to === 3 && bytes[3] === MCAST)
  return state
}

/** What was delivered and what was safe here, as counts, whenever a token came. */
function noteVisits(member: Member): string[] {
  const visits: string[] = []
  member.onToken = () => visits.push(`${member.ring.position} ${member.safe}`)
  return visits
}

describe('a Totem message', () => {
  it('becomes safe only when every member has it', () => {
    const { network, members } = form([1, 2, 3])
    const three = deafen(network)
    members[0]!.send('m')
    network.run(5)
    assert.deepEqual(
      members.map(({ ring, safe }) => [ring.position, safe]),
      [
        [1, 0],
        [1, 0],
        [0, 0],
      ],
    )
    three.deaf = false
    network.run(20)
    assert.deepEqual(
      members.map(({ ring, safe }) => [ring.position, safe]),
      [
        [1, 1],
        [1, 1],
        [1, 1],
      ],
    )
  })

  it('becomes safe at its sender after one rotation, and at the other members one rotation later', () => {
    const { network, members } = form([1, 2, 3])
    const visits = members.map(noteVisits)
    members[1]!.send('m')
    network.run(3)
    const since = visits.map(all => all.slice(all.indexOf('1 0'), all.indexOf('1 1') + 1))
    assert.deepEqual(since, [
      ['1 0', '1 0', '1 1'],
      ['1 0', '1 1'],
      ['1 0', '1 0', '1 1'],
    ])
  })

  it('becomes safe on a single-node ring when the token returns', () => {
    const { network, members } = form([1])
    const visits = noteVisits(members[0]!)
    members[0]!.send('m')
    network.run(3)
    assert.deepEqual([...new Set(visits)], ['0 0', '1 0', '1 1'])
    assert.equal(visits.filter(visit => visit === '1 0').length, 1)
  })

  it('becomes safe across sequence number wraparound', () => {
    const { network, members } = form([1, 2], {}, 0xfffffffd)
    for (let i = 0; i < 6; i++) {
      members[0]!.send(`m${i}`)
      network.run(3)
      for (const { ring, safe } of members) assert.deepEqual([ring.position, safe], [i + 1, i + 1])
    }
  })

  it('does not become safe through a duplicate token', () => {
    const { network, members } = form([1, 2, 3])
    let copies = 0
    const traffic = new Traffic(network, (from, to, bytes) => {
      const last = traffic.tokens.at(-1)
      // Node 2 passes the token on: the one that it had from node 1 comes again.
      if (last?.from === 2 && last.bytes === bytes && last.message.aru === 1 && copies++ === 0) {
        const first = traffic.tokens.find(token => token.to === 2 && token.message.aru === 1)!
        network.inject(first.bytes, 2)
      }
      return !(to === 3 && from !== 3 && bytes[3] === MCAST)
    })
    members[0]!.send('m')
    network.run(3)
    assert.ok(copies > 0)
    assert.deepEqual([members[1]!.ring.position, members[1]!.safe], [1, 0])
  })

  it('does not become safe through forged aru values that exploit wraparound', () => {
    const safe = new SafeLine()
    safe.ringInstalled(45, 0)
    safe.tokenLeaves(0x80000001)
    assert.deepEqual([safe.tokenCame(0x80000000), safe.seq], [false, 45])
  })
})

describe('a message that was not yet safe when the membership changed', () => {
  it('is not marked safe by the membership change, but becomes safe together with the next message', () => {
    const { network, members } = form([1, 2, 3])
    deafen(network)
    members[0]!.send('m')
    network.run(3)
    network.kill(3)
    network.run(2000)
    for (const { ring, safe } of members.slice(0, 2)) {
      assert.deepEqual(ring.members, [1, 2])
      assert.deepEqual([ring.position, safe], [1, 0])
    }
    members[1]!.send('n')
    network.run(3)
    for (const { ring, safe } of members.slice(0, 2)) assert.deepEqual([ring.position, safe], [2, 2])
  })
})

describe('an idle ring that is configured to hold its token early', () => {
  function sendWithLoss(awaitsSafe: boolean) {
    const { network, members } = form([1, 2, 3], { seqnoUnchangedConst: 1 })
    for (const member of members) member.awaitsSafe = awaitsSafe
    const three = deafen(network)
    members[1]!.send('m')
    network.run(1)
    three.deaf = false
    network.run(FAST.holdMs / 2)
    return { network, members }
  }

  it('keeps the token rotating only while a client waits for a message to become safe', () => {
    const { network, members } = sendWithLoss(true)
    assert.deepEqual(
      members.map(({ safe }) => safe),
      [1, 1, 1],
    )
    const traffic = new Traffic(network)
    network.run(FAST.holdMs * 5)
    assert.equal(traffic.holdCancels.length, 0)
    assert.ok(traffic.tokens.length <= 6 * members.length)
  })

  it('holds the token despite an unsafe message if no client waits for safe delivery', () => {
    const { members } = sendWithLoss(false)
    assert.deepEqual(
      members.map(({ safe }) => safe),
      [0, 0, 0],
    )
  })
})
