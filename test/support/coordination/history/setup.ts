// The settings that the seed chooses for a whole history.

import type { Prng } from '../../../../src/sim/prng.js'
import type { ProtocolEvent } from '../../simulation/types.js'

const SERVICES = ['locks', 'maps', 'queues'] as const
/** Faults that appear twice are twice as likely. */
const FAULTS = [
  ...['block', 'block', 'blockReplica', 'blockInRingChange', 'blockInRestart', 'overflow', 'freeze', 'freeze'],
  ...['partition', 'partition', 'kill', 'kill', 'rollingRestart', 'suspend', 'stopAll', 'stopMajority'],
] as const

/** Only histories of whole nodes have these. */
type EngineFaultName = 'blockRepeatedly' | 'hang' | 'pauseRepeatedly' | 'loss' | 'restartMajority' | 'wipe' | 'finalize'
/** Only histories with `EngineSetup.directories` have these. */
type DirectoryFaultName = 'addDirectory' | 'omitDirectory' | 'loseRingIdFile' | 'strayRun' | 'closeAll'

export type FaultName = (typeof FAULTS)[number] | EngineFaultName | DirectoryFaultName

/** The steps of ../../whole-nodes/operations/. */
export const PROCEDURES = [
  ...['rollingRestart', 'crashes', 'restartBesideHang', 'slowSnapshots', 'outage', 'splitBrain', 'sickDisks'],
  ...['forcedRecovery', 'rebuild', 'strayBackup'],
] as const
export type ProcedureName = (typeof PROCEDURES)[number]

/** The steps of ../../whole-nodes/clean-stops.ts. Those that appear twice are twice as likely. */
export const STOPS = [
  ...['idle', 'idle', 'inUse', 'crashOfOne', 'crashBeforeStop', 'stopInPause'],
  ...['oldCopy', 'removedVoter', 'restore', 'forcedRecovery'],
] as const
export type StopName = (typeof STOPS)[number]

/** The faults of ../../whole-nodes/applications/. */
export const MISHAPS = [
  ...['crash', 'blackout', 'close', 'partition', 'pause', 'loss'],
  ...['emptyDisks', 'hungDisks', 'failingSnapshots'],
] as const

/** The settings of a history whose nodes run `replicate()`. */
export interface ApplicationSetup {
  /** Its options. With `witness`, the replicas have `fsync: false`. */
  readonly mode: 'defaults' | 'memory' | 'witness' | 'fixed voters' | 'non-voter'
  /** The node that runs the witness, in that mode. */
  readonly witness: number
  /** The `supportedVersion` of the first code, or 0 for none. */
  readonly firstRelease: number
  /** `apply` returns a promise. */
  readonly isAsync: boolean
  /** `membersChanged` changes the state. */
  readonly followsMembers: boolean
  /** Some commands throw on all replicas. */
  readonly refusesCommands: boolean
  /** The mean time between two compactions on any node. */
  readonly compactionMs: number
  readonly procedures: readonly ('deployment' | 'mishaps' | 'difference')[]
  readonly mishaps: readonly (typeof MISHAPS)[number][]
}

/** The settings of a history on the real engine. */
export interface EngineSetup {
  /**
   * Defined if the nodes set only the required options, and so none asks for memory: those that start with a state
   * directory. No acknowledged write may then be lost, whichever nodes stop.
   */
  readonly directories?: readonly number[] | undefined
  readonly usesFastPath: boolean
  /** `quorum.max_feature_level`. */
  readonly heldLevel: number | undefined
  /** The services follow the cluster's quorum, which has this option of votequorum, or no provider. */
  readonly follows?: 'auto_tie_breaker' | 'two_node' | 'no provider' | undefined
  /** The protocol events at which faults start, and whether they start only at the first of a series. */
  readonly triggers: readonly ProtocolEvent[]
  readonly skipsSeries: boolean
  /** Every fault starts at a protocol event and on its node, and the clients keep their locks for long. */
  readonly isTargeted?: boolean
  readonly faultsMax: number
  /** The share of faults that the next one may overlap. Many protocol events occur only during a fault. */
  readonly overlap: number
  /** The share of its kinds of actions that a client performs. */
  readonly activity: number
  readonly delayMs: number
  readonly loss: number
  /** The time that a disk takes for a sync. */
  readonly syncMs: number
  /** The nodes run a hot standby, which keeps its state in this way (../../whole-nodes/standbys.ts). */
  readonly failover?: 'server' | 'checkpoint' | 'map' | undefined
  /** The size of a map that is written first, and the rate at which each host sends afterwards. */
  readonly largeState: { readonly bytes: number; readonly bytesPerMs: number } | undefined
}

