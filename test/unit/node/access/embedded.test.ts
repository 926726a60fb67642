// The `listen` option of a real embedded node.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { snapshotsFromServer } from '../../../../src/coordination/server/server-backup.js'
import { askServerStatus } from '../../../../src/coordination/server-connection/server-requests.js'
import { forceQuorumOnServer } from '../../../../src/coordination/voters/force-quorum.js'
import { type Cluster, joinCluster, type ListenOptions, startNode } from '../../../../src/index.js'
import { NetworkClient, tokenHandshake } from '../../../support/access/network-client.js'
import { makeSecrets } from '../../../support/access/secrets.js'
import { freePort } from '../../../support/processes/free-port.js'

const folder = mkdtempSync(join(tmpdir(), 'corosync-listen-'))
const secrets = makeSecrets(join(folder, 'secrets'))
const { secretsDir } = secrets.listen
const socket = join(folder, 'socket')
const credentialsFile = join(secretsDir, 'credentials.json')
const [certFile, keyFile] = [join(secretsDir, 'server.crt'), join(secretsDir, 'server.key')]
after(() => rmSync(folder, { recursive: true }))

async function start(listen: ListenOptions): Promise<Cluster> {
  const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: await freePort() }
  const encryption = { keyFile: secrets.ringKeyFile }
  return startNode({ config, encryption, engine: 'dgram', memoryOnly: true, strict: true, listen })
}

describe('an embedded node with the listen option', () => {
  it('serves a private Unix socket and TLS, and lets its clients disconnect before it closes', async t => {
    const node = await start({ ...secrets.listen, certFile, keyFile, socket })
    t.after(() => node.close())
    await node.ready()
    const remote = new NetworkClient(node.listenAddress!, secrets.ca, tokenHandshake(secrets.app.token))
    await remote.call('map.set', { map: 'm', key: 'k', value: '7' })
    assert.equal(await node.map('m').get('k'), 7)

    await assert.rejects(start({ secretsDir, address: node.listenAddress }), /cannot listen at 127.*EADDRINUSE/)
    await assert.rejects(start({ socket }), /cannot listen at .*socket: another server listens there/)

    assert.equal(statSync(socket).mode & 0o777, 0o600)
    const local = new CallClient(socket)
    assert.equal((await local.call<{ credentials: [] }>('credential.list')).credentials.length, 2)
    local.close()
    const status = await askServerStatus(socket, t.signal)
    assert(typeof status === 'object' && status.services.every(({ isReady }) => isReady))
    assert.equal(await forceQuorumOnServer(socket, 'maps'), false)
    let bytes = 0
    const add = async (_: unknown, chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> => {
      for await (const chunk of chunks) bytes += chunk.length
    }
    assert(await snapshotsFromServer(socket, ['maps'], { start: () => {}, add }))
    assert(bytes > 0)

    const notice = remote.next('closing')
    const closing = node.close()
    await notice
    await remote.call('map.delete', { map: 'm', key: 'k' })
    remote.socket.destroy()
    await closing
    assert(!existsSync(socket))
  })

  it('does not start with invalid options or files', async () => {
    const { listen } = secrets
    const cases: readonly [unknown, RegExp][] = [
      ['0.0.0.0:5410', /listen must be an object/],
      [{}, /needs a socket, an address, or both/],
      [{ socket, port: 1 }, /Unknown option 'port' of listen/],
      [{ socket: '' }, /listen.socket must be non-empty text/],
      [{ socket, maxLeaseMs: 999 }, /listen.maxLeaseMs must be .* 1000 to 600000/],
      [{ socket, secretsDir }, /listen.secretsDir needs listen.address/],
      [{ socket: socket + 's'.repeat(100) }, /bytes too long for a socket/],
      [{ address: '5410', secretsDir }, /listen.address must be host:port/],
      [{ address: '127.0.0.1:0' }, /needs credentials/],
      [{ address: '0.0.0.0:0', credentialsFile }, /needs TLS beyond loopback/],
      [{ ...listen, certFile }, /listen.certFile needs listen.keyFile/],
      [{ ...listen, secretsDir: folder }, /cannot use the credentials in .*ENOENT/],
      [{ ...listen, credentialsFile: secrets.app.file }, /a client's credential/],
      [{ ...listen, credentialsFile: keyFile }, /it is not JSON$/],
      [{ ...listen, certFile: keyFile, keyFile }, /no PEM certificate/],
      [{ ...listen, certFile, keyFile: join(secretsDir, '../ca.key') }, /does not belong to the certificate/],
    ]
    for (const [options, message] of cases) await assert.rejects(start(options as ListenOptions), message)
    const joining = { member: '127.0.0.1', port: await freePort(), listen: { ...listen, secretsDir: folder } }
    await assert.rejects(joinCluster(joining), /cannot use the credentials/)
  })
})
