// How many events may wait for a program (spec: ais 5.6). In: a cluster. Out: the keys of the section `event` in its
// configuration, as openais had them, or the defaults.

import type { ClusterHandle } from '../../core/handle.js'

export interface UnreadEventLimits {
  readonly size: number
  /** With fewer, a full queue takes events again. */
  readonly resume: number
}

const SIZE = 1000

/** A map that this program may not read counts as one without these keys. */
export async function unreadEventLimits({ cmap }: ClusterHandle): Promise<UnreadEventLimits> {
  const [size = SIZE, resume = Math.ceil(size / 2)] = await Promise.all(
    ['event.delivery_queue_size', 'event.delivery_queue_resume'].map(async key => {
      const value = Number((await cmap.get(key).catch(() => undefined))?.value)
      return Number.isSafeInteger(value) && value > 0 ? value : undefined
    }),
  )
  return { size, resume: Math.min(resume, size) }
}
