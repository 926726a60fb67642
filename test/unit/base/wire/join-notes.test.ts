import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  createJoin,
  createMergeDetect,
  EMPTY_NOTES,
  type Join,
  type JoinNotes,
  Probe,
} from '../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'

const NOTES: JoinNotes = {
  evidence: new Map([
    [5, 'silent'],
    [4, 'refused'],
    [2, 'exited'],
  ]),
  unheard: [2, 4, 5],
  lastRing: [1, 2, 3],
  yieldsTo: [2, 3],
  withoutNotes: [3],
  relayed: [{ from: 3, to: 70_000 }],
}
const JOIN = {
  ...createJoin(),
  nodeId: 1,
  systemFrom: 1,
  procList: [1, 2, 3, 4, 5],
  failedList: [4, 5],
  runId: undefined,
}

function written(notes: JoinNotes | undefined, littleEndian = true): Uint8Array {
  const bytes = new Uint8Array(200)
  return bytes.subarray(0, createGeneration3({ littleEndian }).writeJoin({ ...JOIN, notes }, bytes, 0))
}

function read(bytes: Uint8Array) {
  const wire = createGeneration3()
  const join: Join = { ...createJoin(), notes: NOTES }
  wire.open(bytes, 0, bytes.length)
  assert.ok(wire.readJoin(bytes, 0, bytes.length, join))
  return join
}

describe('the extension fields of a join message', () => {
  it('survive encoding and decoding in either byte order', () => {
    for (const little of [true, false]) assert.deepEqual(read(written(NOTES, little)), { ...JOIN, notes: NOTES })
  })

  it('distinguish an empty list of unreachable nodes from an absent list', () => {
    const { unheard: _, ...early } = NOTES
    assert.deepEqual(read(written(early)).notes, early)
    assert.deepEqual(read(written({ ...NOTES, unheard: [] })).notes?.unheard, [])
  })

  it('take four bytes when empty, and remain distinct from absent fields', () => {
    assert.equal(written(EMPTY_NOTES).length, written(undefined).length + 4)
    assert.deepEqual(read(written(EMPTY_NOTES)).notes, EMPTY_NOTES)
  })

  it('put the hash that authenticates crash notices after the bytes that older releases read', () => {
    const notes = { ...NOTES, deathNotice: { hash: Uint8Array.from({ length: 16 }, (_, i) => i), isNotified: true } }
    assert.deepEqual(read(written(notes)).notes, notes)
    assert.deepEqual(written(notes).subarray(0, -17), written(NOTES))
    assert.deepEqual(read(written(notes).subarray(0, -1)).notes, NOTES)
  })

  it('come after the bytes that a C daemon reads', () => {
    const plain = written(undefined)
    assert.deepEqual(written(NOTES).subarray(0, plain.length), plain)
  })

  it('are dropped if truncated, while the join itself is still accepted', () => {
    const bytes = written(NOTES)
    for (let length = written(undefined).length; length < bytes.length; length++) {
      const notes = length === written(EMPTY_NOTES).length ? EMPTY_NOTES : undefined
      assert.deepEqual(read(bytes.subarray(0, length)), { ...JOIN, notes })
    }
  })
})

describe('a membership probe message', () => {
  it('differs from a merge detect message in one byte that a C daemon does not read', () => {
    const wire = createGeneration3()
    const message = { ...createMergeDetect(), nodeId: 1, systemFrom: 1, ring: { rep: 1, seq: 8 } }
    const [plain, probe] = [new Uint8Array(29), new Uint8Array(29)]
    wire.writeMergeDetect(message, plain, 0)
    wire.writeMergeDetect({ ...message, probe: Probe.question }, probe, 0)
    assert.deepEqual(probe, plain.with(4, Probe.question))
    for (const [bytes, kind] of [
      [probe, Probe.question],
      [plain, undefined],
    ] as const) {
      wire.open(bytes, 0, 29)
      assert.ok(wire.readMergeDetect(bytes, 0, 29, message))
      assert.equal(message.probe, kind)
    }
  })
})
