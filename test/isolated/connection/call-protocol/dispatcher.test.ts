// The call protocol on a real socket, with calls that exist only here.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { describe, it, type TestContext } from 'node:test'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { encodeCallMessage } from '../../../../src/connection/call-protocol/messages.js'
import { type CallTable, SESSION_HANDLES_MAX } from '../../../../src/connection/call-protocol/session.js'
import { NoQuorumError } from '../../../../src/connection/core/errors.js'
import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import { NodeMemory } from '../../../../src/connection/core/node-memory.js'
import { CoordinationServer, type CoordinationServerOptions } from '../../../../src/coordination/server/server.js'
import { fuzzCalls } from '../../../support/calls/fuzz.js'
import { peerCredentials } from '../../../support/coordination/peer-credentials.js'
import { eventually } from '../../../support/processes/eventually.js'

const MIB = 1 << 20

async function serve(t: TestContext, options: Partial<CoordinationServerOptions> = {}, hasCalls = true) {
  const folder = mkdtempSync(`${tmpdir()}/calls-`)
  const path = `${folder}/socket`
  const seen = { open: 0, waiting: 0, log: [] as string[] }
  const table: CallTable = {
    echo: args => args,
    peer: (_, { session }) => session.peer,
    large: () => ({ value: new Uint8Array(MIB) }),
    fail: () => Promise.reject(new NoQuorumError(0, 0, 'node 2 is missing')),
    open: ({ count = 1 }, { session }) =>
      Array.from({ length: count as number }, () => {
        seen.open++
        return { handle: session.add({ close: () => seen.open-- }) }
      })[0],
    wait: async (_, { signal }) => {
      seen.waiting++
      await once(signal, 'abort')
      seen.waiting--
      throw signal.reason
    },
  }
  const server = new CoordinationServer({
    path,
    mode: 0o600,
    replicaOf: async () => undefined,
    ...(hasCalls && { calls: { cluster: { nodeId: 3 } as ClusterHandle, table } }),
    log: line => seen.log.push(line),
    ...peerCredentials(),
    ...options,
  })
  await server.listen()
  t.after(() => server.close().then(() => rmSync(folder, { recursive: true })))
  const connect = async () => {
    const client = new CallClient(path)
    t.after(() => client.close())
    await client.ready
    return client
  }
  return { seen, connect }
}

