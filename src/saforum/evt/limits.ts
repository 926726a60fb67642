// The `event` section of the cluster's configuration: the limits on a client's queue of unread events, as in openais
// (spec: ais 5.6), and pipelining.

import type { ClusterHandle } from '../../connection/core/handle.js'

export interface UnreadEventLimits {
  readonly size: number
  /** A full queue accepts events again when its length drops below this. */
  readonly resume: number
}

export const PIPELINING_KEY = 'event.pipelining'
const SIZE = 1000

/** Reads the limits. Uses the defaults if this process may not read the configuration map. */
export async function unreadEventLimits({ cmap }: ClusterHandle): Promise<UnreadEventLimits> {
  const [size = SIZE, resume = Math.ceil(size / 2)] = await Promise.all(
    ['event.delivery_queue_size', 'event.delivery_queue_resume'].map(async key => {
      const value = Number((await cmap.get(key).catch(() => undefined))?.value)
      return Number.isSafeInteger(value) && value > 0 ? value : undefined
    }),
  )
  return { size, resume: Math.min(resume, size) }
}
