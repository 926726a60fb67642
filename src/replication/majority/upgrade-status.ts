// Explains the feature level or version of a log to operators. In: the consensus core. Out: the release of each node,
// and what keeps the state below the level that this replica supports. ../consensus/upgrade.ts has the rules.

import { PACKAGE_VERSION } from '../../base/version.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { ConsensusCore } from '../consensus/core.js'
import {
  featureLevelOf,
  hasRule,
  isUpgrade,
  LOWEST_RUNNING_LEVEL,
  machineVersionOf,
} from '../consensus/feature-rules.js'
import { compareAddresses, keepsState, type ReplicaAddress } from '../consensus/replica-id.js'
import {
  blocksFinalize,
  hasOldLog,
  type LevelLimit,
  levelLimits,
  type SwitchObstacle,
  supportedLevelOf,
  switchObstacles,
} from '../consensus/upgrade.js'
import type { ReplicaObstacle } from '../machine/blocking-reason.js'
import type { NodeVersion, UpgradeState } from '../machine/types.js'

/** All releases that do not report their version have this one. */
const UNREPORTED_VERSION = '0.1.0'
export const UNKNOWN_VERSION = 'unknown'
const FINALIZE_HINT =
  'finalize the upgrade (corosync-services --finalize-upgrade; in an application, cluster.finalizeUpgrade())'
const FINALIZE_REPLICA_HINT = 'call finalizeUpgrade() of the replica or of the cluster'

export function upgradeState(core: ConsensusCore): UpgradeState | undefined {
  if (!core.follows) return undefined
  const { log } = core.kernel
  const { isService } = core.rules
  const level = log.features.levelOf(log.committed)
  const supportedLevel = supportedLevelOf(core.options)
  const state = {
    featureLevel: featureLevelOf(level),
    supportedLevel: featureLevelOf(supportedLevel),
    ...(!isService && { version: machineVersionOf(level), supportedVersion: machineVersionOf(supportedLevel) }),
    nodes: nodeVersions(core),
  }
  const blockedReason = switchObstacle(core)?.text
  if (blockedReason !== undefined) return { ...state, blockedReason, finalizeRefusal: blockedReason }
  const limits = isUpgrade(log.features.level, supportedLevel) ? levelLimits(core) : []
  if (limits.length === 0) return state
  const describe = (list: readonly LevelLimit[]): string =>
    [...new Set(list.map(limit => limitText(core, limit)))].join('; ')
  const blocking = limits.filter(blocksFinalize)
  if (blocking.length > 0) return { ...state, blockedReason: describe(limits), finalizeRefusal: describe(blocking) }
  return {
    ...state,
    blockedReason: `${describe(limits)}; to switch, ${isService ? FINALIZE_HINT : FINALIZE_REPLICA_HINT}`,
  }
}

/** Why the log that this replica follows does not switch to the lowest running level. */
export function switchObstacle(core: ConsensusCore): ReplicaObstacle | undefined {
  const obstacles = core.follows && hasOldLog(core) ? switchObstacles(core) : []
  if (obstacles.length === 0) return undefined
  const { level } = core.kernel.log.features
  const fact = `the state has feature level ${level}, and this release needs level ${LOWEST_RUNNING_LEVEL}`
  // The nodes of one cause share a remedy.
  const causes = [...new Set(obstacles.map(({ cause }) => cause))].map(cause =>
    obstacleText(
      core,
      obstacles.filter(each => each.cause === cause),
    ),
  )
  return {
    kind: obstacles.some(({ cause }) => cause === 'full') ? 'disk' : 'nodes',
    nodes: nodesOf(obstacles),
    text: `${fact}: ${causes.join('; ')}`,
  }
}

function nodesOf(obstacles: readonly SwitchObstacle[]): readonly number[] {
  return [...new Set(obstacles.map(({ member }) => member.nodeId))]
}

function obstacleText(core: ConsensusCore, obstacles: readonly SwitchObstacle[]): string {
  const { cause, member, level } = obstacles[0]!
  const nodes = nodesInWords(nodesOf(obstacles))
  switch (cause) {
    case 'older':
      return `version ${versionOfMember(core, member)} runs on ${nodes}, so run corosync-services --finalize-upgrade there, or stop it`
    case 'held':
      return `level ${level} is held on ${nodes}, so finalize the upgrade with version 0.5.0, or remove the hold (quorum.max_feature_level, COROSYNC_MAX_FEATURE_LEVEL) and restart`
    case 'silent':
      return `no replica on ${nodes} has reported its release, so check the log there, and start that replica or stop the node; stop any release before 0.5.0`
    case 'full':
      return `the volume of the state directory on ${nodes} has no room for a new snapshot, so free space there or enlarge it; the files are intact`
  }
}

function versionOfMember({ group, kernel, rules }: ConsensusCore, member: ReplicaAddress): string {
  const level = group.reportOf(member)?.supportedLevel ?? kernel.log.features.level
  const isUnreported = rules.isService && !hasRule(level, 'reportedVersion')
  return group.releaseOf(member)?.version ?? (isUnreported ? UNREPORTED_VERSION : UNKNOWN_VERSION)
}

/** Completes the sentence that a member is refused by the replicas. */
export function whyRefused(core: ConsensusCore, member: ReplicaAddress): string {
  if (core.rules.isService) {
    const versions = `It runs version ${versionOfMember(core, member)}, and this node runs ${PACKAGE_VERSION}`
    return `which use features that its release lacks. Upgrade it. ${versions}`
  }
  const version = machineVersionOf(core.kernel.log.features.level)
  return `whose state has version ${version}. It ${supportText(core, member)}. Upgrade it`
}

/** Why the member of an application's group is too old. */
function supportText({ group }: ConsensusCore, member: ReplicaAddress): string {
  const version = machineVersionOf(group.levelsOf(member)?.supportedLevel ?? 0)
  if (version > 0) return `has supportedVersion ${version}`
  const id = group.reportOf(member)?.replica ?? group.holders.find(each => compareAddresses(each, member) === 0)
  if (id !== undefined && !keepsState(id)) return 'is a witness of release 0.5.0, which cannot follow a version'
  return 'declares no supportedVersion, or runs release 0.5.0'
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
  const { isService } = core.rules
  switch (limit.cause) {
    case 'older':
      if (!isService) return `process ${limit.pid} on ${node} ${supportText(core, limit)}`
      return `process ${limit.pid} on ${node} runs version ${versionOfMember(core, limit)}`
    case 'held':
      return `${node} holds ${isService ? `level ${limit.level}` : `version ${machineVersionOf(limit.level)}`}`
    case 'behind':
      return `a replica on ${node} is busy or does not have the state yet`
    case 'down':
      return `${node} is down`
    case 'stopped':
      if (core.kernel.log.isDurable || isService) return `${node} has a directory, but its replica is not running`
      return `${node} is a voter without a running replica, so start its replica or a witness, or remove its vote`
    case 'no replica': {
      if (!isService) return `${node} is a voter, but runs no replica`
      const host = core.options.service?.hosts?.of(limit.nodeId)
      if (host?.hasStoredState) return `${node} has stored state, but runs no replica`
      return `${node} has no replica, and its version is ${host?.version ?? UNKNOWN_VERSION}`
    }
  }
}
