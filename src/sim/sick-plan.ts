// Turns a generated scenario into one with sick nodes: nodes that are lossy, slow or unstable for a while. Each
// sickness is a schedule of ordinary faults. The load is light and the token is held early, so that a run is cheap.

import type { Fault, ScheduledFault } from './faults.js'
import { linksUpMs } from './knet-plan.js'
import { Prng } from './prng.js'
import type { Scenario } from './scenario.js'

/** Cluster sizes by weight. Large ones cost most; even ones can split into halves, which must not remove each other. */
export const SICK_SIZES = Object.entries({ 2: 4, 3: 35, 4: 5, 5: 5, 7: 1 }).flatMap(([size, weight]) =>
  Array<number>(weight).fill(Number(size)),
)
/** The token timeout of most runs. It is short, but leaves room for an early removal. */
export const SICK_TOKEN_MS = 1000
/** The share of the runs with `remove_slow_nodes` in which it is `auto`, and their token timeout. */
export const SICK_AUTO_RUNS = 0.2
export const SICK_AUTO_TOKEN_MS = 4000
/** With fewer idle rotations, the token would be held during RECOVERY. */
const IDLE_ROTATIONS = 4
/** The shares of runs with knet, and with the default timers. Both cost several times as much as the others. */
export const SICK_KNET_RUNS = 0.35
export const SICK_DEFAULT_TIMER_RUNS = 0.03
const LOSS_RATES = [0.02, 0.05, 0.1, 0.2, 0.3, 0.5]
/** The longest delay of a readmission, by default and with `remove_slow_nodes`. */
const READMISSION_MS = 10_000
const SLOW_NODE_READMISSION_MS = 60_000

/** One period of sickness of one host. */
interface Episode {
  readonly prng: Prng
  readonly host: number
  readonly others: readonly number[]
  readonly links: readonly number[]
  readonly atMs: number
  readonly forMs: number
}

type Sickness = (episode: Episode) => ScheduledFault[]

const SICKNESSES = {
  lossy: episode => impaired(episode, episode.prng.pick(LOSS_RATES), 0),
  delayed: episode => impaired(episode, 0, episode.prng.pick([10, 60, 200])),
  frozen: ({ prng, host, atMs, forMs }) => [{ atMs, fault: pause(prng, host, forMs) }],
  poweredOff: ({ host, atMs, forMs }) => [{ atMs, fault: { kind: 'poweroff', host, forMs } }],
  stuttering: episode => repeated(episode, forMs => pause(episode.prng, episode.host, forMs)),
  flapping: episode =>
    repeated(episode, forMs => ({ kind: 'partition', sides: [[episode.host], episode.others], forMs })),
  crashLooping: episode => repeated(episode, forMs => ({ kind: 'crash', host: episode.host, forMs })),
  cutFromPeer: ({ prng, host, others, atMs, forMs }) =>
    directions(prng, host, prng.pick(others)).map(([from, to]) => ({ atMs, fault: { kind: 'cut', from, to, forMs } })),
} satisfies Record<string, Sickness>

