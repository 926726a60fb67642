import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCommitEntry, createJoin, EMPTY_NOTES, type Join } from '../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { RUN_ID_MAX, RUN_ID_MIN, runIdOfEntry, setRunIdOfEntry } from '../../../../src/base/wire/run-id.js'
import { SORT_QUEUE_SIZE } from '../../../../src/engine/totem/ordering/sort-queue.js'

const ARUS = [0, 77, 2 ** 31, 2 ** 32 - 1]

/** Reads the join without its last `cut` bytes. */
function transfer(join: Partial<Join>, littleEndian: boolean, cut = 0): Join {
  const bytes = new Uint8Array(200)
  const sent = { ...createJoin(), nodeId: 3, systemFrom: 3, procList: [1, 2], failedList: [3], ...join }
  const length = createGeneration3({ littleEndian }).writeJoin(sent, bytes, 0) - cut
  const [wire, read] = [createGeneration3(), { ...createJoin(), runId: 1 }]
  wire.open(bytes, 0, length)
  assert.ok(wire.readJoin(bytes, 0, length, read))
  return read
}

describe('a run id', () => {
  it('is read from an entry of the commit token with any aru', () => {
    for (const aru of ARUS) {
      for (const runId of [RUN_ID_MIN, RUN_ID_MAX]) {
        const entry = { ...createCommitEntry(), aru }
        setRunIdOfEntry(entry, runId)
        assert.equal(runIdOfEntry(entry), runId)
      }
    }
  })

  it('is absent from the entry of a C daemon, whatever that has delivered', () => {
    for (const aru of ARUS) {
      for (const lead of [-SORT_QUEUE_SIZE, 0, SORT_QUEUE_SIZE])
        assert.equal(runIdOfEntry({ ...createCommitEntry(), aru, highDelivered: (aru + lead) >>> 0 }), undefined)
    }
  })

  it('is read from a leave message in either byte order, which still has no notes', () => {
    for (const little of [true, false]) {
      const { runId, notes } = transfer({ leave: true, runId: RUN_ID_MAX }, little)
      assert.deepEqual([runId, notes], [RUN_ID_MAX, undefined])
    }
  })

  it('is absent from a leave message that is truncated, or ends with other bytes', () => {
    assert.equal(transfer({ leave: true }, true).runId, undefined)
    assert.equal(transfer({ leave: true, runId: RUN_ID_MAX }, true, 1).runId, undefined)
    assert.equal(transfer({ leave: true, notes: { ...EMPTY_NOTES } }, true).runId, undefined)
  })

  it('follows the hash and the features in a join, which earlier releases read as before', () => {
    const deathNotice = { hash: new Uint8Array(16).fill(9), isNotified: false }
    for (const little of [true, false]) {
      const notes = { ...EMPTY_NOTES, features: 5, deathNotice: { ...deathNotice, runId: RUN_ID_MIN } }
      assert.deepEqual(transfer({ notes }, little).notes, notes)
      assert.deepEqual(transfer({ notes }, little, 4).notes, { ...notes, deathNotice })
      assert.deepEqual(transfer({ notes: { ...EMPTY_NOTES, deathNotice: notes.deathNotice } }, little).notes, {
        ...notes,
        features: 0,
      })
    }
  })
})
