// Clients with the option `reconnect`, while their daemon or coordination server restarts. Each scenario of
// test/support/reconnect/ runs on hosts of its own, with our daemon and with C corosync.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Scenario } from '../support/reconnect/process.js'
import { type DaemonKind, SERVICE_TIMERS } from '../support/testbed/service-cluster.js'
import { interopSkip, Testbed } from '../support/testbed/testbed.js'

const PROGRAM = fileURLToPath(new URL('../support/reconnect/process.js', import.meta.url))
const SCENARIO_MS = 150_000

/** Runs the scenario on node 1, and a peer on each other node. */
async function passes(scenario: Scenario, kind: DaemonKind, { hosts = 1, server = '' } = {}): Promise<void> {
  const testbed = await Testbed.create({ hosts })
  try {
    testbed.configure({ transport: 'udpu', totem: SERVICE_TIMERS })
    const programs = testbed.hosts.map(host => {
      const args = [PROGRAM, host.index === 1 ? scenario : 'peer', kind, host.configFile, server]
      const env = { ...process.env, COROSYNC_SERVICES_SOCKET: '/run/services.sock' }
      return host.spawn(process.execPath, ['--enable-source-maps', ...args], env)
    })
    const late = setTimeout(() => programs[0]!.signal('SIGKILL'), SCENARIO_MS)
    // A process that fails leaves its daemon behind, so its output stays open.
    const code = await Promise.race(programs.map(({ child }) => new Promise(resolve => child.once('exit', resolve))))
    clearTimeout(late)
    if (code === 0) await programs[0]!.exited
    const output = programs.map(({ stdout, stderr }) => stdout + stderr).join('\n')
    assert.deepEqual([code, programs[0]!.stdout], [0, 'passed\n'], output)
  } finally {
    await testbed.down()
  }
}

describe('a client that reconnects', { skip: interopSkip(), concurrency: 4 }, () => {
  const kinds = [
    ['ours', 'our daemon'],
    ['c', 'C corosync'],
  ] as const
  for (const [kind, daemon] of kinds) {
    for (const server of ['server', '']) {
      const title = `keeps working in a busy cluster of ${daemon} ${server ? 'with' : 'without'} coordination servers`
      it(title, () => passes('restarts', kind, { hosts: 3, server }))
    }
  }
  for (const [kind, daemon] of kinds) {
    it(`rejoins groups and resumes trackings of ${daemon}`, () => passes('subscriptions', kind))
    it(`times out calls, and closes while ${daemon} is down`, () => passes('closing', kind))
    it(`ends if ${daemon} returns as another node or in another cluster`, () => passes('identity', kind))
    it(`reports the loss of a state that only it held, with ${daemon}`, () => passes('onlyCopy', kind))
    it(`reports one outage if ${daemon} dies again during the reconnection`, () => passes('flapping', kind))
    it(`waits for the coordination server beside ${daemon}`, () => passes('serverOnly', kind))
  }
  it('closes while the daemon and the server are down', () => passes('closing', 'ours', { server: 'server' }))
  it('ends the subscriptions that the next daemon does not support', () => passes('downgrade', 'ours'))
})
