// Turns a generated scenario without faults into one for the fast path: a light load in bursts, faults of single kinds
// of packets, and ordinary faults at the instant of a loan or a round. Runs are short, because campaigns need many.

import { chooseFault } from './choose-fault.js'
import type { Fault, FaultName, ScheduledFault, Trigger } from './faults.js'
import { linksUpMs } from './knet-plan.js'
import type { NetworkConditions } from './network.js'
import { PACKET_FATES } from './packet-faults.js'
import { PACKET_KINDS, type PacketKind, SHORTCUT_PACKETS } from './packet-tap.js'
import { Prng } from './prng.js'
import type { Scenario, ScenarioOptions, WorkloadPlan } from './scenario.js'
import { MACHINE_NAMES } from './workload/machines.js'

export const FAST_PATH_SIZES = [2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 5, 5, 6, 7, 9]
export const FAST_PATH_KNET_RUNS = 0.05
/** The hold time is then 180 ms, far more than a fallback may take. */
export const FAST_PATH_TOKEN_MS = 1000

/** Among the runs of whole nodes. */
const PROMISE_RUNS = 0.3
const OFF_RUNS = 0.08
const MIXED_RUNS = 0.05
/** The runs in which only the fast path's own packets have faults, so that L8 applies. */
const SHORTCUT_FAULT_RUNS = 0.25
/** Among the runs with replicas. */
const STALE_READER_RUNS = 0.08
const POWER_CUT_RUNS = 0.15
/** Enough for the others to form a ring and a term after a power cut. */
const LATE_RETURN_MS = 3000
/** The time from the start until the ring has formed and uses the fast path. */
const LEAD_MS = 200
/** The load continues while the last late packets arrive. */
const AFTERMATH_MS = 100
/** Without the fast path, the rotations of an idle ring would be most events of a run. */
const IDLE_ROTATIONS = 4
/** The weights of the ordinary faults. */
const ORDINARY_FAULTS: readonly FaultName[] = [
  ...(['partition', 'partition', 'oneway', 'oneway', 'pause', 'pause', 'crash', 'crash'] as const),
  ...(['interface', 'interface', 'interface', 'leave', 'poweroff', 'freeze', 'clog', 'overflow'] as const),
]

interface Plan {
  readonly prng: Prng
  readonly hosts: readonly number[]
  /** The host with the lowest node id. */
  readonly representative: number
  readonly fromMs: number
  readonly forMs: number
}

export function withFastPath(scenario: Scenario, options: ScenarioOptions): Scenario {
  const prng = new Prng(scenario.seed, 'fast path')
  const { passive: _, ...rest } = scenario
  const { nodeIds, knet } = scenario
  const hosts = nodeIds.map((_, host) => host)
  const engine = options.engine ?? (prng.chance(0.45) && !options.committed ? 'ring' : 'node')
  const totem = {
    ...scenario.totem,
    usesFastPath: !prng.chance(OFF_RUNS),
    parksToken: true,
    repeatsEarly: true,
    seqnoUnchangedConst: prng.chance(0.8) ? IDLE_ROTATIONS : scenario.totem.seqnoUnchangedConst,
    // Routine probes would be most packets of a run.
    ...(prng.chance(0.9) ? { removesDeadDaemons: false, removesSilentHosts: false } : {}),
  }
  const plan: Plan = {
    prng,
    hosts,
    representative: nodeIds.indexOf(Math.min(...nodeIds)),
    fromMs: LEAD_MS + (knet === undefined ? 0 : linksUpMs(totem)),
    forMs: prng.between(400, 1600),
  }
  const isGentle = prng.chance(SHORTCUT_FAULT_RUNS)
  const planned: Scenario = {
    ...rest,
    ...(prng.chance(MIXED_RUNS) ? { passive: [prng.pick(hosts)] } : {}),
    ...(prng.chance(0.1) ? { clockRates: hosts.map(() => prng.between(0.9, 1.1)) } : {}),
    engine,
    totem,
    firstSeq: options.firstSeq ?? (prng.chance(0.3) ? 2 ** 32 - 1 - prng.int(80) : 0),
    startMs: hosts.map(() => prng.between(0, 5)),
    conditions: isGentle ? scenario.conditions : withBackgroundFaults(prng, scenario.conditions),
    faults: hosts.length < 2 ? [] : chooseFaults(plan, isGentle),
    faultEndMs: plan.fromMs + plan.forMs,
    workload: {
      ...chooseWorkload(prng, engine, hosts.length),
      ...(engine === 'node' ? choosePromises(new Prng(scenario.seed, 'promises'), hosts.length) : {}),
      calmFromMs: plan.fromMs + plan.forMs + AFTERMATH_MS,
    },
  }
  if (isGentle || planned.workload.replicas === undefined || hosts.length < 3) return planned
  if (prng.chance(STALE_READER_RUNS)) return withStaleReader(planned, plan)
  return prng.chance(POWER_CUT_RUNS) ? withPowerCut(planned, plan) : planned
}

