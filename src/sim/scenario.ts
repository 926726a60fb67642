// Defines a scenario, the complete description of a run as plain data, and generates one from a seed. The same seed and
// options give the same scenario. Must not depend on how a scenario is run.

import { PROCESSOR_COUNT_MAX } from '../base/wire/generation.js'
import { LEGACY_NAMES, type LegacyName } from '../base/wire/legacy-behaviour.js'
import { DEFAULT_TOTEM_PARAMETERS, type TotemParameters } from '../engine/totem/parameters.js'
import type { TotemState } from '../engine/totem/types.js'
import { chooseFault } from './choose-fault.js'
import { FAST_PATH_KNET_RUNS, FAST_PATH_SIZES, FAST_PATH_TOKEN_MS, withFastPath } from './fast-path-plan.js'
import { type FaultName, KNOWN_FAULTS, type ScheduledFault } from './faults.js'
import { cheapKnet, FORWARDING_SIZES, withForwarding } from './forwarding-plan.js'
import { chooseKnet, chooseNetMtu, type KnetPlan, linksUpMs } from './knet-plan.js'
import type { Uplink } from './links.js'
import { chooseMisconfigurations, type Misconfiguration } from './misconfiguration.js'
import { type NetworkConditions, QUIET_NETWORK } from './network.js'
import { Prng } from './prng.js'
import { chooseRings, faultsOfOneRing, RINGS, type RingsPlan, ringsUpMs } from './rings-plan.js'
import {
  SICK_AUTO_RUNS,
  SICK_AUTO_TOKEN_MS,
  SICK_DEFAULT_TIMER_RUNS,
  SICK_KNET_RUNS,
  SICK_SIZES,
  SICK_TOKEN_MS,
  withSickNodes,
} from './sick-plan.js'
import type { SimNodeConfig } from './sim-node.js'
import type { FloodPlan } from './workload/flood.js'
import { MACHINE_NAMES, type MachineName } from './workload/machines.js'

/** The share of the crashes with disk damage that become stray runs, in scenarios that also delay datagrams. */
const STRAY_RUNS = 0.5

export const SMALLEST_CLUSTER = 1
export const LARGEST_CLUSTER = PROCESSOR_COUNT_MAX

/**
 * What runs on each host. 'node': a full node with process groups. 'ring': only the single-ring protocol, with raw
 * packets.
 */
export type Engine = 'node' | 'ring'
/** The transports for Totem packets: plain datagrams, knet, or plain datagrams on two redundant rings. */
export const TRANSPORTS = ['udpu', 'knet', 'rings'] as const
export type SimTransport = (typeof TRANSPORTS)[number]

export interface WorkloadPlan {
  readonly groups: number
  readonly programsPerNode: number
  /** The mean interval between two sends of one client. */
  readonly gapMs: number
  /** From this time on, all clients act a tenth as often, which makes the end of a run cheap. */
  readonly calmFromMs?: number
  /** The probability that a send is a burst, and the maximum burst length. */
  readonly burst: number
  readonly burstLength: number
  /** The probability per send that the client leaves the group instead, and rejoins later. */
  readonly churn: number
  /** The number of messages between 64 KiB and 1 MiB in the whole run. */
  readonly bigMessages: number
  /** A fixed length for all messages. */
  readonly length?: number
  /** If true, receivers wait until all members have a packet. Requires the 'ring' engine. */
  readonly safe?: boolean
  /** The probability that a send is a round and a direct message instead. Requires the 'ring' engine. */
  readonly shortcuts?: number
  /** Replicated state machines, one per node. */
  readonly replicas?: ReplicaPlan
  /** Adds a slow consumer on each node. */
  readonly slow?: SlowPlan
  /** Adds two clients on each node, which check the promises of a process group. Their mean interval between sends. */
  readonly promiseGapMs?: number
  readonly flood?: FloodPlan
}

