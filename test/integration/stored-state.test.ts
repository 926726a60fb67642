// This release opens the files that the earlier releases have written (test/data/releases/README.md).

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { newStateFolder } from '../support/library/loopback.js'
import { eventually } from '../support/processes/eventually.js'
import { checkBasics, checkContent, checkOwnersDropped } from '../support/releases/content.js'
import { testHostFiles } from '../support/releases/host-files.js'
import { assertNothingSetAside } from '../support/releases/nodes.js'
import { nodesOnCopy, testStoredState } from '../support/releases/read-state.js'
import { loadRelease, type ReleasedVersion, THIS_BUILD } from '../support/releases/release.js'
import { checkSaContent } from '../support/releases/sa-content.js'

/** Defines the tests that all releases share. Returns the folder with the files. */
function testFilesOf(version: ReleasedVersion): string {
  const folder = newStateFolder('corosync-stored-')
  before(() => execFileSync('tar', ['-xzf', join(THIS_BUILD, `test/data/releases/${version}.tar.gz`), '-C', folder]))
  after(() => rmSync(folder, { recursive: true }))

  testStoredState(folder, () => loadRelease(THIS_BUILD))

  it('restores a backup of the directory of one killed node', async t => {
    const nodes = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, {})
    const { backupStoppedNode, restoreBackup } = nodes.release.library
    const [path, stateDir] = [join(folder, 'stopped.backup'), join(folder, 'killed')]
    await assert.rejects(backupStoppedNode(path, { stateDir }), /name one of its folders services-shop-1, /)
    if (version === '0.1.0') await backupStoppedNode(path, { stateDir: join(folder, 'level-1/services-shop-2') })
    assert.equal((await backupStoppedNode(path, { stateDir: join(stateDir, 'services-shop-3') })).services.length, 9)
    await restoreBackup(path, nodes.options(9, [9]))
    const cluster = await nodes.start(9, [9])
    for (const receipt of JSON.parse(readFileSync(join(folder, 'written.json'), 'utf8')).receipts) {
      await checkContent(cluster, receipt)
      await checkSaContent(nodes.release, cluster, receipt.name)
    }
  })
  return folder
}

describe('a cluster on the files of 0.2.0', { timeout: 300_000 }, () => {
  testHostFiles(testFilesOf('0.2.0'))
})

describe('a cluster on the files of 0.1.0', { timeout: 300_000 }, () => {
  const folder = testFilesOf('0.1.0')

  it('continues from feature level 1, and leaves it when the third voter has a replica', async t => {
    const nodes = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, { part: 'level-1' })
    const [one] = await Promise.all([nodes.start(1), nodes.start(2), nodes.start(3)])
    await nodes.ready()
    const receipt = JSON.parse(readFileSync(join(folder, 'level-1.json'), 'utf8'))
    await checkBasics(one, receipt)
    await checkSaContent(nodes.release, one, receipt.name)
    await checkOwnersDropped(one, receipt)
    await eventually('disks', async () => (await one.serviceStatus()).every(({ storage }) => storage === 'disk'))
    assert.equal(await one.map(`${receipt.name} timed`).increment('session'), 2)
    const [, two] = await nodes.restart()
    assert.equal(await two!.map(`${receipt.name} timed`).get('session'), 2)
    assert.ok(await two!.map(receipt.name).has('order'))
    assertNothingSetAside(nodes.stateDir)
  })
})
