// What corosync-amf does about an operator's mistakes, on a daemon of this machine's loopback. The test's own
// program is the agent of the only node.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { amfServiceOf } from '../../../src/failover/agent/manager-service.js'
import type { Availability } from '../../../src/failover/api.js'
import { type Cluster, connect } from '../../../src/index.js'
import { amfText } from '../../support/availability/amf-models.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

const AMF = fileURLToPath(new URL('../../../../bin/corosync-amf', import.meta.url))
const PREFIX = `corosync-mistakes-${process.pid}-`
/** The periodic monitor does not run during a test. */
const RARELY = 'monitor_interval = 1000000'
const SLEEP = 'run = /bin/sleep 1000'

describe('corosync-amf after a mistake', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  let cluster: Cluster
  let availability: Availability
  let folder: string
  let services = 0

  const run = (...args: readonly string[]) => daemon.run(AMF, ...args)
  const path = (name: string) => join(folder, name)
  const touch = (name: string) => writeFileSync(path(name), '')
  const count = (name: string) => (existsSync(path(name)) ? readFileSync(path(name)).length : 0)
  const script = (text: string) => `/bin/sh -c 'cd ${folder}; ${text}'`
  const fileOf = (text: string) => {
    writeFileSync(path('amf.conf'), text)
    return path('amf.conf')
  }
  const shortForm = (lines: string) =>
    `fencing = none\nservice = s${services} {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}\n`
  const load = (lines: string, ...options: readonly string[]) => run('load', ...options, fileOf(shortForm(lines)))
  const monitorInForce = () => [...amfServiceOf(cluster).manager.catalog!.components.values()][0]!.component.monitor!

  /** Replaces the service of the last test. */
  async function start(lines: string): Promise<string> {
    services++
    const { code, stderr } = await load(lines)
    assert.equal(code, 0, stderr)
    return `s${services}`
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-mistakes-'))
    // The token timeout also sets the agent's lease, which must outlast a stall.
    daemon = await SingleDaemon.start(PREFIX, { totem: 'token: 30000', node: 'name: n1' })
    // Agents of other test files have the same node name, and would wait for these components.
    process.env.COROSYNC_AMF_RUN_DIR = join(daemon.folder, 'amf')
    await daemon.child.until(READY)
    cluster = await connect({ prefix: PREFIX })
    availability = await cluster.availability({ node: 'n1', model: shortForm(SLEEP) })
    await availability.settled('s0')
  })
  after(async () => {
    await availability?.close()
    await cluster?.close()
    await daemon?.end()
    rmSync(folder, { recursive: true })
  })

  describe('in a changed monitor', () => {
    const withMonitor = (text: string, program = SLEEP) =>
      `${program}\nmonitor = ${script(text)}\nprobe = no\n${RARELY}`

    it('refuses the file after one run of that monitor, and leaves the service alone', async () => {
      await start(withMonitor('exit 0'))
      const [before, { events }] = [monitorInForce(), await availability.state()]
      const { code, stderr } = await load(withMonitor('echo >>refused; echo no such option; exit 2'))
      assert.match(stderr, /has failed its trial on n1: .*exit code 2.*no such option\n.*nothing has changed/)
      assert.deepEqual([code, count('refused'), monitorInForce()], [1, 1, before])
      assert.deepEqual((await availability.state()).events, events)
    })

    it('refuses a monitor that outlasts its own timeout, or that of the command', async () => {
      const hanging = withMonitor('until [ -e go ]; do sleep 0.02; done')
      assert.match((await load(`${hanging}\nmonitor_timeout = 5`)).stderr, /within 5 ms.*nothing has changed/s)
      assert.match((await load(hanging, '--timeout', '1')).stderr, /within --timeout.*nothing has changed/s)
      touch('go')
    })

    it('loads a monitor that succeeds', async () => {
      const { code, stderr } = await load(withMonitor('echo >>passed'))
      assert.deepEqual([code, stderr, count('passed')], [0, '', 1])
    })

    it('runs no monitor in a dry run', async () => {
      assert.deepEqual([(await load(withMonitor('echo >>dry; false'), '--dry-run')).code, count('dry')], [0, 0])
    })

    it('only warns with --force', async () => {
      const { code, stderr } = await load(withMonitor('exit 3'), '--force')
      assert.match(`${code} ${stderr} ${monitorInForce().arguments}`, /^0 .*has failed its trial.*exit 3$/s)
    })

    it('only warns if the current monitor fails too', async () => {
      const { code, stderr } = await load(withMonitor('exit 4'))
      assert.match(`${code} ${stderr}`, /^0 .*but so does the current one/)
    })

    it('does not try the monitor of a component that the load restarts', async () => {
      const { code, stderr } = await load(withMonitor('[ -e new ]', `run = ${script('touch new; exec sleep 1000')}`))
      assert.deepEqual([code, stderr], [0, ''])
    })

    it('only warns if the service runs on no node', async () => {
      await run('lock', await start(withMonitor('exit 0')))
      const { code, stderr } = await load(withMonitor('exit 1'))
      assert.match(`${code} ${stderr}`, /^0 .*was not tried: the component runs on no node/)
    })

    it('only warns for a file in the long form without an address', async () => {
      const shape = { group: 'saAmfSGRedundancyModel=2n', units: ['n1'], work: ['w'], category: 'local' }
      const loadLong = (text: string) => run('load', fileOf(amfText({ ...shape, component: withMonitor(text) })))
      await loadLong('exit 0')
      const { code, stderr } = await loadLong('exit 1')
      assert.match(`${code} ${stderr}`, /^0 .*has failed its trial/)
    })
  })

  it('warns of a copy of a program without a cleanup command, and still starts the program', async () => {
    const program = `run = ${script('echo $$ >pid; exec sleep 1000')}`
    const name = await start(
      `${program}\nmonitor = ${script('[ -e copy ] || kill -0 $(cat pid)')}\nmonitor_interval = 50`,
    )
    const warns = async () => /may have a copy/.test((await run('check')).stdout)
    await run('lock', name)
    touch('copy')
    await eventually(warns)
    assert.match((await run('lock', 'n1')).stderr, /warning: node n1 may have a copy/)
    rmSync(path('copy'))
    await eventually(async () => !(await warns()))
    touch('copy')
    await eventually(warns)
    await run('unlock', 'n1')
    assert.deepEqual([(await run('unlock', name)).code, (await run('check')).code], [0, 0])
    rmSync(path('copy'))
  })

  it('shows a restart that fails after maintenance mode, and accepts a repair once a retry has succeeded', async () => {
    const name = await start(
      `start = ${script('[ ! -e typo ] && touch up')}\nstop = ${script('rm up')}\nmonitor = ${script('[ -e up ]')}`,
    )
    const service = amfServiceOf(cluster)
    // The tool would refuse, because this manager has no state on disk.
    await service.submit({ do: 'maintenance', name: `safApp=${name}`, isOn: true })
    await availability.settled(name)
    rmSync(path('up'))
    touch('typo')
    for (let attempt = 0; attempt < 2; attempt++) {
      const { code, stderr } = await run('maintenance', 'off')
      assert.match(
        `${code} ${stderr}`,
        new RegExp(`^1 .*mode is off, but ${name} has failed\n.*/bin/sh': exit code 1`, 's'),
      )
    }
    assert.equal([...service.manager.state!.components.values()][0]!.doubt, 'never_up')
    rmSync(path('typo'))
    await eventually(async () => (await run('check')).code === 0)
    assert.equal(await availability.repair(`${name}-n1`), true)
    const { code, stdout } = await run('repair', name)
    assert.match(`${code} ${stdout}`, /^0 .*has recovered by itself, and runs again/)
    assert.ok(existsSync(path('up')))
  })
})
