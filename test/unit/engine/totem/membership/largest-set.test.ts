import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { neighboursOf } from '../../../../../src/engine/totem/failure-detection/failure-detector.js'
import { largestSet } from '../../../../../src/engine/totem/membership/largest-set.js'
import { fc } from '../../../../support/properties.js'

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1)

describe('the search for the largest fully connected set of nodes', () => {
  it('keeps the higher-priority node if two nodes cannot reach each other', () => {
    assert.deepEqual(largestSet([1, 2, 3], [{ from: 1, to: 2 }]), [1, 3])
    assert.deepEqual(largestSet([2, 1, 3], [{ from: 1, to: 2 }]), [2, 3])
  })

  it('finds a set as large as an exhaustive search does', () => {
    const node = fc.integer({ min: 1, max: 9 })
    const way = fc.record({ from: node, to: node }).filter(({ from, to }) => from !== to)
    fc.assert(
      fc.property(fc.array(way, { maxLength: 20 }), ways => {
        const isWhole = (set: number[]) => !ways.some(({ from, to }) => set.includes(from) && set.includes(to))
        const subsets = upTo(512).map(bits => upTo(9).filter(nodeId => (bits >> (nodeId - 1)) & 1))
        const found = largestSet(upTo(9), ways)
        assert.ok(isWhole(found))
        assert.equal(found.length, Math.max(...subsets.filter(isWhole).map(set => set.length)))
      }),
    )
  })

  it('finds the set with the most votes, and the largest among those', () => {
    const node = fc.integer({ min: 1, max: 8 })
    const way = fc.record({ from: node, to: node }).filter(({ from, to }) => from !== to)
    fc.assert(
      fc.property(
        fc.array(way, { maxLength: 16 }),
        fc.array(fc.nat(3), { minLength: 8, maxLength: 8 }),
        (ways, votes) => {
          const votesOf = (nodeId: number) => votes[nodeId - 1]!
          const score = (set: number[]) => set.reduce((sum, nodeId) => sum + 100 * votesOf(nodeId) + 1, 0)
          const isWhole = (set: number[]) => !ways.some(({ from, to }) => set.includes(from) && set.includes(to))
          const subsets = upTo(256).map(bits => upTo(8).filter(nodeId => (bits >> (nodeId - 1)) & 1))
          const found = largestSet(upTo(8), ways, {
            votesOf,
            wouldHaveQuorum: () => false,
            tieBreaker: () => undefined,
          })
          assert.ok(isWhole(found))
          assert.equal(score(found), Math.max(...subsets.filter(isWhole).map(score)))
        },
      ),
    )
  })

  it('finishes for 384 nodes with broken links in groups of three, where an exhaustive search would not', () => {
    const ways = upTo(384).map(from => ({ from, to: from % 3 === 0 ? from - 2 : from + 1 }))
    assert.equal(largestSet(upTo(384), ways).length, 128)
  })
})

describe('the list of ring neighbours to which a node sends liveness probes', () => {
  it('extends in each direction up to the nearest member that also sends probes', () => {
    const watches = (member: number) => [1, 4, 5].includes(member)
    assert.deepEqual(neighboursOf(1, upTo(6), watches), [2, 3, 4, 6, 5])
    assert.deepEqual(neighboursOf(5, upTo(6), watches), [6, 1, 4])
  })

  it('includes each member at most once', () => {
    const [all, none] = [() => true, () => false]
    assert.deepEqual(neighboursOf(2, upTo(4), none), [3, 4, 1])
    assert.deepEqual(neighboursOf(1, [1, 2], all), [2])
    assert.deepEqual(neighboursOf(1, [1], all), [])
  })
})
