// A daemon with applications: their agent is its child, and ends with it.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SA_AIS_OK, SA_AMF_HA_ACTIVE, saAmfFinalize, saAmfHAStateGet, saAmfInitialize } from '../../../src/sa.js'
import { SingleDaemon } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'

const skip = unless('binding')
const AMF = fileURLToPath(new URL('../../../../bin/corosync-amf', import.meta.url))
const EXPLAIN = fileURLToPath(new URL('../../../../bin/corosync-explain', import.meta.url))
const PREFIX = `corosync-agent-${process.pid}-`
const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-agent-'))
const MODEL = join(FOLDER, 'amf.conf')
const STORY = join(FOLDER, 'story')
const SOCKET = join(FOLDER, 'amf.sock')

const COMPONENT = 'safComp=c,safSu=u,safSg=g,safApp=a'

writeFileSync(
  MODEL,
  `safAmfCluster = c {
fencing = none
safAmfNode = one {
saAmfNodeClmNode = alpha
}
safApp = a {
safSg = g {
saAmfSGRedundancyModel = 2n
safSu = u {
saAmfSUHostedByNode = one
safComp = c {
saAmfCompCategory = local
saAmfCompCapability = x_active_or_y_standby
saAmfCompInstantiateCmd = /bin/sh
saAmfCompInstantiateCmdArgv = ${join(FOLDER, 'program')}
saAmfCompCsTypes {
t
}
}
}
}
safSi = w {
safCsi = p {
saAmfCSTypeName = t
}
}
}
}
`,
)
writeFileSync(
  join(FOLDER, 'program'),
  `echo "daemon $COROSYNC_IPC_PREFIX" >> ${STORY}\necho "started $$" >> ${STORY}\nexec sleep 1000\n`,
)

function runs(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))
  } catch {
    return false
  }
}

/** The process ids of all components started so far. */
function started(): readonly number[] {
  const text = existsSync(STORY) ? readFileSync(STORY, 'latin1') : ''
  return [...text.matchAll(/^started (\d+)$/gm)].map(([, pid]) => Number(pid))
}

async function nextStart(before: number): Promise<number> {
  await eventually(() => started().length > before)
  return started()[before]!
}

async function gone(pid: number): Promise<void> {
  await eventually(() => !runs(pid))
}

