// Asks the coordination server to switch all services to the feature level of this release, in spite of a hold. In:
// the server's status. Out: the services that have switched, or a refusal that names the nodes.

import { PACKAGE_VERSION } from '../../base/version.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { nodesInWords } from '../../connection/core/members.js'
import { FEATURE_LEVEL, isUpgrade } from '../../replication/consensus/feature-rules.js'
import { finalizeRefusal } from '../../replication/finalize.js'
import { UNKNOWN_VERSION } from '../../replication/majority/upgrade-status.js'
import { FINALIZE_QUERY, SERVER_VERSION } from '../server-connection/server-frames.js'
import { askServer, isOfService, type ServerStatus, type UpgradeStatus } from '../server-connection/server-requests.js'
import { SERVER_IS_DOWN } from '../service/server-choice.js'

/** The server's own limit for the switch is half of this. */
const REPLY_MS = 240_000

export async function finalizeOnServer(
  cluster: ClusterHandle,
  status: Partial<ServerStatus>,
): Promise<readonly string[]> {
  if (status.upgrade === undefined)
    throw finalizeRefusal(`the coordination server on node ${cluster.nodeId} does not report its feature levels`)
  checkServerRelease(status.upgrade)
  const request = { kind: 'open', version: SERVER_VERSION, service: FINALIZE_QUERY } as const
  const reply = await askServer(cluster.context.serverSocket!, request, AbortSignal.timeout(REPLY_MS))
  if (reply?.kind === 'finalized') return reply.services
  throw reply?.kind === 'failed' ? reply.error : new ConnectionLostError(SERVER_IS_DOWN)
}

/**
 * Throws if this is the status of a server of an older release. It knows no higher level, so it would report success,
 * or switch to its own level. The latter is right only if every node runs that release.
 */
export function checkServerRelease(logs: readonly UpgradeStatus[]): void {
  const services = logs.filter(isOfService)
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
  throw finalizeRefusal(`${facts.join('; ') || 'the server runs an older release'}; ${advice}`)
}
