// Visits every state within a budget of faults, those with fewer faults first. In: the code and a scenario. Out: the
// numbers of states and resets, and a shortest history for each kind of violation.
//
// A state is available if work and recoveries lead from it to a state that serves, and that they never interrupt again.
// The graph is finite, so a run that takes each of its choices often enough gets there.

import { isServed } from './checker.js'
import type { Step } from './component-states.js'
import { FAULTS } from './faults.js'
import type { Code } from './manager-states.js'
import { MOVES, type Move } from './moves.js'
import { reportFindings } from './reports.js'
import { isException, mayFaultsLast } from './restrictions.js'
import { NODES } from './services.js'
import { type Cluster, Setup, Turn, type World } from './world.js'

export interface Scenario extends Cluster {
  /** The choices for the first fault, the second, and so on. Each is `crash`, or `crash@n1` for one node. */
  readonly faults: readonly (readonly string[])[]
  /** Also generates the manual's exceptions, and so gives no verdict on availability. */
  readonly isSafetyOnly?: boolean
}

export interface Visit extends World {
  readonly parent: Visit | undefined
  readonly move: Move | undefined
  readonly node: number
}

interface State extends Visit {
  readonly index: number
  readonly depth: number
  /** For each move that leads here, other than faults and chances: twice its origin's index, plus 1 for a recovery. */
  readonly sources: number[]
}

export interface Result {
  readonly states: number
  /** The moves that reset a host, by its role. */
  readonly resets: Readonly<Record<string, number>>
  /** By violation and set of faults: the end of its history. */
  readonly findings: ReadonlyMap<string, Visit>
}

export interface Options {
  readonly stopsAtFinding?: boolean
  /** Called for each use of `step`. */
  readonly onStep?: (step: Step, visit: Visit) => void
}

/** Enough moves for two restarts and a retry. */
const CONTINUATION_MAX = 40
/** Further sets of faults mostly have the same cause. */
const FINDINGS_MAX = 6

function keyOf({ manager, hosts }: World): string {
  return `${manager.id} ${hosts[0]!.id} ${hosts[1]!.id} ${hosts[2]!.id}`
}

export function play(setup: Setup, world: World, move: Move, node: number, lines?: string[]): Turn {
  const turn = new Turn(setup, world, node)
  turn.lines = lines
  try {
    move.run(turn)
    const isChanged = turn.manager !== world.manager || turn.host !== world.hosts[node]
    for (turn.node = 0; isChanged && turn.node < NODES.length; turn.node++)
      if (turn.host.agent === 'joined') reportFindings(turn)
  } catch (error) {
    turn.violation = `exception: ${(error as Error).message}`
  }
  return turn
}

/** All agents have joined, and the first start is ordered. */
export function initialWorld(setup: Setup): World {
  let world: World = { manager: setup.managers.initial, hosts: NODES.map(() => setup.newHost) }
  for (const node of NODES.keys())
    for (const name of ['begins to join', 'next task']) {
      const move = MOVES.find(each => each.name === name)!
      if (move.when(new Turn(setup, world, node))) world = play(setup, world, move, node)
    }
  return world
}

class Search {
  readonly states: State[] = []
  readonly resets: Record<string, number> = {}
  readonly findings = new Map<string, Visit>()
  readonly #setup: Setup
  readonly #isSafetyOnly: boolean
  readonly #options: Options
  readonly #known = new Map<string, State>()
  /** The states to expand, by the length of their history. */
  #queues: State[][] = []

  constructor(setup: Setup, isSafetyOnly: boolean, options: Options) {
    this.#isSafetyOnly = isSafetyOnly
    this.#setup = setup
    this.#options = options
    this.#add(initialWorld(setup), undefined, undefined, 0)
  }

  run(faults: Scenario['faults']): void {
    this.#close([], [])
    let first = 0
    for (const [index, names] of faults.entries()) {
      if (this.findings.size > 0) return
      const moves = NODES.map(node =>
        FAULTS.filter(({ name }) => names.includes(name) || names.includes(`${name}@${node}`)),
      )
      // Earlier states have had these faults already.
      const origins = this.states.slice(names === faults[index - 1] ? first : 0)
      first = this.states.length
      this.#close(origins, moves)
    }
  }

