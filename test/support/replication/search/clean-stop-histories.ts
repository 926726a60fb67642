// Schedules in which replicas of the locks close, and start again. Each says whether the recovery counts as complete,
// so that grants need not wait. The checker also rejects a complete recovery that lacks a command.

import assert from 'node:assert/strict'
import { LOWEST_RUNNING_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import type { ReplicaCode } from './code.js'
import { type DiskChange, inputOf, type Launch } from './inputs.js'
import { MODES, type Mode } from './modes.js'
import { CleanStopChecker } from './scenarios/clean-stops.js'
import { Script } from './script.js'

const LOCKS = MODES['closing-locks']
const NON_VOTER: Mode = { ...LOCKS, nodes: [1, 2, 3, 4], nonVoter: 4 }
const HELD: Launch = { hold: LOWEST_RUNNING_LEVEL }

class Stops extends Script {
  constructor(code: ReplicaCode, mode = LOCKS, launch: Launch = {}) {
    super([code], mode, 'new')
    this.cluster.checker = new CleanStopChecker()
    this.cluster.past = { ...this.cluster.past, isFounded: true }
    this.launch(launch).run('start all').wait(5).run('write 1')
  }

  /** The settings of the processes that start from now on. */
  launch(launch: Launch): this {
    for (const slot of this.cluster.setup.slots) this.cluster.launches[slot] = launch
    return this
  }

  changeDisk(node: number, change: DiskChange): this {
    this.cluster.input(node - 1, inputOf({ kind: 'disk change', change }))
    return this
  }

  /** Asserts that all replicas serve after a recovery, and whether one of them has found that complete. */
  expect(verdict: 'no wait' | 'pause'): void {
    const { cluster } = this.wait(10)
    for (const slot of cluster.running) this.assertServing(slot)
    const summaries = cluster.running.map(slot => cluster.summary(slot)!)
    const recovery = summaries[0]!.applied.split(' ').findLast(word => word.startsWith('!'))
    assert.ok(recovery !== undefined, 'the log has not recovered')
    const found = summaries.some(({ completeRecovery }) => completeRecovery === recovery) ? 'no wait' : 'pause'
    assert.equal(found, verdict, `clean stop: the result is '${found}'`)
  }
}

const PAUSED_DISKS = ['pause disk 1', 'pause disk 2', 'pause disk 3']

export const CLEAN_STOP_HISTORIES = {
  'grants do not wait after all voters have closed together, again and again': (code: ReplicaCode) => {
    const script = new Stops(code)
    for (let i = 0; i < 3; i++) script.run('write 2', 'close all').run('start all').expect('no wait')
  },

  'grants do not wait after the voters have closed and started one after another': (code: ReplicaCode) =>
    new Stops(code)
      .run('close 1')
      .run('write 2')
      .run('close 2')
      .run('ring 12|3 safe')
      .run('close 3')
      .run('merge', 'start 1')
      .run('start 2')
      .wait(5)
      .run('start 3')
      .expect('no wait'),

  'grants wait if one voter has crashed just before the others closed': (code: ReplicaCode) =>
    new Stops(code).run('kill 3').run('close all').run('start all').expect('pause'),

  'grants wait if the voters have crashed, and closed again before they followed a term': (code: ReplicaCode) =>
    new Stops(code)
      .run(...PAUSED_DISKS, 'write 1')
      .run('kill 1', 'kill 2', 'kill 3')
      .run('start 1')
      .run('close 1')
      .run('start 2')
      .run('close 2')
      .run('start 3')
      .run('close 3')
      .run('start all')
      .expect('pause'),

  'grants wait if the voters have crashed before anything of their last run was on disk': (code: ReplicaCode) =>
    new Stops(code)
      .run('close all')
      .run('start all', ...PAUSED_DISKS)
      .run('write 1')
      .run('kill 1', 'kill 2', 'kill 3')
      .run('start all')
      .expect('pause'),

  'grants wait if a replica without a directory has voted for a voter that had closed': (code: ReplicaCode) =>
    new Stops(code)
      .run('close 2')
      .run('close 3')
      .launch({ directory: 'none' })
      .run('start 2')
      .run('write 1')
      .run('kill 1', 'kill 2')
      .launch({})
      .run('start 2', 'start 3')
      .expect('pause'),

  'grants wait if the previous release has run between two stops': (code: ReplicaCode) =>
    new Stops(code, LOCKS, HELD)
      .run('close all')
      .launch({ level: LOWEST_RUNNING_LEVEL })
      .run('start all', ...PAUSED_DISKS)
      .run('write 1')
      .run('kill 1', 'kill 2', 'kill 3')
      .launch(HELD)
      .run('start all')
      .expect('pause'),

  'grants wait if a voter has got back a copy of its disk from an earlier stop': (code: ReplicaCode) =>
    new Stops(code)
      .run('close all')
      .changeDisk(3, 'copy')
      .run('start all')
      .run('write 3', 'close all')
      .changeDisk(3, 'put back')
      .run('start all')
      .expect('pause'),

  'grants wait if such a copy and a voter that has stayed down are a majority': (code: ReplicaCode) =>
    new Stops(code)
      .run('close all')
      .changeDisk(2, 'copy')
      .run('start 1', 'start 2')
      .wait(5)
      .run('write 1')
      .run('kill 1', 'kill 2')
      .changeDisk(2, 'put back')
      .run('start 2', 'start 3')
      .expect('pause'),

  'grants wait if a voter starts with a directory that the log has replaced': (code: ReplicaCode) =>
    new Stops(code)
      .run('close 3')
      .changeDisk(3, 'swap')
      .run('start 3')
      .wait(5)
      .run('close all')
      .changeDisk(3, 'swap')
      .run('start all')
      .expect('pause'),

  'grants wait if only a voter that starts late has the last command': (code: ReplicaCode) =>
    new Stops(code)
      .run('close 1')
      // Node 3 counts node 2 until that has left the group.
      .run('stall 2', 'close 2')
      .run('write 3')
      .run('wake 2')
      .run('close 3')
      .run('start 1', 'start 2')
      .wait(5)
      .run('start 3')
      .expect('pause'),

  'grants wait if a non-voter has stayed when the voters closed': (code: ReplicaCode) =>
    new Stops(code, NON_VOTER)
      .run('kill 4')
      .run('close 1')
      .run('start 4')
      .run('stall 2', 'stall 3', 'close 2', 'close 3')
      .run('write 4')
      .run('wake 2', 'wake 3')
      .run('kill 4')
      .run('start all')
      .expect('pause'),

  'grants do not wait if the non-voter has closed first': (code: ReplicaCode) =>
    new Stops(code, NON_VOTER).run('close 4').run('close all').run('start 1', 'start 2', 'start 3').expect('no wait'),

  'grants wait if the voters have closed during a change of the voters': (code: ReplicaCode) =>
    new Stops(code, { ...LOCKS, changesVoters: true })
      .run(...PAUSED_DISKS, '1 toggles voter 3')
      .run('close all')
      .run('start all')
      .expect('pause'),

  'grants do not wait for a node that has stopped being a voter': (code: ReplicaCode) =>
    new Stops(code, { ...LOCKS, changesVoters: true })
      .launch({ nodes: [1, 2] })
      .run('close 1')
      .run('start 1')
      .run('close 2')
      .run('start 2')
      .run('kill 3')
      .wait(5)
      .run('close all')
      .run('start 1', 'start 2')
      .expect('no wait'),

  'grants wait after a forced recovery': (code: ReplicaCode) =>
    new Stops(code).run('close all').run('start 1').wait(2).forceRecovery(0).run('start all').expect('pause'),

  'grants wait after a restore': (code: ReplicaCode) =>
    new Stops(code)
      .run('close all')
      .changeDisk(1, 'restore')
      .changeDisk(2, 'replace')
      .changeDisk(3, 'replace')
      .run('start all')
      .expect('pause'),

  'grants wait if a voter has taken part since its clean stop, and still runs': (code: ReplicaCode) =>
    new Stops(code)
      .run('close 3')
      .run('start 3')
      .run('ring 12|3 safe')
      .run('close 1', 'close 2')
      .run('start 1', 'start 2')
      .wait(5)
      .run('merge')
      .expect('pause'),

  'grants wait if a voter has reported its clean stop only in an earlier election': (code: ReplicaCode) =>
    new Stops(code)
      .run('close all')
      .run('start 1', 'start 3', 'pause promise 3')
      .run('kill 3', 'ring 123 safe')
      .run('start 2')
      .expect('pause'),

  'grants wait if a voter may take over alone': (code: ReplicaCode) =>
    new Stops(code, { ...MODES['two-node-locks'], closesAll: true }).run('close all').run('start all').expect('pause'),
} as const
