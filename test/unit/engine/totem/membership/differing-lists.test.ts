// Nodes whose lists differ exchange packets only if each lists the other, and their timeouts grow with their lists.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FAST, RingNetwork } from '../../../../support/engine/ring-network.js'

type Lists = Readonly<Record<number, readonly number[]>>

function parametersFor(nodes: number) {
  const tokenTimeoutMs = FAST.tokenTimeoutMs * (1 + 0.65 * (nodes - 2))
  return { ...FAST, tokenTimeoutMs, consensusMs: 1.2 * tokenTimeoutMs, joinMs: 20, seqnoUnchangedConst: 2 }
}

/** The rings three rounds after node `last` has started beside the others. They must then stay as they are. */
function ringsAfterStart(lists: Lists, last: number): string[] {
  const ids = Object.keys(lists).map(Number)
  const roundMs = parametersFor(ids.length).consensusMs
  const network = new RingNetwork()
  network.pass = (from, to) => lists[from]!.includes(to) && lists[to]!.includes(from)
  const start = (id: number) => network.start(id).ring.setParameters(network.now, parametersFor(lists[id]!.length))
  for (const id of ids) if (id !== last) start(id)
  network.run(roundMs)
  start(last)
  network.run(3 * roundMs)
  const rings = [...network.members.values()].map(({ ring }) => ring)
  const gathers = () => rings.map(({ state, stats }) => `${state} ${stats.gather_entered}`)
  const settled = gathers().map(text => text.replace(/^\w+/, 'operational'))
  network.run(4 * roundMs)
  assert.deepEqual(gathers(), settled)
  return [...new Set(rings.map(({ members }) => members.join(' ')))].sort()
}

describe('when the nodelists of the nodes differ', () => {
  const ALL = [1, 2, 3]

  it('the representative does not wait forever for a commit token', () => {
    assert.deepEqual(ringsAfterStart({ 1: ALL, 2: ALL, 3: [1, 3] }, 1), ['1 2', '3'])
    assert.deepEqual(ringsAfterStart({ 1: ALL, 2: ALL, 3: [1, 3] }, 3), ['1 2', '3'])
  })

  it('a starting node does not displace a member of an existing ring', () => {
    assert.deepEqual(ringsAfterStart({ 1: ALL, 2: ALL, 3: [1, 3] }, 2), ['1 3', '2'])
  })

  it('a node that can reach two disjoint groups joins one of them', () => {
    const five = [1, 2, 3, 4, 5]
    const lists = { 1: five, 2: five, 3: five, 4: [1, 4, 5], 5: [1, 4, 5] }
    assert.deepEqual(ringsAfterStart(lists, 1), ['1 2 3', '4 5'])
  })
})
