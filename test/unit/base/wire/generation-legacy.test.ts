// The messages of 1.4 and 2.4, and how they identify nodes (spec: legacy 2 to 5). legacy-captures.test.ts decodes the
// captures, and broken.test.ts covers corrupt input.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  type Join,
  MessageType,
  PROCESSOR_COUNT_MAX,
  RETRANSMIT_ENTRIES_MAX,
  type WireGeneration,
} from '../../../../src/base/wire/generation.js'
import { createLegacyGeneration, type LegacyGenerationOptions } from '../../../../src/base/wire/generation-legacy.js'
import { LEGACY_NAMES, type LegacyName } from '../../../../src/base/wire/legacy-behaviour.js'
import { legacySample } from '../../../support/captures/legacy-samples.js'
import { bytes } from '../../../support/captures/wire-samples.js'

function ipv4(last: number, ring = 0): Uint8Array {
  return Uint8Array.of(10, 78, ring, last)
}

function ipv6(last: number): Uint8Array {
  return Uint8Array.of(0xfd, 0x78, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, last)
}

/** Node `nodeId` at 10.78.0.`last`. */
function node(name: LegacyName, nodeId: number, last: number, more: Partial<LegacyGenerationOptions> = {}) {
  return createLegacyGeneration({ name, nodeId, own: [ipv4(last)], littleEndian: true, ...more })
}

function self(wire: WireGeneration, nodeId: number): number {
  return wire.processorOfNode(nodeId)
}

/** A node's join message, with the fields in `change` overridden. */
function joinOf(wire: WireGeneration, nodeId: number, change: Partial<Join> = {}): Uint8Array {
  const me = self(wire, nodeId)
  const join = { ...createJoin(), nodeId, systemFrom: me, procList: [me], ringSeq: 4, ...change }
  const out = new Uint8Array(wire.joinLength(join.procList.length, join.failedList.length))
  assert.equal(wire.writeJoin(join, out, 0), out.length)
  return out
}

function readJoin(wire: WireGeneration, message: Uint8Array): Join | undefined {
  assert.equal(wire.open(message, 0, message.length), MessageType.join)
  const join = createJoin()
  return wire.readJoin(message, 0, message.length, join) ? join : undefined
}

describe('in captured corosync 1.4 messages,', () => {
  const wire = node('1.4', 77, 77)

  it('the first token of a ring decodes to the expected fields', () => {
    const sample = legacySample('1.4', 'token')
    const token = createOrfToken()
    assert.equal(wire.open(sample, 0, sample.length), MessageType.orfToken)
    assert.ok(wire.readToken(sample, 0, sample.length, token))
    const { nodeId, seq, aru, aruAddr, ring, retransmitCount } = token
    assert.deepEqual(
      [nodeId, seq, aru, aruAddr, ring.seq, retransmitCount],
      [0x01004e0a, 0, 0xffffffff, 0x01004e0a, 8, 0],
    )
    assert.equal(wire.nodeIdOf(wire.processorOf(ring.rep)), 0x01004e0a)
  })

  it('a leave message has node id 0 as its sender, and the real id in the failed list', () => {
    const leave = readJoin(wire, legacySample('1.4', 'leave'))!
    assert.equal(leave.leave, true)
    assert.equal(leave.nodeId, 0)
    assert.deepEqual(leave.failedList, [leave.systemFrom])
    assert.equal(wire.nodeIdOf(leave.systemFrom), 0x03004e0a)
    assert.equal(leave.ringSeq, 0xc)
    assert.deepEqual(
      leave.procList.map(processor => wire.addressOf(processor, 0)),
      [ipv4(1), ipv4(2)],
    )
    assert.equal(readJoin(wire, legacySample('1.4', 'join'))!.leave, false)
  })
})

