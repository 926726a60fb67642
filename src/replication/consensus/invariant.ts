// The error for a violated invariant of a replica's log or storage. Messages and files are validated before they reach
// an invariant, so it always indicates a bug. docs/internals/replication/elections.md lists the invariants.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, keepErrorNames } from '../../connection/core/errors.js'

export class InvariantError extends ClusterError {
  constructor(violation: string) {
    const advice = 'This is a bug: keep a copy of its directory for the report, and restart the process'
    super(CsError.LIBRARY, `the replica has stopped, because an invariant is violated: ${violation}. ${advice}`)
  }
}
keepErrorNames({ InvariantError })
