// Runs a scenario of process.ts on testbed hosts of its own. Needs root.

import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import { type DaemonKind, SERVICE_TIMERS } from '../testbed/service-cluster.js'
import { Testbed } from '../testbed/testbed.js'
import type { Scenario } from './process.js'

const PROGRAM = fileURLToPath(new URL('./process.js', import.meta.url))
const SCENARIO_MS = 300_000

/** Runs the scenario on node 1, and a peer on each other node. */
export async function passes(
  scenario: Scenario,
  kind: DaemonKind,
  { hosts = 1, hasServer = false, isKnet = false } = {},
): Promise<void> {
  const testbed = await Testbed.create({ hosts })
  try {
    testbed.configure({ transport: isKnet ? 'knet' : 'udpu', totem: SERVICE_TIMERS })
    const programs = testbed.hosts.map(host => {
      const args = [PROGRAM, host.index === 1 ? scenario : 'peer', kind, host.configFile, hasServer ? 'server' : '']
      const env = { ...process.env, COROSYNC_SERVICES_SOCKET: '/run/services.sock' }
      return host.spawn(process.execPath, args, env)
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
