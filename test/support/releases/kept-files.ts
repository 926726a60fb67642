// A node diverges under 0.3.0, falls too far behind to be compared, is upgraded, and is rolled back.

import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { backupStoppedNode } from '../../../src/index.js'
import { DirectoryFiles } from '../../../src/library/replication/storage/files.js'
import { MirroredRecord } from '../../../src/library/replication/storage/mirrored-record.js'
import { MANIFEST } from '../../../src/library/replication/storage/records.js'
import { newStateFolder } from '../library/loopback.js'
import { eventually } from '../processes/eventually.js'
import { alterDelivery, changeValue } from '../replication/altered-delivery.js'
import { assertNothingSetAside, Nodes, WAIT } from './nodes.js'
import { loadRelease, previousBuild, THIS_BUILD } from './release.js'

export function testKeptFiles(): void {
  it('release 0.3.0 opens a state directory that holds a quarantined diverged log, and leaves that log untouched', {
    timeout: 200_000,
  }, async t => {
    const build = previousBuild('0.3.0')
    // Unlike the bundle, these modules expose the core.
    const library = await import(join(build, 'dist/src/index.js'))
    const { ConsensusCore } = await import(join(build, 'dist/src/library/replication/consensus/core.js'))
    const folder = newStateFolder('corosync-kept-')
    const nodes = await Nodes.create({ ...(await loadRelease(build)), library }, folder)
    t.after(() => nodes.close().finally(() => rmSync(folder, { recursive: true })))
    const [one, , three] = await nodes.startAll()
    await nodes.ready()
    let isBehind = false
    const restore = alterDelivery(t, 3, bytes => !isBehind && changeValue(bytes), ConsensusCore)
    await one!.map('m').set('key', 'agreed')
    assert.equal(await three!.map('m').get('key'), 'unique')
    isBehind = true
    await one!.map('m').set('filler', '')
    await three!.close()
    restore()
    for (let i = 0; i < 18; i++) await one!.map('m').set('filler', 'x'.repeat(500_000))

    const maps = join(folder, 'services-shop-3/maps')
    const upgraded = await (await loadRelease(THIS_BUILD)).library.startNode(nodes.options(3))
    try {
      await upgraded.ready(WAIT)
      assert.equal(await upgraded.map('m').get('key'), 'agreed')
      await eventually('the kept files', () => existsSync(join(maps, 'kept-1-manifest')))
      await upgraded.map('m').set('key', 'beside older nodes')
    } finally {
      await upgraded.close()
    }

    const files = new DirectoryFiles(maps)
    const manifest = () => MirroredRecord.read(files, 'manifest', MANIFEST)
    const record = await manifest()
    assert.equal(record.found.isCompared, undefined)
    await files.lock()
    await record.write({ ...record.found, hasDiverged: true, isCompared: true }).finally(() => files.unlock())
    const kept = () => readdirSync(maps).filter(name => name.startsWith('kept-'))
    const before = kept()
    const rolledBack = await nodes.start(3)
    await rolledBack.ready(WAIT)
    await rolledBack.map('m').set('key', 'later')
    await nodes.close()
    assertNothingSetAside(folder)
    assert.deepEqual(kept(), before)
    const { state, isCompared } = (await manifest()).found
    assert.deepEqual([state, isCompared], [record.found.state, undefined])
    await backupStoppedNode(join(folder, 'backup'), { stateDir: join(maps, 'kept-1') })
    assert.ok(readFileSync(join(folder, 'backup')).includes('unique'))

    const current = await Nodes.create(await loadRelease(THIS_BUILD), folder)
    try {
      await current.startAll()
      await eventually('the comparison', async () => (await manifest()).found.isCompared === true)
      await current.ready()
    } finally {
      await current.close()
    }
    assert.deepEqual(kept(), before)
  })
}
