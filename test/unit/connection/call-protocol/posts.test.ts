// Posts outlive their connection (spec: sa-calls 9). test/interop/c-libraries.test.ts sends them from C.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { describe, it } from 'node:test'
import { salvageInput } from '../../../../src/connection/call-protocol/posts.js'
import { unless } from '../../../support/requirements.js'

describe('requests that the server has not yet read from a socket', { skip: unless('linux') }, () => {
  for (const cause of ['a write to a client that has exited', 'a stop of the server']) {
    it(`are still received after ${cause}`, async t => {
      const path = `\0corosync-posts-${process.pid}-${cause.length}`
      const server = createServer().listen(path)
      const client = connect(path).on('error', () => {})
      t.after(() => server.close())
      const [socket] = (await once(server, 'connection')) as [Socket]
      socket.on('error', () => {})
      const salvaged = new Promise<readonly Uint8Array[]>(resolve => assert.ok(salvageInput(socket, resolve)))
      client.write('in the stream, ')
      await once(socket, 'readable')
      client.write('in the kernel')
      if (cause.includes('stop')) socket.destroy()
      client.destroy()
      socket.write('reply')
      assert.equal(Buffer.concat(await salvaged).toString(), 'in the stream, in the kernel')
    })
  }
})
