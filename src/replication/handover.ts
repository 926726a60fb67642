// Closes a replica without disrupting its group: waits until all members have the state, then announces the departure.
// In: a majority replica and a time limit. Out: pauses, which the driver or the simulator waits for, and the result.

import type { MajorityControl } from './machine/types.js'

const POLL_MS = 5
/** The longest wait for a message to pass through the ring, unless the state is at risk. The ring may be broken. */
const ROTATION_MS = 2000
/** The longest wait for the commit of the entries in the log. A majority of the disks may hang. */
const COMMIT_MS = 500
/** The share of the time limit that a returning voter gets. The rest is for the departure and the last snapshot. */
const RETURN_SHARE = 3 / 4

/**
 * The outcome of a handover. `last`: no other replica has this memory-only state, or too few have this durable one.
 * `timed out`: members still lack it, or cannot know that they have all of it.
 */
export type HandoverResult = 'done' | 'last' | 'timed out'

/** Yields the milliseconds to wait before the next step. */
export type HandoverSteps<Result = HandoverResult> = Generator<number, Result, void>

export interface HandoverOptions {
  /** A monotonic clock, in milliseconds. */
  readonly now: () => number
  readonly timeoutMs: number
  /**
   * A node that has just restarted may not be in the ring yet. The last holder of a state waits this long for the
   * voters that lacked the state when the handover began. If none did, all nodes are stopping at once.
   */
  readonly absentMs: number
  /**
   * Sends a message through the ring, which can take seconds while a restarted node merges. The returned predicate is
   * true once all nodes have the message and all earlier events have been read.
   */
  readonly startProbe: () => () => boolean
  /** Set if a snapshot follows, which should include the entries that other replicas may commit. */
  readonly awaitsCommits?: boolean
}

export function* handOver(replica: MajorityControl, options: HandoverOptions): HandoverSteps {
  const deadline = options.now() + options.timeoutMs
  // Read pending events first: they may show that the other replicas with the state have left.
  if (!replica.hasDeparted || replica.handover === 'last') yield* waitForRing(replica, options, deadline)
  yield* waitForReceivers(replica, options, deadline)
  if (options.awaitsCommits) yield* waitForCommits(replica, options, deadline)
  const { handover } = replica
  replica.depart()
  const hasDeparted = (): boolean => replica.hasDeparted
  yield* waitFor(hasDeparted, options, deadline, ROTATION_MS)
  if (!hasDeparted() && isAtRisk(replica)) {
    yield* waitForRing(replica, options, deadline)
    yield* waitFor(hasDeparted, options, deadline, ROTATION_MS)
    if (!hasDeparted() && handover === 'done' && options.now() >= deadline) return 'timed out'
  }
  return handover === 'busy' ? 'timed out' : handover
}

function* waitFor(isDone: () => boolean, { now }: HandoverOptions, deadline: number, ms: number): HandoverSteps<void> {
  const until = Math.min(deadline, now() + ms)
  while (!isDone() && now() < until) yield 1
}

/**
 * True if an unannounced departure may block the others. For example, 3 has restarted without its state, and 1 closes
 * while a new ring takes 4 s to form. Unless 1 waits for that ring, 2 cannot know that it has all commands of 1.
 */
function isAtRisk({ status }: MajorityControl): boolean {
  // rule: departure-outlasts-ring-change
  return !status.isDurable || status.missingVoters.length > 0
}

function waitForRing(replica: MajorityControl, options: HandoverOptions, deadline: number): HandoverSteps<void> {
  return waitFor(options.startProbe(), options, deadline, isAtRisk(replica) ? options.timeoutMs : ROTATION_MS)
}

/**
 * Suppose that all replicas close together, and only 1 has learned that the last command is committed. After a restart,
 * 2 and 3 would apply it with the code of the next deployment.
 */
function* waitForCommits(replica: MajorityControl, options: HandoverOptions, deadline: number): HandoverSteps<void> {
  const { length } = replica.logProgress
  const isDone = (): boolean => replica.logProgress.committed >= length || !replica.status.isReady
  // This also requests the reports that followers may put off.
  if (!isDone()) replica.nodesReaching(length)
  // rule: close-waits-for-commits
  yield* waitFor(isDone, options, deadline, COMMIT_MS)
}

function* waitForReceivers(replica: MajorityControl, options: HandoverOptions, deadline: number): HandoverSteps<void> {
  const waitMs = replica.status.missingVoters.length > 0 ? options.absentMs : 0
  let absentUntil = options.now() + waitMs
  const returnUntil = options.now() + RETURN_SHARE * options.timeoutMs
  let probe: (() => boolean) | undefined
  for (let now = options.now(); now < deadline; now = options.now()) {
    const { handover } = replica
    // For example, 1 has restarted with a new disk, and needs 2 s after it joins the ring to open its replica. If 2
    // closed meanwhile and lost its disk too, 3 would have the only copy.
    const isAwaited = /* rule: returning-voter-is-awaited */ replica.hasReturningVoter && now < returnUntil
    if (handover === 'done' || (handover === 'last' && (waitMs === 0 || (!isAwaited && probe?.())))) return
    if (handover === 'busy') {
      absentUntil = now + waitMs
      probe = undefined
    } else if (now >= absentUntil) probe ??= options.startProbe()
    yield POLL_MS
  }
}
