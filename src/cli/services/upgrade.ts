// `corosync-services --versions` and `--finalize-upgrade`, and the listing's lines about an upgrade. In: a cluster, or
// the upgrade status of its services. Out: lines of text.

import { isOfService, type UpgradeStatus } from '../../coordination/server-connection/server-requests.js'
import { linesByText } from '../../coordination/service/service-status.js'
import { checkServerRelease } from '../../coordination/upgrade/finalize.js'
import { isUpgradePending } from '../../replication/finalize.js'
import type { Terminal } from '../tool.js'
import type { ClusterAdministration } from './administration.js'
import { servicesFailure } from './options.js'

export async function finalizeCommand(cluster: ClusterAdministration, terminal: Terminal): Promise<void> {
  checkServerRelease(await cluster.upgradeStatus())
  const switched = await cluster.finalizeUpgrade()
  // A server reports no levels during an election, so the first check may have seen nothing.
  const services = await cluster.upgradeStatus()
  if (switched.length === 0) checkServerRelease(services)
  if (services.length === 0 || services.some(isUpgradePending))
    throw servicesFailure('the server does not confirm that the upgrade is finalized; do not roll back, and try again')
  terminal.out(switched.length === 0 ? 'the upgrade is already finalized' : `finalized: ${switched.join(', ')}`)
}

export async function showVersions(cluster: ClusterAdministration, terminal: Terminal): Promise<void> {
  const lines = upgradeLines(await cluster.upgradeStatus())
  if (lines.length === 0) {
    throw servicesFailure('the versions are unknown: no coordination server of this release has the state on this node')
  }
  for (const line of lines) terminal.out(line)
}

/** Empty if all services have the level of this release. */
export function pendingUpgradeLines(services: readonly UpgradeStatus[]): readonly string[] {
  return services.some(isUpgradePending) ? upgradeLines(services) : []
}

function upgradeLines(logs: readonly UpgradeStatus[]): readonly string[] {
  const replicas = logs.filter(each => !isOfService(each))
  return [
    ...serviceLines(logs.filter(isOfService)),
    ...replicas.map(status => `version of ${status.service}: ${levelText(status)}`),
  ]
}

function serviceLines(services: readonly UpgradeStatus[]): readonly string[] {
  const [first] = services
  if (first === undefined) return []
  const lines = linesByText(services.map(status => [status.service, levelText(status)]))
  const nodes = services.flatMap(each => each.nodes).sort((a, b) => a.nodeId - b.nodeId)
  const versions = new Set(nodes.map(({ nodeId, version }) => `node ${nodeId}: ${version}`))
  return [
    `versions: ${[...versions].join(', ')}`,
    ...(lines.length === 1 ? [`feature level: ${levelText(first)}`] : lines.map(line => `feature level of ${line}`)),
  ]
}

function levelText(status: UpgradeStatus): string {
  const { featureLevel, supportedLevel, version = featureLevel, supportedVersion = supportedLevel } = status
  const { blockedReason } = status
  if (!isUpgradePending(status)) return `${version}`
  return `${version} of ${supportedVersion}: ${blockedReason ?? 'the switch is in progress'}`
}
