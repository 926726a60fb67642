// `corosync-amf load` with a changed hot standby. The agents of n1, n2 and n3 are processes on one daemon of this
// machine's loopback.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Availability } from '../../../src/failover/api.js'
import { type Cluster, connect } from '../../../src/index.js'
import { amfText } from '../../support/availability/amf-models.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

const AMF = fileURLToPath(new URL('../../../../bin/corosync-amf', import.meta.url))
const PROGRAM = fileURLToPath(new URL('../../support/availability/managed-program.js', import.meta.url))
const AGENT = `const { connect } = await import('${new URL('../../../src/index.js', import.meta.url)}')
const [node, model] = process.argv.slice(1)
const cluster = await connect()
const availability = await cluster.availability({ node, model })
process.on('SIGTERM', () => availability.close().then(() => process.exit()))
setInterval(() => {}, 1000)`
const PREFIX = `corosync-trials-${process.pid}-`
const REFUSED = 'was not loaded, and nothing has changed'

function isAlive(pid: number): boolean {
  return existsSync(`/proc/${pid}`) && !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
}

describe('corosync-amf load with a changed hot standby', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  let agents: readonly Child[] = []
  let cluster: Cluster
  let availability: Availability
  let folder: string
  let services = 0
  let files = 0
  let nodes = 'n1 n2 n3'

  const path = (name: string) => join(folder, `s${services}-${name}`)
  const linesOf = (name: string) => (existsSync(path(name)) ? readFileSync(path(name), 'utf8').split('\n') : [''])
  const startsOf = (name: string) => linesOf(name).filter(line => / started /.test(line))
  /** The program writes its roles to that file. */
  const program = (log: string) => `${process.execPath} ${PROGRAM} ${path(log)}`
  const script = (text: string) => `/bin/sh -c '${text}'`
  const hanging = (log: string) => script(`echo $$ >${path(log)}; exec sleep 1000`)
  const hot = (name: string, command: string, startMs = 60_000) =>
    `component = ${name} {\nrun = ${command}\nhot_standby = yes\nstart_timeout = ${startMs}\n}\n`
  const fileOf = (text: string) => {
    const file = join(folder, `${++files}.conf`)
    writeFileSync(file, text)
    return file
  }
  const serviceFile = (components: string) =>
    fileOf(
      `fencing = none\nnode = n1 {\n}\nnode = n2 {\n}\nnode = n3 {\n}\nservice = s${services} {\nnodes = ${nodes}\nretry_after = 600000\n${components}}\n`,
    )
  const load = (components: string, ...options: readonly string[]) =>
    daemon.run(AMF, 'load', ...options, serviceFile(components))
  const instance = async () => (await availability.state()).applications[0]!.instances[0]!
  const units = async () => (await availability.state()).applications[0]!.groups[0]!.units
  const isWhole = async () => (await units()).every(({ readiness }) => readiness === 'in_service')
  const badEvents = async (since: number) =>
    (await availability.state()).events.filter(({ number, isBad }) => isBad && number > since).map(({ text }) => text)

  /** Replaces the service of the last test. Resolves with a check that its active process is undisturbed. */
  async function start(on = 'n1 n2 n3'): Promise<() => Promise<void>> {
    services++
    nodes = on
    const { code, stderr } = await load(hot('c', program('old')))
    assert.equal(code, 0, stderr)
    const since = (await availability.state()).events.at(-1)!.number
    const [active] = (await instance()).active
    const own = () => linesOf('old').filter(line => line.startsWith(`${active} `) && !/ started /.test(line))
    const before = own()
    return async () => {
      assert.deepEqual([(await instance()).active, own(), await badEvents(since)], [[active], before, []])
      assert.ok(await isWhole())
    }
  }

  /** Starts a load whose trial does not register. */
  async function hangingLoad(t: TestContext): Promise<{ readonly tool: Child; readonly pid: number }> {
    const file = serviceFile(hot('c', hanging('pid')))
    const tool = new Child(process.execPath, [AMF, 'load', file], { env: daemon.environment })
    t.after(() => tool.stop())
    await eventually(() => linesOf('pid').length > 1)
    return { tool, pid: Number(linesOf('pid')[0]) }
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-trials-'))
    // The token timeout also sets the agents' leases, which must outlast a stall.
    daemon = await SingleDaemon.start(PREFIX, { totem: 'token: 30000', node: 'name: n1' })
    await daemon.child.until(READY)
    const file = serviceFile(hot('c', program('old')))
    const env = { ...daemon.environment, COROSYNC_AMF_RUN_DIR: join(daemon.folder, 'amf') }
    cluster = await connect({ prefix: PREFIX })
    availability = await cluster.availability({ model: file })
    agents = ['n1', 'n2', 'n3'].map(
      node => new Child(process.execPath, ['--input-type=module', '-e', AGENT, node, file], { env }),
    )
    await eventually(isWhole, () => agents.map(({ stderr }) => stderr).join(''))
  })
  after(async () => {
    for (const agent of agents) agent.kill('SIGTERM')
    await Promise.all(agents.map(({ ended }) => ended))
    await availability?.close()
    await cluster?.close()
    await daemon?.end()
    rmSync(folder, { recursive: true })
  })

  it('refuses a program that exits, is missing, hangs or forks, and restarts only the spare', async () => {
    const isUndisturbed = await start()
    const { active, standby } = await instance()
    for (const [components, reason] of [
      [hot('c', script('echo no such module; exit 3')), /exit code 3 before it has registered.*no such module/s],
      [hot('c', script(`exec ${path('missing')}`)), /exit code 127/],
      [hot('c', hanging('pid'), 500), /has not registered within 500 ms/],
      [hot('c', script(`setsid sleep 1000 & echo $! >>${path('pid')}`), 500), /has not registered within 500 ms/],
      [hot('c', program('old')) + hot('added', script('exit 4')), /added: .*exit code 4/],
      [hot('renamed', script('exit 5')), /renamed: .*exit code 5/],
    ] as const) {
      const { code, stderr } = await load(components)
      assert.match(`${code} ${stderr}`, new RegExp(`^1 .*has failed its trial on n\\d: .*${REFUSED}`, 's'))
      assert.match(stderr, reason)
      await isUndisturbed()
    }
    assert.deepEqual(linesOf('pid').slice(0, -1).map(Number).filter(isAlive), [])
    const restarted = new Set(
      startsOf('old')
        .slice(3)
        .map(line => line.split(' ')[0]!),
    )
    assert.deepEqual([restarted.size, [...active, ...standby].filter(unit => restarted.has(unit))], [1, []])
  })

  it('loads a program that registers, which gets no role in its trial', async () => {
    await start('n1 n2')
    const { active, standby } = await instance()
    const { code, stderr } = await load(hot('c', program('new')))
    assert.deepEqual([code, stderr, (await instance()).active], [0, '', active])
    const trial = linesOf('new')
      .slice(0, 2)
      .map(line => line.replace(/ \d+$/, ''))
    assert.deepEqual(trial, [`${standby} started`, `${standby} terminate`])
    assert.deepEqual([startsOf('old').length, startsOf('new').length], [2, 3])
  })

  it('runs no program in a dry run, and only warns with --force or without a standby', async () => {
    const isUndisturbed = await start('n1 n2')
    const broken = hot('c', script(`echo >>${path('runs')}; exit 3`))
    assert.deepEqual([(await load(broken, '--dry-run')).code, linesOf('runs')], [0, ['']])
    await isUndisturbed()
    assert.match((await load(broken, '--force')).stderr, /has failed its trial.*is in force, but/s)
    const fixed = await load(hot('c', program('fixed')))
    assert.match(`${fixed.code} ${fixed.stderr}`, /^0 .*was not tried: the service is not active/)
    await start('n1')
    const alone = await load(hot('c', program('new')))
    assert.match(`${alone.code} ${alone.stderr}`, /^0 .*was not tried: the service has no standby/)
  })

  it('tries no program that is unchanged', async () => {
    await start('n1')
    const { code, stderr } = await load(hot('c', program('old')))
    assert.deepEqual([code, stderr], [0, ''])
  })

  it('warns that the program of a renamed service is not tried', async () => {
    await start('n1 n2')
    services++
    const { code, stderr } = await load(hot('c', program('renamed')))
    assert.match(`${code} ${stderr}`, new RegExp(`^0 .*s${services} was not tried: .* s${services - 1} is stopped`))
  })

  it('restarts the old standby when the load is killed, and tries the file of the next one', async t => {
    const isUndisturbed = await start('n1 n2')
    const { tool, pid } = await hangingLoad(t)
    assert.match((await daemon.run(AMF, 'explain', `s${services}`)).stdout, /A load is trying its changed programs/)
    const second = load(hot('c', script('exit 3')))
    await tool.stop()
    assert.match((await second).stderr, new RegExp(`exit code 3.*${REFUSED}`, 's'))
    assert.equal(isAlive(pid), false)
    await isUndisturbed()
  })

  it('refuses the file when --timeout expires, and restarts the old standby', async () => {
    const isUndisturbed = await start('n1 n2')
    const { stderr } = await load(hot('c', hanging('pid')), '--timeout', '2')
    assert.match(stderr, new RegExp(`within --timeout.*${REFUSED}`, 's'))
    await eventually(isWhole)
    await isUndisturbed()
  })

  it('gives the work to the old standby when the active process fails during the trial', async t => {
    await start('n1 n2')
    const { active, standby } = await instance()
    const { tool, pid } = await hangingLoad(t)
    const started = startsOf('old').find(line => line.startsWith(`${active} `))!
    process.kill(Number(started.split(' ').at(-1)), 'SIGKILL')
    await tool.ended
    assert.match(tool.stderr, new RegExp(`has lost its active unit.*${REFUSED}`, 's'))
    assert.deepEqual([(await instance()).active, isAlive(pid)], [standby, false])
    assert.ok(linesOf('old').some(line => line.startsWith(`${standby} active`)))
  })

  it('refuses a file in the long form, and records no failed cleanup for a trial that cannot be stopped', async () => {
    services++
    const loadLong = (component: string) => {
      const shape = { group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2', 'n3'], work: ['w'], component }
      return daemon.run(AMF, 'load', fileOf(amfText(shape)))
    }
    const command = `saAmfCompInstantiateCmd=${process.execPath}\nsaAmfCompInstantiateCmdArgv=`
    assert.equal((await loadLong(`${command}${PROGRAM} ${path('old')}`)).code, 0)
    const since = (await availability.state()).events.at(-1)!.number
    const { code, stderr } = await loadLong(`${command}${path('missing')}\nsaAmfCompCleanupCmd=/bin/false`)
    assert.match(`${code} ${stderr}`, new RegExp(`^1 .*may still be running, without a role.*${REFUSED}`, 's'))
    assert.deepEqual([await badEvents(since), await isWhole()], [[], true])
  })
})
