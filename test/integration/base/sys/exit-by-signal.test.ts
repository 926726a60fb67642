// The library and the programs as process 1 of a namespace, as in a container without an init process.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { unless } from '../../../support/requirements.js'

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
const skip = unless('namespaces', 'ip', 'pgrep')

/** Sends the signal once the program has printed something. */
async function statusAfter(t: TestContext, signal: NodeJS.Signals, program: string): Promise<number> {
  const command = [
    'sh',
    '-c',
    'ip link set lo up; exec "$0" -e "$1"',
    process.execPath,
    `setInterval(() => {}, 1000); ${program}`,
  ]
  const container = spawn('unshare', ['-pnf', '--kill-child', ...command], {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.after(() => container.kill('SIGKILL'))
  await once(container.stdout, 'data')
  process.kill(Number(execFileSync('pgrep', ['-P', `${container.pid}`])), signal)
  return (await once(container, 'exit'))[0]
}

describe('an embedded node or command-line tool that runs as PID 1', { skip, timeout: 600_000 }, () => {
  const node = `require('corosync-ts').startNode({ config: { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }] }, memoryOnly: true }).then(() => console.log('up'))`
  const tool = `require('./bin/start.cjs')(['cli/corosync'], () => console.log('up'))`

  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const) {
    it(`exits on ${signal} if the application has no signal handler`, async t => {
      for (const program of [node, tool])
        assert.equal(await statusAfter(t, signal, program), 128 + constants.signals[signal])
    })
  }

  it("lets the application's own signal handler decide how to exit", async t => {
    const handler = `process.on('SIGTERM', () => setImmediate(() => process.exit(7)))`
    for (const program of [node, tool]) assert.equal(await statusAfter(t, 'SIGTERM', `${handler}; ${program}`), 7)
  })
})
