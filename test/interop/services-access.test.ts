// The socket of corosync-services with clients of another user, which only root can start.

import assert from 'node:assert/strict'
import { chmodSync, statSync } from 'node:fs'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { connect } from '../../src/index.js'
import { askServer } from '../../src/library/coordination/client/server-requests.js'
import { SERVER_VERSION } from '../../src/library/coordination/common/server-frames.js'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { Child } from '../support/processes/child.js'
import { interopSkip } from '../support/testbed/testbed.js'

const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const [OUTSIDER, ADMINISTRATOR, SOCKET_GROUP] = [61_001, 61_002, 61_003]

it('admits the group of the socket, and only uidgid to the manager', { skip: interopSkip() }, async t => {
  const prefix = `corosync-services-access-${process.pid}-`
  const daemon = await SingleDaemon.start(prefix, { more: `uidgid {\nuid: ${ADMINISTRATOR}\n}` })
  await daemon.child.until(READY)
  const cluster = await connect({ prefix })
  const server = new Child(process.execPath, [SERVICES, 'serve', `--group=${SOCKET_GROUP}`], {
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
  const open = async (service: string, uid: number, gid = SOCKET_GROUP) => {
    process.setegid!(gid)
    process.seteuid!(uid)
    const asking = askServer(path, { kind: 'open', version: SERVER_VERSION, service })
    process.seteuid!(0)
    process.setegid!(0)
    const reply = await asking
    if (reply === undefined) return 'no connection'
    return reply.kind === 'failed' ? reply.error.message : 'admitted'
  }
  assert.equal(await open('locks', OUTSIDER, OUTSIDER), 'no connection')
  assert.equal(await open('locks', OUTSIDER), 'admitted')
  assert.match(await open('amf', OUTSIDER), /denied access to the availability manager: user 61001 with group 61003/)
  assert.equal(await open('amf', 0), 'admitted')
  assert.equal(await open('amf', ADMINISTRATOR), 'admitted')
  await cluster.cmap.set(`uidgid.gid.${SOCKET_GROUP}`, { type: 'u8', value: 1 })
  assert.equal(await open('amf', OUTSIDER), 'admitted')
  assert.match(server.stderr, /Denied access to the availability manager: user 61001 /)
})
