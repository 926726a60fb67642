// The operations that a node's agent can perform on a component, whether or not the component uses the library.

import type { HaState } from '../manager/state.js'
import type { ComponentWork } from './component-frames.js'
import type { ActiveBefore } from './component-work.js'

export interface WorkAssignment extends ActiveBefore {
  readonly work: ComponentWork
  /** The target HA state; `none` removes the assignment. */
  readonly to: HaState
  /** True if the component may finish its current work first. */
  readonly isGraceful: boolean
  readonly standbyRank: number
}

/** Each operation is idempotent, and rejects with the reason if it fails. */
export interface ComponentProgram {
  /** `work`: the assignments of a component that runs only while it is active. */
  instantiate(work: readonly ComponentWork[]): Promise<void>
  terminate(): Promise<void>
  /** Kills the component's processes. The cleanup command is run separately, by the guard process. */
  cleanUp(): Promise<void>
  assign(assignment: WorkAssignment): Promise<void>
}
