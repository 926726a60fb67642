import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConsecutiveFailures } from '../../../../../src/failover/agent/components/consecutive-failures.js'
import { Catalog } from '../../../../../src/failover/manager/model/catalog.js'
import { readModel } from '../../../../support/availability/amf-models.js'

/** The numbers of the failures that move the service. Each is reported twice. Times are in seconds. */
function moves(keys: string, lifetimes: number[], restartTime = 0): number[] {
  const catalog = new Catalog(readModel(`service = s {\nnodes = n1\ncomponent = c {\nrun = /a\n${keys}\n}\n}`))
  const [dn] = catalog.components.keys()
  const failures = new ConsecutiveFailures()
  let now = 0
  return lifetimes.flatMap((lifetime, index) => {
    now += restartTime * 1000
    failures.started(dn!, now)
    now += lifetime * 1000
    const reports = [1, 2].map(() => failures.failed(catalog, dn!, 'no_recommendation', now))
    return reports.includes('component_failover') ? index + 1 : []
  })
}

describe('consecutive failures of a component', () => {
  it('move its service to another node, however long their detection or the restart takes', () => {
    assert.deepEqual(moves('monitor = /b', Array(9).fill(25)), [4, 8])
    assert.deepEqual(moves('monitor = /b\nmonitor_interval = 600000', Array(4).fill(620)), [4])
    assert.deepEqual(moves('', [1, 1, 1, 1], 300), [4])
  })

  it('are forgotten after a minute without a failure', () => {
    assert.deepEqual(moves('', [1, 1, 1, 60, 1, 1, 59]), [7])
  })
})
