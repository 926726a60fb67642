// The Python programs of the manual, installed with pip, beside a standalone node. Each runs in namespaces that hide
// any daemon of this host.

import assert from 'node:assert/strict'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { newStateFolder } from '../support/library/loopback.js'
import { Child } from '../support/processes/child.js'
import { interopSkip } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const PAGE = 'docs/how-to/other-languages.md'
const EMPTY_HOST = 'ip link set lo up; for d in /run /var/lib /etc/corosync; do mount -t tmpfs tmpfs $d; done'

describe('the Python client on a host with corosync-node', { skip: interopSkip() }, () => {
  const folder = newStateFolder('corosync-pip-')
  const children: Child[] = []

  function start(script: string): Child {
    const env = { PATH: `${ROOT}bin:${process.env.PATH}`, HOME: folder }
    children.push(new Child('unshare', ['-mn', 'bash', '-ec', `${EMPTY_HOST}\n${script}`], { cwd: folder, env }))
    return children.at(-1)!
  }

  async function output(script: string): Promise<string> {
    const child = start(script)
    await child.ended
    return child.stdout + child.stderr
  }

  before(async () => {
    cpSync(`${ROOT}examples/languages`, join(folder, 'examples/languages'), { recursive: true })
    cpSync(`${ROOT}examples/languages/corosync_client.py`, join(folder, 'alone/corosync_client.py'))
    writeFileSync(join(folder, 'alone/first.py'), exampleOf(PAGE, 'python'))
    writeFileSync(join(folder, 'work.py'), exampleOf(PAGE, 'worker'))
    assert.match(
      await output('python3 alone/first.py'),
      /corosync-services\.sock.*corosync-ts\.sock: start corosync-node/,
    )
    await start('exec corosync-node').until(/^ready: /m)
  })
  after(async () => {
    await Promise.all(children.map(child => child.stop()))
    rmSync(folder, { recursive: true })
  })

  it('works when it is copied as a single file', async () =>
    assert.equal(await output('python3 alone/first.py'), 'nail\n'))

  it('does not connect to corosync-node by default if the host also has a corosync daemon', async () => {
    const signs = [
      'mkdir -p /var/lib/corosync/services-1',
      'touch /var/lib/corosync',
      'echo "state_dir: /srv" > /etc/corosync/corosync.conf',
      'mkdir -m 755 /run/corosync-ipc.$(stat -Lc %i /proc/self/ns/net)',
      'export COROSYNC_IPC_PREFIX=other',
    ]
    for (const sign of signs) {
      const script = `${sign}; corosync-services set m k v || python3 alone/first.py`
      assert.match(await output(script), /FileNotFoundError.*this host has a daemon or its state/, sign)
    }
  })

  it('installs with pip without a package index, and runs a worker until SIGTERM', async () => {
    const { version } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8'))
    assert.match(await output(exampleOf(PAGE, 'pip')), new RegExp(`installed corosync.ts.client-${version}`))
    const worker = start('corosync-services put mail ada; exec venv/bin/python work.py')
    await worker.until(/sent to ada/)
    worker.kill('SIGTERM')
    assert.deepEqual([(await worker.ended).code, worker.stderr], [0, ''])
  })
})