describe('a daemon that manages applications', { skip, timeout: 300_000 }, () => {
  after(() => rmSync(FOLDER, { recursive: true }))

  const start = (more = '', model = MODEL) =>
    SingleDaemon.start(PREFIX, {
      node: 'name: alpha',
      more: `amf {\nmode: enabled\n}\n${more}`,
      env: { COROSYNC_AMF_CONFIG_FILE: model, COROSYNC_SERVICES_SOCKET: '', COROSYNC_AMF_SOCKET: SOCKET },
    })

  it('restarts them after the availability agent is killed, and stops them before it leaves the ring', async () => {
    const daemon = await start()
    try {
      const first = await nextStart(0)
      assert.match(readFileSync(STORY, 'latin1'), new RegExp(`^daemon corosync-agent-${process.pid}-\n`))
      process.env.COROSYNC_AMF_SOCKET = SOCKET
      const { rc, amfHandle = 0n } = await saAmfInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
      delete process.env.COROSYNC_AMF_SOCKET
      assert.equal(rc, SA_AIS_OK)
      const isActive = async () =>
        (await saAmfHAStateGet(amfHandle, COMPONENT, 'safCsi=p,safSi=w,safApp=a')).haState === SA_AMF_HA_ACTIVE
      await eventually(isActive)
      await saAmfFinalize(amfHandle)
      const [, agent] = /Started the agent of the availability manager\. pid=(\d+)/.exec(daemon.child.stderr) ?? []
      process.kill(Number(agent), 'SIGKILL')
      await gone(first)
      const second = await nextStart(1)
      daemon.child.kill('SIGTERM')
      assert.equal((await daemon.child.ended).code, 0)
      assert.equal(runs(second), false)
      assert.match(daemon.child.stderr, /amf\.mode is enabled, and packets are not authenticated/)
      assert.match(daemon.child.stderr, /exited on SIGKILL. Restarting it in/)
      assert.match(daemon.child.stderr, /agent of the availability manager exited with status 0/)
      assert.match(daemon.child.stderr, /Stopping the applications of this node(.*\n)*.*Unloading all Corosync/)
    } finally {
      await daemon.end()
    }
  })

  it('shows the applications on its status page', async () => {
    const port = await freePort()
    const daemon = await start(`system {\nstatus_listen: 127.0.0.1:${port}\n}\n`)
    const report = async () => {
      const answer = await fetch(`http://127.0.0.1:${port}/availability.json`).catch(() => undefined)
      return answer === undefined ? undefined : JSON.parse(await answer.text())
    }
    try {
      let seen = await report()
      await eventually('an active unit on the page', async () => {
        seen = await report()
        return seen?.applications?.[0].instances[0].active[0] === 'u'
      })
      assert.equal(seen.isCurrent, true)
      assert.match(seen.explanations['safSu=u,safSg=g,safApp=a'][0], /^Unit u runs on node one and is active for/)
    } finally {
      await daemon.end()
    }
  })

  it('runs a file without a choice of fencing, and reports that until one is loaded', async t => {
    const undeclared = join(FOLDER, 'undeclared.conf')
    writeFileSync(undeclared, readFileSync(MODEL, 'utf8').replace('fencing = none', ''))
    const before = started().length
    const daemon = await start('', undeclared)
    t.after(() => daemon.end())
    const pid = await nextStart(before)
    await daemon.child.until(/node one has no fencing.*confirm-down/)
    const check = () => daemon.run(AMF, 'check')
    await eventually('the warning', async () => /^WARNING: one has no fencing\n/.test((await check()).stdout))
    assert.match((await daemon.run(EXPLAIN, 'health')).stdout, /^WARNING: .* nodes without fencing/m)
    for (const options of [[], ['--force'], ['--dry-run']]) {
      const { code, stderr } = await daemon.run(AMF, 'load', ...options, undeclared)
      assert.match(`${code} ${stderr}`, /^1 .*refused: node one has no fencing.*'fencing = none'/s)
    }
    writeFileSync(undeclared, readFileSync(MODEL))
    assert.equal((await daemon.run(AMF, 'load', undeclared)).code, 0)
    assert.deepEqual([(await check()).code, runs(pid)], [0, true])
    assert.doesNotMatch((await daemon.run(EXPLAIN, 'health')).stdout, /fencing/)
    await daemon.child.stop()
  })

  it('leaves no application running when it is killed', async () => {
    const before = started().length
    const daemon = await start()
    const pid = await nextStart(before)
    const watching = new Child(process.execPath, [AMF, 'watch'], {
      env: { PATH: process.env.PATH, COROSYNC_IPC_PREFIX: PREFIX, COROSYNC_SERVICES_SOCKET: '' },
    })
    await watching.until(/Unit u is active for instance w/)
    await daemon.end()
    await gone(pid)
    assert.equal((await watching.ended).code, 1)
    assert.notEqual(watching.stderr, '')
  })

  it('is awaited, up to a timeout, by a "corosync-amf maintenance off" issued before it starts', async t => {
    const env = { COROSYNC_IPC_PREFIX: PREFIX, COROSYNC_SERVICES_SOCKET: '' }
    const off = (seconds: string) =>
      new Child(process.execPath, [AMF, 'maintenance', 'off', '--timeout', seconds], { env })
    const impatient = off('1')
    assert.equal((await impatient.ended).code, 1)
    assert.match(impatient.stderr, /^cannot connect/m)
    const patient = off('240')
    t.after(() => patient.stop())
    await patient.until(/waiting for the cluster to start: cannot connect/)
    const daemon = await start()
    try {
      assert.equal((await patient.ended).code, 0, patient.stderr)
      assert.match(patient.stdout, /already in that state/)
    } finally {
      await daemon.child.stop()
      await daemon.end()
    }
  })

  it('is awaited by "corosync-amf maintenance off" until it has a model', async t => {
    const env = { COROSYNC_IPC_PREFIX: PREFIX, COROSYNC_SERVICES_SOCKET: '' }
    const daemon = await start('', join(FOLDER, 'absent.conf'))
    const off = new Child(process.execPath, [AMF, 'maintenance', 'off', '--timeout', '240'], { env })
    t.after(() => off.stop())
    try {
      await off.until(/waiting for the cluster to start: there is nothing to manage yet/)
      const load = new Child(process.execPath, [AMF, 'load', MODEL], { env })
      assert.equal((await load.ended).code, 0, load.stderr)
      assert.equal((await off.ended).code, 0, off.stderr)
    } finally {
      await daemon.child.stop()
      await daemon.end()
    }
  })
})