export interface ReplicaPlan {
  readonly machine: MachineName
  /** If true, commands are applied only in a majority partition. Otherwise every side continues independently. */
  readonly majority: boolean
  /**
   * If true, commands are acknowledged on commit, which requires `majority`. By default they are acknowledged when
   * applied.
   */
  readonly committed?: boolean
  /** The duration of a disk write, which replicas wait for. By default the state is in memory only. */
  readonly diskMs?: number
  /** The number of hosts, from the first, that offer only agreed delivery, like a C daemon. Defaults to none. */
  readonly agreed?: number
  /** The mean interval between two commands of one replica. */
  readonly gapMs: number
  /** The fraction of calls that are linearizable reads, which requires `committed`. Defaults to a tenth. */
  readonly reads?: number
  /** The number of hosts, from the first, that only read with barriers. A pending command keeps reads in the log. */
  readonly readers?: number
  /** The probability per command that the replica exits instead, and is replaced later. */
  readonly churn: number
  /** The chunk size of a state transfer, in bytes. */
  readonly chunkBytes: number
}

export interface SlowPlan {
  /** The mean interval between the client's reads, and the number of events that each read takes. */
  readonly takeMs: number
  readonly takeEvents: number
  /** The size in bytes of the event ring buffer between node and client. Must be a power of two. */
  readonly ringBytes: number
  /** The bytes that may queue up outside the ring buffer before the client is removed from the group. */
  readonly maxQueuedBytes: number
}

export interface Scenario {
  readonly seed: number
  readonly engine: Engine
  readonly nodeIds: readonly number[]
  /** For each host, whether it writes big-endian. */
  readonly bigEndian: readonly boolean[]
  readonly totem: TotemParameters
  /** The first message sequence number of every ring. */
  readonly firstSeq: number
  /** When each host starts. */
  readonly startMs: readonly number[]
  readonly conditions: NetworkConditions
  /** For each host, the rate and queue of its link during the whole run. Defaults to no limit. */
  readonly uplinks?: readonly Uplink[]
  /** For each host, its clock rate relative to virtual time. Defaults to 1. */
  readonly clockRates?: readonly number[]
  /** Hosts with a deviating configuration. If present, liveness (L1, L2) is not required. */
  readonly misconfigured?: readonly Misconfiguration[]
  /** Hosts whose nodes send no probes, answer none and offer neither forwarding nor the fast path, like C daemons. */
  readonly passive?: readonly number[]
  /** Hosts on which `removesSlowNodes` and `removesUnheardNodes` are off, whatever `totem` says. */
  readonly keepSlowNodes?: readonly number[]
  /** The wire generation of all nodes. Defaults to 3.x. */
  readonly wire?: LegacyName
  /** The knet settings. Without them, nodes use plain datagrams. */
  readonly knet?: KnetPlan
  /** The settings for two redundant rings, which require a legacy `wire`. By default there is one network. */
  readonly rings?: RingsPlan
  readonly faults: readonly ScheduledFault[]
  /** The time at which all faults end and all hosts except `stayDown` are restarted. */
  readonly faultEndMs: number
  readonly stayDown: readonly number[]
  readonly workload: WorkloadPlan
  /**
   * The bounds of L1: one ring forms within `settleMs` after the faults end, with at most `settleChanges` installations
   * per node.
   */
  readonly settleMs: number
  readonly settleChanges: number
  /** The optional bounds of L5, which apply while a fault lasts. */
  readonly rest?: RestPlan
}

/**
 * The stability bounds during a fault: between `sinceMs` and the end of the faults, each host installs at most
 * `changes` configurations, all within `withinMs`.
 */
export interface RestPlan {
  readonly sinceMs: number
  readonly withinMs: number
  readonly changes: number
}

export interface ScenarioOptions {
  /** The number of nodes, or an inclusive range to choose from. Random by default. */
  readonly nodes?: number | readonly [number, number]
  /** The faults to choose from, by default all. Each scenario uses a subset. */
  readonly faults?: readonly FaultName[]
  readonly engine?: Engine
  /** If true, runs full nodes with replicas that acknowledge on commit, and little other load. */
  readonly committed?: boolean
  /** If true, adds link rates and a flood, so that the ring forwards. Requires the wire of 3.x. */
  readonly forwarding?: boolean
  /** If true, the faults are those of sick nodes, and the seed chooses udpu or knet unless `transport` is set. */
  readonly sick?: boolean
  /** If true, all or some nodes remove slow nodes. Requires `sick`. */
  readonly removesSlowNodes?: boolean
  /** If true, the load is light, most rings use the fast path, and faults single out its packets. */
  readonly fastPath?: boolean
  /** Allow hosts of the other byte order. */
  readonly mixedByteOrder?: boolean
  readonly firstSeq?: number
  /** The transport. Defaults to plain datagrams. */
  readonly transport?: SimTransport
  /** A legacy wire generation, which excludes knet. Defaults to 3.x, or to a random legacy one with redundant rings. */
  readonly wire?: LegacyName
}

