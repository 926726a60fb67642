// Loads and swaps from feature level 5 on: what stops, where it starts again, and which file counts after a full stop.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { activationLines } from '../../../../../src/cli/amf-load.js'
import { overviewOfAmf } from '../../../../../src/failover/manager/explanations/overview.js'
import { type AmfAnswer, AmfManager } from '../../../../../src/failover/manager/manager.js'
import { digestOf } from '../../../../../src/failover/manager/model/model-copies.js'
import { previewModel } from '../../../../../src/failover/manager/model/model-preview.js'
import { asReplicated } from '../../../../../src/failover/manager/plain-text.js'
import type { QuorumRule } from '../../../../../src/failover/manager/state.js'
import { V0_1_LEVEL, V0_2_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { amfModel, readModel } from '../../../../support/availability/amf-models.js'
import { AmfWorld } from '../../../../support/availability/amf-world.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const ABC = { a: '', b: '', c: '' }
const CHANGED = 'env = NEW=1'

function service(components: Readonly<Record<string, string>>, nodes = 'n1 n2', name = 'web'): string {
  const blocks = Object.entries(components).map(
    ([each, keys]) => `component = ${each} {\nocf = test:Agent\n${keys}\n}\n`,
  )
  return `service = ${name} {\nnodes = ${nodes}\n${blocks.join('')}}\n`
}

function started(text = service(ABC), quorum: QuorumRule = 'majority'): ManagerSide {
  return new ManagerSide(text, { quorum }, V0_2_LEVEL).start()
}

function load(side: ManagerSide, text: string): string {
  assert.ok(side.submit(1, { do: 'replace', model: readModel(text) }).isDone)
  side.manager.restore(side.manager.snapshot())
  return side.obey().join('; ').replaceAll('instantiate ', '+').replaceAll('terminate ', '-')
}

function swap(side: ManagerSide, to: string): AmfAnswer {
  return side.submit(1, { do: 'swap', name: 'safSi=web,safApp=web', to })
}

describe('loading a new availability model', () => {
  for (const [change, text, orders] of [
    ['to the timeouts', service({ ...ABC, a: 'monitor_interval = 7\nstop_timeout = 8\nstart_timeout = 9' }), ''],
    ['an added health check', service({ ...ABC, a: 'monitor = /bin/true' }), ''],
    ['an added standby', service(ABC, 'n3 n1 n2'), ''],
    ['a removed standby', service(ABC, 'n2'), ''],
    ['a component added at the end', service({ ...ABC, d: '' }), 'n2 +d'],
    ['a component added in the middle', service({ a: '', b: '', d: '', c: '' }), 'n2 -c; n2 +d; n2 +c'],
    ['a changed component', service({ ...ABC, b: CHANGED }), 'n2 -c; n2 -b; n2 +b; n2 +c'],
    ['a removed component', service({ a: '', c: '' }), 'n2 -c; n2 -b; n2 +c'],
    ['a new order of the components', service({ b: '', a: '', c: '' }), 'n2 -c; n2 -b; n2 -a; n2 +b; n2 +a; n2 +c'],
    ['a removed active node', service(ABC, 'n1').concat('node = n2 {\n}'), 'n2 -c; n2 -b; n2 -a; n1 +a; n1 +b; n1 +c'],
  ] as const) {
    it(`stops only the necessary components, as its preview predicts, if the change is ${change}`, () => {
      const side = started()
      swap(side, 'n2')
      side.obey()
      const { restarted, stopped } = previewModel(
        AmfManager.contextOf(side.manager)!,
        asReplicated(readModel(text)),
        true,
      )
      assert.equal(load(side, text), orders)
      assert.equal(restarted.length + stopped.length, orders.split('-').length - 1)
      assert.equal(side.manager.state!.next, undefined)
    })
  }

  for (const change of [' status', '\nprobe = no', '\nmonitor_stopped_codes = 3', '\nmonitor_failures = 2']) {
    it(`applies ${change === ' status' ? 'a new command argument' : change.trim()} to a component's monitor without a restart, even while a cleanup fails`, () => {
      const text = (more: string) => service({ a: `monitor = /c${more}` }).replace(/ocf.*/, 'start = /a\nstop = /b')
      const side = started(text(''))
      assert.deepEqual([load(side, text(change)), load(side, text(''))], ['', ''])
      side.fails = () => true
      swap(side, 'n2')
      side.obey()
      const model = asReplicated(readModel(text(change)))
      assert.equal(previewModel(AmfManager.contextOf(side.manager)!, model, true).blockedBy, undefined)
      assert.equal(load(side, text(change)), '')
      assert.equal(digestOf(side.manager.state!.model), digestOf(model))
      assert.equal(side.manager.state!.components.get(side.component('a', 1))!.presence, 'termination_failed')
    })
  }

  it('keeps the active and standby roles of a hot standby pair', () => {
    const shape = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }
    const world = new AmfWorld(amfModel(shape), V0_2_LEVEL)
    world.join()
    world.run(1000)
    world.submit({ do: 'swap', name: 'safSi=w,safApp=a', to: 'u2' })
    world.run(1000)
    world.durationOf = ({ component }) => (component.includes('u2') ? 50 : 1)
    world.submit({ do: 'replace', model: amfModel({ ...shape, component: CHANGED }) })
    world.run(1000)
    assert.ok(world.log.includes('u2/c terminate'))
    assert.deepEqual([world.activeUnits('w'), world.standbyUnits('w')], ['u2', 'u1'])
  })

  it('restarts changed components while a lost node may be active, but stops none that could not start again', () => {
    const side = started(service({ a: '' }), 'split')
    side.lose(2)
    side.expire('lost safAmfNode=n2')
    assert.equal(load(side, service({ a: CHANGED })), 'n1 -a; n1 +a')
    assert.equal(load(side, service({ a: '' }, 'n1 n2', 'renamed')), '')
    assert.match(overviewOfAmf(side.manager.state!).pendingModel!, /may be active on node n2/)
    side.submit(1, { do: 'confirm-down', node: 'n2' })
    assert.deepEqual(side.obey(), ['n1 terminate a', 'n1 instantiate a'])
  })

  it('does not rename a service instance while a lost node may be active', () => {
    const side = started(service({ a: '' }), 'split')
    side.lose(2)
    const model = readModel(service({ a: '' }))
    Object.assign(model.applications[0]!.instances[0]!, { name: 'renamed' })
    side.submit(1, { do: 'replace', model })
    assert.deepEqual(side.obey(), [])
  })

  it('keeps other services running while a stop fails', () => {
    const both = (keys: string): string => service({ a: keys }) + service({ m: keys }, 'n1 n2', 'mail')
    const side = started(both(''))
    side.fails = words => words.endsWith(' a')
    assert.match(load(side, both(CHANGED)), /n1 \+m$/)
    side.fails = () => false
    side.expire('cleanup')
    side.obey()
    assert.equal(side.manager.state!.next, undefined)
  })

  it('reports that a rollback starts the failed service, and on which unit', () => {
    const side = started(service({ a: '' }))
    swap(side, 'n2')
    side.obey()
    side.fails = words => words.includes('instantiate')
    load(side, service({ a: CHANGED }))
    side.fails = () => false
    const earlier = overviewOfAmf(side.manager.state!)
    const preview = previewModel(AmfManager.contextOf(side.manager)!, asReplicated(readModel(service({ a: '' }))), true)
    assert.equal(load(side, service({ a: '' })), 'n1 +a')
    assert.deepEqual([preview.restarted, preview.updated], [[], []])
    assert.deepEqual(preview.retried, [side.component('a', 1), side.component('a', 2)])
    const later = overviewOfAmf(side.manager.state!)
    assert.deepEqual(activationLines(earlier, later), ['Instance web is now active on web-n1; it had no active unit.'])
    assert.deepEqual(activationLines(later, later), [])
  })

  it('retries a service that had failed to start', () => {
    const side = started(service({ a: '' }))
    side.fails = words => words.includes('instantiate')
    load(side, service({ a: CHANGED }))
    side.fails = () => false
    assert.equal(load(side, service({ a: `${CHANGED}\nstart_timeout = 90000` })), 'n1 +a')
  })
})

