import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { digestOf } from '../../../../../src/library/availability/manager/model-copies.js'
import { V0_2_LEVEL } from '../../../../../src/library/replication/consensus/features.js'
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

describe('a component that a load adds', () => {
  it('starts when the other nodes have probed that model', () => {
    const side = loaded()
    side.submit(2, { ...REPORT, ...OLD })
    side.join(2)
    assert.deepEqual(side.obey(), [])
    assert.match(side.explain('safSi=s,safApp=s'), /n2 must probe/)
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), ['n1 instantiate b'])
  })

  it('waits for a copy whose stop has failed', () => {
    const side = loaded()
    side.join(2, { probed: REPORT.probed, failed: [{ component: side.component('b', 2), reason: 'it hangs' }] })
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), [])
    side.expire('cleanup')
    assert.deepEqual(side.obey(), ['n2 cleanup b'])
    side.submit(2, REPORT)
    assert.deepEqual(side.obey(), ['n1 instantiate b'])
  })

  it('does not wait beyond the lease of a lost node', () => {
    for (const side of [loaded(), loaded({ quorum: 'split' })]) {
      side.lose(2)
      side.expire('lost safAmfNode=n2')
      assert.deepEqual(side.obey(), ['n1 instantiate b'])
    }
  })
})
