// Schedules in which the others wait for one replica, whose process is frozen while its node stays in the ring.

import assert from 'node:assert/strict'
import {
  ELECTION_TIMEOUT_TICKS,
  SNAPSHOT_TIMEOUT_TICKS,
  TIMEOUT_RESET_TICKS,
} from '../../../../src/replication/consensus/election-timeout.js'
import type { ReplicaCode } from './code.js'
import { MODES, onFiveNodes } from './modes.js'
import { Script } from './script.js'

const { durable, locks, memory, voters } = MODES
const serviceInMemory = { ...memory, service: {} }

export const LEADER_HISTORIES = {
  'the other replicas start a term if the winner of an election is frozen': (code: ReplicaCode) =>
    new Script([code], durable, 'running')
      .move('ring 123 safe')
      .until(/^1: STATUS/)
      .run('stall 1')
      .wait(ELECTION_TIMEOUT_TICKS - 1)
      .assertUnsent(/OPEN/)
      .wait(2)
      .until(/^2: OPEN/)
      .run('check majority')
      .finish(),

  'a restarted replica gets the state from a peer that is not frozen': (code: ReplicaCode) =>
    new Script([code], durable, 'running').run('kill 3').run('stall 1', 'start 3').run('check majority').finish(),

  'a state transfer restarts if its sender is frozen': (code: ReplicaCode) =>
    new Script([code], serviceInMemory, 'running')
      .run('kill 3')
      .move('start 3')
      .until(/^1: MARKER/)
      .run('stall 1')
      .wait(ELECTION_TIMEOUT_TICKS + 1)
      .assertServing(2),

  'a term ends when all replicas with its log have exited, even if a new member is frozen': (code: ReplicaCode) =>
    new Script([code], durable, 'running')
      .run('kill 2')
      .run('kill 3', 'write 1')
      .move('start all', 'ring 123 safe')
      .until(/^1: OPEN/)
      .run('stall 1', 'pause order 2', 'pause order 3')
      .run('kill 3')
      .run('start 3', 'resume order 3')
      .move('wake 1')
      .until(/^1: VIEW.*extended/)
      .run('stall 3', 'kill 1', 'resume order 2')
      .run('start 1')
      .run('check majority'),

  'the exit of another replica is still recorded, so that its locks are released': (code: ReplicaCode) =>
    new Script([code], { ...locks, nodes: [1, 2, 3, 3] }, 'running')
      .run('stall 1', 'kill 3b')
      .wait(ELECTION_TIMEOUT_TICKS + 1)
      .until(/^2: OPEN/)
      .finish(),

  'the lock service stays available while the other nodes restart one by one': (code: ReplicaCode) => {
    const script = new Script([code], locks, 'running').run('stall 1')
    for (const node of [3, 2]) {
      script
        .run(`cut power ${node}`)
        .wait(4)
        .run('merge', `start ${node}`)
        .wait(4)
        .assertServing(node - 1)
      assert.equal(script.appliedOn(node - 1), 'a ')
    }
  },

  'the lock service waits for its only in-memory copy if the other nodes restart together': (code: ReplicaCode) => {
    const script = new Script([code], locks, 'running')
      .run('pause disk 2', 'pause disk 3', 'write 1')
      .run('stall 1', 'kill 2', 'kill 3', 'start all')
      .wait(4 * ELECTION_TIMEOUT_TICKS)
      .assertUnsent(/OPEN/)
      .run('wake 1')
    assert.match(script.wait(1).appliedOn(1), /^a b /)
  },

  'restarted voters wait for a non-voter that has the only copy in memory': (code: ReplicaCode) => {
    for (const mode of [{ service: {} }, locks]) {
      const script = new Script([code], { ...mode, nodes: [1, 2, 3], nonVoter: 3 }, 'running')
        .run('stall 3', 'kill 1', 'kill 2', 'start all')
        .wait(4 * ELECTION_TIMEOUT_TICKS)
        .assertUnsent(/OPEN/)
      assert.match(script.run('wake 3').wait(1).appliedOn(0), /^a /)
    }
  },

  'a change of voters still completes': (code: ReplicaCode) =>
    new Script([code], voters, 'running')
      .run('stall 1', '2 toggles voter 1')
      .wait(ELECTION_TIMEOUT_TICKS + 1)
      .until(/^2: OPEN.*holders 2 3/)
      .finish(),

  'a frozen leader causes no election if writes commit without it': (code: ReplicaCode) =>
    new Script([code], durable, 'running')
      .run('stall 1', 'write 2')
      .wait(4 * ELECTION_TIMEOUT_TICKS)
      .assertUnsent(/STATUS/),

  'an idle leader keeps its term while a new member is frozen': (code: ReplicaCode) =>
    new Script([code], onFiveNodes(durable), 'running')
      .run('kill 3')
      .move('start 3')
      .until(/^3: STATUS/)
      .run('stall 3')
      .wait(4 * ELECTION_TIMEOUT_TICKS)
      .assertUnsent(/STATUS/),

  'a leader that waits for the disks keeps its term': (code: ReplicaCode) =>
    new Script([code], voters, 'running')
      .run('pause disk 1', 'pause disk 2', 'pause disk 3', '2 toggles voter 1')
      .wait(4 * ELECTION_TIMEOUT_TICKS)
      .assertUnsent(/STATUS/),

  'the election timeout doubles if taking a snapshot keeps freezing its sender, and is reset later': (
    code: ReplicaCode,
  ) => {
    const script = new Script([code], serviceInMemory, 'running').run('kill 3').move('start 3')
    const pause = () => script.until(/^1: MARKER/).run('stall 1')
    pause().wait(ELECTION_TIMEOUT_TICKS).move('wake 1')
    pause()
      .wait(2 * ELECTION_TIMEOUT_TICKS - 1)
      .run('wake 1')
      .assertUnsent(/OPEN/)
      .assertServing(2)
    script.wait(TIMEOUT_RESET_TICKS).run('kill 3').move('start 3')
    pause()
      .wait(ELECTION_TIMEOUT_TICKS + 1)
      .assertServing(2)
  },

  'a service that commits in memory keeps committing if only a minority requests an election': (code: ReplicaCode) =>
    new Script([code], locks, 'running')
      .run('stall 1', 'kill 3')
      .wait(4 * ELECTION_TIMEOUT_TICKS)
      .assertServing(1),

  'a forced recovery survives a pause of the only replica that has the state': (code: ReplicaCode) =>
    new Script([code], memory, 'running')
      .run('ring 23|1 safe')
      .run('kill 2', 'kill 3')
      .run('merge', 'start all')
      .requestRecovery(0)
      .until(/^1: MARKER/)
      .run('stall 1')
      .wait(2 * SNAPSHOT_TIMEOUT_TICKS)
      .run('wake 1')
      .assertServing(1),

  'a write that is submitted before a replica requests an election is not lost': (code: ReplicaCode) => {
    const script = new Script([code], memory, 'running')
      .run('kill 3')
      .move('start 3')
      .until(/^1: MARKER/)
      .run('stall 1')
      .wait(SNAPSHOT_TIMEOUT_TICKS - 1)
      .run('pause order 2', 'tick 2')
      .until(/^2: STATUS/)
      .run('kill 3', 'wake 1', 'write 1')
    assert.equal(script.appliedOn(0), 'a b ')
    script.run('kill 1').run('resume order 2', 'start all')
    assert.equal(script.appliedOn(2), 'a b ')
  },
} as const
