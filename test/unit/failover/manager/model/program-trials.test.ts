// The manager's part in the trial of changed programs. n1 is active, n2 is the standby, and n3 a spare.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { needsFence } from '../../../../../src/failover/manager/fencing.js'
import { Catalog } from '../../../../../src/failover/manager/model/catalog.js'
import { digestOf } from '../../../../../src/failover/manager/model/model-copies.js'
import { changedPrograms, isTrialDue, openTrialOf } from '../../../../../src/failover/manager/model/program-trials.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const hot = (name: string, lines: string) => `component = ${name} {\n${lines}\nhot_standby = yes\n}\n`
const OLD = hot('c', 'run = /old')
const NEW = hot('c', 'run = /new')
const SERVICE = 'safSg=s,safApp=s'
/** The node of the process that loads the file. */
const LOADER = 9

const unitOf = (node: number) => `safSu=s-n${node},${SERVICE}`

function fileWith(components: string, nodes = ['n1', 'n2']): string {
  const fences = nodes.map(node => `node = ${node} {\nfence = /fence\n}\n`)
  return `${fences.join('')}service = s {\nnodes = ${nodes.join(' ')}\n${components}}\n`
}

function running({ nodes = ['n1', 'n2'], old = OLD, next = NEW, level = FEATURE_LEVEL as number } = {}) {
  const side = new ManagerSide(fileWith(old, nodes), { triesPrograms: true }, level).start()
  const model = readModel(fileWith(next, nodes))
  return {
    side,
    model,
    request: (node = 2, id = 'a') =>
      side.submit(LOADER, { do: 'try-programs', id, model, units: [unitOf(node)], timeoutMs: 1000 }),
    report: (failure?: string, { id = 'a', from = 2 } = {}) =>
      side.submit(from, { do: 'programs-tried', id, unit: unitOf(2), failure }),
  }
}

function trying() {
  const setup = running()
  assert.ok(setup.request().isDone)
  assert.equal(isTrialDue(setup.side.context, openTrialOf(setup.side.context)!.units[0]!), false)
  assert.deepEqual(setup.side.obey(), ['n2 none c', 'n2 terminate c'])
  assert.ok(isTrialDue(setup.side.context, openTrialOf(setup.side.context)!.units[0]!))
  return setup
}

