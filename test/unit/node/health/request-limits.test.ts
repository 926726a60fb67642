// Clients that pipeline, hang up or never read, against the status server and against the handler in another server.

import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { daemonHealth } from '../../../../src/daemon/status.js'
import {
  PIPELINED_MAX,
  PIPELINED_TOTAL_MAX,
  singleFlight,
  WAITING_REQUESTS_MAX,
} from '../../../../src/node/health/request-limits.js'
import { NodeMonitor } from '../../../../src/runtime/observe/node-monitor.js'
import { eventually } from '../../../support/processes/eventually.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'
import { serveStatus } from '../../../support/tools/status-server.js'

const get = (path: string, headers = '') => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`
const closed = (socket: Socket) => socket.closed || new Promise(resolve => socket.once('close', resolve))

async function serve(t: TestContext, kind: string) {
  const daemon = { snapshot: async () => SNAPSHOT, stalls: () => undefined, isLeaving: () => false }
  const monitor = new NodeMonitor(daemon)
  const { handler } = daemonHealth(daemon, monitor, `limits-${process.pid}`)
  // Like the status server, the application never finishes its reply to /events.
  const own = createServer((request, response) => request.url === '/events' || handler(request, response))
  await once(own.listen(0, '127.0.0.1'), 'listening')
  const { port } = own.address() as AddressInfo
  if (kind === 'status server') await once(own.close(), 'close')
  const server = own.listening ? own : await serveStatus({ port, snapshot: daemon.snapshot })
  /** The server's socket of each request that was parsed. */
  const parsed: Socket[] = []
  const count = (message: unknown) => parsed.push((message as { socket: Socket }).socket)
  subscribe('http.server.request.start', count)
  const hangUp = () =>
    Promise.all([...new Set(parsed)].map(socket => socket.destroyed || once(socket.destroy(), 'close')))
  t.after(async () => {
    unsubscribe('http.server.request.start', count)
    await hangUp()
    server.close()
    monitor.close()
  })
  const send = (requests: string) => {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    socket.write(requests)
    t.after(() => socket.destroy())
    return socket
  }
  const hasParsed = async (requests: number) => {
    await eventually(() => parsed.length >= requests)
  }
  return { send, parsed, hasParsed, hangUp }
}

for (const kind of ['status server', 'health handler']) {
  describe(`pipelined HTTP requests to the ${kind}`, { timeout: 120_000 }, () => {
    const last = get('/livez', 'Connection: close\r\n')

    it('are all answered up to the limit, batch after batch', async t => {
      const { send } = await serve(t, kind)
      for (let sent = 0; sent <= PIPELINED_TOTAL_MAX; sent += PIPELINED_MAX) {
        const replies = await text(send(get('/metrics').repeat(PIPELINED_MAX) + last))
        assert.equal(replies.match(/^HTTP\/1.1 200/gm)?.length, PIPELINED_MAX + 1)
      }
    })

    it('close the connection if they exceed the limit, on every route, and the rest is not parsed', async t => {
      const { send, parsed } = await serve(t, kind)
      const requests = ['/livez', '/readyz', '/metrics', '/explain', '/status.json', '/', '/none'].map(path =>
        get(path),
      )
      if (kind === 'status server') requests.push(get('/events'), get('/', 'Expect: x\r\n'), 'GET / HTTP/1.1\r\n\r\n')
      for (const request of requests) {
        parsed.length = 0
        await closed(send(get('/events') + request.repeat(500)).resume())
        assert.equal(parsed.length, PIPELINED_MAX + 2, request)
      }
    })

    it('are limited across all connections, without blocking other clients', async t => {
      const { send, hasParsed, hangUp } = await serve(t, kind)
      const connections = PIPELINED_TOTAL_MAX / PIPELINED_MAX
      for (let i = 0; i < connections; i++) send(get('/events') + get('/readyz').repeat(PIPELINED_MAX))
      await hasParsed(PIPELINED_TOTAL_MAX + connections)
      await closed(send(get('/events') + last).resume())
      assert.match(await text(send(last)), /^HTTP\/1.1 200/)
      await hangUp()
      assert.equal((await text(send(get('/livez') + last))).match(/^ok/gm)?.length, 2)
    })
  })
}

it('event stream requests that were queued on a closed HTTP connection do not use up the subscriber limit', async t => {
  const { send, hasParsed, hangUp } = await serve(t, 'status server')
  for (const round of [1, 2]) {
    send(get('/readyz') + get('/events').repeat(PIPELINED_MAX))
    await hasParsed(round * (PIPELINED_MAX + 1))
    await hangUp()
  }
  for (let i = 0; i < 3; i++) assert.match(String(await once(send(get('/events')), 'data')), /^HTTP\/1.1 200/)
})

it('a limited number of concurrent status requests share one query of the node, and a later request starts a new query', async () => {
  let readings = 0
  const read = singleFlight(async () => ++readings)
  const waiting = Array.from({ length: WAITING_REQUESTS_MAX }, read)
  await assert.rejects(read(), /requests are waiting for the node/)
  assert.deepEqual(new Set(await Promise.all(waiting)), new Set([1]))
  assert.equal(await read(), 2)
})
