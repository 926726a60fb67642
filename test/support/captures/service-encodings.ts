// Decodes and re-encodes the service messages of captures. All bytes must match, except the padding that C nodes leave
// uninitialized.

import assert from 'node:assert/strict'
import * as cfg from '../../../src/base/wire/cfg.js'
import { readCmapMcast, writeCmapMcast } from '../../../src/base/wire/cmap.js'
import * as cpg from '../../../src/base/wire/cpg.js'
import { readU32 } from '../../../src/base/wire/cursor.js'
import {
  type EvtOperationCode,
  readEvtOperation,
  writeClmNodeJoin,
  writeEvtCommand,
} from '../../../src/base/wire/openais.js'
import { functionOf, ServiceId, serviceOf } from '../../../src/base/wire/service.js'
import { createNodeInfo, readNodeInfo, writeNodeInfo } from '../../../src/base/wire/votequorum.js'
import * as votes from '../../../src/base/wire/votequorum7.js'

const LITTLE = true

type Range = readonly [from: number, to: number]
const HEADER_PADDING: readonly Range[] = [
  [4, 8],
  [12, 16],
]

/** Writes the message, and returns the ranges that have no meaning. */
type Encode = (body: Uint8Array, out: Uint8Array) => Range[]

/** Padding of a group name of which `used` bytes mean something. */
function namePadding(off: number, used: number): Range[] {
  return [
    [off + 4, off + 8],
    [off + 8 + used, off + 136],
  ]
}

function encodeCmap(body: Uint8Array, out: Uint8Array): Range[] {
  const message = readCmapMcast(body, 0, body.length, LITTLE)
  assert.ok(message)
  assert.equal(writeCmapMcast(message, out, 0, LITTLE), body.length)
  const key = 48
  return [
    [17, 24],
    [25, 32],
    [32, 48],
    [key + 2, key + 8],
    [key + 8 + 20, key + 264],
    [key + 265, key + 272],
  ]
}

const CPG: Record<number, Encode> = {
  [cpg.CpgFunction.procJoin]: (body, out) => encodeProc(cpg.CpgFunction.procJoin, body, out),
  [cpg.CpgFunction.procLeave]: (body, out) => encodeProc(cpg.CpgFunction.procLeave, body, out),
  [cpg.CpgFunction.joinList]: (body, out) => {
    const list = cpg.readCpgJoinList(body, 0, body.length, LITTLE)
    assert.ok(list)
    assert.equal(cpg.writeCpgJoinList(list, out, 0, LITTLE), body.length)
    const entries = list.flatMap(({ group }, i): Range[] => {
      const at = 24 + i * 144
      return [[at + 4, at + 8], ...namePadding(at + 8, group.length)]
    })
    // An error, which 1.4 never sets, and padding.
    return [[16, 24], ...entries]
  },
  [cpg.CpgFunction.mcast]: (body, out) => {
    const m = cpg.createCpgMulticast()
    assert.ok(cpg.readCpgMcast(body, 0, body.length, LITTLE, m))
    assert.deepEqual([m.part, m.dataOff + m.dataLength, m.totalLength], [0, body.length, m.dataLength])
    const group = body.subarray(m.groupOff, m.groupOff + m.groupLength)
    const conn = Number(Buffer.from(body).readBigUInt64LE(176))
    cpg.writeCpgMcastHeader(group, m.pid, m.dataLength, m.sourceNodeId, conn, out, 0, LITTLE)
    out.set(body.subarray(m.dataOff), m.dataOff)
    return [...namePadding(16, m.groupLength), [156, 160], [164, 168], [172, 176]]
  },
  [cpg.CpgFunction.downList]: (body, out) => {
    const list = cpg.readCpgDownList(body, 0, body.length, LITTLE)
    assert.ok(list)
    assert.equal(cpg.writeCpgDownList(list, out, 0, LITTLE), body.length)
    // Stale ids of earlier rounds follow the ids in use.
    return [
      [20, 24],
      [28, 32],
      [32 + list.left.length * 4, body.length],
    ]
  },
}

function encodeProc(fn: 0 | 1, body: Uint8Array, out: Uint8Array): Range[] {
  const message = cpg.readCpgProc(body, 0, body.length, LITTLE)
  assert.ok(message)
  assert.equal(cpg.writeCpgProc(fn, message, out, 0, LITTLE), body.length)
  return [...namePadding(16, message.group.length), [156, 160], [164, 168]]
}

