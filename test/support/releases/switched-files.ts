// Clusters whose logs began at a lower feature level than their release has. `finalized` has switched from level 7
// under load. The others were created at level 4 beside a C daemon, which has got its coordination server later.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '../../../src/index.js'
import { Testbed } from '../testbed/testbed.js'
import { checkContent, checkOwnersDropped, type Receipt } from './content.js'
import { assertNothingSetAside, type Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import { loadRelease, THIS_BUILD } from './release.js'
import { checkSaContent } from './sa-content.js'

const WRITER = fileURLToPath(new URL('./switched-writer.js', import.meta.url))
const WRITER_MS = 300_000
const HISTORIES = {
  finalized: 'that was finalized from feature level 7 under load',
  'level-4': 'that was created beside a C daemon, and held at feature level 4',
  'tie-breaker': 'that has switched from feature level 4 when its C daemon got a server',
}

/** The content of `finalized.json` and `level-4.json`. */
export interface Switched {
  readonly receipts: readonly Receipt[]
  /** For each writer of the load, how often it has incremented its counter and added a job. */
  readonly rounds: readonly number[]
}

/** Needs root, and the C daemon. A process that has lost an SA Forum lock cannot write the next part. */
export async function writeSwitchedFiles(build: string, folder: string): Promise<void> {
  const testbed = await Testbed.create({ hosts: 1 })
  try {
    const host = testbed.host(1)
    for (const part of Object.keys(HISTORIES)) {
      const { code, stderr } = await host.run(
        process.execPath,
        [WRITER, part, build, folder, host.directory],
        WRITER_MS,
      )
      assert.equal(code, 0, stderr)
    }
  } finally {
    await testbed.down()
  }
}

export function testSwitchedFiles(folder: string): void {
  for (const [part, history] of Object.entries(HISTORIES)) {
    const written = (): Switched => JSON.parse(readFileSync(join(folder, `${part}.json`), 'utf8'))

    async function checkData({ release, stateDir }: Nodes, cluster: Cluster): Promise<void> {
      for (const receipt of written().receipts) {
        await checkContent(cluster, receipt)
        await checkSaContent(release, cluster, receipt.name)
      }
      for (const [i, count] of written().rounds.entries()) {
        assert.equal(await cluster.map('load').get(`${i}`), count)
        for (let round = 0; round < count; round++) assert.equal((await cluster.queue(`load ${i}`).take()).value, round)
      }
      assertNothingSetAside(stateDir)
    }

    it(`recovers a cluster ${history}`, async t => {
      const nodes = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, { part })
      await nodes.startAll()
      await nodes.ready()
      const [, , three] = await nodes.restart()
      await checkData(nodes, three!)
      for (const receipt of written().receipts) await checkOwnersDropped(three!, receipt)
      assert.deepEqual(nodes.errors, [])
    })

    for (const nodeId of [1, 3])
      it(`finds all data of a cluster ${history} in the files of node ${nodeId}`, async t => {
        const nodes = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, { part })
        const cluster = await nodes.start(nodeId)
        await nodes.recover(cluster)
        await checkData(nodes, cluster)
      })
  }
}
