// Random schedules beyond the bounds of the systematic search, by probabilistic concurrency testing (PCT; Burckhardt et
// al., 2010). Actors have random priorities, and the highest one with work runs. At a few random steps, that actor or
// its whole process drops to the lowest priority. Timers, calls, faults and their ends are steps of one more actor.

import { Prng } from '../../../../src/sim/prng.js'
import { Violation } from './checker.js'
import type { Actor, Cluster, Setup } from './cluster.js'
import { callsOf, faultsOf, finish, type Move, recoveriesOf, startCluster, startsOf, timersOf } from './moves.js'

const MOVES_MAX = 24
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
    finish(cluster)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}

function runSchedule(cluster: Cluster, prng: Prng): void {
  const { setup } = cluster
  const between = (least: number, most: number) => least + prng.int(most - least + 1)
  // Each schedule has its own mix, so that some have no faults and others little else.
  const kinds = [recoveriesOf, recoveriesOf, timersOf, callsOf, faultsOf].flatMap((list, i) =>
    Array<readonly Move[]>(between(i === 0 ? 1 : 0, 3)).fill(list(setup)),
  )
  let moves = between(2, MOVES_MAX)
  const steps = moves * STEPS_PER_REPLICA * setup.slots.length
  const changes = new Set(Array.from({ length: prng.int(PRIORITY_CHANGES_MAX + 1) }, () => prng.int(steps)))
  let actors: readonly Actor[] = prng.shuffled(setup.actors)
  /** The number of actors that have not dropped, and of those that come before the next move. */
  let undropped = actors.length
  let ahead = actors.length
  for (let step = 0; moves > 0; step++) {
    if (step > STEPS_MAX) throw new Violation('livelock: the replicas never stop sending')
    // A replica sends only in the steps of its sender.
    cluster.paused = setup.senders.reduce((bits, { bit }) => bits | bit, 0)
    const actor = actors.slice(0, ahead).find(each => cluster.hasWork(each))
    if (actor === undefined) {
      moves--
      const possible = kinds.map(list => list.filter(move => move.isPossible(cluster))).filter(list => list.length > 0)
      if (possible.length === 0) return
      const move = prng.pick(prng.pick(possible))
      setup.trace?.(move.name)
      if (move.name === 'wait') cluster.paused = actors.slice(ahead).reduce((bits, { bit }) => bits | bit, 0)
      move.apply(cluster)
      ahead = between(prng.chance(0.25) ? 0 : undropped, actors.length)
    } else if (changes.has(step)) {
      const bits = prng.chance(0.5) ? actor.bit : actor.bit | setup.threads[actor.slot]!
      const drops = ({ bit }: Actor) => (bit & bits) !== 0
      undropped -= actors.slice(0, undropped).filter(drops).length
      ahead -= actors.slice(0, ahead).filter(drops).length
      actors = [...actors.filter(each => !drops(each)), ...actors.filter(drops)]
    } else {
      cluster.paused &= ~actor.bit
      cluster.step(actor)
    }
  }
}
