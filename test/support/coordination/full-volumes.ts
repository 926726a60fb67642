// Seeded histories of a test cluster on small volumes: bursts of writes, overwrites, jobs and locks, while nodes
// restart and another program fills the volumes. Only writes that store data may be refused, and a cleared state
// accepts them.

import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { memoryOf } from '../../../src/connection/core/node-memory.js'
import { spaceOf } from '../../../src/coordination/quota/service-space.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { ReplicaDirectory } from '../../../src/replication/storage/directory.js'
import type { StorageFiles } from '../../../src/replication/storage/files.js'
import { VolumeFiles } from '../../../src/replication/storage/volume-files.js'
import { Prng } from '../../../src/sim/prng.js'
import { createTestCluster, type TestCluster } from '../../../src/testing/test-cluster.js'
import { TestNode } from '../../../src/testing/test-node.js'

const MIB = 2 ** 20
const PAGE_BYTES = 4096

class SmallVolume {
  /** The bytes of another program. */
  foreignBytes = 0
  /** The other program takes freed space of at least this size at once. */
  takenBytesMin = Number.POSITIVE_INFINITY
  /** The other program also takes the free space before each write to an image beyond that size. */
  starvesLargeImages = false
  /** A write that takes an image to this size never returns. */
  hangsImagesAt = Number.POSITIVE_INFINITY
  freeInodes: number | undefined
  readonly #mounted = new Map<string, StorageFiles>()
  readonly #totalBytes: number
  readonly #sizes = new Map<string, number>()

  constructor(totalBytes: number) {
    this.#totalBytes = totalBytes
  }

