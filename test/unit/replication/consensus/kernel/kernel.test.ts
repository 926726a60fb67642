// Short histories of kernels alone. They reach the cases that random schedules of whole clusters rarely do.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { StoredState } from '../../../../../src/replication/consensus/journal.js'
import { EntryKind } from '../../../../../src/replication/consensus/log.js'
import { RecentChecksums } from '../../../../../src/replication/consensus/recent-checksums.js'
import { RecentEntries } from '../../../../../src/replication/consensus/transfer/recent-entries.js'
import { ALL_AGREE, idOn, LoneKernel, termOn, unused, used } from '../../../../support/replication/lone-kernel.js'

const DISK = { hasDisk: true }
const MAPS = { hasDisk: true, service: {} }
const LOCKS = { hasDisk: true, service: { commitsInMemory: true } }
const BOOKKEEPING = { data: Uint8Array.of(4) }
const UNREADABLE = { unreadable: { term: termOn(4), length: 9 } }
const OUTVOTED = { isOutvoted: true }

describe('a kernel that restarts', () => {
  it('treats its uncommitted entries as possibly acknowledged, until it commits them', () => {
    const one = used(DISK).append().restart()
    assert.equal(one.kernel.mayHaveAcknowledgedTail, true)
    assert.equal(one.win(8).append().kernel.mayHaveAcknowledgedTail, true)
    assert.equal(one.commit().append().kernel.mayHaveAcknowledgedTail, false)
    assert.equal(used(DISK).restart().kernel.mayHaveAcknowledgedTail, false)
  })

  it('forgets those entries with their log', () => {
    const [one, again] = [1, 2].map(() => used(DISK).append().append().restart())
    one!.create(8)
    again!.receive(used(DISK).win(8))
    assert.deepEqual([one!.kernel.mayHaveAcknowledgedTail, again!.kernel.mayHaveAcknowledgedTail], [false, false])
  })

  it('vouches for nothing in a durable log that it has read from files without fsync', () => {
    const { kernel } = used(DISK).append().restart(UNREADABLE, {})
    assert.deepEqual([kernel.remembers, kernel.hasDurableWrites, kernel.mayHaveAcknowledgedTail], [false, false, false])
    assert.equal(kernel.unreadable, undefined)
  })

  it('may have durable writes after any command, an unreadable batch, or a lost vote on its state', () => {
    assert.equal(unused(DISK).restart().kernel.hasDurableWrites, false)
    assert.equal(unused(DISK).append(BOOKKEEPING).commit().restart().kernel.hasDurableWrites, true)
    assert.equal(unused(DISK).append().restart().kernel.hasDurableWrites, true)
    assert.equal(unused(DISK).restart(UNREADABLE).kernel.hasDurableWrites, true)
    assert.equal(used(DISK).restart(OUTVOTED).kernel.hasDurableWrites, true)
  })

  it('does not vouch for an outvoted state, until a forced recovery chooses it', () => {
    const one = used(DISK).restart(OUTVOTED)
    assert.deepEqual([one.kernel.remembers, one.kernel.isOutvoted], [false, true])
    one.win(8, { cause: 'forced recovery' })
    assert.deepEqual([one.kernel.remembers, one.kernel.isOutvoted], [true, false])
  })

  it('loads no log of a later level, and stores nothing in its place', () => {
    const older = new LoneKernel(1, { hasDisk: true, service: { level: 8 } })
    assert.equal(older.kernel.resume(used(MAPS).saved), used(MAPS).kernel.log.features.level)
    older.create(8)
    assert.deepEqual(older.takeCalls(/restore|store entry/), [])
  })

  it('replays the committed entries after its image, at their level', () => {
    const one = used(MAPS)
    const entries = [{ entry: one.command(), index: 3, committed: 3 }]
    assert.deepEqual(
      one
        .restart({ entries })
        .takeCalls(/level|apply/)
        .slice(1),
      ['apply 3'],
    )
  })

  it('refuses an entry whose index does not follow the image', () => {
    const one = used(DISK)
    assert.throws(() => one.restart({ entries: [{ entry: one.command(), index: 4, committed: 0 }] }), RangeError)
  })

  it('takes the checksums and recent entries of a state that stays on disk, but no entries of locks', () => {
    for (const setup of [MAPS, LOCKS]) {
      const one = used(setup)
      const recent = new RecentEntries()
      recent.add(one.command(), 1, [5, 5])
      const checksums = new RecentChecksums(1, [6, 6])
      const { kernel } = one.restart({ deferred: { state: {} as StoredState, recent, checksums } })
      assert.deepEqual(kernel.checksumAt(1), [6, 6])
      assert.deepEqual(kernel.recent.checksumAt(0), setup === MAPS ? [5, 5] : undefined)
    }
  })

  it('reports an unreadable batch as dropped when its log continues, and is then intact', () => {
    const one = used(DISK).restart({ ...UNREADABLE, isDamaged: true })
    assert.deepEqual(one.win(8).takeCalls(/dropped/), ['dropped batch'])
    assert.deepEqual([one.kernel.unreadable, one.kernel.isDamaged], [undefined, false])
    assert.deepEqual(one.win(12).takeCalls(/dropped/), [])
  })
})

