// What an operator learns about services: the check, metrics, notifications, and the tests of fence devices.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { FenceTester } from '../../../../../src/failover/agent/fencing/fence-tester.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { loadAmfModel } from '../../../../../src/failover/agent/model-source.js'
import { readProcess } from '../../../../../src/failover/agent/processes/process-table.js'
import { runSideCommand } from '../../../../../src/failover/agent/processes/side-command.js'
import { Notices } from '../../../../../src/failover/agent/reporting/notices.js'
import { Notifier, WAITING_NOTICES_MAX } from '../../../../../src/failover/agent/reporting/notifier.js'
import { followReadings } from '../../../../../src/failover/agent/reporting/readings.js'
import type { ManagerContext } from '../../../../../src/failover/manager/context.js'
import { checkAmf } from '../../../../../src/failover/manager/explanations/problems.js'
import { AmfManager } from '../../../../../src/failover/manager/manager.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { eventually } from '../../../../support/processes/eventually.js'

const SERVICE = 'fencing = none\nservice = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
const FENCED = `${SERVICE}node = n1 {\nfence = f\n}\n`
const INSTANCE = 'safSi=s,safApp=s'
const STANDARD_AGENT = 'from fencing import *\nfence_action(None)\n'
const HOUR_MS = 3_600_000

const started = (text: string): ManagerSide => new ManagerSide(text, {}, V0_5_LEVEL).start()
const contextOf = (side: ManagerSide): ManagerContext => AmfManager.contextOf(side.manager)!

function checked(side: ManagerSide): string {
  const { status, problems } = checkAmf(contextOf(side))
  return [status, ...problems.flatMap(({ kind, explanation }) => [kind, ...explanation])].join(' ')
}

