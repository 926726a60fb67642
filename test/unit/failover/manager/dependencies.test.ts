// Restarts keep the start order, and stops reverse it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const CHAIN = `service = s {\nnodes = n1 n2\n${['a', 'b', 'c'].map(name => `component = ${name} {\nrun = /x\n}\n`).join('')}}`
const steps = (text: string, node = 1) => text.split(', ').map(step => `n${node} ${step}`)
const START = 'instantiate a, instantiate b, instantiate c'
const STOP = 'terminate c, terminate b, terminate a'

const component = (name: string, category: string, more = '') =>
  `safComp = ${name} {\nsaAmfCompCategory = ${category}\nsaAmfCompCapability = x_active_or_y_standby\n${more}\nsaAmfCompCsTypes {\n${name}\n}\n}\n`
const instance = (name: string, more = '') =>
  `safSi = ${name} {\n${more}\nsafCsi = p {\nsaAmfCSTypeName = ${name}\n}\n}\n`
const longForm = (components: string, instances: string) =>
  `safAmfCluster = c {\nsafAmfNode = n1 {\n}\nsafApp = s {\nsafSg = g {\nsaAmfSGRedundancyModel = 2n\nsafSu = u {\nsaAmfSUHostedByNode = n1\n${components}}\n}\n${instances}}\n}`

function after(side: ManagerSide, operation: 'restart' | 'swap' | 'lock', name = 'safApp=s'): readonly string[] {
  side.submit(1, { do: 'administer', operation, name })
  return side.obey()
}

describe('the components of a service', () => {
  it('stop in reverse start order for a restart and for a move', () => {
    const side = new ManagerSide(CHAIN).start()
    assert.deepEqual(after(side, 'restart'), steps(`${STOP}, ${START}`))
    assert.deepEqual(after(side, 'swap', 'safSi=s,safApp=s'), [...steps(STOP), ...steps(START, 2)])
  })

  it('restart together with a failed component that they depend on, and move after its fourth failure', () => {
    const side = new ManagerSide(CHAIN).start()
    for (const _ of [1, 2, 3]) {
      side.crash('b', 1)
      assert.deepEqual(side.obey(), steps('terminate c, cleanup b, instantiate b, instantiate c'))
    }
    side.crash('b', 1)
    assert.deepEqual(side.obey(), [...steps('terminate c, cleanup b, terminate a'), ...steps(START, 2)])
  })

  it('keep running while a component that depends on them cannot be stopped', () => {
    const side = new ManagerSide(CHAIN).start()
    side.fails = words => /n1 \w+ c/.test(words)
    side.submit(1, { do: 'withdraw' })
    assert.deepEqual(side.obey(), steps('terminate c, cleanup c'))
    assert.match(
      side.explain('safAmfNode=n1'),
      /^Node n1 is shutting down, and waits .*: component c of s-n1 could not be cleaned up/,
    )
    side.fails = () => false
    side.expire('cleanup')
    assert.deepEqual(side.obey(), [...steps('cleanup c, terminate b, terminate a'), ...steps(START, 2)])
  })

  it('do not count as active while one of them is still starting', () => {
    const side = new ManagerSide(CHAIN)
    const seen: string[] = []
    side.fails = words => words.endsWith(' c') && !seen.push(side.explain('safSi=s,safApp=s'))
    side.start()
    assert.match(
      seen.join(),
      /^Instance s has no active unit.*\nUnit s-n1 is becoming active: component c of s-n1 is starting/,
    )
  })

  it('move to another node if one of them does not start, and are retried later', () => {
    const side = new ManagerSide(CHAIN)
    side.fails = words => words.endsWith('instantiate b')
    side.start()
    assert.match(side.explain('safSi=s,safApp=s'), /did not start in 2 attempts .*enabled again after 30 s/s)
    side.fails = () => false
    side.expire('retry')
    assert.deepEqual(side.obey(), steps(START))
  })
})

describe('an availability model in the long SA Forum format', () => {
  it('starts and stops dependent service instances in dependency order', () => {
    const text = longForm(
      component('a', 'local') + component('b', 'local'),
      instance('a') + instance('b', 'safDepend = a {\n}'),
    )
    const side = new ManagerSide(text).start()
    assert.deepEqual(after(side, 'restart'), steps('terminate b, terminate a, instantiate a, instantiate b'))
    assert.deepEqual(after(side, 'lock'), steps('terminate b, terminate a'))
  })

  it('starts and stops components in the order of their instantiation levels', () => {
    const components = [1, 2].map(level => component(`l${level}`, 'sa_aware', `saAmfCompInstantiationLevel = ${level}`))
    const side = new ManagerSide(longForm(components.join(''), '')).start()
    assert.deepEqual(after(side, 'restart'), steps('terminate l2, terminate l1, instantiate l1, instantiate l2'))
  })
})
