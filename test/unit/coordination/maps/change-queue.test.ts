// The blocks in which the history of the maps keeps its changes.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldReader } from '../../../../src/connection/codecs/fields.js'
import { bytesOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { ChangeQueue, readChange, type StoredChange } from '../../../../src/coordination/maps/change-queue.js'

const BLOCK_BYTES = 32 * 1024

function changeOf(revision: number, keyBytes: number, ...sizes: readonly (number | undefined)[]): StoredChange {
  const [before, after] = sizes.map((size, i) =>
    size === undefined ? undefined : { version: i, value: new Uint8Array(size).map((_, at) => (at + revision) % 251) },
  )
  return { revision, map: 'm', key: 'k'.repeat(keyBytes), before, after }
}

function assertHas(queue: ChangeQueue, changes: readonly StoredChange[]): void {
  assert.deepEqual(
    changes.map((_, i) => queue.at(i)),
    changes,
  )
  assert.deepEqual(
    changes.map((_, i) => queue.keyAt(i)),
    changes.map(({ key }) => key),
  )
}

describe('the queue of changes', () => {
  it('keeps a change whichever of its fields crosses the end of a block', () => {
    for (let size = BLOCK_BYTES - 100; size <= BLOCK_BYTES; size++) {
      const queue = new ChangeQueue()
      const changes = [changeOf(1, 1, size, 0), changeOf(2, 3, undefined, 2), changeOf(3, 1, 2, undefined)]
      for (const change of changes) queue.push(change, 1)
      for (; changes.length > 0; changes.shift(), queue.shift()) assertHas(queue, changes)
    }
  })

  it('keeps keys and values that span blocks, in a snapshot too, while later changes replace them', () => {
    const queue = new ChangeQueue()
    const changes = [
      changeOf(1, 1, undefined, 3 * BLOCK_BYTES),
      changeOf(2, 2 * BLOCK_BYTES, 5, BLOCK_BYTES),
      changeOf(3, 1, 5 * BLOCK_BYTES + 1, 2 * BLOCK_BYTES - 1),
    ]
    for (const change of changes) queue.push(change, 1)
    queue.shift()
    assertHas(queue, changes.slice(1))
    const view = queue.openSnapshot()
    while (queue.length > 0) queue.shift()
    queue.push(changes[0]!, 1)
    assertHas(queue, changes.slice(0, 1))
    const fields = new FieldReader(bytesOf(view))
    assert.deepEqual([readChange(fields), readChange(fields), fields.isWhole], [...changes.slice(1), true])
  })
})
