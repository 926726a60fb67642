// Two logs with different histories meet in a transfer, because the donor's election has missed the receiver.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PrimaryView } from '../../../../../src/replication/consensus/context.js'
import type { OfferedLog } from '../../../../../src/replication/consensus/kernel/replacement.js'
import { type KernelSetup, LoneKernel, termOn, unused, used } from '../../../../support/replication/lone-kernel.js'

const DISK = { hasDisk: true }
const MAPS = { hasDisk: true, service: {} }
const MERGING_MEMORY = { service: { followsQuorum: true } }
const MERGING_DISK = { ...MERGING_MEMORY, hasDisk: true }
const TAKEOVER = { cause: 'takeover' } as const
const RECOVERY = { cause: 'forced recovery', startsEra: true } as const

/** The verdict as text, with the reason of a conflict or the cause of a loss. */
function verdict(receiver: LoneKernel, donor: LoneKernel, offer?: Partial<OfferedLog>): string {
  const result = receiver.receive(donor, offer, termOn(99, 9))
  if (result.kind === 'conflict') return result.reason
  return result.kind === 'replace' && result.loss !== undefined ? `loses ${result.loss.cause}` : result.kind
}

/** Node 2 has created a state of its own. */
const unrelated = (setup: KernelSetup, voters = [1, 2, 3]) => new LoneKernel(2, setup).create(12, { voters }).commit()

describe('a log of the same state', () => {
  it('loses nothing with its uncommitted entries, even if they were read from disk', () => {
    assert.equal(verdict(used(DISK).win(8).append().restart(), used(DISK).win(12)), 'replace')
  })

  it('is ahead if the snapshot lacks a committed write, and has diverged if it lacks another entry', () => {
    assert.equal(verdict(used().write(), used().win(12)), 'ahead')
    assert.equal(verdict(used().win(8).commit(), used().win(12)), 'diverged')
  })

  it('has diverged if it has committed another command at the same index', () => {
    const other = unused(MAPS).append({ data: Uint8Array.of(0, 1) })
    assert.equal(verdict(other.commit(), used(MAPS).win(12)), 'diverged')
  })

  it('takes only a continuation of itself once it has stopped as diverged', () => {
    assert.equal(verdict(used(), used().win(12), { hasDiverged: true }), 'replace')
    assert.equal(verdict(used(), used().write().win(12), { hasDiverged: true }), 'diverged')
  })

  it('is not replaced by one of a level that the replica lacks', () => {
    assert.equal(verdict(used({ service: { level: 8 } }), used({ service: {} })), 'outdated')
  })
})

describe('a log that has continued in a later era', () => {
  const recovered = () => used().win(8, RECOVERY).write()

  it('is kept', () => assert.equal(verdict(recovered(), used().win(12)), 'keep'))

  it('is replaced if it is only a leftover, or the primary component has decided against it', () => {
    assert.equal(verdict(recovered().restart(), used().win(12)), 'loses superseded log')
    assert.equal(verdict(recovered(), used().win(12), { merge: 'yield' }), 'loses superseded log')
  })
})

describe('a log that meets the state of another cluster', () => {
  it('follows the new disks of its voters only as the copy of a service on a non-voter', () => {
    assert.equal(verdict(used(MAPS).copyTo(4), unrelated(MAPS)), 'loses superseded log')
    assert.equal(verdict(used(MAPS).copyTo(3), unrelated(MAPS)), 'other cluster')
    assert.equal(verdict(used(DISK).copyTo(4), unrelated(DISK)), 'other cluster')
    assert.equal(verdict(used(MAPS).copyTo(4), unrelated(MAPS, [1, 2, 5])), 'other cluster')
  })

  it('keeps its durable writes if that cluster was restored from a backup', () => {
    assert.equal(verdict(used(MAPS), used(MAPS).restoreAt(1000)), 'old cluster')
  })

  it('waits for the other services of its process if it is durable, and has no writes', () => {
    const service = { mayBeOfOtherCluster: () => true }
    const durable = { hasDisk: true, service }
    assert.equal(verdict(unused(durable), unrelated(MAPS)), 'keep')
    assert.equal(verdict(unused(durable), used(MAPS)), 'replace')
    assert.equal(verdict(unused(durable).restart({}, { service }), unrelated(MAPS)), 'replace')
    assert.equal(verdict(unused({ service }), unrelated(MAPS)), 'replace')
  })

  it('has started too early if it is in memory, and the other is durable', () => {
    assert.equal(verdict(used(MERGING_MEMORY), unrelated(MERGING_DISK)), 'loses early start')
  })
})

