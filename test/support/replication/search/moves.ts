// The choices of a search, apart from the default step: delays, timers, calls, faults, and the ends of faults. The
// assumptions of each mode restrict the faults here. The checker knows of no exceptions.

import { majorityOf } from '../../../../src/replication/consensus/voters.js'
import { checkMajority, checkRecovery, healthyMajority } from './availability.js'
import { Cluster, type Setup } from './cluster.js'
import { DEPART, inputOf, type Message, READ, REPORT_TIMEOUT, TICK, TIMEOUT } from './inputs.js'
import { isAgreed, isWitness } from './modes.js'
import { RING_ENDS } from './network.js'

export const COSTS = ['stalls', 'delays', 'timeouts', 'waits', 'calls', 'faults', 'idleFaults'] as const
export type Cost = (typeof COSTS)[number]

export interface Move {
  readonly name: string
  /** The bound that it counts against. The end of a delay or fault is free. */
  readonly cost: Cost | undefined
  isPossible(cluster: Cluster): boolean
  apply(cluster: Cluster): void
}

/** Longer than the longest timeout of a view or an election. */
const WAIT_SECONDS = 7

export function move(name: string, cost: Move['cost'], isPossible: Move['isPossible'], apply: Move['apply']): Move {
  return { name, cost, isPossible, apply }
}

export function fault(name: string, isPossible: Move['isPossible'], apply: Move['apply']): Move {
  return move(name, 'faults', isPossible, cluster => {
    cluster.countChange()
    apply(cluster)
  })
}

/** Lets the current faults and delays last, and checks that the other replicas serve. */
export const CHECK_MAJORITY = move('check majority', undefined, each => healthyMajority(each).length > 0, checkMajority)

export function pausesOf({ actors }: Setup): readonly Move[] {
  return actors.map(({ name, bit }) =>
    move(
      `pause ${name}`,
      'delays',
      cluster => (cluster.paused & bit) === 0,
      cluster => (cluster.paused |= bit),
    ),
  )
}

/** A stalled process reads nothing, and does not learn of completed writes. What it has sent is still ordered. */
export function stallsOf({ slots, names }: Setup): readonly Move[] {
  return slots.map(slot =>
    move(
      `stall ${names[slot]}`,
      'stalls',
      cluster => cluster.summary(slot) !== undefined && !cluster.isStalled(slot),
      cluster => cluster.setStalled(slot, true),
    ),
  )
}

export function resumptionsOf({ actors, slots, names }: Setup): readonly Move[] {
  return [
    ...actors.map(({ name, bit }) =>
      move(
        `resume ${name}`,
        undefined,
        cluster => (cluster.paused & bit) !== 0,
        cluster => (cluster.paused &= ~bit),
      ),
    ),
    ...slots.map(slot =>
      move(
        `wake ${names[slot]}`,
        undefined,
        cluster => cluster.isStalled(slot),
        cluster => cluster.setStalled(slot, false),
      ),
    ),
  ]
}

export function recoveriesOf({ slots, names, releases, mode }: Setup): readonly Move[] {
  return [
    ...slots.flatMap(slot =>
      releases.map((_, release) =>
        move(
          `start ${names[slot]}${release === 0 ? '' : ' old'}`,
          undefined,
          cluster => cluster.summary(slot) === undefined && !cluster.retired.has(slot),
          cluster => cluster.start(slot, release),
        ),
      ),
    ),
    move(
      'start all',
      undefined,
      cluster => cluster.stopped.length > 1,
      cluster => {
        for (const slot of cluster.stopped) cluster.start(slot)
      },
    ),
    move(
      'merge',
      undefined,
      cluster => cluster.network.sides.length > 1,
      cluster => {
        cluster.countChange()
        cluster.reform([[...new Set(mode.nodes)]], 'safe')
      },
    ),
  ]
}

export function timersOf({ slots, names, mode }: Setup): readonly Move[] {
  return [
    ...(mode.usesDirectReports ? slots : []).map(slot =>
      move(
        `report timeout ${names[slot]}`,
        'timeouts',
        cluster => cluster.summary(slot)?.awaitsReports === true,
        cluster => cluster.input(slot, REPORT_TIMEOUT),
      ),
    ),
    ...slots.flatMap(slot => [
      move(
        `timeout ${names[slot]}`,
        'timeouts',
        cluster => cluster.summary(slot)?.awaitsReplies === true,
        cluster => cluster.input(slot, TIMEOUT),
      ),
      move(
        `tick ${names[slot]}`,
        'waits',
        cluster => cluster.summary(slot) !== undefined,
        cluster => cluster.input(slot, TICK),
      ),
    ]),
    move(
      'wait',
      'waits',
      cluster => cluster.running.length > 0,
      cluster => {
        // A replica that is sick for this long may be excluded, as in a partition.
        if (!cluster.running.every(slot => cluster.isHealthy(slot))) cluster.countChange()
        for (let i = 0; i < WAIT_SECONDS; i++) cluster.passSecond()
      },
    ),
  ]
}