function encodeNodeInfo(body: Uint8Array, out: Uint8Array): Range[] {
  const info = createNodeInfo()
  assert.ok(readNodeInfo(body, 0, body.length, LITTLE, info))
  writeNodeInfo(info, out, 0, LITTLE)
  return []
}

/** The address in a ring id that has this text. */
function ringAddress(text: string): Uint8Array {
  if (!text.includes(':')) return Uint8Array.of(2, 0, ...text.split('.').map(Number))
  const [head = [], tail = []] = text.split('::').map(half => (half === '' ? [] : half.split(':')))
  const groups = [...head, ...new Array<string>(8 - head.length - tail.length).fill('0'), ...tail]
  return Uint8Array.of(10, 0, ...groups.flatMap(group => [Number(`0x${group}`) >> 8, Number(`0x${group}`) & 0xff]))
}

/** There is no decoder: the node id and the address are taken from their places. */
function encodeNodeJoin(body: Uint8Array, out: Uint8Array): Range[] {
  const text = Buffer.from(body.subarray(40, 40 + readU32(body, 24, LITTLE))).toString()
  writeClmNodeJoin(readU32(body, 16, LITTLE), ringAddress(text), out, 0, LITTLE)
  const bootTime: Range = [376, 384]
  return [
    [20, 24],
    [28, 32],
    [36, 40],
    [40 + text.length, 104],
    [108, 112],
    [112 + text.length, 368],
    [372, 376],
    bootTime,
  ]
}

function encodeEvtCommand(body: Uint8Array, out: Uint8Array): Range[] {
  writeEvtCommand(readEvtOperation(body, 0, LITTLE) as EvtOperationCode, out, 0, LITTLE)
  return []
}

/** Encoders for the messages in section 7 of the votequorum specification. */
const VOTES: Record<number, Encode> = {
  0: (body, out) => {
    votes.writeVotesInfo(votes.readVotesInfo(body, 0, LITTLE), out, 0, LITTLE)
    return [[40, 44]]
  },
  1: (body, out) => {
    votes.writeVotesReconfigure(votes.readVotesReconfigure(body, 0, LITTLE), out, 0, LITTLE)
    return [
      [17, 20],
      [28, 32],
    ]
  },
}

const CFG: Record<number, Encode> = {
  [cfg.CfgFunction.ringReenable]: (body, out) => encodeSource(cfg.CfgFunction.ringReenable, body, out),
  [cfg.CfgFunction.reloadConfig]: (body, out) => encodeSource(cfg.CfgFunction.reloadConfig, body, out),
  [cfg.CfgFunction.killNode]: (body, out) => {
    const kill = cfg.readCfgKill(body, 0, body.length, LITTLE)
    assert.ok(kill)
    cfg.writeCfgKill(kill, out, 0, LITTLE)
    return [
      [20, 24],
      [26, 32],
      [32 + kill.reason.length + 1, 288],
    ]
  },
  [cfg.CfgFunction.shutdown]: (_, out) => {
    cfg.writeCfgShutdown(out, 0, LITTLE)
    return []
  },
}

function encodeSource(fn: number, body: Uint8Array, out: Uint8Array): Range[] {
  const source = cfg.readCfgSource(body, 0, body.length, LITTLE)
  assert.ok(source)
  cfg.writeCfgSource(fn, source, out, 0, LITTLE)
  return [[20, 24]]
}

/**
 * Checks the message by re-encoding it; returns false if it has no encoder. `id` and the header in `body` use the 3.x
 * format.
 */
export function checkServiceEncoding(id: number, body: Uint8Array, oldMessages = false): boolean {
  const encode = encoderOf(serviceOf(id), functionOf(id), oldMessages)
  if (encode === undefined) return false
  const out = new Uint8Array(body.length)
  const expected = new Uint8Array(body)
  for (const [from, to] of [...HEADER_PADDING, ...encode(body, out)]) expected.fill(0, from, to)
  assert.deepEqual(out, expected)
  return true
}

function encoderOf(service: number, fn: number, oldMessages: boolean): Encode | undefined {
  switch (service) {
    case ServiceId.cmap:
      return encodeCmap
    case ServiceId.cpg:
      return CPG[fn]
    case ServiceId.cfg:
      return CFG[fn]
    case ServiceId.votequorum:
      return oldMessages ? VOTES[fn] : fn === 0 ? encodeNodeInfo : undefined
    case ServiceId.clm:
      return encodeNodeJoin
    case ServiceId.evt:
      return encodeEvtCommand
    default:
      return undefined
  }
}
