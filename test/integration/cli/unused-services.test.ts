// Three corosync-node processes that lose their disks, and the services that their user has never called.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { nodeDirectoryPath, serviceFolderName } from '../../../src/coordination/storage/service-directories.js'
import type { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

const IDS = [1, 2, 3]

async function threeNodes(t: TestContext) {
  const site = new StandaloneSite()
  t.after(() => site.end())
  const [port, statusPort] = [await freePort(), await freePort()]
  const server = (id: number) => `127.0.0.${id}:${port}`
  await site.run(`services init s --host ${IDS.map(server)}`)
  site.env.COROSYNC_CREDENTIAL_FILE = 's/admin.json'
  site.env.COROSYNC_NODE_HAND_OVER = '45'
  const ring = `--nodes 127.0.0.1,127.0.0.2,127.0.0.3 --ring-port ${port} --secrets-dir s/node`
  const nodes = new Map<number, Child>()
  const start = (id: number): Child => {
    const own = `--node-id ${id} --listen ${server(id)} --state-dir d${id} --status 127.0.0.${id}:${statusPort}`
    nodes.set(id, site.spawn(`node ${ring} ${own}`))
    return nodes.get(id)!
  }
  const stop = async (id: number): Promise<string> => {
    const node = nodes.get(id)!
    node.kill('SIGTERM')
    assert.equal((await node.ended).code, 0, node.stderr)
    return node.stderr
  }
  const get = (id: number, path: string): Promise<string> =>
    fetch(`http://127.0.0.${id}:${statusPort}/${path}`).then(
      async reply => `${reply.status} ${await reply.text()}`,
      String,
    )
  /** Nodes 2 and 3 lose the directories of these services while all nodes are down. */
  const restartWithout = async (services: readonly string[]): Promise<void> => {
    await Promise.all(IDS.map(stop))
    for (const id of [2, 3]) {
      const folder = nodeDirectoryPath(join(site.home, `d${id}`), 'corosync-ts', id)
      for (const service of services) rmSync(join(folder, serviceFolderName(service)), { recursive: true })
    }
    IDS.forEach(start)
  }
  const untilReadiness = (id: number, pattern: RegExp) => eventually(async () => pattern.test(await get(id, 'readyz')))
  const tool = (line: string, status = 0) => site.run(`services ${line}`, status)
  await Promise.all(IDS.map(id => start(id).until(/^ready: /)))
  await tool('--ready')
  return { site, server, nodes, start, stop, get, restartWithout, untilReadiness, tool }
}

describe('a cluster of corosync-node with unused services', { skip: unless('loopback network') }, () => {
  it('keeps all services through a rolling restart with empty disks that does not wait for readiness', async t => {
    const { site, start, stop, tool } = await threeNodes(t)
    await tool('set shop mode on')
    for (const id of IDS) {
      assert.doesNotMatch(await stop(id), /may still lack its state/)
      rmSync(join(site.home, `d${id}`), { recursive: true })
      await start(id).until(/Serving the status page/)
    }
    assert.doesNotMatch(await tool('--ready'), /warning/)
    assert.equal(await tool('get shop mode'), 'on\n')
  })

  it('is ready with a warning while they need a forced recovery, unless a voter is absent', async t => {
    const { site, server, nodes, start, stop, get, restartWithout, untilReadiness, tool } = await threeNodes(t)
    await tool('set shop mode on')
    await restartWithout(['queues', 'amf', 'sa events'])
    const warning = /queues and 2 other services: no voter reports data, .* 2 3 restarted .*--force-recovery/
    assert.match(await tool('--ready'), new RegExp(`^ready\n.*warning: ${warning.source}`))
    for (const id of IDS) await untilReadiness(id, /^200/)
    assert.match(await get(1, 'metrics'), /^corosync_replica_ready\{name="queues"\} 0$/m)
    assert.match(await site.run('explain health', 1), warning)
    assert.match(await site.run('explain health --without 1', 2), warning)
    await nodes.get(1)!.until(/warning: The replicas .* have no data that a voter reports/)
    assert.equal(await tool('get shop mode'), 'on\n')
    const put = site.spawn('services put mails first')
    assert.notEqual((await put.ended).code, 0)
    assert.match(put.stderr, /restarted without the state/)

    await stop(3)
    await untilReadiness(1, /^503 .*queues.*start or reconnect node 3/)
    start(3)
    await untilReadiness(1, /^200/)
    await tool('--ready')
    assert.match(await tool(`--server ${server(1)} --force-recovery`), /queues.*: continuing/)
    assert.doesNotMatch(await tool('--ready'), /warning/)
    await site.run('explain health --without 1')
    await tool('put mails second')
  })

  it('is not ready while a service with data needs a forced recovery', async t => {
    const { restartWithout, untilReadiness, tool } = await threeNodes(t)
    await tool('put mails first')
    await tool('--ready')
    await restartWithout(['queues', 'amf'])
    for (const id of IDS) await untilReadiness(id, /^503 queues: .*restarted without the state[^\n]*\n?$/)
    assert.match(await tool('--ready --timeout 0', 2), /queues: .*--force-recovery/)
  })

  it('is not ready while no client can authenticate without its empty maps', async t => {
    const { restartWithout, untilReadiness } = await threeNodes(t)
    await restartWithout(['maps'])
    for (const id of IDS) await untilReadiness(id, /^503 this server cannot check credentials without the maps/)
  })
})
