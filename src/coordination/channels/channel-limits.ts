// Limits the channels that clients on the network keep open. Each is a process group, which every node stores and
// exchanges at each membership change. In: the names that a connection opens. Out: an error.

import { CsError } from '../../base/cs-errors.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'

export const CONNECTION_CHANNELS_MAX = 1024
export const SERVER_CHANNELS_MAX = 8192

/** The number of handles of each channel. */
type HandleCounts = Map<string, number>

const SERVER_CHANNELS = new FeatureKey<HandleCounts>()

function checkRoom(counts: HandleCounts, name: string, max: number, who: string): void {
  if (counts.size < max || counts.has(name)) return
  throw new ClusterError(CsError.NO_RESOURCES, `${who} may have at most ${max} channels open over the network`)
}

/** Counts a handle until the returned function is called. */
export function reserveChannel(session: CallSession, name: string): () => void {
  if (session.credential === undefined) return () => {}
  const { own } = session.state('channels', () => ({ own: new Map<string, number>(), close: (): void => {} }))
  const all = session.cluster.context.feature(SERVER_CHANNELS, () => new Map())
  checkRoom(own, name, CONNECTION_CHANNELS_MAX, 'a client')
  checkRoom(all, name, SERVER_CHANNELS_MAX, 'all clients of a server')
  const add = (change: number): void => {
    for (const counts of [own, all]) {
      const count = (counts.get(name) ?? 0) + change
      if (count === 0) counts.delete(name)
      else counts.set(name, count)
    }
  }
  add(1)
  return () => add(-1)
}
