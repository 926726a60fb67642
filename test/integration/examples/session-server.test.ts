// The servers of the manual that run as hot standbys, under the agent of an embedded node. Each
// request is edited to pause before its write, as one does that first calls another service.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { startNode } from '../../../src/index.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { editedExample } from '../../support/tools/edited-example.js'

const REFERENCE = new URL('../../../../docs/reference/availability.md', import.meta.url)

/** The pause ends only after the `quiesce` handler has closed the server. */
const slowed = (map: string) => `await import('node:fs').then(async fs => {
  fs.appendFileSync(new URL('begun', import.meta.url), '.')
  do await new Promise(resolve => setTimeout(resolve, 300))
  while (server.listening)
}).then(() => ${map})`

/** Sends the requests, and takes the work away during the first. Resolves with the map's value after the handover. */
async function valueAfterHandover(t: TestContext, project: string, port: number, map: string, requests: string) {
  process.env.COROSYNC_AMF_RUN_DIR = join(project, 'amf')
  const nodes = [{ nodeId: 1, address: '127.0.0.1', name: 'n1' }]
  const config = { nodeId: 1, port: await freePort(), nodes, continueAfterMs: 60_000 }
  const cluster = await startNode({ config, stateDir: project })
  try {
    const run = [process.execPath, join(project, 'failover/server.js'), `${port}`, '127.0.0.1']
    const components = [{ name: 'server', run, hotStandby: true }]
    const model = { fencing: 'none' as const, services: [{ name: 's', nodes: ['n1'], components }] }
    const availability = await cluster.availability({ node: 'n1', model })
    await eventually(async () => (await availability.check()).status === 'ok')
    const socket = createConnection(port, '127.0.0.1').on('error', () => {})
    t.after(() => socket.destroy())
    socket.write(requests)
    const begun = join(project, 'failover/begun')
    await eventually(() => existsSync(begun))
    await availability.lock('s')
    await availability.settled('s')
    const value = await cluster.map(map).get('key')
    await availability.close()
    return { value, begun: readFileSync(begun).length }
  } finally {
    await cluster.close()
  }
}

describe('a handover away from an example server', { skip: unless('linux') }, () => {
  it('waits for the step of the session server that is in progress, and begins no other', async t => {
    const name = 'failover/session-server.js'
    const project = editedExample(t, { [name]: { 'await sessions.update': `await (${slowed('sessions')}).update` } })
    writeFileSync(join(project, 'failover/server.js'), readFileSync(join(project, name)))
    const result = await valueAfterHandover(t, project, await freePort(), 'sessions', 'key 1 5\nkey 2 5\nkey 3 5\n')
    assert.deepEqual(result, { value: { step: 1, total: 5 }, begun: 1 })
  })

  it("waits for the request handler of the reference's server", async t => {
    const project = editedExample(t, { 'failover/session-server.js': {} })
    const port = await freePort()
    const [, sample] = /## Programs as components.*?```ts\n(.*?)```/s.exec(readFileSync(REFERENCE, 'utf8'))!
    const program = sample!
      .replace(/(?<=\w)<\w+(<\w+>)?>/g, '')
      .replace(': ServerResponse', '')
      .replace(', type ServerResponse', '')
      .replace('8080', `${port}, '127.0.0.1'`)
      .replace("await visits.update('home'", `await (${slowed('visits')}).update('key'`)
    writeFileSync(join(project, 'failover/server.js'), program)
    const result = await valueAfterHandover(t, project, port, 'visits', 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
    assert.deepEqual(result, { value: 1, begun: 1 })
  })
})
