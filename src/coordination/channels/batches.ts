// What servers and clients both know of events that are published in one call (spec: coordination-calls 6).

import { type ClusterError, ResultUnknownError } from '../../connection/core/errors.js'

/** The server sends them without a pause, so other clients wait for that many. */
export const BATCH_EVENTS_MAX = 256
/** Counted for each event in addition to its value, so that a limit on bytes also bounds the number of events. */
const EVENT_OVERHEAD_BYTES = 64

export function sizeOfPublication(value: { readonly length: number }): number {
  return EVENT_OVERHEAD_BYTES + value.length
}

/** Resolves when all events are accepted. Its error has `applied: 'no'` only if that is true of each one. */
export async function allAccepted(sends: readonly Promise<unknown>[]): Promise<void> {
  try {
    await Promise.all(sends)
  } catch (error) {
    const results = await Promise.allSettled(sends)
    const { applied, message } = error as ClusterError
    if (results.every(result => result.status === 'rejected' && result.reason.applied === applied)) throw error
    throw Object.assign(new ResultUnknownError('unknown', message), { cause: error })
  }
}
