// A real daemon of each engine, with clients on its stream socket: tools and the coordination server without native
// modules, the library, and clients that misbehave.

import assert from 'node:assert/strict'
import { realpathSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Cluster, connect } from 'corosync-ts'
import { CsError } from '../../../src/base/cs-errors.js'
import { joinRequest, leaveRequest } from '../../../src/base/wire/cpg-ipc.js'
import { streamSocketPath } from '../../../src/runtime/ipc/stream/location.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { ENGINES, rawHandle } from '../../support/runtime/stream-rig.js'

const BIN = fileURLToPath(new URL('../../../../bin', import.meta.url))

for (const engine of ENGINES) {
  describe(`the client stream socket of a daemon on the ${engine} engine`, () => {
    const prefix = `stream-${engine}-${process.pid}-`
    let daemon: SingleDaemon
    let cluster: Cluster

    before(async () => {
      daemon = await SingleDaemon.start(prefix, { env: { COROSYNC_ENGINE: engine } })
      writeFileSync(join(daemon.folder, 'block.cjs'), "process.dlopen = () => { throw new Error('blocked') }")
      await daemon.child.until(READY)
      process.env.COROSYNC_SERVICES_SOCKET = daemon.environment.COROSYNC_SERVICES_SOCKET
      cluster = await connect({ prefix })
    })
    after(async () => {
      await cluster?.close()
      await daemon.end()
    })

    const withoutModules = (tool: string, ...args: string[]) =>
      ['--require', join(daemon.folder, 'block.cjs'), join(BIN, tool), ...args] as const

    async function rawMember() {
      const { requests, close } = await rawHandle(streamSocketPath(prefix), { service: 'cpg', pid: process.pid })
      const call = async (request: Uint8Array) => {
        requests.socket.write(request)
        return (await requests.read(24)).readUInt32LE(16)
      }
      return { call, close }
    }

    it('serves tools that have no native modules', async () => {
      assert.match((await daemon.run(...withoutModules('corosync-cfgtool', '-s'))).stdout, /Local node ID 7/)
      assert.equal((await daemon.run(...withoutModules('cpgverify', '-i', '20'))).code, 0)
    })

    it('does not stall the ring while a group member reads nothing', async () => {
      const [count, bytes] = [400, 64 << 10]
      const deaf = await rawMember()
      assert.equal(await deaf.call(joinRequest(Buffer.from('load'), 1, 0)), CsError.OK)
      let received = 0
      const group = await cluster.cpg.join('load', { onEvent: event => void (event.type === 'message' && received++) })
      for (let i = 0; i < count; i++) await group.send(new Uint8Array(bytes))
      await eventually(() => received === count)
      assert.equal(group.members.length, 2)
      deaf.close()
      await eventually(() => group.members.length === 1)
    })

    it("lets no client take over or end a group membership by claiming another client's pid", async () => {
      const name = Buffer.from('claimed')
      const group = await cluster.cpg.join('claimed', { onEvent: () => {} })
      const other = await rawMember()
      assert.equal(await other.call(joinRequest(name, process.pid, 0)), CsError.EXIST)
      assert.equal(await other.call(joinRequest(name, 1, 0)), CsError.OK)
      await eventually(() => group.members.length === 2)
      assert.equal(await other.call(leaveRequest(name, process.pid)), CsError.NOT_EXIST)
      other.close()
      await eventually(() => group.members.length === 1)
      assert.equal(group.members[0]!.pid, process.pid)
    })

    it('serves a coordination server that has no native modules and restricts access to its own socket', async t => {
      const server = new Child(process.execPath, withoutModules('corosync-services', 'serve'), {
        env: daemon.environment,
      })
      t.after(() => server.stop())
      await server.until(/serves programs/)
      await server.until(/uidgid does not apply/)
      assert.equal(statSync(dirname(realpathSync(process.env.COROSYNC_SERVICES_SOCKET!))).mode & 0o777, 0o700)
      await (await cluster.lock('a')).release()
    })
  })
}

it('a stream socket that cannot be created is a warning on the native engine, and fatal on the portable engine', async t => {
  for (const engine of ENGINES) {
    const env = { COROSYNC_ENGINE: engine, COROSYNC_IPC_DIR: join(BIN, 'x'.repeat(100)) }
    const daemon = await SingleDaemon.start(`stream-none-${process.pid}-`, { env })
    t.after(() => daemon.end())
    if (engine === 'native') await daemon.child.until(READY)
    else assert.equal((await daemon.child.ended).code, 20)
    await daemon.child.until(/bytes too long for a socket/)
  }
})
