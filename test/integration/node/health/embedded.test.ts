// `cluster.health` of embedded nodes over real sockets on 127.0.0.x, through an application's HTTP server.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { configurationText } from '../../../../src/connection/embedded/node-description.js'
import { type Cluster, type StartOptions, startNode } from '../../../../src/index.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { until, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

async function site(t: TestContext, count: number, engine: 'native' | 'dgram') {
  const stateDir = newStateFolder('corosync-health-')
  const port = await freePort()
  const nodes = Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, address: `127.0.0.${i + 1}` }))
  const open: Cluster[] = []
  t.after(async () => {
    await Promise.all(open.map(cluster => cluster.close()))
    rmSync(stateDir, { recursive: true, force: true })
  })
  const description = (nodeId: number) => ({
    nodeId,
    nodes,
    port,
    clusterName: 'shop',
    ...STEADY_RING,
  })
  const start = async (nodeId: number, options: Partial<StartOptions> = {}) => {
    const cluster = await startNode({ config: description(nodeId), engine, stateDir, handOverMs: 200, ...options })
    open.push(cluster)
    const server = createServer(cluster.health.handler).listen(0, '127.0.0.1')
    t.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    return { cluster, get: getter((server.address() as AddressInfo).port) }
  }
  return { start, stateDir, description }
}

function getter(port: number) {
  return async (path: string, init?: RequestInit) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, init)
    return `${response.status} ${await response.text()}`
  }
}

async function untilMatch(read: () => Promise<string>, pattern: RegExp): Promise<string> {
  let text = ''
  const matches = async () => {
    text = await read()
    return pattern.test(text) ? text : undefined
  }
  return until(`${pattern}`, WAIT_MS, matches, () => text)
}

describe('the health endpoint of an embedded node', { concurrency: true }, () => {
  for (const engine of ['native', 'dgram'] as const) {
    it(`reflects the start and the shutdown of a second node on the ${engine === 'dgram' ? 'portable (node:dgram)' : engine} engine`, async t => {
      const { start } = await site(t, 2, engine)
      const one = await start(1)
      assert.equal(await one.get('/livez'), '200 ok\n')
      await untilMatch(() => one.get('/readyz'), /^503 the ring has no majority without node 2\nall services: /)

      const two = await start(2)
      for (const { get } of [one, two]) await untilMatch(() => get('/readyz'), /^200 ok\n$/)
      const metrics = await untilMatch(() => one.get('/metrics'), /^corosync_replica_durable\{name="maps"\} 1$/m)
      assert.match(metrics, /^corosync_node_member\{cluster_name="shop",node_id="2"\} 1$/m)
      assert.match(await one.get('/explain/why-not-joining'), /^200 Every configured node is a member/)

      const closed = two.cluster.close()
      assert.equal(two.cluster.health.liveness().isOk, true)
      assert.deepEqual(await two.cluster.health.readiness(), { isOk: false, reasons: ['this node is shutting down'] })
      await closed
      for (const path of ['/livez', '/readyz', '/metrics', '/explain']) {
        assert.equal(await two.get(path), '503 the cluster is closed\n', path)
      }

      await untilMatch(() => one.get('/readyz'), /^503 the ring has no majority without node 2\n/)
      assert.equal(await one.get('/livez'), '200 ok\n')
      await untilMatch(
        () => one.get('/metrics'),
        /^corosync_ring_has_majority 0$.*^corosync_node_stops_total\{node_id="2"\} 1$/ms,
      )
      assert.match(await one.get('/explain'), /^200 .*Node 2 left.*need 2 of the 2 voters, and this ring has 1/s)
      assert.match(await one.get('/explain/why-not-joining?nodeId=2'), /^200 Node 2 left cleanly/)
    })
  }

  it('names the cause of a bad request, and serves its explanation as JSON', async t => {
    const { cluster, get } = await (await site(t, 1, 'dgram')).start(1, { memoryOnly: true })
    assert.match(await get('/other'), /^404 Not found. Available paths: \/livez, /)
    assert.match(await get('//'), /^404/)
    assert.equal(await get('/livez', { method: 'POST' }), '405 ')
    assert.equal(await get('/livez?verbose', { method: 'HEAD' }), '200 ')
    assert.match(await get('/explain/membership?count=x'), /^400 count must be/)
    assert.match(await get('/explain/membership?n=1'), /^400 unknown parameter "n"/)
    assert.equal(await get('/explain/quorum?count=1'), "400 count applies only to the topic 'membership'\n")
    assert.equal(await get('/explain/why-not-joining?nodeId=9'), '400 node 9 is not in the node list\n')
    await assert.rejects(cluster.health.explain('weather' as never), /topic must be/)
    await assert.rejects(cluster.health.metrics({ format: 'xml' as never }), /format must be/)
    const results = await Promise.allSettled(Array.from({ length: 9 }, () => cluster.health.explain('timers')))
    assert.deepEqual(
      results.map(({ status }) => status),
      [...Array(8).fill('fulfilled'), 'rejected'],
    )
    let isPassedOn = false
    cluster.health.handler({ url: '/orders' } as never, {} as never, () => (isPassedOn = true))
    assert.ok(isPassedOn)

    const json = JSON.parse((await get('/explain/timers', { headers: { accept: 'application/json' } })).slice(4))
    assert.equal(json.schema, 'corosync-explain/1')
    assert.equal(
      json.timers.values.find(({ name }: { name: string }) => name === 'token').effectiveMs,
      STEADY_RING.token,
    )
  })

  it('is served at status_listen until the node closes, and reports a port that is in use', async t => {
    const { start, stateDir, description } = await site(t, 1, 'native')
    const port = await freePort()
    const config = join(stateDir, 'corosync.conf')
    writeFileSync(config, `${configurationText(description(1))}system {\nstatus_listen: 127.0.0.1:${port}\n}\n`)
    const { cluster } = await start(1, { config, memoryOnly: true })
    const get = getter(port)
    await untilMatch(() => get('/readyz'), /^200/)
    assert.match(await get('/status.json'), /^200 .*"clusterName": "shop"/s)
    assert.match(await get('/'), /^200 <!doctype html>/i)
    await cluster.close()

    const other = createServer().listen(port, '127.0.0.1')
    t.after(() => other.close())
    await once(other, 'listening')
    const lines: string[] = []
    await start(1, { config, engine: 'dgram', memoryOnly: true, log: ({ message }) => lines.push(message) })
    assert.match(lines.join('\n'), /Cannot serve the status page on 127\.0\.0\.1:\d+: .*EADDRINUSE/)
  })
})
