// Every packet of the captures of unencrypted 3.x rings decodes down to totem, process groups and synchronisation, and
// encodes back to the same bytes. Service messages have their header checked, those of cpg and cmap their body too.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readU32 } from '../../../../src/base/wire/cursor.js'
import {
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  MessageType,
} from '../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import * as pg from '../../../../src/base/wire/pg.js'
import { checkServiceMessage, functionOf, serviceOf } from '../../../../src/base/wire/service.js'
import {
  checkSyncMessage,
  createBarrier,
  createServiceBuild,
  readBarrier,
  readServiceBuild,
  SyncMessage,
  writeBarrier,
  writeServiceBuild,
} from '../../../../src/base/wire/sync.js'
import { captureTitle } from '../../../support/captures/capture-titles.js'
import { loadCapture, totemOverKnet, totemOverUdp } from '../../../support/captures/captures.js'
import { checkServiceEncoding } from '../../../support/captures/service-encodings.js'
import { CAPTURES, type Tally } from './captures.expected.js'

/** All captures were made on little-endian machines. */
const LITTLE = true
const wire = createGeneration3({ littleEndian: LITTLE })
const token = createOrfToken()
const merge = createMergeDetect()
const join = createJoin()
const commit = createCommitToken()
const cancel = createTokenHoldCancel()

/** The captures of service messages were taken on knet. */
const OVER_KNET = ['exec-messages-3n', 'ykd-3n']

interface Packet {
  readonly originator: number
  readonly ringSeq: number
  readonly seq: number
  readonly bytes: Uint8Array
}

/** Decodes a message, encodes what was found, compares; hands out the process-group packets. */
function roundTrip(bytes: Uint8Array, tally: Tally, packets: Map<string, Packet>): void {
  const type = wire.open(bytes, 0, bytes.length)
  if (typeof type === 'string') assert.fail(`refused: ${type}`)
  const out = new Uint8Array(bytes.length)
  let length: number
  switch (type) {
    case MessageType.orfToken:
      assert.ok(wire.readToken(bytes, 0, bytes.length, token))
      length = wire.writeToken(token, out, 0)
      break
    case MessageType.mcast:
      length = roundTripMcast(bytes, tally, packets, out)
      break
    case MessageType.mergeDetect:
      assert.ok(wire.readMergeDetect(bytes, 0, bytes.length, merge))
      length = wire.writeMergeDetect(merge, out, 0)
      break
    case MessageType.join:
      assert.ok(wire.readJoin(bytes, 0, bytes.length, join))
      length = wire.writeJoin(join, out, 0)
      assert.equal(length, wire.joinLength(join.procList.length, join.failedList.length))
      break
    case MessageType.commitToken:
      assert.ok(wire.readCommitToken(bytes, 0, bytes.length, commit))
      length = wire.writeCommitToken(commit, out, 0)
      assert.equal(length, wire.commitTokenLength(commit.members.length))
      break
    case MessageType.tokenHoldCancel:
      assert.ok(wire.readTokenHoldCancel(bytes, 0, bytes.length, cancel))
      length = wire.writeTokenHoldCancel(cancel, out, 0)
      break
  }
  tally.types[type]!++
  assert.equal(length, bytes.length)
  assert.deepEqual(out, new Uint8Array(bytes))
}

function roundTripMcast(bytes: Uint8Array, tally: Tally, packets: Map<string, Packet>, out: Uint8Array): number {
  const mcast = createMcastHeader()
  assert.ok(wire.readMcast(bytes, 0, bytes.length, mcast))
  const length = wire.writeMcast(mcast, out, 0)
  assert.equal(length, wire.mcastHeaderLength)
  const payload = bytes.subarray(length)
  if (mcast.encapsulated === 1) {
    tally.wrapped++
    const inner = new Uint8Array(payload.length)
    assert.equal(wire.open(payload, 0, payload.length), MessageType.mcast)
    assert.equal(wire.header.encapsulated, 2)
    const innerLength = roundTripMcast(payload, tally, packets, inner)
    out.set(inner.subarray(0, innerLength), length)
    return length + innerLength
  }
  assert.equal(mcast.encapsulated, 2)
  assert.equal(mcast.nodeId, mcast.systemFrom)
  const { rep, seq } = mcast.ring
  packets.set(`${rep} ${seq} ${mcast.seq}`, {
    originator: mcast.nodeId,
    ringSeq: seq,
    seq: mcast.seq,
    bytes: payload,
  })
  return length + roundTripPacket(payload, out, length)
}

function roundTripPacket(packet: Uint8Array, out: Uint8Array, off: number): number {
  const count = pg.checkPacket(packet, 0, packet.length, LITTLE)
  assert.ok(count > 0)
  const fragmented = pg.packetFragmented(packet, 0)
  const continuation = pg.packetContinuation(packet, 0)
  pg.writePacketHeader(out, off, fragmented, continuation, count, LITTLE)
  let at = pg.packetDataOffset(count)
  for (let i = 0; i < count; i++) {
    const length = pg.pieceLength(packet, 0, i, LITTLE)
    pg.writePieceLength(out, off, i, length, LITTLE)
    const piece = packet.subarray(at, at + length)
    const starts = i > 0 || continuation === 0
    const ends = i < count - 1 || fragmented === 0
    out.set(starts ? roundTripPiece(piece, ends) : piece, off + at)
    at += length
  }
  return at
}

