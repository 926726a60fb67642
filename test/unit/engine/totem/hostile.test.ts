// Well-formed datagrams with false content. An unencrypted ring cannot keep their senders out, but they must have no
// lasting effect: the ring continues, or re-forms within its timeouts, and its sequence numbers keep advancing.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createMcastHeader, createOrfToken } from '../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { form, joinBytes } from '../../../support/engine/formed-ring.js'
import type { Member, RingNetwork } from '../../../support/engine/ring-network.js'
import { Traffic } from '../../../support/engine/ring-traffic.js'

const wire = createGeneration3()

/** A merge detect of a ring of one. */
function nonMemberBytes(id: number): Uint8Array {
  const message = { nodeId: id, targetNodeId: 0, systemFrom: id, ring: { rep: id, seq: 1000 } }
  const bytes = new Uint8Array(64)
  return bytes.subarray(0, wire.writeMergeDetect(message, bytes, 0))
}

function numbers(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => from + i)
}

/** Asserts that all members are in one ring that delivers messages. */
function assertWhole(network: RingNetwork, members: readonly Member[], text: string): void {
  const ids = members.map(member => member.nodeId)
  for (const member of members) {
    assert.equal(member.ring.state, 'operational', `${member.nodeId} ${text}`)
    assert.deepEqual(member.ring.members, ids, `${member.nodeId} ${text}`)
  }
  const said = `${text} ${network.now}`
  for (const member of members) member.send(said)
  network.run(200)
  for (const member of members) {
    assert.equal(member.story.filter(line => line.endsWith(said)).length, ids.length, `${member.nodeId} ${text}`)
  }
}

describe('a forged join message with a huge ring sequence number', () => {
  for (const ringSeq of [2 ** 36 + 1, 2 ** 36 + 2, 2 ** 37, 2 ** 52, Number.MAX_SAFE_INTEGER]) {
    for (const times of [1, 5]) {
      it(`does not isolate the node that receives it ${times === 1 ? 'once' : 'repeatedly'} (sequence number ${ringSeq})`, () => {
        const { network, members } = form([1, 2, 3])
        for (let i = 0; i < times; i++) {
          network.inject(joinBytes({ systemFrom: 9 + i, procList: [9 + i], ringSeq }), 2)
          network.run(700)
        }
        network.run(4000)
        assertWhole(network, members, 'after it')
      })
    }
  }

  for (const [text, ringSeq] of [
    ['at the limit', 2 ** 52],
    ['just above the limit', 2 ** 52 + 1],
    ['just below the limit', 2 ** 52 - 1],
    ['the largest safe integer', Number.MAX_SAFE_INTEGER],
  ] as const) {
    it(`does not prevent any node from forming rings if the number is ${text}`, () => {
      const { network, members } = form([1, 2, 3])
      network.inject(joinBytes({ systemFrom: 9, procList: [9], ringSeq }))
      network.run(3000)
      assertWhole(network, members, 'after it')
      // A member restarts with what is on its disk.
      const { persisted } = members[1]!
      network.kill(2)
      network.run(1500)
      members[1] = network.start(2, persisted)
      network.run(2000)
      assertWhole(network, members, 'after a restart')
    })
  }
})

describe('forged join messages that list many nonexistent nodes', () => {
  it('do not crowd out the real nodes by filling the failed list', () => {
    const { network, members } = form([1, 2, 3])
    network.inject(joinBytes({ systemFrom: 2, procList: [1, 2, 3], failedList: numbers(1000, 380), ringSeq: 1000 }), 1)
    network.inject(joinBytes({ systemFrom: 3, procList: [1, 2, 3], failedList: numbers(2000, 380), ringSeq: 1000 }), 1)
    network.run(6000)
    assertWhole(network, members, 'after them')
  })

  it('do not crowd out the real nodes, even if hundreds of unknown nodes also send joins', () => {
    const { network, members } = form([1, 2, 3])
    network.inject(joinBytes({ systemFrom: 2, procList: [1, 2, 3], failedList: numbers(1000, 10), ringSeq: 1000 }), 1)
    for (let i = 0; i < 400; i++) network.inject(nonMemberBytes(2000 + i), 1)
    network.run(9000)
    assertWhole(network, members, 'after them')
  })

  it('do not crowd out the real nodes by filling the list of candidates', () => {
    const { network, members } = form([1, 2, 3])
    network.inject(joinBytes({ systemFrom: 2, procList: numbers(1000, 380), failedList: [], ringSeq: 1000 }), 1)
    network.inject(joinBytes({ systemFrom: 3, procList: numbers(2000, 380), failedList: [], ringSeq: 1000 }), 2)
    network.run(9000)
    assertWhole(network, members, 'after them')
  })
})

