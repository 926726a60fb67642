// corosync-explain timers: where the watchdog's time comes from, and the proposal in the text and in JSON.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { explain } from '../../../src/cli/explain.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'

describe('the --watchdog option of corosync-explain', () => {
  for (const value of ['', '0', '-5', '1.5', '60s', '3601']) {
    it(`rejects the invalid timeout '${value}'`, async () => {
      assert.deepEqual(await runTool(explain, ['timers', '--watchdog', value]), {
        exit: '1',
        stdout: '',
        stderr: `corosync-explain: --watchdog takes whole seconds from 1 to 3600, not '${value}'\n`,
      })
    })
  }

  it('is refused with any topic other than timers', async () => {
    const { exit, stderr } = await runTool(explain, ['quorum', '--watchdog=3600'])
    assert.deepEqual([exit, stderr], ['1', "corosync-explain: --watchdog applies only to the topic 'timers'\n"])
  })
})

describe('corosync-explain timers', { skip: unless('binding') }, () => {
  async function start(t: TestContext, device: string) {
    const daemon = await SingleDaemon.start(`corosync-timers-${process.pid}-`, {
      totem: 'token: 100000',
      more: `resources {\nwatchdog_device: ${device}\nwatchdog_timeout: 120\n}\n`,
    })
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    const text = async (...args: string[]) => (await daemon.call(explain, 'timers', ...args)).stdout
    return { text, json: async (...args: string[]) => JSON.parse(await text('--json', ...args)).timers }
  }

  it('compares the timers with the configured watchdog timeout, unless --watchdog overrides it', async t => {
    const { text, json } = await start(t, '/nonexistent/watchdog')
    const { watchdog, proposal } = await json()
    assert.deepEqual(watchdog, { timeoutMs: 120_000, source: 'resources.watchdog_timeout' })
    assert.equal(proposal.isChangeNeeded, true)
    assert.match(await text(), /^ {2}warning: .* no ring for 220000 ms/m)
    const given = await json('--watchdog', '600')
    assert.deepEqual(given.watchdog, { timeoutMs: 600_000, source: '--watchdog' })
    assert.deepEqual(given.proposal.warnings, [])
  })

  it('proposes timers without an upper bound if no watchdog device is configured', async t => {
    const { watchdog, proposal, details } = await (await start(t, 'off')).json()
    assert.equal(watchdog, undefined)
    assert.ok(details.includes(`  token: ${proposal.settings.totem.token}`))
    assert.match(details.at(-1), /--watchdog SECONDS/)
  })
})