describe('the server of the client call protocol', { timeout: 120_000 }, () => {
  it('carries bytes, 64-bit integers, errors and the credentials of the client', async t => {
    const client = await (await serve(t)).connect()
    const args = { a: [new Uint8Array([1, 2]), { b: new Uint8Array([3]) }], min: -(2n ** 63n), text: 'é\udc80' }
    assert.deepEqual(await client.call('echo', args), args)
    assert.equal((await client.call('peer')).pid, process.pid)
    await assert.rejects(client.call('fail'), error => error instanceof NoQuorumError && /node 2/.test(error.message))
    await assert.rejects(client.call('ecoh'), { code: 'CS_ERR_NOT_SUPPORTED', message: /did you mean 'echo'/ })
    await assert.rejects(client.call('close', { handel: 1 }), { code: 'CS_ERR_INVALID_PARAM', message: /'handle'/ })
  })

  it('scopes handles to their connection, and releases its handles and pending calls when it closes', async t => {
    const { seen, connect } = await serve(t)
    const [owner, other] = [await connect(), await connect()]
    const opened = await owner.call('open', { count: SESSION_HANDLES_MAX })
    await assert.rejects(owner.call('open'), { code: 'CS_ERR_NO_RESOURCES' })
    await assert.rejects(other.call('close', opened), { code: 'CS_ERR_BAD_HANDLE' })
    const stop = new AbortController()
    const [cancelled, waiting] = [owner.call('wait', {}, stop.signal), owner.call('wait')]
    stop.abort()
    await assert.rejects(cancelled, { code: 'CS_ERR_INTERRUPT' })
    assert.deepEqual([seen.open, seen.waiting], [SESSION_HANDLES_MAX, 1])
    owner.close()
    await assert.rejects(waiting, { name: 'ClosedError' })
    await eventually('the release', () => seen.open + seen.waiting === 0)
  })

  it('replies to a long pipeline of calls, even if the replies exceed the socket buffer', async t => {
    const client = await (await serve(t)).connect()
    const sent = Array.from({ length: 2000 }, (_, number) => ({ number }))
    const large = Array.from({ length: 20 }, () => client.call<{ value: Uint8Array }>('large'))
    assert.deepEqual(await Promise.all(sent.map(args => client.call('echo', args))), sent)
    for (const { value } of await Promise.all(large)) assert.equal(value.length, MIB)
  })

  it('keeps reading from a client whose large calls are waiting, and notices its exit', async t => {
    const { seen, connect } = await serve(t)
    const client = await connect()
    for (const size of [16 * MIB, 16 * MIB]) {
      client.call('wait', { value: new Uint8Array(size) }).catch(() => {})
    }
    await eventually('both calls', () => seen.waiting === 2)
    client.close()
    await eventually('its cancellation', () => seen.waiting === 0)
  })

  it('disconnects only the client that exceeds a limit', async t => {
    const { seen, connect } = await serve(t, { heldBytesMax: 4 * MIB, processConnectionsMax: 3 })
    const [modest, slow, unfinished] = [await connect(), await connect(), await connect()]
    await assert.rejects(connect(), { name: 'ConnectionLostError' })
    assert.match(seen.log.join(), /already has 3 connections/)
    await Promise.all([modest, slow].map(client => client.call('open')))
    slow.socket.pause()
    for (let count = 0; count < 8; count++) slow.call('large').catch(() => {})
    await eventually('the release', () => seen.open === 1)
    unfinished.socket.write(encodeCallMessage({ value: new Uint8Array(8 * MIB) }).subarray(0, -1))
    await unfinished.closed
    assert.deepEqual(await modest.call('ping'), {})
  })

  it('serves large requests in turn, even if one sender has stalled halfway', async t => {
    const { seen, connect } = await serve(t, { heldBytesMax: 8 * MIB })
    const [frozen, ...clients] = await Promise.all(Array.from({ length: 9 }, connect))
    const value = new Uint8Array(2 * MIB)
    frozen!.socket.write(encodeCallMessage({ value }).subarray(0, 100))
    const replies = await Promise.allSettled(clients.map(client => client.call('peer', { value })))
    assert.ok(replies.every(({ status }) => status === 'fulfilled'))
    assert.match(seen.log.join(), /overloaded/)
  })

  it('sends a single reply even if it exceeds the memory budget for all clients', async t => {
    const memory = new NodeMemory()
    memory.own = { ...memory.own, heldBytes: MIB / 2 }
    const client = await (await serve(t, { memory })).connect()
    assert.equal((await client.call<{ value: Uint8Array }>('large')).value.length, MIB)
  })

  it('names the cause when it closes a connection for a malformed request', async t => {
    const { connect } = await serve(t)
    const cases: [object, RegExp][] = [
      [{ call: 'ping' }, /needs an integer as its id/],
      [{ id: 1, args: [new Uint8Array(4), { $bytes: [0, 4] }] }, /\$bytes must be/],
      [{ id: 1, args: 2n ** 64n }, /\$int must be/],
      [{ id: 1, args: JSON.parse(`${'['.repeat(32)}${']'.repeat(32)}`) }, /more than 32 levels/],
      [{ id: 1, args: 'x'.repeat(MIB) }, /more than 1048576 bytes/],
    ]
    for (const [request, reason] of cases) {
      const client = await connect()
      client.socket.write(encodeCallMessage(request))
      assert.match((await client.closed).message, reason)
    }
  })

  it('makes a client fail with NOT_SUPPORTED if calls are not enabled', async t => {
    await assert.rejects((await serve(t, {}, false)).connect(), { code: 'CS_ERR_NOT_SUPPORTED' })
  })

  it('survives fuzzed frames', async () => {
    const { results, errors, disconnects } = await fuzzCalls(2000, 1)
    assert.ok(Math.min(results, errors, disconnects) > 100)
  })
})
