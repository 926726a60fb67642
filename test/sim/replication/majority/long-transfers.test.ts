// State transfers that take longer than the time between two disturbances of an unchanged ring.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  ELECTION_TIMEOUT_TICKS,
  SNAPSHOT_TIMEOUT_TICKS,
} from '../../../../src/replication/consensus/election-timeout.js'
import { RESUME_TIMEOUT_TICKS } from '../../../../src/replication/consensus/transfer/sent-transfers.js'
import { MAX_BACKLOG_BYTES } from '../../../../src/replication/consensus/transfer/transfer.js'
import { Prng } from '../../../../src/sim/prng.js'
import {
  BLOCK_SECONDS,
  block,
  PERIOD_SECONDS,
  periodically,
  SETTINGS,
  Site,
  TRANSFER_SECONDS,
} from '../../../support/replication/long-transfers.js'
import { type Process, Ring } from '../../../support/replication/stepped-ring.js'

for (const [name, settings] of Object.entries(SETTINGS))
  describe(`a long state transfer of ${name}`, () => {
    // Behind C daemons, nothing is delivered until a blocked member is excluded.
    const limitSeconds = settings.isAgreed ? 3 * TRANSFER_SECONDS : TRANSFER_SECONDS + 2 * BLOCK_SECONDS

    it('completes while the lowest holder blocks periodically, and causes no election', async () => {
      const site = await Site.start(settings)
      const receiver = await site.startTransferFromTwo()
      const { timeouts } = site.ring
      const disturb = periodically(() => block(site.on(1), 2 * BLOCK_SECONDS))
      await site.expectState(receiver, limitSeconds, disturb)
      assert.equal(site.ring.timeouts, timeouts)
      await site.finish()
    })

    it('outlasts the elections that a blocked leader causes when another process leaves', async () => {
      const site = await Site.start(settings)
      const receiver = await site.startTransferFromTwo()
      await site.expectState(receiver, limitSeconds, async second => {
        if (second % PERIOD_SECONDS !== 3) return
        block(site.on(1), 2 * BLOCK_SECONDS)
        const leaving = site.on(3)
        if (leaving !== undefined) site.leave(leaving)
      })
      await site.finish()
    })

    async function completesWhileBlocking(nodeId: number): Promise<void> {
      const site = await Site.start(settings)
      const receiver = await site.restart(5)
      const disturb = periodically(() => block(site.on(nodeId)))
      await site.expectState(receiver, 2 * TRANSFER_SECONDS, disturb)
      await site.finish()
    }

    it('completes while another holder blocks periodically', () => completesWhileBlocking(3))

    it('completes while its receiver blocks periodically', () => completesWhileBlocking(5))

    it('outlasts the views of a replica whose events overflow again and again', async () => {
      const site = await Site.start(settings)
      const receiver = await site.restart(5)
      await site.expectState(
        receiver,
        TRANSFER_SECONDS + 10,
        second => second % 5 === 3 && site.ring.overflow(site.on(3)),
      )
      await site.finish()
    })

    it('completes although all possible donors block periodically', async () => {
      const site = await Site.start(settings)
      const receiver = await site.restart(5)
      await site.expectState(receiver, 6 * TRANSFER_SECONDS, second => {
        const donor = site.ring.members.find(({ replica }) => replica.activity === 'sending')
        if (donor !== undefined && second % PERIOD_SECONDS === 3) block(donor)
      })
      await site.finish()
    })

    it('is resumed for each of its receivers', async () => {
      const site = await Site.start(settings)
      const receivers = [await site.restart(5), await site.restart(3)]
      const extra = await site.join(2)
      const disturb = (second: number) => second % 9 === 3 && site.ring.overflow(extra)
      for (const receiver of receivers) await site.expectState(receiver, TRANSFER_SECONDS + 10, disturb)
      await site.finish()
    })

    it('gets another donor after one election timeout if its donor is frozen', async () => {
      const site = await Site.start(settings)
      const receiver = await site.restart(5)
      await site.pass(5)
      block(site.on(1), 2 * TRANSFER_SECONDS)
      await site.pass(ELECTION_TIMEOUT_TICKS + 2)
      assert.equal(site.on(2).replica.activity, 'sending')
      await site.expectState(receiver, TRANSFER_SECONDS + 5)
      await site.finish()
    })

    it('gets another donor if its donor freezes just as it is interrupted', async () => {
      const site = await Site.start(settings)
      const receiver = await site.restart(5)
      await site.pass(5)
      block(site.on(1), 2 * TRANSFER_SECONDS)
      site.ring.overflow(site.on(3))
      // Node 3 may need a snapshot first.
      await site.expectState(receiver, (settings.isDurable ? 1 : 2) * TRANSFER_SECONDS + 4 * ELECTION_TIMEOUT_TICKS)
      await site.finish()
    })

    it('leaves all replicas with the same state under random disturbances', async () => {
      for (let seed = 1; seed <= 5; seed++) {
        const prng = new Prng(seed, name)
        const site = await Site.start(settings)
        const receiver = await site.restart(5)
        await site.expectState(receiver, 6 * TRANSFER_SECONDS, async second => {
          const other = site.on(prng.pick([2, 3]))
          if (second < 2 || !prng.chance(0.2)) return
          const fault = prng.pick(['block', 'block', 'overflow', 'restart'])
          if (fault === 'block') block(prng.pick([other, receiver]), 1 + prng.int(BLOCK_SECONDS))
          else if (fault === 'overflow') site.ring.overflow(site.on(3))
          else await site.restart(3)
        })
        await site.finish()
      }
    })
  })

