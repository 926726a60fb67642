// A rollback to the previous release, with a backup that has the replica of an application.

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { openLedger } from '../support/releases/content.js'
import { Nodes } from '../support/releases/nodes.js'
import { loadRelease, PREVIOUS_RELEASE, previousBuild, RELEASES, THIS_BUILD } from '../support/releases/release.js'

describe(`release ${PREVIOUS_RELEASE}, given backups that were taken under a hold,`, { timeout: 600_000 }, () => {
  it('refuses one with a replica, starts from its restore by this release, and restores one without', async t => {
    const [current, previous] = [await loadRelease(THIS_BUILD), await loadRelease(previousBuild(PREVIOUS_RELEASE))]
    const folder = mkdtempSync(join(tmpdir(), 'corosync-rollback-'))
    const [source, target] = [
      await Nodes.create(current, join(folder, 'a')),
      await Nodes.create(previous, join(folder, 'b')),
    ]
    t.after(async () => {
      await Promise.all([source.close(), target.close()])
      rmSync(folder, { recursive: true })
    })
    const [without, whole] = [join(folder, 'without.backup'), join(folder, 'whole.backup')]
    process.env.COROSYNC_MAX_FEATURE_LEVEL = `${RELEASES[PREVIOUS_RELEASE].level}`
    const cluster = await source.start(1, [1])
    await cluster.map('orders').set('kept', 1)
    await cluster.backup(without)
    await (await openLedger(current, cluster, source.stateDir)).submit('saved, ')
    await cluster.backup(whole)

    await assert.rejects(previous.library.restoreBackup(whole, target.options(1)), /newer release: .* 'replica ledger'/)
    assert.deepEqual(readdirSync(target.stateDir), [])
    await previous.library.restoreBackup(without, { ...target.options(1), stateDir: join(folder, 'c') })

    const { replicas } = await current.library.restoreBackup(whole, target.options(1))
    delete process.env.COROSYNC_MAX_FEATURE_LEVEL
    renameSync(replicas[0]!.directory, join(target.stateDir, 'ledger-1'))
    const clusters = await target.startAll()
    const ledgers = await Promise.all(clusters.map(each => openLedger(previous, each, target.stateDir)))
    assert.equal(await ledgers[2]!.submit(Buffer.from('new')), 'saved, new')
    assert.equal(ledgers[2]!.index, 2)
    assert.equal(await clusters[2]!.map('orders').get('kept'), 1)
    assert.deepEqual(target.errors, [])
  })
})
