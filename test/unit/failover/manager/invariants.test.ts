import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AmfManager, amfCommand } from '../../../../src/failover/manager/manager.js'
import type { PartState } from '../../../../src/failover/manager/state.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const FILE = ['a', 'b']
  .map(name => `service = ${name} {\nnodes = n1 n2\ncomponent = ${name} {\nrun = /bin/${name}\n}\n}\n`)
  .join('')
const N1 = { nodeId: 1, pid: 1 }

/** Loads a snapshot in which n1 is ordered to restart both services, after a bug has changed the parts of `a`. */
function damaged(damage: (active: PartState, standby: PartState) => void) {
  const side = new ManagerSide(FILE, {}, FEATURE_LEVEL).start()
  for (const name of ['a', 'b']) side.crash(name, 1)
  for (const { number } of side.manager.ordersOf(N1)) side.submit(1, { do: 'answer', number, isDone: true })
  const partOn = (node: number) =>
    AmfManager.contextOf(side.manager)!.partsOf({ component: side.component('a', node) })[0]!
  const sound = side.manager.snapshot()
  damage(partOn(1), partOn(2))
  const violations: string[] = []
  const manager = new AmfManager(undefined, violation => violations.push(violation))
  manager.featureLevelChanged(FEATURE_LEVEL)
  manager.restore(side.manager.snapshot())
  const allowed = () => manager.ordersOf(N1).map(order => `${order.kind} ${manager.mayExecute(order)}`)
  return { manager, violations, allowed, sound }
}

describe('the invariant checks of the availability manager', () => {
  it('block only the start that would make two units active, and allow it once the state is repaired', () => {
    const { manager, violations, allowed, sound } = damaged((_, standby) =>
      Object.assign(standby, { mayBeActive: true }),
    )
    assert.deepEqual(allowed(), ['instantiate false', 'instantiate true'])
    assert.ok(manager.mayExecute({ ...manager.ordersOf(N1)[0]!, kind: 'cleanup', work: [] }))
    assert.throws(() => new AmfManager().restore(manager.snapshot()), /an invariant is violated/)
    manager.restore(manager.snapshot())
    manager.apply(amfCommand({ do: 'alive' }), N1)
    assert.equal(violations.length, 1)
    assert.match(violations[0]!, /n1.* and .*n2.* are active for /)
    manager.restore(sound)
    assert.deepEqual(allowed(), ['instantiate true', 'instantiate true'])
  })

  it('refuse to start a component unless the replicated state records that start', () => {
    const { violations, allowed } = damaged(active => Object.assign(active, { mayBeActive: false }))
    assert.deepEqual(allowed(), ['instantiate false', 'instantiate true'])
    assert.match(violations.join(), /is ordered to start without active work/)
  })

  it('report an active assignment that is recorded as stopped', () => {
    const { violations } = damaged((_, standby) => Object.assign(standby, { state: 'active' }))
    assert.match(violations.join(), /n2.* has active work of .*, but counts as stopped/)
  })
})
