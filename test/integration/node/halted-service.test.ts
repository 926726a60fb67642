// Clients of a node whose maps have halted. Their calls have no timeout, so each result comes from the halt.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from '../../../src/client.js'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { type Cluster, startNode } from '../../../src/index.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { alterDelivery, changeValue } from '../../support/replication/altered-delivery.js'
import { unless } from '../../support/requirements.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const CAUSE = /committed history differs/
const run = promisify(execFile)

async function siteOf(t: TestContext) {
  const folder = newStateFolder('corosync-halt-')
  const port = await freePort()
  const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  const running: Cluster[] = []
  const clients: { close(): unknown }[] = []
  t.after(async () => {
    await Promise.all(clients.map(client => client.close()))
    await Promise.all(running.map(node => node.close()))
    rmSync(folder, { recursive: true })
  })
  const socketOf = (nodeId: number) => join(folder, `${nodeId}.sock`)
  async function start(nodeId: number): Promise<Cluster> {
    const config = { nodeId, nodes, port, token: 10_000 }
    const listen = { socket: socketOf(nodeId) }
    const node = await startNode({ config, listen, memoryOnly: true, engine: 'dgram', handOverMs: 0, log: () => {} })
    running.push(node)
    return node
  }
  const [one, , odd] = await Promise.all([start(1), start(2), start(3)])
  await Promise.all(running.map(node => node.ready()))
  async function halt(): Promise<void> {
    const restore = alterDelivery(t, 3, changeValue)
    await one.map('m').set('key', 'agreed')
    await eventually('the halt', () => mapsOf(odd).replica.hasDiverged)
    restore()
  }
  /** Resolves with a client that is connected to node 3. */
  async function clientOfOdd(...others: string[]) {
    for (;;) {
      const client = await connect({ servers: [socketOf(3), ...others], timeoutMs: Infinity, log: () => {} })
      if (client.server === socketOf(3)) {
        clients.push(client)
        const disconnects: Error[] = []
        client.on('disconnect', error => disconnects.push(error))
        return { client, disconnects }
      }
      await client.close()
    }
  }
  return { folder, odd, socketOf, start, halt, clientOfOdd }
}

describe('a service that has halted on one node', { timeout: 120_000, skip: unless('loopback network') }, () => {
  it('fails the calls of a client that reaches no other server, and leaves its connection and locks alone', async t => {
    const { folder, odd, halt, start, clientOfOdd } = await siteOf(t)
    const { client, disconnects } = await clientOfOdd(join(folder, 'absent.sock'))
    const lock = await client.lock('l')
    await client.map('m').set('early', 1)
    // Node 3 keeps this write to itself until the halt.
    const submit = t.mock.method(mapsOf(odd).replica.clients.replica!, 'writeInSession', () => new Promise(() => {}))
    const pending = assert.rejects(client.map('m').set('pending', 1), { applied: 'unknown', message: CAUSE })
    await eventually('the write', () => submit.mock.callCount() > 0)
    await halt()
    await pending
    await assert.rejects(client.map('m').set('late', 1), { name: 'NoQuorumError', applied: 'no', message: CAUSE })
    await assert.rejects(client.map('m').get('key'), { name: 'NoQuorumError', message: CAUSE })
    await client.queue('q').put('job')
    assert.deepEqual([disconnects, lock.isHeld], [[], true])

    await odd.close()
    await start(3)
    assert.equal(await client.map('m').get('key'), 'agreed')
  })

  it('makes a client move once to a server that runs it, with its locks', async t => {
    const { socketOf, halt, clientOfOdd } = await siteOf(t)
    const { client, disconnects } = await clientOfOdd(socketOf(1))
    const lock = await client.lock('l')
    await client.map('m').set('early', 1)
    await halt()
    await client.map('m').set('late', 1)
    assert.equal(await client.map('m').get('key'), 'agreed')
    assert.deepEqual([client.server, disconnects.length, lock.isHeld], [socketOf(1), 1, true])
  })

  it('does not make a client move to a server whose locks have halted', async t => {
    const { socketOf, halt, clientOfOdd } = await siteOf(t)
    const { client, disconnects } = await clientOfOdd(socketOf(2))
    const lock = await client.lock('l')
    const restore = alterDelivery(t, 2, changeValue)
    await client.lock('agreed')
    const server = new CallClient(socketOf(2))
    t.after(() => server.close())
    const probe = () => server.call('service.probe', { service: 'locks' })
    await eventually('the halt of the locks', () =>
      probe().then(
        () => false,
        error => error.condition === 'halted',
      ),
    )
    restore()
    await halt()
    await assert.rejects(client.map('m').get('key'), CAUSE)
    assert.deepEqual([disconnects, lock.isHeld], [[], true])
  })

  it('gives the cause to an attached client, and shows in the node list of every node until a restart', async t => {
    const { odd, socketOf, halt, start } = await siteOf(t)
    const attached = new CallClient(socketOf(3))
    t.after(() => attached.close())
    const detached = new Promise<unknown>(resolve => {
      attached.onEvent = ({ event, reason }) => event === 'detached' && resolve(reason)
    })
    await attached.call('service.attach', { service: 'maps' })
    const tool = async (nodeId: number, ...words: string[]) =>
      (await run(process.execPath, [`${ROOT}bin/corosync-services`, '--server', socketOf(nodeId), ...words])).stdout
    const halted = async () =>
      JSON.parse(await tool(1, 'node', 'list', '--json')).nodes.map(
        (node: Record<string, unknown>) => node.haltedServices,
      )
    await halt()
    assert.match(`${await detached}`, CAUSE)
    await eventually('the notice', async () => (await halted())[2] !== undefined)
    assert.deepEqual(await halted(), [undefined, undefined, ['maps']])
    assert.match(await tool(3, 'node', 'list'), /^3 .* running, halted: maps$/m)
    await assert.rejects(tool(3, 'get', 'm', 'key'), /no reachable server runs the service 'maps'.*history differs/)
    await odd.close()
    await (await start(3)).ready()
    assert.deepEqual(await halted(), [undefined, undefined, undefined])
  })

  it('fails the calls of a Python client, whose locks still work', { skip: unless('python3') }, async t => {
    const { socketOf, halt } = await siteOf(t)
    await halt()
    const program = `
import corosync_client, socket, sys
with corosync_client.Client(sys.argv[1], timeout=1000) as client:
    print(client.call("lock.acquire", name="l")["fence"] > 0)
    try:
        client.call("map.get", map="m", key="key")
    except socket.timeout as error:
        print(error)`
    const env = { PATH: process.env.PATH, PYTHONPATH: `${ROOT}examples/languages` }
    const { stdout } = await run('python3', ['-B', '-c', program, socketOf(3)], { env })
    assert.match(stdout, /^True\nmap.get failed: no reachable server runs the service 'maps'.*history differs/)
  })
})
