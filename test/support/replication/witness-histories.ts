// Histories in which a wrong protocol decision would lose what a witness knows, or wait for data that no node has.

import assert from 'node:assert/strict'
import { GroupMessage } from '../../../src/replication/consensus/messages.js'
import { ReplicaStage } from './replica-stage.js'

function withWitness(node: number): ReplicaStage {
  return new ReplicaStage(3, 3, true, false, node)
}

export const WITNESS_HISTORIES: Readonly<Record<string, () => void>> = {
  'only a witness node can tell a stale replica that it lacks the last command': () => {
    const stage = withWitness(3).submit(1, 'a').rings([1, 3], [2]).submit(1, 'b')
    assert.deepEqual(stage.shown, ['1 3: a b', '2: a, waits for voters 1 3'])
    stage.rings([1], [2, 3])
    assert.deepEqual(stage.shown, [
      '1: a b, waits for voters 2 3',
      '2: a, waits for witness 1',
      '3: a b, waits for witness 1',
    ])
    stage.rings([1, 2, 3])
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'a restarted witness node forms a ring with a stale replica': () => {
    const stage = withWitness(3).submit(1, 'a').rings([1, 3], [2]).submit(1, 'b').rings([1], [3]).restart(3)
    stage.rings([2, 3])
    assert.deepEqual(stage.shown, [
      '1: a b, waits for voters 2 3',
      '2: a, waits for memory 1 3',
      '3: nothing, waits for memory 1 3',
    ])
  },

  'the witness, which stores no data, has the lowest node id': () => {
    const stage = withWitness(1).submit(2, 'a').restart(3).submit(3, 'b').rings([1, 3], [2]).submit(3, 'c')
    assert.deepEqual(stage.shown, ['1 3: a b c', '2: a b, waits for voters 1 3'])
    assert.equal(stage.rings([1, 2, 3]).shown.length, 1)
  },

  'a witness node has seen uncommitted commands': () => {
    const stage = withWitness(3).submit(1, 'a').reach(3).submit(1, 'b').rings([1], [2], [3]).rings([2, 3])
    // If 'b' had been acknowledged, node 2 would have it too.
    assert.deepEqual(stage.submit(2, 'c').shown, ['1: a, waits for voters 2 3', '2 3: a c'])
  },

  'only the witness node learns of a new term': () => {
    const stage = withWitness(3).submit(1, 'a').rings([1], [2], [3])
    const first = stage.program(1)
    const { take } = first
    let opening: Uint8Array | undefined
    first.take = () => {
      const bytes = opening === undefined ? take.call(first) : undefined
      if (bytes?.[3] !== GroupMessage.OPEN) return bytes
      opening = bytes
      return undefined
    }
    stage.reform([1, 2, 3]).until(() => opening !== undefined)
    // Node 3's message reaches no other node, so node 1 has an undetected gap before its own opening.
    stage.reach(3).program(3).core.reportStatus()
    stage.settle()
    first.take = () => {
      first.take = take
      return opening
    }
    stage.settle().rings([1], [2], [3]).rings([1, 2, 3])
    assert.deepEqual(stage.submit(1, 'b').shown, ['1 2 3: a b'])
  },

  'all data replicas restart empty while the witness node keeps running': () => {
    const stage = withWitness(3).submit(1, 'a').kill(1).kill(2).settle().start(1).start(2)
    assert.deepEqual(stage.shown, ['1 2: nothing, waits for memory 1 2', '3: a, waits for memory 1 2'])
    assert.deepEqual(stage.forceRecovery(1).submit(1, 'b').shown, ['1 2 3: b'])
  },
}