/** Shortened Totem timers, with which a fault and the recovery from it fit into one second. */
export const SHORT_TIMERS: TotemParameters = {
  ...DEFAULT_TOTEM_PARAMETERS,
  tokenTimeoutMs: 400,
  tokenWarningMs: 300,
  tokenRetransmitMs: 95,
  holdMs: 66,
  consensusMs: 480,
}

/** The daemon's default timers for a nodelist of this size (spec: totem 4.14). */
export function defaultTimers(nodes: number): TotemParameters {
  return timersOf(3000 + Math.max(0, nodes - 2) * 650)
}

/** The timers that the daemon derives from a token timeout. */
export function timersOf(token: number): TotemParameters {
  const retransmit = Math.floor(token / 4.2)
  return {
    ...DEFAULT_TOTEM_PARAMETERS,
    tokenTimeoutMs: token,
    tokenWarningMs: Math.floor(token * 0.75),
    tokenRetransmitMs: retransmit,
    holdMs: Math.floor(retransmit * 0.8 - 10),
    consensusMs: Math.floor(token * 1.2),
  }
}

/**
 * The bounds of L1 after the faults end. A processor may need a token timeout to notice that its ring is gone, and a
 * consensus timeout for processors that others still consider failed. This can repeat after the first merge, which late
 * packets from old rings disturb. Two configuration changes are nearly always enough. But partitions that meet just
 * after declaring each other failed can form and leave their own rings several times within milliseconds, until their
 * failed lists are cleared. Rounds are measured on the slowest clock.
 */
export const SETTLE_ROUNDS = 6
const SETTLE_CHANGES = 10

/** An initial message sequence number that wraps around after 512 packets (spec: totem 5). */
export const NEAR_WRAP = 0xfffffe00

const CLUSTER_SIZES = [1, 2, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5, 5, 6, 7, 8, 9, 12, 16]

export function generateScenario(seed: number, options: ScenarioOptions = {}): Scenario {
  if (options.fastPath) {
    const transport = options.transport ?? (new Prng(seed, 'transport').chance(FAST_PATH_KNET_RUNS) ? 'knet' : 'udpu')
    return withFastPath(generate(seed, { ...options, transport, faults: [] }, timersOf(FAST_PATH_TOKEN_MS)), options)
  }
  if (!options.sick) return generate(seed, options, SHORT_TIMERS)
  const transport = options.transport ?? (new Prng(seed, 'transport').chance(SICK_KNET_RUNS) ? 'knet' : 'udpu')
  const isAuto = options.removesSlowNodes === true && new Prng(seed, 'auto').chance(SICK_AUTO_RUNS)
  const timers = timersOf(isAuto ? SICK_AUTO_TOKEN_MS : SICK_TOKEN_MS)
  const healthy = generate(seed, { ...options, transport, faults: [] }, timers)
  return withSickNodes(healthy, isAuto ? 'auto' : options.removesSlowNodes ? 'yes' : 'no')
}

