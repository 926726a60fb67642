// How the state machines of the services react to a violated invariant, which always indicates a bug. They report it,
// refuse the one affected grant, and continue. docs/internals/replication/locks.md lists the invariants.

import { BASE_LEVEL, hasRule } from '../../replication/consensus/feature-rules.js'

export type ViolationListener = (violation: string) => void

/** The listener of a state machine that runs without a node, as in tests and simulations. */
export function throwViolation(violation: string): never {
  throw new Error(`an invariant is violated: ${violation}`)
}

export class Invariants {
  level = BASE_LEVEL
  readonly report: ViolationListener

  constructor(report: ViolationListener = throwViolation) {
    this.report = report
  }

  /** Reports a violation that has already happened, if any. The state stays as it is. */
  note(violation: string | undefined): void {
    if (violation !== undefined) this.report(violation)
  }

  /**
   * Reports the violation that a change would cause, if any. Returns false if the change must be refused. Older
   * replicas make the change, so refusing it at their level would make the states diverge.
   */
  allows(violation: string | undefined): boolean {
    this.note(violation)
    return violation === undefined || !hasRule(this.level, 'invariantRefusals')
  }
}
