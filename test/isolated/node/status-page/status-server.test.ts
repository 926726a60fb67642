// The status over HTTP, from a node that is made up.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { connect, type Socket } from 'node:net'
import { after, before, describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { hasNativeBinding } from '../../../../src/base/sys/native.js'
import { connectionBound } from '../../../../src/base/sys/unix-socket.js'
import { STATUS_CONNECTIONS_MAX } from '../../../../src/node/status-page/status-server.js'
import { FRESH_MS } from '../../../../src/runtime/observe/fresh.js'
import type { NodeSnapshot } from '../../../../src/runtime/observe/snapshot.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { RECORD, SNAPSHOT } from '../../../support/tools/snapshot.js'
import { serveStatus } from '../../../support/tools/status-server.js'

function serve(
  port: number,
  snapshot = () => SNAPSHOT,
  lines: string[] = [],
  availability?: () => Promise<object>,
): ReturnType<typeof serveStatus> {
  return serveStatus({ port, snapshot: async () => snapshot(), lines, availability })
}

/** Reads until the peer closes the connection. */
async function textOf(socket: Socket): Promise<string> {
  const parts: Buffer[] = []
  for await (const part of socket) parts.push(part)
  return Buffer.concat(parts).toString()
}

describe('the status server', () => {
  let server: Awaited<ReturnType<typeof serve>>
  let base = ''
  let asked = 0
  before(async () => {
    const port = await freePort()
    base = `http://127.0.0.1:${port}`
    server = await serve(port, () => {
      asked++
      return SNAPSHOT
    })
    server.monitor.membershipChanged(RECORD)
  })
  after(() => server.close())

  it('serves metrics in the OpenMetrics format on request', async () => {
    const answer = await fetch(`${base}/metrics`, { headers: { accept: 'application/openmetrics-text, text/plain' } })
    const text = await answer.text()
    assert.match(answer.headers.get('content-type') ?? '', /^application\/openmetrics-text/)
    assert.match(text, /\n# EOF\n$/)
    for (const line of [
      'corosync_ring_members 2',
      'corosync_link_up{node_id="3",link="1"} 0',
      'corosync_token_interval_seconds_bucket{le="+Inf"} 16',
      'corosync_membership_changes_total{reason="ended"} 1',
      'corosync_executive_stalls_total 3',
      'corosync_fast_path_on 1',
      'corosync_fast_path_loans_total 31',
      'corosync_fast_path_acknowledged_sends_total 30',
      'corosync_fast_path_rounds_total 12',
      'corosync_fast_path_direct_messages_total 29',
      'corosync_fast_path_timeouts_total 1',
      'corosync_executive_delay_seconds_bucket{le="0.001"} 9',
      'ha_cluster_corosync_quorum_votes{type="quorum"} 2',
    ]) {
      assert.ok(text.split('\n').includes(line), line)
    }
    // Every sample belongs to a family that is declared, once.
    const families = [...text.matchAll(/^# TYPE (\S+)/gm)].map(match => match[1]!)
    assert.equal(new Set(families).size, families.length)
    for (const line of text.split('\n').filter(line => line !== '' && !line.startsWith('#'))) {
      const name = /^[a-z_]+/.exec(line)![0]
      assert.ok(
        families.some(family => name === family || name.replace(/_(total|bucket|sum|count)$/, '') === family),
        line,
      )
    }
  })

  it('adjusts the reported start time after a clock correction, and keeps it constant otherwise', async t => {
    const startTime = async () => {
      const text = await (await fetch(`${base}/metrics`)).text()
      return Number(/^corosync_start_time_seconds (\S+)$/m.exec(text)?.[1])
    }
    const first = await startTime()
    await turn()
    assert.equal(await startTime(), first)
    const { now } = Date
    const hours = 5 * 3600
    t.mock.method(Date, 'now', () => now() + hours * 1000)
    const corrected = await startTime()
    assert.ok(Math.abs(corrected - first - hours) < 1, `${corrected - first} s`)
    assert.equal(await startTime(), corrected)
  })

  it('serves metrics in the Prometheus text format by default', async () => {
    const answer = await fetch(`${base}/metrics`)
    const text = await answer.text()
    assert.match(answer.headers.get('content-type') ?? '', /^text\/plain; version=0\.0\.4/)
    assert.match(text, /^# TYPE corosync_executive_stalls_total counter\ncorosync_executive_stalls_total 3$/m)
    assert.doesNotMatch(text, /# EOF/)
  })

  it('reports how long a ring has been forming, and omits vote metrics without a quorum provider', async () => {
    const quorum = { hasProvider: false, quorate: true, expected: 0, highestExpected: 0, total: 0, needed: 0 }
    const forming = { members: [1, 2], lastingMs: 12_400, state: 'recovery', attempts: 2, grounds: [] } as const
    const port = await freePort()
    const other = await serve(port, () => ({ ...SNAPSHOT, synchronised: false, forming, quorum }))
    const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
    other.close()
    assert.match(text, /^corosync_ring_synchronised 0$/m)
    assert.match(text, /^corosync_ring_forming_seconds 12\.4$/m)
    assert.match(text, /^corosync_quorate 1$/m)
    assert.doesNotMatch(text, /_votes/)
  })

  it('serves an applications page only if the node manages applications', async () => {
    assert.equal((await fetch(`${base}/availability`)).status, 404)
    const port = await freePort()
    let isRunning = false
    const availability = async () => {
      if (!isRunning) throw new Error('the agent does not run')
      return { name: 'shop' }
    }
    const other = await serve(port, () => SNAPSHOT, [], availability)
    const text = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text()
    try {
      assert.equal(JSON.parse(await text('/status.json')).availability, true)
      assert.match(await text('/availability'), /<title>corosync: applications/)
      assert.equal(JSON.parse(await text('/availability.json')).problem, 'the agent does not run')
      isRunning = true
      let report = JSON.parse(await text('/availability.json'))
      while (report.name === undefined) report = JSON.parse(await text('/availability.json'))
      assert.equal(report.schema, 'corosync-availability/1')
      assert.match(await text('/x'), /^Not found\. Available pages: \/, \/availability, /)
    } finally {
      other.close()
    }
  })

  it('responds to a HEAD request for the event stream', async () => {
    const answer = await fetch(`${base}/events`, { method: 'HEAD', signal: AbortSignal.timeout(WAIT_MS) })
    assert.equal(answer.headers.get('content-type'), 'text/event-stream')
    assert.equal(await answer.text(), '')
  })

  it('queries the ring once for many concurrent requests', async () => {
    asked = 0
    const began = performance.now()
    await Promise.all(Array.from({ length: 20 }, () => fetch(`${base}/status.json`).then(answer => answer.json())))
    assert.ok(asked <= 1 + (performance.now() - began) / FRESH_MS, `${asked} times`)
  })

  it('notifies subscribed browser pages of a status change, with an explanation', async () => {
    const stop = new AbortController()
    const answer = await fetch(`${base}/events`, { signal: stop.signal })
    const { value } = await answer.body!.getReader().read()
    stop.abort()
    const status = JSON.parse(new TextDecoder().decode(value).replace(/^data: /, ''))
    assert.match(status.changes[0].summary, /^node 3 stopped without leaving the ring/)
  })

  it('responds with 503 and the reason if the status is unavailable', async () => {
    const port = await freePort()
    const failing = await serve(port, () => {
      throw new Error('the ring thread has exited')
    })
    for (const path of ['/metrics', '/status.json']) {
      const answer = await fetch(`http://127.0.0.1:${port}${path}`)
      assert.deepEqual([answer.status, await answer.text()], [503, 'the ring thread has exited\n'])
    }
    failing.close()
  })

  it('serves the status page, and rejects unknown paths and methods', async () => {
    assert.match(await (await fetch(base)).text(), /^<!doctype html>/)
    assert.equal((await fetch(`${base}/nothing`)).status, 404)
    assert.equal((await fetch(base, { method: 'POST' })).status, 405)
  })
})

describe('the Host header check of the status server', () => {
  let server: Awaited<ReturnType<typeof serve>>
  let port = 0
  before(async () => {
    port = await freePort()
    server = await serve(port)
  })
  after(() => server.close())

  const ask = async (host: string) => {
    const [answer] = await once(get({ port, host: '127.0.0.1', path: '/status.json', headers: { host } }), 'response')
    answer.resume()
    return answer.statusCode
  }

  it('accepts IP addresses and localhost on any port, so that tunnels work', async () => {
    for (const host of ['127.0.0.1', '127.0.0.1:9644', 'localhost', 'LocalHost:8080', '[::1]', '[::1]:9644']) {
      assert.equal(await ask(host), 200, host)
    }
  })

  it('refuses unknown host names, to prevent DNS rebinding', async () => {
    for (const host of ['evil.example', 'evil.example:9644', 'localhost.evil.example', '127.0.0.1.evil.example']) {
      assert.equal(await ask(host), 403, host)
    }
  })

  it('accepts old clients that send no Host header', async () => {
    const socket = connect(port, '127.0.0.1').end('GET /status.json HTTP/1.0\r\n\r\n')
    assert.match(await textOf(socket), /^HTTP\/1\.1 200 /)
  })
})

describe('idle connections to the status page', { timeout: 60_000 }, () => {
  it('are limited in number, and time out to make room for others', async t => {
    // Without the binding, the server assumes the limit of open files that macOS has.
    const limit = hasNativeBinding() ? STATUS_CONNECTIONS_MAX : connectionBound(STATUS_CONNECTIONS_MAX, 256)
    const port = await freePort()
    const lines: string[] = []
    const server = await serve(port, undefined, lines)
    const sockets: Socket[] = []
    t.after(() => {
      for (const socket of sockets) socket.destroy()
      server.close()
    })
    const open = async () => {
      const socket = connect(port, '127.0.0.1')
      socket.on('error', () => {})
      sockets.push(socket)
      await once(socket, 'connect')
      return socket
    }
    for (let i = 0; i < limit; i++) await open()
    for (let i = 0; i < 3; i++) await once((await open()).resume(), 'close')
    assert.ok(sockets.slice(0, limit).every(socket => !socket.closed))
    assert.deepEqual(lines.slice(1), [`The status page refuses connections: it has reached its limit of ${limit}`])
    await Promise.all(sockets.slice(0, limit).map(socket => once(socket.resume(), 'close')))
    assert.equal((await fetch(`http://127.0.0.1:${port}/metrics`)).status, 200)
  })
})

describe('a subscriber to the status event stream that stops reading', { timeout: 60_000 }, () => {
  // Larger than the kernel's buffer for a connection.
  const large: NodeSnapshot = { ...SNAPSHOT, clusterName: 'x'.repeat(16 << 20) }

  const follow = async (t: TestContext) => {
    const port = await freePort()
    const node = { snapshot: large }
    const server = await serve(port, () => node.snapshot)
    const socket = connect(port, '127.0.0.1')
    t.after(() => {
      socket.destroy()
      server.close()
    })
    socket.write('GET /events HTTP/1.1\r\nhost: localhost\r\n\r\n')
    await once(socket, 'readable')
    return { node, server, socket }
  }
  const change = async (server: Awaited<ReturnType<typeof serve>>) => {
    server.monitor.membershipChanged(RECORD)
    await turn()
  }

  it('gets no updates until it reads again, and then gets the current state', async t => {
    const { node, server, socket } = await follow(t)
    const changes = 5
    for (let i = 0; i < changes; i++) await change(server)
    node.snapshot = { ...SNAPSHOT, clusterName: 'the last' }
    let events = 0
    for await (const part of socket) {
      events += part.toString().split('data: ').length - 1
      if (part.includes('the last')) break
    }
    assert.ok(events < changes, `${events} events`)
  })

  it('is disconnected after ten seconds', async t => {
    const { server, socket } = await follow(t)
    const now = performance.now()
    t.mock.method(performance, 'now', () => now + 11_000)
    await change(server)
    assert.ok((await textOf(socket)).length < large.clusterName.length)
  })
})
