import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { missingFencing, unfencedNodes } from '../../../../../src/engine/config/amf/fencing-declaration.js'
import { loadAmfModel, type ModelSource } from '../../../../../src/failover/agent/model-source.js'
import { asReplicated } from '../../../../../src/failover/manager/plain-text.js'
import { amfText } from '../../../../support/availability/amf-models.js'

const ADDRESS = 'address = 192.0.2.100/24'
const RUN = 'run = /a'
const service = (...components: string[]) =>
  `service = s {\nnodes = n1 n2\n${components.map((keys, i) => `component = c${i} {\n${keys}\n}\n`).join('')}}\n`
const longForm = (category: string) =>
  amfText({
    group: 'saAmfSGRedundancyModel = 2n',
    units: ['n1', 'n2'],
    work: ['w'],
    category,
    component: 'saAmfCompInstantiateCmd = /a',
  }).replace('fencing = none', '')
const unfenced = (source: ModelSource) => unfencedNodes(asReplicated(loadAmfModel(source))).join(' ')

describe('the choice of fencing in a model', () => {
  it('is needed for every kind of component with a process or a command', () => {
    const kinds = [RUN, `${RUN}\nhot_standby = yes`, 'start = /a\nstop = /b\nmonitor = /c', 'ocf = a:b', 'systemd = a']
    for (const keys of kinds) assert.equal(unfenced(service(keys)), 'n1 n2', keys)
    assert.equal(unfenced(service(ADDRESS, RUN)), 'n1 n2')
    assert.equal(unfenced(longForm('local')), 'n1 n2')
  })

  it('is not needed for addresses, or for components of the long form that register themselves', () => {
    for (const text of [service(ADDRESS), longForm('sa_aware'), longForm('proxy')]) assert.equal(unfenced(text), '')
  })

  it('must cover each node that may run a component, and no other', () => {
    const first = `${service(RUN)}node = n3 {\n}\nnode = n1 {\nfence = /f\n}\n`
    assert.equal(unfenced(first), 'n2')
    assert.equal(unfenced(`${first}node = n2 {\nwatchdog = /dev/watchdog\n}`), '')
  })

  it('is made by fencing = none or accept_split_brain, in files and objects of both forms', () => {
    const services = [{ name: 's', nodes: ['n1'], components: [{ name: 'c', run: ['/a'] }] }]
    const long = loadAmfModel(longForm('local'))
    const declared: ModelSource[] = [
      `fencing = none\n${service(RUN)}`,
      `accept_split_brain = true\n${service(RUN)}`,
      longForm('local').replace('\n', '\nfencing = none\n'),
      { services, fencing: 'none' },
      { ...long, fencing: 'none' },
    ]
    for (const source of declared) assert.equal(unfenced(source), '')
    assert.deepEqual([{ services }, long, `accept_split_brain = false\n${service(RUN)}`].map(unfenced), [
      'n1',
      'n1 n2',
      'n1 n2',
    ])
  })

  it('is not made by another value of the key', () => {
    assert.throws(() => loadAmfModel(`fencing = yes\n${service(RUN)}`), /:1: fencing has an unknown value: 'yes'/)
    assert.throws(() => loadAmfModel({ ...loadAmfModel(service(RUN)), fencing: 'off' as never }), /fencing is 'off'/)
  })

  it('is explained with the place of the line', () => {
    const explained = (text: string) => missingFencing(loadAmfModel(text))!
    assert.match(
      explained(service(RUN)),
      /^nodes n1, n2 have no fencing.* twice.* watchdog.*'fencing = none'.* outside/,
    )
    assert.match(explained(longForm('local')), /inside safAmfCluster/)
  })
})