for (const name of LEGACY_NAMES) {
  describe(`a node in the wire format of corosync ${name}`, () => {
    it('is identified only by its address on ring 0', () => {
      const wire = node(name, 1, 1)
      const first = readJoin(wire, joinOf(node(name, 5, 2), 5))!.systemFrom
      assert.equal(wire.nodeIdOf(first), 5)
      const renamed = joinOf(node(name, 6, 2, { own: [ipv4(2), ipv4(2, 1)] }), 6)
      assert.equal(readJoin(wire, renamed)!.systemFrom, first)
      assert.equal(wire.nodeIdOf(first), 6)
      assert.deepEqual(wire.addressOf(first, 1), ipv4(2, 1))
      assert.notEqual(readJoin(wire, joinOf(node(name, 6, 3), 6))!.systemFrom, first)
    })

    it('is ordered by address, not by node id', () => {
      const wire = node(name, 9, 1)
      const others = [node(name, 3, 200), node(name, 1, 130), node(name, 2, 7)].map(
        (other, i) => readJoin(wire, joinOf(other, [3, 1, 2][i]!))!.systemFrom,
      )
      const order = [...others, self(wire, 9)].sort((a, b) => wire.compare(a, b))
      assert.deepEqual(
        order.map(processor => wire.nodeIdOf(processor)),
        [9, 2, 1, 3],
      )
    })

    it('keeps its original address bytes when another node forwards it in a member list', () => {
      const wire = node(name, 1, 99)
      const sample = legacySample(name, 'join')
      const { systemFrom } = readJoin(wire, sample)!
      const passed = joinOf(wire, 1, { procList: [systemFrom] })
      const length = wire.joinLength(2, 0) - wire.joinLength(1, 0)
      assert.deepEqual(passed.subarray(passed.length - length), sample.subarray(8, 8 + length))
    })

    it('keeps its node id as long as it is a member', () => {
      const wire = node(name, 1, 1)
      const member = readJoin(wire, joinOf(node(name, 5, 2), 5))!.systemFrom
      wire.hold?.([member], [], true)
      assert.equal(readJoin(wire, joinOf(node(name, 6, 2), 6)), undefined)
      // Neither other nodes' lists nor messages in this node's name may change the known identities.
      const liar = node(name, 7, 3)
      liar.learn(8, [ipv4(2)])
      liar.learn(9, [ipv4(1)])
      const lies = joinOf(liar, 7, { procList: [8, 9].map(id => liar.processorOfNode(id)) })
      assert.deepEqual(readJoin(wire, lies)!.procList, [member, self(wire, 1)])
      assert.equal(readJoin(wire, joinOf(node(name, 9, 1), 9)), undefined)
      assert.deepEqual([wire.nodeIdOf(member), wire.nodeIdOf(self(wire, 1))], [5, 1])
      wire.hold?.([member], [], false)
      assert.equal(readJoin(wire, joinOf(node(name, 6, 2), 6))!.systemFrom, member)
      assert.equal(wire.nodeIdOf(member), 6)
    })

    it('receives the token at its new address after an address change', () => {
      const wire = node(name, 1, 1)
      const [before, after] = [2, 3].map(last => readJoin(wire, joinOf(node(name, 5, last), 5))!.systemFrom)
      for (const held of [[before!], [after!, before!], [before!, after!], [after!]]) {
        wire.hold?.(held, [], true)
        assert.equal(wire.processorOfNode(5), held[0])
      }
    })

    it('is identified by its entry in the configured member list until it sends a message', () => {
      const wire = node(name, 1, 1)
      wire.learn(2, [ipv4(2), ipv4(2, 1)])
      const processor = wire.processorOfNode(2)
      assert.deepEqual(
        [0, 1].map(ring => wire.addressOf(processor, ring as 0 | 1)),
        [ipv4(2), ipv4(2, 1)],
      )
      assert.equal(readJoin(wire, joinOf(node(name, 5, 2), 5))!.systemFrom, processor)
      assert.equal(wire.processorOfNode(5), processor)
      assert.equal(wire.processorOfNode(2), 0)
      assert.equal(wire.addressOf(processor, 1), undefined)
    })

    it('may have an IPv6 address', () => {
      const wire = node(name, 1, 1, { own: [ipv6(9)] })
      const other = readJoin(wire, joinOf(node(name, 2, 1, { own: [ipv6(3)] }), 2))!.systemFrom
      assert.deepEqual(wire.addressOf(other, 0), ipv6(3))
      assert.ok(wire.compare(other, self(wire, 1)) < 0)
    })

    it('is decoded identically by a node of the other byte order', () => {
      const big = node(name, 5, 2, { littleEndian: false, own: [ipv4(2), ipv4(2, 1)] })
      const message = joinOf(big, 5, { ringSeq: 0x1234 })
      const wire = node(name, 1, 1)
      const join = readJoin(wire, message)!
      assert.equal(wire.header.foreign, true)
      assert.deepEqual([join.nodeId, wire.nodeIdOf(join.systemFrom), join.ringSeq], [5, 5, 0x1234])
      // Both orders of one name are one processor, and this node passes it on in its own.
      assert.equal(readJoin(wire, joinOf(node(name, 5, 2), 5))!.systemFrom, join.systemFrom)
      const back = readJoin(big, joinOf(wire, 1, { procList: [join.systemFrom] }))!
      assert.deepEqual(back.procList, [self(big, 5)])
    })
  })

  describe(`a ring id in the wire format of corosync ${name}`, () => {
    /** A hold cancel on the ring of `wire`. */
    function cancelOf(wire: WireGeneration, nodeId: number): Uint8Array {
      const ring = { rep: wire.repOf(self(wire, nodeId)), seq: 12 }
      const out = new Uint8Array(38)
      assert.equal(wire.writeTokenHoldCancel({ nodeId, targetNodeId: 0, ring }, out, 0), 38)
      return out
    }

    function repIn(wire: WireGeneration, message: Uint8Array): number {
      const cancel = createTokenHoldCancel()
      assert.equal(wire.open(message, 0, message.length), MessageType.tokenHoldCancel)
      assert.ok(wire.readTokenHoldCancel(message, 0, message.length, cancel))
      return cancel.ring.rep
    }

    it('differs from an id with other bytes, even if both name the same representative', () => {
      const wire = node(name, 1, 1)
      const message = cancelOf(node(name, 2, 2), 2)
      const rep = repIn(wire, message)
      assert.equal(repIn(wire, message), rep)
      const residue = Uint8Array.from(message)
      residue[20] = 0x99
      assert.notEqual(repIn(wire, residue), rep)
      assert.equal(wire.processorOf(repIn(wire, residue)), wire.processorOf(rep))
    })

    it('stays in the lookup table while it is in use, even in a flood of other ring ids', () => {
      const wire = node(name, 1, 1)
      const message = cancelOf(node(name, 2, 2), 2)
      const rep = repIn(wire, message)
      wire.hold?.([wire.processorOf(rep)], [{ rep, seq: 12 }], true)
      const flood = Uint8Array.from(message)
      const view = new DataView(flood.buffer)
      for (let i = 0; i < 10_000; i++) {
        view.setUint32(14, 0x0b000000 + i)
        repIn(wire, flood)
      }
      assert.equal(repIn(wire, message), rep)
      assert.equal(wire.repOf(wire.processorOf(rep)), rep)
      assert.deepEqual(wire.ringAddressOf(2), message.slice(12, 30))
    })
  })

  describe(`the message decoder for corosync ${name}`, () => {
    const wire = node(name, 1, 1)

    it('accepts at most 30 retransmit requests in a token, and 384 nodes in a list', () => {
      const request = legacySample(name, 'token with request').subarray(70, 104)
      const withRequests = (count: number, places: number) => {
        const message = Uint8Array.from([
          ...legacySample(name, 'token').subarray(0, 70),
          ...Array(places)
            .fill([...request])
            .flat(),
        ])
        new DataView(message.buffer).setUint32(66, count, true)
        assert.equal(wire.open(message, 0, message.length), MessageType.orfToken)
        return wire.readToken(message, 0, message.length, createOrfToken())
      }
      assert.equal(withRequests(RETRANSMIT_ENTRIES_MAX, RETRANSMIT_ENTRIES_MAX), true)
      assert.equal(withRequests(RETRANSMIT_ENTRIES_MAX, RETRANSMIT_ENTRIES_MAX - 1), false)
      assert.equal(withRequests(RETRANSMIT_ENTRIES_MAX + 1, RETRANSMIT_ENTRIES_MAX + 1), false)
      const many = Array(PROCESSOR_COUNT_MAX).fill(self(wire, 1))
      assert.notEqual(readJoin(wire, joinOf(wire, 1, { procList: many, failedList: many })), undefined)
      assert.equal(readJoin(wire, joinOf(wire, 1, { procList: [...many, many[0]] })), undefined)
    })

    it('rejects an address of an unknown family', () => {
      const message = joinOf(node(name, 2, 2), 2)
      const family = 8 + (name === '2.4' ? 1 : 0) + 4
      for (const [value, accepted] of [
        [2, true],
        [10, true],
        [0, false],
        [28, false],
      ] as const) {
        message[family] = value
        assert.equal(readJoin(wire, message) !== undefined, accepted, `family ${value}`)
      }
    })
  })

  describe(`a merge detect message of corosync ${name}`, () => {
    it('carries the target node id in trailing bytes, which C nodes ignore', () => {
      const wire = node(name, 1, 1)
      const me = self(wire, 1)
      const ring = { rep: wire.repOf(me), seq: 8 }
      const write = (targetNodeId: number) => {
        const out = new Uint8Array(100)
        const length = wire.writeMergeDetect({ nodeId: 1, targetNodeId, systemFrom: me, ring }, out, 0)
        const read = createMergeDetect()
        assert.equal(wire.open(out, 0, length), MessageType.mergeDetect)
        assert.ok(wire.readMergeDetect(out, 0, length, read))
        assert.equal(read.targetNodeId, targetNodeId)
        return length
      }
      assert.equal(write(0), legacySample(name, 'merge').length)
      assert.equal(write(7), legacySample(name, 'merge').length + 4)
    })
  })
}

