// Decides when a log may rise to a higher feature level or version, or become durable. In: the voters, and what the
// members have reported. Out: the level and the directories that count, or what is missing for them.

import type { ConsensusOptions, ReplicaContext, ServiceOptions } from './context.js'
import { BASE_LEVEL, hasRule, isUpgrade, LOWEST_RUNNING_LEVEL, levelWithVersion } from './feature-rules.js'
import type { ReadonlyLog } from './log.js'
import { unheardRivals } from './older/unlabelled-logs.js'
import { compareAddresses, type ReplicaAddress, type ReplicaId } from './replica-id.js'
import { hasDirectory, type StatusReport } from './status/report.js'

/**
 * A node that keeps the log from rising above `level`.
 * - `older`: a member supports no higher level.
 * - `held`: the operator holds the level on a member.
 * - `behind`: a replica runs, but does not follow the log.
 * - `down`: a voter is not in the ring.
 * - `stopped`: a voter has no running replica, but a directory, or an application's log records no directories.
 * - `no replica`: a voter has neither. For a service, its daemon is also older, reports no level, or has had a server.
 */
export type LevelLimit = { readonly nodeId: number; readonly level: number } & (
  | { readonly cause: 'older'; readonly pid: number }
  | { readonly cause: 'held' | 'behind' | 'down' | 'stopped' | 'no replica' }
)

/**
 * What keeps a log below the lowest running level.
 * - `older`: a member runs an earlier release, whose operator decides when the log switches.
 * - `held`: the operator holds a lower level on a member.
 * - `silent`: a member has not reported its release, or a node of the primary component its log.
 * - `full`: the volume of this replica has no room for the switch.
 */
export interface SwitchObstacle {
  readonly member: ReplicaAddress
  readonly level: number
  readonly cause: 'older' | 'held' | 'silent' | 'full'
}

/** No command is sent below this level. The log of an application runs at any version. */
export function lowestLevelOf(service: ServiceOptions | undefined): number {
  return Math.min(service?.level ?? BASE_LEVEL, LOWEST_RUNNING_LEVEL)
}

/** True if this replica has a log that must switch before it runs. */
export function hasOldLog({ kernel: { log }, options }: Pick<ReplicaContext, 'kernel' | 'options'>): boolean {
  return isOldLog(log, options.service)
}

export function isOldLog(log: ReadonlyLog, service: ServiceOptions | undefined): boolean {
  return log.point.length > 0 && isUpgrade(log.features.level, lowestLevelOf(service))
}

export function supportedLevelOf({ service, versions }: Pick<ConsensusOptions, 'service' | 'versions'>): number {
  return service?.level ?? levelWithVersion(versions?.supported ?? 0)
}

function heldLevelOf(options: ConsensusOptions): number {
  const { service, versions } = options
  const supported = supportedLevelOf(options)
  // rule: hold-limits-level
  const held = versions?.held === undefined ? service?.maxLevel?.() : levelWithVersion(versions.held)
  return Math.min(supported, held ?? supported)
}

/** The highest level that this replica supports, and that its hold and its volume allow. */
export function allowedLevelOf(options: ConsensusOptions): number {
  const { service } = options
  const lowest = lowestLevelOf(service)
  // A switch of level needs a new image, and nothing is committed until that is written.
  return service?.hasRoomForImage?.() === false ? lowest : Math.max(lowest, heldLevelOf(options))
}

/** A hold below the lowest running level counts only for a log that is still below that. */
export function reportedHoldOf(context: Pick<ReplicaContext, 'kernel' | 'options'>): number {
  const { options } = context
  return Math.min(allowedLevelOf(options), hasOldLog(context) ? heldLevelOf(options) : Number.POSITIVE_INFINITY)
}

/** Absent voters are no obstacle, and neither is the full volume of another member. */
export function switchObstacles(context: ReplicaContext): readonly SwitchObstacle[] {
  const { group, options } = context
  const { self, service } = options
  const lowest = lowestLevelOf(service)
  const rivals = unheardRivals(context).map(nodeId => ({ nodeId, pid: 0 }))
  const obstacles = [...group.members, ...rivals].flatMap((member): readonly SwitchObstacle[] => {
    const levels = group.levelsOf(member)
    if (levels === undefined) return [{ member, level: BASE_LEVEL, cause: 'silent' }]
    const { supportedLevel, heldBack } = levels
    // rule: older-member-decides-switch
    if (isUpgrade(supportedLevel, service?.level ?? BASE_LEVEL))
      return [{ member, level: supportedLevel, cause: 'older' }]
    const level = compareAddresses(member, self) === 0 ? heldLevelOf(options) : supportedLevel - heldBack
    // rule: hold-keeps-old-log
    return isUpgrade(level, lowest) ? [{ member, level, cause: 'held' }] : []
  })
  // rule: switch-needs-room
  return service?.hasRoomForImage?.() === false
    ? [...obstacles, { member: self, level: lowest, cause: 'full' }]
    : obstacles
}

/** The level at which an old log continues: its own, or the lowest running level, but never a higher one. */
export function levelOfOldLog(context: ReplicaContext, ignoresHolds = false): number {
  const isKept = switchObstacles(context).some(({ cause }) => cause !== 'held' || !ignoresHolds)
  return isKept ? context.kernel.log.features.level : lowestLevelOf(context.options.service)
}

