// Two clusters of three, each with a state of the maps that it has given up. In `kept`, node 1 has the files of a state
// that a forced recovery has replaced. In `halted`, node 3 has stopped, because its log differs from the majority's.

import assert from 'node:assert/strict'
import { cpSync, existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import type { Cluster } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { assertNothingSetAside, Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import { type Release, type ReleasedVersion, releaseHas } from './release.js'

const KEPT = 'services-shop-1/maps/kept-1'
const HALTED = 'services-shop-3'
const DIFFERS = /committed history differs/

/** These files have no feature level of their own. They came with the release that has level 7. */
export function hasDivergedFiles(version: ReleasedVersion): boolean {
  return releaseHas(version, 'historyLabels')
}

export async function writeDivergedFiles(release: Release, folder: string): Promise<void> {
  await withCluster(release, join(folder, 'kept'), async (nodes, [one, , three]) => {
    await three!.close()
    await one!.map('m').set('key', 'replaced')
    await nodes.close()
    const alone = await nodes.start(3)
    await nodes.recover(alone)
    await Promise.all([nodes.start(1), nodes.start(2)])
    await nodes.ready()
    await eventually('the kept files', () => existsSync(join(nodes.stateDir, `${KEPT}-manifest`)))
  })

  // Nodes 2 and 3 commit a write. Node 2 returns with an older copy of its maps, and commits another with node 1.
  await withCluster(release, join(folder, 'halted'), async nodes => {
    async function write(nodeIds: readonly number[], value: string): Promise<void> {
      const [writer] = await Promise.all(nodeIds.map(nodeId => nodes.start(nodeId)))
      await writer!.map('m').set('key', value)
    }
    const [maps, copy] = [join(nodes.stateDir, 'services-shop-2/maps'), join(nodes.stateDir, 'copy')]
    await nodes.close()
    cpSync(maps, copy, { recursive: true })
    await write([3, 2], 'unique')
    await nodes.close()
    rmSync(maps, { recursive: true })
    renameSync(copy, maps)
    await write([1, 2], 'agreed')
    await nodes.start(3)
    await untilHalted(nodes)
  })
}

/** All nodes have the key `early` when `use` is called. */
export async function withCluster(
  release: Release,
  stateDir: string,
  use: (nodes: Nodes, clusters: readonly Cluster[]) => Promise<void>,
): Promise<void> {
  const nodes = await Nodes.create(release, stateDir)
  try {
    const clusters = await nodes.startAll()
    await nodes.ready()
    await clusters[0]!.map('m').set('early', 'everywhere')
    await nodes.ready()
    await use(nodes, clusters)
  } finally {
    await nodes.close()
  }
}

async function untilHalted({ errors }: Nodes): Promise<void> {
  const hasHalted = (): boolean => errors.some(line => line.startsWith('node 3') && DIFFERS.test(line))
  await eventually('the halt', hasHalted, () => errors.join('\n'))
}

export function testDivergedFiles(folder: string, reader: () => Promise<Release>): void {
  /** Exports these files, and returns the entries of a node that has restored them. */
  async function exported({ release, stateDir }: Nodes, path: string, t: TestContext): Promise<object> {
    const backup = join(stateDir, 'backup')
    await release.library.backupStoppedNode(backup, { stateDir: join(stateDir, path) })
    const spare = await Nodes.create(release, join(stateDir, 'spare'))
    t.after(() => spare.close())
    await release.library.restoreBackup(backup, spare.options(9, [9]))
    return Object.fromEntries(await (await spare.start(9, [9])).map('m').entries())
  }

  it('serves beside the kept files of a replaced state, and exports them', async t => {
    const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'kept' })
    const [one] = await nodes.startAll()
    await nodes.ready()
    assert.deepEqual(Object.fromEntries(await one!.map('m').entries()), { early: 'everywhere' })
    await nodes.close()
    assertNothingSetAside(nodes.stateDir)
    assert.deepEqual(await exported(nodes, KEPT, t), { early: 'everywhere', key: 'replaced' })
  })

  it('keeps a diverged replica halted, and exports its state', async t => {
    const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'halted' })
    const [one, , three] = await nodes.startAll()
    await untilHalted(nodes)
    await assert.rejects(three!.map('m').get('key'), DIFFERS)
    assert.equal(await one!.map('m').get('key'), 'agreed')
    await nodes.close()
    assertNothingSetAside(nodes.stateDir)
    assert.deepEqual(await exported(nodes, HALTED, t), { early: 'everywhere', key: 'unique' })
  })
}
