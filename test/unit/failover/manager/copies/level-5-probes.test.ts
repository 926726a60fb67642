import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { probeIdOf } from '../../../../../src/failover/manager/copies/probe-rounds.js'
import { digestOf } from '../../../../../src/failover/manager/model/model-copies.js'
import { V0_2_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const FILE = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /bin/a\n}\n}'
const NEXT = readModel(FILE.replace('}', '}\ncomponent = b {\nstart = /bin/b\nstop = /bin/c\nmonitor = /bin/d\n}'))
const OLD = { probed: digestOf(readModel(FILE)) }
const REPORT = { do: 'copies', copies: [], probed: digestOf(NEXT) } as const

function loaded(facts = {}): ManagerSide {
  const side = new ManagerSide(FILE, { ...OLD, ...facts }, V0_2_LEVEL).start()
  side.submit(1, { do: 'replace', model: NEXT })
  assert.deepEqual(side.obey(), [])
  return side
}

describe('a component that a new configuration adds in an older cluster (feature level 5)', () => {
  it('starts only after the other nodes have checked that they do not already run it', () => {
    const side = loaded()
    side.submit(2, { ...REPORT, ...OLD })
    side.join(2)
    assert.deepEqual(side.obey(), [])
    assert.match(side.explain('safSi=s,safApp=s'), /n2 must probe/)
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), ['n1 instantiate b'])
  })

  it('does not start while another node has a stray copy of it that failed to stop', () => {
    const side = loaded()
    side.join(2, { probed: REPORT.probed, failed: [{ component: side.component('b', 2), reason: 'it hangs' }] })
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), [])
    side.expire('cleanup')
    assert.deepEqual(side.obey(), ['n2 cleanup b'])
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), ['n1 instantiate b'])
  })

  it('does not start while a stray copy of it survives a stop, unless the monitor succeeds on both nodes', () => {
    for (const isOnBoth of [false, true]) {
      const side = loaded()
      const report = (node: number, lingering = [side.component('b', node)]) =>
        side.submit(node, { ...REPORT, probed: probeIdOf(side.manager.state!), lingering })
      report(1, [])
      for (let round = 0; round < 2; round++) report(2)
      assert.deepEqual(side.obey(), [])
      assert.match(side.explain('safSi=s,safApp=s'), /n2 may have a copy of component b/)
      if (isOnBoth) report(1)
      else report(2, [])
      assert.deepEqual(side.obey(), ['n1 instantiate b'])
      assert.equal(side.manager.state!.nodes.get('safAmfNode=n2')!.lingering, undefined)
    }
  })

  it('does not start if a node whose stray copy of it survived a stop is lost', () => {
    const side = loaded()
    side.submit(2, { ...REPORT, lingering: [side.component('b', 2)] })
    side.lose(2)
    side.expire('lost safAmfNode=n2')
    assert.deepEqual(side.obey(), [])
    assert.match(side.explain('safSi=s,safApp=s'), /confirm-down n2/)
    side.submit(1, { do: 'confirm-down', node: 'n2' })
    assert.deepEqual(side.obey(), ['n1 instantiate b'])
  })

  it('needs a new check for stray copies after its service was locked and unlocked', () => {
    const side = loaded()
    for (const node of [1, 2]) side.submit(node, REPORT)
    for (const operation of ['lock', 'unlock'] as const) {
      side.obey()
      side.submit(1, { do: 'administer', operation, name: 'safSi=s,safApp=s' })
    }
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), [])
    side.submit(2, { ...REPORT, probed: probeIdOf(side.manager.state!) })
    assert.deepEqual(side.obey(), ['n1 instantiate a', 'n1 instantiate b'])
  })

  it("waits for a lost node's check for stray copies only until that node's lease expires", () => {
    for (const side of [loaded(), loaded({ quorum: 'split' })]) {
      side.lose(2)
      side.expire('lost safAmfNode=n2')
      assert.deepEqual(side.obey(), ['n1 instantiate b'])
    }
  })
})
