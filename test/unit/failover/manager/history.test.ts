// The event history that users see, in chronological order.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { AmfEvent } from '../../../../src/failover/manager/state.js'
import { amfModel } from '../../../support/availability/amf-models.js'
import { AmfWorld } from '../../../support/availability/amf-world.js'

const SECOND_MS = 1000
const component = (unit: string) => `safComp=c,safSu=${unit},safSg=g,safApp=a`

function started(): AmfWorld {
  const world = new AmfWorld(amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }))
  world.join()
  world.run(SECOND_MS)
  return world
}

/** The events since the one with that number, each with its time in seconds. */
function storyOf(world: AmfWorld, from = 0): readonly string[] {
  const first = (dn: string) => /=([^,]+)/.exec(dn)![1]
  return world.manager.state!.events.slice(from).map(({ at, what, name, instance, reason }: AmfEvent) => {
    const seconds = at === undefined ? '?' : Math.floor((at % 60_000) / SECOND_MS)
    return [`${seconds}`, first(name), what, instance && first(instance), reason].filter(Boolean).join(' ')
  })
}

describe('the event history of the availability manager', () => {
  it('lists a component failure and its recovery in order', () => {
    const world = started()
    assert.deepEqual(storyOf(world), [
      '0 n1 joined',
      '0 n2 joined',
      '0 c instantiated',
      '0 c instantiated',
      '0 u1 active w',
      '0 u2 standby w',
    ])
    world.submit({
      do: 'error',
      component: component('u1'),
      recovery: 'component_failover',
      reason: 'ended by SIGKILL',
    })
    world.run(SECOND_MS)
    assert.deepEqual(storyOf(world, 6), [
      '1 c failed ended by SIGKILL',
      '1 u1 failed_over',
      '1 w interrupted',
      '1 u1 repaired',
      '1 u2 active w',
      '1 c instantiated',
      '1 u1 standby w',
    ])
    world.submit({ do: 'error', component: 'safComp=x', recovery: 'component_failover' })
    assert.equal(storyOf(world, 13).length, 0)
  })

  it('gets the timestamp of a node loss shortly after the loss', () => {
    const world = started()
    world.cutOff('n1')
    assert.deepEqual(storyOf(world, 6), ['? n1 lost', '? w interrupted'])
    world.handOver()
    world.run(10 * SECOND_MS)
    assert.deepEqual(storyOf(world, 6), ['1 n1 lost', '1 w interrupted', '6 n1 stopped', '6 u2 active w'])
    world.join('n1')
    world.run(SECOND_MS)
    assert.deepEqual(storyOf(world, 10), ['11 n1 joined', '11 c instantiated', '11 u1 standby w'])
  })

  it('records an administrative command and its consequences', () => {
    const world = started()
    const name = 'safSu=u1,safSg=g,safApp=a'
    world.submit({ do: 'administer', operation: 'shutdown', name })
    world.submit({ do: 'administer', operation: 'shutdown', name })
    world.run(SECOND_MS)
    assert.deepEqual(storyOf(world, 6), [
      '1 u1 administered shutdown',
      '1 w interrupted',
      '1 u2 active w',
      '1 u1 locked',
    ])
  })

  it('keeps only the latest 200 events', () => {
    const world = started()
    for (let i = 0; i < 300; i++) {
      const operation = i % 2 === 0 ? 'lock' : 'unlock'
      world.submit({ do: 'administer', operation, name: 'safSg=g,safApp=a' })
    }
    assert.equal(storyOf(world).length, 200)
    assert.match(storyOf(world).join(), /administered unlock$/)
  })
})
