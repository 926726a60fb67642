// Random schedules beyond the bounds of the systematic search, by probabilistic concurrency testing (PCT; Burckhardt et
// al., 2010). Actors have random priorities, and the highest one with work runs. At a few random steps, that actor or
// its whole process drops to the lowest priority. Timers, calls, faults and their ends are steps of one more actor.

import { Prng } from '../../../../src/sim/prng.js'
import { Violation } from './checker.js'
import type { Actor, Setup } from './cluster.js'
import { typeOf } from './inputs.js'
import { directFaultsOf, type Move, move, recoveriesOf, resumptionsOf, stallsOf } from './moves.js'
import { Scenario } from './scenarios/scenario.js'

const MOVES_MAX = 32
const PRIORITY_CHANGES_MAX = 8
/** About the number of steps that each replica takes after a move. */
const STEPS_PER_REPLICA = 6
const STEPS_MAX = 100_000
const DECISIVE = ['OPEN', 'LEAVE', 'ENTRY', 'VIEW']

/** Runs the schedule of a seed on a setup that does not merge states. Returns the violation, if any. */
export function runRandom(setup: Setup, seed: number, trace?: (line: string) => void): string | undefined {
  const prng = new Prng(seed, 'schedule')
  const scenario = new (setup.mode.scenario ?? Scenario)(setup, prng)
  try {
    setup.trace = trace
    scenario.start()
    trace?.('the faults begin')
    runSchedule(scenario, prng)
    scenario.cluster.paused = 0
    scenario.finish()
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}

/** Each schedule has its own mix of moves (swarm testing): some have no faults, and others few kinds of them. */
function chooseKinds(scenario: Scenario, prng: Prng): readonly (readonly Move[])[] {
  const { setup, calls, timers } = scenario
  const times = (count: number, moves: readonly Move[]) => Array<readonly Move[]>(count).fill(moves)
  const faults = scenario.faults.filter(({ name }) => setup.mode.faults?.test(name) ?? true)
  // A partition ends most of the races within a ring, so it is not of one kind with a new ring of the same nodes.
  const kindOf = ({ name }: Move) => (name.includes('|') ? 'partition' : name.split(' ')[0])
  const kinds = prng.shuffled([...new Set(faults.map(kindOf)), 'partition']).slice(0, prng.pick([1, 1, 2, 2, 3, 6]))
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
    ...times(prng.int(5), calls),
    // Only a write in a steady term has direct reports.
    ...(setup.mode.usesDirectReports ? [...times(3, calls), ...times(2, directFaultsOf(setup))] : []),
    ...kinds.flatMap(kind =>
      times(
        1 + prng.int(4),
        faults.filter(fault => kindOf(fault) === kind),
      ),
    ),
    ...scenario.moves.flatMap(list => times(prng.int(5), list)),
  ]
}

/** Delays one kind of step for longer than a low priority does: until a later move. */
class Delays {
  bits = 0

  kindsOf({ actors }: Setup, prng: Prng): readonly (readonly Move[])[] {
    const slow = prng.pick(['disk', 'disk', 'quorum', 'stats', 'order', 'send', 'read'])
    const delays = actors
      .filter(({ kind }) => kind === slow)
      .map(({ name, bit }) =>
        move(
          `delay ${name}`,
          'delays',
          () => (this.bits & bit) === 0,
          () => (this.bits |= bit),
        ),
      )
    const end = move(
      'delays end',
      undefined,
      () => this.bits !== 0,
      () => (this.bits = 0),
    )
    return [delays, delays, [end]]
  }
}

function runSchedule(scenario: Scenario, prng: Prng): void {
  const { setup, cluster } = scenario
  const hasScenario = setup.mode.scenario !== undefined
  const delays = new Delays()
  const between = (least: number, most: number) => least + prng.int(most - least + 1)
  const bitsOf = (list: readonly Actor[]) => list.reduce((bits, { bit }) => bits | bit, 0)
  const isStalled = ({ kind, slot, bit }: Actor) =>
    (delays.bits & bit) !== 0 || (kind !== 'order' && cluster.isStalled(slot))
  const kinds = [...chooseKinds(scenario, prng), ...(hasScenario ? delays.kindsOf(setup, prng) : [])]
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
  const { onFact, onSent } = setup
  // Most losses need an acknowledged write between two faults.
  const writeShare = hasScenario ? prng.pick([0, 0.4, 0.8]) : 0
  const writes = scenario.calls.filter(({ name }) => name.startsWith('write'))
  let isWriteDue = false
  // A scenario also aims its faults at the messages that end a term or begin one, before all replicas have read them.
  let isAimed = false
  setup.onSent = message => {
    onSent?.(message)
    if (!hasScenario || !DECISIVE.includes(typeOf(message)) || !prng.chance(targetedShare)) return
    isAimed = true
    orders = prng.int(3)
  }
  setup.onFact = (fact, slot) => {
    onFact?.(fact, slot)
    const event = 'position' in fact && `${fact.kind} ${fact.position}`
    if (!event || seen.has(event)) return
    seen.add(event)
    const node = setup.mode.nodes[slot]
    if (prng.chance(targetedShare)) target = new RegExp(` ${node}b?$|\\|\\d*${node}\\d* lost`)
  }
  for (let step = 0; !scenario.isOver; step++) {
    if (step > STEPS_MAX) throw new Violation('livelock: the replicas never stop sending')
    // A replica sends only in the steps of its sender.
    cluster.paused = bitsOf(setup.senders)
    let hits = target && faults.filter(move => target!.test(move.name) && move.isPossible(cluster))
    target = undefined
    const isInterrupted = hits?.length || orders < 0 || (orders === 0 && prng.chance(0.4))
    const actor = isInterrupted
      ? undefined
      : actors.find((each, i) => i < ahead && !isStalled(each) && cluster.hasWork(each))
    if (actor === undefined) {
      if (isAimed && isInterrupted) hits = faults.filter(move => move.isPossible(cluster))
      else if (isWriteDue && !isInterrupted) hits = writes.filter(move => move.isPossible(cluster))
      isAimed = false
      const possible = kinds.filter(list => list.some(move => move.isPossible(cluster)))
      if ((!isWriteDue && moves-- <= 0) || possible.length === 0) break
      const move = prng.pick(hits?.length ? hits : prng.pick(possible).filter(each => each.isPossible(cluster)))
      setup.trace?.(move.name)
      if (move.name === 'wait') cluster.paused = bitsOf(actors.slice(ahead)) | delays.bits
      move.apply(cluster)
      isWriteDue = writeShare > 0 && move.cost === 'faults' && prng.chance(writeShare)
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
  // The timeouts expire in the state that the faults have left.
  const wait = scenario.timers.find(({ name }) => name === 'wait')
  if (!hasScenario || scenario.isOver || !wait?.isPossible(cluster) || prng.chance(0.5)) return
  setup.trace?.(wait.name)
  cluster.paused = delays.bits
  wait.apply(cluster)
}
