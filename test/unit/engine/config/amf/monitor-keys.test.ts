// The keys monitor_stopped_codes, monitor_failures and probe, in all four forms of a model.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { allUnits } from '../../../../../src/engine/config/amf/model.js'
import { isProbed } from '../../../../../src/engine/config/amf/probe-default.js'
import { loadAmfModel, type ModelSource } from '../../../../../src/failover/agent/model-source.js'
import { amfText } from '../../../../support/availability/amf-models.js'

const SCRIPTS = 'start = /a\nstop = /b'
const PLAIN = `${SCRIPTS}\nmonitor = /c`
const REMOTE = `${PLAIN} http://10.0.0.9/`

const file = (lines: string) =>
  `service = s {\nnodes = n1 n2\ncomponent = c {\n${lines}\n}\ncomponent = ip {\naddress = 10.0.0.9/24\n}\n}`
const shortObject = (settings: object): ModelSource => ({
  services: [{ name: 's', nodes: ['n1'], components: [{ name: 'c', run: ['/a'], monitor: ['/c'], ...settings }] }],
})

function longObject(settings: object): ModelSource {
  const components = [{ name: 'c', category: 'local' as const, monitor: { path: '/c' }, ...settings }]
  const groups = [{ name: 'g', redundancy: '2n' as const, units: [{ name: 'u', node: 'n1', components }] }]
  return { nodes: ['n1'], applications: [{ name: 'a', groups, instances: [{ name: 'w' }] }] }
}

function load(source: ModelSource) {
  const warnings: string[] = []
  const unit = allUnits(loadAmfModel(source, line => warnings.push(line)))[0]!
  const component = unit.components[0]!
  const settings = Object.fromEntries(Object.entries(component).filter(([key]) => /^(monitor.+|probe)$/.test(key)))
  return { settings, isProbed: isProbed(component, unit), warnings: warnings.join('\n') }
}

