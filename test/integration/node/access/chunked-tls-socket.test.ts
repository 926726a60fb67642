import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { Socket } from 'node:net'
import { it } from 'node:test'
import { ChunkedTlsSocket, TLS_CHUNK_BYTES } from '../../../../src/node/access/chunked-tls-socket.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'

it('a TLS server encrypts large replies in chunks, and they arrive intact when mixed with small replies', async t => {
  const site = await ListeningCluster.start(t)
  await site.listen()
  const client = await site.connect(site.secrets.app)
  const values = [5 * TLS_CHUNK_BYTES + 1, 1, TLS_CHUNK_BYTES, ...Array(20).fill(8000)].map(size => randomBytes(size))
  for (const [i, value] of values.entries()) await client.call('map.set', { map: 'm', key: `${i}`, value })
  const { mock } = t.mock.method(Socket.prototype as Required<Socket>, '_writev')
  const replies = await Promise.all(values.map((_, i) => client.call('map.get', { map: 'm', key: `${i}` })))
  assert.ok(replies.every(({ value }, i) => values[i]!.equals(value as Uint8Array)))
  const sizes = mock.calls
    .filter(call => call.this instanceof ChunkedTlsSocket)
    .map(call => call.arguments[0].reduce((sum, { chunk }) => sum + chunk.length, 0))
  assert.equal(Math.max(...sizes), TLS_CHUNK_BYTES)
})
