// Random schedules beyond the bounds of the systematic search, by probabilistic concurrency testing (PCT; Burckhardt et
// al., 2010). Actors have random priorities, and the highest one with work runs. At a few random steps, that actor or
// its whole process drops to the lowest priority. Timers, calls, faults and their ends are steps of one more actor.

import { Prng } from '../../../../src/sim/prng.js'
import { Violation } from './checker.js'
import type { Actor, Cluster, Setup } from './cluster.js'
import {
  CHECK_MAJORITY,
  callsOf,
  directFaultsOf,
  faultsOf,
  finish,
  type Move,
  recoveriesOf,
  resumptionsOf,
  stallsOf,
  startCluster,
  startsOf,
  timersOf,
} from './moves.js'

const MOVES_MAX = 32
const PRIORITY_CHANGES_MAX = 8
/** About the number of steps that each replica takes after a move. */
const STEPS_PER_REPLICA = 6
const STEPS_MAX = 100_000

/** Runs the schedule of a seed on a setup that does not merge states. Returns the violation, if any. */
export function runRandom(setup: Setup, seed: number, trace?: (line: string) => void): string | undefined {
  const prng = new Prng(seed, 'schedule')
  try {
    const start = prng.pick(startsOf(setup.mode))
    const cluster = startCluster(setup, start)
    trace?.(`a ${start} cluster of ${setup.names.join(', ')}`)
    setup.trace = trace
    runSchedule(cluster, prng)
    cluster.paused = 0
    for (const move of [prng.pick(stallsOf(setup)), CHECK_MAJORITY]) {
      if (!prng.chance(0.6) || !move.isPossible(cluster)) continue
      trace?.(move.name)
      move.apply(cluster)
    }
    trace?.('all faults end')
    finish(cluster)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}

/** Each schedule has its own mix of moves (swarm testing): some have no faults, and others few kinds of them. */
function chooseKinds(setup: Setup, prng: Prng): readonly (readonly Move[])[] {
  const times = (count: number, moves: readonly Move[]) => Array<readonly Move[]>(count).fill(moves)
  const faults = faultsOf(setup)
  // A partition ends most of the races within a ring, so it is not of one kind with a new ring of the same nodes.
  const kindOf = ({ name }: Move) => (name.includes('|') ? 'partition' : name.split(' ')[0])
  const kinds = prng.shuffled([...new Set(faults.map(kindOf)), 'partition']).slice(0, prng.pick([1, 1, 2, 2, 3, 6]))
  const timers = timersOf(setup)
  const stalls = prng.int(3)
  return [
    ...times(1 + prng.int(8), recoveriesOf(setup)),
    ...times(prng.int(3), timers),
    ...times(
      prng.int(3),
      timers.filter(({ name }) => name === 'wait'),
    ),
    ...times(stalls, stallsOf(setup)),
    ...times(
      2 * stalls,
      resumptionsOf(setup).filter(({ name }) => name.startsWith('wake')),
    ),
    ...times(prng.int(5), callsOf(setup)),
    // Only a write in a steady term has direct reports.
    ...(setup.mode.usesDirectReports ? [...times(3, callsOf(setup)), ...times(2, directFaultsOf(setup))] : []),
    ...kinds.flatMap(kind =>
      times(
        1 + prng.int(4),
        faults.filter(fault => kindOf(fault) === kind),
      ),
    ),
  ]
}

function runSchedule(cluster: Cluster, prng: Prng): void {
  const { setup } = cluster
  const between = (least: number, most: number) => least + prng.int(most - least + 1)
  const bitsOf = (list: readonly Actor[]) => list.reduce((bits, { bit }) => bits | bit, 0)
  const isStalled = ({ kind, slot }: Actor) => kind !== 'order' && cluster.isStalled(slot)
  const kinds = chooseKinds(setup, prng)
  let moves = between(2, MOVES_MAX)
  const stepsPerMove = STEPS_PER_REPLICA * setup.slots.length
  const changes = new Set(
    Array.from({ length: prng.int(PRIORITY_CHANGES_MAX + 1) }, () => prng.int(moves * stepsPerMove)),
  )
  const interruptions = prng.pick([0, 0.3, 0.7])
  let actors: readonly Actor[] = prng.shuffled(setup.actors)
  /** The number of actors that have not dropped, and of those that come before the next move. */
  let undropped = actors.length
  let ahead = actors.length
  /** The next move interrupts the actors after this many more messages are ordered. */
  let orders = Number.POSITIVE_INFINITY
  // The worst time for a fault is when only one replica knows of a decision.
  const targetedShare = prng.pick([0, 0.1, 0.3])
  const faults = [...new Set(kinds.flat())].filter(({ cost }) => cost === 'faults' || cost === 'stalls')
  const seen = new Set<string>()
  let target: RegExp | undefined
  setup.onFact = (fact, slot) => {
    const event = 'position' in fact && `${fact.kind} ${fact.position}`
    if (!event || seen.has(event)) return
    seen.add(event)
    const node = setup.mode.nodes[slot]
    if (prng.chance(targetedShare)) target = new RegExp(` ${node}b?$|\\|\\d*${node}\\d* lost`)
  }
  for (let step = 0; ; step++) {
    if (step > STEPS_MAX) throw new Violation('livelock: the replicas never stop sending')
    // A replica sends only in the steps of its sender.
    cluster.paused = bitsOf(setup.senders)
    const hits = target && faults.filter(move => target!.test(move.name) && move.isPossible(cluster))
    target = undefined
    const isInterrupted = hits?.length || orders < 0 || (orders === 0 && prng.chance(0.4))
    const actor = isInterrupted
      ? undefined
      : actors.find((each, i) => i < ahead && !isStalled(each) && cluster.hasWork(each))
    if (actor === undefined) {
      const possible = kinds.filter(list => list.some(move => move.isPossible(cluster)))
      if (moves-- === 0 || possible.length === 0) return
      const move = prng.pick(hits?.length ? hits : prng.pick(possible).filter(each => each.isPossible(cluster)))
      setup.trace?.(move.name)
      if (move.name === 'wait') cluster.paused = bitsOf(actors.slice(ahead))
      move.apply(cluster)
      ahead = between(prng.chance(0.15) ? 0 : undropped, actors.length)
      orders = prng.chance(interruptions)
        ? prng.int(move.cost === 'calls' ? 3 : stepsPerMove)
        : Number.POSITIVE_INFINITY
    } else if (changes.has(step)) {
      const bits = prng.chance(0.5) ? actor.bit : actor.bit | setup.threads[actor.slot]!
      const drops = ({ bit }: Actor) => (bit & bits) !== 0
      undropped -= actors.slice(0, undropped).filter(drops).length
      ahead -= actors.slice(0, ahead).filter(drops).length
      actors = [...actors.filter(each => !drops(each)), ...actors.filter(drops)]
    } else {
      if (actor.kind === 'order') orders--
      cluster.paused &= ~actor.bit
      cluster.step(actor)
    }
  }
}
