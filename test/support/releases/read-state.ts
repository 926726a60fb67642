// Defines the tests in which a release opens the files of another one (write-state.ts). Each test works on a copy, and
// sets the clock relative to the time of the write, so that the result does not depend on today's date.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, it, type TestContext } from 'node:test'
import type { Cluster } from '../../../src/index.js'
import { newStateFolder } from '../library/loopback.js'
import { eventually } from '../processes/eventually.js'
import { checkAvailability, checkContent, checkDeadlines, checkOwnersDropped, openLedger } from './content.js'
import { checkHolderContent, checkNextHolder } from './holder-content.js'
import { checkLockSetContent, checkNextSetHolders } from './lock-set-content.js'
import { assertNothingSetAside, Nodes } from './nodes.js'
import { type Release, type ReleasedVersion, THIS_BUILD } from './release.js'
import { checkSaContent, trySaLock } from './sa-content.js'
import { checkSessionContent, checkSessionsExpired } from './session-content.js'
import type { Written } from './write-state.js'

const MINUTE_MS = 60_000
const DOWNTIMES = { 'a minute': MINUTE_MS, 'ten years': 3652 * 1440 * MINUTE_MS }

function writtenIn(folder: string): Written {
  return JSON.parse(readFileSync(join(folder, 'written.json'), 'utf8'))
}

/** Returns a folder that has the committed files of a release (test/data/releases/README.md) while the suite runs. */
export function filesOf(version: ReleasedVersion | 'versioned'): string {
  const folder = newStateFolder('corosync-stored-')
  before(() => execFileSync('tar', ['-xzf', join(THIS_BUILD, `test/data/releases/${version}.tar.gz`), '-C', folder]))
  after(() => rmSync(folder, { recursive: true }))
  return folder
}

/** Without `part`, the state directory is empty. */
export async function nodesOnCopy(
  t: TestContext,
  release: Release,
  folder: string,
  { part, downMs = MINUTE_MS }: { readonly part?: string; readonly downMs?: number },
): Promise<Nodes> {
  const offset = writtenIn(folder).at + downMs - performance.now()
  // Not `t.mock`, which would record every call.
  const { now } = Date
  Date.now = () => Math.floor(performance.now() + offset)
  const nodes = await Nodes.create(release, mkdtempSync(join(folder, 'copy-')))
  t.after(async () => {
    await nodes.close()
    Date.now = now
  })
  if (part !== undefined) cpSync(join(folder, part), nodes.stateDir, { recursive: true })
  return nodes
}

async function checkData(
  folder: string,
  { release, stateDir }: Nodes,
  cluster: Cluster,
  downMs = MINUTE_MS,
): Promise<void> {
  for (const receipt of writtenIn(folder).receipts) {
    await checkContent(cluster, receipt)
    await checkSaContent(release, cluster, receipt.name)
    if (downMs === MINUTE_MS) await checkDeadlines(cluster, receipt.name)
  }
  for (const receipt of writtenIn(folder).sessions ?? []) await checkSessionContent(cluster, receipt)
  for (const receipt of writtenIn(folder).holders ?? []) await checkHolderContent(cluster, receipt)
  for (const name of writtenIn(folder).lockSets ?? []) await checkLockSetContent(cluster, name)
  await checkAvailability(cluster, writtenIn(folder).isInMaintenance ?? false)
  assertNothingSetAside(stateDir)
}

async function checkLocks(folder: string, { release }: Nodes, cluster: Cluster, saStatus: number): Promise<void> {
  for (const receipt of writtenIn(folder).receipts) {
    await checkOwnersDropped(cluster, receipt)
    const isAsExpected = async () => (await trySaLock(release, cluster, receipt.name)) === saStatus
    await eventually(`the SA lock status ${saStatus}`, isAsExpected)
  }
  for (const receipt of writtenIn(folder).sessions ?? []) await checkSessionsExpired(cluster, receipt)
  for (const receipt of writtenIn(folder).holders ?? []) await checkNextHolder(cluster, receipt)
  for (const name of writtenIn(folder).lockSets ?? []) await checkNextSetHolders(cluster, name)
}

/** `reader` is called when a test starts. By then, `folder` must have the files. */
export function testStoredState(folder: string, reader: () => Promise<Release>): void {
  for (const [downtime, downMs] of Object.entries(DOWNTIMES)) {
    const part = downMs === MINUTE_MS ? 'killed' : 'closed'
    it(`recovers all services, the node list and a replica from another release's files, ${downtime} after the nodes were ${part}`, async t => {
      const nodes = await nodesOnCopy(t, await reader(), folder, { part, downMs })
      const one = await nodes.start(1, [1, 2])
      assert.deepEqual(
        one.nodeList().map(({ nodeId, name }) => name ?? nodeId),
        [1, 2, 'added'],
      )
      await Promise.all([nodes.start(2), nodes.start(3)])
      await nodes.ready()
      const clusters = await nodes.restart()
      const three = clusters[2]!
      await checkData(folder, nodes, three, downMs)
      await checkLocks(folder, nodes, three, nodes.release.sa.SA_LCK_LOCK_ORPHANED)
      const ledgers = await Promise.all(clusters.map(each => openLedger(nodes.release, each, nodes.stateDir)))
      assert.equal(await ledgers[0]!.submit(Buffer.from('4')), '1234')
      assert.deepEqual(nodes.errors, [])
    })
  }

  for (const [nodeId, files] of [
    [1, 'logs'],
    [3, 'snapshots and logs'],
  ] as const) {
    it(`restores the data from the ${files} of node ${nodeId} in a forced recovery without peers`, async t => {
      const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'closed' })
      const cluster = await nodes.start(nodeId)
      await nodes.recover(cluster)
      await checkData(folder, nodes, cluster)
    })
  }
}

export function testStoredBackup(folder: string, reader: () => Promise<Release>): void {
  for (const [downtime, downMs] of Object.entries(DOWNTIMES)) {
    it(`restores a backup of another release after ${downtime}`, async t => {
      const nodes = await nodesOnCopy(t, await reader(), folder, { downMs })
      await nodes.release.library.restoreBackup(join(folder, 'shop.backup'), nodes.options(9, [9]))
      const cluster = await nodes.start(9, [9])
      await nodes.ready()
      await checkData(folder, nodes, cluster, downMs)
      await checkLocks(folder, nodes, cluster, nodes.release.sa.SA_LCK_LOCK_GRANTED)
      assert.deepEqual(nodes.errors, [])
    })
  }
}