function generate(seed: number, options: ScenarioOptions, usualTimers: TotemParameters): Scenario {
  const prng = new Prng(seed, 'scenario')
  const nodes = chooseSize(prng, options)
  const engine: Engine = options.engine ?? (prng.chance(0.25) && !options.committed ? 'ring' : 'node')
  // knet and redundant rings use their own random streams.
  const links = new Prng(seed, 'knet')
  let knet = options.transport === 'knet' ? chooseKnet(links, nodes) : undefined
  if (knet !== undefined && (options.forwarding || options.sick || options.fastPath)) knet = cheapKnet(links, knet)
  const forRings = new Prng(seed, 'rings')
  const rings = options.transport === 'rings' ? chooseRings(forRings) : undefined
  const wire = options.wire ?? (rings === undefined ? undefined : forRings.pick(LEGACY_NAMES))
  const known = KNOWN_FAULTS[options.transport ?? 'udpu']
  const allowed = options.faults ?? known
  const faults = chooseNames(prng, allowed, known)
  const { passive, ...removes } = chooseDetection(seed, nodes, wire)
  const timers = {
    ...(prng.chance(options.sick ? SICK_DEFAULT_TIMER_RUNS : 0.12) ? defaultTimers(nodes) : usualTimers),
    windowOffer: chooseWindowOffer(seed),
    repeatsEarly: wire === undefined && new Prng(seed, 'repeats').chance(0.8),
    parksToken: new Prng(seed, 'parking').chance(0.6),
    ...removes,
  }
  const totem = knet === undefined ? timers : { ...timers, netMtu: chooseNetMtu(links, timers) }
  const scale = totem.tokenTimeoutMs / SHORT_TIMERS.tokenTimeoutMs
  const warmUpMs = prng.between(500, 1500) * scale
  const faultMs = prng.between(2500, 9000) * scale
  const together = prng.chance(0.6)
  // Host conditions use their own random stream, so that they do not change the rest of a seed's scenario.
  const oddities = new Prng(seed, 'oddities')
  const clockRates = faults.includes('clock') ? chooseClockRates(oddities, nodes) : undefined
  const slowest = Math.min(1, ...(clockRates ?? []))
  const misconfigured = faults.includes('misconfigured') ? chooseMisconfigurations(oddities, nodes, totem) : undefined
  const schedule = chooseFaults(prng, nodes, faults, warmUpMs, faultMs, scale, linksOf({ knet, rings }))
  // Often end the faults during recovery, so that the cluster must converge from an arbitrary state.
  const last = Math.max(warmUpMs, ...schedule.filter(({ after }) => after === undefined).map(({ atMs }) => atMs))
  const faultEndMs =
    schedule.length > 0 && prng.chance(0.6)
      ? Math.min(last + prng.between(0, 1500) * scale, warmUpMs + faultMs)
      : warmUpMs + faultMs
  const scenario: Scenario = {
    seed,
    engine,
    nodeIds: chooseNodeIds(prng, nodes, knet === undefined ? U32_MAX : KNET_NODE_ID_MAX),
    bigEndian: Array.from(
      { length: nodes },
      () => (options.mixedByteOrder ?? true) && seed % 4 === 0 && prng.chance(0.5),
    ),
    totem,
    firstSeq: options.firstSeq ?? (prng.chance(0.2) ? NEAR_WRAP : 0),
    startMs: Array.from({ length: nodes }, () => prng.between(0, together ? 5 : warmUpMs)),
    conditions: chooseConditions(prng, faults),
    ...(clockRates === undefined ? {} : { clockRates }),
    ...(misconfigured === undefined ? {} : { misconfigured }),
    ...(passive.length === 0 ? {} : { passive }),
    ...(wire === undefined ? {} : { wire }),
    ...(knet === undefined ? {} : { knet }),
    ...(rings === undefined ? {} : { rings }),
    faults: faults.includes('clog') && wire === undefined ? withStrayRuns(seed, schedule, passive, scale) : schedule,
    faultEndMs,
    stayDown: chooseStayDown(prng, nodes, faults),
    workload: options.committed
      ? {
          ...chooseWorkload(prng, nodes, scale),
          programsPerNode: 1,
          burst: 0,
          bigMessages: 0,
          replicas: committedReplicas(seed, nodes, chooseReplicas(new Prng(seed, 'replicas'), nodes, scale)),
        }
      : {
          ...chooseWorkload(prng, nodes, scale),
          ...(engine === 'ring' ? {} : maybeReplicas(seed, nodes, scale)),
          ...(engine === 'ring' ? {} : chooseSlow(new Prng(seed, 'slow programs'), scale)),
        },
    settleMs: Math.ceil(
      ((knet === undefined ? 0 : linksUpMs(totem)) +
        (rings === undefined ? 0 : ringsUpMs(totem)) +
        SETTLE_ROUNDS * (totem.tokenTimeoutMs + totem.consensusMs)) /
        slowest,
    ),
    settleChanges: SETTLE_CHANGES + 2 * nodes,
  }
  if (options.forwarding) return withForwarding(scenario)
  const sparing = rings !== undefined && faults.length === 1 && faults[0] === 'link' && nodes > 1
  return sparing ? withOneRingLeft(scenario, forRings) : scenario
}

