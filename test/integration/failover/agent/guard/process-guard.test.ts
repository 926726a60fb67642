// The guard kills an owner's children when the owner exits, hangs, or does not renew their lease in time.

import assert from 'node:assert/strict'
import { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { guardOf, isGuarded } from '../../../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { readProcess } from '../../../../../src/failover/agent/processes/process-table.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { isAlive } from '../../../../support/processes/is-alive.js'

const OWNER = fileURLToPath(new URL('../../../../support/availability/process-group-process.js', import.meta.url))
const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-guard-'))

function fileOf(name: string): string {
  return join(FOLDER, name)
}

async function written(name: string): Promise<string> {
  await eventually(() => existsSync(fileOf(name)) && readFileSync(fileOf(name), 'latin1').endsWith('\n'))
  return readFileSync(fileOf(name), 'latin1').trim()
}

/** Starts an owner process, and returns it with its child and the name of its running guard. */
async function startOwner(name: string, env: Readonly<Record<string, string>>) {
  const script = `echo $$ > ${fileOf(name)}; exec sleep 1000`
  const owner = new Child(process.execPath, [OWNER, '/bin/sh', '-c', script], { env: { ...process.env, ...env } })
  await owner.until(/started; guard \S+\n/)
  const [, guard = ''] = /guard (\S+)/.exec(owner.stdout) ?? []
  const started = Number(await written(name))
  await eventually(async () => await isGuarded(SYSTEM_HOST, guard))
  return { owner, started, guard }
}

describe('the guard process that supervises an availability agent', { timeout: 240_000 }, () => {
  after(() => rmSync(FOLDER, { recursive: true }))

  it("kills the agent's child processes if the agent is frozen past its lease", async () => {
    const { owner, started, guard } = await startOwner('stopped', { LEASE_MS: '200' })
    owner.kill('SIGUSR2')
    await eventually(() => readProcess(SYSTEM_HOST, owner.process.pid!)?.isStopped && !isAlive(started))
    assert.equal(await isGuarded(SYSTEM_HOST, guard), true)
    // Any local user can connect, so it keeps no connection open.
    await once(connect(`\0corosync-amf-${guard}`).resume(), 'close')
    owner.kill('SIGCONT')
    await owner.until(/the guard reports the expiry/)
    await owner.stop()
    await eventually(async () => !(await isGuarded(SYSTEM_HOST, guard)))
  })

  it('runs the cleanup commands after the agent is killed, and exits only afterwards', async () => {
    const env = { LAST_COMMAND: `until [ -e ${fileOf('go')} ]; do sleep 0.01; done; echo done > ${fileOf('last')}` }
    const { owner, started, guard } = await startOwner('commands', env)
    owner.kill('SIGKILL')
    await eventually(() => !isAlive(started))
    assert.equal(await isGuarded(SYSTEM_HOST, guard), true)
    assert.equal(existsSync(fileOf('last')), false)
    await new Child('/bin/touch', [fileOf('go')]).ended
    assert.equal(await written('last'), 'done')
    await eventually(async () => !(await isGuarded(SYSTEM_HOST, guard)))
    await owner.ended
  })

  it('is replaced when it does not reply', async t => {
    const intervals = t.mock.method(globalThis, 'setInterval')
    const run = () => guardOf(SYSTEM_HOST).startGuarded({ path: '/bin/true', arguments: [], environment: {} }).ended
    assert.equal(await run(), 0)
    const frozen = guardOf(SYSTEM_HOST).pid()!
    process.kill(frozen, 'SIGSTOP')
    const kill = t.mock.method(ChildProcess.prototype, 'kill')
    const ping = intervals.mock.calls[0]!.arguments[0] as () => void
    for (let second = 0; second <= 10; second++) ping()
    if (kill.mock.callCount() === 0) process.kill(frozen, 'SIGCONT')
    assert.equal(await run(), 'its guard has ended')
    assert.equal(await run(), 0)
  })

  it('kills an agent that hangs', async () => {
    const { owner, started } = await startOwner('hangs', { AWAKE_MS: '200' })
    owner.kill('SIGUSR2')
    assert.equal((await owner.ended).signal, 'SIGKILL')
    await eventually(() => !isAlive(started))
  })
})
