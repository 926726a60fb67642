// Explanations for administrators: the state of each entity, its cause, and the next step.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { explainAmf } from '../../../../../src/failover/manager/explanations/explain.js'
import { overviewOfAmf } from '../../../../../src/failover/manager/explanations/overview.js'
import type { AmfOrder } from '../../../../../src/failover/manager/manager.js'
import { AmfHistory } from '../../../../support/availability/amf-history.js'
import { amfModel, type ShortModel } from '../../../../support/availability/amf-models.js'
import { AmfWorld, type Outcome } from '../../../../support/availability/amf-world.js'
import { TEST_SEED } from '../../../../support/seed.js'

const SECOND_MS = 1000
const PAIR: ShortModel = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }
const unit = (name: string) => `safSu=${name},safSg=g,safApp=a`
const component = (name: string) => `safComp=c,${unit(name)}`
const instance = (name: string) => `safSi=${name},safApp=a`

function worldOf(short: ShortModel, outcomeOf?: (order: AmfOrder) => Outcome): AmfWorld {
  const world = new AmfWorld(amfModel(short))
  if (outcomeOf !== undefined) world.outcomeOf = outcomeOf
  return world
}

function started(short: ShortModel, outcomeOf?: (order: AmfOrder) => Outcome): AmfWorld {
  const world = worldOf(short, outcomeOf)
  world.join()
  world.run(SECOND_MS)
  return world
}

/** Times are the seconds since the model was loaded. */
function told(world: AmfWorld, dn: string): readonly string[] {
  return explainAmf(world.manager.state!, dn, ms => `${Math.floor((ms % 60_000) / SECOND_MS)}`)!
}

