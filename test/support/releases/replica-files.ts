// The directories of `replicate()` on three nodes, with and without `fsync`. Node 3 has joined late, so it has the
// first commands in a snapshot. The state machine concatenates its commands.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import type { Cluster, Replica } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { openLedger } from './content.js'
import { assertNothingSetAside, Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import type { Release } from './release.js'

const PARTS = { 'replicas/fsync': true, 'replicas/no-fsync': false }

function ledgersOn(nodes: Nodes, clusters: readonly Cluster[], fsync: boolean): Promise<Replica<string>[]> {
  return Promise.all(clusters.map(cluster => openLedger(nodes.release, cluster, nodes.stateDir, fsync)))
}

/** The services keep no files, which makes the archive smaller. */
function startInMemory(nodes: Nodes): Promise<Cluster[]> {
  return Promise.all([1, 2, 3].map(nodeId => nodes.start(nodeId, undefined, { memoryOnly: true })))
}

export async function writeReplicaFiles(release: Release, folder: string): Promise<void> {
  for (const [part, fsync] of Object.entries(PARTS)) {
    const nodes = await Nodes.create(release, join(folder, part))
    try {
      const clusters = await startInMemory(nodes)
      const early = await ledgersOn(nodes, clusters.slice(0, 2), fsync)
      for (const [i, ledger] of early.entries()) await ledger.submit(Buffer.from(`early ${i + 1}, `))
      const ledgers = [...early, ...(await ledgersOn(nodes, clusters.slice(2), fsync))]
      for (const [i, ledger] of [...ledgers.entries()].reverse()) await ledger.submit(Buffer.from(`late ${i + 1}, `))
      await Promise.all(ledgers.map(ledger => ledger.sync()))
    } finally {
      await nodes.close()
    }
  }
}

export function testReplicaFiles(folder: string, reader: () => Promise<Release>): void {
  const written = 'early 1, early 2, late 3, late 2, late 1, '
  for (const [part, fsync] of Object.entries(PARTS)) {
    const kind = `directories of replicate() ${fsync ? 'with' : 'without'} fsync`
    it(`continues the ${kind} on all nodes`, async t => {
      const nodes = await nodesOnCopy(t, await reader(), folder, { part })
      let expected = written
      for (const [i, ledger] of (await ledgersOn(nodes, await startInMemory(nodes), fsync)).entries()) {
        expected += i
        assert.equal(await ledger.submit(Buffer.from(`${i}`)), expected)
      }
      assertNothingSetAside(nodes.stateDir)
    })

    for (const nodeId of [1, 3])
      it(`finds all commands of the ${kind} in the files of node ${nodeId}`, async t => {
        const nodes = await nodesOnCopy(t, await reader(), folder, { part })
        const [ledger] = await ledgersOn(nodes, [await nodes.start(nodeId, undefined, { memoryOnly: true })], fsync)
        await eventually('the recovery', async () => {
          await ledger!.forceRecovery()
          return ledger!.state === 'active'
        })
        assert.equal(await ledger!.submit(Buffer.from('end')), `${written}end`)
      })
  }
}
