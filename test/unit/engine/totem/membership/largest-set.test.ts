import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { neighboursOf } from '../../../../../src/engine/totem/failure-detection/neighbours.js'
import { largestSet } from '../../../../../src/engine/totem/membership/largest-set.js'
import { fc } from '../../../../support/properties.js'

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1)

describe('the largest set of nodes that all reach each other', () => {
  it('has the preferred node of a pair', () => {
    assert.deepEqual(largestSet([1, 2, 3], [{ from: 1, to: 2 }]), [1, 3])
    assert.deepEqual(largestSet([2, 1, 3], [{ from: 1, to: 2 }]), [2, 3])
  })

  it('is as large as the best of all subsets', () => {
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

  it('has the most votes of all subsets, and is the largest of those', () => {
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

  it('is found for 384 nodes in triangles, where a full search would never end', () => {
    const ways = upTo(384).map(from => ({ from, to: from % 3 === 0 ? from - 2 : from + 1 }))
    assert.equal(largestSet(upTo(384), ways).length, 128)
  })
})

describe('the neighbours of a node', () => {
  it('are the next member on each side that sends probes, and those before it', () => {
    const watches = (member: number) => [1, 4, 5].includes(member)
    assert.deepEqual(neighboursOf(1, upTo(6), watches), [2, 3, 4, 6, 5])
    assert.deepEqual(neighboursOf(5, upTo(6), watches), [6, 1, 4])
  })

  it('are each member once at most', () => {
    const [all, none] = [() => true, () => false]
    assert.deepEqual(neighboursOf(2, upTo(4), none), [3, 4, 1])
    assert.deepEqual(neighboursOf(1, [1, 2], all), [2])
    assert.deepEqual(neighboursOf(1, [1], all), [])
  })
})
