// Process groups: a program together with all its descendants.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ProcessGroup } from '../../../../../src/failover/agent/guard/process-group.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually, WAIT_MS } from '../../../../support/processes/eventually.js'
import { isAlive } from '../../../../support/processes/is-alive.js'

const OWNER = fileURLToPath(new URL('../../../../support/availability/process-group-process.js', import.meta.url))
const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-group-'))

function start(script: string): ProcessGroup {
  return new ProcessGroup(SYSTEM_HOST, {
    path: '/bin/sh',
    arguments: ['-c', script],
    environment: { PATH: process.env.PATH ?? '' },
  })
}

/** Waits for a script to write a process id to that file. */
async function pidIn(name: string): Promise<number> {
  const file = join(FOLDER, name)
  await eventually(() => existsSync(file) && readFileSync(file, 'latin1').endsWith('\n'))
  return Number(readFileSync(file, 'latin1'))
}

describe('the process group of a component', { timeout: 240_000 }, () => {
  after(() => rmSync(FOLDER, { recursive: true }))

  it('reports how its process exited', async () => {
    assert.equal(await start('exit 3').ended, 3)
    assert.equal(await start('kill -KILL $$').ended, 'ended by SIGKILL')
    const missing = new ProcessGroup(SYSTEM_HOST, { path: '/nowhere/x', arguments: [], environment: {} })
    assert.match(`${await missing.ended}`, /ENOENT/)
    assert.equal(missing.isAlive, false)
  })

  it('terminates together with all child processes', async () => {
    const group = start(`sleep 1000 & echo $! > ${FOLDER}/inner; exit 0`)
    assert.equal(await group.ended, 0)
    const inner = await pidIn('inner')
    assert.equal(group.isAlive, true)
    assert.equal(await group.end('SIGTERM', WAIT_MS), true)
    assert.equal(isAlive(inner), false)
  })

  it('reports a process that does not exit in time', async () => {
    const group = start(`trap "" TERM; echo $$ > ${FOLDER}/deaf; while :; do sleep 0.05; done`)
    await pidIn('deaf')
    assert.equal(await group.end('SIGTERM', 100), false)
    assert.equal(await group.end('SIGKILL', WAIT_MS), true)
  })

  it('terminates when its parent process is killed', async () => {
    const owner = new Child(process.execPath, [OWNER, '/bin/sh', '-c', `echo $$ > ${FOLDER}/left; exec sleep 1000`])
    await owner.until(/started/)
    const left = await pidIn('left')
    owner.kill('SIGKILL')
    await owner.ended
    await eventually(() => !isAlive(left))
  })
})
