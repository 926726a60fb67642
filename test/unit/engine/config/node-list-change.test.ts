// The keys that change when a program replaces the nodelist of a running node.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PROCESSOR_COUNT_MAX } from '../../../../src/base/wire/generation.js'
import { nodeListEntries, nodeListProblem } from '../../../../src/engine/config/node-list-change.js'
import { configured } from '../../../support/engine/config-host.js'

const node = (id: number, more = '') =>
  `node {\nnodeid: ${id}\nname: n${id}\nring0_addr: 127.0.0.${id}\nring1_addr: 127.0.1.${id}\n${more}\n}\n`
const changed = (quorum: string, nodes: Parameters<typeof nodeListEntries>[1]) => {
  const list = `nodelist {\n${node(1)}${node(2, 'quorum_votes: 2\nshared_state: no')}}\n`
  const { map } = configured(`totem {\nversion: 2\n}\n${list}quorum {\nprovider: corosync_votequorum\n${quorum}\n}\n`)
  return Object.fromEntries([...nodeListEntries(map, nodes, 1)].map(([key, { value }]) => [key, value]))
}
const list = (...ids: number[]) => ids.map(nodeId => ({ nodeId, address: `h${nodeId}` }))

describe('replacing the nodelist of a running node', () => {
  it('keeps the extra links and votes of the remaining nodes, and the address of the local node', () => {
    assert.deepEqual(changed('', [...list(3, 2), { nodeId: 1, address: 'other', name: 'one' }]), {
      'nodelist.local_node_pos': 2,
      'nodelist.node.0.nodeid': 3,
      'nodelist.node.0.ring0_addr': 'h3',
      'nodelist.node.1.nodeid': 2,
      'nodelist.node.1.quorum_votes': 2,
      'nodelist.node.1.ring0_addr': 'h2',
      'nodelist.node.1.ring1_addr': '127.0.1.2',
      'nodelist.node.2.name': 'one',
      'nodelist.node.2.nodeid': 1,
      'nodelist.node.2.ring0_addr': '127.0.0.1',
      'nodelist.node.2.ring1_addr': '127.0.1.1',
    })
  })

  it('adjusts an explicit expected_votes by the votes of the added and removed nodes', () => {
    assert.equal(changed('expected_votes: 5', list(1, 2, 3))['quorum.expected_votes'], 6)
    assert.equal(changed('expected_votes: 5', list(1))['quorum.expected_votes'], 3)
  })

  it('turns two_node off when a third node is added', () => {
    assert.equal(changed('two_node: 1', list(1, 2, 3))['quorum.two_node'], 0)
    assert.equal(changed('two_node: 1', list(1, 3))['quorum.two_node'], undefined)
  })

  it("is refused if the list exceeds the ring's node limit or knet's node id range", () => {
    const facts = { transport: 'knet', family: 4, netMtu: 1500, defaults: '3', legacy: false } as const
    const upTo = (count: number) => list(...Array.from({ length: count }, (_, i) => i + 1))
    assert.equal(nodeListProblem(upTo(PROCESSOR_COUNT_MAX), 1, facts), undefined)
    assert.match(nodeListProblem(upTo(PROCESSOR_COUNT_MAX + 1), 1, facts)!, /a ring can have/)
    assert.equal(nodeListProblem(list(1, 65_536), 1, facts), 'node id 65536 is not from 1 to 65535')
  })
})
