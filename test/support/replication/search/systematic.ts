// Visits every schedule within given bounds, and each state once. By default the first actor with work takes the next
// step. A *delay* pauses that actor, as in "Delay-Bounded Scheduling" (Emmi, Qadeer and Rakamarić, 2011). A *stall*
// pauses a whole process that has just sent a message or is idle. A fault may precede any step. When no actor can run,
// any timer may fire, any call or *idle fault* may start, and any delay, stall or fault may end. With enough delays,
// this yields every order of the steps.

import { checkRecovery } from './availability.js'
import { Violation } from './checker.js'
import { type Cluster, Setup } from './cluster.js'
import type { ReplicaCode } from './code.js'
import { HashTable } from './hash.js'
import { type Message, typeOf } from './inputs.js'
import type { Mode } from './modes.js'
import {
  allMovesOf,
  CHECK_MAJORITY,
  COSTS,
  type Cost,
  callsOf,
  faultsOf,
  finish,
  type Move,
  pausesOf,
  recoveriesOf,
  resumptionsOf,
  type Start,
  stallsOf,
  startCluster,
  timersOf,
} from './moves.js'

/** The most moves of each kind in one schedule, up to 7. The default is 0. */
export type Bounds = Readonly<Partial<Record<Cost, number>>>

export interface Outcome {
  /** The distinct states of the cluster. */
  readonly states: number
  /** The schedules that ran to their end, where the replicas commit a write, without reaching a known state. */
  readonly commits: number
  /** The number of distinct messages of each type. */
  readonly messages: Readonly<Record<string, number>>
  /** False if `shouldStop` or a violation has ended the search. */
  readonly isComplete: boolean
  readonly violation?: { readonly text: string; readonly history: string }
}

const DEPTH_MAX = 5000
/** Bounds are packed into one number, four bits for each. The highest of them shows whether a subtraction fits. */
const GUARDS = 0x8888888
const unitOf = (cost: Cost | undefined) => (cost === undefined ? 0 : 1 << (4 * COSTS.indexOf(cost)))
const covers = (left: number, needed: number) => (((left | GUARDS) - (needed & ~GUARDS)) & GUARDS) === GUARDS

class Stopped extends Error {}

export function search(setup: Setup, start: Start, bounds: Bounds, shouldStop = () => false): Outcome {
  const visited = new HashTable()
  const priced = (moves: readonly Move[]) => moves.map(move => ({ move, unit: unitOf(move.cost) }))
  const pauses = priced(pausesOf(setup))
  const stalls = priced(stallsOf(setup))
  const faults = priced(faultsOf(setup))
  const recoveries = priced([...resumptionsOf(setup), ...recoveriesOf(setup)])
  const idleFaults = faultsOf(setup).map(move => ({ move, unit: unitOf('idleFaults') }))
  const atRest = [...priced([...callsOf(setup), ...timersOf(setup)]), ...idleFaults]
  const messages = new Set<Message>()
  /** Undefined stands for a default step. */
  const path: (Move | undefined)[] = []
  let commits = 0

  function branch(cluster: Cluster, left: number, { move, unit }: (typeof pauses)[number]): boolean {
    if (!covers(left, unit) || !move.isPossible(cluster)) return false
    const depth = path.length
    path.push(move)
    const copy = cluster.copy()
    move.apply(copy)
    visit(copy, left - unit)
    path.length = depth
    return true
  }

  function visit(cluster: Cluster, left: number): void {
    while (visited.offer(cluster.hash, left | GUARDS, covers)) {
      if (visited.size % 1024 === 0 && shouldStop()) throw new Stopped()
      if (path.length > DEPTH_MAX) throw new Violation('livelock: the replicas never stop sending')
      if (covers(left, unitOf('faults'))) for (const fault of faults) branch(cluster, left, fault)
      const actor = cluster.nextActor()
      if (actor === undefined) {
        rest(cluster, left)
        return
      }
      if (covers(left, unitOf('delays'))) {
        branch(cluster, left, pauses[setup.actors.indexOf(actor)]!)
        if (cluster.isAboutToSend(actor)) branch(cluster, left, pauses[actor.slot]!)
      }
      const mayStall = covers(left, unitOf('stalls')) && cluster.isAboutToSend(actor)
      path.push(undefined)
      cluster.step(actor)
      if (mayStall) branch(cluster, left, stalls[actor.slot]!)
    }
  }

  function rest(cluster: Cluster, left: number): void {
    for (const move of atRest) branch(cluster, left, move)
    // A process that is idle may stall, too.
    for (const stall of stalls) branch(cluster, left, stall)
    if (recoveries.filter(move => branch(cluster, left, move)).length === 0) checkRecovery(cluster)
    else if (CHECK_MAJORITY.isPossible(cluster)) {
      path.push(CHECK_MAJORITY)
      CHECK_MAJORITY.apply(cluster)
    } else return
    commits++
  }

  let end: Pick<Outcome, 'isComplete' | 'violation'> = { isComplete: true }
  setup.onSent = message => messages.add(message)
  try {
    visit(
      startCluster(setup, start),
      COSTS.reduce((sum, cost) => sum + (bounds[cost] ?? 0) * unitOf(cost), 0),
    )
  } catch (error) {
    if (error instanceof Violation)
      end = { isComplete: false, violation: { text: error.message, history: textOf(path) } }
    else if (error instanceof Stopped) end = { isComplete: false }
    else throw error
  }
  const counts: Record<string, number> = {}
  for (const message of messages) counts[typeOf(message)] = (counts[typeOf(message)] ?? 0) + 1
  return { states: visited.size, commits, messages: counts, ...end }
}

/** The moves of a history, with the number of default steps between them. */
function textOf(path: readonly (Move | undefined)[]): string {
  const items: (string | number)[] = []
  for (const move of path) {
    const last = items.at(-1)
    if (move === undefined && typeof last === 'number') items[items.length - 1] = last + 1
    else items.push(move?.name ?? 1)
  }
  return items.join(', ')
}

/**
 * Runs a history on replicas whose states are neither hashed nor merged, ends its faults, and checks the result.
 * Returns the violation, if any.
 */
export function replay(
  mode: Mode,
  releases: readonly ReplicaCode[],
  start: Start,
  history: string,
  trace?: (line: string) => void,
): string | undefined {
  const setup = new Setup(mode, releases, false)
  const moves = allMovesOf(setup)
  const cluster = startCluster(setup, start)
  setup.trace = trace
  try {
    for (const item of history.split(',').map(each => each.trim())) {
      const move = moves.find(({ name }) => name === item)
      if (move === undefined && !/^\d+$/.test(item)) throw new RangeError(`the history has an unknown move '${item}'`)
      if (move !== undefined) trace?.(item)
      if (move?.isPossible(cluster)) move.apply(cluster)
      for (let steps = move === undefined ? Number(item) : 0; steps > 0; steps--) {
        const actor = cluster.nextActor()
        if (actor !== undefined) cluster.step(actor)
      }
    }
    finish(cluster)
    return undefined
  } catch (error) {
    if (error instanceof Violation) return error.message
    throw error
  }
}
