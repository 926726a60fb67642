// Who may connect to the coordination server, with simulated credentials. interop/services-access has real users.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import { REFUSED_CONNECTIONS_MAX, SocketAdmission } from '../../../../src/coordination/server/socket-admission.js'
import { askServerStatus } from '../../../../src/coordination/server-connection/server-requests.js'
import { unless } from '../../../support/requirements.js'

const USER = { pid: 1, uid: 61_001, gid: 61_002 }
const DENIED = { code: 'CS_ERR_ACCESS' }

function unsupported(): never {
  throw new Error('not supported')
}

async function serve(t: TestContext, kernel: ConstructorParameters<typeof SocketAdmission>[1], mode = 0o600) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-admission-'))
  const path = join(folder, 's')
  const lines: string[] = []
  const log = (line: string): void => void lines.push(line)
  const admission = new SocketAdmission(log, { credentialsOfSocket: () => USER, ...kernel })
  const server = new CoordinationServer({
    path,
    mode,
    admission,
    log,
    replicaOf: unsupported,
    status: async () => ({ services: [] }),
  })
  await server.listen()
  t.after(() => server.close().then(() => rmSync(folder, { recursive: true })))
  const list = (key: string, value = 1): void => admission.update(new Map([[`uidgid.${key}`, { type: 'u8', value }]]))
  return { path, lines, list, mode: () => statSync(path).mode & 0o777 }
}

it('the coordination server admits users by the same uidgid keys as the daemon, even without ACLs', {
  skip: unless('binding'),
}, async t => {
  const { path, list, mode } = await serve(t, { setAccessList: unsupported })
  for (const key of ['uid.61001', 'config.uid.61001', 'gid.61002', 'config.gid.61002']) {
    list(key)
    assert.deepEqual([await askServerStatus(path), mode()], [{ services: [] }, 0o666])
    list(key, 0)
    await assert.rejects(askServerStatus(path), DENIED)
    assert.equal(mode(), 0o600)
  }
  for (const key of ['uid.61002', 'gid.61001', 'uid.061001', 'other.uid.61001']) {
    list(key)
    await assert.rejects(askServerStatus(path), DENIED)
  }
})

it('the coordination server applies the permission bits of its socket to a client as the kernel does', {
  skip: unless('binding'),
}, async t => {
  const member = { peerGroups: () => Uint32Array.of(process.getegid!()) }
  assert.ok(await askServerStatus((await serve(t, member, 0o660)).path))
  assert.ok(await askServerStatus((await serve(t, { peerGroups: () => Uint32Array.of() }, 0o606)).path))
  await assert.rejects(askServerStatus((await serve(t, member, 0o646)).path), DENIED)
})

it("the coordination server refuses unidentified clients, and keeps its socket permissions if it cannot read a client's groups", {
  skip: unless('binding'),
}, async t => {
  const { list, mode, lines } = await serve(t, { peerGroups: unsupported })
  list('uid.61001')
  assert.equal(mode(), 0o600)
  assert.match(lines.join(), /uidgid does not apply/)
  await assert.rejects(askServerStatus((await serve(t, { credentialsOfSocket: unsupported }, 0o666)).path), DENIED)
})

it('the coordination server reads nothing from refused clients, and limits their connections and log lines', {
  skip: unless('binding'),
}, async t => {
  const sockets: Socket[] = []
  const { path, lines } = await serve(t, {
    credentialsOfSocket: socket => {
      sockets.push(socket)
      return USER
    },
  })
  for (let i = 0; i <= REFUSED_CONNECTIONS_MAX; i++)
    await assert.rejects(new CallClient(path).ready, { ...DENIED, message: /uidgid/ })
  assert.ok(sockets[0]!.destroyed && sockets.every(({ bytesRead }) => bytesRead === 0))
  assert.match(lines[0]!, /^Denied connection attempt: user 61001/)
  assert.ok(lines.length < 10)
})
