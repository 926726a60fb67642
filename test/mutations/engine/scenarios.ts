// The scenarios on which mutants are run: short ones, each made to strain one part of the engine, so that a mutant is
// caught within few seeds. In: a seed. Out: a scenario. They do not depend on what the generator of campaigns chooses.

import type { Fault, ScheduledFault } from '../../../src/sim/faults.js'
import { linksUpMs } from '../../../src/sim/knet-plan.js'
import { QUIET_NETWORK } from '../../../src/sim/network.js'
import { Prng } from '../../../src/sim/prng.js'
import {
  defaultTimers,
  generateScenario,
  type Scenario,
  SETTLE_ROUNDS,
  SHORT_TIMERS,
  type WorkloadPlan,
} from '../../../src/sim/scenario.js'

/** A quarter of the campaign's short timers, so that a fault and its repair fit into a quarter of a second. */
const TIMERS = {
  ...SHORT_TIMERS,
  tokenTimeoutMs: 100,
  tokenWarningMs: 75,
  tokenRetransmitMs: 24,
  holdMs: 16,
  joinMs: 15,
  consensusMs: 120,
  mergeMs: 50,
}
const SETTLE_MS = SETTLE_ROUNDS * (TIMERS.tokenTimeoutMs + TIMERS.consensusMs)
const FIRST_FAULT_MS = 300

const SILENCE: WorkloadPlan = {
  groups: 1,
  programsPerNode: 1,
  gapMs: 1e12,
  burst: 0,
  burstLength: 1,
  churn: 0,
  bigMessages: 0,
}

function scenario(seed: number, nodes: number, change: Partial<Scenario>): Scenario {
  return {
    ...generateScenario(seed, { nodes, faults: [], mixedByteOrder: false, firstSeq: 0 }),
    nodeIds: Array.from({ length: nodes }, (_, index) => index + 1),
    totem: TIMERS,
    startMs: Array.from({ length: nodes }, (_, index) => index),
    conditions: QUIET_NETWORK,
    faults: [],
    faultEndMs: FIRST_FAULT_MS,
    stayDown: [],
    workload: SILENCE,
    settleMs: SETTLE_MS,
    settleChanges: 10 + 2 * nodes,
    ...change,
  }
}

/** Faults one after the other, each with about the time that its repair needs. */
function schedule(seed: number, count: number, choose: (prng: Prng) => Fault): ScheduledFault[] {
  const prng = new Prng(seed, 'mutation')
  let atMs = FIRST_FAULT_MS
  return Array.from({ length: count }, () => {
    atMs += prng.between(100, 400)
    return { atMs, fault: choose(prng) }
  })
}

function endOf(faults: readonly ScheduledFault[]): number {
  return faults.at(-1)!.atMs + 200
}

function partition(prng: Prng, nodes: number): Fault {
  const order = prng.shuffled(Array.from({ length: nodes }, (_, index) => index))
  const cut = 1 + prng.int(nodes - 1)
  return { kind: 'partition', sides: [order.slice(0, cut), order.slice(cut)], forMs: prng.between(150, 400) }
}

/** Single rings of four under load, with loss, torn apart again and again, and sometimes a crash. */
function torn(seed: number): Scenario {
  const faults = schedule(seed, 5, prng =>
    prng.chance(0.7) ? partition(prng, 4) : { kind: 'crash', host: prng.int(4), forMs: prng.between(20, 300) },
  )
  return scenario(seed, 4, {
    engine: 'ring',
    conditions: { ...QUIET_NETWORK, loss: 0.05 },
    faults,
    faultEndMs: endOf(faults),
    workload: { ...SILENCE, gapMs: 4, burst: 0.3, burstLength: 15 },
  })
}

/** Whole nodes with groups whose members come and go, messages of many sizes, partitions, crashes and leaves. */
function groups(seed: number): Scenario {
  const faults = schedule(seed, 4, prng =>
    prng.chance(0.6)
      ? partition(prng, 3)
      : { kind: prng.pick(['crash', 'leave'] as const), host: prng.int(3), forMs: prng.between(20, 300) },
  )
  return scenario(seed, 3, {
    engine: 'node',
    conditions: { ...QUIET_NETWORK, loss: 0.01 },
    faults,
    faultEndMs: endOf(faults),
    workload: { ...SILENCE, groups: 2, programsPerNode: 3, gapMs: 8, burst: 0.1, burstLength: 10, churn: 0.05 },
  })
}