describe('a kernel in an election', () => {
  it('stores its promise, and counts it as seen when the ring ends, because that term may have opened', () => {
    const one = used(DISK)
    one.takeCalls()
    one.kernel.startRound(termOn(8))
    assert.deepEqual(one.takeCalls(), ['store promise 8'])
    assert.equal(one.kernel.seen.seq, 4)
    one.kernel.leaveRing()
    assert.equal(one.kernel.seen.seq, 8)
  })

  it('commits nothing after it has left its term', () => {
    const [electing, overtaken, interrupted] = [used().append(), used().append(), used().append()]
    electing.kernel.startRound(termOn(8))
    overtaken.enter(termOn(8))
    interrupted.kernel.stopFollowing()
    for (const { kernel } of [electing, overtaken, interrupted]) assert.equal(kernel.commit(ALL_AGREE, 0), undefined)
  })

  it('starts an era only on request', () => {
    assert.equal(used().win(8, { cause: 'leftover log' }).term.era, 0)
    assert.equal(used().win(8, { cause: 'forced recovery', startsEra: true }).term.era, 1)
  })
})

describe('a kernel that reads an OPEN', () => {
  it('tells the state machine of a new state, but not of a takeover, and keeps no entries from before either', () => {
    const one = used(DISK)
    assert.deepEqual(one.takeCalls(/began|founded/), ['state began', 'founded'])
    assert.deepEqual(one.win(8, { cause: 'takeover' }).takeCalls(/began|founded/), ['state began'])
    assert.equal(one.kernel.recent.checksumAt(1), undefined)
  })

  it('starts an empty log even if the new state has the id of the old one, as after reset ring numbers', () => {
    const one = used()
    const { message } = one.opening
    one.read({ opening: { from: one.self, message: { ...message, term: termOn(4, 1) } } }, { isHolder: true })
    assert.equal(one.kernel.log.point.length, 1)
  })

  it('drops its log when another replica creates a state, and knows that it has missed nothing', () => {
    for (const one of [used(), unused(DISK), used({ service: {} })]) {
      assert.equal(one.read(new LoneKernel(2).create(8)), 'behind')
      const { log, remembers, sawBeginning, recent } = one.kernel
      assert.deepEqual([log.point.length, remembers, sawBeginning, recent.checksumAt(0)], [0, false, true, undefined])
      assert.deepEqual(one.takeCalls(/dropped/), ['log dropped'])
    }
  })

  it('keeps durable writes, a backup, and any durable log of a service in that case', () => {
    for (const one of [used(DISK), used().restoreAt(1000), unused(MAPS)]) {
      const { point } = one.kernel.log
      one.read(new LoneKernel(2).create(8))
      assert.deepEqual([one.kernel.log.point, one.kernel.sawBeginning], [point, false])
    }
  })

  it('does not count as empty if its own new state may have reached no other node', () => {
    const { kernel } = used().win(8, { cause: 'new state' }, { isCertain: false })
    assert.deepEqual([kernel.log.point.length, kernel.sawBeginning], [2, false])
  })

  it('no longer counts as empty once it has a log, or a second replica on its node has one', () => {
    const one = used()
    const [creating, receiving, sibling] = [2, 2, 2].map(node => new LoneKernel(node))
    for (const two of [creating, receiving, sibling]) two!.read(one)
    creating!.create(8)
    receiving!.receive(one)
    sibling!.kernel.yieldVote()
    for (const two of [creating, receiving, sibling]) assert.equal(two!.kernel.sawBeginning, false)
  })

  it('keeps a durable log beside a second replica on its node, but may then lack commits in memory', () => {
    const { kernel } = used(LOCKS)
    kernel.yieldVote()
    assert.deepEqual([kernel.remembers, kernel.hasRestarted], [true, true])
  })

  it('follows no term that is earlier than its log', () => {
    const one = used()
    const two = one.copyTo(2)
    const { from, message } = one.win(8).opening
    assert.equal(
      two.read({ opening: { from, message: { ...message, term: termOn(2) } } }, { isHolder: true }),
      'other log',
    )
  })

  it('continues a leftover log only if OPEN names it as a holder', () => {
    const leftover = () => used().restart()
    const chosen = leftover().win(8, { cause: 'leftover log' })
    assert.equal(leftover().read(chosen, { isHolder: true }), 'holder')
    assert.equal(leftover().read(chosen), 'other log')
  })

  it('follows without being named only if all nodes have OPEN, it may store the log, and nothing was lost', () => {
    const roleOf2 = (level: number, change?: Parameters<LoneKernel['win']>[1], facts = {}) => {
      const one = used({ service: { level } })
      return one.copyTo(2).read(one.win(8, change), facts)
    }
    assert.equal(roleOf2(4), 'late holder')
    assert.equal(roleOf2(9, undefined, { isCertain: false }), 'behind')
    assert.equal(roleOf2(9, undefined, { mayStore: false }), 'behind')
    assert.equal(roleOf2(9, { cause: 'takeover' }), 'late holder')
    assert.equal(roleOf2(4, { cause: 'takeover' }), 'behind')
    assert.equal(roleOf2(9, { cause: 'forced recovery' }), 'behind')
  })
})

