// What corosync-explain says without a daemon that answers: the state directory has a wait notice, or none.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { linkSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { explain } from '../../../src/cli/explain.js'
import { readWaitNotice, withWaitNotice } from '../../../src/daemon/wait-notice.js'
import { FlightRecorder } from '../../../src/runtime/log/flight-recorder.js'
import { callTool } from '../../support/daemon/call-tool.js'
import { WAIT_MS } from '../../support/processes/eventually.js'
import { until } from '../../support/testbed/testbed.js'
import { RECORD } from '../../support/tools/snapshot.js'

const WAIT = { awaited: 'an address', details: ['a \u001b hint'] }

describe('corosync-explain without a daemon that answers', () => {
  let folder = ''
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'silent-'))
    const recorder = new FlightRecorder()
    recorder.recordObject(0, 'TOTEM', RECORD.schema, RECORD)
    recorder.save(join(folder, 'fdata'))
  })
  afterEach(() => rmSync(folder, { recursive: true }))

  const run = (...args: string[]) =>
    callTool(
      {
        COROSYNC_IPC_PREFIX: `silent-${process.pid}-`,
        COROSYNC_MAIN_CONFIG_FILE: join(folder, 'none'),
        STATE_DIRECTORY: folder,
      },
      explain,
      args,
    )
  const state = async () => JSON.parse((await run('--json')).stdout).daemon.state
  const whileWaiting = (use: () => Promise<void>) =>
    withWaitNotice(folder, () => WAIT, until('the notice', WAIT_MS, () => readWaitNotice(folder)).then(use))

  it('says with any topic what the daemon waits for, and shows earlier changes only on request', async () => {
    await whileWaiting(async () => {
      for (const topic of [[], ['quorum'], ['timers'], ['why-not-joining'], ['membership']]) {
        const wantsChanges = topic[0] === 'membership'
        const { code, stdout, stderr } = await run(...topic)
        assert.match(stderr, /\nThe daemon is waiting for an address\. .*\n {2}a \\x1b hint\n$/)
        assert.deepEqual([code, stdout !== ''], [wantsChanges ? 0 : 1, wantsChanges])
        const { daemon, membership } = JSON.parse((await run('--json', ...topic)).stdout)
        assert.deepEqual([daemon.state, membership !== undefined], ['waiting', wantsChanges])
      }
    })
    assert.deepEqual(readdirSync(folder), ['fdata'])
  })

  it('takes the socket of a killed daemon for no wait, and the next daemon replaces it', async () => {
    const server = createServer().listen(join(folder, 'other'))
    await once(server, 'listening')
    linkSync(join(folder, 'other'), join(folder, 'waiting.sock'))
    await once(server.close(), 'close')
    assert.equal(await state(), 'not_running')
    const { code, stderr } = await run()
    assert.equal(code, 0)
    assert.match(stderr, /these are the last records.*\nThe daemon is not running\./)
    await whileWaiting(async () => assert.equal(await state(), 'waiting'))
  })

  it('reports a daemon whose notice is invalid as running', async t => {
    const server = createServer(socket => socket.end('{"awaited":"x"}')).listen(join(folder, 'waiting.sock'))
    t.after(() => server.close())
    await once(server, 'listening')
    assert.equal(await state(), 'not_responding')
  })
})