describe('a multicast message in the corosync 1.4 wire format', () => {
  const wire = node('1.4', 1, 1)
  const sample = legacySample('1.4', 'mcast')
  const lengthOf = (message: Uint8Array) => {
    assert.equal(wire.open(message, 0, message.length), MessageType.mcast)
    assert.ok(wire.readMcast(message, 0, message.length, createMcastHeader()))
    return wire.mcastLength(message, 0, message.length)
  }

  it('is trimmed to its payload if bytes were appended in transit', () => {
    assert.equal(lengthOf(sample), sample.length)
    assert.equal(lengthOf(Uint8Array.from([...sample, ...bytes('00 1011121314')])), sample.length)
  })

  it('is also trimmed to its payload when it is encapsulated for recovery', () => {
    const wrapper = Uint8Array.from([...sample.subarray(0, wire.mcastHeaderLength), ...sample, 7])
    wrapper[1] = 1
    assert.equal(lengthOf(wrapper), wrapper.length - 1)
  })

  it('keeps its length if it is truncated, so that later checks reject it', () => {
    assert.equal(lengthOf(sample.subarray(0, sample.length - 1)), sample.length - 1)
    assert.equal(lengthOf(sample.subarray(0, wire.mcastHeaderLength)), wire.mcastHeaderLength)
  })
})

describe('the Totem header of corosync 1.4 and 2.4', () => {
  const wire = node('1.4', 1, 1)
  const open = (hex: string) => {
    const message = bytes(hex)
    return wire.open(message, 0, message.length)
  }

  it('is rejected if it is truncated, or has an invalid byte order or an unknown type', () => {
    assert.equal(open('050022ff 010000'), 'short')
    assert.equal(open('050022ff 01000000'), MessageType.tokenHoldCancel)
    assert.equal(open('0500ff22 00000001'), MessageType.tokenHoldCancel)
    assert.equal(open('05002222 01000000'), 'magic')
    assert.equal(open('080022ff 01000000'), 'type')
  })

  it('is used to guess the protocol of an incompatible sender', () => {
    assert.equal(wire.guessSender(bytes('70c0030301000000'), 0), 'Corosync 3')
    assert.equal(wire.guessSender(bytes('fefe0000030022ff'), 0), 'Corosync 2.4')
    assert.equal(wire.guessSender(bytes('d841e22700c53e31'), 0), 'Corosync with encryption')
  })
})