describe('in a merge, a log', () => {
  /** Node 1 has taken over on ring 8, and has written. The other side has taken over later, but has been idle. */
  const writer = (setup: KernelSetup) => used(setup).win(8, TAKEOVER).write()
  const idle = (setup: KernelSetup) => used(setup).win(12, TAKEOVER).commit()

  it('asks for another election if it has the later write', () => {
    for (const setup of [MERGING_MEMORY, MERGING_DISK]) assert.equal(verdict(writer(setup), idle(setup)), 'elect again')
  })

  it('does so for an uncommitted write on disk, and for the copy on the disk of a non-voter', () => {
    const uncommitted = unused(MERGING_DISK).win(8, TAKEOVER).append()
    assert.equal(verdict(uncommitted, unused(MERGING_DISK).win(12, TAKEOVER)), 'elect again')
    assert.equal(verdict(writer(MERGING_DISK).copyTo(4), idle(MERGING_DISK)), 'elect again')
  })

  it('gives way if it is a leftover, or the copy in the memory of a non-voter', () => {
    assert.equal(verdict(writer(MERGING_MEMORY).restart(), idle(MERGING_MEMORY)), 'loses lost merge')
    assert.equal(verdict(writer(MERGING_MEMORY).copyTo(4), idle(MERGING_MEMORY)), 'loses lost merge')
  })

  it('gives way to a restored backup', () => {
    assert.equal(verdict(writer(MERGING_MEMORY), idle(MERGING_MEMORY).restoreAt(1000)), 'loses lost merge')
  })

  it('gives way if it has no writes, even to a shorter log', () => {
    assert.equal(verdict(unused(MERGING_MEMORY).win(8).commit(), unrelated(MERGING_MEMORY)), 'replace')
  })

  it('gives up an uncommitted write to a later term of the same state', () => {
    assert.equal(verdict(used(MERGING_DISK).win(8).append(), used(MERGING_DISK).win(12)), 'replace')
  })

  it('wins only against an unrelated state at feature level 5', () => {
    const old = { service: { followsQuorum: true, level: 5 } }
    assert.equal(verdict(writer(old), idle(old)), 'loses lost merge')
    assert.equal(verdict(writer(old), unrelated(old)), 'elect again')
  })

  it('gives way to the later term if only one side can have been in use', () => {
    const primary = { service: { primary: {} as PrimaryView } }
    assert.equal(verdict(writer(primary), idle(primary)), 'loses lost merge')
    assert.equal(verdict(writer(primary), used(primary).win(12, { ...TAKEOVER, startsEra: true })), 'elect again')
    assert.equal(verdict(writer(MAPS), idle(MAPS)), 'loses superseded log')
  })

  it('obeys the primary component', () => {
    const decided = (merge: OfferedLog['merge']) => verdict(writer(MERGING_DISK), idle(MERGING_DISK), { merge })
    assert.deepEqual(
      [decided('yield'), decided('keep'), decided('refuse')],
      ['loses lost merge', 'keep', 'refuse donor'],
    )
  })

  it('reports uncommitted writes from its disk as lost, except on a non-voter whose own voters have won', () => {
    const tailOn = (node: number, setup: KernelSetup) => used(setup).win(8).append().copyTo(node).restart()
    const winner = (setup: KernelSetup) => idle(setup).write(5)
    assert.equal(verdict(tailOn(3, MERGING_DISK), winner(MERGING_DISK)), 'loses lost merge')
    assert.equal(verdict(tailOn(4, MERGING_DISK), winner(MERGING_DISK)), 'replace')
    assert.equal(verdict(tailOn(4, MAPS), winner(MAPS)), 'loses superseded log')
    const onlyTail = unused(MERGING_DISK).append().copyTo(4).restart()
    assert.equal(verdict(onlyTail, unrelated(MERGING_DISK).write()), 'loses lost merge')
  })
})
