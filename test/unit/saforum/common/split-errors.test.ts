// The reasons that a program gets for failed calls on a lone node, without a coordination server.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import * as sa from '../../../../src/sa.js'
import { LOCAL_API } from '../../../../src/saforum/forwarding/local.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../support/library/listed-nodes.js'

/** The warnings after a call in this process has returned `rc`. An empty list of nodes is a multicast file. */
async function warningsOf(
  t: TestContext,
  map: ListedNodesMap,
  name: 'saCkptCheckpointStatusGet' | 'saMsgMessageGet',
  rc: number,
) {
  const { cluster } = fakeCluster(new FakeCpg(), 2)
  map.serve(cluster)
  Object.defineProperty(cluster, 'members', { value: [2] })
  Object.defineProperty(cluster, 'ring', { value: { seq: 4 } })
  t.mock.method(LOCAL_API as Record<string, () => unknown>, name, async () => ({ rc }))
  const warning = t.mock.method(process, 'emitWarning', () => {})
  sa.saUseCluster(cluster)
  t.after(() => sa.saUseCluster(undefined))
  assert.deepEqual(await Reflect.get(sa, name)(0n), { rc })
  await new Promise(setImmediate)
  return warning.mock.calls.map(call => call.arguments[0]).join('\n')
}

describe('a failed SA Forum call on a lone node', () => {
  it('is not explained if it only waited for a message', async t => {
    assert.equal(await warningsOf(t, new ListedNodesMap({}), 'saMsgMessageGet', sa.SA_AIS_ERR_TIMEOUT), '')
  })

  it('is explained with a multicast file', async t => {
    const text = await warningsOf(t, new ListedNodesMap({}), 'saCkptCheckpointStatusGet', sa.SA_AIS_ERR_TIMEOUT)
    assert.match(text, /this node is alone\. A lone node of two waits unless it has the lower id/)
  })

  it('is explained with two_node', async t => {
    const map = new ListedNodesMap({})
    map.set([
      ['nodelist.node.0.nodeid', { type: 'u32', value: 1 }],
      ['nodelist.node.1.nodeid', { type: 'u32', value: 2 }],
      ['quorum.provider', { type: 'str', value: 'corosync_votequorum' }],
      ['quorum.two_node', { type: 'u8', value: 1 }],
    ])
    const text = await warningsOf(t, map, 'saCkptCheckpointStatusGet', sa.SA_AIS_ERR_TRY_AGAIN)
    assert.match(text, /because this node is alone\. A lone node of two waits, .* then restart/)
  })
})
