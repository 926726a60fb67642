// The replicated rules that keep locks safe although they are committed in memory only. In: lock commands before the
// lock table gets them, and the commands of ./grant-keeper.ts. Out: the command to apply, or an error.
//
// The ceiling. No fencing token passes a ceiling that a majority has on disk. `reserve` proposes one, and `confirm`
// puts it in force after a flush. After a power cut, tokens continue above the reserved ceiling.
//
// The lead. A backup lacks later ceilings, so a restored cluster continues a fixed time ahead of the clock (`raise`).
// That is above all earlier tokens because ceilings that are ahead of the clock grow more slowly than it does.
// After a forced recovery the log may lack later ceilings too, so every recovery continues at the usual lead.
//
// The pause. If the lock state is new or was lost, a partitioned client may still believe that it holds a lock.
// Requests are refused until `resume`, and clients repeat them. After a clean stop, `resume` need not wait.

import { CsError } from '../../base/cs-errors.js'
import { ERROR_SENTENCES, NOT_APPLIED } from '../../base/wire/released-sentences.js'
import { type Decoded, decodeWith, encodeWith, FLAG, recordOf, U53, variantOf } from '../../connection/codecs/codecs.js'
import {
  ClusterError,
  CommandOutdatedError,
  conditionOf,
  keepErrorNames,
  withCondition,
} from '../../connection/core/errors.js'
import { BASE_LEVEL, hasRule } from '../../replication/consensus/feature-rules.js'
import { compareTerms, type Term } from '../../replication/consensus/term.js'
import type { Owner } from '../claims/tickets.js'

const MINUTE_MICROS = 60_000_000
/** A ceiling is reserved this far ahead of the clock, and renewed halfway. Tokens jump to it after a power cut. */
export const AHEAD_MICROS = 10 * MINUTE_MICROS
/** A command's clock is capped this far below the ceiling. The margin allows further grants while disks stall. */
const MARGIN = MINUTE_MICROS
/** The fewest unused tokens below a new ceiling. They last for a second at the highest rate of grants. */
export const ROOM_MIN = 100_000
/**
 * Restored tokens continue this far ahead of the clock. It covers a clock that is set to a wrong time zone, and the
 * lead from hundreds of quick restarts below feature level 5.
 */
export const RESTORE_LEAD_MICROS = 24 * 60 * MINUTE_MICROS

/** The interface of a lock table to its gate. */
export interface GatedLocks {
  /** True if the command asks for a lock. */
  isRequest(command: Uint8Array): boolean
  /** Reports a request that the pause has refused. Must neither throw nor change the state. */
  paused?(request: Uint8Array, owner: Owner): void
  /** Drops at least the waiting requests, without a grant or a notification. Later tokens are above `floor`. */
  recover(floor: number): void
  /** Absent if the locks have no fencing tokens. */
  readonly tokens?: {
    /** The highest token so far. The next is at most one higher, unless a command carries a later clock. */
    highest(): number
    /** An upper bound of the requests that wait for a token. */
    pending(): number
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
  /** From feature level 5 on: the tokens of a restored or recovered state continue above `floor`. */
  raise: [4, recordOf({ epoch: U53, floor: U53 })],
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
    this.message = `${ERROR_SENTENCES.grants_paused}${NOT_APPLIED}`
    this.condition = 'grants_paused'
    this.gate = gate
  }
}
keepErrorNames({ GrantsPausedError })

export class GrantGate {
  /** Called after each change of `state`, each paused request, and each command while the ceiling is near or absent. */
  readonly listeners = new Set<() => void>()
  level = BASE_LEVEL
  readonly #locks: GatedLocks
  readonly #onRaised: () => void
  #state = OPEN_GATE
  /** The recovery that has begun the current pause, if it found the state idle. Snapshots do not have it. */
  #idleAt: Term | undefined

  /** `onRaised`: a command of the gate has changed the lock table. */
  constructor(locks: GatedLocks, onRaised: () => void) {
    this.#onRaised = onRaised
    this.#locks = locks
  }

  get state(): GateState {
    return this.#state
  }

  set state(state: GateState) {
    this.#state = state
    this.#notify()
  }

  /** Installs the state of a snapshot, in which grants may have resumed and paused again. */
  restore(state: GateState): void {
    // rule: snapshot-ends-idle-state
    this.#idleAt = undefined
    this.state = state
  }

  /** Call it before `recover`, for a recovery of the log. */
  noteRecovery(term: Term, sessions: number): void {
    const isIdle =
      /* rule: unfinished-pause-starts-again */ !this.#state.isPaused &&
      /* rule: holder-keeps-pause */ this.#locks.tokens?.pending() === 0 &&
      /* rule: session-keeps-pause */ sessions === 0
    this.#idleAt = isIdle ? term : undefined
  }