/**
 * Turns some crashes that damage a disk into stray runs. A node without run ids is exempt: only its ring id file tells
 * its runs apart.
 */
function withStrayRuns(
  seed: number,
  schedule: readonly ScheduledFault[],
  passive: readonly number[],
  scale: number,
): ScheduledFault[] {
  const prng = new Prng(seed, 'stray runs')
  return schedule.map(scheduled => {
    const { fault } = scheduled
    if (fault.kind !== 'crash' || fault.disk === undefined || passive.includes(fault.host)) return scheduled
    if (!prng.chance(STRAY_RUNS)) return scheduled
    const [forMs, lateMs] = [scale * prng.between(50, 600), scale * prng.between(0, 2000)]
    return { ...scheduled, fault: { kind: 'stray', host: fault.host, forMs, lateMs } }
  })
}

/** Whether a run must decode the packets that the nodes send. */
export function isTapped({ totem, faults }: Scenario): boolean {
  return (
    totem.usesFastPath ||
    faults.some(
      ({ fault, after }) => fault.kind === 'packets' || fault.kind === 'fastpath' || (after && 'packet' in after),
    )
  )
}

/** How many links there are between two hosts. */
export function linksOf({ knet, rings }: { knet?: KnetPlan | undefined; rings?: RingsPlan | undefined }): number {
  return knet?.priorities.length ?? (rings === undefined ? 1 : RINGS)
}

/**
 * Chooses the offered window. Rings of only this engine negotiate a window; rings with a C node use the configured one.
 */
function chooseWindowOffer(seed: number): number {
  const prng = new Prng(seed, 'window')
  return prng.chance(0.6) ? prng.pick([60, 150, 300, 1000]) : 0
}

/**
 * Chooses the failure detectors. Most rings use death notices, the daemon's default, and some also use refusals or host
 * silence. Legacy wires support none of them.
 */
function chooseDetection(
  seed: number,
  nodes: number,
  wire: LegacyName | undefined,
): Pick<TotemParameters, 'usesDeathNotices' | 'removesDeadDaemons' | 'removesSilentHosts'> & {
  readonly passive: number[]
} {
  const prng = new Prng(seed, 'detection')
  const usesDeathNotices = wire === undefined && prng.chance(0.8)
  const removesSilentHosts = usesDeathNotices && prng.chance(0.25)
  const isMixed = usesDeathNotices && prng.chance(0.3)
  const passive = Array.from({ length: nodes }, (_, host) => host).filter(() => isMixed && prng.chance(0.5))
  const removesDeadDaemons = usesDeathNotices && prng.chance(0.3)
  return { usesDeathNotices, removesDeadDaemons, removesSilentHosts, passive }
}

function chooseSize(prng: Prng, { nodes, forwarding, sick, fastPath }: ScenarioOptions): number {
  if (nodes === undefined && fastPath) return prng.pick(FAST_PATH_SIZES)
  if (nodes === undefined) return prng.pick(forwarding ? FORWARDING_SIZES : sick ? SICK_SIZES : CLUSTER_SIZES)
  const [least, most] = typeof nodes === 'number' ? [nodes, nodes] : nodes
  return least + prng.int(most - least + 1)
}

/**
 * Chooses a subset of faults, because runs with few kinds are easier to read and test each more deeply. If all faults
 * are allowed, misconfiguration is rare, because it disables the liveness checks for the whole run.
 */
function chooseNames(prng: Prng, allowed: readonly FaultName[], known: readonly FaultName[]): FaultName[] {
  const usual = Math.min(0.5, FAULTS_PER_RUN / allowed.length)
  const rare = allowed.length === known.length ? MISCONFIGURED_RUNS : usual
  const chosen = allowed.filter(name => prng.chance(name === 'misconfigured' ? rare : usual))
  if (chosen.length === 0 && allowed.length > 0) chosen.push(prng.pick(allowed))
  return chosen
}