describe("when all nodes restart and a node's amf.conf differs from the stored model, the file", () => {
  const fileOf = (name: string): string => service({ a: '' }, 'n1 n2', name)
  for (const [story, steps, winner] of [
    ['is ignored if the stored model was loaded later', 'load b, stop, start a, stop, start a', 'b'],
    ['is used if it was edited while the nodes were down', 'load b, stop, start c', 'c'],
    ['is used if it was edited after the last load, before the nodes stopped', 'load b, edit c, stop, start c', 'c'],
    ['is ignored if it was edited before the stored model was loaded', 'edit c, load b, stop, start c', 'b'],
    ['is ignored if it equals an earlier model that has since been replaced', 'load b, load c, stop, start b', 'c'],
    ['is used if it was edited to roll back the loaded model', 'load b, edit b, stop, start a', 'a'],
    ['is ignored if its node was down when the stored model was loaded', 'leave, load b, stop, start c', 'b'],
  ] as const) {
    it(story, () => {
      const side = started(fileOf('a'))
      for (const [step, name = 'a'] of `start, ${steps}`.split(', ').map(each => each.split(' '))) {
        const model = readModel(fileOf(name))
        if (step === 'load') load(side, fileOf(name))
        else if (step === 'edit') side.submit(2, { do: 'file', digest: digestOf(model) })
        else if (step === 'start') side.submit(2, { do: 'load', model, kind: 'file' })
        else if (step === 'leave') side.lose(2)
        else side.manager.restarted()
      }
      const state = side.manager.state!
      assert.equal((state.next ?? state.model).applications[0]!.name, winner)
      assert.deepEqual(overviewOfAmf(state).differingFiles, steps.endsWith(winner) ? undefined : [2])
    })
  }

  it('is not tracked for edits in an older cluster (below feature level 5)', () => {
    const side = new ManagerSide(fileOf('a'), {}, V0_1_LEVEL).start()
    side.submit(2, { do: 'load', model: readModel(fileOf('a')), kind: 'file' })
    side.submit(2, { do: 'replace', model: readModel(fileOf('b')) })
    assert.throws(() => side.submit(2, { do: 'file', digest: '' }), /unknown command/)
    assert.doesNotMatch(Buffer.from(side.manager.snapshot()).toString(), /copies|replaced|InPlace/)
  })
})

describe('an administrative move (swap) of a service to a named target', () => {
  it('can move the service to a spare unit, and stops nothing if the target is refused', () => {
    const side = started(service({ a: '' }, 'n1 n2 n3'), 'follow')
    assert.equal(swap(side, 'n1').refusal, 'no_op')
    assert.match(swap(side, 'n4').reason!, /must name one of its units/)
    swap(side, 'web-n3')
    assert.deepEqual(side.obey(), ['n1 terminate a', 'n3 instantiate a'])
    side.lose(2)
    assert.match(swap(side, 'n2').reason!, /not ready/)
    assert.match(swap(side, 'n1').reason!, /web-n2 may be active/)
    assert.deepEqual(side.obey(), [])
  })
})