describe("the availability manager's explanation of a service's state", () => {
  it('names the active and standby units', () => {
    const world = started({ ...PAIR, units: ['n1', 'n2', 'n3'], work: ['w', 'v'] })
    assert.deepEqual(told(world, instance('w')), [
      'Instance w is active on unit u1 on node n1 (since 0).',
      'Unit u2 on node n2 is ready to take over.',
    ])
    assert.deepEqual(told(world, unit('u1')), ['Unit u1 runs on node n1 and is active for instances w, v (since 0).'])
    assert.deepEqual(told(world, unit('u2')), [
      'Unit u2 runs on node n2 and is standby for instances w, v (since 0).',
      'It takes over when unit u1 fails, which is active (since 0).',
    ])
    assert.deepEqual(told(world, unit('u3')), [
      'Unit u3 runs on node n3 and has no assignment.',
      'It is a spare. In group g, one unit is active and another is its standby.',
    ])
    assert.deepEqual(told(world, component('u2')), [
      'Component c of u2 runs on node n2 (since 0).',
      'It is standby for p of instance w.',
      'It is standby for p of instance v.',
    ])
    assert.equal(explainAmf(world.manager.state!, 'safSi=x,safApp=a'), undefined)
  })

  it('names the missing proxy of a proxied component', () => {
    const world = started({ ...PAIR, category: 'proxied', component: 'saAmfCompProxyCsi = p' })
    assert.deepEqual(told(world, component('u1')), [
      'Component c of u1 does not work: it waits for its proxy: a component of the same node that is active for p.',
    ])
  })

  it('names the nodes that are missing at cluster startup', () => {
    const world = worldOf(PAIR)
    world.join('n1')
    world.run(SECOND_MS)
    assert.deepEqual(told(world, instance('w')), [
      'Instance w has no active unit (since 0).',
      'Work is assigned when all units are running, or at the latest 5 s after the first start.',
      'Node n2 has no agent (since 0).',
      'Start corosync on node n2, or the process that acts as its agent. If it runs, see its log.',
    ])
    world.run(5 * SECOND_MS)
    assert.deepEqual(told(world, instance('w')), [
      'Instance w is active on unit u1 on node n1 (since 5).',
      'No other unit can take over.',
      'Node n2 has no agent (since 0).',
      'Start corosync on node n2, or the process that acts as its agent. If it runs, see its log.',
    ])
  })

  it('names the lost node that a takeover waits for', () => {
    const world = started(PAIR)
    world.cutOff('n1')
    world.run(SECOND_MS)
    const lost = 'is lost (since 1), and its components stop within 5 s of the loss.'
    assert.deepEqual(told(world, instance('w')).slice(0, 3), [
      'Instance w has no active unit (since 1).',
      'Unit u2 takes over when unit u1 is confirmed to have stopped.',
      `Node n1 ${lost}`,
    ])
    assert.equal(told(world, unit('u1'))[0], `Unit u1 does not work: node n1 ${lost}`)
    assert.equal(told(world, component('u1'))[0], `Component c of u1 does not work: node n1 ${lost}`)
  })

  it('shows how to unlock a locked entity of any kind, from a service unit up to the cluster', () => {
    for (const [name, words] of [
      [unit('u1'), 'Unit u1 does not work: it is locked (since 1).'],
      ['safSg=g,safApp=a', 'Unit u1 does not work: group g is locked (since 1).'],
      ['safApp=a', 'Unit u1 does not work: application a is locked (since 1).'],
      ['safAmfNode=n1', 'Unit u1 does not work: node n1 is locked (since 1).'],
      ['safAmfCluster=c', 'Unit u1 does not work: cluster c is locked (since 1).'],
    ] as const) {
      const world = started(PAIR)
      world.submit({ do: 'administer', operation: 'lock', name })
      world.run(SECOND_MS)
      const short = name.startsWith('safAmfCluster') ? 'safAmfCluster=c' : /=([^,]+)/.exec(name)![1]
      assert.deepEqual(told(world, unit('u1')), [words, `To unlock it: corosync-amf unlock ${short}`])
    }
    const world = started(PAIR)
    world.submit({ do: 'administer', operation: 'lock', name: instance('w') })
    world.run(SECOND_MS)
    assert.deepEqual(told(world, instance('w')).slice(1, 3), [
      'Instance w is locked (since 1).',
      'To unlock it: corosync-amf unlock w',
    ])
    world.submit({ do: 'administer', operation: 'lock-instantiation', name: instance('w') })
    assert.match(told(world, instance('w'))[2]!, /corosync-amf unlock-instantiation w, then corosync-amf unlock w$/)
  })

  it('states why a unit is no longer restarted, and how to recover', () => {
    const fails = ({ kind, component: name }: AmfOrder) =>
      kind === 'instantiate' && name.includes('u1') ? 'fails' : undefined
    const dead = started(PAIR, fails)
    assert.deepEqual(told(dead, unit('u1')), [
      'Unit u1 does not work: component c of u1 did not start in 2 attempts.',
      'Once the cause is fixed: corosync-amf repair u1',
    ])
    assert.deepEqual(told(dead, instance('w')).slice(1, 3), [
      'No other unit can take over.',
      'Component c of u1 did not start in 2 attempts.',
    ])
    const stuck = started(PAIR)
    stuck.outcomeOf = ({ kind }) => (kind === 'cleanup' ? 'fails' : undefined)
    stuck.submit({ do: 'error', component: component('u1'), recovery: 'no_recommendation', reason: 'it hangs' })
    stuck.run(SECOND_MS)
    assert.deepEqual(told(stuck, unit('u1')), [
      'Unit u1 does not work: component c of u1 could not be cleaned up (it hangs) and may still run.',
      'The cleanup is retried, and no unit takes over until it succeeds. Or stop it on node n1, then: corosync-amf repair u1',
    ])
    assert.deepEqual(told(stuck, instance('w')).slice(0, 2), [
      'Instance w has no active unit (since 1).',
      'Unit u2 takes over when unit u1 is confirmed to have stopped.',
    ])
  })

  it('includes the error of a service unit that fails too often', () => {
    const world = started({ ...PAIR, group: `${PAIR.group}\nsaAmfSGAutoRepair = false` })
    const reason = 'exit code 3'
    world.submit({ do: 'error', component: component('u1'), recovery: 'component_failover', reason })
    world.run(SECOND_MS)
    assert.deepEqual(told(world, unit('u1')), [
      'Unit u1 does not work: it has failed (exit code 3, since 1).',
      'Once the cause is fixed: corosync-amf repair u1',
    ])
  })

  it('states when a unit is being stopped because a new model changes it', () => {
    const world = started(PAIR)
    const model = amfModel({ ...PAIR, component: 'saAmfCompInstantiationLevel = 1' })
    world.submit({ do: 'replace', model })
    assert.deepEqual(told(world, unit('u1')).slice(0, 2), [
      'Unit u1 runs on node n1 and is active for instance w (since 0).',
      'Group g is stopping, because the new model changes or removes it.',
    ])
    world.run(SECOND_MS)
    assert.match(told(world, unit('u1'))[0]!, /^Unit u1 runs on node n1 and is \w+ for instance w/)
  })

  it('names the dependency that a service instance is waiting for', () => {
    const world = started({ ...PAIR, work: ['w', 'v'], instance: { w: 'safDepend = v {\n}' } })
    world.submit({ do: 'administer', operation: 'lock', name: instance('v') })
    world.run(SECOND_MS)
    assert.deepEqual(told(world, instance('w')).slice(1), [
      'It is waiting for instance v to become active.',
      'To see why: corosync-amf explain v',
    ])
  })

  it('exists for every idle service unit and unassigned service instance in randomised runs', () => {
    for (let seed = TEST_SEED; seed < TEST_SEED + 4; seed++) {
      new AmfHistory(seed).run(world => {
        for (const { groups, instances } of overviewOfAmf(world.manager.state!).applications) {
          const idle = groups.flatMap(({ units }) => units).filter(({ assignments }) => assignments.length === 0)
          const waiting = instances.filter(({ active }) => active.length === 0)
          for (const { dn } of [...idle, ...waiting]) {
            const lines = told(world, dn)
            assert.ok(lines.length > 1 || lines[0]!.includes(':'), `seed ${seed}: ${lines}`)
          }
        }
      })
    }
  })
})