/** The average number of fault kinds per run, if many are allowed. */
const FAULTS_PER_RUN = 6
const MISCONFIGURED_RUNS = 0.04

/**
 * The maximum clock drifts: below 300 ppm for quartz, and much larger for a badly synchronised or virtualised clock.
 */
const ORDINARY_DRIFT = 300e-6
const SEVERE_DRIFT = 0.1

function chooseClockRates(prng: Prng, nodes: number): number[] {
  const drift = prng.chance(0.3) ? SEVERE_DRIFT : ORDINARY_DRIFT
  return Array.from({ length: nodes }, () => 1 + prng.between(-drift, drift))
}

const U32_MAX = 0xffffffff
const KNET_NODE_ID_MAX = 0xffff

function chooseNodeIds(prng: Prng, nodes: number, greatest: number): number[] {
  const ids = new Set<number>()
  const large = prng.chance(0.3)
  while (ids.size < nodes) ids.add(large ? prng.u32() % (greatest + 1) || 1 : ids.size + 1)
  return [...ids]
}

function chooseConditions(prng: Prng, faults: readonly FaultName[]): NetworkConditions {
  const slow = prng.chance(0.2)
  return {
    ...QUIET_NETWORK,
    delayMs: slow ? prng.between(0.5, 4) : prng.between(0.1, 0.4),
    jitterMs: slow ? prng.between(0.5, 4) : prng.between(0.05, 0.4),
    loss: faults.includes('loss') ? prng.pick([0.005, 0.01, 0.02, 0.05]) : 0,
    duplicate: faults.includes('duplicate') ? prng.between(0.01, 0.1) : 0,
    reorder: faults.includes('reorder') ? prng.between(0.01, 0.15) : 0,
    reorderMs: prng.between(1, 20),
  }
}

/** Faults that last for the whole run. */
const CONDITIONS: ReadonlySet<FaultName> = new Set(['loss', 'duplicate', 'reorder', 'clock', 'misconfigured'])

function chooseFaults(
  prng: Prng,
  nodes: number,
  names: readonly FaultName[],
  warmUpMs: number,
  faultMs: number,
  scale: number,
  links: number,
): ScheduledFault[] {
  const kinds = names.filter(name => !CONDITIONS.has(name))
  if (kinds.length === 0) return []
  const count = 1 + prng.int(12)
  const schedule: ScheduledFault[] = []
  let at = warmUpMs
  for (let i = 0; i < count; i++) {
    const fault = chooseFault(prng, nodes, prng.pick(kinds), scale, links)
    if (fault === undefined) continue
    // Trigger the fault on a protocol state, or schedule it close to another so that it hits that one's recovery.
    if (prng.chance(0.3)) {
      const state: TotemState = prng.pick(['gather', 'commit', 'recovery', 'recovery', 'operational'])
      const nth = nodes * (1 + prng.int(6)) + prng.int(nodes)
      schedule.push({ atMs: prng.chance(0.5) ? prng.between(0, 3) : prng.between(0, 60), after: { state, nth }, fault })
    } else {
      at += prng.chance(0.5) ? prng.exponential(150 * scale) : prng.exponential(faultMs / count)
      if (at > warmUpMs + faultMs) at = warmUpMs + prng.between(0, faultMs)
      schedule.push({ atMs: at, fault })
    }
  }
  return schedule
}

function chooseStayDown(prng: Prng, nodes: number, faults: readonly FaultName[]): number[] {
  if (!faults.some(name => name === 'crash' || name === 'leave' || name === 'disk' || name === 'poweroff')) return []
  if (nodes < 2 || !prng.chance(0.3)) return []
  const order = prng.shuffled(Array.from({ length: nodes }, (_, index) => index))
  return order.slice(0, 1 + prng.int(Math.max(1, nodes >> 1)))
}