export interface Setup {
  readonly nodes: readonly number[]
  readonly voters: readonly number[]
  /** Undefined on the idealised ring. */
  readonly engine: EngineSetup | undefined
  /** The replicas run in a client with an embedded node, in a client of a daemon, or in a coordination server. */
  readonly kind: 'embedded' | 'daemon' | 'server'
  /** `events` stands for channels and process groups. */
  readonly services: readonly ((typeof SERVICES)[number] | 'events')[]
  readonly faults: readonly FaultName[]
  /** The daemons are those of C corosync. */
  readonly isAgreedOnly: boolean
  readonly isDurable: boolean
  readonly changesVoters: boolean
  readonly hasWrongClocks: boolean
  /** With wrong clocks: the only node whose wall clock is wrong. Undefined if any may be. */
  readonly wrongClockNode: number | undefined
  /** As in a container, a replica that restarts has the same process id. */
  readonly reusesPids: boolean
  /** `totem.remove_slow_nodes` is set. */
  readonly removesSlowNodes: boolean
  /** Its value is `auto`, the default of a large cluster. It needs the real engine, and long timeouts. */
  readonly isRemovalAuto?: boolean
  readonly tokenMs: number
  readonly consensusMs: number
  /** The documented lease duration. */
  readonly leaseMs: number
}

/** Setup values that a search for one specific fault fixes in advance. */
export type Focus = Partial<Omit<Setup, 'consensusMs' | 'leaseMs'>> & {
  /** For ../../whole-nodes/history.ts: the clients are network clients, and some settings of the engine. */
  readonly hasSessions?: boolean
  readonly engineFocus?: Partial<EngineSetup>
  /** The nodes set only the required options. */
  readonly usesDefaults?: boolean
  /** For ../../whole-nodes/recoveries.ts. Servers list each other, and some clients use that list. */
  readonly hasRecoveries?: boolean
  /** For ../../whole-nodes/operations/, which draws each step from these. */
  readonly procedures?: readonly ProcedureName[]
  /** For the same: the nodes start on these directories of an earlier release. */
  readonly oldDirectories?: string
  /** For ../../whole-nodes/clean-stops.ts, which draws each step from these. */
  readonly stops?: readonly StopName[]
  /** For ../../whole-nodes/applications/. */
  readonly application?: Partial<ApplicationSetup>
  /** For ../../sessions/site.ts. */
  readonly isTolerable?: boolean
  /** The clients only make transfers, with `lock.map()` or with `client.map()`. `sets` has a lock for each account. */
  readonly transfers?: 'marked' | 'plain' | 'sets'
}

/** Whether the data may be lost when all nodes stop, because they have asked for memory. */
export function mayForget({ isDurable, engine }: Setup): boolean {
  return !isDurable && engine?.directories === undefined
}

export function chooseSetup(prng: Prng, focus: Focus = {}): Setup {
  const {
    nodes = Array.from({ length: prng.pick([3, 3, 3, 3, 3, 4, 5]) }, (_, i) => i + 1),
    kind = prng.pick(['embedded', 'daemon', 'server'] as const),
    tokenMs = prng.pick([1000, 1000, 3000]),
  } = focus
  const consensusMs = tokenMs * 1.2
  return {
    nodes,
    voters: nodes,
    engine: undefined,
    kind,
    services: prng.chance(0.02) ? SERVICES : [prng.pick([...SERVICES, 'locks'] as const)],
    faults: FAULTS,
    isAgreedOnly: kind !== 'embedded' && prng.chance(0.4),
    isDurable: kind !== 'daemon' && prng.chance(0.3),
    changesVoters: nodes.length > 3 && prng.chance(0.5),
    hasWrongClocks: prng.chance(0.3),
    wrongClockNode: prng.chance(0.7) ? prng.pick(nodes) : undefined,
    reusesPids: prng.chance(0.3),
    removesSlowNodes: false,
    tokenMs,
    consensusMs,
    leaseMs: tokenMs + consensusMs + 5000,
    ...focus,
  }
}
