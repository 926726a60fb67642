// Reloads that change whether the SA Forum services of two nodes need protection against a split.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { type DecisionListener, QuorumDecisions } from '../../../../src/coordination/voters/quorum-decisions.js'
import { followQuorum, serviceVoters } from '../../../../src/coordination/voters/service-voters.js'
import type { ReplicaDriver } from '../../../../src/replication/driver.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../support/library/listed-nodes.js'

type Keys = Record<string, string | number>
const TWO_NODE: Keys = { 'quorum.two_node': 1 }
const ALLOWED: Keys = { ...TWO_NODE, 'totem.vsftype': 'none' }
const DEVICE: Keys = { 'quorum.device.model': 'net' }
const PAIR: Keys = {
  'nodelist.node.0.nodeid': 1,
  'nodelist.node.1.nodeid': 2,
  'quorum.provider': 'corosync_votequorum',
}

/** Starts a service on a quorate node that is alone, and reloads. */
async function reload(t: TestContext, before: Keys, after: Keys) {
  const { cluster } = fakeCluster(new FakeCpg(), 1)
  const map = new ListedNodesMap({})
  const settings: Keys = {}
  const load = (keys: Keys) => {
    delete settings['totem.vsftype']
    Object.assign(settings, keys)
    map.set(
      Object.entries({ ...PAIR, ...keys }).map(([key, value]) => [
        key,
        typeof value === 'string' ? { type: 'str', value } : { type: 'u32', value },
      ]),
    )
  }
  load(before)
  map.serve(cluster, settings)
  const tracking = t.mock.method(cluster.cmap, 'trackInternally')
  const warnings: string[] = []
  cluster.context.logger = ({ level, message }) => level === 'warning' && warnings.push(message)
  t.mock.method(QuorumDecisions.of(cluster), 'listen', async (decide: DecisionListener) => {
    decide(4, true, [1])
    return () => {}
  })
  const decisions: boolean[] = []
  const driver = { algorithm: { voters: [1, 2] }, quorumChanged: (_: number, is: boolean) => decisions.push(is) }
  const voters = await serviceVoters(cluster, 'sa checkpoints')
  t.after(await followQuorum(cluster, driver as unknown as ReplicaDriver<unknown>, voters))
  assert.equal(warnings.length, 0)
  // The fake map reports each change to all trackings.
  assert.ok(tracking.mock.calls.some(call => call.arguments[0] === 'totem.vsftype'))
  load(after)
  await new Promise(setImmediate)
  return { decisions, warnings }
}

describe('a reload on two nodes', () => {
  for (const [change, before] of [
    ['removes "vsftype: none"', ALLOWED],
    ['replaces a device with two_node', DEVICE],
  ] as const) {
    it(`stops a lone node, and says so, if it ${change}`, async t => {
      const { decisions, warnings } = await reload(t, before, TWO_NODE)
      assert.deepEqual([decisions, warnings.length], [[true, false], 1])
      assert.match(warnings[0]!, /can now be quorate.* need a majority/)
    })
  }

  for (const [change, after] of [
    ['adds "vsftype: none"', ALLOWED],
    ['replaces two_node with a device', DEVICE],
  ] as const) {
    it(`asks for a restart if it ${change}`, async t => {
      const { warnings } = await reload(t, TWO_NODE, after)
      assert.equal(warnings.length, 1)
      assert.match(warnings[0]!, /still waits.* restart the coordination servers/)
    })
  }

  it('changes nothing if the file still allows the split', async t => {
    assert.deepEqual(await reload(t, DEVICE, ALLOWED), { decisions: [true], warnings: [] })
  })
})