  get freeBytes(): number {
    return [...this.#sizes.values()].reduce((free, bytes) => free - bytes, this.#totalBytes - this.foreignBytes)
  }

  get paths(): string[] {
    return [...this.#sizes.keys()]
  }

  fill(): void {
    this.foreignBytes += this.freeBytes
  }

  /** `delay` is the duration of a write to an image. */
  mount(files: StorageFiles, delay: () => Promise<void>): StorageFiles {
    this.#mounted.set(files.path, files)
    const sizeOf = (name: string): number => this.#sizes.get(`${files.path}/${name}`) ?? 0
    const resize = (name: string, length: number): void => {
      // A killed node closes a copy of its files, which is not on this volume.
      if (this.#mounted.get(files.path) !== files) return
      const bytes = Math.ceil(length / PAGE_BYTES) * PAGE_BYTES
      if (bytes - sizeOf(name) > this.freeBytes) throw noSpace()
      const freedBytes = sizeOf(name) - bytes
      this.#sizes.set(`${files.path}/${name}`, bytes)
      if (freedBytes >= this.takenBytesMin) this.fill()
    }
    const own: Partial<StorageFiles> = {
      space: async () => ({
        freeBytes: this.freeBytes,
        totalBytes: this.#totalBytes,
        freeInodes: this.freeInodes,
      }),
      remove: name => files.remove(name).then(() => resize(name, 0)),
      rename: async (from, to) => {
        await files.rename(from, to)
        this.#sizes.set(`${files.path}/${to}`, sizeOf(from)).delete(`${files.path}/${from}`)
      },
      open: async name => {
        if (this.freeInodes === 0 && !(await files.list()).includes(name)) throw noSpace()
        const file = await files.open(name)
        return {
          write: async (bytes, at) => {
            if (name.startsWith('state-') && bytes.length > PAGE_BYTES) await delay()
            if (this.starvesLargeImages && name.startsWith('state-') && at >= this.takenBytesMin) this.fill()
            resize(name, Math.max(sizeOf(name), at + bytes.length))
            await file.write(bytes, at)
            if (name.startsWith('state-') && sizeOf(name) >= this.hangsImagesAt) await new Promise(() => {})
          },
          truncate: length => file.truncate(length).then(() => resize(name, length)),
          sync: () => file.sync(),
          close: () => file.close(),
        }
      },
    }
    const bound = (member: unknown): unknown => (typeof member === 'function' ? member.bind(files) : member)
    return new Proxy(files, { get: (_, key: keyof StorageFiles) => own[key] ?? bound(files[key]) })
  }
}

function noSpace(): Error {
  return Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
}

export interface SmallSite {
  readonly cluster: TestCluster
  readonly volumes: readonly SmallVolume[]
  readonly lines: readonly string[]
}

interface SiteOptions {
  /** For each node: the size of its volume in MiB, and its quota at its next start. */
  readonly sizes: readonly number[]
  readonly quotas?: readonly (number | undefined)[]
  /** The memory of each node in MiB, at its next start. */
  readonly memories?: readonly number[]
  readonly imageWriteMs?: () => number
}

export async function onSmallVolumes(options: SiteOptions, run: (site: SmallSite) => Promise<void>): Promise<void> {
  const { sizes, quotas, imageWriteMs } = options
  const volumes = sizes.map(size => new SmallVolume(size * MIB))
  const nodes = new Map<number, Cluster>()
  const lines: string[] = []
  const [{ startServices }, { open }] = [TestNode.prototype, ReplicaDirectory]
  mock.method(TestNode.prototype, 'startServices', function (this: TestNode, names: readonly string[]) {
    nodes.set(this.cluster.nodeId, this.cluster)
    spaceOf(this.cluster).quotaBytes = quotas?.[this.cluster.nodeId - 1]
    memoryOf(this.cluster).set((options.memories?.[this.cluster.nodeId - 1] ?? Number.POSITIVE_INFINITY) * MIB)
    return startServices.call(this, names)
  })
  mock.method(ReplicaDirectory, 'open', (...[files, setup]: Parameters<typeof open>) => {
    const { nodeId } = setup.self
    const { volume } = spaceOf(nodes.get(nodeId)!)
    const delay = async (): Promise<void> => imageWriteMs && volume.timers.pause(imageWriteMs())
    const space = new VolumeFiles(volumes[nodeId - 1]!.mount(files, delay), volume, files.path === 'maps')
    return open(space, { ...setup, space, replacesDamaged: true, timers: volume.timers })
  })
  const cluster = await createTestCluster({
    nodes: sizes.length,
    log: ({ message }, nodeId) => lines.push(`${nodeId}: ${message}`),
  })
  try {
    await run({ cluster, volumes, lines })
  } finally {
    await cluster.close()
    mock.reset()
  }
}

/** True if the write was acknowledged, false if it was refused for lack of space. */
export function isStored(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    error => (error.code === 'CS_ERR_NO_RESOURCES' && error.applied === 'no' ? false : Promise.reject(error)),
  )
}

/** Resolves with the number of refused writes. */
export async function runVolumeHistory(seed: number): Promise<number> {
  const prng = new Prng(seed, 'volumes')
  const sizes = prng.pick([[8], [12], [8, 8], [8, 8, 8], [6, 8, 10], [4, 12, 12]])
  const story = [`seed ${seed}, volumes of ${sizes} MiB`]
  let refusals = 0
  await onSmallVolumes({ sizes, imageWriteMs: () => prng.pick([1, 1, 30]) }, async ({ cluster, volumes, lines }) => {
    const node = (): Cluster => prng.pick(cluster.nodes)
    const lengths = new Map<string, number>()
    let jobs = 0
    const all = (count: number, call: (i: number) => Promise<unknown>): Promise<unknown> =>
      cluster.advanceUntil(Promise.all(Array.from({ length: count }, (_, i) => call(i))))
    const set = async (key: string, length: number): Promise<void> => {
      if (await isStored(node().map('m', { bytes: true }).set(key, new Uint8Array(length)))) lengths.set(key, length)
      else refusals++
    }
    const put = async (): Promise<void> => {
      if (await isStored(node().queue('q', { bytes: true }).put(new Uint8Array(40_000)))) jobs++
      else refusals++
    }
    const steps: Record<string, () => unknown> = {
      burst: () => all(60, i => set(`${story.length}/${i}`, prng.int(prng.chance(0.05) ? 600_000 : 80_000))),
      mixed: () => all(80, i => (i % 2 === 0 ? put() : set(`${story.length}/${i}`, 40_000))),
      overwrite: () => all(3, () => Promise.all([...lengths].map(entry => set(...entry)))),
      delete: () =>
        all(1, () =>
          Promise.all(
            [...lengths.keys()].map(key => prng.chance(0.5) && lengths.delete(key) && node().map('m').delete(key)),
          ),
        ),
      work: async () => {
        await all(jobs, async () => (await node().queue('q', { bytes: true }).take()).done())
        jobs = 0
      },
      locks: () => all(100, async i => (await node().lock(`${i}`.padEnd(200))).release()),
      idle: () => cluster.advance(prng.int(3000)),
      restart: async () => {
        const { nodeId } = node()
        await cluster.kill(nodeId)
        await cluster.advance(1000)
        await cluster.restart(nodeId)
      },
      fill: async () => {
        // The reserve grows back within a second.
        await cluster.advance(1100)
        for (const volume of volumes) if (volume.foreignBytes === 0 && prng.chance(0.8)) volume.fill()
      },
      free: () => {
        for (const volume of volumes) volume.foreignBytes = 0
      },
    }
    try {
      for (const name of ['burst', ...Array.from({ length: 10 }, () => prng.pick(Object.keys(steps))), 'work']) {
        story.push(name)
        await steps[name]!()
      }
      for (const each of cluster.nodes) {
        const entries = await cluster.advanceUntil(each.map('m', { bytes: true }).entries())
        assert.deepEqual(new Map([...entries].map(([key, value]) => [key, value.length])), lengths)
      }
      await cluster.advanceUntil(node().map('m').clear())
      steps.free!()
      await cluster.advance(1100)
      await cluster.advanceUntil(node().map('m', { bytes: true }).set('last', new Uint8Array(200_000)))
      await all(sizes.length, i => cluster.node(i + 1).ready({ waitMs: 20_000 }))
    } catch (cause) {
      throw new Error(
        `${story.join(', ')}: ${cause}\n${lines
          .filter(line => /replica/.test(line))
          .slice(-6)
          .join('\n')}`,
        { cause },
      )
    }
  })
  return refusals
}
