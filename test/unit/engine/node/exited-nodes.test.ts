// The locks of a node that has exited are freed at once, so a node that may still run must not be listed.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ExitedNodes } from '../../../../src/engine/node/exited-nodes.js'

describe('a node that has left the ring', () => {
  it('is recorded as cleanly exited only if it announced its leave, and only until it rejoins', () => {
    const exited = new ExitedNodes()
    const formed = { kind: 'membershipFormed', ring: { nodeId: 1, seq: 4 } } as const
    exited.take({ ...formed, joined: [], left: [2, 3], unannounced: [3] })
    assert.deepEqual(exited.nodeIds, [2])
    exited.take({ ...formed, joined: [2], left: [], unannounced: [] })
    assert.deepEqual(exited.nodeIds, [])
  })
})
