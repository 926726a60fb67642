// The socket of corosync-services with clients of another user, which only root can start, and its TLS port.

import assert from 'node:assert/strict'
import { chmodSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { CallClient } from '../../src/connection/call-protocol/client.js'
import { CLIENT_LEVELS, SERVER_VERSION } from '../../src/coordination/server-connection/server-frames.js'
import { askServer } from '../../src/coordination/server-connection/server-requests.js'
import { connect } from '../../src/index.js'
import { NetworkClient, tokenHandshake } from '../support/access/network-client.js'
import { makeSecrets } from '../support/access/secrets.js'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { Child } from '../support/processes/child.js'
import { until, WAIT_MS } from '../support/processes/eventually.js'
import { interopSkip } from '../support/testbed/testbed.js'

const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const [OUTSIDER, ADMINISTRATOR, SOCKET_GROUP] = [61_001, 61_002, 61_003]

it("corosync-services admits both its socket's group and uidgid users, but only uidgid users may use the availability manager", {
  skip: interopSkip(),
}, async t => {
  const prefix = `corosync-services-access-${process.pid}-`
  const daemon = await SingleDaemon.start(prefix, { more: `uidgid {\nuid: ${ADMINISTRATOR}\n}` })
  await daemon.child.until(READY)
  const cluster = await connect({ prefix })
  const { listen, ca, app } = makeSecrets(join(daemon.folder, 'secrets'))
  const flags = [`--group=${SOCKET_GROUP}`, `--listen=${listen.address}`, `--secrets-dir=${listen.secretsDir}`]
  const server = new Child(process.execPath, [SERVICES, 'serve', ...flags], {
    env: daemon.environment,
  })
  t.after(async () => {
    await cluster.close()
    await server.stop()
    await daemon.end()
  })
  await server.until(/serves programs/)
  const path = daemon.environment.COROSYNC_SERVICES_SOCKET!
  assert.equal(statSync(path).gid, SOCKET_GROUP)
  chmodSync(daemon.folder, 0o711)

  /** The kernel records the ids when `askServer` connects, which it does before it returns. */
  const open = async (service: string, uid: number, gid = SOCKET_GROUP, groups: number[] = []) => {
    process.setgroups!(groups)
    process.setegid!(gid)
    process.seteuid!(uid)
    const asking = askServer(path, { kind: 'open', version: SERVER_VERSION, service: `${service}?${CLIENT_LEVELS[0]}` })
    process.seteuid!(0)
    process.setegid!(0)
    const reply = await asking
    if (reply === undefined) return 'no connection'
    return reply.kind === 'failed' ? reply.error.message : 'admitted'
  }
  assert.equal(await open('locks', OUTSIDER, OUTSIDER), 'no connection')
  assert.equal(await open('locks', OUTSIDER), 'admitted')
  assert.equal(await open('locks', OUTSIDER, OUTSIDER, [1, 2, SOCKET_GROUP]), 'admitted')
  assert.equal(await open('locks', ADMINISTRATOR, OUTSIDER), 'admitted')
  const becomes = (result: string) =>
    until(result, WAIT_MS, async () => (await open('locks', OUTSIDER, OUTSIDER)) === result || undefined)
  await cluster.cmap.set(`uidgid.gid.${OUTSIDER}`, { type: 'u8', value: 1 })
  await becomes('admitted')
  assert.match(await open('locks', OUTSIDER, 1, [OUTSIDER]), /user 61001 with group 1 may not connect; .* uidgid/)
  await cluster.cmap.delete(`uidgid.gid.${OUTSIDER}`)
  await becomes('no connection')

  // The daemon admits group 0, but this server does not.
  const program = `const cluster = await (await import('${new URL('../../src/index.js', import.meta.url)}')).connect()
    process.setgroups([])
    process.setuid(${OUTSIDER})
    await cluster.lock('a').catch(error => console.log(error.code, error.message))
    process.exit()`
  const { stdout } = await daemon.run('--input-type=module', '-e', program)
  assert.match(stdout, /^CS_ERR_ACCESS this user may not use the coordination server .* uidgid/)

  assert.match(await open('amf', OUTSIDER), /denied access to the availability manager: user 61001 with group 61003/)
  assert.equal(await open('amf', 0), 'admitted')
  assert.equal(await open('amf', ADMINISTRATOR), 'admitted')
  process.setegid!(SOCKET_GROUP)
  process.seteuid!(OUTSIDER)
  const outsider = new CallClient(path)
  process.seteuid!(0)
  process.setegid!(0)
  await assert.rejects(outsider.call('credential.list'), /denied access to the credentials/)
  await assert.rejects(outsider.call('session.open', { service: 'maps', leaseMs: 5000 }), {
    code: 'CS_ERR_NOT_SUPPORTED',
  })
  await cluster.cmap.set(`uidgid.gid.${SOCKET_GROUP}`, { type: 'u8', value: 1 })
  assert.equal(await open('amf', OUTSIDER), 'admitted')
  assert.match(server.stderr, /Denied access to the availability manager: user 61001 /)

  const address = await until('the port', WAIT_MS, () => /clients at (\S+)\. tls=on/.exec(server.stderr)?.[1])
  const remote = new NetworkClient(address, ca, tokenHandshake(app.token))
  await remote.call('session.open', { service: 'maps', leaseMs: 5000 })
  await until('its own address', WAIT_MS, () => JSON.stringify(remote.servers)?.includes(address) || undefined)
  server.kill('SIGTERM')
  await remote.next('closing')
})
