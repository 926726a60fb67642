// Lets a release write the files that another release must open (read-state.ts). Out: a folder with the layout that
// test/data/releases/README.md describes.

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../../../src/index.js'
import { configurationText } from '../../../src/library/embedded/node-description.js'
import { READY } from '../daemon/single-daemon.js'
import { Child } from '../processes/child.js'
import { eventually } from '../processes/eventually.js'
import { openLedger, type Receipt, writeAvailability, writeBasics, writeContent } from './content.js'
import { Nodes, WAIT } from './nodes.js'
import type { Release } from './release.js'
import { trySaLock, writeSaContent } from './sa-content.js'

/** The content of written.json. */
export interface Written {
  readonly at: number
  readonly receipts: readonly Receipt[]
}

const LAST_LOCK = 'the last lock'

async function writeAllServices(release: Release, cluster: Cluster, name: string): Promise<Receipt> {
  await writeSaContent(release, cluster, name)
  await writeAvailability(cluster, name)
  return writeContent(cluster, name)
}

/** Locks are granted before they reach the disk. */
async function flushLocks({ release, stateDir }: Nodes, cluster: Cluster): Promise<void> {
  await cluster.lock(LAST_LOCK)
  await trySaLock(release, cluster, LAST_LOCK)
  const folders = [1, 2, 3].flatMap(id =>
    ['locks', 'sa-locks'].map(name => join(stateDir, `services-shop-${id}`, name)),
  )
  const hasLock = (folder: string) =>
    readdirSync(folder).some(file => file.startsWith('log-') && readFileSync(join(folder, file)).includes(LAST_LOCK))
  await eventually('the locks on all disks', () => folders.every(hasLock))
}

export async function writeState(release: Release, folder: string): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, 'closed'))
  try {
    const [one, two] = await Promise.all([nodes.start(1, [1, 2]), nodes.start(2, [1, 2])])
    await nodes.ready()
    const receipts = [await writeAllServices(release, one, 'early')]
    await one.addNode({ nodeId: 3, address: '127.0.0.3', name: 'added' })
    const three = await nodes.start(3)
    await nodes.ready()
    receipts.push(await writeAllServices(release, two, 'late'))
    const ledgers = await Promise.all([one, two, three].map(cluster => openLedger(release, cluster, nodes.stateDir)))
    for (const [i, ledger] of ledgers.entries()) await ledger.submit(Buffer.from(`${i + 1}`))
    await one.backup(join(folder, 'shop.backup'))
    await flushLocks(nodes, one)
    cpSync(nodes.stateDir, join(folder, 'killed'), { recursive: true, filter: path => !statSync(path).isSocket() })
    writeFileSync(join(folder, 'written.json'), JSON.stringify({ at: Date.now(), receipts } satisfies Written))
    assert.deepEqual(nodes.errors, [])
  } finally {
    await nodes.close()
  }
}

/** In 0.1.0, a cluster stays at level 1 if one voter is a daemon without a replica. */
export async function writeLevelOne(release: Release, folder: string): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, 'level-1'))
  const host = join(folder, 'tie-breaker')
  mkdirSync(host)
  const sections = `system {\nstate_dir: ${host}\nsched_rr: no\n}\nlogging {\nto_syslog: no\n}\n`
  writeFileSync(join(host, 'conf'), configurationText(nodes.options(1).config) + sections)
  const command = [join(release.build, 'bin/corosync'), '-f', '-c', join(host, 'conf'), '-l', join(host, 'pid')]
  const daemon = new Child(process.execPath, command, { env: { COROSYNC_IPC_PREFIX: `fixture-${process.pid}-` } })
  try {
    await daemon.until(READY, WAIT.waitMs)
    const [two] = await Promise.all([nodes.start(2), nodes.start(3)])
    const receipt = await writeBasics(two, 'basic')
    await writeSaContent(release, two, 'basic')
    await assert.rejects(two.map('basic').increment('visits'), { code: 'CS_ERR_NOT_SUPPORTED' })
    writeFileSync(join(folder, 'level-1.json'), JSON.stringify(receipt))
  } finally {
    await nodes.close()
    daemon.kill('SIGTERM')
    await daemon.ended
    rmSync(host, { recursive: true })
  }
}
