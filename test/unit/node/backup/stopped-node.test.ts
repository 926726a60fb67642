// A backup from the files of one node.

import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { backupStoppedNode, startNode } from '../../../../src/index.js'
import { newStateFolder } from '../../../support/library/loopback.js'
import { freePort } from '../../../support/processes/free-port.js'

it("an offline backup includes a crashed node's last write, changes no file, and refuses a running or damaged node", async t => {
  const folder = newStateFolder('corosync-stopped-')
  const [path, live, stateDir] = [join(folder, 'backup'), join(folder, 'live'), join(folder, 'crashed')]
  fs.mkdirSync(live)
  await assert.rejects(backupStoppedNode(path, { stateDir: live }), /it has no stored state/)
  const config = {
    nodeId: 1,
    clusterName: 'shop',
    port: await freePort(),
    nodes: [{ nodeId: 1, address: '127.0.0.1' }],
  }
  const cluster = await startNode({ config, stateDir: live, engine: 'dgram' })
  t.after(() => cluster.close().finally(() => fs.rmSync(folder, { recursive: true })))
  await cluster.ready()
  for (const value of ['x'.repeat(300_000), 'the last write']) await cluster.map('m').set(`${value.length}`, value)
  const maps = join(stateDir, 'maps')
  fs.cpSync(join(live, 'services-shop-1/maps'), maps, { recursive: true, filter: name => !name.endsWith('-holder') })
  await assert.rejects(backupStoppedNode(path, { stateDir: live }), { code: 'CS_ERR_BUSY', message: /is running/ })

  const times = (): number[] => ['.', ...fs.readdirSync(maps)].map(name => fs.statSync(join(maps, name)).mtimeMs)
  const before = times()
  assert.match(
    (await backupStoppedNode(path, { stateDir })).warning,
    /may lack the latest writes.*maps 2.*restore empty: locks, queues/,
  )
  assert.ok(fs.readFileSync(path).includes('the last write'))
  assert.deepEqual(times(), before)
  for (const name of fs.readdirSync(maps)) if (/^(state|log)-/.test(name)) fs.rmSync(join(maps, name))
  await assert.rejects(backupStoppedNode(path, { stateDir }), /cannot back up .*maps: state-\d+ is missing/)
})
