// Histories in which logs of one state differ. Two runs of a cluster have the same terms, so a disk from one run has
// diverged from the other as it would after a second opening. Every state starts with the command `a`.

import assert from 'node:assert/strict'
import { Prng } from '../../../../src/sim/prng.js'
import type { ReplicaCode } from './code.js'
import { DivergedCluster } from './diverged-cluster.js'
import { MODES, type Mode, onFiveNodes } from './modes.js'

const { durable, maps, locks, memory, quorum, witness } = MODES

/** A stopped cluster in which `node` has written these commands. */
function runOf(code: ReplicaCode, mode: Mode, node: number, commands: string, how?: 'kill'): DivergedCluster {
  return new DivergedCluster([code], mode).write(node, commands).stop(mode.nodes, how)
}

/** A stopped cluster with the state `abcd`, but with `a` and the given commands on the node `odd`. */
export function withOddDisk(
  code: ReplicaCode,
  mode: Mode,
  odd: number,
  commands: string,
  how?: 'kill',
): DivergedCluster {
  return runOf(code, mode, 1, 'bcd', how).takeDisk(odd, runOf(code, mode, 2, commands, how))
}

/** Writes the commands between random restarts and new rings, and stops the nodes in a random way. */
function randomRun(code: ReplicaCode, mode: Mode, commands: string, prng: Prng): DivergedCluster {
  const cluster = new DivergedCluster([code], mode)
  const how = () => prng.pick(['close', 'kill'] as const)
  for (const command of commands) {
    const node = prng.pick(mode.nodes)
    if (prng.chance(0.2)) cluster.newRing()
    if (prng.chance(0.2)) cluster.stop([node], how()).start([node])
    // Checksums at the base level omit the payload, so each run has its own writer.
    cluster.write(command < 'a' ? 1 : 2, command)
  }
  for (const node of prng.chance(0.5) ? prng.shuffled(mode.nodes) : []) {
    cluster.stop([node], how())
    if (prng.chance(0.5)) cluster.newRing()
  }
  return cluster.stop(mode.nodes, how())
}

/** Starts a majority with the disks of one random run, and the rest with those of another, in a random order. */
export function playMixedDisks(code: ReplicaCode, mode: Mode, seed: number): void {
  const prng = new Prng(seed, 'mixed disks')
  const cluster = randomRun(code, mode, 'bcd', prng)
  const other = randomRun(code, mode, prng.pick(['XY', 'XYZ', 'VWXYZ']), prng)
  const odd = prng.shuffled(mode.nodes).slice(0, mode.nodes.length >> 1)
  for (const node of odd) cluster.takeDisk(node, other)
  const stored = odd.map(node => cluster.storedStateOf(node))
  if (prng.chance(0.5)) cluster.newRing()
  for (const node of prng.shuffled(mode.nodes)) {
    cluster.move(`start ${node}`)
    const pause = prng.pick(['none', 'none', 'run', 'settle'] as const)
    if (pause !== 'none') cluster[pause]()
  }
  cluster.settle().assertOutcomes(...mode.nodes.map(node => (odd.includes(node) ? 'halted' : 'serves abcd')))
  assert.deepEqual(
    odd.map(node => cluster.storedStateOf(node)),
    stored,
  )
}

