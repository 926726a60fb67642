// One of our nodes among the recorded C nodes of a capture: all that the protocol determines is as the C node sent it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { WireGeneration } from '../../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../../src/base/wire/generation-legacy.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../../../../src/engine/totem/parameters.js'
import { loadCapture } from '../../../support/captures/captures.js'
import type { Capture } from '../../../support/captures/pcap.js'
import { type Comparison, playRecordedPeers } from '../../../support/captures/recorded-peers.js'

/** The timers that C daemons derive from a token timeout. */
function timers(tokenTimeoutMs: number): TotemParameters {
  const tokenRetransmitMs = Math.floor(tokenTimeoutMs / 4.2)
  const holdMs = Math.floor(tokenRetransmitMs * 0.8) - 10
  return { ...DEFAULT_TOTEM_PARAMETERS, tokenTimeoutMs, consensusMs: 1.2 * tokenTimeoutMs, tokenRetransmitMs, holdMs }
}

/** The expected message counts of each recorded node, in node order. */
type Expected = readonly Comparison['equal'][]

const CAPTURES_3: readonly [name: string, tokenTimeoutMs: number, hosts: string, sent: Expected][] = [
  [
    'udp-join-load',
    1650,
    '10.77.0.',
    [
      { join: 5, message: 29, commit: 4, token: 353, cancel: 5 },
      { join: 4, message: 30, commit: 4, token: 352, cancel: 2 },
      { join: 2, message: 15, commit: 2, token: 301 },
    ],
  ],
  [
    'udpu-join-leave',
    3650,
    '10.77.0.',
    [
      { join: 14, message: 72, commit: 6, token: 140 },
      { join: 12, message: 58, commit: 6, token: 140 },
      { join: 6, message: 30, commit: 2, token: 47 },
    ],
  ],
  [
    'udp-ipv6',
    1000,
    'fd77:0:0:0:0:0:0:',
    [
      { join: 4, message: 15, commit: 2, token: 60 },
      { join: 3, message: 22, commit: 2, token: 60 },
    ],
  ],
]

/** All with `token: 1000`. Node ids are made from addresses, except where they are listed. */
const LEGACY_CAPTURES: readonly [name: string, sent: Expected, nodeIds?: readonly number[]][] = [
  [
    'legacy14-udp-plain-3n',
    [
      { join: 27, commit: 6, token: 499, message: 40, cancel: 3 },
      { join: 4, commit: 6, token: 494, message: 41, cancel: 2 },
      { join: 3, commit: 2, token: 262, message: 15, cancel: 4 },
    ],
  ],
  [
    'legacy14-broadcast-2n',
    [
      { join: 4, commit: 2, token: 172, message: 17, cancel: 3 },
      { join: 3, commit: 2, token: 168, message: 12, cancel: 1 },
    ],
  ],
  [
    'legacy14-nodeid-order-2n',
    [
      { join: 2, commit: 2, token: 62, message: 12 },
      { join: 2, commit: 2, token: 62, message: 12 },
    ],
    [9, 1],
  ],
  [
    'legacy24-udp-plain-3n',
    [
      { join: 29, commit: 6, token: 446, message: 19, cancel: 3 },
      { join: 4, commit: 6, token: 440, message: 20, cancel: 3 },
      { join: 3, commit: 2, token: 235, message: 8, cancel: 3 },
    ],
  ],
  [
    'legacy24-udpu-member-2n',
    [
      { join: 4, commit: 2, token: 143, message: 10, cancel: 3 },
      { join: 3, commit: 2, token: 143, message: 5 },
    ],
  ],
  [
    'legacy24-nodeid-order-2n',
    [
      { join: 3, commit: 2, token: 50, message: 5 },
      { join: 2, commit: 2, token: 50, message: 5 },
    ],
    [9, 1],
  ],
]

/** An IPv4 address in a message: its family, and where it ends. 16 bytes have room for it (spec: legacy 2.1). */
const FAMILY_LENGTH = 2
const ADDRESS_ROOM = 16
const MCAST = 1
const MCAST_HEADER_14 = 98
/** In front of everything that 2.4 sends in the clear. */
const CLEAR_HEADER_24 = 4

/**
 * 1.4 leaves uninitialized memory after IPv4 addresses. Peers echo a ring id unchanged, so recorded peers send the
 * residue of the replaced node, where live peers would echo our zeros.
 */
function withoutResidue(message: Buffer, address: readonly number[]): Buffer {
  const bytes = Buffer.from(message)
  const head = bytes.subarray(0, bytes[0] === MCAST ? MCAST_HEADER_14 : bytes.length)
  const pattern = Buffer.from([2, 0, ...address])
  for (let at = head.indexOf(pattern); at >= 0; at = head.indexOf(pattern, at + FAMILY_LENGTH + ADDRESS_ROOM))
    head.fill(0, at + pattern.length, at + FAMILY_LENGTH + ADDRESS_ROOM)
  return bytes
}

function legacyCapture(name: string, nodes: number): Capture {
  const capture = loadCapture(name)
  const addresses = Array.from({ length: nodes }, (_, i) => [10, 78, 0, i + 1])
  const datagrams = capture.datagrams.map(datagram => ({
    ...datagram,
    payload: name.startsWith('legacy24')
      ? datagram.payload.subarray(CLEAR_HEADER_24)
      : addresses.reduce(withoutResidue, datagram.payload),
  }))
  return { ...capture, datagrams }
}

/** From an address, 1.4 makes the node id in the host's byte order, and 2.4 in that of the network. */
function generatedNodeId(generation: '1.4' | '2.4', address: Buffer): number {
  return generation === '1.4' ? address.readUInt32LE() : address.readUInt32BE()
}

describe('a node that takes the place of a C daemon in a replayed packet capture', () => {
  for (const [name, tokenTimeoutMs, hosts, sent] of CAPTURES_3) {
    for (const [i, equal] of sent.entries()) {
      it(`sends the same packets as recorded node ${i + 1} did (capture file "${name}")`, () => {
        const comparison = playRecordedPeers({
          capture: loadCapture(name),
          createWire: () => createGeneration3({ littleEndian: true }),
          parameters: timers(tokenTimeoutMs),
          nodeId: i + 1,
          address: `${hosts}${i + 1}`,
        })
        assert.deepEqual(comparison, { equal, differences: [] })
      })
    }
  }

  for (const [name, sent, nodeIds] of LEGACY_CAPTURES) {
    for (const [i, equal] of sent.entries()) {
      it(`sends the same packets as recorded node ${i + 1} did (capture file "${name}")`, () => {
        const generation = name.startsWith('legacy14') ? '1.4' : '2.4'
        const address = Buffer.of(10, 78, 0, i + 1)
        const nodeId = nodeIds?.[i] ?? generatedNodeId(generation, address)
        const createWire = (): WireGeneration =>
          createLegacyGeneration({ name: generation, nodeId, own: [address], littleEndian: true })
        const comparison = playRecordedPeers({
          capture: legacyCapture(name, sent.length),
          createWire,
          parameters: timers(1000),
          nodeId,
          address: address.join('.'),
        })
        assert.deepEqual(comparison, { equal, differences: [] })
      })
    }
  }
})