/**
 * Whole nodes with committing replicas, under load. One node is repeatedly partitioned until it is removed, and then
 * returns.
 */
function committed(seed: number): Scenario {
  const prng = new Prng(seed, 'mutation')
  const everyMs = 500
  const faults: ScheduledFault[] = Array.from({ length: 10 }, (_, index) => {
    const [alone, ...others] = prng.shuffled([0, 1, 2])
    const atMs = FIRST_FAULT_MS + everyMs * (index + 0.2 * prng.float())
    return { atMs, fault: { kind: 'partition', sides: [[alone!], others], forMs: 250 } }
  })
  return scenario(seed, 3, {
    engine: 'node',
    faults,
    faultEndMs: endOf(faults),
    workload: {
      ...SILENCE,
      replicas: { machine: 'keyValue', majority: true, committed: true, gapMs: 1, churn: 0, chunkBytes: 3000 },
    },
  })
}

/** Like `committed`, but nodes deliver in agreed order only, so the replicas confirm by message. */
function confirmed(seed: number): Scenario {
  const { workload, ...rest } = committed(seed)
  return { ...rest, workload: { ...workload, replicas: { ...workload.replicas!, agreed: 3 } } }
}

/** Whole nodes whose clients check the promises of a group on the fast path, with lost packets and ring changes. */
function promised(seed: number): Scenario {
  const changes = schedule(seed, 12, prng =>
    prng.pick<Fault>([
      partition(prng, 3),
      { kind: 'interface', host: prng.int(3) },
      { kind: 'poweroff', host: prng.int(3), forMs: prng.between(20, 300) },
    ]),
  )
  const hosts = [0, 1, 2]
  const forMs = endOf(changes)
  const losses = (['frame', 'flaggedFrame', 'safeNotice'] as const).map((packet): ScheduledFault => {
    const share = packet === 'safeNotice' ? 0.7 : 0.05
    const fault = { packet, senders: hosts, receivers: hosts, share, delayMs: 0, forMs }
    return { atMs: 0, fault: { kind: 'packets', fate: 'lost', ...fault } }
  })
  return scenario(seed, 3, {
    engine: 'node',
    totem: { ...TIMERS, usesFastPath: true, parksToken: true, repeatsEarly: true },
    faults: [...losses, ...changes],
    faultEndMs: forMs,
    workload: { ...SILENCE, promiseGapMs: 15, calmFromMs: forMs },
  })
}

/** Like `promised`, without the fast path, and with few frames per visit, so that long messages span ring changes. */
function promisedSlowly(seed: number): Scenario {
  const { totem, ...rest } = promised(seed)
  return { ...rest, totem: { ...totem, usesFastPath: false, maxMessages: 2, windowOffer: 0 } }
}

/** Whole nodes whose rings break again while services are synchronised; programs come and go all the time. */
function restless(seed: number): Scenario {
  const prng = new Prng(seed, 'mutation')
  const faults: ScheduledFault[] = Array.from({ length: 16 }, (_, index) => ({
    atMs: index % 2 === 0 ? 40 : prng.between(4, 8),
    after: { state: 'operational', nth: 3 * (index + 2) },
    // The partition ends before any node is declared failed, so all move on together, with messages that only some had
    // received.
    fault: { kind: 'partition', sides: [[0], [1, 2]], forMs: prng.between(105, 190) },
  }))
  return scenario(seed, 3, {
    engine: 'node',
    faults,
    faultEndMs: 4000,
    workload: { ...SILENCE, groups: 2, programsPerNode: 6, gapMs: 8, churn: 0.1 },
  })
}

/** Three nodes: the first is partitioned while the others split and merge, advancing the ring sequence number. */
function leftBehind(seed: number): Scenario {
  const count = 50
  const everyMs = 600
  const faults: ScheduledFault[] = Array.from({ length: count }, (_, index) => ({
    atMs: FIRST_FAULT_MS + (index + 0.5) * everyMs,
    fault: { kind: 'partition', sides: [[1], [2]], forMs: everyMs / 2 },
  }))
  const faultEndMs = FIRST_FAULT_MS + (count + 0.5) * everyMs
  faults.push({ atMs: FIRST_FAULT_MS, fault: { kind: 'partition', sides: [[0], [1, 2]], forMs: faultEndMs } })
  return scenario(seed, 3, { engine: 'ring', faults, faultEndMs })
}

