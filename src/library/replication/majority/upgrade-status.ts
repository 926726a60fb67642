// Explains the feature level of a service to operators. In: the consensus core. Out: the version of each node, and what
// keeps the state below the level of this release. ../consensus/upgrade.ts has the rules.

import type { ConsensusCore } from '../consensus/core.js'
import { BASE_LEVEL, hasRule, isUpgrade } from '../consensus/feature-rules.js'
import type { ReplicaAddress } from '../consensus/replica-id.js'
import { blocksFinalize, type LevelLimit, levelLimits } from '../consensus/upgrade.js'
import type { NodeVersion, UpgradeState } from '../machine/types.js'

/** All releases that do not report their version have this one. */
export const UNREPORTED_VERSION = '0.1.0'
export const UNKNOWN_VERSION = 'unknown'
const FINALIZE_HINT = 'finalize the upgrade (corosync-services --finalize-upgrade, or cluster.finalizeUpgrade())'

export function upgradeState(core: ConsensusCore): UpgradeState | undefined {
  if (!core.follows) return undefined
  const { log } = core.kernel
  const supportedLevel = core.options.service?.level ?? BASE_LEVEL
  const state = { featureLevel: log.features.levelOf(log.committed), supportedLevel, nodes: nodeVersions(core) }
  const limits = isUpgrade(log.features.level, supportedLevel) ? levelLimits(core) : []
  if (limits.length === 0) return state
  const describe = (list: readonly LevelLimit[]): string =>
    [...new Set(list.map(limit => limitText(core, limit)))].join('; ')
  const blocking = limits.filter(blocksFinalize)
  if (blocking.length > 0) return { ...state, blockedReason: describe(limits), finalizeRefusal: describe(blocking) }
  return { ...state, blockedReason: `${describe(limits)}; to switch, ${FINALIZE_HINT}` }
}

export function versionOfMember({ group, kernel }: ConsensusCore, member: ReplicaAddress): string {
  const level = group.reportOf(member)?.supportedLevel ?? kernel.log.features.level
  return group.releaseOf(member)?.version ?? (hasRule(level, 'reportedVersion') ? UNKNOWN_VERSION : UNREPORTED_VERSION)
}

/** The versions of the members, and of the daemons on voters without one. */
function nodeVersions(core: ConsensusCore): readonly NodeVersion[] {
  const { group, options } = core
  const versions = group.members.map(member => ({ nodeId: member.nodeId, version: versionOfMember(core, member) }))
  for (const nodeId of options.voters) {
    if (versions.some(each => each.nodeId === nodeId)) continue
    versions.push({ nodeId, version: options.service?.hosts?.of(nodeId)?.version ?? UNKNOWN_VERSION })
  }
  const distinct = new Map(versions.map(each => [`${each.nodeId} ${each.version}`, each]))
  return [...distinct.values()].sort((a, b) => a.nodeId - b.nodeId)
}

function limitText(core: ConsensusCore, limit: LevelLimit): string {
  const node = `node ${limit.nodeId}`
  switch (limit.cause) {
    case 'older':
      return `process ${limit.pid} on ${node} runs version ${versionOfMember(core, limit)}`
    case 'held':
      return `${node} holds level ${limit.level}`
    case 'behind':
      return `a replica on ${node} is busy or does not have the state yet`
    case 'down':
      return `${node} is down`
    case 'stopped':
      return `${node} has a directory, but its replica is not running`
    case 'no replica': {
      const host = core.options.service?.hosts?.of(limit.nodeId)
      if (host?.hasStoredState) return `${node} has stored state, but runs no replica`
      return `${node} has no replica, and its version is ${host?.version ?? UNKNOWN_VERSION}`
    }
  }
}
