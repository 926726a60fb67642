// Lets a release write the files that another release must open (read-state.ts). Out: a folder with the layout that
// test/data/releases/README.md describes.

import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterClient } from '../../../src/client.js'
import type { Cluster } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { openLedger, type Receipt, writeAvailability, writeBasics, writeContent, writeMaintenance } from './content.js'
import { endSession, type HolderReceipt, writeHolderContent } from './holder-content.js'
import { writeLockSetContent } from './lock-set-content.js'
import { Nodes } from './nodes.js'
import { Programs } from './programs.js'
import { entryPoint, type Release, type ReleasedVersion, releaseHas } from './release.js'
import { trySaLock, writeSaContent } from './sa-content.js'
import { type SessionReceipt, writeSessionContent } from './session-content.js'

/** The content of written.json. */
export interface Written {
  readonly at: number
  readonly receipts: readonly Receipt[]
  readonly sessions?: readonly SessionReceipt[]
  readonly holders?: readonly HolderReceipt[]
  readonly lockSets?: readonly string[]
  readonly isInMaintenance?: boolean
}

const LAST_LOCK = 'the last lock'
/** Each reader waits this long for the sessions to expire. */
const LEASE_MS = 5000

async function connectClient({ build }: Release, socket: string): Promise<ClusterClient> {
  const { connect } = (await import(entryPoint(build, 'client'))) as typeof import('../../../src/client.js')
  // The default label has the name of the host.
  return connect({ servers: socket, label: 'shop' })
}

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

/** Uses the features of `version`. */
export async function writeState(release: Release, folder: string, version: ReleasedVersion): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, 'closed'))
  const hasSessions = releaseHas(version, 'sessions')
  const listen = { socket: join(folder, 'socket'), maxLeaseMs: LEASE_MS }
  let client: ClusterClient | undefined
  const holders: HolderReceipt[] = []
  const holderClients: ClusterClient[] = []
  async function writeHolder(name: string): Promise<void> {
    if (!releaseHas(version, 'holderMarks')) return
    holderClients.push(await connectClient(release, listen.socket))
    holders.push(await writeHolderContent(holderClients.at(-1)!, name))
    await endSession(new Programs(release.build, folder), listen.socket, name)
  }
  const lockSets: string[] = []
  async function writeLockSet(cluster: Cluster, name: string): Promise<void> {
    if (!releaseHas(version, 'lockSets')) return
    await writeLockSetContent(cluster, name)
    lockSets.push(name)
  }
  try {
    const [one, two] = await Promise.all([
      nodes.start(1, [1, 2], hasSessions ? { listen } : {}),
      nodes.start(2, [1, 2]),
    ])
    await nodes.ready()
    const receipts = [await writeAllServices(release, one, 'early')]
    if (hasSessions) client = await connectClient(release, listen.socket)
    const sessions = client ? [await writeSessionContent(client, 'early session')] : []
    await writeHolder('early-holder')
    await writeLockSet(one, 'early set')
    await one.addNode({ nodeId: 3, address: '127.0.0.3', name: 'added' })
    const three = await nodes.start(3)
    await nodes.ready()
    receipts.push(await writeAllServices(release, two, 'late'))
    if (client) sessions.push(await writeSessionContent(client, 'late session'))
    const isInMaintenance = version !== '0.1.0'
    if (isInMaintenance) await writeMaintenance(one)
    await writeLockSet(two, 'late set')
    await writeHolder('late-holder')
    await one.backup(join(folder, 'shop.backup'))
    // After the backup, because 0.5.0 refuses one that has replicas of applications.
    const ledgers = await Promise.all([one, two, three].map(cluster => openLedger(release, cluster, nodes.stateDir)))
    for (const [i, ledger] of ledgers.entries()) await ledger.submit(Buffer.from(`${i + 1}`))
    await flushLocks(nodes, one)
    cpSync(nodes.stateDir, join(folder, 'killed'), { recursive: true, filter: path => !statSync(path).isSocket() })
    writeFileSync(
      join(folder, 'written.json'),
      JSON.stringify({ at: Date.now(), receipts, sessions, holders, lockSets, isInMaintenance } satisfies Written),
    )
    assert.deepEqual(nodes.errors, [])
  } finally {
    await nodes.close()
    // Closed last, so that its sessions stay in the files.
    await Promise.all([client, ...holderClients].map(each => each?.close()))
    rmSync(`${listen.socket}.sessions`, { force: true })
  }
}

/** In 0.1.0, a cluster stays at level 1 if one voter is a daemon without a replica. */
export async function writeLevelOne(release: Release, folder: string): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, 'level-1'))
  const host = join(folder, 'tie-breaker')
  const programs = new Programs(release.build, host)
  try {
    await programs.startDaemon(nodes.options(1).config)
    const [two] = await Promise.all([nodes.start(2), nodes.start(3)])
    const receipt = await writeBasics(two, 'basic')
    await writeSaContent(release, two, 'basic')
    await assert.rejects(two.map('basic').increment('visits'), { code: 'CS_ERR_NOT_SUPPORTED' })
    writeFileSync(join(folder, 'level-1.json'), JSON.stringify(receipt))
  } finally {
    await nodes.close()
    await programs.stop()
    rmSync(host, { recursive: true })
  }
}
