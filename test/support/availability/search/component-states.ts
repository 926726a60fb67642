// The real `step` as a table of canonical states and memoised transitions. In: a state and an event. Out: the next
// state with its views, and the effect. A canonical state lacks the text of its evidence, on which no decision depends.

import {
  type ComponentEvent,
  type Effect,
  type LocalState,
  type Policy,
  UNPROBED,
} from '../../../../src/failover/agent/state/component-state.js'
import type { Observation, WorkloadTracking } from '../../../../src/failover/manager/state.js'
import { type Code, canonicalText } from './manager-states.js'

interface Views {
  readonly observation: Observation | undefined
  readonly tracking: WorkloadTracking | undefined
  readonly isUnstopped: boolean
  readonly needsReset: boolean
  readonly isStartUnfinished: boolean
}

/** What an agent knows of a component. */
export interface Knowledge extends Views {
  readonly id: number
  readonly state: LocalState
  readonly hasRecord: boolean
  /** The same for all states with the same report to the manager. */
  readonly reportKey: string
  readonly steps: Map<string, Step>
}

export interface Step {
  readonly from: LocalState
  readonly event: ComponentEvent
  readonly policy: Policy
  readonly next: Knowledge
  readonly effect: Effect['do'] | undefined
  /** The text that `explain` or the log shows. */
  readonly evidence: string | undefined
}

export function viewsOf(code: Code, state: LocalState): Views {
  return {
    observation: code.observationOf(state),
    tracking: code.trackingOf(state),
    isUnstopped: code.isUnstopped(state),
    needsReset: code.needsReset(state),
    isStartUnfinished: code.isStartUnfinished(state),
  }
}

export function withoutEvidence(text: string): string {
  return text.replaceAll(/"evidence":"[^"]*"/g, '"evidence":""')
}

export class ComponentStates {
  readonly unprobed: Knowledge
  readonly #code: Code
  readonly #policy: Policy
  readonly #states = new Map<string, Knowledge>()

  constructor(code: Code, policy: Policy) {
    this.#code = code
    this.#policy = policy
    this.unprobed = this.intern(UNPROBED)
  }

  step({ state: from, steps }: Knowledge, event: ComponentEvent): Step {
    const key = JSON.stringify(event)
    const known = steps.get(key)
    if (known !== undefined) return known
    const policy = this.#policy
    const { state, effect } = this.#code.step(from, event, policy)
    const evidence = effect?.do === 'fail' ? effect.evidence : this.#code.observationOf(state)?.evidence
    return steps.set(key, { from, event, policy, next: this.intern(state), effect: effect?.do, evidence }).get(key)!
  }

  intern(original: LocalState): Knowledge {
    const text = withoutEvidence(canonicalText(original))
    const known = this.#states.get(text)
    if (known !== undefined) return known
    const state = JSON.parse(text) as LocalState
    const views = JSON.parse(withoutEvidence(JSON.stringify(viewsOf(this.#code, original)))) as Views
    const reportKey = canonicalText([views.observation, views.tracking])
    const id = this.#states.size
    return this.#states
      .set(text, { ...views, id, state, hasRecord: 'run' in state, reportKey, steps: new Map() })
      .get(text)!
  }
}