/** Three idle single-ring nodes, repeatedly partitioned and merged. */
function parted(seed: number): Scenario {
  const faults = schedule(seed, 8, prng => partition(prng, 3))
  return scenario(seed, 3, { engine: 'ring', faults, faultEndMs: endOf(faults) })
}

/** One node that crashes and starts again. */
function alone(seed: number): Scenario {
  const faults = schedule(seed, 1, () => ({ kind: 'crash', host: 0, forMs: 50 }))
  return scenario(seed, 1, { engine: 'ring', faults, faultEndMs: endOf(faults) })
}

/** Three single rings, no traffic, no faults. */
function idle(seed: number): Scenario {
  return scenario(seed, 3, { engine: 'ring' })
}

/**
 * Four single rings that hold their token as soon as they can, and for long. Tokens overtake packets, and
 * receivers wait until these are safe.
 */
function waiting(seed: number): Scenario {
  const totem = { ...defaultTimers(2), holdMs: 500, seqnoUnchangedConst: 1 }
  return scenario(seed, 4, {
    engine: 'ring',
    totem,
    conditions: { ...QUIET_NETWORK, jitterMs: 3 },
    settleMs: SETTLE_ROUNDS * (totem.tokenTimeoutMs + totem.consensusMs),
    workload: { ...SILENCE, gapMs: 20, safe: true },
  })
}

/** Three nodes, of which the first does not hear the third for forty rounds; the second hears both. */
function deaf(seed: number, nodes = 3, from = 2, to = 0): Scenario {
  const roundMs = TIMERS.tokenTimeoutMs + TIMERS.consensusMs
  const atMs = FIRST_FAULT_MS + seed
  const forMs = 40 * roundMs
  return scenario(seed, nodes, {
    engine: 'node',
    faults: [{ atMs, fault: { kind: 'cut', from, to, forMs } }],
    faultEndMs: atMs + forMs,
    rest: { sinceMs: atMs, withinMs: 3 * roundMs, changes: 1 },
    workload: { ...SILENCE, gapMs: 50 },
  })
}

/** Whole nodes that talk by knet, in packets of many fragments that overtake each other, and crash. */
function fragments(seed: number): Scenario {
  const faults = schedule(seed, 4, prng => ({ kind: 'crash', host: prng.int(3), forMs: prng.between(20, 100) }))
  const totem = { ...TIMERS, netMtu: 65_536 }
  return scenario(seed, 3, {
    engine: 'node',
    totem,
    conditions: { ...QUIET_NETWORK, reorder: 0.1, reorderMs: 1 },
    knet: { priorities: [0, 1], mode: 'passive', mtu: 576, namesMtu: true, key: 0, processTime: true },
    faults,
    faultEndMs: endOf(faults),
    settleMs: linksUpMs(totem) + SETTLE_MS,
    workload: { ...SILENCE, groups: 1, programsPerNode: 2, gapMs: 8, burst: 0.1, burstLength: 10 },
  })
}

/** Four single rings that forward a flood over slow links, until one crashes. */
function flooded(seed: number): Scenario {
  const totem = { ...SHORT_TIMERS, forwardsBulk: true }
  const faultEndMs = 3500
  return scenario(seed, 4, {
    engine: 'ring',
    totem,
    passive: [],
    uplinks: Array(4).fill({ bytesPerMs: 600, queueBytes: 1 << 20 }),
    faults: [{ atMs: 3000 + seed, fault: { kind: 'crash', host: 1, forMs: 2000 } }],
    faultEndMs,
    settleMs: SETTLE_ROUNDS * (totem.tokenTimeoutMs + totem.consensusMs),
    workload: { ...SILENCE, flood: { senders: 1, length: 1300, backlog: 100, everyMs: 20, untilMs: faultEndMs } },
  })
}

export const SCENARIOS = {
  torn,
  groups,
  committed,
  confirmed,
  promised,
  promisedSlowly,
  restless,
  leftBehind,
  parted,
  alone,
  idle,
  waiting,
  deaf,
  // On wire 3, the joins name the broken path.
  deafPair: (seed: number): Scenario => ({ ...deaf(seed, 2, 0, 1), wire: '1.4' }),
  fragments,
  flooded,
}