describe('the trial of changed programs', () => {
  it('keeps a restart of all nodes from applying a file that has failed it', () => {
    for (const failure of ['exit code 1', undefined]) {
      const { side, model, report } = trying()
      for (const each of [side.manager.state!.model, model])
        for (const node of [1, 2]) side.submit(node, { do: 'file', digest: digestOf(each) })
      report(failure)
      for (const node of [1, 2]) side.submit(node, { do: 'leave' })
      side.manager.restore(side.manager.snapshot())
      side.manager.restarted()
      assert.equal(side.submit(1, { do: 'load', model, kind: 'file' }).isDone, failure === undefined)
    }
  })

  for (const [what, next, names] of [
    ['another command', NEW, ['c']],
    ['another stop timeout', hot('c', 'run = /old\nstop_timeout = 5'), []],
    ['a new hot standby', OLD + hot('d', 'run = /d'), ['d']],
    ['a new plain program', `${OLD}component = d {\nrun = /d\n}\n`, []],
  ] as const) {
    it(`is ${names.length > 0 ? '' : 'not '}due for ${what}`, () => {
      const [before, after] = [OLD, next].map(each => new Catalog(readModel(fileWith(each))))
      const changed = changedPrograms(before!, before!.units.get(unitOf(2))!, after!)
      assert.deepEqual(
        changed.map(({ component }) => component.name),
        names,
      )
    })
  }

  it('stops only what the load would restart', () => {
    const first = hot('b', 'run = /b')
    const { side, request } = running({ old: first + OLD, next: first + NEW })
    request()
    assert.deepEqual(side.obey().slice(-1), ['n2 terminate c'])
    assert.deepEqual(openTrialOf(side.context)!.units[0]!.started, [side.component('c', 2)])
  })

  it('keeps the standby stopped after a success, until the model is loaded', () => {
    const { side, model, report } = trying()
    assert.deepEqual([report().isDone, side.obey()], [true, []])
    side.submit(LOADER, { do: 'replace', model })
    const orders = side.obey()
    assert.deepEqual(orders.slice(orders.indexOf('n1 terminate c') + 1), [
      'n1 instantiate c, n2 instantiate c',
      'n1 active c',
      'n2 standby c',
    ])
    assert.ok(!orders.includes('n2 instantiate c'))
  })

  for (const [what, end] of [
    ['a failure', ({ report }) => report('exit code 1')],
    ['the exit of the load', ({ side }) => side.lose(LOADER)],
    ['its timeout', ({ side }) => side.expire('trial')],
    ['a success, if the load hangs', ({ side, report }) => report() && side.expire('trial')],
    [
      'a snapshot and the exit of the load',
      ({ side }) => {
        side.manager.restore(side.manager.snapshot())
        side.lose(LOADER)
      },
    ],
  ] satisfies [string, (setup: ReturnType<typeof trying>) => unknown][]) {
    it(`restarts the old standby after ${what}`, () => {
      const setup = trying()
      end(setup)
      assert.deepEqual(setup.side.obey(), ['n2 instantiate c', 'n2 standby c'])
      assert.deepEqual([setup.side.timer('trial'), needsFence(setup.side.context, 'safAmfNode=n2')], [undefined, false])
    })
  }

  it('restarts the old standby as soon as the active node is lost', () => {
    const { side } = trying()
    side.lose(1)
    assert.deepEqual(side.obey().slice(0, 1), ['n2 instantiate c'])
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.deepEqual(side.obey(), ['n2 active c'])
  })

  it('leaves the takeover to the standby while a spare is tried', () => {
    const { side, request } = running({ nodes: ['n1', 'n2', 'n3'] })
    request(3)
    assert.deepEqual(side.obey(), ['n3 terminate c'])
    side.crash('c', 1)
    assert.deepEqual(side.obey().slice(0, 2), ['n1 cleanup c, n3 instantiate c', 'n2 active c'])
  })

  it('ends when its own node is lost', () => {
    const { side } = trying()
    side.lose(2)
    assert.deepEqual(side.manager.state!.programTrial, { id: 'a', reason: 'unit s-n2 has left the service' })
  })

  it('is no target of a swap', () => {
    const { side, request } = running()
    request()
    const name = 'safSi=s,safApp=s'
    assert.match(side.submit(1, { do: 'swap', name, to: 'n2' }).reason!, /not ready/)
    assert.equal(side.submit(1, { do: 'administer', operation: 'swap', name }).isDone, false)
  })

  it('takes no second request, and no result of another load or node', () => {
    const { request, report } = trying()
    const answers = [request(2, 'b'), report('x', { id: 'b' }), report('x', { from: 1 })]
    assert.deepEqual(
      answers.map(({ isDone }) => isDone),
      [false, false, false],
    )
  })

  it('is refused on the active unit, on a node of 0.5.0, and at the level of 0.5.0', () => {
    const { side, request } = running()
    assert.equal(request(1).isDone, false)
    side.submit(2, { do: 'alive', endsWithinMs: 1000 })
    assert.deepEqual([request().reason, side.obey()], ['node n2 runs an earlier release', []])
    assert.throws(() => running({ level: V0_5_LEVEL }).request(), /unknown command/)
  })

  it('is refused where a probe would take it for a copy', () => {
    const { side, request } = running({ old: 'component = c {\nstart = /start\nstop = /stop\nmonitor = /m\n}\n' })
    assert.match(request().reason!, /stray copy/)
    assert.equal(openTrialOf(side.context), undefined)
  })
})