/** The level to which a log may rise by itself, or at which a new one starts. `reports` are those of all members. */
export function commonLevel(
  context: ReplicaContext,
  voters: readonly number[],
  reports: readonly StatusReport[],
  isNew = false,
): number {
  const { group, options, kernel } = context
  const ofMembers = reports.map(status => {
    const report = group.levelsIn(status)
    // rule: any-member-holds-level
    const heldBack = report.heldBack
    return (report.supportedLevel || BASE_LEVEL) - heldBack
  })
  const level = Math.min(allowedLevelOf(options), ...ofMembers)
  // An application may never run on some of its voters.
  if (isNew && options.service === undefined) return level
  if (isNew) {
    // A voter without a replica counts with the level of its daemon, which a C daemon does not report.
    const ofHosts = withoutMember(context, voters).map(node => options.service?.hosts?.of(node)?.supportedLevel)
    return Math.min(level, ...ofHosts.map(each => each ?? BASE_LEVEL))
  }
  // Without this rule, 1 and 2 could switch while 3, an older release, is down. 3 would be refused on its return, and
  // the next failure would stop the cluster.
  // rule: upgrade-needs-all-voters
  const absent = absentVoters(context, voters)
  return Math.max(kernel.log.features.level, Math.min(level, ...absent.map(limit => limit.level)))
}

/** Everything that keeps the log of an open term below the level that this replica supports. */
export function levelLimits(context: ReplicaContext): readonly LevelLimit[] {
  const { group, kernel, options } = context
  const supported = supportedLevelOf(options)
  const limits: readonly LevelLimit[] = [
    ...group.members.flatMap(member => limitsOfMember(context, member)),
    { nodeId: options.self.nodeId, level: allowedLevelOf(options), cause: 'held' },
    ...absentVoters(context, kernel.log.voters),
  ]
  return limits.filter(({ level }) => isUpgrade(level, supported))
}

/** The highest level that none of those limits blocks. */
export function unblockedLevel(context: ReplicaContext): number {
  return Math.min(supportedLevelOf(context.options), ...levelLimits(context).map(({ level }) => level))
}

/** A finalize overrides holds and hosts that only vote, but never shuts out a replica that may be older. */
export function blocksFinalize({ cause }: LevelLimit): boolean {
  return cause !== 'held' && cause !== 'no replica'
}

function limitsOfMember({ group }: ReplicaContext, member: ReplicaAddress): readonly LevelLimit[] {
  const { nodeId, pid } = member
  if (!group.isHolder(member)) return [{ nodeId, level: BASE_LEVEL, cause: 'behind' }]
  const { supportedLevel = 0, heldBack = 0 } = group.levelsOf(member) ?? {}
  const older: LevelLimit = { nodeId, pid, level: supportedLevel || BASE_LEVEL, cause: 'older' }
  return heldBack === 0 ? [older] : [older, { nodeId, level: supportedLevel - heldBack, cause: 'held' }]
}

/** The limits of the voters without a member. */
function absentVoters(context: ReplicaContext, voters: readonly number[]): readonly LevelLimit[] {
  const { kernel, options, nodes, rules } = context
  const { service } = options
  // A takeover removes a voter only until it returns. If 1 of two raised the level alone, and 2 restarted with the old
  // release, 2 would be refused.
  // rule: takeover-keeps-level
  const mayReturn = rules.allowsTakeoverAt(kernel.log.features.level)
  const excluded = options.excluded?.() ?? []
  // Only the application restarts its replica, so one that is merely busy must not be refused, even without a vote.
  // rule: absent-voter-limits-level
  const awaited = [...voters, ...(mayReturn ? options.voters : []), ...(service === undefined ? excluded : [])]
  return withoutMember(context, awaited).map((nodeId): LevelLimit => {
    if (excluded.includes(nodeId)) return { nodeId, level: BASE_LEVEL, cause: 'behind' }
    if (!nodes.includes(nodeId)) return { nodeId, level: BASE_LEVEL, cause: 'down' }
    // The server of a recorded directory may be older than its daemon, or hold the level.
    // rule: stopped-voter-keeps-level
    if (nodesWithoutDirectory([nodeId], kernel.log.directoryIds).length === 0)
      return { nodeId, level: BASE_LEVEL, cause: 'stopped' }
    // Without recorded directories, a voter between `close()` and its restart looks like one that never had a replica.
    // rule: unrecorded-voter-may-return
    if (service === undefined && !kernel.log.isDurable) return { nodeId, level: BASE_LEVEL, cause: 'stopped' }
    const host = service?.hosts?.areKnown ? service.hosts.of(nodeId) : undefined
    // The daemon counts only if its host has no stored state. Otherwise an old server on 3 that restarts beside a new
    // daemon would be refused.
    // rule: daemon-stands-in-for-replica
    const level = host === undefined || host.hasStoredState ? BASE_LEVEL : host.supportedLevel
    return { nodeId, level, cause: 'no replica' }
  })
}

function withoutMember({ group }: ReplicaContext, nodes: readonly number[]): readonly number[] {
  return [...new Set(nodes)].filter(node => !group.members.some(({ nodeId }) => nodeId === node))
}

/** Returns the directory ids in the status reports, at most one per node. */
export function directoryIdsOf(reports: readonly StatusReport[]): readonly ReplicaId[] {
  const directoryIds = new Map<number, ReplicaId>()
  for (const { replica, directoryId } of reports.filter(hasDirectory)) directoryIds.set(replica.nodeId, directoryId)
  return [...directoryIds.values()]
}

export function nodesWithoutDirectory(nodes: readonly number[], directoryIds: readonly ReplicaId[]): readonly number[] {
  return nodes.filter(node => !directoryIds.some(({ nodeId }) => nodeId === node))
}

/** Returns the voting directories with which a service can become durable; empty if it must stay in memory. */
export function durableDirectoryIds(
  level: number,
  voters: readonly number[],
  reports: readonly StatusReport[],
): readonly ReplicaId[] {
  const directoryIds = directoryIdsOf(reports)
  return hasRule(level, 'durableState') && nodesWithoutDirectory(voters, directoryIds).length === 0 ? directoryIds : []
}
