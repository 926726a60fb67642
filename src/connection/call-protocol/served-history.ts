// The field `history` of the call protocol (spec: calls 5): which history a server serves, and which earlier ones that
// has superseded by a forced recovery or a restore.

/** By service: the ids of the superseded histories, oldest first, and then that of the served one. */
export type HistoryIds = Readonly<Record<string, readonly string[]>>

export interface ServedHistory {
  /** Only the services that have a majority at this moment. */
  readonly services: HistoryIds
  readonly voters: readonly number[]
  /** The nodes that hold this history now, and are in the sender's ring. */
  readonly holders: readonly number[]
}

/** Two histories are compared by these services. */
export const DATA_SERVICES: readonly string[] = ['maps', 'queues']
/**
 * These count only if no data service can be compared. The history of the locks also changes at each restart of a
 * majority, and on both sides of a forced recovery.
 */
export const OTHER_SERVICES: readonly string[] = ['locks', 'events']

/** Undefined for a message without the field, or with a malformed one. */
export function servedHistoryIn(message: { readonly history?: unknown }): ServedHistory | undefined {
  if (message.history === undefined) return undefined
  const { services, voters, holders } = (message.history ?? {}) as Partial<ServedHistory>
  const isListOf = (type: string, list: unknown): boolean =>
    Array.isArray(list) && list.length > 0 && list.every(item => typeof item === type)
  const known = [...DATA_SERVICES, ...OTHER_SERVICES].filter(service => isListOf('string', services?.[service]))
  if (known.length === 0 || !isListOf('number', voters) || !isListOf('number', holders)) return undefined
  return {
    services: Object.fromEntries(known.map(name => [name, services![name]!])),
    voters: voters!,
    holders: holders!,
  }
}