/**
 * A partitioned node has a far longer token timeout than the others, which form a ring and commit writes before it
 * notices. Only its rounds then keep its reads linearizable.
 */
function withStaleReader(scenario: Scenario, { prng, hosts, fromMs, forMs }: Plan): Scenario {
  const { tokenTimeoutMs, consensusMs } = scenario.totem
  const cutMs = 2 * tokenTimeoutMs + consensusMs
  const atMs = fromMs + prng.between(0, forMs)
  const sides = [[0], hosts.slice(1)]
  return {
    ...scenario,
    // The reader is the first host, at any position in the ring.
    nodeIds: prng.shuffled(scenario.nodeIds),
    misconfigured: [{ host: 0, totem: { tokenTimeoutMs: cutMs } }],
    faults: [...scenario.faults.slice(0, 1), { atMs, fault: { kind: 'partition', sides, forMs: cutMs } }],
    faultEndMs: atMs + cutMs,
    workload: {
      ...scenario.workload,
      calmFromMs: atMs + cutMs,
      replicas: { ...scenario.workload.replicas!, readers: 1 },
    },
  }
}

/**
 * All hosts lose power while reports of storage are in flight, and one returns late. The disks of the others must then
 * have every acknowledged write.
 */
function withPowerCut(scenario: Scenario, { prng, hosts }: Plan): Scenario {
  const after: Trigger = { packet: 'directMessage', nth: 1 + prng.int(10 * hosts.length) }
  const atMs = prng.between(0, 3 * scenario.conditions.delayMs)
  const late = prng.pick(hosts)
  const cuts = hosts.map(
    (host): ScheduledFault => ({
      atMs,
      after,
      fault: { kind: 'poweroff', host, forMs: host === late ? LATE_RETURN_MS : prng.between(0, 50) },
    }),
  )
  return { ...scenario, faults: [...scenario.faults, ...cuts], faultEndMs: scenario.faultEndMs + LATE_RETURN_MS }
}

/** Most runs have none, because lost tokens keep the fast path off for much of a run. */
function withBackgroundFaults(prng: Prng, conditions: NetworkConditions): NetworkConditions {
  return {
    ...conditions,
    loss: prng.chance(0.1) ? prng.pick([0.002, 0.01]) : 0,
    duplicate: prng.chance(0.15) ? prng.between(0.01, 0.1) : 0,
    reorder: prng.chance(0.2) ? prng.between(0.01, 0.2) : 0,
    reorderMs: prng.pick([0.3, 1, 5]),
  }
}

