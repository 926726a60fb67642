// An old copy of a state directory is put back while another node is behind, on real nodes and disks.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { connect } from '../../../src/client.js'
import { backupStoppedNode, type Cluster, restoreBackup, type StartOptions, startNode } from '../../../src/index.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

it('writes that were lost because an old copy of the state directory was put back are reported, and can be restored', {
  timeout: 100_000,
}, async t => {
  const folder = newStateFolder('corosync-old-directory-')
  const secrets = makeSecrets(join(folder, 'secrets'))
  const ports = [await freePort(), await freePort(), await freePort()]
  const servers = ports.map(port => `127.0.0.1:${port}`)
  const nodes = new Map<number, Cluster>()
  const lines: string[] = []
  const dir = (name: unknown) => join(folder, `${name}`)
  const optionsOf = (nodeId: number, ids = [1, 2, 3], stateDir = dir(nodeId)): StartOptions => {
    mkdirSync(stateDir, { recursive: true })
    return {
      config: { nodeId, nodes: ids.map(id => ({ nodeId: id, address: `127.0.0.${id}` })), port: ports[0]! },
      encryption: { keyFile: secrets.ringKeyFile },
      engine: 'dgram',
      listen: { ...secrets.listen, address: servers[nodeId - 1]! },
      stateDir,
      log: ({ message }) => lines.push(`${nodeId}: ${message}`),
    }
  }
  const start = (...ids: number[]) => Promise.all(ids.map(async id => nodes.set(id, await startNode(optionsOf(id)))))
  const stop = (...ids: number[]) =>
    Promise.all(
      ids
        .flatMap(id => nodes.get(id) ?? [])
        .map(node => {
          node.context.departure.handOverMs = 0
          return node.close()
        }),
    )
  const losses: string[] = []
  const clients: { close(): Promise<void> }[] = []
  const open = async (name: string, known = servers) => {
    const client = await connect({
      servers: known,
      credentialFile: secrets.app.file,
      learnServers: false,
      log: () => {},
    })
    clients.push(client.on('stateLost', ({ service }) => losses.push(`${name} ${service}`)))
    return client.map('m')
  }
  t.after(async () => {
    await Promise.all(clients.map(client => client.close()))
    await stop(1, 2, 3)
    rmSync(folder, { recursive: true })
  })

  await start(1, 2, 3)
  await Promise.all([...nodes.values()].map(node => node.ready()))
  const maps = await Promise.all([open('writer'), open('reader'), open('bystander', servers.slice(2))])
  const [writer, reader, bystander] = maps
  await writer.set('n', 0)
  assert.equal(await bystander.get('n'), 0)
  await stop(3)
  await writer.set('n', 0)
  cpSync(dir(2), dir('copy'), { recursive: true, filter: path => !statSync(path).isSocket() })
  for (let i = 0; i < 5; i++) await writer.increment('n')
  assert.equal(await reader.get('n'), 5)
  await stop(1, 2)
  assert.equal(losses.length, 0)

  rmSync(dir(2), { recursive: true })
  cpSync(dir('copy'), dir(2), { recursive: true })
  await start(2, 3)
  for (const map of maps) assert.equal(await map.get('n'), 0)
  await eventually(() => losses.length >= 2)

  await start(1)
  // A loss that is found before `startNode` resolves reaches only the log.
  const logged = lines.find(line => /^1: .*'maps' has stopped on this node/.test(line))
  const message = logged ?? (await once(nodes.get(1)!, 'stateLost'))[0].message
  assert.match(message, /'maps'.*committed writes that the other nodes lack.*backup first.*--stopped-node/)
  assert.match((await nodes.get(1)!.health.readiness()).reasons.join(), /(maps|all services).*committed writes/)
  for (const id of [1, 2])
    assert.match(await nodes.get(id)!.health.metrics(), new RegExp(`replica_diverged\\{name="maps"\\} ${2 - id}`))
  assert.deepEqual(losses.sort(), ['reader maps', 'writer maps'])
  assert.match(lines.join('\n'), /^[23]: .*maps' on node 1 and on this node have diverged/m)
  await assert.rejects(nodes.get(1)!.map('m').get('n'), /committed history differs/)
  await assert.rejects(nodes.get(1)!.backup(dir('backup'), { diverged: true }), /use --stopped-node/)
  assert.equal(await (await open('latecomer')).get('n'), 0)
  await Promise.all(clients.map(client => client.close()))
  await stop(1, 2, 3)

  await backupStoppedNode(dir('backup'), { stateDir: dir(1) })
  const options = optionsOf(1, [1], dir('restored'))
  await restoreBackup(dir('backup'), options)
  nodes.set(1, await startNode(options))
  assert.equal(await nodes.get(1)!.map('m').get('n'), 5)
})
