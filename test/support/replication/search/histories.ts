// Schedules in which a replica joins a view. Each names the moves of the search and the messages to wait for, so it
// fails if the replicas no longer reach its ordering.

import type { ReplicaCode } from './code.js'
import { MODES, onFiveNodes } from './modes.js'
import { Script } from './script.js'

const { durable, memory, siblings } = MODES

export const JOINING_HISTORIES = {
  'a replica gets the writes of the running term even if it receives an outdated status report': (code: ReplicaCode) =>
    new Script([code], durable, 'restarted')
      .run('start 1', 'write 1')
      .move('start 3')
      // The second report says that its promise is on disk.
      .until(/^3: STATUS/, 2)
      .move('stall 3')
      .until(/^1: COMMAND/)
      .move('start 2')
      .until(/^1: VIEW.*extended/)
      .run('stall 1')
      .run('timeout 3', 'timeout 2')
      .finish(),

  'a replica that rejoins after a queue overflow ignores earlier start-of-term messages': (code: ReplicaCode) =>
    new Script([code], durable, 'restarted')
      .move('start all')
      .until(/^1: VIEW.*new: 1 2 3/)
      .run('stall 1')
      // Node 2 decides to open the term, but does not send that yet. Node 1 then opens it.
      .run('pause send 2', 'timeout 2', 'stall 2', 'stall 3')
      .move('wake 1')
      .until(/^1: OPEN/)
      .run('write 1')
      .move('overflow 3', 'wake 3')
      .until(/^1: VIEW.*extended/)
      .run('stall 1')
      .move('wake 2', 'resume send 2')
      .until(/^2: OPEN/)
      .run()
      .finish(),

  'a replica that rejoins after a queue overflow ignores membership views from before the overflow': (
    code: ReplicaCode,
  ) =>
    new Script([code], memory, 'running')
      .move('ring 12|3 safe')
      .until(/^1: VIEW/)
      .run('pause order 1', 'overflow 2', 'pause send 2')
      .run('resume order 1')
      .run('resume send 2')
      .finish(),

  'a replica that rejoins after a queue overflow is not added to an outdated membership view': (code: ReplicaCode) =>
    new Script([code], durable, 'running')
      // Node 1 extends the view for node 3, but does not send that yet. Node 2 steps in, and node 3 starts a new view.
      .run('pause send 1', 'overflow 3')
      .run('stall 1', 'wait')
      .until(/^3: VIEW.*new/)
      .run('stall 2', 'overflow 3')
      .move('wake 1', 'resume send 1')
      .until(/^1: VIEW.*extended/)
      .finish(),

  'a replica keeps a committed write even if the new leader does not know of the commit': (code: ReplicaCode) =>
    new Script([code], MODES['two-node-locks'], 'running')
      .run('stall 1', 'write 2')
      .run('ring 1|2 lost', 'wake 1', 'pause disk 1')
      .run('merge')
      .finish(),

  'a replica whose first start was interrupted does not replace the state that others have created since': (
    code: ReplicaCode,
  ) =>
    new Script([code], MODES.maps, 'new')
      .move('start all')
      .until(/^1: OPEN/)
      .run('pause send 1')
      .run('kill 1', 'ring 123 safe')
      .run('wait', 'write 2')
      .run('kill 2')
      .run('start all', 'ring 123 safe')
      .run('write 1')
      .assertServing(0),

  'a new replica treats a peer as up to date even if the sender of its snapshot did not know that peer': (
    code: ReplicaCode,
  ) =>
    new Script([code], durable, 'restarted')
      .run('pause promise 1', 'pause promise 2', 'start 1', 'start 2')
      .run('resume promise 2')
      // Node 3 joins between the report of node 2 and the OPEN that names both.
      .run('stall 2', 'start 3')
      .move('resume promise 1')
      .until(/^1: OPEN.*holders 1 2 3/)
      .run()
      .run('kill 1', 'start 1')
      .move('wait')
      .until(/^3: (MARKER|CATCH_UP)/)
      .finish(),

  'a forced recovery succeeds if the replica with the best log has joined last': (code: ReplicaCode) =>
    new Script([code], onFiveNodes(durable), 'restarted')
      .run('start 2')
      .run('start 1')
      .forceRecovery(0)
      .assertServing(0),

  'the initial state is created after waiting only one timeout for an absent voter': (code: ReplicaCode) =>
    new Script([code], memory, 'new').run('start 2').run('start 1').run('timeout 1').assertServing(0),

  'a process that joins and then freezes does not block the creation of the initial state': (code: ReplicaCode) =>
    new Script([code], memory, 'new')
      .run('start 2')
      .run('start 1')
      .run('start 3', 'stall 3')
      .run('timeout 1')
      .assertServing(0),

  'a replica keeps its state while a second replica on its node has not yet joined a term': (code: ReplicaCode) =>
    new Script([code], siblings, 'running')
      .run('kill 1', 'kill 2b')
      .move('stall 2', 'stall 3', 'start 2b')
      .run()
      .move('wait')
      .until(/^2: VIEW.*new: 2\)/)
      .finish(),

  'an excluded replica keeps its state when a start-of-term message of an earlier view arrives': (code: ReplicaCode) =>
    new Script([code], siblings, 'running')
      .run('kill 1', 'kill 2b')
      .move('ring 123 safe')
      .until(/^2: STATUS/)
      .run('stall 2', 'stall 3')
      .run('wake 3')
      .run('stall 3', 'start 2b')
      .move('wait')
      .until(/^2: VIEW.*new: 2\)/)
      .move('wake 2')
      .until(/^2: OPEN/)
      .finish(),
} as const
