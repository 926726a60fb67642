import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { leaseTimesOf } from '../../../../../src/failover/agent/leases/lease-times.js'
import { explainAmf } from '../../../../../src/failover/manager/explanations/explain.js'
import type { AgentFacts } from '../../../../../src/failover/manager/node-agents.js'
import { V0_2_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { AmfWorld } from '../../../../support/availability/amf-world.js'

const SERVICE = 'service = s {\nnodes = n1 n2\ncomponent = a {\nocf = x:y\n}\ncomponent = b {\nrun = /b\n}\n}\n'
const FENCE = 'node = n1 {\nfence = /fence\n}'

function explained(facts: AgentFacts, nodes = '', deviceMs = 0): string {
  const world = new AmfWorld(readModel(SERVICE + nodes), V0_2_LEVEL)
  world.join()
  world.run(1000)
  const { endsWithinMs, leaseMs, stopMs } = leaseTimesOf(8030, 20_000, deviceMs)
  const takeover = { leaseMs, stopMs, ringChangeMs: 8030, deviceMs }
  world.submit({ do: 'alive', endsWithinMs, takeover, ...facts }, { nodeId: 1, pid: 1 })
  return explainAmf(world.manager.state!, 'safSi=s,safApp=s')!.slice(2).join('\n')
}

describe('the explanation of the takeover time', () => {
  it('lists each part of the delay with the setting that controls it', () => {
    assert.deepEqual(explained({}).split('\n'), [
      'If node n1 is lost, a takeover starts within 31.5 s:',
      '  10.9 s for its lease, which outlasts 8 s of token and consensus timeouts (to shorten it, lower totem.token or totem.token_coefficient)',
      '  20 s to stop component a of unit s-n1 (to shorten it, lower stop_timeout)',
      '  552 ms as a safety margin',
    ])
  })

  it('reflects the quorum mode and the fencing configuration', () => {
    assert.match(explained({ quorum: 'follow' }, '', 4000), /within 47.5 s.*4 s more .*quorum.device.timeout/s)
    assert.match(explained({ quorum: 'split' }), /only after 'corosync-amf confirm-down n1'/)
    assert.match(explained({}, FENCE), /when it is fenced:\n {2}8 s .*\n {2}the time that \/fence takes$/)
    assert.match(explained({ hasWatchdog: true }, FENCE), /or as soon as it is fenced.*20 s for its watchdog/s)
  })
})
