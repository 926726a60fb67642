// The part `search`: the search of elections runs on this build, and a shadow of each process runs the other build on
// the same inputs. It wraps the steps of processes, so it needs no list of modes, moves or inputs.

import { Violation } from '../search/checker.js'
import { Cluster, Setup } from '../search/cluster.js'
import type { ReplicaCode } from '../search/code.js'
import { describeInput } from '../search/inputs.js'
import { cpuSeconds, searchRandomly, searchSystematically } from '../search/plan.js'
import { ReplicaProcess } from '../search/process.js'
import { type ProcessState, ProcessStates, type Transition } from '../search/process-states.js'
import { ALL_MODES } from '../search/scenarios/modes.js'
import { Draws, replicaOn } from './made-up.js'
import { StagedCore } from './staged-core.js'
import { type Comparison, differenceOf, takeTrace, textOf } from './trace.js'

export function compareSearch(ours: ReplicaCode, theirs: ReplicaCode, seconds: number): Comparison {
  const { input } = Cluster.prototype
  const { step } = ProcessStates.prototype
  const { handle } = ReplicaProcess.prototype
  const shadows = new WeakMap<ProcessStates, ProcessStates>()
  const shadowStates = new WeakMap<ProcessState, ProcessState>()
  /** By the facts of a step. The search also repeats earlier steps, to rebuild a process. */
  const traces = new WeakMap<object, readonly string[]>()
  const compared = new WeakSet<Transition>()
  let mergesStates = false
  let decisions = 0
  let difference: string | undefined

  /** An exit leaves the disks. */
  const linesOf = ({ sent, facts, next: { summary, origin } }: Transition): readonly string[] => [
    ...(traces.get(facts) ?? []),
    ...sent.map(message => `  sent ${describeInput(message)} ${textOf(message.bytes)}`),
    `  facts ${textOf(facts)}`,
    `  leaves ${textOf(summary ?? origin)}`,
  ]
  // From here on, all cores of both builds are observed.
  for (const code of [ours, theirs]) new StagedCore(code, replicaOn(1), [1], { hasDisk: false }, new Draws(0, ''))

  Cluster.prototype.input = function (...args) {
    const { states, mode } = this.setup
    if (!shadows.has(states[0]!))
      for (const [slot, shadow] of new Setup(mode, [theirs], mergesStates).states.entries())
        shadows.set(states[slot]!, shadow)
    input.apply(this, args)
  }
  ReplicaProcess.prototype.handle = function (...args) {
    const result = handle.apply(this, args)
    traces.set(result.facts, takeTrace())
    return result
  }
  ProcessStates.prototype.step = function (state, ...args) {
    const transition = step.call(this, state, ...args)
    if (compared.has(transition)) return transition
    compared.add(transition)
    takeTrace()
    const shadow = shadows.get(this)!
    const other = step.call(shadow, shadowStates.get(state) ?? shadow.initial, ...args)
    takeTrace()
    if (!shadowStates.has(transition.next)) shadowStates.set(transition.next, other.next)
    decisions++
    const found = differenceOf(linesOf(transition), linesOf(other))
    if (found === undefined) return transition
    difference = `at the input ${describeInput(args[0])}\n${found}`
    // The search then reports its history.
    throw new Violation('the builds differ')
  }

  const modes = Object.entries(ALL_MODES)
  const began = cpuSeconds()
  const deadlineOf = (share: number): number => began + (seconds * share) / modes.length
  let summary = `${modes.length} modes`
  try {
    for (const [i, [name, mode]] of modes.entries()) {
      mergesStates = false
      const random = searchRandomly(mode, [ours], deadlineOf(i + (mode.scenario ? 1 : 0.5)))
      mergesStates = true
      const finding =
        random ?? (mode.scenario ? undefined : searchSystematically(mode, [ours], deadlineOf(i + 1), () => {}))
      if (finding === undefined) continue
      const replay = `npm run campaign elections -- ${name} --replay '${finding.history}'`
      if (difference !== undefined) return { decisions, summary, difference: `${replay}\n${difference}` }
      summary += `\n  both builds violate ${finding.text}: ${replay}`
    }
    return { decisions, summary, difference }
  } finally {
    Cluster.prototype.input = input
    ProcessStates.prototype.step = step
    ReplicaProcess.prototype.handle = handle
  }
}
