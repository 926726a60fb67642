import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createJoin, type Join, PROCESSOR_COUNT_MAX } from '../../../../../src/base/wire/generation.js'
import { GatherSets } from '../../../../../src/engine/totem/membership/gather-sets.js'

function join(systemFrom: number, procList: number[], failedList: number[], ringSeq = 8): Join {
  return { ...createJoin(), nodeId: systemFrom, systemFrom, procList, failedList, ringSeq }
}

/** Processor 1 in GATHER; its old ring was {1, 2}. */
const OLD_MEMBERS = [1, 2]

function gathering(): GatherSets {
  const sets = new GatherSets(1, (a, b) => a - b)
  for (const processor of [1, 2, 3]) sets.proc.add(processor)
  sets.resetConsensus()
  return sets
}

describe('a join message during GATHER', () => {
  it('is ignored if it comes from outside the old ring and lists a third node as failed', () => {
    const sets = gathering()
    assert.equal(sets.absorb(join(3, [1, 2, 3], [2]), OLD_MEMBERS, false), 'nothing')
    assert.deepEqual([...sets.failed], [])
  })

  it('adds a third node to the failed list if a member of the old ring lists it as failed', () => {
    const sets = gathering()
    assert.equal(sets.absorb(join(2, [1, 2, 3], [3]), OLD_MEMBERS, false), 'merged')
    assert.deepEqual([...sets.failed], [3])
    assert.equal(sets.absorb(join(2, [1, 2, 3], [3]), OLD_MEMBERS, false), 'same')
  })

  it('puts its sender in the failed list if it lists this node as failed', () => {
    const sets = gathering()
    assert.equal(sets.absorb(join(3, [2, 3], [1]), OLD_MEMBERS, false), 'merged')
    assert.deepEqual([...sets.failed], [3])
    assert.equal(sets.absorb(join(3, [2, 3], [1]), OLD_MEMBERS, false), 'nothing')
  })

  it('adds a node that it names for the first time to the candidate set', () => {
    const sets = gathering()
    assert.equal(sets.absorb(join(3, [1, 2, 3, 4], []), OLD_MEMBERS, false), 'merged')
    assert.deepEqual([...sets.proc], [1, 2, 3, 4])
  })
})

/** Processor 1 in GATHER; its old ring was {1, 2, 3, 4}, number 8. */
function gatheringAfter(failed: (sets: GatherSets) => void = () => {}): GatherSets {
  const sets = new GatherSets(1, (a, b) => a - b)
  for (const processor of MEMBERS) sets.proc.add(processor)
  sets.resetConsensus()
  failed(sets)
  sets.installed(MEMBERS, 8)
  sets.resetConsensus()
  return sets
}
const MEMBERS = [1, 2, 3, 4]

describe('the recorded reason why a node is in the Totem failed list', () => {
  it('is "silent" if the node does not reach consensus in time', () => {
    const sets = gatheringAfter()
    for (const sender of [2, 3]) sets.absorb(join(sender, MEMBERS, []), MEMBERS, false)
    assert.deepEqual(sets.failSilent(), [4])
    assert.deepEqual([...sets.grounds], [[4, { kind: 'silent' }]])
  })

  it('names the member that listed the node first, even if others list it later', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [4]), MEMBERS, false)
    sets.absorb(join(3, MEMBERS, [4]), MEMBERS, false)
    assert.deepEqual([...sets.grounds], [[4, { kind: 'told', by: 2 }]])
  })

  it('is "refuses" if that node lists the local node or another member as failed', () => {
    const sets = gatheringAfter()
    sets.absorb(join(4, MEMBERS, [1]), MEMBERS, false)
    assert.deepEqual([...sets.grounds], [[4, { kind: 'refuses', whom: [1] }]])

    const others = gathering()
    others.absorb(join(2, [1, 2, 3], [], 8), OLD_MEMBERS, false)
    // A non-member's failure list is not adopted, but its join does not count as agreement either.
    others.absorb(join(3, [1, 2, 3], [2], 8), OLD_MEMBERS, false)
    assert.deepEqual(others.failSilent(), [3])
    assert.deepEqual([...others.grounds], [[3, { kind: 'refuses', whom: [2] }]])
  })

  it('is "refuses" if that node sends join messages but does not react to the local node\'s joins', () => {
    const sets = gatheringAfter()
    for (const sender of [2, 3]) sets.absorb(join(sender, MEMBERS, []), MEMBERS, false)
    sets.didNotAnswer(3)
    sets.didNotAnswer(4)
    sets.failSilent()
    assert.deepEqual([...sets.grounds], [[4, { kind: 'refuses', whom: [1] }]])
  })

  it('is "silent" if the failure was learned from an outdated join message', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [4], 4), MEMBERS, false)
    sets.absorb(join(3, MEMBERS, [1], 4), MEMBERS, false)
    assert.deepEqual(
      [...sets.grounds],
      [
        [4, { kind: 'silent' }],
        [3, { kind: 'silent' }],
      ],
    )
  })

  it('is "silent" if the node announced its leave', () => {
    const sets = gatheringAfter()
    sets.absorb({ ...join(4, [1, 2, 3], [4]), leave: true }, MEMBERS, false)
    assert.deepEqual([...sets.grounds], [[4, { kind: 'silent' }]])
  })

  it('no longer names the reporting member after a ring was lost in RECOVERY', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [4]), MEMBERS, false)
    sets.absorb(join(3, MEMBERS, [1]), MEMBERS, false)
    sets.forgetTellers()
    assert.deepEqual(
      [...sets.grounds],
      [
        [4, { kind: 'silent' }],
        [3, { kind: 'refuses', whom: [1] }],
      ],
    )
  })

  it('no longer names a reporting member that has restarted, even if it lists the failure again', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [4]), MEMBERS, false)
    sets.forgetTellers(3)
    assert.deepEqual(sets.grounds.get(4), { kind: 'told', by: 2 })
    sets.forgetTellers(2)
    sets.absorb(join(2, MEMBERS, [4], 13), MEMBERS, false)
    assert.deepEqual(sets.grounds.get(4), { kind: 'silent' })
  })

  it('does not name a non-member that may have learned of the failure from this node', () => {
    const majority = {
      largestSet: () => [],
      mayBeOutvoted: () => false,
      accusedFirst: () => false,
      isMajorityVerdict: () => true,
    }
    const groundsAfter = (rings: number[][]) => {
      const sets = gatheringAfter()
      sets.failProved([4])
      sets.announced()
      for (const members of rings) sets.installed(members, 12)
      sets.absorb(join(2, MEMBERS, [4]), [1], false, majority)
      return sets.grounds.get(4)
    }
    assert.deepEqual(groundsAfter([[1]]), { kind: 'silent' })
    assert.deepEqual(groundsAfter([[1], [1, 3], [1]]), { kind: 'silent' })
    assert.deepEqual(groundsAfter([[1, 2], [1]]), { kind: 'told', by: 2 })
  })

  it('is cleared when the new ring is installed', () => {
    const sets = gatheringAfter(sets => sets.failSilent())
    assert.deepEqual([...sets.grounds], [])
    assert.deepEqual([...sets.failed], [])
  })
})

