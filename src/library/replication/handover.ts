// Closes a replica without cost to its group: waits until the members that lack the state have it, then announces the
// departure. In: a majority replica and a time limit. Out: how the wait has ended.

import { setTimeout as pause } from 'node:timers/promises'
import type { MajorityControl } from './machine/types.js'

const POLL_MS = 5
/** The announcement takes one rotation of the token. If the ring is broken, waiting longer than this is of no use. */
const DEPARTURE_MS = 2000

/** `last`: no other replica has this memory-only state. `timed out`: members still lack the state. */
export type HandoverResult = 'done' | 'last' | 'timed out'

export interface HandoverOptions {
  readonly timeoutMs: number
  /**
   * A node that has just restarted may not be in the ring yet. The last holder of a state waits this long for the voters
   * that lacked the state when the handover began. If none did, all nodes are stopping at once.
   */
  readonly absentMs: number
  /** Resolves when the ring works. A merge with a restarted node can take seconds. */
  readonly roundTrip: () => Promise<void>
}

export async function handOver(replica: MajorityControl, options: HandoverOptions): Promise<HandoverResult> {
  const deadline = performance.now() + options.timeoutMs
  await waitForReceivers(replica, options, deadline)
  const { handover } = replica
  const until = Math.min(deadline, performance.now() + DEPARTURE_MS)
  replica.depart()
  while (!replica.hasDeparted && performance.now() < until) await pause(1)
  return handover === 'busy' ? 'timed out' : handover
}

async function waitForReceivers(replica: MajorityControl, options: HandoverOptions, deadline: number): Promise<void> {
  const waitMs = replica.status.missingVoters.length > 0 ? options.absentMs : 0
  let absentUntil = performance.now() + waitMs
  let probe: { isBack: boolean } | undefined
  for (let now = performance.now(); now < deadline; now = performance.now()) {
    const { handover } = replica
    if (handover === 'done' || (handover === 'last' && (waitMs === 0 || probe?.isBack))) return
    if (handover === 'busy') {
      absentUntil = now + waitMs
      probe = undefined
    } else if (now >= absentUntil && probe === undefined) {
      const sent = { isBack: false }
      probe = sent
      // The events of the other group, which has the new members, are read within the next pause.
      options.roundTrip().then(async () => {
        sent.isBack = await pause(POLL_MS, true)
      })
    }
    await pause(POLL_MS)
  }
}
