// Which side a node believes when a cut separates one of our nodes from a C daemon. The tests simulate the C daemon.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EMPTY_NOTES, type Join } from '../../../../../src/base/wire/generation.js'
import { form, joinBytes } from '../../../../support/engine/formed-ring.js'
import { FAST } from '../../../../support/engine/ring-network.js'
import { Traffic } from '../../../../support/engine/ring-traffic.js'

const ALL = [1, 2, 3]
const COMMIT_TOKEN = 4

/** The next node in the ring does not hear the C daemon, whose joins list it as failed from `failsAfterMs` on. */
function membersAfterCut(daemon: number, failsAfterMs = Number.POSITIVE_INFINITY, cutsAreMutual = false) {
  const { network, members } = form(ALL)
  const [deaf, third] = [members[daemon % 3]!, members[(daemon + 1) % 3]!]
  const ringSeq = deaf.ring.ring.seq
  network.cutsAreMutual = cutsAreMutual
  network.pass = from => from !== daemon
  deaf.ring.interfaceChanged(network.now)
  for (let ms = 0; ms < 2 * FAST.consensusMs; ms += FAST.joinMs) {
    const failedList = ms < failsAfterMs ? [] : [deaf.nodeId]
    network.inject(joinBytes({ systemFrom: daemon, procList: ALL, failedList, ringSeq }), third.nodeId)
    network.run(FAST.joinMs)
  }
  return [deaf.ring.members, third.ring.members]
}

describe("when a C daemon's packets do not reach one corosync-ts node,", () => {
  const WITHOUT_C = [2, 3]

  it('the C daemon is excluded from the ring, although it has the lower node id', () => {
    assert.deepEqual(membersAfterCut(1), [WITHOUT_C, WITHOUT_C])
  })

  it('the C daemon is excluded even if it declares that node failed slightly earlier than the reverse', () => {
    assert.deepEqual(membersAfterCut(1, FAST.consensusMs - FAST.joinMs), [WITHOUT_C, WITHOUT_C])
  })

  it('that node is excluded if the C daemon is the first to declare it failed, and does so repeatedly', () => {
    const [deaf] = membersAfterCut(1, FAST.consensusMs - 3 * FAST.joinMs)
    assert.deepEqual(deaf, [2])
  })

  it('the C daemon stays in the ring if the link fails in both directions, despite its higher node id', () => {
    const [mutual] = membersAfterCut(3, Number.POSITIVE_INFINITY, true)
    const [oneWay] = membersAfterCut(3)
    assert.deepEqual({ mutual, oneWay }, { mutual: [1], oneWay: [1, 2] })
  })
})

describe('a C daemon whose packets do not reach two corosync-ts nodes (1 and 2)', () => {
  for (const listed of [[1, 2], [2]]) {
    it(`is excluded, even if it is the first to repeatedly declare node ${listed.join(' and node ')} failed`, () => {
      const { network, members } = form([...ALL, 4])
      const ringSeq = members[0]!.ring.ring.seq
      network.pass = from => from !== 4
      members[1]!.ring.interfaceChanged(network.now)
      for (let ms = 0; ms < 2 * FAST.consensusMs; ms += FAST.joinMs) {
        const failedList = ms < FAST.consensusMs - 3 * FAST.joinMs ? [] : listed
        network.inject(joinBytes({ systemFrom: 4, procList: [...ALL, 4], failedList, ringSeq }), 3)
        network.run(FAST.joinMs)
      }
      assert.deepEqual(
        members.slice(0, 3).map(member => member.ring.members),
        [ALL, ALL, ALL],
      )
    })
  }
})