export const DIVERGENCE_HISTORIES = {
  'two equal logs outvote a third that is longer': (code: ReplicaCode) => {
    const cluster = withOddDisk(code, maps, 1, 'VWXYZ').start([1, 2])
    cluster.assertOutcomes('waits for diverged', 'waits for diverged', 'stopped')
    cluster.start([3]).write(2, 'e').assertOutcomes('halted', 'serves abcde', 'serves abcde')
    assert.equal(cluster.storedStateOf(1), 'aVWXYZ')
  },

  'two equal logs outvote a third whose differing entries are not known to be committed': (code: ReplicaCode) => {
    const odd = new DivergedCluster([code], maps).run('pause disk 2', 'pause disk 3').write(1, 'VWXYZ')
    const cluster = runOf(code, maps, 2, 'bcd').takeDisk(1, odd.stop([1, 2, 3], 'kill'))
    cluster.start([1, 2, 3]).assertOutcomes('serves abcd', 'serves abcd', 'serves abcd')
  },

  'two equal logs outvote a third, even if the third is in use in the current term': (code: ReplicaCode) => {
    const others = runOf(code, maps, 1, 'bcd')
    const cluster = new DivergedCluster([code], maps).write(2, 'VWXYZ').stop([1, 3])
    cluster.takeDisk(1, others).takeDisk(3, others).start([1, 3]).assertOutcomes('serves abcd', 'halted', 'serves abcd')
  },

  'two equal logs outvote a third that has committed in a later term': (code: ReplicaCode) => {
    const mixed = () => {
      const odd = new DivergedCluster([code], maps).newRing().write(2, 'XY').stop([1, 2, 3]).newRing()
      const others = runOf(code, maps, 1, 'bcd')
      return odd.takeDisk(1, others).takeDisk(2, others)
    }
    mixed().move('start all').settle().assertOutcomes('serves abcd', 'serves abcd', 'halted')
    const cluster = mixed().start([3, 1]).assertOutcomes('waits for diverged', 'stopped', 'waits for diverged')
    cluster.start([2]).assertOutcomes('serves abcd', 'serves abcd', 'halted')
  },

  'a log that ends before the divergence does not break the tie between two others': (code: ReplicaCode) => {
    const cluster = new DivergedCluster([code], maps).newRing().write(2, 'XY').stop([1, 2, 3]).newRing()
    cluster.takeDisk(1, runOf(code, maps, 1, 'bcd')).takeDisk(3, runOf(code, maps, 1, ''))
    cluster.start([1, 2, 3]).assertOutcomes('waits for diverged', 'waits for diverged', 'waits for diverged')
  },

  'three equal logs outvote two that also differ from each other': (code: ReplicaCode) => {
    const mode = onFiveNodes(maps)
    const cluster = withOddDisk(code, mode, 1, 'VWXYZ').takeDisk(2, runOf(code, mode, 3, 'pqrs'))
    cluster.move('start all').settle().assertOutcomes('halted', 'halted', 'serves abcd', 'serves abcd', 'serves abcd')
  },

  'three different logs wait for a forced recovery': (code: ReplicaCode) => {
    const cluster = withOddDisk(code, durable, 2, 'VWXYZ').takeDisk(3, runOf(code, durable, 3, 'pq'))
    cluster.start([1, 2, 3]).assertOutcomes('waits for diverged', 'waits for diverged', 'waits for diverged')
    cluster.forceRecovery(0).settle().assertOutcomes('serves aVWXYZ', 'serves aVWXYZ', 'serves aVWXYZ')
  },

  'the halted replica keeps its log even after the other replicas have restarted': (code: ReplicaCode) => {
    const odd = runOf(code, locks, 2, 'XY')
    const cluster = new DivergedCluster([code], locks).write(1, 'bcd').stop([2]).takeDisk(2, odd).start([2])
    cluster.assertOutcomes('serves abcd', 'halted', 'serves abcd')
    // The others continue under another state id.
    cluster.stop([1, 3]).start([1, 3, 2]).assertOutcomes('serves abcd', 'halted', 'serves abcd')
    assert.equal(cluster.storedStateOf(2), 'aXY')
  },

  'two of three replicas continue even if only one of them can compare its log with the diverged log': (
    code: ReplicaCode,
  ) => {
    const odd = runOf(code, locks, 2, 'XY')
    const cluster = new DivergedCluster([code], locks).write(1, 'bcd').stop([2]).newRing()
    // Node 3 gets a snapshot, and later misses a write.
    cluster.stop([3]).start([3]).run('stall 3').write(1, 'e').stop([3], 'kill').takeDisk(2, odd)
    cluster.move('start 2', 'start 3').newRing().assertOutcomes('serves abcde', 'halted', 'serves abcde')
  },

  'both replicas of a two-node service that uses votequorum wait, and neither continues alone': (code: ReplicaCode) => {
    const cluster = new DivergedCluster([code], {
      ...locks,
      nodes: [1, 2],
      service: { ...locks.service, ...quorum.service },
    })
    cluster.run('pause disk 1', 'pause disk 2').writeWithout(2, 1, 'b').write(1, 'c')
    cluster.run('resume disk 1', 'resume disk 2').settle().assertOutcomes('waits for diverged', 'waits for diverged')
    cluster.stop([2]).settle().start([2]).assertOutcomes('waits for diverged', 'waits for diverged')
  },

  'a halted replica resumes once the others have adopted its log': (code: ReplicaCode) => {
    const cluster = withOddDisk(code, maps, 2, 'XY').start([1, 3, 2]).stop([1, 3])
    const others = runOf(code, maps, 2, 'XY')
    cluster.takeDisk(1, others).takeDisk(3, others).newRing().start([1, 2, 3])
    cluster.assertOutcomes('serves aXY', 'serves aXY', 'serves aXY')
  },

  'a diverged replica does not install a snapshot meant for another member': (code: ReplicaCode) => {
    const mode = onFiveNodes(locks)
    const odd = runOf(code, mode, 2, 'XY')
    const cluster = new DivergedCluster([code], mode).write(1, 'bcd').stop([4, 5]).takeDisk(5, odd)
    cluster
      .move('start 5')
      .until(/^1: VIEW.*extended/)
      .run('pause send 5')
      .run('start 4')
      .run('resume send 5')
    cluster.settle().assertOutcomes('serves abcd', 'serves abcd', 'serves abcd', 'serves abcd', 'halted')
  },

  'an in-memory replica that has missed a command halts': (code: ReplicaCode) => {
    new DivergedCluster([code], memory)
      .writeWithout(1, 2, 'b')
      .write(2, 'c')
      .settle()
      .assertOutcomes('halted', 'serves abc', 'serves abc')
  },

  'a witness completes the majority against a replica that has missed a command': (code: ReplicaCode) => {
    new DivergedCluster([code], witness)
      .writeWithout(1, 2, 'b')
      .write(2, 'c')
      .settle()
      .assertOutcomes('halted', 'serves abc', 'serves ')
  },

  'an acknowledgement for a different log commits nothing, and the uncommitted entries are replaced': (
    code: ReplicaCode,
  ) => {
    const cluster = new DivergedCluster([code], durable).run('pause disk 1', 'pause disk 2', 'pause disk 3')
    // Node 2 has `c` at the index of `b`. Node 1 has stored both when it gets that report.
    cluster
      .writeWithout(2, 1, 'b')
      .write(1, 'c')
      .move('pause read 2', 'pause read 3')
      .run('resume disk 1', 'resume disk 2')
    assert.equal(cluster.acknowledged, '')
    cluster
      .run('resume read 2', 'resume read 3', 'resume disk 3')
      .settle()
      .assertOutcomes('serves abc', 'serves abc', 'serves abc')
    assert.equal(cluster.acknowledged, 'bc')
  },
} as const
