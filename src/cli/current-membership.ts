import type { Quorum, QuorumMembership } from '../library/core/quorum.js'

/** The membership as it is; undefined when the tracking ends before the daemon has told one. */
export async function currentMembership(quorum: Quorum): Promise<QuorumMembership | undefined> {
  const events = await quorum.track()
  for await (const event of events) {
    if (event.type !== 'nodes') continue
    await events.stop()
    return event
  }
  return undefined
}