describe("a forged join message with the receiver's own node id", () => {
  for (const failedList of [[1], [1, 2, 3]]) {
    it(`does not stop the receiving daemon, even if its failed list is [${failedList}]`, () => {
      const { network, members } = form([1, 2, 3])
      // Send a join with different sets first, so that the second one arrives in GATHER.
      network.inject(joinBytes({ systemFrom: 9, procList: [9], ringSeq: 1000 }))
      network.inject(joinBytes({ systemFrom: 1, procList: [1, 2, 3], failedList, ringSeq: 1000 }))
      network.run(6000)
      assertWhole(network, members, 'after it')
    })
  }
})

describe('Totem leave messages from unknown nodes', () => {
  it('do not count as the leave of a member', () => {
    const { network, members } = form([1, 2, 3])
    network.inject(joinBytes({ leave: true, systemFrom: 9, procList: [1], failedList: [3], ringSeq: 1000 }))
    network.run(3000)
    assertWhole(network, members, 'after it')
  })
})

describe('a forged multicast with the current ring id', () => {
  function mcast(
    members: readonly Member[],
    nodeId: number,
    systemFrom: number,
    seq: number,
    text: string,
  ): Uint8Array {
    const { ring } = members[0]!.ring
    const header = { ...createMcastHeader(), nodeId, systemFrom, seq, ring: { rep: ring.nodeId, seq: ring.seq } }
    const bytes = new Uint8Array(wire.mcastHeaderLength + text.length)
    wire.writeMcast(header, bytes, 0)
    bytes.set(Buffer.from(text), wire.mcastHeaderLength)
    return bytes
  }

  for (const [text, nodeId, systemFrom] of [
    ['both of its sender fields name a non-member', 9, 9],
    ['its message header names a non-member as the sender', 9, 2],
    ['its source field names a non-member as the sender', 2, 9],
    ['its two sender fields name different members', 2, 3],
  ] as const) {
    it(`is dropped if ${text}`, () => {
      const { network, members } = form([1, 2, 3])
      const dropped = members.map(member => member.ring.stats.rx_msg_dropped)
      for (let seq = 1; seq < 20; seq++) network.inject(mcast(members, nodeId, systemFrom, seq, 'forged'))
      network.run(100)
      for (const [i, member] of members.entries()) {
        assert.equal(member.ring.stats.rx_msg_dropped - dropped[i]!, 19)
        assert.ok(!member.story.some(line => line.endsWith('forged')))
      }
      assertWhole(network, members, 'after it')
    })
  }
})

/** Lets `forge` replace any datagram in flight; `pass` still decides which arrive. */
function withForgery(pass: RingNetwork['pass'], forge: (datagram: Uint8Array) => Uint8Array): RingNetwork['pass'] {
  return (from, to, bytes) => {
    const forged = forge(bytes)
    if (forged !== bytes) bytes.set(forged)
    return pass(from, to, bytes)
  }
}

