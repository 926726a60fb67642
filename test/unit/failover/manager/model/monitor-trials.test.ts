// The manager's part in the trial of a changed monitor. The component runs on n1.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Catalog } from '../../../../../src/failover/manager/model/catalog.js'
import { hasOtherMonitor } from '../../../../../src/failover/manager/model/monitor-trials.js'
import { FEATURE_LEVEL, V0_4_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const fileWith = (lines: string) => `service = s {\nnodes = n1 n2\ncomponent = c {\n${lines}\n}\n}\n`
const RUN = 'run = /c\nmonitor = /m'
const FAILED = { verdict: 'failed', reason: 'exit code 1' } as const

function running(level: number = FEATURE_LEVEL) {
  const side = new ManagerSide(fileWith(RUN), {}, level).start()
  const component = side.component('c', 1)
  const monitor = side.manager.componentOf(component)!.monitor!
  return {
    side,
    request: (id: string, node = 1) =>
      side.submit(2, { do: 'try-monitor', component: side.component('c', node), id, monitor }),
    report: (id: string, node = 1) => side.submit(node, { do: 'monitor-tried', component, id, result: FAILED }),
    trial: () => side.manager.state!.components.get(component)!.trial,
  }
}

describe('the trial of a changed monitor', () => {
  for (const [what, before, after, isDue] of [
    ['another argument', RUN, `${RUN} -x`, true],
    ['another timeout', RUN, `${RUN}\nmonitor_timeout = 5`, true],
    ['a health check for a resource agent', 'ocf = a:b', 'ocf = a:b\nmonitor = /m', true],
    ['another interval', RUN, `${RUN}\nmonitor_interval = 1000`, false],
    ['another stop timeout', RUN, `${RUN}\nstop_timeout = 1000`, false],
  ] as const) {
    it(`is ${isDue ? '' : 'not '}due for ${what}`, () => {
      const [component] = new Catalog(readModel(fileWith(before))).components.values()
      assert.equal(hasOtherMonitor(component!, new Catalog(readModel(fileWith(after)))), isDue)
    })
  }

  it('stores a failure, and stops nothing', () => {
    const { side, request, report, trial } = running()
    assert.ok(request('a').isDone && report('a').isDone)
    assert.deepEqual([trial(), side.obey()], [{ id: 'a', result: FAILED }, []])
  })

  it('takes no result of an earlier request, or of another node', () => {
    const { request, report } = running()
    request('a')
    request('b')
    assert.deepEqual([report('a').isDone, report('b', 2).isDone, report('b').isDone], [false, false, true])
  })

  it('is refused on a standby, on a lost node, and in an older cluster', () => {
    const { side, request } = running()
    assert.equal(request('a', 2).isDone, false)
    side.lose(1)
    assert.equal(request('a').isDone, false)
    assert.throws(() => running(V0_4_LEVEL).request('a'), /unknown command/)
  })
})
