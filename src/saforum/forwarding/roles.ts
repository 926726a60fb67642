// The active roles of a process whose checkpoint calls the coordination server executes, for both ends (spec: sa-calls
// 12). The client talks to its agent itself, so it announces its roles, and confirms them when the server asks.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { type RoleSource, type Tenure, tenureOf } from '../../coordination/fencing/process-roles.js'
import type { ActiveRole } from '../../coordination/fencing/role-marks.js'
import { SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { SaError } from '../common/session.js'

/** The server's end. */
export class AnnouncedRoles implements RoleSource {
  tenure: Tenure | undefined
  readonly #session: CallSession
  /** The client answers each question, in their order. */
  readonly #questions: ((isActive: boolean | undefined) => void)[] = []
  #isClosed = false

  constructor(session: CallSession) {
    this.#session = session
  }

  announce(roles: readonly ActiveRole[]): void {
    const tenure = tenureOf(roles, () => this.#confirm(tenure!.mark))
    this.tenure = tenure
  }

  /** The client waits for its own calls. */
  track<Result>(write: Promise<Result>): Promise<Result> {
    return write
  }

  /** Undefined if the client could not find out. */
  answered(isActive: boolean | undefined): void {
    this.#questions.shift()?.(isActive)
  }

  close(): void {
    this.#isClosed = true
    for (const answer of this.#questions.splice(0)) answer(false)
  }

  async #confirm(mark: string): Promise<boolean> {
    if (this.#isClosed) return false
    this.#session.notify({ event: 'sa.confirmRoles', mark })
    const isActive = await new Promise<boolean | undefined>(answer => this.#questions.push(answer))
    if (isActive === undefined) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    return isActive
  }
}

/** The client's end. */
export class RoleAnnouncer {
  readonly #call: (name: string, args: CallMessage) => unknown
  #announced: Tenure | undefined
  /** The server may still ask about the roles of an earlier call. */
  #previous: Tenure | undefined
  #answering: Promise<unknown> = Promise.resolve()

  constructor(call: (name: string, args: CallMessage) => unknown) {
    this.#call = call
  }

  /** Call this before each checkpoint call. A server of an older release refuses it, and has no marks. */
  announce(tenure: Tenure | undefined): void {
    if (tenure === this.#announced) return
    this.#previous = this.#announced ?? this.#previous
    this.#announced = tenure
    this.#call('sa.roles', { roles: tenure?.roles ?? [] })
  }

  confirm(mark: string): void {
    const tenure = [this.#announced, this.#previous].find(each => each?.mark === mark)
    this.#answering = this.#answering
      .then(() => tenure?.confirm())
      .catch(() => undefined)
      .then(isActive => void this.#call('sa.rolesConfirmed', { isActive }))
  }
}