describe('an interrupted state transfer', () => {
  it('of missed entries is resumed too', async () => {
    const site = await Site.start({ isDurable: true })
    const { ring } = site
    const stale = await ring.restart(site.on(5))
    site.leave(site.on(5))
    site.on(1).replica.submit(new Uint8Array(site.stateBytes), () => {}, assert.ifError)
    await site.pass(1)
    ring.setMembers([...ring.members, stale])
    await site.pass(2)
    for (let second = 0; !stale.replica.status.isReady; second++) {
      assert.ok(second < TRANSFER_SECONDS + 20)
      if (second % 7 === 3) ring.overflow(site.on(3))
      await site.pass(1)
    }
    assert.equal(stale.machine.installs, 1, 'only the state from its own disk')
    assert.ok(stale.machine.count > TRANSFER_SECONDS)
  })

  it('keeps its backlog if a view ends while the receiver catches up', async () => {
    const site = await Site.start({})
    const { ring } = site
    const receiver = await site.restart(5)
    await ring.until(() => receiver.replica.activity === 'receiving')
    await ring.write(site.on(2), 50)
    await ring.until(() => receiver.replica.activity === 'catching up')
    ring.overflow(site.on(3))
    ring.flush()
    await ring.ready()
    assert.deepEqual([receiver.machine.count, receiver.machine.installs], [53, 1])
  })

  it('continues for a receiver that is excluded while another one gets the chunks', async () => {
    const site = await Site.start({ isDurable: true, isAgreed: true })
    const [receiver] = [await site.restart(5), await site.restart(3)]
    await site.pass(5)
    block(receiver, 10)
    await site.expectState(receiver, TRANSFER_SECONDS + 5)
    await site.finish()
  })

  it('is released by its donor if the receiver never returns', async () => {
    const site = await Site.start({ isDurable: true, isAgreed: true })
    const receiver = await site.restart(5)
    await site.pass(5)
    block(receiver, 2 * RESUME_TIMEOUT_TICKS)
    await site.pass(RESUME_TIMEOUT_TICKS)
    assert.equal(site.on(1).machine.openViews, 1)
    await site.pass(5)
    assert.equal(site.on(1).machine.openViews, 0)
    await site.finish()
  })

  it('starts again if its donor has more entries to send than a backlog may hold', async () => {
    const site = await Site.start({ isAgreed: true })
    const receiver = await site.restart(5)
    await site.pass(5)
    block(receiver, 10)
    await site.pass(5)
    const command = new Uint8Array(MAX_BACKLOG_BYTES / 60)
    for (let i = 0; i < 70; i++) site.on(2).replica.submit(command, () => {}, assert.ifError)
    await site.expectState(receiver, TRANSFER_SECONDS + 10)
    await site.pass(1)
    assert.equal(receiver.machine.count, site.on(1).machine.count)
  })
})

