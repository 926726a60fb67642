// This release restores the backups of the earlier releases, and makes backups of their state directories.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { checkContent } from '../../support/releases/content.js'
import { filesOf, nodesOnCopy, testStoredBackup } from '../../support/releases/read-state.js'
import { loadRelease, RELEASED_VERSIONS, THIS_BUILD } from '../../support/releases/release.js'
import { checkSaContent } from '../../support/releases/sa-content.js'

for (const version of RELEASED_VERSIONS) {
  describe(`the current release, given state files written by release ${version},`, { timeout: 300_000 }, () => {
    const folder = filesOf(version)

    testStoredBackup(folder, () => loadRelease(THIS_BUILD))

    it('backs up and restores the state directory of one killed node', async t => {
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
  })
}
