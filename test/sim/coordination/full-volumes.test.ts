// The quota, and volumes that fill up, on a test cluster.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NODE_LIST_MAP } from '../../../src/coordination/maps/commands.js'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { spaceOf } from '../../../src/coordination/quota/service-space.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import { isStored, onSmallVolumes, runVolumeHistory, type SmallSite } from '../../support/coordination/full-volumes.js'

const AMPLE = [2 ** 20, 2 ** 20, 2 ** 20]

function set(node: Cluster, key: unknown, bytes: number): Promise<unknown> {
  return node.map('m', { bytes: true }).set(String(key), new Uint8Array(bytes))
}

/** Resolves with the number of writes that were not refused. */
async function burst(count: number, write: (i: number) => Promise<unknown>): Promise<number> {
  return (await Promise.all(Array.from({ length: count }, (_, i) => isStored(write(i))))).filter(Boolean).length
}

describe('a log compaction', () => {
  it('limits the writes in flight to 192 KiB, unless the disk has failed', t =>
    onSmallVolumes({ sizes: [2 ** 20] }, async ({ cluster }) => {
      const node = cluster.node(1)
      const { admission } = spaceOf(node).services.get('maps')!
      const command = new Uint8Array(64 << 10)
      async function mostInFlight(): Promise<number> {
        let [inFlight, most] = [0, 0]
        async function send(): Promise<void> {
          most = Math.max(most, ++inFlight)
          await cluster.advance(1)
          inFlight--
        }
        await Promise.all(Array.from({ length: 5 }, () => admission.submit(command, send)))
        return most
      }
      assert.equal(await mostInFlight(), 5)
      t.mock.getter(ReplicaDirectory.prototype, 'isWritingImage', () => true)
      assert.equal(await mostInFlight(), 3)
      mapsOf(node).replica.driver!.diskError = new Error('the disk hangs')
      assert.equal(await mostInFlight(), 5)
    }))
})

describe('the storage quota', () => {
  it('is the lowest value that any node sets, and is enforced exactly for writers on all nodes', () =>
    onSmallVolumes({ sizes: AMPLE, quotas: [undefined, 52_000, 90_000] }, async ({ cluster, lines }) => {
      assert.equal(await cluster.advanceUntil(burst(30, i => set(cluster.nodes[i % 3]!, i, 10_000))), 5)
      const message = /quota of 52000 bytes that node 2 sets: it adds \d+ bytes to 50\d\d\d;/
      await assert.rejects(cluster.node(1).queue('q').put('x'.repeat(2000)), { applied: 'no', message })
      await cluster.advance(2000)
      for (const node of cluster.nodes) assert.equal([...(await node.map('m', { bytes: true }).entries())].length, 5)
      assert.match(lines.join('\n'), /^1: The quota .* 52000 bytes. It is set on node 2, and overrides .* nodes 1 3/m)
      const metrics = await cluster.node(1).health.metrics()
      assert.match(
        metrics,
        /state_bytes\{name="maps"\} 50\d\d\d\n.*quota_bytes 52000\n.*writes_total\{name="queues"\} 1\n/s,
      )
      await Promise.all([cluster.node(1).map('m').clear(), set(cluster.node(1), 'after the clear', 50_000)])
    }))

  it('is exceeded by at most the bytes in flight if writers use different services, on all replicas alike', () =>
    onSmallVolumes({ sizes: AMPLE, quotas: [200_000] }, async ({ cluster }) => {
      const queue = cluster.node(2).queue('q', { bytes: true })
      const write = (i: number): Promise<unknown> =>
        i % 2 === 0 ? set(cluster.node(1), i, 10_000) : queue.put(new Uint8Array(10_000))
      const stored = await cluster.advanceUntil(burst(60, write))
      assert.ok(stored >= 19 && stored * 10_000 <= 200_000 + (32 << 10), `${stored} writes`)
      await cluster.advance(100)
      const sizes = cluster.nodes.map(node =>
        ['maps', 'queues'].map(name => spaceOf(node).services.get(name)!.stored!.bytes),
      )
      assert.deepEqual(sizes.slice(1), [sizes[0], sizes[0]])
    }))

  it('can be freed when deduplication ids have filled it', () =>
    onSmallVolumes({ sizes: [64], quotas: [21_000] }, async ({ cluster }) => {
      const queue = cluster.node(1).queue('q')
      const put = (i: number): Promise<number> => queue.put(i, { deduplicationId: `${i}`.padEnd(200) })
      const stored = await cluster.advanceUntil(burst(60, put))
      const { id } = await queue.take()
      await queue.clear()
      await assert.rejects(set(cluster.node(1), 'new', 15_000), /deduplication ids/)
      assert.equal(await queue.forgetDeduplicationIds(), stored - 1)
      await set(cluster.node(1), 'new', 15_000)
      assert.equal(await put(0), id)
    }))

  it('still lets a larger existing state load and shrink, and logs a warning when it is removed', () => {
    const quotas: (number | undefined)[] = []
    return onSmallVolumes({ sizes: AMPLE, quotas }, async ({ cluster, lines }) => {
      await cluster.advanceUntil(burst(5, i => set(cluster.node(1), i, 10_000)))
      await cluster.node(1).queue('q').put('job', { maxAttempts: 1 })
      quotas[0] = 20_000
      const node = await cluster.restart(1)
      await cluster.advance(2000)
      assert.equal(await isStored(set(node, 'new', 1)), false)
      await Promise.all([set(node, 0, 10_000), node.map('m').delete('1')])
      await mapsOf(node).service.modify(NODE_LIST_MAP, 'list', () => ({ value: new Uint8Array(100) }), {})
      await (await node.queue('q').take()).fail('a text that does not fit')
      assert.deepEqual(
        (await node.queue('q').deadLetters()).map(({ lastError }) => lastError),
        ['not stored, because the data was at its quota, disk space limit or size limit'],
      )
      quotas[0] = undefined
      await cluster.restart(1)
      await cluster.advance(2000)
      await set(cluster.node(2), 'new', 1)
      assert.match(lines.join('\n'), /^2: .* no longer have a quota/m)
    })
  })
})

