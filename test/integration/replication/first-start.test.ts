// What `active()` promises just after a first start, when one replica has a slow disk.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ClosedError, replicate } from '../../../src/index.js'
import { applicationDiskOf } from '../../../src/replication/storage/default-folder.js'
import { createTestCluster } from '../../../src/testing/test-cluster.js'
import { Diary } from '../../support/replication/diary.js'

const DIRECTORY = '/diary'
const SLOW_WRITE_MS = 2000

/** Starts three replicas. Node 3 is slow to write a snapshot, and with `isLate` misses the creation of the state. */
async function firstStart(t: TestContext, isLate: boolean) {
  const cluster = await createTestCluster()
  const ended = new Promise<void>(resolve =>
    t.after(() => {
      resolve()
      return cluster.close()
    }),
  )
  const start = (nodeId: number) => replicate(cluster.node(nodeId), 'diary', new Diary(), { directory: DIRECTORY })
  const files = applicationDiskOf(cluster.node(3)).filesAt(DIRECTORY)
  const open = files.open.bind(files)
  files.open = async (name, ...rest) => {
    if (name.startsWith('state-')) await Promise.race([cluster.sleep(SLOW_WRITE_MS), ended])
    return open(name, ...rest)
  }
  const [first, second] = await Promise.all([start(1), start(2)])
  if (isLate) await cluster.advanceUntil(first.submit('early'))
  return { cluster, files, first, second, slow: await start(3) }
}

describe('active() after a first start', () => {
  for (const isLate of [false, true]) {
    const which = isLate ? 'a late replica' : 'a slow replica'

    it(`resolves when ${which} has the state on its disk`, async t => {
      const { cluster, files, slow } = await firstStart(t, isLate)
      const names = await cluster.advanceUntil(slow.active().then(() => files.list()))
      assert.ok(
        names.some(name => /^state-\d+$/.test(name)),
        names.join(),
      )
    })

    for (const lost of [1, 2]) {
      it(`resolves when ${which} can continue without node ${lost}`, async t => {
        const { cluster, first, second, slow } = await firstStart(t, isLate)
        await cluster.advanceUntil(Promise.all([first, second, slow].map(replica => replica.active())))
        await cluster.kill(lost)
        await assert.doesNotReject(cluster.advanceUntil(slow.submit('after the loss')))
      })
    }
  }

  it('rejects if the replica closes before its disk has the state', async t => {
    const { cluster, slow } = await firstStart(t, true)
    const rejection = assert.rejects(slow.active(), ClosedError)
    await cluster.advanceUntil(slow.submit('committed by the others'))
    await cluster.advanceUntil(Promise.all([slow.close(), rejection]))
  })
})