describe('a forged Totem token', () => {
  it('is rejected if its message sequence number goes backwards', () => {
    const { network, members } = form([1, 2, 3])
    for (let i = 0; i < 60; i++) members[i % 3]!.send(`m${i}`)
    network.run(1000)
    const token = createOrfToken()
    token.nodeId = 1
    token.ring.rep = members[0]!.ring.ring.nodeId
    token.ring.seq = members[0]!.ring.ring.seq
    token.seq = 5
    token.tokenSeq = 0x10000
    token.aru = 5
    const bytes = new Uint8Array(wire.maxTokenLength)
    const length = wire.writeToken(token, bytes, 0)
    network.inject(bytes.subarray(0, length))
    members[1]!.send('after')
    network.run(3000)
    for (const member of members) {
      const said = member.story.filter(line => line.includes(':'))
      assert.equal(said.length, 61)
      assert.equal(said[60], '2:after')
    }
    assertWhole(network, members, 'after it')
  })

  it("does not keep the ring from freeing delivered messages by lowering the aru in a non-member's name", () => {
    const { network, members } = form([1, 2, 3])
    for (let i = 0; i < 30; i++) members[i % 3]!.send(`m${i}`)
    network.run(500)
    const { ring } = members[0]!.ring
    const token = { ...createOrfToken(), nodeId: 1, seq: 30, tokenSeq: 0x10000, aru: 3, aruAddr: 9 }
    Object.assign(token.ring, { rep: ring.nodeId, seq: ring.seq })
    const arus: number[] = []
    const traffic = new Traffic(network)
    const bytes = new Uint8Array(wire.maxTokenLength)
    network.inject(bytes.subarray(0, wire.writeToken(token, bytes, 0)), 2)
    for (let i = 0; i < 100; i++) members[i % 3]!.send(`n${i}`)
    network.run(2000)
    for (const { message } of traffic.tokens) if (message.tokenSeq >= 0x10000) arus.push(message.aru)
    assert.ok(arus.length > 0)
    assert.equal(arus.at(-1), traffic.tokens.at(-1)!.message.seq)
    assertWhole(network, members, 'after it')
  })

  for (const aruAddr of [0, 9]) {
    it(`does not circulate forever in RECOVERY by claiming pending retransmissions (aru set by ${aruAddr === 0 ? 'no node' : 'a non-member'})`, () => {
      const { network, members } = form([1, 2, 3])
      const traffic = new Traffic(network)
      let forged = false
      network.pass = withForgery(network.pass, datagram => {
        if (forged || datagram[3] !== 0 || members[1]!.ring.state !== 'recovery') return datagram
        forged = true
        const token = createOrfToken()
        wire.open(datagram, 0, datagram.length)
        wire.readToken(datagram, 0, datagram.length, token)
        Object.assign(token, { retransFlag: 77, aruAddr })
        const bytes = new Uint8Array(wire.maxTokenLength)
        return bytes.subarray(0, wire.writeToken(token, bytes, 0))
      })
      members[1]!.ring.interfaceChanged(network.now)
      // Keep requesting the token, so that it is never held.
      for (let i = 0; i < 100; i++) {
        for (const member of members) member.ring.requestToken()
        network.run(50)
      }
      assert.ok(forged && traffic.tokens.length > 0)
      assertWhole(network, members, 'after it')
    })
  }

  it('does not block retransmissions if it is full of requests that no member can serve', () => {
    const { network, members } = form([1, 2, 3])
    const { ring } = members[0]!.ring
    const token = createOrfToken()
    token.nodeId = 1
    Object.assign(token.ring, { rep: ring.nodeId, seq: ring.seq })
    token.tokenSeq = 0x10000
    token.retransmitCount = 30
    for (let i = 0; i < 30; i++) {
      Object.assign(token.retransmitRings[i]!, { rep: ring.nodeId, seq: i < 10 ? ring.seq - 4 : ring.seq })
      token.retransmitSeqs[i] = 5000 + i
    }
    const bytes = new Uint8Array(wire.maxTokenLength)
    wire.writeToken(token, bytes, 0)
    network.inject(bytes, 2)
    network.run(200)
    let count = 0
    network.pass = (_from, _to, datagram) => datagram[3] !== 1 || count++ % 4 !== 0
    for (let i = 0; i < 100; i++) members[i % 3]!.send(`m${i}`)
    network.run(3000)
    network.pass = () => true
    for (const member of members) {
      assert.equal(member.ring.ring.seq, ring.seq)
      assert.equal(member.story.filter(line => line.includes(':m')).length, 100)
    }
  })
})
