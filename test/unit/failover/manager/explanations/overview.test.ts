// Everything that the availability manager knows, under the names of the specification (spec: ais 9.3).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { overviewOfAmf } from '../../../../../src/failover/manager/explanations/overview.js'
import { amfModel } from '../../../../support/availability/amf-models.js'
import { AmfWorld } from '../../../../support/availability/amf-world.js'

const SECOND_MS = 1000
const PAIR = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }
const u1 = 'safSu=u1,safSg=g,safApp=a'

function unitsOf(world: AmfWorld) {
  return overviewOfAmf(world.manager.state!).applications[0]!.groups[0]!.units
}

function instanceOf(world: AmfWorld) {
  const { assignment, active, standby } = overviewOfAmf(world.manager.state!).applications[0]!.instances[0]!
  return [assignment, active.join('+'), standby.join('+')]
}

describe('the status overview of the availability manager', () => {
  const started = () => {
    const world = new AmfWorld(amfModel(PAIR))
    world.join()
    world.run(SECOND_MS)
    return world
  }

  it('lists each entity with its states', () => {
    const world = started()
    const { nodes, applications, isStarted, events } = overviewOfAmf(world.manager.state!)
    assert.equal(isStarted, true)
    assert.equal(events.length, 6)
    const since = events[0]!.at
    assert.deepEqual(nodes[0], {
      name: 'n1',
      dn: 'safAmfNode=n1',
      administrative: 'unlocked',
      operational: 'enabled',
      agent: { nodeId: 1, pid: 1 },
      since,
    })
    const [group] = applications[0]!.groups
    const { assignments, components, ...unit } = group!.units[1]!
    assert.deepEqual(unit, {
      name: 'u2',
      dn: 'safSu=u2,safSg=g,safApp=a',
      node: 'n2',
      administrative: 'unlocked',
      operational: 'enabled',
      readiness: 'in_service',
      presence: 'instantiated',
    })
    assert.deepEqual(assignments, [{ instance: 'w', ha: 'standby', since: events.at(-1)!.at }])
    assert.deepEqual(components[0]!.assignments, [{ instance: 'w', part: 'p', ha: 'standby' }])
    assert.deepEqual(instanceOf(world), ['fully_assigned', 'u1', 'u2'])
  })

  it('does not count a unit that may have stopped as active', () => {
    const world = started()
    world.cutOff('n1')
    assert.deepEqual(instanceOf(world), ['unassigned', '', 'u2'])
    assert.deepEqual([unitsOf(world)[0]!.readiness, unitsOf(world)[0]!.assignments], ['out_of_service', []])
    world.run(10 * SECOND_MS)
    assert.deepEqual(instanceOf(world), ['partially_assigned', 'u2', ''])
  })

  it('shows each state of a unit that is shutting down', () => {
    const world = started()
    world.submit({ do: 'administer', operation: 'shutdown', name: u1 })
    const [unit] = unitsOf(world)
    assert.deepEqual([unit!.administrative, unit!.readiness], ['shutting_down', 'stopping'])
    assert.equal(unit!.assignments[0]!.ha, 'quiescing')
    world.run(SECOND_MS)
    assert.deepEqual([unitsOf(world)[0]!.administrative, unitsOf(world)[0]!.readiness], ['locked', 'out_of_service'])
    world.submit({ do: 'administer', operation: 'lock-instantiation', name: u1 })
    assert.equal(unitsOf(world)[0]!.presence, 'terminating')
    world.run(SECOND_MS)
    assert.equal(unitsOf(world)[0]!.presence, 'uninstantiated')
  })

  it('names permanently failed entities', () => {
    const world = new AmfWorld(amfModel(PAIR))
    world.outcomeOf = ({ kind }) => (kind === 'instantiate' ? 'fails' : undefined)
    world.join()
    world.run(SECOND_MS)
    const [unit] = unitsOf(world)
    assert.deepEqual([unit!.operational, unit!.presence], ['disabled', 'instantiation_failed'])
    assert.equal(unit!.components[0]!.operational, 'disabled')
  })
})
