// The field `removeSlowNodes` of a description.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { readRemovesSlowNodes } from '../../../../src/connection/core/ring-change-time.js'
import { configurationText } from '../../../../src/connection/embedded/node-description.js'
import { ConfigMap } from '../../../../src/engine/config/map.js'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import { ProgramLiveMap } from '../../../../src/engine/services/cmap/program-map.js'
import { startNode } from '../../../../src/index.js'
import { parseSettings } from '../../../../src/node/membership/settings.js'
import { type TestDescription, testSetup } from '../../../../src/testing/test-node.js'
import { loadText } from '../../../support/engine/config-host.js'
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

  it('has the value auto only in an embedded node, and only from its start', () => {
    const text = configurationText({ nodeId: 1, nodes: CONFIG.nodes })
    const embedded = loadText(text, undefined, { isEmbedded: true })
    assert.doesNotMatch(JSON.stringify(embedded.ok && embedded.configuration.warnings), /^false|remove_slow_nodes/)
    const daemon = loadText(text)
    assert.match(daemon.ok ? '' : daemon.problems[0]!.message, /remove_slow_nodes: "auto" is only for embedded nodes/)
    const map = new ProgramLiveMap(new LiveMap(new ConfigMap()))
    const set = (value: string) => map.set('totem.remove_slow_nodes', { type: 'str', value })
    assert.deepEqual([set('yes'), set('auto')], [CsError.OK, CsError.INVALID_PARAM])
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
