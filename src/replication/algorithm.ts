// Chooses the replication algorithm. With a majority as quorum, a command is acknowledged when it is committed
// (majority/). With a smaller quorum or none, it is acknowledged when it is applied locally (optimistic/).

import { randomInt } from 'node:crypto'
import { PACKAGE_VERSION } from '../base/version.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { KeptOutWatch } from '../connection/core/kept-out-watch.js'
import type { ConfiguredNodes } from '../connection/core/nodelist/configured-nodes.js'
import { isMajority, quorumOf } from './arguments.js'
import type { MachineVersions, ServiceOptions } from './consensus/context.js'
import { FEATURE_LEVEL } from './consensus/feature-rules.js'
import type { LocalClock } from './consensus/node-clocks.js'
import { FIRST_WITNESS } from './consensus/replica-id.js'
import { majorityOf } from './consensus/voters.js'
import { encodeSnapshot } from './machine/queue.js'
import type { GivenSnapshot, LogMachine, ReplicaOutput, ReplicationAlgorithm } from './machine/types.js'
import { MajorityReplica } from './majority/replica.js'
import { OptimisticReplica } from './optimistic/replica.js'
import type { ReplicaDirectory } from './storage/directory.js'
import { watchStoringNodes } from './stored-hosts.js'

export interface AlgorithmOptions<Result> {
  readonly machine: LogMachine<Result, GivenSnapshot>
  readonly quorum: number | 'majority' | undefined
  /** Set if the voters follow the configuration. */
  readonly configured: (Pick<ConfiguredNodes, 'lists'> & Partial<Pick<ConfiguredNodes, 'changing'>>) | undefined
  /** Set for a coordination service, which always runs the majority algorithm. */
  readonly service?: Pick<
    ServiceOptions,
    | 'commitsInMemory'
    | 'maxLevel'
    | 'hasRoomForImage'
    | 'followsQuorum'
    | 'primary'
    | 'primaryLabel'
    | 'pauses'
    | 'keepsAbsentOwners'
    | 'stallSeconds'
    | 'running'
    | 'revokeLeases'
    | 'hosts'
    | 'mayBeOfOtherCluster'
  >
  /** Set for an application whose state machine declares a version. */
  readonly versions?: Pick<MachineVersions, 'supported' | 'held' | 'loggedTimeMs'> | undefined
  /** Set for an application. */
  readonly name?: string
  readonly directory?: ReplicaDirectory | undefined
  /** How an administrator forces a recovery, for error messages. The default names `forceRecovery()`. */
  readonly recoveryHint?: string
  /** Added to the blocking reason while the other of two voters is not in the ring. */
  readonly loneNodeAdvice?: string | undefined
}

/** A snapshot that older releases reject: it has no connections, and its format version is the feature level. */
const REFUSAL = encodeSnapshot(new Uint8Array(Uint32Array.of(0, FEATURE_LEVEL).buffer))

function localClock({ context }: ClusterHandle): LocalClock {
  const { timers } = context
  return {
    now: () => timers.now(),
    timeOfDay: () => timers.timeOfDay(),
    outvoted: byMs => {
      const error = `${Math.round(Math.abs(byMs) / 1000)} s ${byMs > 0 ? 'ahead of' : 'behind'}`
      context.log(
        'warning',
        `The clock of this node is ${error} those of the other replicas. meta.timeMs follows theirs.`,
      )
    },
  }
}

export function createAlgorithm<Result>(
  cluster: ClusterHandle,
  options: AlgorithmOptions<Result>,
  output: ReplicaOutput,
): ReplicationAlgorithm<Result> {
  const { name, machine, configured, directory, recoveryHint, service } = options
  const quorum = service ? majorityOf(cluster.nodes) : quorumOf(cluster, options.quorum)
  const self = { nodeId: cluster.nodeId, pid: process.pid }
  const common = { self, incarnation: randomInt(FIRST_WITNESS), machine, quorum, output }
  if (service === undefined && !isMajority(cluster, quorum)) return new OptimisticReplica(common)
  const replica: MajorityReplica<Result> = new MajorityReplica({
    ...common,
    configured: cluster.nodes,
    recoveryHint,
    loneNodeAdvice: options.loneNodeAdvice,
    wording: cluster.context.wording,
    keptOut: KeptOutWatch.of(cluster),
    configuration: () => configured?.lists,
    changing: configured?.changing,
    storingNodes: name === undefined ? undefined : watchStoringNodes(cluster, name, () => replica.hostsChanged()),
    // With 'majority' there is no fixed minimum: the quorum follows the number of voters, which can shrink.
    quorum: options.quorum === 'majority' ? 0 : quorum,
    directory,
    versions: options.versions && { ...options.versions, release: PACKAGE_VERSION, clock: localClock(cluster) },
    service: service && { ...service, level: FEATURE_LEVEL, version: PACKAGE_VERSION, refusal: REFUSAL },
  })
  return replica
}
