import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BYTES, encodeWith, listOf, recordOf, TEXT, U53, variantOf } from '../../../../src/connection/codecs/codecs.js'
import { type RestoreSteps, restoreAtOnce, SnapshotInput } from '../../../../src/connection/codecs/snapshot-input.js'
import { bytesOf, chunksOf, STEP_BYTES, viewOf, viewOfChunks } from '../../../../src/connection/codecs/snapshot-view.js'

const ITEM = variantOf({ item: [7, recordOf({ name: TEXT, numbers: listOf(U53), value: BYTES })] })
const ITEMS = [0, 1, 40, 3].map(length => ({
  kind: 'item' as const,
  name: 'é'.repeat(length),
  numbers: Array.from({ length }, (_, i) => i),
  value: new Uint8Array(length).fill(length),
}))
const TAIL = Uint8Array.of(1, 2, 3, 4, 5)
const SNAPSHOT = bytesOf(viewOf(encodeWith(listOf(ITEM), ITEMS), TAIL))

function* decode(input: SnapshotInput, installed: unknown[]): RestoreSteps {
  const items: unknown[] = []
  yield* input.list(ITEM.read, item => items.push(item))
  items.push(yield* input.copy(TAIL.length))
  return () => installed.push(...items)
}

describe('a snapshot that is decoded incrementally', () => {
  it('yields the same records for every chunk size', () => {
    for (let size = 1; size <= SNAPSHOT.length; size++) {
      const installed: unknown[] = []
      const input = new SnapshotInput(SNAPSHOT.length)
      const steps = decode(input, installed)
      let step = steps.next()
      for (let at = 0; !step.done; at += size, step = steps.next()) input.push(SNAPSHOT.subarray(at, at + size))
      input.checkEnd()
      step.value()
      assert.deepEqual(installed, [...ITEMS, TAIL])
    }
  })

  it('installs nothing if it is truncated or too long', () => {
    const longer = Uint8Array.of(...SNAPSHOT, 0)
    const installed: unknown[] = []
    for (let length = 0; length <= longer.length; length++) {
      if (length === SNAPSHOT.length) continue
      assert.throws(() => restoreAtOnce(longer.subarray(0, length), input => decode(input, installed)), RangeError)
    }
    assert.deepEqual(installed, [])
  })
})

describe('a snapshot that is read incrementally', () => {
  it('is split into chunks of bounded size, and releases its resources only once if it is closed twice', () => {
    let releases = 0
    const view = viewOf(
      new Uint8Array(STEP_BYTES + 1),
      viewOfChunks(5, chunksOf(TAIL), () => releases++),
    )
    assert.deepEqual(
      Array.from(chunksOf(view), chunk => chunk.length),
      [STEP_BYTES, 1, 5],
    )
    view.close()
    view.close()
    assert.equal(releases, 1)
    assert.throws(() => view.read(), /closed/)
  })

  it('fails if its actual length differs from the announced length', () => {
    for (const length of [4, 6]) assert.throws(() => bytesOf(viewOfChunks(length, chunksOf(TAIL))), /5 bytes instead/)
  })
})