function chooseWorkload(prng: Prng, nodes: number, scale: number): WorkloadPlan {
  // Nodes in large clusters send less often, because every node receives every message.
  const gapMs = prng.pick([20, 60, 150, 400]) * scale * Math.max(1, nodes / 4)
  return {
    groups: 1 + prng.int(3),
    programsPerNode: 1 + prng.int(3),
    gapMs,
    burst: prng.pick([0, 0.02, 0.1]),
    burstLength: 5 + prng.int(60),
    churn: prng.pick([0, 0.02, 0.1]),
    bigMessages: prng.chance(0.1) ? 1 + prng.int(3) : 0,
  }
}

function maybeReplicas(seed: number, nodes: number, scale: number): Pick<WorkloadPlan, 'replicas'> {
  const prng = new Prng(seed, 'replicas')
  if (!prng.chance(0.2)) return {}
  const replicas = chooseReplicas(prng, nodes, scale)
  return { replicas: replicas.majority && prng.chance(0.7) ? committedReplicas(seed, nodes, replicas) : replicas }
}

/**
 * Plans replicas that acknowledge on commit. A third of the plans use disks and a quarter include C daemons, each
 * chosen by its own random stream.
 */
function committedReplicas(seed: number, nodes: number, replicas: ReplicaPlan): ReplicaPlan {
  const disks = new Prng(seed, 'disks of replicas')
  const daemons = new Prng(seed, 'daemons of replicas')
  return {
    ...replicas,
    majority: true,
    committed: true,
    ...(disks.chance(0.33) ? { diskMs: disks.pick([0.3, 3, 30]) } : {}),
    ...(daemons.chance(0.25) ? { agreed: 1 + daemons.int(nodes) } : {}),
  }
}

function chooseReplicas(prng: Prng, nodes: number, scale: number): ReplicaPlan {
  return {
    machine: prng.pick(MACHINE_NAMES),
    majority: prng.chance(0.5),
    gapMs: prng.pick([30, 100, 300]) * scale * Math.max(1, nodes / 4),
    churn: prng.pick([0, 0.01, 0.05]),
    chunkBytes: prng.pick([200, 3000, 100_000]),
  }
}

function chooseSlow(prng: Prng, scale: number): Pick<WorkloadPlan, 'slow'> {
  if (!prng.chance(0.2)) return {}
  const slow: SlowPlan = {
    takeMs: prng.pick([50, 500, 3000]) * scale,
    takeEvents: prng.pick([1, 10, 1000]),
    ringBytes: prng.pick([1024, 8192, 65536]),
    // The queue limit is often large enough for the whole run. The slow client must then receive every event, however
    // late it reads.
    maxQueuedBytes: prng.pick([5000, 100_000, 64 << 20, 64 << 20]),
  }
  return { slow }
}

const PASSIVE = {
  delaysReadmission: false,
  repeatsEarly: false,
  removesSlowNodes: false,
  removesUnheardNodes: false,
  usesDeathNotices: false,
  removesDeadDaemons: false,
  removesSilentHosts: false,
  forwardsBulk: false,
  usesFastPath: false,
}

/** The configuration of a host's node, including its misconfiguration, if any. */
export function configurationOf(scenario: Scenario, host: number): Omit<SimNodeConfig, 'wire'> {
  const different = scenario.misconfigured?.find(one => one.host === host)
  return {
    nodeId: scenario.nodeIds[host]!,
    memberNodeIds: scenario.nodeIds.filter((_, index) => !different?.unlisted?.includes(index)),
    totem: {
      ...scenario.totem,
      ...(scenario.passive?.includes(host) ? PASSIVE : {}),
      ...(scenario.keepSlowNodes?.includes(host) ? { removesSlowNodes: false, removesUnheardNodes: false } : {}),
      ...different?.totem,
    },
  }
}

/** Replaces the faults of a scenario by faults of one ring at a time, after the cluster has formed. */
export function withOneRingLeft(scenario: Scenario, prng: Prng): Scenario {
  const { nodeIds, totem, settleMs } = scenario
  const scale = totem.tokenTimeoutMs / SHORT_TIMERS.tokenTimeoutMs
  const sinceMs = Math.max(...scenario.startMs) + settleMs
  const { faults, endMs } = faultsOfOneRing(prng, nodeIds.length, totem, scale, sinceMs)
  return { ...scenario, faults, faultEndMs: endMs, rest: { sinceMs, withinMs: endMs, changes: 0 } }
}
