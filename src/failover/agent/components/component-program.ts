// The operations that a node's agent can perform on a component, whether or not the component uses the library.

import type { ActiveRole } from '../../../coordination/fencing/role-marks.js'
import type { HaState } from '../../manager/state.js'
import type { LaunchedCommand } from '../guard/guard-messages.js'
import type { FamilyIdentity } from '../processes/process-family.js'
import type { ComponentWork } from '../registration/component-frames.js'
import type { ActiveBefore } from '../registration/component-work.js'

/** The processes in the run record of a held component. */
export type HeldProcesses = readonly [launched: LaunchedCommand, alive: readonly FamilyIdentity[]]

export interface WorkAssignment extends ActiveBefore {
  readonly work: ComponentWork
  /** The target HA state; `none` removes the assignment. */
  readonly to: HaState
  /** True if the component may finish its current work first. */
  readonly isGraceful: boolean
  readonly standbyRank: number
  /** Set if an SA-aware component becomes active. */
  readonly role?: ActiveRole
}

/** Each operation is idempotent, and rejects with the reason if it fails. */
export interface ComponentProgram {
  /** `work`: the assignments of a component that runs only while it is active. */
  instantiate(work: readonly ComponentWork[]): Promise<void>
  terminate(): Promise<void>
  /** Kills the component's processes. The cleanup command is run separately, by the guard process. */
  cleanUp(): Promise<void>
  assign(assignment: WorkAssignment): Promise<void>
  readonly launched?: LaunchedCommand | undefined
  /** Stops watching the component, and leaves it running. Absent if it cannot run without its agent. */
  hold?(): Promise<void>
  /** Takes the place of `instantiate` for a held component. Resolves with false if it has stopped or failed. */
  adopt?(...processes: HeldProcesses): Promise<boolean>
}
