import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type DiskReport, isSuperseded, reportEntry, reportIn } from '../../../../src/node/membership/disks.js'
import { FirstContact, MUTE_PEER_MS, REPLIES_MS } from '../../../../src/node/membership/first-contact.js'
import { givenList } from '../../../../src/node/membership/node-list.js'
import { Isolation } from '../../../../src/runtime/executive/isolation.js'

const [OLD, NEW, PEER] = [30, 31, 10]

/** The report of a replica with the directory `disk`, whose log records `recorded` for node 3. */
function report(disk: number, recorded: number | undefined, index: number, era = 0): DiskReport {
  const term = { era, seq: 8, nodeId: 1, round: 0 }
  return { origin: '0.1.2', term, index, disk, recorded: recorded === undefined ? [] : [{ nodeId: 3, disk: recorded }] }
}

describe('the disk identity of a node', () => {
  const old = report(OLD, OLD, 5)
  const member = report(PEER, NEW, 9)

  it('is replaced once a newer replicated log records a different disk for that node', () => {
    assert.equal(isSuperseded(3, old, member), true)
    assert.equal(isSuperseded(3, old, report(PEER, OLD, 9)), false)
    // The old directory has lost its vote, but the new one has none yet.
    assert.equal(isSuperseded(3, old, report(PEER, undefined, 8)), false)
    assert.equal(isSuperseded(3, old, undefined), false)
  })

  it('is not replaced by an outdated report from a node that missed the disk replacement', () => {
    assert.equal(isSuperseded(3, report(NEW, NEW, 9), report(PEER, OLD, 5)), false)
  })

  it('is not treated as outdated while the node waits to become a voter', () => {
    assert.equal(isSuperseded(3, report(NEW, OLD, 5), report(PEER, OLD, 7)), false)
  })

  it('is not compared with the disks of an unrelated replicated state', () => {
    assert.equal(isSuperseded(3, old, { ...member, origin: '1700.1.2' }), false)
  })

  it('becomes valid again after a forced recovery on that disk', () => {
    assert.equal(isSuperseded(3, report(OLD, OLD, 6, 1), member), false)
  })

  it('is sent in the address list of a hello message, and is ignored if malformed', () => {
    const hello = { kind: 'hello', clusterName: '', nodeId: 3, id: givenList([], 0).id, isReply: false } as const
    const read = (...addresses: { nodeId: number; address: string }[]) =>
      reportIn({ ...hello, addresses, list: undefined })
    const entry = reportEntry(old)
    assert.deepEqual(read({ nodeId: 3, address: '10.0.0.3' }, entry), old)
    for (const address of ['', '10.0.0.3', entry.address.slice(0, -8)])
      assert.equal(read({ ...entry, address }), undefined)
  })
})

describe('the isolation of a starting node from ring traffic', () => {
  const PEERS = [1, 2]
  const asking = (hasDisk: boolean) => {
    const contact = new FirstContact()
    contact.peerReplied(0, 1)
    assert.equal(contact.completes(0, []), false)
    contact.opened(0, hasDisk)
    return contact
  }

  it('ends when all peers have replied since the node read its disk', () => {
    const contact = asking(true)
    contact.peerReplied(1, 2)
    assert.equal(contact.completes(1, PEERS), false)
    assert.equal(contact.dueAt, 1 + REPLIES_MS)
    contact.peerReplied(2, 1)
    assert.deepEqual([contact.completes(2, PEERS), contact.completes(2, PEERS)], [true, false])
  })

  it('lasts until the node has heard from a peer, unless the node has no disk', () => {
    assert.equal(asking(false).completes(REPLIES_MS, PEERS), true)
    const contact = asking(true)
    assert.equal(contact.completes(1e9, PEERS), false)
    contact.peerSeen(1e9)
    assert.equal(contact.completes(1e9 + MUTE_PEER_MS - 1, PEERS), false)
    assert.equal(contact.completes(1e9 + MUTE_PEER_MS, PEERS), true)
  })

  it("has a timeout in the engine, which does not depend on the application's event loop", () => {
    const calls: string[] = []
    const isolation = new Isolation(true, {
      ringTraffic: () => calls.push('traffic'),
      connect: () => calls.push('connect'),
    })
    for (const now of [10, 20]) isolation.packetDropped(now)
    assert.equal(isolation.deadline, Number.POSITIVE_INFINITY)
    isolation.limit(100, 2000)
    assert.equal(isolation.deadline, 2100)
    isolation.end()
    isolation.end()
    assert.deepEqual([calls, isolation.deadline], [['traffic', 'connect'], Number.POSITIVE_INFINITY])
  })
})
