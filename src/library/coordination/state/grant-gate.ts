// The replicated rules that keep locks safe although they are committed in memory only. In: lock commands before the
// lock table gets them, and the commands of ../backend/grant-keeper.ts. Out: the command to apply, or an error.
//
// The ceiling. No fencing token passes a ceiling that a majority has on disk. `reserve` proposes one, and `confirm`
// puts it in force after a flush. After a power cut, tokens continue above the reserved ceiling.
//
// The pause. If the lock state is new or was lost, a partitioned client may still believe that it holds a lock.
// Requests are refused until `resume`, and clients repeat them.

import { CsError } from '../../../base/cs-errors.js'
import { type Decoded, decodeWith, encodeWith, FLAG, recordOf, U53, variantOf } from '../../codecs/codecs.js'
import { ClusterError, CommandOutdatedError } from '../../core/errors.js'

const MINUTE_MICROS = 60_000_000
/** A ceiling is reserved this far ahead of the clock, and renewed halfway. Tokens jump to it after a power cut. */
const AHEAD_MICROS = 10 * MINUTE_MICROS
/** A command's clock is capped this far below the ceiling. The margin allows further grants while disks stall. */
const MARGIN = MINUTE_MICROS

/** The interface of a lock table to its gate. */
export interface GatedLocks {
  /** True if the command asks for a lock. */
  isRequest(command: Uint8Array): boolean
  /** Drops at least the waiting requests, without a grant or a notification. Later tokens are above `floor`. */
  recover(floor: number): void
  /** Absent if the locks have no fencing tokens. */
  readonly tokens?: {
    /** The highest token so far. The next is at most one higher, unless a command carries a later clock. */
    highest(): number
    /** The same command, with a clock of at most `micros`. */
    clamp(command: Uint8Array, micros: number): Uint8Array
  }
}

/**
 * The commands of the grant gate. `epoch` counts recoveries, so that a command from before the last one has no effect.
 */
const COMMAND = variantOf({
  reserve: [1, recordOf({ ceiling: U53 })],
  confirm: [2, recordOf({ epoch: U53, ceiling: U53 })],
  resume: [3, recordOf({ epoch: U53 })],
})
export type GateCommand = Decoded<typeof COMMAND>

/**
 * The replicated state of the gate. `ceiling` bounds fencing tokens, and is 0 while no bound is in force. In
 * memory-only mode it stays 0, and tokens follow the clock.
 */
export const GATE_STATE = recordOf({ epoch: U53, isPaused: FLAG, reserved: U53, ceiling: U53 })
export type GateState = Decoded<typeof GATE_STATE>
export const OPEN_GATE: GateState = { epoch: 0, isPaused: false, reserved: 0, ceiling: 0 }

export function encodeGateCommand(command: GateCommand): Uint8Array {
  return encodeWith(COMMAND, command)
}

/** A lock request arrived during the pause. Clients of all releases repeat a request after a CommandOutdatedError. */
export class GrantsPausedError extends CommandOutdatedError {
  readonly gate: GrantGate

  constructor(gate: GrantGate) {
    super()
    this.message = 'no lock is granted until holders from before a restart have timed out; the command was not applied'
    this.gate = gate
  }
}

export class GrantGate {
  /** Called after each change of `state`, each paused request, and each command while the ceiling is near or absent. */
  readonly listeners = new Set<() => void>()
  readonly #locks: GatedLocks
  #state = OPEN_GATE

  constructor(locks: GatedLocks) {
    this.#locks = locks
  }

  get state(): GateState {
    return this.#state
  }

  set state(state: GateState) {
    this.#state = state
    this.#notify()
  }

  /** The ceiling to reserve at this time of day. Undefined if the present one is high enough. */
  nextCeiling(clockMicros: number): number | undefined {
    const highest = this.#locks.tokens?.highest()
    if (highest === undefined) return undefined
    if (this.#state.ceiling >= Math.max(clockMicros + AHEAD_MICROS / 2, highest + 2 * MARGIN)) return undefined
    return Math.max(clockMicros + AHEAD_MICROS, highest + 3 * MARGIN)
  }

  /** Returns the command for the lock table. Throws for a request that must not be granted now. */
  admit(command: Uint8Array): Uint8Array {
    const { isPaused, ceiling } = this.#state
    // rule: pause-refuses-requests
    if (isPaused && this.#locks.isRequest(command)) {
      this.#notify()
      throw new GrantsPausedError(this)
    }
    const { tokens } = this.#locks
    if (tokens === undefined || ceiling === 0) return command
    // Refuse new requests near the token ceiling, keeping half of the margin for requests that are already waiting.
    // rule: refuse-near-ceiling
    if (tokens.highest() > ceiling - MARGIN / 2 && this.#locks.isRequest(command)) throw exhaustedError(ceiling)
    // rule: clamp-to-ceiling
    return tokens.clamp(command, ceiling - MARGIN)
  }

  /** To be called when the lock table has applied a command. */
  review(): void {
    const { tokens } = this.#locks
    if (tokens !== undefined && tokens.highest() + 2 * MARGIN > this.#state.ceiling) this.#notify()
  }

  /** Throws a RangeError for a malformed command. */
  apply(bytes: Uint8Array): void {
    const command = decodeWith(COMMAND, bytes)
    const state = this.#state
    if (command.kind === 'reserve') this.state = { ...state, reserved: Math.max(state.reserved, command.ceiling) }
    else if (/* rule: ignore-earlier-epoch */ command.epoch !== state.epoch) return
    else if (command.kind === 'resume') this.state = { ...state, isPaused: false }
    else if (this.#isUsable(command.ceiling)) this.state = { ...state, ceiling: command.ceiling }
  }

  /** True if a ceiling can be confirmed. While none was in force, tokens may have passed the reserved one. */
  #isUsable(ceiling: number): boolean {
    const highest = this.#locks.tokens?.highest() ?? 0
    // rule: ceiling-is-above-tokens
    return ceiling > this.#state.ceiling && ceiling <= this.#state.reserved && highest <= ceiling - MARGIN
  }

  /** Pauses grants after a recovery, because this state may be missing earlier grants. */
  recover(): void {
    const { epoch, reserved } = this.#state
    // rule: continue-above-ceiling
    this.#locks.recover(reserved)
    this.state = { epoch: epoch + 1, isPaused: true, reserved, ceiling: 0 }
  }

  #notify(): void {
    for (const listener of this.listeners) listener()
  }
}

function exhaustedError(ceiling: number): ClusterError {
  const error = new ClusterError(
    CsError.TRY_AGAIN,
    `the fencing tokens up to ${ceiling} are used up, and no majority has stored a higher ceiling: ` +
      'check the state directories of the voters',
  )
  error.applied = 'no'
  return error
}
