// Each client watches one map, and sometimes resumes from its last revision. No history here is longer than that of the
// map, so every watch must deliver every change, in order and without a resync.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { Client } from './deployment.js'
import type { Stage } from './stage.js'

/** The changes that a client has received, over all its watches. */
interface Watcher {
  readonly start: number
  readonly revisions: number[]
  readonly copy: Map<string, number | undefined>
  /** Absent while it has no watch. */
  close: (() => Promise<void>) | undefined
}

export class Watches {
  readonly #stage: Stage
  readonly #map: string
  readonly #watchers = new Map<Client, Watcher>()
  readonly #changes = new Map<number, string>()

  constructor(stage: Stage, map: string) {
    this.#stage = stage
    this.#map = map
  }

  async watch(client: Client): Promise<void> {
    const stage = this.#stage
    const map = client.cluster.map<number>(this.#map)
    const known = this.#watchers.get(client)
    if (known?.close !== undefined) return stage.prng.chance(0.3) ? known.close() : undefined
    const watch = await map.watch('', known && { afterRevision: known.revisions.at(-1) ?? known.start }).catch(expected)
    if (known !== undefined) stage.count('resumed watches')
    const watcher = known ?? { start: watch.revision, revisions: [], copy: new Map(watch.entries), close: undefined }
    this.#watchers.set(client, watcher)
    watcher.close = () => watch.stop()
    const follow = async (): Promise<void> => {
      for await (const { key, value, before, revision, isResync } of watch) {
        const what = `the watch of ${client.name}`
        const change = `${key} = ${value}`
        assert.ok(!isResync, `${what} gets a resync within the history`)
        assert.ok(revision > (watcher.revisions.at(-1) ?? watcher.start), `${what} gets a change out of order`)
        assert.equal(before, watcher.copy.get(key), `${what} skips a change of ${key}`)
        assert.equal(this.#changes.get(revision) ?? change, change, `revision ${revision} stands for two changes`)
        this.#changes.set(revision, change)
        watcher.revisions.push(revision)
        watcher.copy.set(key, value)
        stage.count('watched changes')
      }
    }
    follow()
      .catch(expected)
      .catch(error => error instanceof ClusterError || stage.scheduler.fail(error))
      .then(() => {
        watcher.close = undefined
      })
  }

  /** To be called at rest, with the revisions of acknowledged writes. */
  verify(acknowledged: Iterable<number>): void {
    const all = [...new Set([...this.#changes.keys(), ...acknowledged])]
    for (const [client, { start, revisions, close }] of this.#watchers) {
      const isOpen = close !== undefined && client.host.client === client
      const end = isOpen ? Number.POSITIVE_INFINITY : (revisions.at(-1) ?? start)
      const missed = all.find(revision => revision > start && revision <= end && !revisions.includes(revision))
      assert.equal(missed, undefined, `the watch of ${client.name} skips revision ${missed}`)
    }
  }
}

function expected(error: Error): never {
  assert.notEqual(error.name, 'RevisionUnavailableError', `a watch cannot resume within the history: ${error.message}`)
  throw error
}
