// The stream socket with other users and network namespaces, which only root can create.

import assert from 'node:assert/strict'
import { chownSync, mkdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { streamSocketPath } from '../../src/runtime/ipc/stream/location.js'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { Child } from '../support/processes/child.js'
import { interopSkip } from '../support/testbed/testbed.js'

const BIN = fileURLToPath(new URL('../../../bin', import.meta.url))
const CLIENT = new URL('../../src/runtime/ipc/stream/client-handshake.js', import.meta.url)
const [OUTSIDER, LISTED, GROUP] = [61_001, 61_002, 61_003]
const UIDGID = `uidgid {\nuid: ${LISTED}\n}\n`

async function connectAs(daemon: SingleDaemon, uid: number, groups: number[] = []): Promise<string> {
  const program = `import { connectStream } from '${CLIENT}'
    process.setgroups([${groups}])
    process.setgid(${uid})
    process.setuid(${uid})
    const connecting = connectStream('cmap', { prefix: process.env.COROSYNC_IPC_PREFIX }, {})
    console.log(await connecting.then(client => client.close() ?? 'admitted', error => error.message))`
  return (await daemon.run('--input-type=module', '-e', program)).stdout.trim()
}

describe("the daemon's IPC stream socket", { skip: interopSkip() }, () => {
  it("admits a uidgid user on the native engine, even if another user already owns that user's socket directory", async t => {
    const prefix = `stream-native-${process.pid}-`
    const daemon = await SingleDaemon.start(prefix, { more: UIDGID })
    t.after(() => daemon.end())
    const taken = dirname(streamSocketPath(prefix, LISTED))
    mkdirSync(taken, 0o700)
    t.after(() => rmSync(taken, { recursive: true }))
    chownSync(taken, OUTSIDER, OUTSIDER)
    await daemon.child.until(READY)
    assert.equal(await connectAs(daemon, LISTED), 'admitted')
    assert.match(await connectAs(daemon, OUTSIDER, [0]), /does not allow this user/)
    await daemon.child.until(/Denied connection attempt from 61001:61001/)
  })

  it("admits only members of ipc_group in the daemon's network namespace, when the daemon uses no native modules", async t => {
    const more = `${UIDGID}system {\nipc_group: ${GROUP}\n}\n`
    const daemon = await SingleDaemon.start(`stream-portable-${process.pid}-`, {
      more,
      env: { COROSYNC_ENGINE: 'portable' },
    })
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    assert.equal(await connectAs(daemon, OUTSIDER, [GROUP]), 'admitted')
    assert.match(await connectAs(daemon, LISTED), /EACCES.*system\.ipc_group/)
    const tool = [join(BIN, 'corosync-cfgtool'), '-s'] as const
    assert.equal((await daemon.run(...tool)).code, 0)
    const elsewhere = new Child('unshare', ['--net', process.execPath, ...tool], { env: daemon.environment })
    await elsewhere.ended
    assert.match(elsewhere.stderr, /Could not initialize/)
  })
})