describe('the monitoring of failover services', { timeout: 240_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-monitoring-'))
  after(() => rmSync(folder, { recursive: true }))

  it('reads its settings from a file or an object, and does not support them in older clusters', () => {
    const model = readModel(`notify = /n a\n${FENCED.replace('= f\n', '= f\nfence_test_interval = 0\n')}`)
    const services = [{ name: 's', nodes: ['n1', 'n2'], components: [{ name: 'a', run: ['/a'] }] }]
    const nodes = [{ name: 'n1', fence: 'f', fenceTestIntervalMs: 0 }]
    assert.deepEqual(loadAmfModel({ fencing: 'none', services, nodes, notify: ['/n', 'a'] }), model)
    assert.deepEqual(loadAmfModel(model), model)
    assert.throws(() => new ManagerSide(FENCED).submit(2, { do: 'fence-tested', node: 'n1', result: {} }), /unknown/)
  })

  it('names each problem, and the command that resolves it', () => {
    const side = started(FENCED)
    assert.deepEqual([checked(side), checked(started(SERVICE.replace(' n2', '')))], ['ok', 'ok'])
    side.lose(1)
    assert.match(checked(side), /^critical service_down .*corosync-amf confirm-down n1/)
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    side.obey()
    assert.match(checked(side), /^warning standby_missing .*Start corosync on node n1/)
    side.submit(2, { do: 'administer', operation: 'lock', name: INSTANCE })
    side.fails = () => true
    side.obey()
    assert.match(
      checked(side),
      /^critical cleanup_failed .*corosync-amf repair s-n2.*service_locked .*corosync-amf unlock/,
    )
  })

  it('counts each failure once, and reports no metrics without quorum', () => {
    const side = started(SERVICE)
    let changed = (): void => {}
    const service = {
      manager: side.manager,
      isActive: true,
      listen: (listener: { changed(): void }) => ({ changed } = listener),
      replica: { violations: { count: 0 } },
    }
    const read = followReadings(service)
    side.crash('a', 1)
    changed()
    side.obey()
    changed()
    assert.match(JSON.stringify(read()), /"activeOn":\["n1"\],"failures":1}/)
    service.isActive = false
    assert.equal(read(), 'unknown')
  })

  it('counts the service units that run a stray copy of a component or hold an unexpected floating address', () => {
    const text = SERVICE.replace(
      'run = /a',
      'start = /a\nstop = /b\nmonitor = /c\n}\ncomponent = ip {\naddress = 10.0.0.9/24',
    )
    const side = new ManagerSide(text, {}, FEATURE_LEVEL).start()
    const read = followReadings({
      manager: side.manager,
      isActive: true,
      listen() {},
      replica: { violations: { count: 0 } },
    })
    const copies = () =>
      JSON.stringify(read())
        .match(/(?<="copies":)\d+/g)!
        .join()
    for (const [state, expected] of [
      ['running', '0,1'],
      ['stopped', '0,0'],
    ] as const) {
      side.submit(2, {
        do: 'copies',
        copies: [],
        observed: { [side.component('a', 2)]: { state, evidence: 'a probe' } },
      })
      assert.equal(copies(), expected)
    }
    side.submit(2, { do: 'fitness', unit: 'safSu=s-n2,safSg=s,safApp=s', link: 'taken', isTaken: true })
    assert.equal(copies(), '0,1')
  })

  it('sends notifications from a single node, and from another node when that node is lost', () => {
    const side = started(SERVICE)
    const notices = new Notices('n2')
    let now = 0
    const poll = (isCurrent = true): string => {
      now += HOUR_MS
      return notices
        .poll(contextOf(side), isCurrent, now)
        .map(({ event, status }) => `${event} ${status}`)
        .join()
    }
    poll()
    side.crash('a', 1)
    assert.deepEqual([poll(), poll()], ['', ''])
    side.lose(1)
    assert.deepEqual([poll(), poll()], ['node_lost info,service_down firing', ''])
    assert.deepEqual([poll(false), poll(false), poll()], ['', 'quorum_lost firing', 'quorum_lost resolved'])
    side.expire('lost safAmfNode=n1')
    side.obey()
    assert.deepEqual([poll(), poll()], ['service_active info,service_down resolved', 'standby_missing firing'])
  })

  it('keeps the newest notifications while the notify command is slow', async () => {
    const [names, warnings]: [unknown[], string[]] = [[], []]
    const notifier = new Notifier(
      async ({ environment }) => {
        names.push(environment.AMF_NAME)
        return { outcome: 0, text: '' }
      },
      line => warnings.push(line),
    )
    notifier.command = { path: '/n', arguments: [], timeoutMs: 1 }
    for (let i = 0; i < WAITING_NOTICES_MAX + 2; i++)
      notifier.send({ event: 'e', status: 'info', name: `${i}`, node: '', message: '' })
    await eventually(() => names.length > WAITING_NOTICES_MAX)
    assert.deepEqual([names.slice(0, 3), warnings.length], [['0', '2', '3'], 1])
  })

  it('reports the output of an external command, and kills a hung command together with its children', async () => {
    const abort = new AbortController()
    const run = (script: string, timeoutMs = HOUR_MS) =>
      runSideCommand(
        SYSTEM_HOST,
        { path: '/bin/sh', arguments: ['-c', script], environment: {}, timeoutMs, input: 'a\nb' },
        abort.signal,
      )
    assert.match((await run('cat >&2; exit 4')).text, /exit code 4; last output: a b$/)
    assert.match((await run('sleep 1000', 1)).text, /has not ended within 1 ms/)
    const file = join(folder, 'pid')
    const hanging = run(`sleep 1000 & echo $! >${file}.new; mv ${file}.new ${file}; wait`)
    await eventually(() => existsSync(file))
    abort.abort()
    await hanging
    await eventually(() => {
      const child = readProcess(SYSTEM_HOST, Number(readFileSync(file, 'latin1')))
      return child === undefined || child.ends !== undefined
    })
  })

  /** Node 2 tests the device of node 1. The agent's file is only read. */
  function deviceWith(content: string, settings = '') {
    writeFileSync(join(folder, 'fence'), content, { mode: 0o755 })
    const side = started(`${SERVICE}node = n1 {\nfence = ${folder}/fence ${settings}\n}`)
    const device = { side, outcome: 0, inputs: [] as unknown[], lines: [] as string[], poll }
    const tester = new FenceTester(SYSTEM_HOST, 'n2', {
      run: async ({ input }) => {
        device.inputs.push(input)
        return { outcome: device.outcome, text: 'no route' }
      },
      log: (_, line) => device.lines.push(line),
      submit: async command => side.submit(2, command),
    })
    let now = 0
    tester.poll(contextOf(side), now)
    async function poll(): Promise<string> {
      now += HOUR_MS
      await tester.poll(contextOf(side), now)
      await tester.publish(contextOf(side))
      return checked(side)
    }
    return device
  }

  it('reports a fence device that fails twice, until it works again', async () => {
    const device = deviceWith(STANDARD_AGENT)
    device.outcome = 1
    assert.equal(await device.poll(), 'ok')
    assert.match(await device.poll(), /^warning fence_test_failed .* n1 fails its test on n2: no route/)
    assert.match(device.side.explain(INSTANCE), /no route/)
    device.outcome = 2
    assert.match(await device.poll(), /check the plug/)
    device.outcome = 0
    assert.deepEqual([await device.poll(), device.lines.length], ['ok', 2])
  })

  it('tests a fence device only with the monitor action, and not while the device is needed for fencing', async () => {
    const device = deviceWith('', 'action=off option=off\nfence_test_interval = 1000')
    await device.poll()
    device.side.lose(1)
    await device.poll()
    assert.deepEqual(device.inputs, ['action=monitor\noption=monitor\nnodename=n1\nplug=n1\n'])
  })

  it('skips a fence device test that is disabled, or whose custom script might ignore the action', async () => {
    const custom = deviceWith('#!/bin/sh\necho off\n')
    await custom.poll()
    assert.match(custom.lines.join(), /is not tested.*set fence_test_interval/)
    const disabled = deviceWith(STANDARD_AGENT, '\nfence_test_interval = 0')
    await disabled.poll()
    assert.deepEqual([custom.inputs, disabled.inputs, disabled.lines], [[], [], []])
  })
})