export function callsOf({ slots, names, mode }: Setup): readonly Move[] {
  const callers = slots.filter(slot => !isWitness(mode, slot))
  const writeAll = move(
    'write all',
    'calls',
    cluster => cluster.running.length > 1,
    cluster => {
      for (const slot of cluster.running) cluster.write(slot)
    },
  )
  const single = callers.flatMap(slot => {
    const runs = (cluster: Cluster) => cluster.summary(slot) !== undefined
    const read = (cluster: Cluster) => {
      cluster.checker = cluster.checker.withRead(slot, true)
      cluster.input(slot, READ)
    }
    const toggleVoter = (nodeId: number) => (cluster: Cluster) =>
      cluster.input(slot, inputOf({ kind: 'voter', nodeId, isVoter: !cluster.summary(slot)!.voters.includes(nodeId) }))
    return [
      move(`write ${names[slot]}`, 'calls', runs, cluster => cluster.write(slot)),
      move(`read ${names[slot]}`, 'calls', cluster => runs(cluster) && !cluster.checker.isReading(slot), read),
      ...(mode.changesVoters ? mode.nodes : []).map(node =>
        move(`${names[slot]} toggles voter ${node}`, 'calls', runs, toggleVoter(node)),
      ),
    ]
  })
  return mode.writesAtOnce ? [writeAll, ...single] : single
}

/** The assumption for a state in memory: a process exits only while another one has the state. */
function mayExit(cluster: Cluster, slots: readonly number[]): boolean {
  const { mode } = cluster.setup
  const isKeptBy = (slot: number) => !isWitness(mode, slot) && cluster.summary(slot)!.keepsState
  // The log of an interrupted first start is durable, but no copy of a later state in memory.
  const isCopy = (slot: number) => isKeptBy(slot) && cluster.keepsState(slot) && !cluster.summary(slot)!.isUnstarted
  // In a new cluster, a takeover may make the state durable on one node only. The model has no marker to show that.
  const mayBeUnknown = mode.service?.followsQuorum && !cluster.past.isFounded
  const isAtRisk = slots.some(slot => isKeptBy(slot) && (mayBeUnknown || !cluster.summary(slot)!.isDurable))
  return !isAtRisk || cluster.running.some(slot => !slots.includes(slot) && isCopy(slot))
}

/** The ways to split the nodes in two. With `followsQuorum`, either side may get the vote of the quorum device. */
export function partitionsOf({ mode }: Setup): readonly (readonly (readonly number[])[])[] {
  const nodes = [...new Set(mode.nodes)]
  const sides = (mask: number) => [1, 0].map(bit => nodes.filter((_, i) => ((mask >> i) & 1) === bit))
  const splits = Array.from({ length: 2 ** nodes.length - 2 }, (_, i) => sides(i + 1))
  return [[nodes], ...splits.filter(([first]) => mode.service?.followsQuorum || first!.length >= majorityOf(nodes))]
}

/** These faults excuse no outage, so they count as no change. */
export function directFaultsOf({ slots, names, mode }: Setup): readonly Move[] {
  if (!mode.usesDirectReports) return []
  const change = (verb: string, least: number, edit: (reports: readonly Message[]) => readonly Message[]) =>
    slots.map(slot =>
      move(
        `direct: ${verb} for ${names[slot]}`,
        'faults',
        ({ network }) => network.directReports(slot).length >= least,
        ({ network }) => network.setDirectReports(slot, edit(network.directReports(slot))),
      ),
    )
  const toggle = ({ network }: Cluster) => {
    network.isFastPathOn = !network.isFastPathOn
  }
  return [
    ...change('lose one', 1, reports => reports.slice(1)),
    ...change('lose all', 2, () => []),
    ...change('repeat one', 1, reports => [...reports, reports[0]!]),
    ...change('defer one', 2, reports => [...reports.slice(1), reports[0]!]),
    move('direct: switch', 'faults', () => true, toggle),
  ]
}

