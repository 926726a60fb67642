// Who may use the availability manager through the coordination server. The credentials are made up, so that the tests
// need no privileges; test/interop/services-access.test.ts has real ones.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import {
  AdministratorCheck,
  type AdministratorCheckOptions,
} from '../../../../src/coordination/server/server-access.js'
import { snapshotsFromServer } from '../../../../src/coordination/server/server-backup.js'
import { SERVER_VERSION } from '../../../../src/coordination/server-connection/server-frames.js'
import { askServer } from '../../../../src/coordination/server-connection/server-requests.js'
import { forceQuorumOnServer } from '../../../../src/coordination/voters/force-quorum.js'
import { serviceReplica } from '../../../../src/node/operations/services.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'

const OUTSIDER = { pid: 1, uid: 3_000_000_001, gid: 3_000_000_002 }
const DENIED = { code: 'CS_ERR_ACCESS', message: /manager: user 3000000001 with group 3000000002 is not root.* uidgid/ }

/** A server whose services all fail with "reached NAME". */
async function guardedServer(t: TestContext, options: Partial<AdministratorCheckOptions> = {}) {
  const { shared, run } = await CoordinationServers.start(t)
  const path = shared.pathOf(4)
  const keys = new Map<string, { type: 'u8'; value: number }>()
  const lines: string[] = []
  const log = (line: string) => lines.push(line)
  const cmap = { get: async (key: string) => keys.get(key) }
  const access = new AdministratorCheck({ cmap, log, credentialsOf: () => OUTSIDER, ...options })
  const server = new CoordinationServer({
    path,
    mode: 0o600,
    authorize: (socket, service) => access.authorize(socket, service),
    replicaOf: service => Promise.reject(new Error(`reached ${service}`)),
    log,
  })
  await server.listen()
  t.after(() => server.close())
  const open = async (service: string) => {
    const reply = await askServer(path, { kind: 'open', version: SERVER_VERSION, service })
    if (reply?.kind === 'failed') throw reply.error
  }
  return { shared, run, path, keys, lines, open }
}

describe('access to the availability manager (AMF) through the coordination server', { timeout: 60_000 }, () => {
  it('is denied for every kind of request from a user who is not listed in uidgid', async t => {
    const { shared, run, path, open } = await guardedServer(t)
    await assert.rejects(open('amf'), DENIED)
    await assert.rejects(forceQuorumOnServer(path, 'amf'), DENIED)
    await assert.rejects(snapshotsFromServer(path, ['amf'], { start: () => {}, add: () => assert.fail() }), DENIED)
    const client = shared.program(1)
    client.context.serverSocket = path
    await assert.rejects(run((await serviceReplica(client, 'amf'))!.sync()), DENIED)
    await run(client.close())
    await assert.rejects(open('locks'), /reached locks/)
  })

  it('follows the uidgid entries of the configuration file and of the running cmap', async t => {
    const { keys, open } = await guardedServer(t)
    const { uid, gid } = OUTSIDER
    for (const name of [`uid.${uid}`, `gid.${gid}`, `config.uid.${uid}`, `config.gid.${gid}`]) {
      keys.set(`uidgid.${name}`, { type: 'u8', value: 1 })
      await assert.rejects(open('amf'), /reached amf/)
      keys.set(`uidgid.${name}`, { type: 'u8', value: 0 })
      await assert.rejects(open('amf'), DENIED)
    }
  })

  it("is granted to uid 0, gid 0 and the server's own user", async t => {
    for (const ids of [{ uid: 0 }, { gid: 0 }, { uid: process.geteuid!() }]) {
      const { open } = await guardedServer(t, { credentialsOf: () => ({ ...OUTSIDER, ...ids }) })
      await assert.rejects(open('amf'), /reached amf/)
    }
  })

  it('is denied while the uidgid entries cannot be read', async t => {
    const { open } = await guardedServer(t, { cmap: { get: () => Promise.reject(new Error('no daemon')) } })
    await assert.rejects(open('amf'), { code: 'CS_ERR_ACCESS', message: /cannot be checked: no daemon/ })
  })

  it('is logged only once when it is denied repeatedly', async t => {
    const { lines, open } = await guardedServer(t)
    t.mock.method(performance, 'now', () => 0)
    for (let i = 0; i < 3; i++) await assert.rejects(open('amf'), DENIED)
    assert.equal(lines.length, 1)
    assert.match(lines[0]!, /^Denied access to the availability manager: user 3000000001 /)
  })
})