describe('when two nodes declare each other failed, a third node', () => {
  /** Node 1 is in COMMIT with all three when node 3 lists node 2. After `laterMs`, node 2 answers and calls it back. */
  function failedAtThirdNode(ring: number[], laterMs: number) {
    const { network, members } = form(ring)
    const node = members[0]!
    const ringSeq = node.ring.ring.seq
    network.pass = (_from, _to, bytes) => bytes[3] !== COMMIT_TOKEN
    for (let ms = 0; ms < 3 * FAST.joinMs; ms += FAST.joinMs) {
      network.inject(joinBytes({ systemFrom: 3, procList: ALL, ringSeq }))
      network.run(FAST.joinMs)
    }
    assert.equal(node.ring.state, 'commit')

    const traffic = new Traffic(network, () => false)
    network.run(1)
    const first = joinBytes({ systemFrom: 3, procList: ALL, failedList: [2], ringSeq })
    network.inject(first, 1)
    network.run(laterMs)
    network.inject(joinBytes({ systemFrom: 2, procList: ALL, failedList: [3], ringSeq: node.ring.ring.seq }), 1)
    network.inject(first, 1, 1)
    network.run(2)
    return traffic.joins.findLast(join => join.from === 1)?.message.failedList
  }

  it('believes the node that made its claim first, even if that join message arrived during COMMIT', () => {
    assert.deepEqual(failedAtThirdNode(ALL, 1), [2])
  })

  it('believes the later claim if the earlier claim is no longer repeated', () => {
    assert.deepEqual(failedAtThirdNode(ALL, 4 * FAST.joinMs), [3])
  })

  it('sides with a ring member against a non-member whose claim arrived first', () => {
    assert.deepEqual(failedAtThirdNode([1, 2], 1), [3])
  })
})

describe("a C daemon outside the ring that declares the ring's members failed at every merge attempt", () => {
  const ROUND_MS = FAST.tokenTimeoutMs + FAST.consensusMs

  /** Returns the rounds before the ring answers. */
  function attempt({ network, members }: ReturnType<typeof form>, ids: number[], more: Partial<Join> = {}) {
    const say = (failedList: number[]) => {
      assert.ok(network.now < 100 * ROUND_MS)
      network.inject(joinBytes({ systemFrom: 3, procList: [...ids, 3], failedList, ringSeq: 4, ...more }))
      network.run(FAST.joinMs)
    }
    const works = () => members[0]!.ring.state === 'operational'
    const since = network.now
    while (works()) say([])
    const rounds = Math.round((network.now - since) / ROUND_MS)
    while (!works()) say(ids)
    return rounds
  }

  function pausesOf(ids: number[], ring = form(ids)) {
    return Array.from({ length: 6 }, () => attempt(ring, ids))
  }

  it('is answered immediately the first two times, and then with a backoff of 2, 4 and at most 8 rounds', () => {
    assert.deepEqual(pausesOf([1, 2]), [0, 0, 2, 4, 8, 8])
  })

  it('is always answered without backoff by a ring that is no larger than its own', () => {
    assert.deepEqual(pausesOf([1]), [0, 0, 0, 0, 0, 0])
  })

  it('causes no merge backoff for a corosync-ts node that replaces it', () => {
    const ring = form([1, 2])
    pausesOf([1, 2], ring)
    assert.equal(attempt(ring, [1, 2], { notes: EMPTY_NOTES }), 0)
  })

  it('gets no additional backoff for having left the ring cleanly before', () => {
    const ring = form(ALL)
    ring.members[2]!.ring.leave(ring.network.now)
    ring.network.run(1)
    ring.network.pass = (from, to) => from !== 3 && to !== 3
    ring.network.run(ROUND_MS)
    assert.deepEqual(ring.members[0]!.ring.members, [1, 2])
    assert.deepEqual(pausesOf([1, 2], ring), [0, 0, 2, 4, 8, 8])
  })
})

describe('a node that withdraws from a forming ring in favour of other nodes', () => {
  it('sends joins with the next ring sequence number, so that older releases and C daemons leave COMMIT', () => {
    const { network, members } = form([...ALL, 4])
    const traffic = new Traffic(network, (from, to) => to !== 4 || from === 2 || from === 4)
    network.run(FAST.tokenTimeoutMs + 2 * FAST.consensusMs)
    const first = traffic.joins.findIndex(({ message }) => message.notes?.yieldsTo.length)
    const before = Math.max(...traffic.joins.slice(0, first).map(({ message }) => message.ringSeq))
    assert.deepEqual([traffic.joins[first]?.from, traffic.joins[first]?.message.ringSeq], [4, before + 4])
    assert.deepEqual(members[0]!.ring.members, ALL)
  })
})
