// Histories in which a mistake in message-based confirmation would lose an acknowledged command, for replicas with
// agreed delivery.

import assert from 'node:assert/strict'
import { ViewMessage } from '../../../src/replication/consensus/confirmed/messages.js'
import { GroupMessage } from '../../../src/replication/consensus/messages.js'
import { ReplicaStage } from './replica-stage.js'
import { ViewModel } from './view-model.js'

/** Enough random models to exercise each rule of views. */
const MODELS = 500
/** A delay, counted in requests for the next message, after which a silent replica is excluded. */
const DELAY = 200
/** Enough rounds for a slow replica to be excluded and to return, with a longer timeout each time. */
const ROUNDS = 20

export const VIEW_HISTORIES: Readonly<Record<string, (firstSeed?: number, models?: number) => void>> = {
  'members join, leave and freeze in random order': (firstSeed = 1, models = MODELS) => {
    for (let seed = firstSeed; seed < firstSeed + models; seed++) {
      try {
        new ViewModel(seed).run()
      } catch (error) {
        if (error instanceof Error) error.message = `seed ${seed}: ${error.message}`
        throw error
      }
    }
  },

  'a replica misses a view change': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').kill(3).settle()
    const program = stage.program(2)
    const { handleNext } = program
    let hasMissed = false
    program.handleNext = () => {
      const [next] = program.inbox
      if (!hasMissed && next?.kind === 'message' && next.bytes[3] === ViewMessage.VIEW) {
        hasMissed = true
        program.inbox.shift()
      }
      handleNext.call(program)
    }
    stage.listen(3, 1).stop(3, false).submit(3, 'b').settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  },

  'the messages of one replica are delayed': () => {
    const stage = new ReplicaStage(3).submit(1, 'a')
    const program = stage.program(3)
    const { take } = program
    const onTheirWay: (Uint8Array | undefined)[] = Array.from({ length: DELAY })
    program.take = () => {
      onTheirWay.push(take.call(program))
      return onTheirWay.shift()
    }
    stage.submit(3, 'b')
    for (let round = 0; round < ROUNDS; round++) stage.settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
    // Its heartbeats keep it in the view during a transfer. Only a longer timeout does so after an idle time.
    const isExcludedAgain = (command: string) => {
      const before = stage.program(1).core.round
      stage.submit(1, command)
      for (let round = 0; round < ROUNDS; round++) stage.settle()
      return stage.program(1).core.round !== before
    }
    assert.ok(![...'cdef'].every(isExcludedAgain))
  },

  'all replicas have a command, but only one receives the confirmations': () => {
    const stage = new ReplicaStage(3).submit(1, 'a')
    stage.program(1).submit('b')
    stage.until(() => stage.isSending(2, ViewMessage.CONFIRM) && stage.isSending(3, ViewMessage.CONFIRM))
    stage.reach(1).settle()
    assert.deepEqual(stage.shown, ['1: a b', '2 3: a'])
    stage.rings([1], [2, 3])
    assert.deepEqual(stage.shown, ['1: a b, waits for voters 2 3', '2 3: a b'])
  },

  'the only node that has a command is partitioned': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').reach(1)
    stage.program(1).submit('b')
    stage.until(() => stage.isSending(1, GroupMessage.COMMAND)).until(() => !stage.isSending(1, GroupMessage.COMMAND))
    stage.rings([1], [2, 3])
    assert.deepEqual(stage.shown, ['1: a, waits for voters 2 3', '2 3: a'])
  },

  'a replica misses a command': () => {
    const stage = new ReplicaStage(5).submit(1, 'a').rings([1, 2, 3], [4, 5])
    // 1 and 2 go on without 3, and are too few.
    stage.reach(1, 2).submit(1, 'b').settle()
    assert.deepEqual(stage.shown, ['1 2: a, waits for voters 3 4 5', '3: a', '4 5: a, waits for voters 1 2 3'])
    stage.rings([1, 2], [3, 4, 5]).submit(3, 'c')
    assert.deepEqual(stage.shown, ['1 2: a, waits for voters 3 4 5', '3 4 5: a c'])
  },

  'a frozen replica keeps its stale log while the others restart empty': () => {
    const stage = new ReplicaStage(3).submit(1, 'a').stop(3).submit(1, 'b').settle().submit(1, 'c')
    assert.deepEqual(stage.shown, ['1 2: a b c', '3: a'])
    stage.kill(1).kill(2).settle().start(1).start(2).settle()
    assert.deepEqual(stage.shown, ['1 2: nothing, waits for nodes 3', '3: a'])
    // Node 3 cannot know what the others did without it.
    stage.stop(3, false).settle()
    assert.deepEqual(stage.shown, ['1 2: nothing, waits for memory 1 2', '3: a b, waits for memory 1 2'])
  },

  'a replica misses a command that a second replica on its node commits': () => {
    const stage = new ReplicaStage(3).start(2, { pid: 2 }).submit(1, 'a').stop(2).rings([1, 2], [3]).settle()
    assert.deepEqual(stage.submit(1, 'b').shown, ['1 2/2: a b', '2: a', '3: a, waits for voters 1 2'])
    stage.kill(2, 2).restart(1).stop(2, false).rings([1, 2, 3]).settle()
    // Together with node 3, node 1 would form a majority that lacks 'b'.
    assert.deepEqual(stage.shown, ['1: nothing, waits for memory 1 2', '2 3: a, waits for memory 1 2'])
  },
}
