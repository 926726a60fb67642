// The table of the processes that run on this host.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { GroupLife, readProcess, signalGroup } from '../../../../../src/failover/agent/processes/process-table.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { unless } from '../../../../support/requirements.js'

/** A parent that starts a shell in its own process group, and never reaps it. */
const PARENT = `
const { spawn } = require('node:child_process')
const { pid } = spawn('/bin/sh', ['-c', process.argv[1]], { detached: true, stdio: 'ignore' })
require('node:fs').writeSync(1, 'group ' + pid + '\\n')
Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
`

describe('a signal from the availability agent', () => {
  it('is never sent to process group 0 or 1', () => {
    for (const group of [0, 1]) assert.equal(signalGroup(SYSTEM_HOST, group, 'SIGCONT'), false)
  })
})

describe('the process group of a component', { skip: unless('linux'), timeout: 240_000 }, () => {
  let child: Child | undefined
  const start = async (script: string) => {
    child = new Child(process.execPath, ['-e', PARENT, script])
    await child.until(/group \d+/)
    return Number(/group (\d+)/.exec(child.stdout)?.[1])
  }
  afterEach(() => child?.stop())

  it('exists while one of its processes runs, not counting zombies', async () => {
    const group = await start('exec sleep 1000')
    const life = new GroupLife(SYSTEM_HOST, group)
    assert.equal(life.isThere, true)
    process.kill(group, 'SIGKILL')
    await eventually(() => readProcess(SYSTEM_HOST, group)?.ends !== undefined)
    assert.equal(process.kill(-group, 0), true)
    assert.equal(life.isThere, false)
  })

  it('still exists after its leader has exited', async () => {
    const group = await start('sleep 1000 & exit 0')
    const life = new GroupLife(SYSTEM_HOST, group)
    await eventually(() => readProcess(SYSTEM_HOST, group)?.ends !== undefined)
    assert.equal(life.isThere, true)
    process.kill(-group, 'SIGKILL')
    await eventually(() => !life.isThere)
  })
})
