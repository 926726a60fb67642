// The snapshot at a clean close of an application's replica. Without it, the next start would replay the log, perhaps
// with a changed `apply`. In: the replica after its handover. Out: a last image in its directory, or a log message.

import type { Timers } from '../connection/core/timers.js'
import type { ApplicationMachine } from './application/machine.js'
import type { MajorityControl } from './machine/types.js'
import type { LastImage, ReplicaDirectory } from './storage/directory.js'

const POLL_MS = 5
/** The least wait for the state machine, even if the handover has used up the time limit. */
const LEAST_WAIT_MS = 250

type Machine = Pick<ApplicationMachine<unknown>, 'hasChanged' | 'calls'>

function ignore(): void {}

export class LastSnapshot {
  readonly #machine: Machine
  readonly #directory: ReplicaDirectory
  readonly #timers: Timers
  #isStarted = false
  #isAwaited = false
  #isSkipped = false
  /** Set from the start of a snapshot until its outcome is logged. */
  #image: LastImage | undefined

  constructor(machine: Machine, directory: ReplicaDirectory, timers: Timers) {
    this.#machine = machine
    this.#directory = directory
    this.#timers = timers
  }

  /** Ends the stored log here. A state machine that returns no promise gives its snapshot within this call. */
  start(control: MajorityControl): void {
    if (this.#isStarted) return
    this.#isStarted = true
    const machine = this.#machine
    const { activity } = control
    if (activity === 'loading' || activity === 'restoring' || activity === 'catching up') {
      this.#image = { state: 'failed', error: new Error(`it was still ${activity}`) }
      this.#isSkipped = true
      return
    }
    // rule: close-stores-snapshot
    const needsImage = machine.hasChanged || !control.isApplied
    this.#image = this.#directory.seal(needsImage)
    // Commands wait behind this call until the close. Otherwise this replica could acknowledge one that its snapshot
    // lacks, and apply it again with the code of the next deployment.
    // rule: no-command-after-last-snapshot
    control.inspect(() => new Promise(ignore), ignore, ignore)
    // A sealed directory stores nothing more, so the others must not wait for it.
    control.depart()
  }

  /** Resolves when the state machine is no longer needed, or after the time limit. */
  async take(control: MajorityControl, timeoutMs: number): Promise<void> {
    const machine = this.#machine
    const timers = this.#timers
    const until = timers.now() + Math.max(timeoutMs, LEAST_WAIT_MS)
    this.#isAwaited = true
    this.start(control)
    while (this.#image?.state === 'taking' && machine.calls.hang === undefined && timers.now() < until) {
      await timers.pause(POLL_MS)
    }
    const { pending } = machine.calls
    if (this.#image?.state !== 'taking') return
    this.#image.error = new Error(`its ${pending?.name ?? 'snapshot'}() has not finished within handOverMs`)
  }

  /** Call this when the directory is closed. */
  report(): void {
    const image = this.#image
    this.#image = undefined
    if (image === undefined || image.state === 'stored' || (this.#isSkipped && !this.#machine.hasChanged)) return
    const reason = this.#isAwaited ? (image.error?.message ?? 'its disk is stuck') : 'handOverMs is 0'
    this.#machine.calls.log(
      this.#isAwaited ? 'warning' : 'notice',
      `has closed without a snapshot: ${reason}. Its next start replays commands, so apply must treat them as before`,
    )
  }
}