/** `setting` is `totem.remove_slow_nodes`, on all nodes in most runs, and on some nodes in the others. */
export function withSickNodes(scenario: Scenario, setting: 'yes' | 'auto' | 'no'): Scenario {
  const removesSlowNodes = setting === 'yes'
  const prng = new Prng(scenario.seed, 'sick nodes')
  const { passive, ...rest } = scenario
  const { nodeIds, knet, workload } = scenario
  const { slow: _, replicas, ...load } = workload
  const hosts = nodeIds.map((_, host) => host)
  const totem = {
    ...scenario.totem,
    seqnoUnchangedConst: IDLE_ROTATIONS,
    repeatsEarly: true,
    delaysReadmission: true,
    removesSlowNodes,
    removesUnheardNodes: setting === 'auto',
  }
  const links = knet === undefined ? [0] : knet.priorities.map((_, link) => link)
  const sinceMs = (knet === undefined ? 0 : linksUpMs(totem)) + prng.between(500, 1200)
  const faultMs = prng.between(0.5, prng.pick([2, 4, 6])) * totem.tokenTimeoutMs
  const faults = hosts.length < 2 ? [] : chooseFaults(prng, hosts, links, sinceMs, faultMs)
  const gapMs = prng.pick([0.15, 0.5, 0.5, 1.5]) * totem.tokenTimeoutMs * hosts.length
  return {
    ...rest,
    ...(passive !== undefined && prng.chance(0.4) ? { passive } : {}),
    ...(setting !== 'no' && prng.chance(0.12) ? { keepSlowNodes: someOf(prng, hosts) } : {}),
    totem,
    startMs: scenario.startMs.map(ms => ms % totem.joinMs),
    faults,
    faultEndMs: sinceMs + faultMs,
    workload: {
      ...load,
      groups: 1,
      programsPerNode: 1,
      gapMs,
      burstLength: Math.min(load.burstLength, 8),
      bigMessages: 0,
      ...(replicas && { replicas: { ...replicas, gapMs } }),
    },
    settleMs: scenario.settleMs + (removesSlowNodes ? SLOW_NODE_READMISSION_MS : READMISSION_MS),
  }
}

/** Makes one host sick, or several, or all hosts slow in the same way. */
function chooseFaults(
  prng: Prng,
  hosts: number[],
  links: number[],
  sinceMs: number,
  faultMs: number,
): ScheduledFault[] {
  const { lossy, delayed, stuttering } = SICKNESSES
  const common = prng.chance(0.1) ? prng.pick([lossy, delayed, stuttering]) : undefined
  const victims = common !== undefined ? hosts : prng.chance(0.6) ? [prng.pick(hosts)] : someOf(prng, hosts, 2)
  const spreadMs = prng.pick([0, 300, faultMs / 2])
  return victims.flatMap((host, turn) => {
    const laterMs = turn === 0 ? 0 : prng.between(0, spreadMs)
    // A short episode ends while the others are deciding on a removal.
    const forMs = prng.chance(0.15) ? prng.between(100, 500) : faultMs - laterMs
    const sickness = common ?? prng.pick<Sickness>([lossy, ...Object.values(SICKNESSES)])
    return sickness({
      prng,
      host,
      others: hosts.filter(other => other !== host),
      links,
      atMs: sinceMs + laterMs,
      forMs,
    })
  })
}

/** At least `least` hosts, and not all unless there are no more. */
function someOf(prng: Prng, hosts: readonly number[], least = 1): number[] {
  return prng.shuffled(hosts).slice(0, least + prng.int(hosts.length - least))
}

/** Both directions in most runs, and one in the others. */
function directions<T>(prng: Prng, near: T, far: T): [T, T][] {
  const both: [T, T][] = [
    [near, far],
    [far, near],
  ]
  return prng.chance(0.6) ? both : [prng.pick(both)]
}

function impaired(
  { prng, host, others, links, atMs, forMs }: Episode,
  loss: number,
  extraMs: number,
): ScheduledFault[] {
  const affected = prng.chance(0.5) ? links : [prng.pick(links)]
  return directions(prng, [host], others).flatMap(([senders, receivers]) =>
    affected.map(
      (link): ScheduledFault => ({ atMs, fault: { kind: 'link', link, senders, receivers, loss, extraMs, forMs } }),
    ),
  )
}

function pause(prng: Prng, host: number, forMs: number): Fault {
  return { kind: 'pause', host, forMs, inputFirst: prng.chance(0.5) }
}

/** Repeats a fault throughout the episode, with healthy intervals in between. */
function repeated({ prng, atMs, forMs }: Episode, fault: (forMs: number) => Fault): ScheduledFault[] {
  const badMs = prng.pick([60, 250, 400, 800, 2000])
  const goodMs = prng.pick([50, 200, 500, 1200])
  const schedule: ScheduledFault[] = []
  for (let at = atMs; at < atMs + forMs; ) {
    const lastsMs = badMs * prng.between(0.8, 1.2)
    schedule.push({ atMs: at, fault: fault(lastsMs) })
    at += lastsMs + goodMs * prng.between(0.8, 1.2)
  }
  return schedule
}
