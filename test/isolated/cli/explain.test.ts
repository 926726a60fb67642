// corosync-explain on a daemon whose clock was corrected after the start: times are those of the corrected clock.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { explain } from '../../../src/cli/explain.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'

const HOURS = 5 * 3_600_000

describe('corosync-explain after a correction of the system clock', { skip: unless('binding') }, () => {
  const prefix = `corosync-explain-${process.pid}-`
  const { COROSYNC_IPC_PREFIX: given } = process.env
  let daemon: SingleDaemon
  let began = 0

  before(async () => {
    process.env.COROSYNC_IPC_PREFIX = prefix
    // Node.js keeps the time at which it started; what it reads of the clock later is hours ahead.
    const correct = `const read = Date.now; Date.now = () => read() + ${HOURS}`
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(correct)}` }
    began = Date.now()
    daemon = await SingleDaemon.start(prefix, { env })
    await daemon.child.until(READY)
  })
  after(async () => {
    await daemon?.end()
    if (given === undefined) delete process.env.COROSYNC_IPC_PREFIX
    else process.env.COROSYNC_IPC_PREFIX = given
  })

  it('shows membership changes with the corrected time', async () => {
    const { stdout } = await runTool(explain, ['--json', 'membership'])
    const [{ time }] = JSON.parse(stdout).membership
    const correctedBy = time - began
    assert.ok(correctedBy >= HOURS - 1000 && correctedBy < HOURS + 60_000, `${correctedBy} ms`)
  })
})