describe('an election while a second replica on the node of the leader catches up', () => {
  /** The leader is blocked while node 2 starts a process, and resumes just as the others have timed it out. */
  async function play(isCaughtUp: boolean): Promise<Process> {
    const ring = new Ring()
    const [leader, two, three] = [await ring.create(1), await ring.create(2), await ring.create(3)]
    ring.form(leader, two, three)
    await ring.ready()
    const [sibling, joiner] = [await ring.create(1), await ring.create(2)]
    ring.setMembers([...ring.members, sibling])
    await ring.until(() => sibling.replica.activity === 'receiving')
    for (let i = 0; i < 50; i++) three.replica.submit(Uint8Array.of(1), () => {}, assert.ifError)
    while (ring.send(three));
    await ring.until(() => sibling.replica.activity === 'catching up')
    block(leader)
    ring.setMembers([...ring.members, joiner])
    const awake = [two, three, sibling, joiner]
    for (let second = 0; ring.timeouts === 0; second++) {
      assert.ok(second < 3 * ELECTION_TIMEOUT_TICKS)
      while (awake.filter(member => ring.send(member)).length > 0);
      for (const { replica } of awake) {
        if (replica.awaitsReplies) replica.repliesTimedOut()
        replica.confirmationsTimedOut()
      }
    }
    if (isCaughtUp) while (sibling.step?.());
    leader.blockedSeconds = 0
    for (const event of leader.unread.splice(0)) event()
    ring.flush()
    await ring.ready()
    await ring.write(leader, 1)
    await ring.until(() => ring.members.every(({ machine }) => machine.count === 51))
    return leader
  }

  it('leaves the leader its log', async () => {
    assert.equal((await play(false)).machine.installs, 0)
  })

  it('is repeated if the leader has given up its log since its report', async () => {
    assert.equal((await play(true)).machine.installs, 1)
  })
})

describe('writers that keep pace with a state transfer', () => {
  it('get no new credit when another process leaves', async () => {
    const site = await Site.start({})
    const { ring } = site
    await site.restart(5)
    await site.pass(1)
    const writer = site.on(2)
    const command = new Uint8Array(500_000)
    while (writer.replica.pending === 0) {
      writer.replica.submit(command, () => {}, assert.ifError)
      while (ring.send(writer));
    }
    site.leave(site.on(3))
    while (ring.send(writer));
    assert.equal(writer.replica.pending, 1)
  })
})

describe("an application's synchronous snapshot()", () => {
  async function slowSnapshots(seconds: number, isAgreed = false): Promise<[Site, Process]> {
    const site = await Site.start({ isApplication: true, isAgreed })
    for (const member of site.ring.members) member.machine.onSnapshot = () => block(member, seconds)
    return [site, await site.restart(5)]
  }

  it('may take 30 s, while the other replicas commit', async () => {
    const [site, receiver] = await slowSnapshots(SNAPSHOT_TIMEOUT_TICKS - 1)
    await site.pass(SNAPSHOT_TIMEOUT_TICKS - 1)
    assert.equal(site.acknowledged, SNAPSHOT_TIMEOUT_TICKS - 1)
    await site.expectState(receiver, TRANSFER_SECONDS + 2)
    assert.equal(site.ring.timeouts, 0)
    await site.finish()
  })

  it('may take as long behind C daemons', async () => {
    const [site, receiver] = await slowSnapshots(SNAPSHOT_TIMEOUT_TICKS - 1, true)
    await site.expectState(receiver, SNAPSHOT_TIMEOUT_TICKS + TRANSFER_SECONDS + 2)
    assert.equal(site.on(1).blockedSeconds, 0, 'it takes no second snapshot')
    await site.finish()
  })

  it('is given up after that time, and the next donor gets longer', async () => {
    const [site, receiver] = await slowSnapshots(SNAPSHOT_TIMEOUT_TICKS + 10)
    await site.pass(SNAPSHOT_TIMEOUT_TICKS + 2)
    assert.ok(site.on(2).blockedSeconds > 0)
    await site.expectState(receiver, SNAPSHOT_TIMEOUT_TICKS + TRANSFER_SECONDS + 12)
  })
})
