// A monitor that reaches the floating address by a name, with a mock resolver and a virtual clock.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { monitorNamesOf, namedMonitorWarnings } from '../../../../src/engine/config/amf/named-monitors.js'
import { LOOKUP_WAIT_MS, lookUpMonitorNames, NameReporter } from '../../../../src/failover/agent/monitor-names.js'
import type { ReportedObservation } from '../../../../src/failover/manager/copies/evidence-codec.js'
import { hasProbe } from '../../../../src/failover/manager/copies/probe-rounds.js'
import { differingFiles, digestOf } from '../../../../src/failover/manager/model/model-copies.js'
import { previewModel } from '../../../../src/failover/manager/model/model-preview.js'
import { FEATURE_LEVEL, V0_2_LEVEL, V0_3_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'
import { manualClock } from '../../../support/availability/manual-clock.js'

const IP = '192.0.2.9'
const FOUND = [{ name: 'db.test', addresses: [IP] }]
const file = (keys = '', address = `ocf = heartbeat:IPaddr2 ip=${IP}`) =>
  `service = s {\nnodes = n1 n2\ncomponent = ip {\n${address}\n}\n` +
  `component = c {\nstart = /a\nstop = /b\nmonitor = /c -h db.test\n${keys}\n}\n}`
const started = (text = file(), level = FEATURE_LEVEL) => new ManagerSide(text, {}, level).start()

function probedNodes(side: ManagerSide): readonly number[] {
  const { catalog } = side.context
  return [1, 2].filter(node => hasProbe(catalog, catalog.components.get(side.component('c', node))!))
}

function reporterOf(
  side: ManagerSide,
  clock: ReturnType<typeof manualClock>,
  addresses: () => readonly string[],
  warn: (line: string) => void = () => {},
) {
  return new NameReporter({ ...clock, lookUp: async () => addresses() }, 'n1', {
    manager: side.manager,
    submit: async command => side.submit(1, command),
    warn,
  })
}

describe('a monitor command that contacts the service by the host name of its floating address', () => {
  it('is no longer used to look for stray copies, and its earlier findings are dropped without a restart', () => {
    const side = started()
    const standby = side.component('c', 2)
    side.submit(2, { do: 'copies', observed: { [standby]: { state: 'running', evidence: 'its monitor succeeds' } } })
    side.submit(2, { do: 'file', digest: digestOf(readModel(file())) })
    assert.ok(side.context.state.observations!.has(standby))
    side.submit(1, { do: 'resolved', lookups: FOUND })
    assert.ok(!side.context.state.observations!.has(standby))
    assert.deepEqual([probedNodes(side), probedNodes(side.copy()), side.obey()], [[], [], []])
    assert.deepEqual(differingFiles(side.context.state), [])
    assert.deepEqual(previewModel(side.context, side.context.state.model, true).updated, [])
  })

  it('still counts as evidence of a stray copy of the service that it found while no node was active', () => {
    const side = started()
    const report = (observed: ReportedObservation) =>
      side.submit(2, { do: 'copies', observed: { [side.component('c', 2)]: observed } })
    side.crash('c', 1)
    report({ state: 'running', evidence: 'its monitor succeeds', hasStopFailed: true })
    assert.deepEqual(side.obey(), ['n1 cleanup c'])
    side.submit(1, { do: 'resolved', lookups: FOUND })
    assert.deepEqual([side.obey(), probedNodes(side)], [[], [1, 2]])
    report({ state: 'running', evidence: 'its monitor succeeds', certainty: 'suspected' })
    side.submit(1, { do: 'resolved', lookups: FOUND })
    assert.deepEqual([side.obey(), probedNodes(side)], [['n1 instantiate c'], []])
  })

  it('is still used to look for stray copies as long as it shows that a failed stop left the service running', async () => {
    const [side, clock] = [started(), manualClock()]
    Object.assign(side, { doubt: 'running', fails: () => true })
    side.crash('c', 1)
    side.obey()
    reporterOf(side, clock, () => [IP]).review()
    await clock.advance(60_000)
    assert.deepEqual(probedNodes(side), [1, 2])
    side.fails = () => false
    side.expire('cleanup')
    side.obey()
    await clock.advance(60_000)
    assert.deepEqual(probedNodes(side), [])
  })

  it('is recognized with any spelling of an IPv6 address', () => {
    const side = started(file('', 'address = 2001:DB8:0::9/64'))
    side.submit(1, { do: 'resolved', lookups: [{ name: 'db.test', addresses: ['192.0.2.1', '2001:db8::9'] }] })
    assert.deepEqual(probedNodes(side), [])
  })

  it('stays excluded from stray copy checks after a configuration load without DNS results', () => {
    const side = started()
    side.submit(1, { do: 'replace', model: readModel(file()), lookups: FOUND })
    const model = readModel(file('monitor_interval = 7'))
    side.submit(1, { do: 'replace', model })
    assert.ok(side.submit(1, { do: 'maintenance', name: 'safApp=s', isOn: true }).isDone)
    assert.ok(side.submit(1, { do: 'replace', model }).isDone)
    assert.deepEqual(probedNodes(side), [])
  })

  it('is still used to look for stray copies on a node where the name resolves to another address', () => {
    const side = started()
    side.submit(2, { do: 'resolved', lookups: [{ name: 'db.test', addresses: ['127.0.0.1'], node: 'n2' }] })
    side.submit(1, { do: 'resolved', lookups: FOUND })
    assert.deepEqual(probedNodes(side), [2])
  })

  it('is still used to look for stray copies if probe = yes or monitor_stopped_codes is set', () => {
    for (const [keys, warning] of [
      ['probe = yes', /^$/],
      ['monitor_stopped_codes = 3', /remove the codes/],
    ] as const) {
      const side = started(file(keys))
      side.submit(1, { do: 'resolved', lookups: FOUND })
      assert.deepEqual(probedNodes(side), [1, 2])
      assert.match(namedMonitorWarnings(side.context.state.model, FOUND).join(), warning)
    }
  })

  it('is still used to look for stray copies in an older cluster (below feature level 7)', () => {
    for (const level of [V0_2_LEVEL, V0_3_LEVEL]) {
      const side = started(file(), level)
      side.submit(1, { do: 'replace', model: readModel(file()), lookups: FOUND })
      assert.throws(() => side.submit(1, { do: 'resolved', lookups: FOUND }), /unknown command/)
      assert.deepEqual([side.context.state.lookups, probedNodes(side)], [undefined, [1, 2]])
    }
  })
})

describe('the DNS lookups of host names in monitor commands', () => {
  it('are skipped if their result would not affect the checks for stray copies of a service', () => {
    for (const text of [file('probe = no'), file('', 'run = /a')]) assert.deepEqual(monitorNamesOf(readModel(text)), [])
  })

  it('delay a configuration load only for a limited time', async () => {
    const clock = manualClock()
    const lookups = lookUpMonitorNames({ ...clock, lookUp: () => new Promise(() => {}) }, readModel(file()))
    await clock.advance(LOOKUP_WAIT_MS)
    assert.deepEqual(await lookups, [])
  })

  it('are logged once if their result disables the checks for stray copies of a service', async () => {
    const [side, clock] = [started(), manualClock()]
    const lines: string[] = []
    const warn = (line: string): void => void lines.push(line)
    reporterOf(side, clock, () => [IP], warn).review()
    await clock.advance(60_000)
    assert.match(lines.join('\n'), /^the monitor of component c uses db\.test, .* the default is probe = no.*$/)
  })

  it('run for the stored model after an upgrade, survive a DNS outage, and are repeated after a configuration load', async () => {
    const [side, clock] = [started(file(), V0_3_LEVEL), manualClock()]
    let addresses: readonly string[] = []
    const reporter = reporterOf(side, clock, () => addresses)
    const probedWith = async (...found: string[]) => {
      addresses = found
      reporter.review()
      await clock.advance(60_000)
      return probedNodes(side)
    }
    side.manager.featureLevelChanged(FEATURE_LEVEL)
    assert.deepEqual(await probedWith(), [1, 2])
    assert.deepEqual(await probedWith(IP), [])
    side.submit(1, { do: 'replace', model: readModel(file()) })
    assert.deepEqual(await probedWith(), [])
    assert.deepEqual(await probedWith('127.0.0.1'), [1, 2])
  })
})