  /** True if no client can hold a lock, given the term of a recovery that has lost no command. */
  hasNoHolder(completeRecovery: Term | undefined): boolean {
    if (this.#idleAt === undefined) return false
    // rule: idle-state-needs-complete-log
    return completeRecovery !== undefined && compareTerms(completeRecovery, this.#idleAt) === 0
  }

  /** No token is above this, even one that a power cut has removed from the state. */
  get bound(): number {
    return Math.max(this.#state.reserved, this.#locks.tokens?.highest() ?? 0)
  }

  /** True until the first ceiling of a new, restored or recovered state is in force. */
  get canRaise(): boolean {
    const { isPaused, ceiling } = this.#state
    return hasRule(this.level, 'clockedTokenCeiling') && isPaused && ceiling === 0 && this.#locks.tokens !== undefined
  }

  /** True if a new state has reserved a ceiling. A recovery would have moved the tokens up to it. */
  get awaitsFirstCeiling(): boolean {
    return this.#state.reserved > 0 && this.#locks.tokens?.highest() === 0
  }

  /** The lowest ceiling that can be confirmed. */
  get #lowestCeiling(): number {
    const { tokens } = this.#locks
    // rule: restart-adds-no-margin
    const margin = hasRule(this.level, 'clockedTokenCeiling') ? (tokens?.pending() ?? 0) + 1 : MARGIN
    return (tokens?.highest() ?? 0) + margin
  }

  /** The lowest ceiling that allows another request. It leaves tokens for the requests that are already waiting. */
  get #neededCeiling(): number {
    return this.#lowestCeiling - (hasRule(this.level, 'clockedTokenCeiling') ? 0 : MARGIN / 2)
  }

  /** The ceiling to reserve at this time of day. Undefined if the present one is far enough ahead of it. */
  ceilingForClock(clockMicros: number): number | undefined {
    const isDue = this.#locks.tokens !== undefined && this.#state.ceiling < clockMicros + AHEAD_MICROS / 2
    return isDue ? clockMicros + AHEAD_MICROS : undefined
  }

  /**
   * The ceiling to reserve if few tokens are left, or undefined. A restart skips the unused tokens, so there are fewer
   * of them than microseconds have passed since the last recovery.
   */
  ceilingForTokens(uptimeMicros: number): number | undefined {
    if (this.#locks.tokens === undefined) return undefined
    // rule: room-grows-with-uptime
    const room = Math.max(ROOM_MIN, Math.min(Math.floor(uptimeMicros / 2), MARGIN / 2))
    return this.#state.ceiling >= this.#neededCeiling + room / 2 ? undefined : this.#lowestCeiling + room
  }

  /** Returns the command for the lock table. Throws for a request that must not be granted now. */
  admit(command: Uint8Array, owner: Owner): Uint8Array {
    const { isPaused, ceiling } = this.#state
    // rule: pause-refuses-requests
    if (isPaused && this.#locks.isRequest(command)) {
      this.#locks.paused?.(command, owner)
      this.#notify()
      throw new GrantsPausedError(this)
    }
    const { tokens } = this.#locks
    if (tokens === undefined || ceiling === 0) return command
    // rule: refuse-near-ceiling
    if (ceiling < this.#neededCeiling && this.#locks.isRequest(command)) throw exhaustedError(ceiling)
    // rule: clamp-to-ceiling
    return tokens.clamp(command, Math.max(0, ceiling - MARGIN))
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
    else if (command.kind === 'resume') this.#resume()
    else if (command.kind === 'raise') this.#raise(command.floor)
    else if (this.#isUsable(command.ceiling)) this.state = { ...state, ceiling: command.ceiling }
  }

  #resume(): void {
    // rule: grants-end-idle-state
    this.#idleAt = undefined
    this.state = { ...this.#state, isPaused: false }
  }

  #raise(floor: number): void {
    if (!this.canRaise) return
    this.#locks.recover(floor)
    this.#onRaised()
    this.state = { ...this.#state, reserved: Math.max(this.#state.reserved, floor) }
  }

  /** True if a ceiling can be confirmed. While none was in force, tokens may have passed the reserved one. */
  #isUsable(ceiling: number): boolean {
    // rule: ceiling-is-above-tokens
    return ceiling > this.#state.ceiling && ceiling <= this.#state.reserved && ceiling >= this.#lowestCeiling
  }

  /** Pauses grants after a recovery, because this state may be missing earlier grants. */
  recover(): void {
    const { epoch, reserved } = this.#state
    // rule: continue-above-ceiling
    this.#locks.recover(reserved)
    this.state = { epoch: epoch + 1, isPaused: true, reserved, ceiling: 0 }
  }

  /** Continues above the ceiling of a backup, and asks for the `raise` of a restore. */
  prepareRestore(): void {
    this.recover()
    this.state = { ...this.#state, reserved: 0 }
  }

  #notify(): void {
    for (const listener of this.listeners) listener()
  }
}

export function isOutOfTokens(error: unknown): error is ClusterError {
  return conditionOf(error) === 'out_of_tokens'
}

function exhaustedError(ceiling: number): ClusterError {
  const error = new ClusterError(
    CsError.TRY_AGAIN,
    `the fencing tokens up to ${ceiling} are used up, and no majority has stored a higher ceiling: ` +
      'check the state directories of the voters',
  )
  error.applied = 'no'
  return withCondition(error, 'out_of_tokens')
}
