// A node without encryption stays on loopback, unless its program accepts clear text.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { clearTextWarning } from '../../../../src/connection/embedded/encryption.js'
import { joinCluster, startNode } from '../../../../src/index.js'
import { startConfiguration } from '../../../../src/node/startup/start.js'
import { freePort } from '../../../support/processes/free-port.js'

const key = randomBytes(32).toString('hex')

describe('the encryption option', () => {
  const NEEDS_KEY = { name: 'ConfigurationError', message: /add encryption: \{ key: .* add encryption: false/ }

  it('is required by a description with any address beyond loopback', async () => {
    const start = (addresses: string[], options = {}, totem = {}) => {
      const nodes = addresses.map((address, i) => ({ nodeId: i + 1, address }))
      return startNode({ config: { nodeId: 1, nodes, totem }, log() {}, ...options })
    }
    await assert.rejects(start(['192.0.2.1']), NEEDS_KEY)
    await assert.rejects(start(['2001:db8::1']), NEEDS_KEY)
    const mixed = ['127.0.0.1', '192.0.2.2']
    await assert.rejects(start(mixed), { message: /^192\.0\.2\.2 is not a loopback address/ })
    // An empty or missing variable is no choice.
    for (const encryption of [undefined, null, '']) await assert.rejects(start(mixed, { encryption }), NEEDS_KEY)
    await assert.rejects(start(mixed, {}, { secauth: 'off' }), NEEDS_KEY)
    await assert.rejects(
      start(mixed, {}, { transport: 'knet', crypto_cipher: 'none', crypto_hash: 'sha256', key: key.repeat(2) }),
      NEEDS_KEY,
    )
  })

  it('is only suggested for a corosync.conf, and not on loopback', async () => {
    const warning = async (address: string) => {
      const config = { nodeId: 1, nodes: [{ nodeId: 1, address }] }
      return clearTextWarning(await startConfiguration({ config }, () => {}), 'corosync.conf')
    }
    assert.match((await warning('192.0.2.1'))!, /on 192\.0\.2\.1 without encryption.*secauth: on in corosync\.conf/)
    assert.match((await warning('2001:db8::1'))!, /without encryption/)
    for (const address of ['127.0.0.9', '::1']) assert.equal(await warning(address), undefined)
  })

  it('is required before joinCluster sends anything beyond loopback', async () => {
    await assert.rejects(joinCluster({ member: '192.0.2.1' }), NEEDS_KEY)
  })

  it('is required to add or move a node beyond loopback, but not for a name of loopback', async t => {
    const nodes = [{ nodeId: 1, address: 'localhost' }]
    const config = { nodeId: 1, nodes, port: await freePort(), totem: { ip_version: 'ipv4' } }
    const cluster = await startNode({ config, memoryOnly: true, engine: 'dgram', handOverMs: 0 })
    t.after(() => cluster.close())
    await assert.rejects(cluster.addNode({ nodeId: 2, address: '192.0.2.2' }), NEEDS_KEY)
    await assert.rejects(cluster.setNodeAddress(1, '192.0.2.1'), NEEDS_KEY)
    assert.equal(cluster.nodeList().length, 1)
  })
})
