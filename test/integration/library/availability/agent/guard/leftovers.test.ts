// What a dead agent has left is cleaned up without a quorum and without a model, even if its guard is frozen.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ComponentCleanups } from '../../../../../../src/library/availability/agent/components/component-cleanups.js'
import { cleanUpLeftovers } from '../../../../../../src/library/availability/agent/guard/leftovers.js'
import { readProcess } from '../../../../../../src/library/availability/agent/processes/process-table.js'
import { Child } from '../../../../../support/processes/child.js'
import { eventually } from '../../../../../support/processes/eventually.js'

const RECORDS = new URL('../../../../../../src/library/availability/agent/guard/run-records.js', import.meta.url)

describe('the leftovers of an agent', { timeout: 240_000 }, () => {
  it('are cleaned up after their frozen guard is killed', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-leftovers-'))
    const [address, run] = [join(folder, 'address'), join(folder, 'run')]
    process.env.COROSYNC_AMF_RUN_DIR = run
    process.env.COROSYNC_IPC_PREFIX = ''
    writeFileSync(address, '')
    const command = { path: '/bin/rm', arguments: [address], environment: {}, timeoutMs: 60_000 }
    const cleanup = JSON.stringify({ component: 'c', unit: 'u', command, isStopCommand: true, state: 'running' })
    const write = `writeRunRecord(openRunFolder() + '/daemon+n1+1.json', ${cleanup}, []); console.log(process.pid)`
    const script = `import('${RECORDS}').then(({ writeRunRecord, openRunFolder }) => { ${write}; process.kill(process.pid, 'SIGSTOP') })`
    const guard = new Child('setsid', [process.execPath, '-e', script])
    t.after(() => {
      guard.kill('SIGKILL')
      rmSync(folder, { recursive: true })
    })
    await guard.until(/\d+\n/)
    await eventually(() => readProcess(Number(guard.stdout))?.isStopped)
    await cleanUpLeftovers({ engine: 'daemon' } as never, new ComponentCleanups(() => {}))
    await eventually(() => readdirSync(run).length === 0)
    assert.deepEqual([(await guard.ended).signal, existsSync(address)], ['SIGKILL', false])
  })
})
