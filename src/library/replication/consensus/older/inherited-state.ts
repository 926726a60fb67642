// Adopts the state of the optimistic algorithm, which has no log, at the end of a live upgrade
// (../../upgrade/replica.ts).

import type { ReplicaContext } from '../context.js'
import type { Fingerprint, LogPoint } from '../term.js'

/**
 * `origin` ranks such states: the later ring wins, then the higher command count. A state that will be durable is
 * treated like a leftover log on disk, which continues once all nodes are present.
 */
export function inheritState(
  { kernel, options, rules }: ReplicaContext,
  stateId: Fingerprint,
  origin: Omit<LogPoint, 'length'>,
): void {
  const isLeftover = options.directoryId !== undefined && !rules.isService
  const beginning = { stateId, voters: options.voters, directoryIds: [] }
  kernel.inherit(beginning, { ...origin, length: isLeftover ? 1 : 0 }, !isLeftover)
}
