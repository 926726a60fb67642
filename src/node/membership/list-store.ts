// The committed node list: one entry in the maps service, which every cluster has from its first start. In: functions
// that compute the next list. Out: committed lists. Reading the local copy does not count as a use of the service.

import { encodeWith, recordOf, tryDecodeWith, U53, versioned } from '../../connection/codecs/codecs.js'
import { CommandOutdatedError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { NODE_LIST_MAP } from '../../coordination/maps/commands.js'
import type { VersionedValue } from '../../coordination/maps/history.js'
import { mapsOf } from '../../coordination/maps/replica.js'
import type { MapTable } from '../../coordination/maps/state.js'
import { LIST_RECORD, type NodeList } from './node-list.js'

const KEY = 'list'
/** `restoredAt` ties the entry to its cluster: a backup has the entry too, but may be restored on other nodes. */
const ENTRY = versioned(1, 'the node list', recordOf({ restoredAt: U53, list: LIST_RECORD }))

/** The list in these maps; undefined before its first change. `restoredAt` is 0 if the cluster was never restored. */
export function listIn(maps: Pick<MapTable, 'find'>, restoredAt: number): NodeList | undefined {
  return listOf(maps.find(NODE_LIST_MAP, KEY), restoredAt)
}

function listOf(entry: VersionedValue | undefined, restoredAt: number): NodeList | undefined {
  const value = entry && tryDecodeWith(ENTRY, entry.value)
  return value?.restoredAt === restoredAt ? value.list : undefined
}

export class ListStore {
  readonly #cluster: ClusterHandle

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** The list in this node's replica, which may be stale. */
  get local(): NodeList | undefined {
    const { replica } = mapsOf(this.#cluster)
    return replica.isActive ? listIn(replica.machine, this.#restoredAt) : undefined
  }

  get isActive(): boolean {
    return mapsOf(this.#cluster).replica.isActive
  }

  /** The voters and the era of the log. */
  get log(): { readonly voters: readonly number[]; readonly era: number } {
    const { driver } = mapsOf(this.#cluster).replica
    return { voters: driver?.algorithm.voters ?? [], era: driver?.status.era ?? 0 }
  }

  /**
   * Commits the result of `next`, unless that is undefined. `next` is called again after a conflict or a lost result,
   * so it must be idempotent. Resolves with the list that is committed then.
   */
  async change(next: (committed: NodeList | undefined) => NodeList | undefined): Promise<NodeList | undefined> {
    let result: NodeList | undefined
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array } | undefined => {
      const committed = listOf(entry, this.#restoredAt)
      const list = next(committed)
      result = list ?? committed
      return list && { value: encodeWith(ENTRY, { restoredAt: this.#restoredAt, list }).slice() }
    }
    for (;;) {
      try {
        await mapsOf(this.#cluster).service.modify(NODE_LIST_MAP, KEY, decide, {})
        return result
      } catch (error) {
        // Without a majority, the read of the next attempt fails, which ends the loop.
        if (!(error instanceof ResultUnknownError || error instanceof CommandOutdatedError)) throw error
        await mapsOf(this.#cluster)
          .replica.sync()
          .catch(() => Promise.reject(error))
      }
    }
  }

  get #restoredAt(): number {
    return mapsOf(this.#cluster).replica.driver?.status.restoredAt ?? 0
  }
}