/** Re-encodes the group header of a message's first fragment, and the whole message if it is a sync message. */
function roundTripPiece(piece: Uint8Array, whole: boolean): Uint8Array {
  const headerLength = pg.checkGroupHeader(piece, 0, piece.length, LITTLE)
  assert.ok(headerLength > 0)
  const group = groupOf(piece, headerLength)
  const out = new Uint8Array(piece.length)
  assert.equal(pg.writeGroupHeader(group, out, 0, LITTLE), headerLength)
  const message = piece.subarray(headerLength)
  out.set(message, headerLength)
  if (whole && Buffer.from(group).equals(pg.GROUP_SYNC)) {
    out.fill(0, headerLength)
    assert.equal(encodeSync(message, out, headerLength), message.length)
  }
  return out
}

/** The captures know three groups, and one in each message. */
function groupOf(piece: Uint8Array, headerLength: number): Uint8Array {
  const known = [pg.GROUP_SERVICES, pg.GROUP_SYNC, Buffer.from('ykd')]
  const named = known.filter(group => pg.addressesGroup(piece, 0, group, LITTLE))
  assert.equal(named.length, 1)
  assert.equal(pg.groupHeaderLength(named[0]!), headerLength)
  return named[0]!
}

function encodeSync(message: Uint8Array, out: Uint8Array, off: number): number {
  if (checkSyncMessage(message, 0, message.length, LITTLE) === SyncMessage.barrier) {
    const barrier = createBarrier()
    assert.ok(readBarrier(message, 0, message.length, LITTLE, barrier))
    return writeBarrier(barrier, out, off, LITTLE)
  }
  const build = createServiceBuild()
  assert.ok(readServiceBuild(message, 0, message.length, LITTLE, build))
  return writeServiceBuild(build, out, off, LITTLE)
}

/** Follows each originator's packets in the order of the ring, joins what was fragmented, and reads every message. */
function readMessages(packets: Map<string, Packet>, tally: Tally): void {
  const ordered = [...packets.values()].sort((a, b) => a.ringSeq - b.ringSeq || a.seq - b.seq)
  /** Beginnings of messages, by originator and the number of the fragment that comes next. */
  const begun = new Map<string, Uint8Array>()
  for (const { originator, bytes } of ordered) {
    tally.packets++
    const count = pg.checkPacket(bytes, 0, bytes.length, LITTLE)
    const fragmented = pg.packetFragmented(bytes, 0)
    const continuation = pg.packetContinuation(bytes, 0)
    let at = pg.packetDataOffset(count)
    for (let i = 0; i < count; i++) {
      const length = pg.pieceLength(bytes, 0, i, LITTLE)
      let message: Uint8Array | undefined = bytes.subarray(at, at + length)
      at += length
      if (i === 0 && continuation !== 0) {
        const key = `${originator} ${continuation}`
        const head = begun.get(key)
        begun.delete(key)
        if (head === undefined) tally.headless++
        message = head && Buffer.concat([head, message])
      }
      if (message === undefined) continue
      if (i === count - 1 && fragmented !== 0) {
        const key = `${originator} ${fragmented}`
        if (begun.has(key)) tally.unfinished++
        begun.set(key, message)
      } else readMessage(message, tally)
    }
  }
  tally.unfinished += begun.size
}

function readMessage(message: Uint8Array, tally: Tally): void {
  const headerLength = pg.checkGroupHeader(message, 0, message.length, LITTLE)
  const group = groupOf(message, headerLength)
  const body = message.subarray(headerLength)
  if (group === pg.GROUP_SYNC) {
    if (checkSyncMessage(body, 0, body.length, LITTLE) === SyncMessage.barrier) tally.barriers++
    else tally.builds++
  } else if (group === pg.GROUP_SERVICES) readServiceMessage(body, tally)
  else {
    const name = Buffer.from(group).toString()
    tally.otherGroups[name] = (tally.otherGroups[name] ?? 0) + 1
  }
}

function readServiceMessage(body: Uint8Array, tally: Tally): void {
  const id = checkServiceMessage(body, 0, body.length, LITTLE)
  assert.ok(id >= 0)
  assert.equal(readU32(body, 8, LITTLE), body.length)
  const key = `${serviceOf(id)}.${functionOf(id)}`
  tally.services[key] = (tally.services[key] ?? 0) + 1
  checkServiceEncoding(id, body)
}

function counts(tally: Record<string, number>): string {
  return Object.keys(tally)
    .sort()
    .map(key => `${key} ${tally[key]}`)
    .join(', ')
}

describe('packets from C nodes', () => {
  for (const { name, ...expected } of CAPTURES) {
    it(`decode and re-encode to the same bytes in ${captureTitle(name)}`, () => {
      const capture = loadCapture(name)
      assert.equal(capture.incomplete, 0)
      const messages = OVER_KNET.includes(name) ? totemOverKnet(capture) : totemOverUdp(capture)
      const tally: Tally = {
        types: [0, 0, 0, 0, 0, 0],
        wrapped: 0,
        packets: 0,
        barriers: 0,
        builds: 0,
        services: {},
        otherGroups: {},
        headless: 0,
        unfinished: 0,
      }
      const packets = new Map<string, Packet>()
      for (const { frame, bytes } of messages) {
        try {
          roundTrip(bytes, tally, packets)
        } catch (cause) {
          throw new Error(`frame ${frame}`, { cause })
        }
      }
      readMessages(packets, tally)
      const services = counts(tally.services)
      const otherGroups = counts(tally.otherGroups)
      assert.deepEqual({ ...tally, services, otherGroups }, { ...expected, headless: 0, unfinished: 0 })
    })
  }
})