describe('a node with a small disk volume', () => {
  it('keeps room for compaction under bursts of writes and overwrites', () =>
    onSmallVolumes({ sizes: [6], imageWriteMs: () => 20 }, async ({ cluster, lines }) => {
      const node = cluster.node(1)
      const stored = await cluster.advanceUntil(burst(100, i => set(node, i, 60_000)))
      await assert.rejects(cluster.advanceUntil(set(node, 'new', 60_000)), /\d+ bytes of data that node 1 has the disk/)
      assert.equal(await cluster.advanceUntil(burst(100, i => set(node, i % stored, 60_000))), 100)
      await cluster.advanceUntil(Promise.all([node.map('m').delete('0'), set(node, 'new', 60_000)]))
      assert.doesNotMatch(lines.join('\n'), /cannot write/)
    }))

  it('can delete its data after another process has filled the volume', () =>
    onSmallVolumes({ sizes: [16] }, async ({ cluster, volumes, lines }) => {
      await cluster.advanceUntil(burst(20, i => set(cluster.node(1), i, 60_000)))
      await cluster.advance(1100)
      volumes[0]!.fill()
      // These deletes outgrow the log file before the free space is measured again.
      await cluster.advanceUntil(burst(300, i => cluster.node(1).queue(`${i}`.padEnd(200)).clear()))
      assert.doesNotMatch(lines.join('\n'), /cannot write/)
      const node = await cluster.restart(1)
      assert.equal(await cluster.advanceUntil(burst(40, i => set(node, 20 + i, 60_000))), 0)
      await cluster.advanceUntil(node.map('m').clear())
      await cluster.advanceUntil(set(node, 'new', 60_000))
    }))

  it('keeps room for its log if another process takes the space needed for a compaction', () =>
    onSmallVolumes({ sizes: [16] }, async ({ cluster, volumes: [volume] }) => {
      const node = cluster.node(1)
      await cluster.advanceUntil(burst(20, i => set(node, i, 30_000)))
      await cluster.advanceUntil(burst(20, i => set(node, i, 30_000)))
      await cluster.advance(1100)
      volume!.fill()
      volume!.takenBytesMin = 150_000
      volume!.starvesLargeImages = true
      await cluster.advance(5000)
      await cluster.advanceUntil(burst(300, i => node.map('m').delete(`${i}`.padEnd(200))))
      await cluster.advanceUntil(node.map('m').clear())
    }))

  it('keeps its last free space for a clear(), and still serves reads', () =>
    onSmallVolumes({ sizes: [16] }, async ({ cluster, volumes: [volume] }) => {
      const node = cluster.node(1)
      const map = node.map('m', { bytes: true })
      await cluster.advance(1100)
      await cluster.advanceUntil(burst(40, i => set(node, i, 60_000)))
      await spaceOf(node).volume.release(2 ** 30, 400_000)
      volume!.fill()
      await cluster.advance(1100)
      assert.ok((await cluster.advanceUntil(burst(1500, i => map.delete(`${i}`.padEnd(1000))))) < 1500)
      await assert.rejects(cluster.advanceUntil(node.queue('q').take()), {
        applied: 'no',
        message: /disk space of node 1/,
      })
      assert.equal((await map.get('0'))?.length, 60_000)
      await cluster.advanceUntil(map.clear())
      await cluster.advance(2100)
      await cluster.advanceUntil(set(node, 'new', 60_000))
    }))

  it('does not lose its reserved space at a restart to a process that keeps filling the volume', () =>
    onSmallVolumes({ sizes: [32] }, async ({ cluster, volumes: [volume], lines }) => {
      await cluster.advanceUntil(burst(40, i => set(cluster.node(1), i, 60_000)))
      await cluster.advance(2100)
      const before = spaceOf(cluster.node(1)).volume.reserve!.bytes
      volume!.fill()
      volume!.takenBytesMin = 150_000
      await cluster.advanceUntil(cluster.node(1).close())
      const node = await cluster.restart(1)
      await cluster.advanceUntil(node.map('m').delete('0'))
      assert.ok(spaceOf(node).volume.reserve!.bytes > before - 500_000)
      assert.match(lines.join('\n'), /is full, so writes use up its reserve/)
      // The locks write an image at each start, so they need a second set of files once.
      await cluster.advanceUntil(node.lock('l'))
      // From now on, no freed block comes back.
      volume!.takenBytesMin = 1
      const taken = volume!.foreignBytes
      for (let start = 0; start < 3; start++) await cluster.advanceUntil((await cluster.restart(1)).lock('l'))
      await cluster.advanceUntil(cluster.node(1).map('m').delete('1'))
      assert.equal(volume!.foreignBytes, taken)
      assert.doesNotMatch(lines.join('\n'), /cannot write/)
      await cluster.advanceUntil(cluster.node(1).map('m').clear())
    }))

  it('refuses new data when it runs out of inodes, but can still log deletes', () =>
    onSmallVolumes({ sizes: [6] }, async ({ cluster, volumes: [volume], lines }) => {
      const node = cluster.node(1)
      await cluster.advanceUntil(burst(20, i => set(node, i, 60_000)))
      volume!.freeInodes = 0
      await cluster.advance(1100)
      await assert.rejects(cluster.advanceUntil(set(node, 0, 60_000)), {
        applied: 'no',
        message: /node 1 has no free inodes; remove/,
      })
      assert.equal(await cluster.advanceUntil(burst(500, i => node.map('m').delete(`${i}`.padEnd(1000)))), 500)
      assert.match(lines.join('\n'), /has no free inodes/)
      assert.doesNotMatch(lines.join('\n'), /cannot write/)
      volume!.freeInodes = undefined
      await cluster.advance(1100)
      await cluster.advanceUntil(set(node, 0, 60_000))
    }))

  it('grants locks after restarts, and keeps its reserved space, when it is out of inodes', () =>
    onSmallVolumes({ sizes: [16] }, async ({ cluster, volumes: [volume] }) => {
      await cluster.advanceUntil(cluster.node(1).lock('l'))
      await cluster.advance(2100)
      volume!.freeInodes = 0
      for (const _ of [1, 2, 3]) await cluster.advanceUntil((await cluster.restart(1)).lock('l', { waitMs: 60_000 }))
      const [, bytes] = /^corosync_state_reserve_bytes (\d+)$/m.exec(await cluster.node(1).health.metrics())!
      assert.ok(Number(bytes) >= 2 ** 20)
    }))

  it('names the full disk as the cause of errors once its reserved space is gone', () =>
    onSmallVolumes({ sizes: [16] }, async ({ cluster, volumes: [volume] }) => {
      const node = cluster.node(1)
      await cluster.advanceUntil(set(node, 'kept', 1))
      await spaceOf(node).volume.release(2 ** 30, 0)
      volume!.fill()
      await assert.rejects(cluster.advanceUntil(set(node, 'new', 100_000)), /disk writes .*on this node: ENOSPC/)
      volume!.takenBytesMin = 1
      const lock = (await cluster.restart(1)).lock('l', { waitMs: 1000 })
      await assert.rejects(cluster.advanceUntil(lock), /not granted within 1000 ms: .*cannot write to disk: ENOSPC/)
      await cluster.advanceUntil(cluster.node(1).map('m').clear())
    }))

  it('causes no refused writes if it is one of three nodes, and catches up after a delete', () =>
    onSmallVolumes({ sizes: [3, 32, 32] }, async ({ cluster }) => {
      const node = cluster.node(1)
      assert.equal(await cluster.advanceUntil(burst(50, i => set(node, i, 60_000))), 50)
      await cluster.advanceUntil(node.map('m').clear())
      await cluster.advanceUntil(node.ready({ waitMs: 20_000 }))
    }))

  it('keeps another voter from stopping, because writes would then be refused', () =>
    onSmallVolumes({ sizes: [32, 32, 32] }, async ({ cluster, volumes: [, , volume] }) => {
      const node = cluster.node(1)
      const reasons = async (nodeId: number) => {
        const verdicts = await cluster.advanceUntil(node.health.stopVerdicts(nodeId))
        return [...new Set(verdicts.flatMap(({ reason }) => reason ?? []))]
      }
      await cluster.advanceUntil(set(node, 0, 100))
      assert.deepEqual(await reasons(2), [])
      volume!.fill()
      await cluster.advance(6000)
      assert.deepEqual(
        [await reasons(2), await reasons(3)],
        [['writes would be refused for lack of space on node 3'], []],
      )
      await cluster.kill(2)
      assert.equal(await cluster.advanceUntil(isStored(set(node, 1, 100))), false)
    }))

  it('catches up on missed writes even if another process takes any large block of space that becomes free', () =>
    onSmallVolumes({ sizes: [8, 8, 8] }, async ({ cluster, volumes: [, , volume] }) => {
      await cluster.advance(1100)
      await cluster.kill(3)
      await cluster.advanceUntil(set(cluster.node(1), 0, 200_000))
      await cluster.kill(2)
      volume!.fill()
      volume!.takenBytesMin = 150_000
      await cluster.advanceUntil((await cluster.restart(3)).map('m').clear())
    }))

  it('keeps every acknowledged write in a random sequence of operations', async () => {
    assert.ok((await runVolumeHistory(1)) > 0)
  })
})

