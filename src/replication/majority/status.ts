// Readiness and durability of a majority replica, for deploys and for operators. In: the consensus core.

import { nodesInWords } from '../../connection/core/members.js'
import type { ConsensusCore } from '../consensus/core.js'
import { featureLevelOf } from '../consensus/feature-rules.js'
import { awaitsVote } from '../consensus/handover.js'
import type { ReplicaId } from '../consensus/replica-id.js'
import { hasDirectory } from '../consensus/status/report.js'
import type { RecordedDirectories, ReplicaHealth } from '../machine/types.js'

type MissingDirectories = Pick<ReplicaHealth, 'votersWithoutDirectory' | 'unreportedVoters'>

const ALL_DIRECTORIES: MissingDirectories = { votersWithoutDirectory: [], unreportedVoters: [] }

/** True if acknowledged commands survive a power cut of all nodes. */
export function isOnDisk({ kernel: { log } }: ConsensusCore): boolean {
  return log.isDurable && !log.isBecomingDurable
}

export function replicaHealth(core: ConsensusCore, isActive: boolean): ReplicaHealth {
  const { group, kernel, options } = core
  const { log } = kernel
  const { self, directoryId } = options
  const isHolder = isActive && core.follows && core.blockingReason === undefined && group.isHolder(self)
  const mustStore = log.isDurable && directoryId !== undefined && log.voters.includes(self.nodeId)
  const isStored = !mustStore || group.withoutStored([self.nodeId], log.directoryIds).length === 0
  const isDurable = isOnDisk(core)
  const directories = log.isDurable ? ALL_DIRECTORIES : missingDirectories(core)
  // A takeover has removed the voters that were absent.
  const allVoters = [...new Set([...log.voters, ...options.voters])]
  const voters =
    log.voters.length > 0 && !core.rules.allowsTakeoverAt(log.features.level) ? [...new Set(log.voters)] : allVoters
  return {
    isReady: isHolder && isStored && log.isOpenCommitted && /* rule: ready-with-vote */ !awaitsVote(core, self),
    isDurable,
    featureLevel: featureLevelOf(log.features.levelOf(log.committed)),
    stateId: kernel.remembers ? log.stateId.join('.') : undefined,
    restoredAt: log.features.restoredAt,
    memoryOnlyReason: isDurable ? undefined : memoryOnlyReason(core, directories),
    ...directories,
    missingVoters: log.isDurable ? group.withoutStored(voters, log.directoryIds) : group.withoutHolder(voters),
    stalledVoters: voters.filter(voter => core.stalled.has(voter)),
    settledVoters: isHolder && !log.votersMayChange && core.securedLength >= log.votersAt ? log.voters : undefined,
    hasDurableWrites: kernel.hasDurableWrites,
    era: log.point.term.era,
    directories: recordedDirectories(core),
  }
}

function recordedDirectories({ kernel: { log }, options }: ConsensusCore): RecordedDirectories | undefined {
  if (options.directoryId === undefined || !log.isDurable) return undefined
  const { root, restoredAt } = log.features
  return {
    own: options.directoryId,
    recorded: log.directoryIds,
    origin: `${restoredAt}.${root.join('.')}`,
    term: log.point.term,
    index: log.directoryIdsAt,
  }
}

export function nodesReaching({ group, kernel, comparison }: ConsensusCore, length: number): readonly number[] {
  const { isDurable, voters, directoryIds } = kernel.log
  if (isDurable) return voters.filter(voter => group.storedLength([voter], directoryIds) >= length)
  const reaches = (holder: ReplicaId): boolean =>
    /* rule: probe-needs-checksum */ comparison.committedBy(holder) >= length
  return group.holders.filter(reaches).map(({ nodeId }) => nodeId)
}

function missingDirectories({ group, kernel }: ConsensusCore): MissingDirectories {
  const [votersWithoutDirectory, unreportedVoters]: [number[], number[]] = [[], []]
  for (const voter of new Set(kernel.log.voters)) {
    const reports = group.members.filter(({ nodeId }) => nodeId === voter).map(member => group.reportOf(member))
    if (reports.length === 0 || reports.some(report => report !== undefined && hasDirectory(report))) continue
    if (reports.includes(undefined)) unreportedVoters.push(voter)
    else votersWithoutDirectory.push(voter)
  }
  return { votersWithoutDirectory, unreportedVoters }
}

function memoryOnlyReason(
  { group, kernel, options, follows }: ConsensusCore,
  { votersWithoutDirectory, unreportedVoters }: MissingDirectories,
): string {
  if (options.directoryId === undefined && kernel.log.voters.includes(options.self.nodeId)) {
    return `node ${options.self.nodeId} has no directory`
  }
  if (!follows) return 'this node does not have the state yet'
  const { voters } = kernel.log
  const absent = group.withoutHolder(voters)
  if (absent.length > 0) return `all voters must hold the state once, and it is missing on ${nodesInWords(absent)}`
  if (votersWithoutDirectory.length > 0) return `there is no directory on ${nodesInWords(votersWithoutDirectory)}`
  if (unreportedVoters.length > 0) return `there is no directory on node ${unreportedVoters.join(' or ')}`
  return 'the switch to disk storage is in progress'
}