describe('the parser of monitor settings in amf.conf', () => {
  it('yields the same settings from the short form, the long form and JavaScript objects', () => {
    const settings = { monitorStoppedCodes: [1, 123, 125, 128, 193, 255], monitorFailures: 2, probe: true }
    const component = `${PLAIN}\nmonitor_stopped_codes = 1 123 125 128 193 255\nmonitor_failures = 2\nprobe = yes`
    const long = amfText({
      group: 'saAmfSGRedundancyModel=2n',
      units: ['n1'],
      work: ['w'],
      category: 'local',
      component,
    })
    for (const source of [file(component), long, shortObject(settings), longObject(settings)])
      assert.deepEqual(load(source).settings, settings)
  })

  it('does not fill in defaults for settings that the file omits', () => {
    for (const source of [file(PLAIN), file(REMOTE), shortObject({}), longObject({})])
      assert.deepEqual(load(source).settings, {})
  })

  it('accepts the usual spellings of exit code lists and booleans', () => {
    for (const codes of ['3,7', '7, 3', '"3 7"', '3 7 3 # stopped'])
      assert.deepEqual(load(file(`${PLAIN}\nmonitor_stopped_codes = ${codes}`)).settings, {
        monitorStoppedCodes: [3, 7],
      })
    for (const word of ['no', 'No', 'false', '0', '"no" # remote'])
      assert.deepEqual(load(file(`${PLAIN}\nprobe = ${word}`)).settings, { probe: false })
  })

  it('reports the line of an invalid value', () => {
    for (const code of ['0', '124', '126', '127', '129', '192', '256', '-1', '1.5', '1-3', '0x3'])
      assert.throws(
        () => load(file(`${PLAIN}\nmonitor_stopped_codes = 3 ${code}`)),
        new RegExp(`:7: .*'${code}'.*1 to 255`),
      )
    assert.throws(() => load(file(`${PLAIN}\nmonitor_stopped_codes =`)), /:7: monitor_stopped_codes is empty/)
    assert.throws(() => load(file(`${PLAIN}\nmonitor_failures = 0`)), /:7: monitor_failures .* at least 1/)
    assert.throws(() => load(file(`${PLAIN}\nprobe = never`)), /:7: probe is neither yes nor no: 'never'/)
  })

  it('rejects invalid values in a configuration given as an object', () => {
    for (const form of [shortObject, longObject]) {
      for (const monitorStoppedCodes of [[], [0], [124], [137], [256], [1.5], ['3'], 3, null])
        assert.throws(() => load(form({ monitorStoppedCodes })), /monitor_?stopped_?codes/i)
      for (const monitorFailures of [0, -1, 1.5, Number.POSITIVE_INFINITY, '2'])
        assert.throws(() => load(form({ monitorFailures })), /monitor_?failures/i)
      assert.throws(() => load(form({ probe: 'no' })), /probe of component c .*boolean/)
    }
  })

  it('rejects combinations of settings that cannot work', () => {
    for (const key of ['monitor_stopped_codes', 'probe', 'monitor_failures']) {
      assert.throws(() => load(file(`run = /a\n${key} = 1`)), new RegExp(`${key} without a monitor`))
      assert.throws(() => load(file(`address = 10.0.0.8/24\n${key} = 1`)), /because it is an address/)
    }
    for (const type of ['ocf = a:B', 'systemd = a', 'systemd = a\nmonitor = /c']) {
      assert.throws(() => load(file(`${type}\nprobe = no`)), /probe with ocf or systemd/)
      assert.throws(() => load(file(`${type}\nmonitor_stopped_codes = 3`)), /codes with ocf or systemd/)
      assert.deepEqual(load(file(`${type}\nmonitor_failures = 2`)).settings, { monitorFailures: 2 })
    }
    assert.throws(() => load(file(`${PLAIN}\nprobe = no\nmonitor_stopped_codes = 3`)), /codes and probe = no/)
    assert.throws(() => load(file(`${REMOTE}\nmonitor_stopped_codes = 3`)), /uses the floating address.*probe = yes/)
    assert.throws(() => load(file(`${SCRIPTS}\nmonitor = /bin/true\nprobe = yes`)), /its monitor cannot fail/)
    const both = { monitor: { path: '/c', stoppedCodes: [7] }, monitorStoppedCodes: [3] }
    assert.throws(() => load(longObject(both)), /and monitor.stoppedCodes/)
  })

  it('derives the default of "probe" from the monitor command, and warns if that command cannot detect a stopped service', () => {
    const placeholder = /^.*cannot fail, so the default is probe = no.*$/
    const suggestion = /^.*has no monitor_stopped_codes.*"stopped"\)$/
    for (const [lines, expected, warning] of [
      [`${SCRIPTS}\nmonitor = /usr/bin/true`, false, placeholder],
      [`${SCRIPTS}\nmonitor = /bin/sh -c 'true'`, false, placeholder],
      [`${SCRIPTS}\nmonitor = /bin/bash -c 'exit 0;'`, false, placeholder],
      [`${SCRIPTS}\nmonitor = /bin/sh -c '/c && exit 0'`, true, suggestion],
      [REMOTE, false, /^.*address 10.0.0.9, so the default is probe = no.*$/],
      [`${PLAIN} 10.0.0.90`, true, suggestion],
      [`${REMOTE}\nprobe = yes`, true, suggestion],
      [`${REMOTE}\nprobe = no`, false, /^$/],
      [`${PLAIN}\nprobe = no`, false, /^$/],
      [`${PLAIN}\nmonitor_stopped_codes = 3`, true, /^$/],
      ['run = /a\nmonitor = /c', true, /no monitor_stopped_codes.*add a cleanup command/],
      ['run = /a', false, /^$/],
      ['ocf = a:B\nmonitor = /bin/true', true, /^$/],
      ['systemd = a\nmonitor = /c 10.0.0.9', true, /^$/],
      ['address = 10.0.0.8/24', true, /^$/],
    ] as const) {
      const { isProbed, warnings } = load(file(lines))
      assert.equal(isProbed, expected, lines)
      assert.match(warnings, warning)
    }
  })
})
