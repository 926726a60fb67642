// Every datagram of the captures of unencrypted 1.4 and 2.4 rings decodes, and encodes back to the same bytes (spec:
// legacy 22).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  MessageType,
  type WireGeneration,
} from '../../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../../src/base/wire/generation-legacy.js'
import type { LegacyName } from '../../../../src/base/wire/legacy-behaviour.js'
import { captureTitle } from '../../../support/captures/capture-titles.js'
import { loadCapture, totemOverUdp } from '../../../support/captures/captures.js'

/**
 * Messages by type: tokens, multicasts, merge detections, joins, commit tokens, hold cancels, ring tests, ring
 * activations. Multicasts in recovery wrappers count, too.
 */
const CAPTURES: Readonly<Record<string, readonly number[]>> = {
  'legacy14-broadcast-2n': [340, 29, 5, 7, 4, 4, 0, 0],
  'legacy14-compat-mixed-2n': [108, 2, 10, 5, 4, 0, 0, 0],
  'legacy14-compat-none-2n': [102, 14, 6, 4, 4, 0, 0, 0],
  'legacy14-evs-cfg-pload-2n': [253, 15, 13, 0, 0, 4, 0, 0],
  'legacy14-ipv6-udp-2n': [343, 29, 8, 7, 4, 4, 0, 0],
  'legacy14-nodeid-order-2n': [124, 24, 5, 4, 4, 0, 0, 0],
  'legacy14-recovery-encap-3n': [351, 398, 6, 44, 4, 2, 0, 0],
  'legacy14-rrp-active-cut-2n': [1025, 57, 54, 10, 10, 10, 7, 4],
  'legacy14-rrp-passive-cut-2n': [542, 29, 32, 7, 6, 5, 9, 8],
  'legacy14-rrp-passive-reenable-2n': [542, 8, 4, 0, 0, 8, 0, 0],
  'legacy14-udp-plain-3n': [1255, 96, 44, 34, 14, 9, 0, 0],
  'legacy14-udpu-members-2n': [489, 29, 23, 7, 4, 6, 0, 0],
  'legacy14-votequorum-3n': [499, 67, 8, 9, 10, 2, 0, 0],
  'legacy14-ykd-3n': [655, 180, 24, 56, 20, 0, 0, 0],
  'legacy24-broadcast-2n': [289, 15, 6, 7, 4, 3, 0, 0],
  'legacy24-ipv6-udp-2n': [286, 15, 6, 6, 4, 3, 0, 0],
  'legacy24-nodeid-order-2n': [100, 10, 5, 5, 4, 0, 0, 0],
  'legacy24-recovery-encap-3n': [154, 278, 3, 51, 4, 1, 0, 0],
  'legacy24-rrp-active-cut-2n': [1101, 31, 54, 10, 10, 12, 7, 4],
  'legacy24-rrp-passive-cut-2n': [527, 16, 35, 5, 4, 5, 10, 8],
  'legacy24-udp-plain-3n': [1121, 47, 41, 36, 14, 9, 0, 0],
  'legacy24-udpu-member-2n': [286, 15, 6, 7, 4, 3, 0, 0],
  'legacy24-votequorum-udpu-3n': [532, 65, 18, 138, 10, 12, 0, 0],
}

const token = createOrfToken()
const mcast = createMcastHeader()
const merge = createMergeDetect()
const join = createJoin()
const commit = createCommitToken()
const cancel = createTokenHoldCancel()

const RING_TEST = 6
const RING_ACTIVATE = 7
/** In front of everything that 2.4 sends in the clear. */
const CLEAR_24 = Buffer.from('fefe0000', 'hex')

/** A node of that generation that only listens. */
function listener(name: LegacyName): WireGeneration {
  return createLegacyGeneration({ name, nodeId: 77, own: [Uint8Array.of(192, 0, 2, 1)], littleEndian: true })
}

function messagesOf(name: string): { generation: LegacyName; messages: Buffer[] } {
  const capture = loadCapture(name)
  assert.equal(capture.incomplete, 0)
  const datagrams = totemOverUdp(capture).map(({ bytes }) => bytes)
  if (name.startsWith('legacy14')) return { generation: '1.4', messages: datagrams }
  for (const datagram of datagrams) assert.deepEqual(datagram.subarray(0, 4), CLEAR_24)
  return { generation: '2.4', messages: datagrams.map(datagram => datagram.subarray(4)) }
}