describe('a kernel that appends and commits', () => {
  it('announces each entry, and keeps it for returning replicas if commits wait for the disks', () => {
    assert.deepEqual(used().takeCalls(/appended/), ['appended 1', 'appended 2'])
    assert.notEqual(used(DISK).kernel.recent.checksumAt(1), undefined)
    assert.equal(used(LOCKS).kernel.recent.checksumAt(1), undefined)
  })

  it('tells a missing quorum from a log without new entries', () => {
    const { kernel } = used()
    assert.deepEqual(kernel.commit(ALL_AGREE, 0), [])
    assert.equal(kernel.commit({ ...ALL_AGREE, group: { ...ALL_AGREE.group, isQuorate: () => false } }, 0), undefined)
  })

  it('stores the commit index', () =>
    assert.deepEqual(used(DISK).takeCalls(/store commit/), ['store commit 1', 'store commit 2']))

  it('applies nothing once the journal has found a violation', () => {
    const one = used(DISK).append()
    one.journal.stored(1, 99)
    assert.deepEqual(one.kernel.commit(ALL_AGREE, 0), [])
  })
})

describe('a kernel that receives a snapshot', () => {
  const installs = (receiver: LoneKernel, donor: LoneKernel) => {
    assert.equal(receiver.receive(donor).kind, 'replace')
    return receiver.takeCalls(/install/).length > 0
  }

  it('refuses a log of a later term than that of the transfer', () => {
    const two = new LoneKernel(2)
    assert.deepEqual(two.receive(used().win(8), {}, termOn(4)), { kind: 'keep' })
    assert.equal(two.kernel.log.point.length, 0)
  })

  it('no longer has the only copy of a state, and says that its log was replaced', () => {
    // No replica has received the state of 1. Then 2 creates another one, which 3 may have too.
    const one = unused()
    assert.equal(one.kernel.isOnlyCopy, true)
    one.receive(new LoneKernel(2).create(8).write())
    assert.equal(one.kernel.isOnlyCopy, false)
    assert.deepEqual(one.takeCalls(/replaced/), ['log replaced'])
  })

  it('installs the first state of a log in which nothing is committed yet', () => {
    const one = new LoneKernel(1).create(4)
    const two = new LoneKernel(2)
    two.read(one)
    assert.equal(installs(two, one), true)
  })

  it('keeps a state machine that is as far as the snapshot, unless that was outvoted', () => {
    assert.equal(installs(used(DISK), used(DISK).win(8)), false)
    const outvoted = used(DISK).write().restart(OUTVOTED)
    assert.equal(installs(outvoted, used(DISK).append().win(8)), true)
    assert.deepEqual([outvoted.kernel.isOutvoted, outvoted.kernel.log.committed], [false, 2])
  })

  it('keeps its state machine after a takeover only if the snapshot would take it back', () => {
    assert.equal(installs(used().write(), used().append().win(8, { cause: 'takeover' })), false)
    assert.equal(installs(used(), used().win(8, { cause: 'takeover' })), true)
  })

  it('keeps no command data as a witness', () => {
    const witness = used().append().copyTo(3, { isWitness: true })
    assert.deepEqual(
      witness.kernel.log.tail.map(({ data }) => data.length),
      [0],
    )
  })

  describe('keeps its old files', () => {
    const UNCOMPARED = { isCompared: false }
    const kept = (receiver: LoneKernel, donor: LoneKernel, offer = {}) => {
      assert.equal(receiver.receive(donor, offer).kind, 'replace')
      return receiver.takeCalls(/keep files/).join()
    }
    /** Its image has only the checksums at the ends of its terms. */
    const later = () => used(DISK).write(2).win(8).commit()

    it('if it discards writes, but not of locks', () => {
      const recovered = (setup: object) => used(setup).win(8, { cause: 'forced recovery', startsEra: true })
      assert.equal(kept(used(MAPS).write(), recovered(MAPS)), 'keep files discarded')
      assert.equal(kept(used(LOCKS).write(), recovered(LOCKS)), '')
    })

    it('if its state was outvoted', () =>
      assert.equal(kept(used(DISK).restart(OUTVOTED), later()), 'keep files outvoted'))

    it('if it has writes that it could not compare with a majority or with the snapshot', () => {
      assert.equal(kept(used(DISK), later(), UNCOMPARED), 'keep files uncompared')
      assert.equal(kept(used(DISK), later()), '')
      assert.equal(kept(unused(DISK), later(), UNCOMPARED), '')
      assert.equal(kept(used(DISK).write(2), later(), UNCOMPARED), '')
    })

    it('for uncommitted entries only if it may have acknowledged them before a restart', () => {
      const one = used(DISK).write(2)
      const restarted = one.restart({ entries: [{ entry: one.command(), index: 5, committed: 4 }] })
      assert.equal(kept(one.append(), later(), UNCOMPARED), '')
      assert.equal(kept(restarted, later(), UNCOMPARED), 'keep files uncompared')
    })
  })
})

