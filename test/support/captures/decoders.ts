// Every decoder of base/wire/ with a sample that it accepts, for tests that feed them broken bytes.
import { readCmapMcast } from '../../../src/base/wire/cmap.js'
import * as cpg from '../../../src/base/wire/cpg.js'
import {
  createCommitToken,
  createJoin,
  createMcastHeader,
  createMergeDetect,
  createOrfToken,
  createTokenHoldCancel,
  MessageType,
  type WireGeneration,
} from '../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../src/base/wire/generation-legacy.js'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import * as pg from '../../../src/base/wire/pg.js'
import { checkServiceMessage } from '../../../src/base/wire/service.js'
import * as sync from '../../../src/base/wire/sync.js'
import { LEGACY_SAMPLES } from './legacy-samples.js'
import * as samples from './wire-samples.js'

export interface Decoder {
  readonly name: string
  readonly sample: Uint8Array
  /** Prefixes of the sample of at least this length are valid too, because the rest is payload. */
  readonly payloadAt?: number
  /** Whether the bytes were accepted; reads everything in them that a user of the decoder would read. */
  readonly decode: (buf: Uint8Array, off: number, len: number) => boolean
}

const LITTLE = true
const generation3 = createGeneration3({ littleEndian: LITTLE })
const own = [Uint8Array.of(192, 0, 2, 1)]
const legacy = {
  '1.4': createLegacyGeneration({ name: '1.4', nodeId: 77, own, littleEndian: LITTLE }),
  '2.4': createLegacyGeneration({ name: '2.4', nodeId: 77, own, littleEndian: LITTLE }),
}
const token = createOrfToken()
const mcast = createMcastHeader()
const merge = createMergeDetect()
const join = createJoin()
const commit = createCommitToken()
const cancel = createTokenHoldCancel()
const barrier = sync.createBarrier()
const build = sync.createServiceBuild()
const multicast = cpg.createCpgMulticast()

function decodeTotem(buf: Uint8Array, off: number, len: number): boolean {
  return decodeWith(generation3, buf, off, len)
}

/** Decodes as the ring does: the header first, then the body for that message type. */
function decodeWith(wire: WireGeneration, buf: Uint8Array, off: number, len: number): boolean {
  switch (wire.open(buf, off, len)) {
    case MessageType.orfToken:
      return wire.readToken(buf, off, len, token)
    case MessageType.mcast:
      return wire.readMcast(buf, off, len, mcast) && wire.mcastLength(buf, off, len) <= len
    case MessageType.mergeDetect:
      return wire.readMergeDetect(buf, off, len, merge)
    case MessageType.join:
      return wire.readJoin(buf, off, len, join)
    case MessageType.commitToken:
      return wire.readCommitToken(buf, off, len, commit)
    case MessageType.tokenHoldCancel:
      return wire.readTokenHoldCancel(buf, off, len, cancel)
    default:
      return false
  }
}

/** Decodes a packet with one fragment for one group, and its message if that is a sync message. */
function decodePacket(buf: Uint8Array, off: number, len: number): boolean {
  const count = pg.checkPacket(buf, off, len, LITTLE)
  if (count < 0) return false
  pg.packetFragmented(buf, off)
  pg.packetContinuation(buf, off)
  let at = off + pg.packetDataOffset(count)
  for (let i = 0; i < count; i++) {
    const length = pg.pieceLength(buf, off, i, LITTLE)
    const header = pg.checkGroupHeader(buf, at, length, LITTLE)
    if (header < 0) return false
    if (pg.addressesGroup(buf, at, pg.GROUP_SYNC, LITTLE)) {
      if (!sync.readBarrier(buf, at + header, length - header, LITTLE, barrier)) return false
    }
    at += length
  }
  return true
}

/** Reads both ends of a field that is given as offset and length. */
function touch(buf: Uint8Array, off: number, len: number): void {
  if (len > 0) buf.subarray(off, off + len)
}

function decodeMulticast(read: typeof cpg.readCpgMcast) {
  return (buf: Uint8Array, off: number, len: number) => {
    if (!read(buf, off, len, LITTLE, multicast)) return false
    touch(buf, multicast.groupOff, multicast.groupLength)
    touch(buf, multicast.dataOff, multicast.dataLength)
    return true
  }
}

