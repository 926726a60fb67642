import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startNode } from '../../../../src/index.js'

it('startNode ignores changes to its options object after the call', async () => {
  const node = { nodeId: 'first' as never, address: '127.0.0.1' }
  const starting = startNode({ config: { nodeId: 1, nodes: [node] } })
  node.nodeId = 'second' as never
  await assert.rejects(starting, /first/)
})