  /** Adds all states that follow from one of these faults. */
  #close(origins: readonly State[], faults: readonly (readonly Move[])[]): void {
    const waiting = origins.toSorted((a, b) => b.depth - a.depth)
    const moves = NODES.map(() => MOVES)
    for (let depth = 0; depth < this.#queues.length || waiting.length > 0; depth++) {
      while (waiting.at(-1)?.depth === depth) this.#expand(waiting.pop()!, faults)
      for (const state of this.#queues[depth] ?? []) this.#expand(state, moves)
      if (this.#options.stopsAtFinding && this.findings.size > 0) return
    }
    this.#queues = []
    // A violation ends its history, which would look like an outage.
    if (this.findings.size > 0 || this.#isSafetyOnly) return
    this.#checkAvailability(true, 'available: the service stays down after the faults have ended')
    this.#checkAvailability(false, 'available: the service does not move away from a lasting fault')
  }

  #expand(parent: State, moves: readonly (readonly Move[])[]): void {
    const before = new Turn(this.#setup, parent, 0)
    for (let node = 0; node < NODES.length; node++) {
      before.node = node
      for (const move of moves[node]!) if (move.when(before)) this.#take(parent, move, node)
    }
  }

  #take(parent: State, move: Move, node: number): void {
    const turn = play(this.#setup, parent, move, node)
    const { manager, hosts, violation, reset } = turn
    turn.node = node
    if (turn.isExcluded || (move.kind === 'fault' && !this.#isSafetyOnly && isException(turn, parent.hosts[node]!)))
      return
    for (const step of turn.steps) this.#options.onStep?.(step, { manager, hosts, parent, move, node })
    if (violation !== undefined) {
      this.#find(violation, { manager, hosts, parent, move, node })
      return
    }
    if (reset !== undefined) this.resets[reset] = (this.resets[reset] ?? 0) + 1
    if (manager === parent.manager && hosts.every((host, each) => host === parent.hosts[each])) return
    const { sources } = this.#add(turn, parent, move, node)
    if (move.kind === 'work' || move.kind === 'recovery')
      sources.push(2 * parent.index + Number(move.kind === 'recovery'))
  }

  #add({ manager, hosts }: World, parent: State | undefined, move: Move | undefined, node: number): State {
    const key = keyOf({ manager, hosts })
    const known = this.#known.get(key)
    if (known !== undefined) return known
    const depth = parent === undefined ? 0 : parent.depth + 1
    const state: State = { manager, hosts, parent, move, node, depth, index: this.states.length, sources: [] }
    this.#known.set(key, state)
    this.states.push(state)
    this.#queues[depth] ??= []
    this.#queues[depth].push(state)
    return state
  }

  #checkAvailability(doFaultsEnd: boolean, violation: string): void {
    const setup = this.#setup
    const mayFail = this.#reaching(state => !isServed(state, setup.service.hasAddress === true), doFaultsEnd)
    const recovers = this.#reaching(({ index }) => !mayFail[index], doFaultsEnd)
    for (const state of this.findings.size > 0 ? [] : this.states) {
      if (recovers[state.index] || !(doFaultsEnd || mayFaultsLast(setup, state))) continue
      this.#find(violation, state, () => this.#continue(state, doFaultsEnd))
    }
  }

  #find(violation: string, visit: Visit, end = (): Visit => visit): void {
    if (this.findings.size >= (this.#options.stopsAtFinding ? 1 : FINDINGS_MAX)) return
    const key = `${violation} (${faultsOf(visit)
      .map(name => name.split('@')[0])
      .sort()
      .join(', ')})`
    if (!this.findings.has(key)) this.findings.set(key, end())
  }

  /** Extends the history until it can only repeat itself, so that it shows what blocks the service. */
  #continue(from: Visit, doFaultsEnd: boolean, seen = new Set<string>()): Visit {
    seen.add(keyOf(from))
    const moves = (doFaultsEnd ? ['recovery', 'work'] : ['work']).flatMap(kind =>
      MOVES.filter(move => move.kind === kind),
    )
    for (const move of moves)
      for (const node of NODES.keys()) {
        const turn = move.when(new Turn(this.#setup, from, node)) ? play(this.#setup, from, move, node) : undefined
        if (turn === undefined || turn.isExcluded || seen.has(keyOf(turn)) || seen.size > CONTINUATION_MAX) continue
        return this.#continue({ manager: turn.manager, hosts: turn.hosts, parent: from, move, node }, doFaultsEnd, seen)
      }
    return from
  }

  /** Marks the states from which a goal can be reached. */
  #reaching(isGoal: (state: State) => boolean, withRecoveries: boolean): Uint8Array {
    const marks = new Uint8Array(this.states.length)
    const open = this.states.filter(isGoal)
    for (const { index } of open) marks[index] = 1
    for (const { sources } of open)
      for (const source of sources) {
        if (marks[source >> 1] || (source & 1 && !withRecoveries)) continue
        marks[source >> 1] = 1
        open.push(this.states[source >> 1]!)
      }
    return marks
  }
}

export function explore(code: Code, scenario: Scenario, options: Options = {}): Result {
  const search = new Search(new Setup(code, scenario), scenario.isSafetyOnly ?? false, options)
  search.run(scenario.faults)
  return { states: search.states.length, resets: search.resets, findings: search.findings }
}

export function pathTo(visit: Visit): readonly Visit[] {
  return visit.parent === undefined ? [] : [...pathTo(visit.parent), visit]
}

/** The faults of a history, as a scenario names them. */
export function faultsOf(visit: Visit): readonly string[] {
  return pathTo(visit).flatMap(({ move, node }) => (move!.kind === 'fault' ? `${move!.name}@${NODES[node]}` : []))
}

/** Replays a history, with the transitions of `step` and the manager's view after each move. */
export function historyText(code: Code, scenario: Scenario, visit: Visit): string {
  const setup = new Setup(code, scenario)
  let world = initialWorld(setup)
  return pathTo(visit)
    .flatMap(({ move, node }) => {
      const lines: string[] = []
      const name = move!.name === 'next task' ? `task '${world.hosts[node]!.task}'` : move!.name
      world = play(setup, world, move!, node, lines)
      const views = world.manager.nodes.map(
        ({ presence, order, copy }) =>
          `${presence === 'uninstantiated' ? '-' : presence}${order ? `/${order.kind}` : ''}${copy ? '+copy' : ''}`,
      )
      return [
        `  ${NODES[node]}: ${move!.kind === 'fault' ? name.toUpperCase() : name} [${views.join(' ')}]`,
        ...lines.map(line => `      ${line}`),
      ]
    })
    .join('\n')
}