/** The kinds of `LEGACY_SAMPLES`, for test titles. */
const LEGACY_NAMES: Readonly<Record<string, string>> = {
  mcast: 'multicast message',
  merge: 'merge detect message',
  join: 'join message',
  leave: 'leave message',
  commit: 'commit token',
  'full commit': 'filled-in commit token',
  cancel: 'token hold cancel message',
  'token with request': 'token with a retransmit request',
}

export const DECODERS: readonly Decoder[] = [
  ...LEGACY_SAMPLES.map(({ generation, kind, bytes }): Decoder => {
    const wire = legacy[generation]
    const decode = (buf: Uint8Array, off: number, len: number) => decodeWith(wire, buf, off, len)
    const payload = kind === 'mcast' ? { payloadAt: wire.mcastHeaderLength } : {}
    return { name: `corosync ${generation} ${LEGACY_NAMES[kind] ?? kind}`, sample: bytes, decode, ...payload }
  }),
  { name: 'corosync 3 token', sample: samples.TOKEN, decode: decodeTotem },
  {
    name: 'corosync 3 multicast message',
    sample: samples.MCAST,
    payloadAt: samples.MCAST_HEADER_LENGTH,
    decode: decodeTotem,
  },
  { name: 'corosync 3 merge detect message', sample: samples.MERGE_DETECT, decode: decodeTotem },
  { name: 'corosync 3 join message', sample: samples.JOIN, decode: decodeTotem },
  { name: 'big-endian corosync 3 join message', sample: samples.JOIN_BIG_ENDIAN, decode: decodeTotem },
  { name: 'corosync 3 leave message', sample: samples.LEAVE, decode: decodeTotem },
  { name: 'corosync 3 commit token', sample: samples.COMMIT_TOKEN, decode: decodeTotem },
  { name: 'corosync 3 token hold cancel message', sample: samples.HOLD_CANCEL, decode: decodeTotem },
  {
    name: 'packet of the Totem process group layer',
    sample: samples.MCAST.subarray(samples.MCAST_HEADER_LENGTH),
    decode: decodePacket,
  },
  {
    name: 'Totem group header',
    sample: samples.MCAST.subarray(samples.MCAST_HEADER_LENGTH + 10, samples.BARRIER_OFFSET),
    decode: (buf, off, len) =>
      pg.checkGroupHeader(buf, off, len, LITTLE) >= 0 && pg.addressesGroup(buf, off, pg.GROUP_SYNC, LITTLE),
  },
  {
    name: 'service synchronisation barrier',
    sample: samples.MCAST.subarray(samples.BARRIER_OFFSET),
    decode: (buf, off, len) => sync.readBarrier(buf, off, len, LITTLE, barrier),
  },
  {
    name: 'service list of the synchronisation protocol',
    sample: samples.SERVICE_BUILD,
    decode: (buf, off, len) => sync.readServiceBuild(buf, off, len, LITTLE, build),
  },
  {
    name: 'service message header',
    sample: samples.CPG_MCAST,
    decode: (buf, off, len) => checkServiceMessage(buf, off, len, LITTLE) >= 0,
  },
  {
    name: 'CPG join message',
    sample: samples.CPG_PROC_JOIN,
    decode: (buf, off, len) => cpg.readCpgProc(buf, off, len, LITTLE) !== undefined,
  },
  {
    name: 'CPG list of joined processes',
    sample: samples.CPG_JOIN_LIST,
    // Its length is checked with its header.
    decode: (buf, off, len) =>
      checkServiceMessage(buf, off, len, LITTLE) >= 0 && cpg.readCpgJoinList(buf, off, len, LITTLE) !== undefined,
  },
  { name: 'CPG multicast message', sample: samples.CPG_MCAST, decode: decodeMulticast(cpg.readCpgMcast) },
  { name: 'CPG message fragment', sample: samples.CPG_PARTIAL_MCAST, decode: decodeMulticast(cpg.readCpgPartialMcast) },
  {
    name: 'CPG list of departed nodes',
    sample: samples.CPG_DOWN_LIST,
    decode: (buf, off, len) => cpg.readCpgDownList(buf, off, len, LITTLE) !== undefined,
  },
  {
    name: 'CPG list of departed nodes in the old format',
    sample: samples.CPG_DOWN_LIST_OLD,
    decode: (buf, off, len) => cpg.readCpgDownListOld(buf, off, len, LITTLE) !== undefined,
  },
  {
    name: 'cmap cluster message',
    sample: samples.CMAP_MCAST,
    decode: (buf, off, len) => readCmapMcast(buf, off, len, LITTLE) !== undefined,
  },
]