export function faultsOf(setup: Setup): readonly Move[] {
  const { slots, names, mode } = setup
  const nodes = [...new Set(mode.nodes)]
  const ends = RING_ENDS.filter(end => end !== 'uncertain' || slots.some(slot => !isAgreed(mode, slot)))
  const runningOn = (cluster: Cluster, node: number) => cluster.running.filter(slot => mode.nodes[slot] === node)
  const cutPower = (cluster: Cluster, node: number) => {
    const others = cluster.network.sides.map(side => side.filter(each => each !== node)).filter(side => side.length > 0)
    for (const slot of runningOn(cluster, node)) cluster.exit(slot)
    cluster.network.dropQueue(node)
    cluster.reform([...others, [node]], 'lost')
  }
  const swap = (cluster: Cluster, slot: number) => {
    if (cluster.summary(slot) !== undefined) cluster.exit(slot)
    cluster.input(slot, inputOf({ kind: 'disk change', change: 'swap' }))
    cluster.past = { ...cluster.past, swapped: slot }
  }
  const mayClose = (cluster: Cluster, slot: number) => {
    const { mayDepart = false, isLastCopy = false, isDeparting = false } = cluster.summary(slot) ?? {}
    return mayDepart || (mode.closesAll === true && isLastCopy && !isDeparting)
  }
  const closeAll = fault(
    'close all',
    cluster => cluster.running.some(slot => mayClose(cluster, slot)) && mayExit(cluster, cluster.running),
    cluster => {
      for (const slot of cluster.running) if (mayClose(cluster, slot)) cluster.input(slot, DEPART)
    },
  )
  return [
    ...directFaultsOf(setup),
    ...(mode.closesAll ? [closeAll] : []),
    ...(mode.swapsDirectories ? slots : []).map(slot =>
      fault(
        `swap disk ${names[slot]}`,
        ({ past }) => past.isFounded && (past.swapped < 0 || past.swapped === slot),
        cluster => swap(cluster, slot),
      ),
    ),
    ...slots.flatMap(slot => [
      fault(
        `kill ${names[slot]}`,
        cluster => cluster.summary(slot) !== undefined && mayExit(cluster, [slot]),
        cluster => cluster.exit(slot),
      ),
      fault(
        `overflow ${names[slot]}`,
        cluster => cluster.summary(slot) !== undefined && mayExit(cluster, [slot]),
        cluster => cluster.overflow(slot),
      ),
      fault(
        `close ${names[slot]}`,
        cluster => mayClose(cluster, slot) && mayExit(cluster, [slot]),
        cluster => cluster.input(slot, DEPART),
      ),
    ]),
    ...nodes.map(node =>
      fault(
        `cut power ${node}`,
        cluster => runningOn(cluster, node).length > 0 && mayExit(cluster, runningOn(cluster, node)),
        cluster => cutPower(cluster, node),
      ),
    ),
    ...partitionsOf(setup).flatMap(sides =>
      ends.map(end =>
        fault(
          `ring ${sides.map(side => side.join('')).join('|')} ${end}`,
          cluster => cluster.running.length > 0,
          cluster => cluster.reform(sides, end),
        ),
      ),
    ),
  ].filter(({ name }) => mode.faults?.test(name) ?? true)
}

export function allMovesOf(setup: Setup): readonly Move[] {
  const lists = [pausesOf, stallsOf, faultsOf, callsOf, timersOf, resumptionsOf, recoveriesOf]
  return [...lists.flatMap(list => list(setup)), CHECK_MAJORITY]
}

export const STARTS = ['new', 'running', 'restarted'] as const
export type Start = (typeof STARTS)[number]

/** Only a cluster with disks can be restarted. */
export function startsOf({ hasDisks, starts }: Setup['mode']): readonly Start[] {
  return starts ?? STARTS.filter(start => start !== 'restarted' || hasDisks)
}

/** A cluster that has never run, one that has committed a write, or one whose processes have all exited since. */
export function startCluster(setup: Setup, start: Start, cluster = new Cluster(setup)): Cluster {
  if (start === 'new') return cluster
  for (const slot of cluster.stopped) cluster.start(slot)
  checkRecovery(cluster)
  cluster.past = { ...cluster.past, isFounded: true, changes: start === 'running' ? 0 : 2 }
  if (start === 'running') return cluster
  for (const slot of cluster.running) cluster.exit(slot)
  cluster.reform(cluster.network.sides, 'safe')
  if (setup.mode.service?.commitsInMemory) cluster.checker = cluster.checker.withRecoveries('complete')
  return cluster
}

export function endFaults(cluster: Cluster): void {
  const { setup } = cluster
  for (const move of [...resumptionsOf(setup), ...recoveriesOf(setup)])
    if (move.isPossible(cluster)) move.apply(cluster)
}

/** Ends all delays and faults, and checks the result. */
export function finish(cluster: Cluster): void {
  endFaults(cluster)
  checkRecovery(cluster)
}
