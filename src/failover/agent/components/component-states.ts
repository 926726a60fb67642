// The state of each component on this host, as its agent knows it. In: events, and the results of the guard's cleanups.
// Out: the transitions of state/step.ts, and a notification after each change.

import { isDeepStrictEqual } from 'node:util'
import {
  type ComponentEvent,
  type LocalState,
  type Policy,
  type Transition,
  UNPROBED,
} from '../state/component-state.js'
import { step } from '../state/step.js'

export class ComponentStates {
  /** By component, or by the record file of a leftover. */
  readonly #states = new Map<string, LocalState>()
  onChange: ((state: LocalState) => void) | undefined

  get all(): ReadonlyMap<string, LocalState> {
    return this.#states
  }

  of(name: string): LocalState {
    return this.#states.get(name) ?? UNPROBED
  }

  apply(name: string, event: ComponentEvent, policy: Policy): Transition {
    const transition = step(this.of(name), event, policy)
    this.set(name, transition.state)
    return transition
  }

  /** Takes over a state from the guard or from a run record. */
  set(name: string, state: LocalState): void {
    if (isDeepStrictEqual(state, this.of(name))) return
    if (state.is === 'unprobed') this.#states.delete(name)
    else this.#states.set(name, state)
    this.onChange?.(state)
  }

  /** Discards the result of a probe or a stop. A component that has a run record keeps its state. */
  forget(name: string): void {
    if (!('run' in this.of(name))) this.set(name, UNPROBED)
  }
}
