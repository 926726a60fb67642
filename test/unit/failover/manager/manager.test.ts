// The availability manager's decisions, with programs that are made up. Numbers are those of the scenarios in the
// specification (spec: ais 11.6).

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { AmfOperation } from '../../../../src/failover/manager/administration.js'
import type { AmfOrder } from '../../../../src/failover/manager/manager.js'
import { describeModel } from '../../../../src/failover/manager/model/describe-model.js'
import { amfModel, type ShortModel } from '../../../support/availability/amf-models.js'
import { AmfWorld, type Outcome } from '../../../support/availability/amf-world.js'

const PAIR: ShortModel = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }
const SECOND_MS = 1000

function started(short: ShortModel, outcomeOf?: (order: AmfOrder) => Outcome): AmfWorld {
  const world = new AmfWorld(amfModel(short))
  if (outcomeOf !== undefined) world.outcomeOf = outcomeOf
  world.join()
  world.run(SECOND_MS)
  return world
}

const component = (unit: string) => `safComp=c,safSu=${unit},safSg=g,safApp=a`
const unitName = (unit: string) => `safSu=${unit},safSg=g,safApp=a`

function administer(world: AmfWorld, operation: AmfOperation, name: string): string | undefined {
  return world.submit({ do: 'administer', operation, name }).refusal
}

/** Returns the events since the last call. */
function news(world: AmfWorld): readonly string[] {
  return world.log.splice(0)
}