describe('two nodes that list each other as failed', () => {
  it('are not both excluded: a third node sides with the one whose join arrived first', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [3]), MEMBERS, false)
    sets.absorb(join(3, MEMBERS, [2]), MEMBERS, false)
    sets.absorb(join(4, MEMBERS, [2]), MEMBERS, false)
    assert.deepEqual([...sets.failed], [3])
  })

  it('are both excluded if another member lists both as failed', () => {
    const sets = gatheringAfter()
    sets.absorb(join(2, MEMBERS, [3]), MEMBERS, false)
    sets.absorb(join(4, MEMBERS, [2, 3]), MEMBERS, false)
    assert.deepEqual([...sets.failed], [3, 2])
  })
})

describe('a join message that lists this node as failed', () => {
  it('is ignored for a while if a non-member sent it, but not if a member sent it', () => {
    const sets = gathering()
    assert.equal(sets.absorb(join(3, [1, 2, 3], [1]), OLD_MEMBERS, true), 'nothing')
    assert.deepEqual([...sets.failed], [])
    assert.equal(sets.absorb(join(2, [1, 2, 3], [1]), OLD_MEMBERS, true), 'merged')
    assert.deepEqual([...sets.failed], [2])
  })
})

describe('two nodes whose combined membership sets do not fit into one join message', () => {
  const nonMembers = (first: number, count: number) => Array.from({ length: count }, (_, index) => first + index)

  function naming(count: number): GatherSets {
    const sets = gathering()
    for (const nonMember of nonMembers(1000, count)) sets.proc.add(nonMember)
    return sets
  }

  it('converge, because the node with the larger set resets it to its old ring', () => {
    const sets = naming(300)
    const fewer = join(3, [1, 2, 3, ...nonMembers(2000, 200)], [])
    assert.ok(!sets.hasRoomFor(fewer))
    assert.ok(sets.startAgainFor(fewer, OLD_MEMBERS))
    assert.deepEqual([...sets.proc], OLD_MEMBERS)
    assert.equal(sets.absorb(fewer, OLD_MEMBERS, false), 'merged')
    assert.equal(sets.proc.size, 203)
  })

  it('do not both fall back to the membership of their old rings', () => {
    const mine = [1, 2, 3, ...nonMembers(1000, 300)]
    const theirs = [1, 2, 3, ...nonMembers(2000, 300)]
    const sets = naming(300)
    assert.ok(!sets.startAgainFor(join(3, theirs, []), OLD_MEMBERS))
    const other = new GatherSets(3, (a, b) => a - b)
    for (const processor of theirs) other.proc.add(processor)
    assert.ok(other.startAgainFor(join(1, mine, []), [3]))
  })

  it('reset their membership sets at most once per consensus round', () => {
    const sets = naming(300)
    const fewer = join(3, [1, 2, 3, ...nonMembers(2000, 200)], [])
    assert.ok(sets.startAgainFor(fewer, OLD_MEMBERS))
    for (const nonMember of nonMembers(3000, 380)) sets.proc.add(nonMember)
    assert.ok(!sets.startAgainFor(fewer, OLD_MEMBERS))
    sets.failSilent()
    assert.ok(sets.startAgainFor(fewer, OLD_MEMBERS))
  })

  it('stay in separate rings if the sets would not fit even after one node resets its set to its old ring', () => {
    const full = nonMembers(1000, PROCESSOR_COUNT_MAX - 1)
    const sets = naming(PROCESSOR_COUNT_MAX)
    assert.ok(!sets.startAgainFor(join(3, full, []), OLD_MEMBERS))
  })
})

describe('a member that restarts after it has reported another node as failed', () => {
  it('is no longer recorded as the node that reported the failure', () => {
    const sets = new GatherSets(1, (a, b) => a - b)
    sets.installed([1, 2, 3], 8)
    const from2 = { ...createJoin(), nodeId: 2, systemFrom: 2 }
    sets.absorb({ ...from2, procList: [1, 2, 3], failedList: [3], ringSeq: 8 }, [1, 2, 3], false)
    assert.deepEqual(sets.grounds.get(3), { kind: 'told', by: 2 })
    sets.absorb({ ...from2, procList: [2], failedList: [], ringSeq: 13 }, [1, 2, 3], false)
    assert.deepEqual(sets.grounds.get(3), { kind: 'silent' })
  })
})
