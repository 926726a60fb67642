// Transfers, compaction and restarts in steps: replicas on the real storage code, on a ring that the test turns by
// hand.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldReader } from '../../../../src/connection/codecs/fields.js'
import { bytesOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { EntryKind, readEntry } from '../../../../src/replication/consensus/log.js'
import { isStateChunk } from '../../../../src/replication/consensus/messages.js'
import { STALL_TICKS } from '../../../../src/replication/consensus/stalled-voters.js'
import { RECEIVER_TIMEOUT_TICKS, UNDECODED_BYTES_MAX } from '../../../../src/replication/consensus/transfer/donor.js'
import { RECENT_BYTES_MAX, RecentEntries } from '../../../../src/replication/consensus/transfer/recent-entries.js'
import { MAX_BACKLOG_BYTES } from '../../../../src/replication/consensus/transfer/transfer.js'
import { SimulatedFiles } from '../../../support/replication/simulated-files.js'
import { Counter, type Process, Ring } from '../../../support/replication/stepped-ring.js'
import { open, SELF, settle, TERM } from '../../../support/replication/stored-writer.js'

/** Three replicas with 20 commands. */
async function cluster(isDurable: boolean, ring = new Ring()): Promise<[Ring, Process, Process, Process]> {
  const create = (nodeId: number): Promise<Process> => ring.create(nodeId, isDurable ? new SimulatedFiles() : undefined)
  const members = [await create(1), await create(2), await create(3)] as const
  ring.form(...members)
  await ring.ready()
  await ring.write(members[0], 20)
  return [ring, ...members]
}

/** Node 3 has restarted from a directory with 21 entries, and no other replica has the entries that it lacks. */
async function staleReplica(): Promise<[Ring, Process, Process, Process]> {
  const [ring, one, two, three] = await cluster(true)
  await ring.write(one, 1)
  const stale = await ring.restart(three)
  await ring.write(one, 9)
  const donor = await ring.create(1, new SimulatedFiles())
  ring.form(donor, two, three)
  await ring.ready()
  ring.form(donor, two, stale)
  await ring.until(() => stale.replica.activity === 'receiving')
  return [ring, donor, two, stale]
}

describe('a follower replica with durable storage', () => {
  it('applies a single entry only after its next disk write has started, but applies a batch immediately', async () => {
    const deferred: (() => void)[] = []
    const [ring, one, two] = await cluster(true, Object.assign(new Ring(), { deferred }))
    await ring.until(() => two.machine.count === 20)
    await ring.write(one, 1)
    assert.deepEqual([one.machine.count, two.machine.count], [21, 20])
    for (const call of deferred.splice(0)) call()
    assert.equal(two.machine.count, 21)

    for (let i = 0; i < 2; i++) one.replica.submit(Uint8Array.of(1), () => {}, assert.ifError)
    ring.flush()
    await ring.until(() => one.machine.count === 23)
    assert.equal(two.machine.count, 23)
  })

  it('applies a deferred entry before it answers a read', async () => {
    const [ring, one, two] = await cluster(true, Object.assign(new Ring(), { deferred: [] }))
    await ring.write(one, 1)
    const seen = [two.machine.count]
    two.replica.read(() => seen.push(two.machine.count), assert.ifError)
    ring.flush()
    assert.deepEqual(seen, [20, 21])
  })
})

describe('a voter whose disk writes make no progress', () => {
  it('counts as stalled after lagging for a few seconds, until it makes progress again', async () => {
    const [ring, one, two] = await cluster(true)
    const stalledAfter = (ticks: number) => {
      for (let i = 0; i < ticks; i++) one.replica.confirmationsTimedOut()
      return one.replica.status.stalledVoters
    }
    const isStored = () => ring.until(() => stalledAfter(STALL_TICKS + 1).length === 0)
    await isStored()
    one.replica.submit(Uint8Array.of(1), () => {}, assert.ifError)
    while (one.replica.pending > 0) {
      for (const each of [one, two]) ring.send(each)
      await settle()
    }
    assert.deepEqual(stalledAfter(STALL_TICKS), [])
    assert.deepEqual(stalledAfter(1), [3])
    await isStored()
  })
})

describe('a state transfer', () => {
  it('replaces a stored state without loading it, while writes commit', async () => {
    const [ring, , two, stale] = await staleReplica()
    await ring.write(two, 10)
    assert.equal(stale.replica.activity, 'receiving')
    await ring.ready()
    assert.deepEqual([stale.machine.count, stale.machine.installs], [40, 1])
  })

  it('sends no further chunk while none is delivered', async () => {
    const [, { replica }] = await staleReplica()
    const chunksSent = (): number => {
      let count = 0
      for (let bytes = replica.take(); bytes !== undefined; bytes = replica.take()) if (isStateChunk(bytes)) count++
      return count
    }
    assert.equal(chunksSent(), 1)
    for (let tick = 0; tick < 3; tick++) replica.confirmationsTimedOut()
    assert.equal(chunksSent(), 0)
  })

  it("releases its snapshot, and leaves the receiver's old state intact, when it is aborted", async () => {
    const [ring, donor, two, stale] = await staleReplica()
    await ring.write(two, 10)
    assert.equal(donor.machine.openViews, 1)
    ring.form(stale)
    assert.equal(donor.machine.openViews, 0)
    await ring.until(() => stale.replica.activity === undefined)
    assert.equal(stale.machine.count, 20, 'the last entry is not known to be committed')
  })

  it('drops the commands that the receiver has not yet applied if the ring changes while it catches up', async () => {
    const [ring, donor, two, stale] = await staleReplica()
    await ring.write(two, 10)
    await ring.until(() => stale.replica.activity === 'catching up')
    stale.step?.()
    ring.form(stale)
    await ring.until(() => stale.replica.activity === undefined)
    assert.ok(stale.machine.count >= 30 && stale.machine.count < 40)
    const restarted = await ring.restart(stale)
    ring.form(donor, two, restarted)
    await ring.ready()
    assert.equal(restarted.machine.count, 40)
  })

  it('that is incomplete does not count in an election if another replica on that node has committed more', async () => {
    const [ring, one, two, three] = await cluster(false)
    const sibling = await ring.create(2)
    ring.form(one, two, sibling)
    await ring.until(() => sibling.replica.activity === 'receiving')
    await ring.write(two, 10)
    await ring.until(() => sibling.replica.activity === 'catching up')
    ring.form(sibling, three)
    await ring.until(() => three.replica.blockingReason?.kind === 'memory')
  })

  it('keeps all buffered commands across a ring change if the third voter is only a witness', async () => {
    const [ring, one, , witness] = await cluster(false, Object.assign(new Ring(), { witnessNode: 3 }))
    const empty = await ring.create(2)
    ring.form(one, empty, witness)
    await ring.until(() => empty.replica.activity === 'receiving')
    await ring.write(one, 10)
    await ring.until(() => empty.replica.activity === 'catching up')
    assert.ok(empty.machine.count < 30)
    ring.form(empty, witness)
    ring.form(one, empty, witness)
    await ring.until(() => empty.machine.count === 30)
    assert.equal(empty.machine.installs, 1)
  })

  it('slows writers that would overflow its buffer of new commands, unless the sender of the state stalls', async () => {
    const [ring, one, two] = await cluster(false)
    const empty = await ring.create(3)
    ring.form(one, two, empty)
    await ring.until(() => empty.replica.activity === 'receiving')
    await ring.write(two, 2)
    const command = new Uint8Array(100_000)
    for (let bytes = 0; two.replica.pending === 0; bytes += command.length) {
      assert.ok(bytes < MAX_BACKLOG_BYTES / 2)
      two.replica.submit(command, () => {}, assert.ifError)
      while (ring.send(two));
    }
    for (let second = 0; second < 2; second++) two.replica.confirmationsTimedOut()
    while (ring.send(two));
    assert.equal(two.replica.pending, 0)
    await ring.ready()
    assert.equal(empty.machine.count, two.machine.count)
  })
})

describe('the receiver of a state transfer that decodes slowly', () => {
  const stepBytes = UNDECODED_BYTES_MAX / 16

  /** The state has 24 chunks, and node 3 has decoded none. */
  async function slowTransfer(): Promise<[Ring, Process, Process, Process]> {
    const [ring, donor, two] = await cluster(false, Object.assign(new Ring(), { stepBytes }))
    donor.machine.stateBytes = 23.5 * stepBytes
    const slow = await ring.create(3)
    ring.form(donor, two, slow)
    ring.flush()
    return [ring, donor, two, slow]
  }

  it('is sent one more chunk for each chunk that it decodes', async () => {
    const [ring, donor, , slow] = await slowTransfer()
    let steps = 0
    for (; donor.machine.openViews > 0 && slow.step?.(); steps++) ring.flush()
    assert.equal(steps, 1 + 24 - 16, 'the first step only asks for input')
    await ring.ready()
    assert.equal(slow.machine.count, 20)
  })

  it('never makes writers wait', async () => {
    const [ring, , two] = await slowTransfer()
    const command = new Uint8Array(100_000)
    for (let bytes = 0; bytes < 0.7 * MAX_BACKLOG_BYTES; bytes += command.length) {
      two.replica.submit(command, () => {}, assert.ifError)
      ring.flush()
      assert.equal(two.replica.pending, 0)
    }
  })

  it("does not keep the sender's snapshot open once it stops responding", async () => {
    const [ring, donor] = await slowTransfer()
    for (let tick = 0; tick < RECEIVER_TIMEOUT_TICKS; tick++) {
      assert.equal(donor.machine.openViews, 1)
      donor.replica.confirmationsTimedOut()
      ring.flush()
    }
    assert.equal(donor.machine.openViews, 0)
  })

  it('does not delay the transfer to another member', async () => {
    const [ring, donor, two, slow] = await slowTransfer()
    const next = await ring.create(2)
    ring.change(donor, two, slow, next)
    assert.deepEqual([slow.replica.activity === 'receiving', next.replica.activity], [false, 'receiving'])
  })

  it('is sent all chunks at once if it is needed for commits', async () => {
    const [ring, donor, , slow] = await slowTransfer()
    ring.change(donor, slow)
    assert.equal(donor.machine.openViews, 0)
  })
})

describe('a restarted replica', () => {
  it('replays its log one step at a time, and becomes active only at the end', async () => {
    const [ring, one, two, three] = await cluster(true)
    const restarted = await ring.restart(three)
    ring.form(one, two, restarted)
    const counts = new Set<number>()
    await ring.until(() => counts.add(restarted.machine.count) && restarted.replica.state === 'active')
    assert.deepEqual([counts.size, restarted.machine.count], [21, 20])
  })
})

describe('a snapshot that is being written to a hung disk', () => {
  it('releases its view of the state when too many log entries are waiting', async () => {
    const files = new SimulatedFiles()
    const { writer } = await open(files)
    writer.begin()
    await settle()
    files.open = () => new Promise(() => {})
    const machine = new Counter()
    writer.directory.startImage(1, 0)({ history: new Uint8Array(), state: machine.openSnapshot() })
    await settle()
    assert.equal(machine.openViews, 1)
    writer.directory.append({ entry: entryOf(1, new Uint8Array(MAX_BACKLOG_BYTES)), index: 1, committed: 0 })
    assert.equal(machine.openViews, 0)
  })
})

function entryOf(number: number, data: Uint8Array): ReturnType<typeof readEntry> {
  return { kind: EntryKind.COMMAND, term: TERM, from: SELF, number, data, voters: [], members: [] }
}

describe('the buffer of recent log entries', () => {
  it('keeps entries intact for a state transfer while newer ones replace them', () => {
    const recent = new RecentEntries()
    const data = new Uint8Array(100_000)
    let index = 0
    const add = (count: number): void => {
      for (let i = 0; i < count; i++) recent.add(entryOf(++index, data), index, [index, 0])
    }
    add(30)
    const view = recent.after(27)
    add(RECENT_BYTES_MAX / data.length + 30)
    const fields = new FieldReader(bytesOf(view))
    assert.deepEqual(
      fields.list(1, () => readEntry(fields).number),
      [28, 29, 30],
    )
    assert.deepEqual(
      [27, index - 1, index].map(length => recent.checksumAt(length)),
      [undefined, [index, 0], undefined],
    )
  })
})
