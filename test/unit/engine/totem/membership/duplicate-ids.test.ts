import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createJoin } from '../../../../../src/base/wire/generation.js'
import { DuplicateIds } from '../../../../../src/engine/totem/membership/duplicate-ids.js'

/** The last digit of a processor is its node id, so 2 and 12 are the same node at two addresses. */
function nodeIn(self: number, members: readonly number[], events: string[] = []) {
  const nodeIdOf = (processor: number) => processor % 10
  const event = ({ kind }: { kind: string }) => events.push(kind)
  const timers = { now: 0, parameters: { joinMs: 50 } }
  const environment = { self, nodeId: nodeIdOf(self), wire: { nodeIdOf }, event, timers }
  const ids = new DuplicateIds(environment as never, { members, messages: { sendMergeDetect() {} } } as never)
  ids.ringInstalled()
  return ids
}

it('a node that has changed its address is not admitted until the ring has removed its old address', () => {
  const lists = (...procList: number[]) =>
    nodeIn(12, [12]).listsOldAddress({ ...createJoin(), systemFrom: 1, procList })
  assert.deepEqual([nodeIn(1, [1, 2, 3]).refuses(12), lists(1, 2, 3)], [true, true])
  assert.deepEqual([nodeIn(1, [1, 3]).refuses(12), lists(1, 3, 12)], [false, false])
})

it('an established node reports a duplicate node id but keeps running, as it may have the only current state', () => {
  const events: string[] = []
  const ids = nodeIn(2, [1, 2], events)
  ids.mergeDetectCame({ systemFrom: 12, targetNodeId: 2 } as never, 'twin')
  assert.deepEqual([ids.refuses(12), events], [true, ['duplicateNodeId']])
})
