// Raises logs to the feature level or version that this process supports, in spite of holds. In: replicas of services
// or of the application. Out: the names of those that have switched, or a refusal that names the nodes.

import { CsError } from '../base/cs-errors.js'
import { ClosedError, ClusterError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { isUpgrade } from './consensus/feature-rules.js'
import type { ReplicaDriver } from './driver.js'
import type { MajorityControl, UpgradeState } from './machine/types.js'

const POLL_MS = 25
/** How long replicas that have just started may take to receive the state, before a finalize is refused. */
const CHECK_MS = 3000
/** How long the switch may take. Each voter writes a snapshot of each log. */
const SWITCH_MS = 120_000

export interface UpgradingReplica {
  readonly driver: Pick<ReplicaDriver<unknown>, 'algorithm' | 'presence'> | undefined
  /** Why it is not active; undefined if it is. */
  readonly blockingReason: string | undefined
}

export type NamedReplica = readonly [name: string, replica: UpgradingReplica]

/** Turns the reason of each replica into lines of text. */
export type ReasonLines = (reasons: readonly (readonly [name: string, reason: string])[]) => readonly string[]

/** `current` returns the latest driver of an application's replica. */
export function upgradingApplication(current: () => ReplicaDriver<unknown>): UpgradingReplica {
  return {
    get driver() {
      return current()
    },
    get blockingReason() {
      const driver = current()
      if (driver.isClosed) return driver.closeError().message
      const { state, blockingReason } = driver.algorithm
      return state === 'active' ? undefined : (blockingReason?.text ?? 'this replica does not have the state yet')
    },
  }
}

export function isUpgradePending({ featureLevel, supportedLevel, version, supportedVersion }: UpgradeState): boolean {
  return isUpgrade(featureLevel, supportedLevel) || (version ?? 0) < (supportedVersion ?? 0)
}

/** Rejects, and changes nothing, unless all replicas can switch. The switch of one already rules out a rollback. */
export async function checkFinalize(
  cluster: ClusterHandle,
  replicas: readonly NamedReplica[],
  toLines: ReasonLines,
): Promise<void> {
  // A node that was just partitioned still sees all voters, so this waits for the new ring.
  await Promise.all(replicas.map(([, { driver }]) => driver?.presence.reachAll()))
  const check = async (timeoutMs: number, reasonOf: typeof whyNotFinalize): Promise<void> => {
    const refused = await lastingReasons(cluster, replicas, timeoutMs, reasonOf)
    if (refused.length > 0) throw finalizeRefusal(toLines(refused).join('; '))
  }
  await check(CHECK_MS, whyNotFinalize)
  const behind = replicas.filter(([, replica]) => !hasSwitched(replica))
  const trials = new Map(behind.map(([, replica]) => [replica, controlOf(replica)?.tryUpgrade()]))
  await check(SWITCH_MS, replica => (trials.get(replica)?.() === false ? 'its snapshot() has not finished' : undefined))
  await check(CHECK_MS, whyNotFinalize)
}

/** Resolves with the replicas that have switched, once that is committed and stored. */
export async function finalizeReplicas(
  cluster: ClusterHandle,
  replicas: readonly NamedReplica[],
  toLines: ReasonLines,
): Promise<readonly string[]> {
  await checkFinalize(cluster, replicas, toLines)
  const behind = replicas.filter(([, replica]) => !hasSwitched(replica))
  const watches = new Map<UpgradingReplica, ReturnType<MajorityControl['watchStored']>>()
  const unfinished = await lastingReasons(cluster, replicas, SWITCH_MS, replica => {
    const control = controlOf(replica)
    if (control === undefined || !hasSwitched(replica)) {
      // Repeat the request, because a change of the members voids it.
      control?.finalize()
      return whyNotFinalize(replica) ?? 'the switch is not committed'
    }
    if (!control.status.isDurable) return undefined
    if (watches.get(replica)?.() === false || !watches.has(replica)) watches.set(replica, control.watchStored())
    return watches.get(replica)?.() ? undefined : 'the switch is not on a majority of the disks'
  })
  if (unfinished.length === 0) return behind.map(([name]) => name)
  const advice = 'the switch may have happened in part or in full, so do not roll back, and finalize again'
  throw new ClusterError(CsError.TIMEOUT, `the upgrade is not finalized (${toLines(unfinished).join('; ')}); ${advice}`)
}

/** Polls until `reasonOf` returns undefined for all replicas. Resolves with the reasons that remain at the timeout. */
async function lastingReasons(
  { context }: ClusterHandle,
  replicas: readonly NamedReplica[],
  timeoutMs: number,
  reasonOf: (replica: UpgradingReplica) => string | undefined,
): Promise<Parameters<ReasonLines>[0]> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    if (context.departure.isClosed) throw new ClosedError('the cluster')
    const reasons = replicas.flatMap(([name, replica]) => {
      const reason = reasonOf(replica)
      return reason === undefined ? [] : [[name, reason] as const]
    })
    if (reasons.length === 0 || waitedMs >= timeoutMs) return reasons
    await context.timers.pause(POLL_MS)
  }
}

function controlOf(replica: UpgradingReplica): MajorityControl | undefined {
  return replica.driver?.algorithm.control
}

function hasSwitched(replica: UpgradingReplica): boolean {
  const state = controlOf(replica)?.upgrade
  return state !== undefined && !isUpgradePending(state)
}

function whyNotFinalize(replica: UpgradingReplica): string | undefined {
  const state = controlOf(replica)?.upgrade
  return replica.blockingReason ?? (state === undefined ? 'an election is in progress' : state.finalizeRefusal)
}

export function finalizeRefusal(reason: string): ClusterError {
  const error = new ClusterError(CsError.TRY_AGAIN, `cannot finalize the upgrade: ${reason}`)
  error.applied = 'no'
  return error
}