describe('the availability manager', () => {
  it('assigns the active unit before the standby (AMF-5)', () => {
    const world = started({ ...PAIR, work: ['w', 'v'] })
    assert.deepEqual(news(world).slice(2), ['u1/c p active', 'u1/c p active', 'u2/c p standby', 'u2/c p standby'])
  })

  it('stops retrying a service unit that does not start (AMF-7)', () => {
    const attempts = [
      'saAmfCompNumMaxInstantiateWithoutDelay=2',
      'saAmfCompNumMaxInstantiateWithDelay=1',
      'saAmfCompDelayBetweenInstantiateAttempts=200',
    ]
    const fails = ({ component, kind }: AmfOrder) =>
      kind === 'instantiate' && component.includes('u1') ? 'fails' : undefined
    const world = started({ ...PAIR, component: attempts.join('\n') }, fails)
    const own = news(world).filter(line => line.startsWith('u1'))
    assert.deepEqual(own, Array(3).fill(['u1/c instantiate fails', 'u1/c cleanup']).flat())
    assert.equal(world.manager.state!.components.get(component('u1'))!.presence, 'instantiation_failed')
    assert.equal(world.activeUnits('w'), 'u2')
    world.outcomeOf = () => undefined
    assert.equal(administer(world, 'repaired', unitName('u1')), undefined)
    world.run(SECOND_MS)
    assert.equal(world.standbyUnits('w'), 'u1')
  })

  it('escalates repeated failures from a component restart to a unit restart to a failover (AMF-8)', () => {
    const world = started({
      ...PAIR,
      group: `${PAIR.group}\nsaAmfSGCompRestartMax=2\nsaAmfSGSuRestartMax=3\nsaAmfSGCompRestartProb=100000`,
    })
    const restarts: number[] = []
    while (world.activeUnits('w') !== 'u2') {
      assert.ok(restarts.length < 10)
      const { componentRestarts, unitRestarts } = world.manager.state!.units.get(unitName('u1'))!
      restarts.push(Math.min(componentRestarts, 2) * 10 + unitRestarts)
      world.crash(component('u1'))
      world.run(SECOND_MS)
    }
    assert.deepEqual(restarts, [0, 10, 20, 21, 22, 23])
    assert.equal(world.standbyUnits('w'), 'u1')
  })

  it('delays a takeover until a lost node has stopped its services (AMF-11)', () => {
    const world = started(PAIR)
    world.cutOff('n1')
    world.run(4.5 * SECOND_MS)
    assert.equal(world.activeUnits('w'), '')
    world.run(SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u2')
  })

  it('makes a returning node the standby, without failback (AMF-12)', () => {
    const world = started(PAIR)
    world.cutOff('n1')
    world.run(6 * SECOND_MS)
    world.join('n1')
    world.run(SECOND_MS)
    assert.deepEqual([world.activeUnits('w'), world.standbyUnits('w')], ['u2', 'u1'])
    // By rejoining, the node confirms that nothing runs there any more.
    world.cutOff('n2')
    world.join('n2')
    world.run(SECOND_MS)
    assert.deepEqual([world.activeUnits('w'), world.standbyUnits('w')], ['u1', 'u2'])
  })

  it('lets a standby that covers several units take over from the one that fails (AMF-13)', () => {
    const group = 'saAmfSGRedundancyModel=nplusm\nsaAmfSGNumPrefActiveSUs=2\nsaAmfSGMaxActiveSIsperSUs=2'
    const world = started({ group, units: ['n1', 'n2', 'n3'], work: ['w1', 'w2', 'w3', 'w4'] })
    news(world)
    world.crash(component('u1'), 'component_failover')
    world.run(SECOND_MS)
    const work = ['w1', 'w2', 'w3', 'w4']
    assert.deepEqual(
      work.map(name => world.activeUnits(name)),
      ['u3', 'u3', 'u2', 'u2'],
    )
    assert.deepEqual(
      work.map(name => world.standbyUnits(name)),
      ['u1', 'u1', 'u1', 'u1'],
    )
    const own = news(world).filter(line => line.startsWith('u3'))
    assert.deepEqual(own, ['u3/c p none', 'u3/c p none', 'u3/c p active', 'u3/c p active'])
  })

  it('moves assignments off a locked unit, and lets a unit that is shut down finish its work (AMF-14)', () => {
    const world = started(PAIR)
    news(world)
    const unit = unitName('u1')
    assert.equal(administer(world, 'lock', unit), undefined)
    assert.equal(administer(world, 'lock', unit), 'no_op')
    world.run(SECOND_MS)
    const [first, ...others] = news(world)
    assert.deepEqual([first, others.sort()], ['u1/c p quiesced', ['u1/c p none', 'u2/c p active']])
    assert.equal(administer(world, 'unlock', unit), undefined)
    world.run(SECOND_MS)
    assert.equal(world.standbyUnits('w'), 'u1')
    news(world)
    world.durationOf = ({ kind }) => (kind === 'assign' ? 500 : 20)
    assert.equal(administer(world, 'shutdown', unitName('u2')), undefined)
    assert.equal(world.manager.state!.admin.get(unitName('u2')), 'shutting_down')
    world.run(3 * SECOND_MS)
    assert.equal(news(world)[0], 'u2/c p gracefully quiesced')
    assert.equal(world.manager.state!.admin.get(unitName('u2')), 'locked')
    assert.equal(administer(world, 'lock-instantiation', unitName('u2')), undefined)
    world.run(SECOND_MS)
    assert.ok(!world.running.includes(component('u2')))
    assert.equal(administer(world, 'unlock', unitName('u2')), 'bad_operation')
    assert.equal(administer(world, 'unlock', unitName('u9')), 'not_exist')
  })

  it('swaps the active and standby roles of two units (AMF-15)', () => {
    const world = started(PAIR)
    news(world)
    assert.equal(administer(world, 'swap', 'safSi=w,safApp=a'), undefined)
    world.run(SECOND_MS)
    assert.deepEqual(news(world), ['u1/c p quiesced', 'u2/c p active', 'u1/c p standby'])
  })

  it('makes the old unit standby in a role swap only after the new unit is active, however slow that is', () => {
    const world = new AmfWorld(amfModel(PAIR))
    const isSlow = (order: AmfOrder) => order.kind === 'assign' && order.component === component('u2')
    world.durationOf = order => (isSlow(order) ? SECOND_MS : 20)
    world.join()
    world.run(SECOND_MS / 2)
    assert.deepEqual(news(world).slice(2), ['u1/c p active'])
    assert.equal(administer(world, 'swap', 'safSi=w,safApp=a'), undefined)
    world.run(5 * SECOND_MS)
    assert.deepEqual(news(world), ['u1/c p quiesced', 'u2/c p standby', 'u2/c p active', 'u1/c p standby'])
  })

  it('suspends a service instance whose dependency is missing beyond the tolerance time (AMF-16)', () => {
    const world = started({
      group: 'saAmfSGRedundancyModel=noredundancy',
      units: ['n1', 'n2'],
      work: ['w', 'needed'],
      instance: { w: 'safDepend = needed {\nsaAmfToleranceTime=500\n}' },
    })
    world.run(SECOND_MS)
    const at = world.activeUnits('needed')
    assert.notEqual(world.activeUnits('w'), '')
    world.durationOf = ({ kind }) => (kind === 'instantiate' ? SECOND_MS : 20)
    world.crash(component(at))
    world.run(400)
    assert.notEqual(world.activeUnits('w'), '')
    world.run(300)
    assert.equal(world.activeUnits('w'), '')
    world.run(SECOND_MS)
    assert.notEqual(world.activeUnits('w'), '')
  })

  it('replaces a failed unit in a service group with several active units (AMF-17)', () => {
    const world = started({
      group: 'saAmfSGRedundancyModel=nwayactive\nsaAmfSGAutoRepair=false',
      units: ['n1', 'n2', 'n3'],
      work: ['w'],
      component: 'saAmfCompCapability=x_active',
      instance: { w: 'saAmfSIPrefActiveAssignments=2' },
    })
    assert.equal(world.activeUnits('w'), 'u1+u2')
    world.crash(component('u1'), 'component_failover')
    world.run(SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u2+u3')
  })

  it('starts non-SA-aware components only where they have an assignment', () => {
    const world = started({ ...PAIR, category: 'local' })
    assert.deepEqual(world.running, [component('u1')])
    assert.equal(administer(world, 'lock', unitName('u1')), undefined)
    world.run(SECOND_MS)
    assert.deepEqual(news(world), ['u1/c instantiate', 'u1/c terminate', 'u2/c instantiate'])
  })

  it('blocks a takeover while a component that cannot be stopped may still be active', () => {
    const hangs = ({ kind }: AmfOrder) => (kind === 'cleanup' ? 'hangs' : undefined)
    const world = started(PAIR, hangs)
    world.crash(component('u1'), 'component_failover')
    world.run(5 * SECOND_MS)
    assert.equal(world.activeUnits('w'), '')
    world.outcomeOf = () => undefined
    assert.equal(administer(world, 'repaired', unitName('u1')), undefined)
    world.run(SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u2')
  })

  it('does not retry a unit that failed to start, even if another of its components fails later', () => {
    const components = ['c', 'd'].map(name => ({ name, category: 'sa_aware' as const, types: [name] }))
    const units = ['u1', 'u2'].map((name, i) => ({ name, node: `n${i + 1}`, components }))
    const parts = ['c', 'd'].map(name => ({ name, type: name }))
    const reading = describeModel({
      name: 'c',
      nodes: ['n1', 'n2'],
      applications: [
        { name: 'a', groups: [{ name: 'g', redundancy: '2n', units }], instances: [{ name: 'w', parts }] },
      ],
    })
    assert.ok('model' in reading)
    const world = new AmfWorld(reading.model)
    world.join()
    world.run(SECOND_MS)
    const other = 'safComp=d,safSu=u1,safSg=g,safApp=a'
    world.outcomeOf = ({ kind, component: name }) => (kind === 'instantiate' && name === other ? 'fails' : undefined)
    world.durationOf = ({ kind }) => (kind === 'assign' ? SECOND_MS : 20)
    world.crash(other)
    world.run(SECOND_MS / 2)
    world.crash(component('u1'), 'component_failover')
    world.run(10 * SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u2')
    assert.equal(world.manager.state?.units.get(unitName('u1'))?.isEnabled, false)
    world.outcomeOf = () => undefined
    assert.equal(administer(world, 'repaired', unitName('u1')), undefined)
    world.run(10 * SECOND_MS)
    assert.equal(world.standbyUnits('w'), 'u1')
  })

  it('stops the components of a locked unit as soon as they have no assignment', () => {
    const world = started({ ...PAIR, units: ['n1'] })
    assert.equal(administer(world, 'lock', unitName('u1')), undefined)
    assert.equal(administer(world, 'lock-instantiation', unitName('u1')), undefined)
    world.run(SECOND_MS)
    assert.deepEqual(world.running, [])
  })

  it('removes the old assignments first when two components exchange their assignments', () => {
    const instance = (unit: string) => `safRankedSu = ${unit} {\nsaAmfRank = 1\n}`
    const world = new AmfWorld(
      amfModel({
        group: 'saAmfSGRedundancyModel=noredundancy',
        units: ['n1', 'n2'],
        work: ['w1', 'w2'],
        component: 'saAmfCompCapability=one_active_or_one_standby',
        instance: { w1: instance('u1'), w2: instance('u2') },
      }),
    )
    world.join('n2')
    world.run(6 * SECOND_MS)
    world.join('n1')
    world.run(SECOND_MS)
    assert.deepEqual([world.activeUnits('w1'), world.activeUnits('w2')], ['u2', 'u1'])
    assert.equal(administer(world, 'adjust', 'safSg=g,safApp=a'), undefined)
    world.run(SECOND_MS)
    assert.deepEqual([world.activeUnits('w1'), world.activeUnits('w2')], ['u1', 'u2'])
  })

  it('fails back to the preferred unit automatically, but stops doing so after repeated failures', () => {
    const group = 'saAmfSGRedundancyModel=2n\nsaAmfSGAutoAdjust=true\nsaAmfSGAutoAdjustProb=60000'
    const world = started({ ...PAIR, group })
    world.run(10 * SECOND_MS)
    const active: string[] = []
    for (let failures = 0; failures < 4; failures++) {
      world.crash(component('u1'), 'component_failover')
      world.run(SECOND_MS)
      active.push(world.activeUnits('w'))
      world.run(70 * SECOND_MS)
      active.push(world.activeUnits('w'))
    }
    assert.equal(active.join(' '), 'u2 u1 u2 u1 u2 u1 u2 u2')
    world.run(86_400 * SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u2')
    assert.equal(administer(world, 'adjust', 'safSg=g,safApp=a'), undefined)
    world.run(SECOND_MS)
    assert.equal(world.activeUnits('w'), 'u1')
  })

  it('reassigns a service unit to another instance if its own instance lacks a dependency', () => {
    const world = started({
      group: 'saAmfSGRedundancyModel=noredundancy',
      units: ['n1', 'n2'],
      work: ['first', 'needed', 'other'],
      instance: { first: 'saAmfSIRank = 1\nsafDepend = needed {\n}' },
    })
    assert.equal(administer(world, 'lock', 'safSi=needed,safApp=a'), undefined)
    world.run(SECOND_MS)
    assert.deepEqual([world.activeUnits('first'), world.activeUnits('needed')], ['', ''])
    assert.notEqual(world.activeUnits('other'), '')
    assert.equal(administer(world, 'unlock', 'safSi=needed,safApp=a'), undefined)
    world.run(SECOND_MS)
    assert.notEqual(world.activeUnits('needed'), '')
  })

  for (const recovery of ['application_restart', 'cluster_reset', 'node_switchover', 'node_failover']) {
    it(`does not repeat the recovery action ${recovery} forever`, () => {
      const isBad = ({ component, kind }: AmfOrder) => component.includes('u1') && kind === 'assign'
      const world = started({ ...PAIR, component: `saAmfCompRecoveryOnError=${recovery}` }, order =>
        isBad(order) ? 'fails' : undefined,
      )
      world.run(120 * SECOND_MS)
      news(world)
      world.run(120 * SECOND_MS)
      assert.deepEqual(news(world), [])
      assert.equal(world.activeUnits('w'), 'u2')
    })
  }

  it('lets the other units of a node hand over their assignments at a node switchover', () => {
    const world = started({
      ...PAIR,
      group: 'saAmfSGRedundancyModel=noredundancy',
      units: ['n1', 'n1', 'n2', 'n2'],
      work: ['w1', 'w2'],
      component: 'saAmfCompRecoveryOnError=node_switchover',
    })
    news(world)
    world.crash(component('u1'))
    world.run(SECOND_MS)
    assert.ok(news(world).includes('u2/c p quiesced'))
    assert.deepEqual([world.activeUnits('w1'), world.activeUnits('w2')].sort(), ['u3', 'u4'])
  })
})
