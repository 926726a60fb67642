// The field `removeSlowNodes` of a description.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { startNode } from '../../../../src/index.js'
import { readRemovesSlowNodes } from '../../../../src/library/core/ring-change-time.js'
import { parseSettings } from '../../../../src/library/membership/settings.js'
import { freePort } from '../../../support/processes/free-port.js'

const CONFIG = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], removeSlowNodes: true }

describe('removeSlowNodes', () => {
  it('sets the key, without the warning about resource managers', async t => {
    const lines: string[] = []
    const cluster = await startNode({
      config: { ...CONFIG, port: await freePort() },
      engine: 'dgram',
      encryption: { key: randomBytes(256) },
      log: ({ message }) => lines.push(message),
    })
    t.after(() => cluster.close())
    assert.equal(await readRemovesSlowNodes(cluster), true)
    assert.doesNotMatch(lines.join(), /Pacemaker/)
  })

  it('is passed to a node that joins', () => {
    assert.equal(parseSettings(JSON.stringify(CONFIG)).removeSlowNodes, true)
  })

  it('is refused as text, and beside the key', async () => {
    await assert.rejects(startNode({ config: { ...CONFIG, removeSlowNodes: 'no' as never } }), /config.removeSlowNodes/)
    await assert.rejects(startNode({ config: { ...CONFIG, totem: { remove_slow_nodes: 'no' } } }), /omit that key/)
  })
})