function chooseFaults(plan: Plan, isGentle: boolean): ScheduledFault[] {
  const { prng, hosts, fromMs, forMs } = plan
  const sometime = (): number => fromMs + prng.between(0, forMs)
  const faults: ScheduledFault[] = []
  for (let left = 1 + prng.int(6); left > 0; left--) {
    const packet = prng.pick(isGentle || prng.chance(0.4) ? SHORTCUT_PACKETS : PACKET_KINDS)
    faults.push({ atMs: prng.chance(0.5) ? fromMs : sometime(), fault: packetFault(plan, packet) })
  }
  if (prng.chance(0.2)) {
    const some = prng.chance(0.5) ? hosts : [prng.pick(hosts)]
    faults.push(scheduled(plan, { kind: 'fastpath', hosts: some, forMs: prng.pick([2, 50, forMs]) * prng.float() }))
  }
  for (let left = isGentle ? 0 : prng.int(4); left > 0; left--) faults.push(scheduled(plan, ordinaryFault(plan)))
  return faults
}

function packetFault({ prng, hosts, forMs }: Plan, packet: PacketKind): Fault {
  const some = (): readonly number[] => (prng.chance(0.7) ? hosts : [prng.pick(hosts)])
  // A ring that loses many tokens does not use the fast path.
  const share = prng.pick(packet === 'token' ? [0.02, 0.1] : [0.1, 0.3, 0.6, 1])
  // Within a rotation, around the fallback timeout, or longer than the hold time.
  const delayMs = prng.pick([1, 5, 40, 300])
  const fate = prng.pick(PACKET_FATES)
  return {
    kind: 'packets',
    packet,
    senders: some(),
    receivers: some(),
    share,
    fate,
    delayMs,
    forMs: forMs * prng.float(),
  }
}

/** Some faults hit the representative, which lends the token. */
function ordinaryFault({ prng, hosts, representative }: Plan): Fault {
  const fault = chooseFault(prng, hosts.length, prng.pick(ORDINARY_FAULTS), prng.pick([0.1, 1]))!
  if (!prng.chance(0.3)) return fault
  if (fault.kind === 'partition')
    return { ...fault, sides: [[representative], hosts.filter(host => host !== representative)] }
  return 'host' in fault ? { ...fault, host: representative } : fault
}

/** Most faults begin while a shortcut is in flight. */
function scheduled({ prng, fromMs, forMs }: Plan, fault: Fault): ScheduledFault {
  if (prng.chance(0.25)) return { atMs: fromMs + prng.between(0, forMs), fault }
  const after: Trigger = { packet: prng.pick([...SHORTCUT_PACKETS, 'flaggedFrame']), nth: 1 + prng.int(15) }
  return { atMs: prng.chance(0.5) ? 0 : prng.between(0, 1), after, fault }
}

function choosePromises(prng: Prng, nodes: number): Pick<WorkloadPlan, 'promiseGapMs'> {
  return prng.chance(PROMISE_RUNS) ? { promiseGapMs: nodes * prng.pick([20, 60]) } : {}
}

/** The gaps are those of the whole ring, so that larger rings have no more load. */
function chooseWorkload(prng: Prng, engine: Scenario['engine'], nodes: number): WorkloadPlan {
  const gapMs = nodes * prng.pick([10, 30, 30, 60])
  const common = { groups: 1, burst: prng.pick([0, 0.1, 0.3]), burstLength: prng.pick([2, 4, 8]), bigMessages: 0 }
  if (engine === 'ring') return { ...common, programsPerNode: 0, gapMs, churn: 0, safe: true, shortcuts: 0.25 }
  const programs = { ...common, programsPerNode: 1, churn: prng.pick([0, 0.03]) }
  const sizes = prng.chance(0.8) ? { length: prng.pick([20, 200, 1300, 3000]) } : {}
  if (prng.chance(0.15)) return { ...programs, ...sizes, gapMs }
  return {
    ...programs,
    ...sizes,
    programsPerNode: prng.int(2),
    gapMs: 4 * gapMs,
    replicas: {
      machine: prng.pick(MACHINE_NAMES),
      majority: true,
      committed: true,
      ...(prng.chance(0.7) ? { diskMs: prng.pick([0.3, 0.3, 3, 30]) } : {}),
      gapMs,
      reads: 0.4,
      churn: prng.pick([0, 0, 0.02]),
      chunkBytes: prng.pick([3000, 100_000]),
    },
  }
}
