// Keeps a copy of some keys of the daemon's configuration map. In: a prefix. Out: all its keys, after each change.

import { setTimeout as pause } from 'node:timers/promises'
import type { ConfigurationMap } from '../../connection/core/cmap.js'
import type { MapValue } from '../../engine/config/map.js'

const RETRY_MS = 1000

export interface KeyFollower {
  /** Gets no keys while they are unknown. */
  update(keys: ReadonlyMap<string, MapValue>): void
}

/** Resolves after the first update, or rejects. After a later failure, it starts again until `signal` aborts. */
export async function followKeys(
  cmap: ConfigurationMap,
  prefix: string,
  follower: KeyFollower,
  { signal, log }: { readonly signal: AbortSignal; readonly log: (line: string) => void },
): Promise<void> {
  const changes = await cmap.trackInternally(prefix, { prefix: true })
  const keys = new Map<string, MapValue>()
  try {
    for await (const [key, value] of cmap.entries(prefix)) keys.set(key, value)
  } catch (error) {
    await changes.stop()
    throw error
  }
  follower.update(keys)
  const follow = async (): Promise<void> => {
    for await (const { key, after } of changes) {
      if (after === undefined) keys.delete(key)
      else keys.set(key, after)
      follower.update(keys)
    }
  }
  const restart = async ({ message }: Error): Promise<void> => {
    follower.update(new Map())
    await pause(RETRY_MS, undefined, { ref: false })
    if (signal.aborted) return
    log(`The keys ${prefix}* are ignored until they can be read again: ${message}.`)
    followKeys(cmap, prefix, follower, { signal, log }).catch(restart)
  }
  follow().catch(restart)
}
