// The field `removeSlowNodes` of a description.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { readRemovesSlowNodes } from '../../../../src/connection/core/ring-change-time.js'
import { startNode } from '../../../../src/index.js'
import { parseSettings } from '../../../../src/node/membership/settings.js'
import { type TestDescription, testSetup } from '../../../../src/testing/test-node.js'
import { freePort } from '../../../support/processes/free-port.js'

const CONFIG = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], removeSlowNodes: true }

describe('the option removeSlowNodes', () => {
  it('sets totem.remove_slow_nodes, without the warning about resource managers', async t => {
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

  it('defaults to the removal of a silent node from four nodes on, unless a timeout is set', () => {
    const isOn = (size: number, more: Partial<TestDescription> = {}) => {
      const nodes = Array.from({ length: size }, (_, i) => ({ nodeId: i + 1 }))
      return testSetup({ nodeId: 1, nodes, ...more }).totem.removesUnheardNodes
    }
    assert.deepEqual([isOn(3), isOn(4), isOn(16), isOn(16, { totem: { fast_path: 'no' } })], [false, true, true, true])
    for (const more of [
      ...[{ token: 1000 }, { continueAfterMs: 9000 }, { removeSlowNodes: false }, { removeSlowNodes: true }],
      ...[{ token: 1000 }, { token_coefficient: 650 }, { consensus: 20_000 }].map(totem => ({ totem })),
      ...[{ remove_slow_nodes: 'no' }, { wire: '2.4' }].map(totem => ({ totem })),
    ])
      assert.equal(isOn(16, more as Partial<TestDescription>), false, JSON.stringify(more))
  })

  it('passes no default to a joining node, which may be of the previous release', () => {
    assert.deepEqual(parseSettings('{}'), { totem: {} })
  })

  it('is included in the settings that a joining node receives', () => {
    assert.equal(parseSettings(JSON.stringify(CONFIG)).removeSlowNodes, true)
  })

  it('is refused as a string, and together with totem.remove_slow_nodes', async () => {
    await assert.rejects(startNode({ config: { ...CONFIG, removeSlowNodes: 'no' as never } }), /config.removeSlowNodes/)
    await assert.rejects(startNode({ config: { ...CONFIG, totem: { remove_slow_nodes: 'no' } } }), /omit that key/)
  })
})
