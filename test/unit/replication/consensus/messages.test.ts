import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EntryKind } from '../../../../src/replication/consensus/log.js'
import {
  type AnyGroupMessage,
  decodeGroupMessage,
  encodeGroupMessage,
  GroupMessage,
} from '../../../../src/replication/consensus/messages.js'
import { fc } from '../../../support/properties.js'

const header = { incarnation: 0xfedcba98, term: { era: 1, nodeId: 3, seq: 2 ** 40, round: 2 } }
const point = { term: header.term, length: 2 ** 33, fingerprint: [1, 0xffffffff] } as const
const data = Uint8Array.of(1, 2, 3)

const SAMPLES: readonly AnyGroupMessage[] = [
  {
    type: GroupMessage.STATUS,
    ...header,
    remembers: true,
    sawBeginning: false,
    sure: true,
    asks: false,
    forcesRecovery: true,
    inTerm: true,
    answered: 5,
    stateId: [3, 4],
    point,
    seen: header.term,
    voters: [1, 2, 3],
    votersMayChange: true,
    isDurable: true,
    directoryIds: [{ nodeId: 1, pid: 2, incarnation: 3 }],
    directoryId: { nodeId: 2, pid: 2, incarnation: 3 },
    promised: { ...header.term, round: 0xffffffff },
    supportedLevel: 4,
    heldBack: 1,
    isUnused: true,
    hasRestarted: false,
    isTakeover: true,
    isGuarded: false,
    isBecomingDurable: false,
    isRecovering: false,
    isDamaged: true,
    isInSync: false,
    hasUnreadState: true,
    wasDurable: false,
    isCommitted: false,
    hasTransfer: true,
    details: undefined,
  },
  {
    type: GroupMessage.RECOVERIES,
    ...header,
    stateId: [5, 6],
    histories: [
      [3, 4],
      [5, 6],
    ],
  },
  {
    type: GroupMessage.OPEN,
    ...header,
    isNew: false,
    stateId: [3, 4],
    point,
    voters: [4],
    directoryIds: [],
    holders: [{ nodeId: 1, pid: 2, incarnation: 3 }],
    members: [],
  },
  { type: GroupMessage.COMMAND, ...header, number: 7, data },
  { type: GroupMessage.ENTRY, ...header, kind: EntryKind.ANNOUNCE, number: 7, voters: [1, 2], members: [] },
  { type: GroupMessage.MARKER, ...header, counter: 9, isForWitnesses: true },
  { type: GroupMessage.RESUME, ...header, counter: 10, previous: 9 },
  { type: GroupMessage.RESUME_REQUEST, ...header, counter: 9, donor: { nodeId: 1, pid: 2, incarnation: 3 } },
  { type: GroupMessage.CHUNK, ...header, counter: 9, offset: 0, total: 3, data },
  { type: GroupMessage.READY, ...header },
  { type: GroupMessage.RELEASE, ...header, supportedLevel: 5, heldBack: 1, version: '0.2.0' },
  { type: GroupMessage.SYNC, ...header, number: 7 },
  {
    type: GroupMessage.STORED,
    ...header,
    directoryId: { nodeId: 2, pid: 2, incarnation: 3 },
    fingerprint: [1, 2],
    length: 2 ** 40,
  },
  {
    type: GroupMessage.DIRECT_STORED,
    ...header,
    directoryId: { nodeId: 2, pid: 2, incarnation: 3 },
    fingerprint: [4, 5],
    length: 6,
  },
  { type: GroupMessage.STORED_REQUEST, ...header, length: 2 ** 40 },
  { type: GroupMessage.DECODED, ...header, counter: 3, offset: 2 ** 29 },
  { type: GroupMessage.LEAVE, ...header, isSure: true, point },
  { type: GroupMessage.CATCH_UP, ...header, counter: 7, target: { nodeId: 1, pid: 2, incarnation: 3 }, base: point },
]

describe('the messages between consensus replicas', () => {
  for (const sample of SAMPLES) {
    const [name] = Object.entries(GroupMessage).find(([, type]) => type === sample.type)!
    it(`survive an encoding round trip, and are rejected if truncated (message type ${name})`, () => {
      const bytes = encodeGroupMessage(sample)
      assert.deepEqual(decodeGroupMessage(bytes), sample)
      // A truncated payload cannot be detected.
      const payload = 'data' in sample ? sample.data.length : 0
      for (let length = 0; length < bytes.length - payload; length++) {
        assert.equal(decodeGroupMessage(bytes.subarray(0, length)), undefined, `${length} bytes`)
      }
    })
  }

  it('are decoded without a crash from arbitrary bytes', () => {
    const samples = SAMPLES.map(encodeGroupMessage)
    fc.assert(
      fc.property(
        fc.nat(samples.length - 1),
        fc.nat(200),
        fc.uint8Array({ minLength: 1, maxLength: 8 }),
        (i, at, bytes) => {
          const broken = samples[i]!.slice()
          broken.set(bytes.subarray(0, Math.max(0, broken.length - at)), Math.min(at, broken.length))
          decodeGroupMessage(broken)
        },
      ),
    )
  })

  it('have the same header layout as those of optimistic replication, but a different version number', () => {
    const bytes = encodeGroupMessage(SAMPLES.find(({ type }) => type === GroupMessage.READY)!)
    assert.deepEqual([...bytes.subarray(0, 8)], [0x52, 0x4d, 2, 39, 0x98, 0xba, 0xdc, 0xfe])
  })
})
