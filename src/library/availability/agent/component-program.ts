// What the agent of a node can do with a component, whether its program knows of that or not.

import type { HaState } from '../manager/state.js'
import type { ComponentWork } from './component-frames.js'
import type { ActiveBefore } from './component-work.js'

export interface WorkAssignment extends ActiveBefore {
  readonly work: ComponentWork
  /** `none`: the work is taken away. */
  readonly to: HaState
  /** It may finish what it has begun. */
  readonly isGraceful: boolean
  readonly standbyRank: number
}

/** Each rejects with the reason if it could not be done. What is done already stays as it is. */
export interface ComponentProgram {
  /** `work`: of a component that runs only while it is active. */
  instantiate(work: readonly ComponentWork[]): Promise<void>
  terminate(): Promise<void>
  /** Kills its processes. The guard runs the cleanup command. */
  cleanUp(): Promise<void>
  assign(assignment: WorkAssignment): Promise<void>
}