/** Decodes and re-encodes a message. Returns the length. */
function encode(wire: WireGeneration, bytes: Uint8Array, out: Uint8Array, counts: number[]): number {
  const type = wire.open(bytes, 0, bytes.length)
  if (typeof type === 'string') assert.fail(`refused: ${type}`)
  counts[type]!++
  switch (type) {
    case MessageType.orfToken:
      assert.ok(wire.readToken(bytes, 0, bytes.length, token))
      return wire.writeToken(token, out, 0)
    case MessageType.mcast: {
      assert.ok(wire.readMcast(bytes, 0, bytes.length, mcast))
      const length = wire.writeMcast(mcast, out, 0)
      const payload = bytes.subarray(length)
      if (mcast.encapsulated === 1) return length + encode(wire, payload, out.subarray(length), counts)
      out.set(payload, length)
      return bytes.length
    }
    case MessageType.mergeDetect:
      assert.ok(wire.readMergeDetect(bytes, 0, bytes.length, merge))
      return wire.writeMergeDetect(merge, out, 0)
    case MessageType.join:
      assert.ok(wire.readJoin(bytes, 0, bytes.length, join))
      return wire.writeJoin(join, out, 0)
    case MessageType.commitToken:
      assert.ok(wire.readCommitToken(bytes, 0, bytes.length, commit))
      return wire.writeCommitToken(commit, out, 0)
    case MessageType.tokenHoldCancel:
      assert.ok(wire.readTokenHoldCancel(bytes, 0, bytes.length, cancel))
      return wire.writeTokenHoldCancel(cancel, out, 0)
  }
}

describe('datagrams from legacy C nodes', () => {
  for (const [name, expected] of Object.entries(CAPTURES)) {
    it(`decode and re-encode to the same bytes in ${captureTitle(name)}`, () => {
      const { generation, messages } = messagesOf(name)
      const wire = listener(generation)
      const counts = expected.map(() => 0)
      messages.forEach((bytes, index) => {
        if (bytes[0] === RING_TEST || bytes[0] === RING_ACTIVATE) {
          // These are for the redundant rings below the totem layer.
          assert.equal(wire.open(bytes, 0, bytes.length), 'type')
          counts[bytes[0]]!++
          return
        }
        const out = new Uint8Array(bytes.length)
        assert.equal(encode(wire, bytes, out, counts), bytes.length, `#${index + 1}`)
        assert.deepEqual(out, new Uint8Array(bytes), `#${index + 1}`)
      })
      assert.deepEqual(counts, expected)
    })
  }

  it('have surplus trailing bytes in exactly two of the captured corosync 1.4 multicasts', () => {
    const longer: string[] = []
    for (const name of Object.keys(CAPTURES).filter(each => each.startsWith('legacy14'))) {
      const wire = listener('1.4')
      messagesOf(name).messages.forEach((bytes, index) => {
        if (wire.open(bytes, 0, bytes.length) !== MessageType.mcast) return
        const extra = bytes.length - wire.mcastLength(bytes, 0, bytes.length)
        if (extra !== 0) longer.push(`${name} #${index + 1}: ${extra}`)
      })
    }
    assert.deepEqual(longer, ['legacy14-recovery-encap-3n #731: 2', 'legacy14-recovery-encap-3n #739: 2'])
  })

  it('are rejected by the 1.4 decoder if they use another protocol version', () => {
    const wire = listener('1.4')
    const { messages } = messagesOf('legacy14-mixed-with-24-and-31')
    const answers = messages.map(bytes => wire.open(bytes, 0, bytes.length))
    assert.equal(answers.filter(answer => answer === 'magic').length, 31)
    assert.equal(answers.length, 45)
  })
})

describe('a captured legacy ring in which node 9 has a lower address than node 1', () => {
  for (const name of ['legacy14-nodeid-order-2n', 'legacy24-nodeid-order-2n']) {
    it(`has node 9 as its representative in corosync ${name.startsWith('legacy14') ? '1.4' : '2.4'}`, () => {
      const { generation, messages } = messagesOf(name)
      const wire = listener(generation)
      const commits = messages.filter(bytes => wire.open(bytes, 0, bytes.length) === MessageType.commitToken)
      assert.equal(commits.length, 4)
      for (const bytes of commits) {
        wire.open(bytes, 0, bytes.length)
        assert.ok(wire.readCommitToken(bytes, 0, bytes.length, commit))
        assert.deepEqual(
          commit.members.map(member => wire.nodeIdOf(member)),
          [9, 1],
        )
        assert.equal(wire.processorOf(commit.ring.rep), commit.members[0])
        assert.ok(wire.compare(commit.members[0]!, commit.members[1]!) < 0)
      }
    })
  }
})
