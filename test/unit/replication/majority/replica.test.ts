// What a client sees while other replicas are stalled: cores on a ring without a network.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NoQuorumError } from '../../../../src/connection/core/errors.js'
import { SafeDelivery } from '../../../../src/engine/services/cpg/safe-delivery.js'
import { MajorityReplica, type StateDirectory } from '../../../../src/replication/majority/replica.js'
import { SimDirectory } from '../../../../src/sim/replicas/disk.js'
import { Diary } from '../../../support/replication/diary.js'

const NODES = [1, 2, 3]
const MEMBERS = NODES.map(nodeId => ({ nodeId, pid: 1 }))

class Ring {
  readonly cores: readonly MajorityReplica<number>[]
  #seq = 0

  constructor(directories: readonly StateDirectory[] = []) {
    this.cores = MEMBERS.map(
      (self, i) =>
        new MajorityReplica<number>({
          self,
          incarnation: self.nodeId,
          machine: new Diary(),
          configured: NODES,
          directory: directories[i],
          output: { wake() {}, changed() {}, discarded() {}, failed: assert.ifError },
        }),
    )
  }

  reform(running: readonly MajorityReplica<number>[] = this.cores): void {
    this.#seq += 4
    for (const core of running) core.uncertain(NODES, false)
    for (const core of running) core.membershipChanged(MEMBERS)
    for (const core of running) core.ringChanged({ nodeId: 1, seq: this.#seq }, NODES)
    this.run(running)
  }

  passTime(running: readonly MajorityReplica<number>[], seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      for (const core of running) core.repliesTimedOut()
      for (const core of running) core.confirmationsTimedOut()
      this.run(running)
    }
  }

  /** Runs until no message is left. */
  run(running: readonly MajorityReplica<number>[] = this.cores): void {
    for (let isBusy = true; isBusy; ) {
      isBusy = false
      for (const sender of running) {
        const bytes = sender.take()
        if (bytes === undefined) continue
        isBusy = true
        for (const core of running) core.messageDelivered(MEMBERS[this.cores.indexOf(sender)]!, bytes.slice())
      }
    }
  }
}

class ManualDisk extends SimDirectory implements StateDirectory {
  readonly isSynced = true
  attach(core: Parameters<StateDirectory['attach']>[0]): void {
    this.open(core)
  }
  takeFound(): undefined {}
}

describe('a linearizable read', () => {
  function durableRing() {
    const disks = MEMBERS.map(member => new ManualDisk({ ...member, incarnation: 1 }))
    const ring = new Ring(disks)
    const write = () => {
      for (let i = 0; i < 4; i++) {
        for (const disk of disks) disk.write(Number.POSITIVE_INFINITY)
        ring.run()
      }
    }
    ring.reform()
    write()
    const [reader, writer] = ring.cores as [MajorityReplica<number>, MajorityReplica<number>]
    const seen: unknown[] = []
    const read = () =>
      reader.read(
        () => seen.push(reader.index),
        error => seen.push(error),
      )
    return { ring, write, reader, writer, seen, read }
  }

  it('needs no disk write and no reply from other replicas, and reuses only a barrier message not yet sent', () => {
    const { ring, reader, seen, read } = durableRing()
    read()
    read()
    const barrier = reader.take()!
    read()
    reader.messageDelivered(MEMBERS[1]!, barrier)
    assert.deepEqual(seen, [])
    reader.messageDelivered(MEMBERS[0]!, barrier)
    assert.deepEqual(seen, [0, 0])
    ring.run([reader])
    assert.deepEqual(seen, [0, 0, 0])
  })

  it('has its barrier message delivered only on its own node, once all nodes have received it', () => {
    const { reader, read } = durableRing()
    read()
    const barrier = reader.take()!
    const senders: number[] = []
    const delivery = new SafeDelivery({ deliver: (node: number) => senders.push(node) } as never, () => 7, true, 1)
    for (const node of NODES) delivery.deliver(node, 1, barrier, 0, barrier.length)
    assert.equal(senders.length, 0)
    delivery.safeReached(7)
    assert.deepEqual(senders, [1])
  })

  for (const source of ['reader', 'writer'] as const) {
    it(`waits for an earlier command from ${source === 'reader' ? 'the same' : 'another'} replica`, () => {
      const { ring, write, seen, read, ...cores } = durableRing()
      cores[source].submit(new Uint8Array(1), () => {}, assert.ifError)
      if (source === 'writer') ring.run()
      read()
      ring.run()
      assert.deepEqual(seen, [])
      write()
      assert.deepEqual(seen, [1])
    })
  }

  it('waits for the next term if the ring fails before all nodes have received its barrier message', () => {
    const { ring, write, reader, seen, read } = durableRing()
    read()
    const barrier = reader.take()!
    reader.uncertain([1], false)
    reader.messageDelivered(MEMBERS[0]!, barrier)
    assert.deepEqual(seen, [])
    ring.reform()
    write()
    assert.deepEqual(seen, [0])
  })

  it('does not see a command that the reading replica submits later, even across a ring change', () => {
    const { ring, write, reader, seen, read } = durableRing()
    read()
    reader.submit(new Uint8Array(1), () => {}, assert.ifError)
    ring.reform()
    write()
    assert.deepEqual([seen, reader.index], [[0], 1])
  })

  it('fails when the replica closes', () => {
    const { reader, seen, read } = durableRing()
    const error = new Error('closed')
    read()
    reader.close(error)
    assert.deepEqual(seen, [error])
  })
})

describe('the member list of a replica', () => {
  it('is the same array as long as no replica joins or leaves', () => {
    const ring = new Ring()
    ring.reform()
    const [core] = ring.cores as [MajorityReplica<number>]
    const { members } = core
    ring.reform()
    assert.equal(core.members, members)
    assert.deepEqual(members, MEMBERS)
  })
})

describe('a replica whose disks are slow after a membership change', () => {
  it('stays active for a few seconds, so that locks are kept, and then reports the slow disks', () => {
    const disks = MEMBERS.map(member => new ManualDisk({ ...member, incarnation: 1 }))
    const ring = new Ring(disks)
    const [core] = ring.cores as [MajorityReplica<number>]
    const write = () => {
      for (let i = 0; i < 3; i++) {
        for (const disk of disks) disk.write(Number.POSITIVE_INFINITY)
        ring.run()
      }
    }
    ring.reform()
    write()
    assert.equal(core.status.isReady, true)
    ring.reform()
    ring.passTime(ring.cores, 5)
    assert.deepEqual([core.state, core.blockingReason?.kind], ['active', 'disk'])
    ring.passTime(ring.cores, 6)
    assert.equal(core.state, 'readonly')
    write()
    assert.equal(core.status.isReady, true)
  })
})

describe('a replica whose peers are stalled', () => {
  it('stays active briefly, and then becomes read-only and reports that nothing commits', () => {
    const ring = new Ring()
    ring.reform()
    const [core] = ring.cores as [MajorityReplica<number>]
    assert.equal(core.state, 'active')
    ring.reform([core])
    ring.passTime([core], 1)
    assert.equal(core.state, 'active')
    ring.passTime([core], 5)
    assert.deepEqual([core.state, core.blockingReason?.kind], ['readonly', 'answers'])

    const errors: unknown[] = []
    core.submit(
      new Uint8Array(1),
      () => assert.fail(),
      error => errors.push(error),
    )
    core.quorumTimedOut()
    // It is refused at once now.
    core.submit(
      new Uint8Array(1),
      () => assert.fail(),
      error => errors.push(error),
    )
    for (const error of errors) {
      assert.ok(error instanceof NoQuorumError)
      assert.match(error.message, /^no quorum: the processes on nodes 2 3 do not answer: /)
    }
    assert.equal(errors.length, 2)
  })

  it('accepts commands again as soon as the ring has changed', () => {
    const ring = new Ring()
    ring.reform()
    const [core] = ring.cores as [MajorityReplica<number>]
    ring.reform([core])
    ring.passTime([core], 5)
    core.quorumTimedOut()
    const results: number[] = []
    for (const each of ring.cores) each.ringChanged({ nodeId: 1, seq: 100 }, NODES)
    core.submit(new Uint8Array(1), result => results.push(result), assert.ifError)
    ring.run()
    assert.deepEqual(results, [1])
  })
})
