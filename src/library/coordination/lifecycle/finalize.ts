// Switches all coordination services to the feature level of this release, in spite of a hold. In: the replicas of
// this process, or the coordination server. Out: the services that have switched, or a refusal that names the nodes.

import { CsError } from '../../../base/cs-errors.js'
import { PACKAGE_VERSION } from '../../../base/version.js'
import { ClosedError, ClusterError, ConnectionLostError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { nodesInWords } from '../../core/members.js'
import { FEATURE_LEVEL, isUpgrade } from '../../replication/consensus/feature-rules.js'
import type { MajorityControl } from '../../replication/machine/types.js'
import { UNKNOWN_VERSION } from '../../replication/majority/upgrade-status.js'
import { FINALIZE_QUERY, SERVER_VERSION } from '../common/server-frames.js'
import { linesByText } from '../replica/service-status.js'
import { askServer, type ServerStatus, type UpgradeStatus } from '../server-connection/server-requests.js'
import { SERVER_IS_DOWN } from './server-choice.js'
import type { AnyServiceReplica } from './service-replica.js'

const POLL_MS = 25
/** How long replicas that have just started may take to receive the state, before a finalize is refused. */
const CHECK_MS = 3000
/** How long the switch may take. Each voter writes a snapshot of each service. */
const SWITCH_MS = 120_000

export type NamedReplica = readonly [service: string, replica: AnyServiceReplica]

export async function finalizeOnServer(
  cluster: ClusterHandle,
  status: Partial<ServerStatus>,
): Promise<readonly string[]> {
  if (status.upgrade === undefined)
    throw refusal(`the coordination server on node ${cluster.nodeId} does not report its feature levels`)
  checkServerRelease(status.upgrade)
  const request = { kind: 'open', version: SERVER_VERSION, service: FINALIZE_QUERY } as const
  const reply = await askServer(cluster.context.serverSocket!, request, AbortSignal.timeout(2 * SWITCH_MS))
  if (reply?.kind === 'finalized') return reply.services
  throw reply?.kind === 'failed' ? reply.error : new ConnectionLostError(SERVER_IS_DOWN)
}

/**
 * Throws if this is the status of a server of an older release. It knows no higher level, so it would report success,
 * or switch to its own level. The latter is right only if every node runs that release.
 */
export function checkServerRelease(services: readonly UpgradeStatus[]): void {
  if (!services.some(({ supportedLevel }) => isUpgrade(supportedLevel, FEATURE_LEVEL))) return
  const versions = new Set(services.flatMap(({ nodes }) => nodes).map(({ version }) => version))
  const isPending = services.some(({ featureLevel, supportedLevel }) => isUpgrade(featureLevel, supportedLevel))
  if (isPending && versions.size === 1 && !versions.has(UNKNOWN_VERSION)) return
  const nodesByVersion = new Map<string, Set<number>>()
  for (const { nodeId, version } of services.flatMap(({ nodes }) => nodes))
    if (version !== PACKAGE_VERSION) nodesByVersion.set(version, (nodesByVersion.get(version) ?? new Set()).add(nodeId))
  const facts = Array.from(nodesByVersion, ([version, ids]) => {
    const nodes = nodesInWords([...ids].sort((a, b) => a - b))
    if (version === UNKNOWN_VERSION) return `the version of ${nodes}, which may be down, is unknown`
    return `${nodes} ${ids.size === 1 ? 'runs' : 'run'} version ${version}`
  })
  const advice = `every node must run version ${PACKAGE_VERSION}`
  throw refusal(`${facts.join('; ') || 'the server runs an older release'}; ${advice}`)
}

/** Resolves with the services that have switched, once that is committed and stored. */
export async function finalizeReplicas(
  cluster: ClusterHandle,
  replicas: readonly NamedReplica[],
): Promise<readonly string[]> {
  if (replicas.length === 0) throw refusal('no coordination service runs on any node')
  // A node that was just partitioned still sees all voters, so this waits for the new ring.
  await Promise.all(replicas.map(([, { driver }]) => driver?.presence.reachAll()))
  // Check all services first, because the switch of one already rules out a rollback.
  const refused = await lastingReasons(cluster, replicas, CHECK_MS, whyNotFinalize)
  if (refused !== undefined) throw refusal(refused)
  const behind = replicas.filter(([, replica]) => !hasSwitched(replica))
  const watches = new Map<AnyServiceReplica, ReturnType<MajorityControl['watchStored']>>()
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
  if (unfinished === undefined) return behind.map(([service]) => service)
  const advice = 'some services may have switched, so do not roll back, and finalize again'
  throw new ClusterError(CsError.TIMEOUT, `the upgrade is not finalized (${unfinished}); ${advice}`)
}

/** Polls until `reasonOf` returns undefined for all replicas. Resolves with the reasons that remain at the timeout. */
async function lastingReasons(
  { context }: ClusterHandle,
  replicas: readonly NamedReplica[],
  timeoutMs: number,
  reasonOf: (replica: AnyServiceReplica) => string | undefined,
): Promise<string | undefined> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    if (context.departure.isClosed) throw new ClosedError('the cluster')
    const reasons = replicas.flatMap(([service, replica]) => {
      const reason = reasonOf(replica)
      return reason === undefined ? [] : [[service, reason] as const]
    })
    if (reasons.length === 0) return undefined
    if (waitedMs >= timeoutMs) return linesByText(reasons).join('; ')
    await context.timers.pause(POLL_MS)
  }
}

function controlOf(replica: AnyServiceReplica): MajorityControl | undefined {
  return replica.driver?.algorithm.control
}

function hasSwitched(replica: AnyServiceReplica): boolean {
  return replica.driver !== undefined && !isUpgrade(replica.driver.status.featureLevel, FEATURE_LEVEL)
}

function whyNotFinalize(replica: AnyServiceReplica): string | undefined {
  if (!replica.isActive) return replica.blockingReason
  const state = controlOf(replica)?.upgrade
  return state === undefined ? 'an election is in progress' : state.finalizeRefusal
}

function refusal(reason: string): ClusterError {
  const error = new ClusterError(CsError.TRY_AGAIN, `cannot finalize the upgrade: ${reason}`)
  error.applied = 'no'
  return error
}