describe('a replica on a full volume, without room for a second snapshot,', () => {
  const REMOVED = /^3: .*outdated one is removed/m

  /** Node 3 has stored ten entries, and has less free space than they take. */
  async function fillNode3({ cluster, volumes }: SmallSite): Promise<void> {
    await cluster.advanceUntil(burst(10, i => set(cluster.node(1), i, 60_000)))
    await cluster.advance(1100)
    await spaceOf(cluster.node(3)).volume.release(2 ** 30, 500_000)
    volumes[2]!.fill()
  }

  it('replaces its outdated snapshot when it is needed for a commit', () =>
    onSmallVolumes({ sizes: [8, 8, 8] }, async site => {
      const { cluster, lines } = site
      await fillNode3(site)
      await cluster.advanceUntil(burst(10, i => set(cluster.node(1), i, 60_000)))
      await cluster.advance(5000)
      assert.doesNotMatch(lines.join('\n'), REMOVED)
      await cluster.kill(2)
      await cluster.advanceUntil(cluster.node(1).map('m').clear())
      assert.match(lines.join('\n'), REMOVED)
      await cluster.advanceUntil((await cluster.restart(3)).map('m').delete('0'))
    }))

  it('recovers from a crash while it replaces its snapshot', () =>
    onSmallVolumes({ sizes: [8, 8, 8] }, async site => {
      const { cluster, lines, volumes } = site
      await fillNode3(site)
      await cluster.advanceUntil(burst(10, i => set(cluster.node(1), i, 60_000)))
      await cluster.advance(5000)
      volumes[2]!.hangsImagesAt = 590_000
      await cluster.kill(2)
      await cluster.advance(60_000)
      assert.match(lines.join('\n'), REMOVED)
      await cluster.kill(3)
      volumes[2]!.hangsImagesAt = Number.POSITIVE_INFINITY
      await cluster.restart(2)
      await cluster.restart(3)
      await cluster.advance(60_000)
      assert.deepEqual(
        volumes[2]!.paths.filter(path => /damaged-state/.test(path)),
        [],
      )
      await cluster.advanceUntil(cluster.node(1).map('m').clear())
      await cluster.advanceUntil(cluster.node(3).ready({ waitMs: 120_000 }))
    }))

  it('keeps the files that the last commit depends on', t =>
    onSmallVolumes({ sizes: [8, 8, 8] }, async site => {
      const { cluster, lines } = site
      await cluster.kill(2)
      await fillNode3(site)
      t.mock.method(spaceOf(cluster.node(1)).services.get('maps')!, 'refusalOf', () => undefined)
      await assert.rejects(cluster.advanceUntil(set(cluster.node(1), 0, 1_000_000)), /disk writes/)
      assert.doesNotMatch(lines.join('\n'), REMOVED)
    }))
})