describe('a kernel that receives the entries that it has missed', () => {
  it('takes them only if they end at the announced length, and in no later term', () => {
    const one = used(DISK).enter(termOn(8))
    assert.equal(one.kernel.isContinuedBy([one.command()], 3), true)
    assert.equal(one.kernel.isContinuedBy([one.command()], 4), false)
    assert.equal(one.kernel.isContinuedBy([one.command({ term: termOn(12) })], 3), false)
  })

  it('stops at a duplicate', () => {
    const one = used(DISK).enter(termOn(8))
    const entry = one.command()
    assert.deepEqual([one.kernel.appendMissed(entry), one.kernel.appendMissed(entry)], [true, false])
  })
})

describe('a kernel compares a checksum', () => {
  it('only if both replicas know theirs', () => {
    const { kernel } = used().write().restart()
    assert.equal(kernel.compare({ length: 2, fingerprint: [5, 5] }), 'unknown')
    assert.equal(kernel.compare({ length: 3, fingerprint: [0, 0] }), 'unknown')
    assert.equal(kernel.compare({ length: 3, fingerprint: [5, 5] }), 'different')
    assert.equal(kernel.compare({ length: 4, fingerprint: [5, 5] }), 'different')
  })
})

describe('a kernel fails an assertion when', () => {
  const electing = () => {
    const one = used()
    one.kernel.startRound(termOn(8))
    return one
  }
  const request = (seq: number) => ({ term: termOn(seq), holders: [], members: [] })
  const facts = { isHolder: false, isCertain: true, isSafeTakeover: false, mayStore: true }
  const replace = ({ kernel }: LoneKernel) => kernel.replaceLog(undefined!, undefined!)
  const oldLog = () => new LoneKernel(1, { service: {} }).create(4, { level: 7 })
  const MISUSES: readonly (readonly [string, () => unknown])[] = [
    ['a term is proposed while another one is open', () => used().kernel.propose(request(8))],
    ['a term is proposed without a promise', () => electing().kernel.propose(request(12))],
    ['an OPEN is read outside its term', () => electing().kernel.open(idOn(1), used().opening.message, facts)],
    [
      'an OPEN is read outside its term, or twice',
      (one = used()) => one.kernel.open(idOn(1), one.opening.message, facts),
    ],
    ['a replica follows a log during an election', () => electing().kernel.follow()],
    ['a replica follows a log of a later term', () => used().enter(termOn(2)).kernel.follow()],
    ['an entry is appended outside its term', () => used().enter(termOn(8)).append()],
    ['this replica has sent a command below the lowest running level', () => oldLog().append()],
    ['this replica has sent a command below', () => oldLog().append({ kind: EntryKind.SYNC })],
    ['a log is replaced in an election', () => replace(electing())],
    ['a log is replaced in an election, or by a follower', () => replace(used())],
    ['a follower appends the entries of a transfer', (one = used()) => one.kernel.appendMissed(one.command())],
    ['a follower commits without a quorum', () => used().kernel.learnCommit(2)],
  ]
  for (const [violation, misuse] of MISUSES)
    it(violation, () => assert.throws(misuse, { name: 'InvariantError', message: new RegExp(violation) }))

  it('but not when an old log gets the command of an older release, or its switch of level', () => {
    const one = oldLog().append({ from: idOn(2) })
    assert.equal(one.append({ kind: EntryKind.UPGRADE, number: 1, voters: [8] }).kernel.log.features.level, 8)
  })

  it('and continues if its owner takes the report', () => {
    const violations: string[] = []
    const { kernel } = new LoneKernel(1, { assertionFailed: violation => violations.push(violation) })
    assert.doesNotThrow(() => kernel.follow())
    assert.deepEqual(violations, ['a replica follows a log during an election'])
  })
})
