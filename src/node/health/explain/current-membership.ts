import type { Quorum, QuorumMembership } from '../../../connection/core/quorum.js'

/** Returns the current membership, or undefined if tracking ends before the daemon reports one. */
export async function currentMembership(quorum: Quorum): Promise<QuorumMembership | undefined> {
  const events = await quorum.track()
  for await (const event of events) {
    if (event.type !== 'nodes') continue
    await events.stop()
    return event
  }
  return undefined
}
