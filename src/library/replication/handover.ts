// Closes a replica without disrupting its group: waits until all members have the state, then announces the departure.
// In: a majority replica and a time limit. Out: the result of the wait.

import type { Timers } from '../core/timers.js'
import type { MajorityControl } from './machine/types.js'

const POLL_MS = 5
/** The longest wait for a message to pass through the ring, unless the state is at risk. The ring may be broken. */
const ROTATION_MS = 2000

/**
 * The outcome of a handover. `last`: no other replica has this memory-only state, or too few have this durable one.
 * `timed out`: members still lack it.
 */
export type HandoverResult = 'done' | 'last' | 'timed out'

export interface HandoverOptions {
  readonly timers: Timers
  readonly timeoutMs: number
  /**
   * A node that has just restarted may not be in the ring yet. The last holder of a state waits this long for the
   * voters that lacked the state when the handover began. If none did, all nodes are stopping at once.
   */
  readonly absentMs: number
  /** Resolves once a message has passed through the ring. That can take seconds while a restarted node merges. */
  readonly roundTrip: () => Promise<unknown>
}

export async function handOver(replica: MajorityControl, options: HandoverOptions): Promise<HandoverResult> {
  const { timers } = options
  const deadline = timers.now() + options.timeoutMs
  // Read pending events first: they may show that the other replicas with the state have left.
  if (!replica.hasDeparted || replica.handover === 'last') await waitFor(timers, startProbe(options), deadline)
  await waitForReceivers(replica, options, deadline)
  const { handover } = replica
  replica.depart()
  await waitFor(timers, () => replica.hasDeparted, deadline)
  return handover === 'busy' ? 'timed out' : handover
}

async function waitFor(timers: Timers, isDone: () => boolean, deadline: number): Promise<void> {
  const until = Math.min(deadline, timers.now() + ROTATION_MS)
  while (!isDone() && timers.now() < until) await timers.pause(1)
}

/** Starts a round trip. The returned predicate is true once it is complete and all earlier events have been read. */
function startProbe({ roundTrip, timers }: HandoverOptions): () => boolean {
  let isBack = false
  roundTrip().then(async () => {
    // Membership events arrive through another group, so allow time for them to be read.
    await timers.pause(POLL_MS)
    isBack = true
  })
  return () => isBack
}

async function waitForReceivers(replica: MajorityControl, options: HandoverOptions, deadline: number): Promise<void> {
  const { timers } = options
  const waitMs = replica.status.missingVoters.length > 0 ? options.absentMs : 0
  let absentUntil = timers.now() + waitMs
  let probe: (() => boolean) | undefined
  for (let now = timers.now(); now < deadline; now = timers.now()) {
    const { handover } = replica
    if (handover === 'done' || (handover === 'last' && (waitMs === 0 || probe?.()))) return
    if (handover === 'busy') {
      absentUntil = now + waitMs
      probe = undefined
    } else if (now >= absentUntil) probe ??= startProbe(options)
    await timers.pause(POLL_MS)
  }
}
