// The report that the standby n2 has a copy of a foreground program without a cleanup command.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkAmf } from '../../../../../src/failover/manager/explanations/problems.js'
import { needsFence } from '../../../../../src/failover/manager/fencing.js'
import { FEATURE_LEVEL, V0_4_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const SERVICE =
  'fencing = none\nservice = s {\nnodes = n1 n2\ncomponent = c {\nrun = /c\nmonitor = /m\n}\n}\nnode = n2 {\nfence = f\n}\n'

function reported(level: number = FEATURE_LEVEL) {
  const side = new ManagerSide(SERVICE, {}, level).start()
  side.submit(2, { do: 'copies', unstoppable: [side.component('c', 2)] })
  return side
}

const hasWarning = (side: ManagerSide) => checkAmf(side.context).problems.some(({ kind }) => kind === 'possible_copy')

describe('a copy of a foreground program without a cleanup command', () => {
  it('is a warning that names the node, until its agent withdraws the report', () => {
    const side = reported()
    const { status, problems } = checkAmf(side.context)
    assert.deepEqual([status, problems.map(({ name }) => name)], ['warning', ['s-n2']])
    assert.match(problems[0]!.explanation.join('\n'), /Node n2 may have a copy .* cannot stop it/)
    side.submit(2, { do: 'copies', unstoppable: [] })
    assert.equal(checkAmf(side.context).status, 'ok')
  })

  it('refuses no move, and blocks no start', () => {
    const side = reported()
    assert.ok(side.submit(1, { do: 'administer', operation: 'restart', name: 'safSg=s,safApp=s' }).isDone)
    assert.deepEqual(side.obey(), ['n1 terminate c', 'n1 instantiate c'])
    assert.ok(side.submit(1, { do: 'administer', operation: 'swap', name: 'safSi=s,safApp=s' }).isDone)
    assert.deepEqual([side.obey(), hasWarning(side)], [['n1 terminate c', 'n2 instantiate c'], false])
  })

  it('does not get its node fenced when that is lost', () => {
    const side = reported()
    side.lose(2)
    side.crash('c', 1)
    assert.deepEqual(side.obey(), ['n1 cleanup c', 'n1 instantiate c'])
    assert.equal(needsFence(side.context, 'safAmfNode=n2'), false)
  })

  it('is no longer shown once probe = no is loaded', () => {
    const side = reported()
    side.submit(1, { do: 'replace', model: readModel(SERVICE.replace('/m', '/m\nprobe = no')) })
    assert.equal(hasWarning(side), false)
  })

  it('leaves no trace in the state of an older cluster', () => {
    const other = new ManagerSide(SERVICE, {}, V0_4_LEVEL).start()
    other.submit(2, { do: 'copies' })
    assert.deepEqual(reported(V0_4_LEVEL).manager.snapshot(), other.manager.snapshot())
  })
})
