// The errors with which a replica or witness closes when the others have different guarantees. Each names the option
// that matches them.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, withCondition } from '../../connection/core/errors.js'

const CHANGE_FSYNC = 'To change fsync, stop all replicas first, and change it on all'

export function besideOptimisticError(isWitness: boolean): ClusterError {
  const advice = isWitness
    ? 'A witness needs replicas with a majority as quorum, and with fsync: false or memoryOnly'
    : 'To join them, pass their quorum, such as quorum: 0. To give up their state, stop all of them first'
  return misfitError(`the running replicas have quorum: 0, or another quorum that is no majority. ${advice}`)
}

export function besideMajorityError(): ClusterError {
  return misfitError("the running replicas have a majority as quorum. To join them, pass quorum: 'majority'")
}

/** `hasDurableWrites`: this replica's own directory has a state that was written with fsync. */
export function durabilityError(isStateDurable: boolean, isWitness: boolean, hasDurableWrites: boolean): ClusterError {
  if (isWitness) {
    const advice = `Its replicas need fsync: false or memoryOnly. ${CHANGE_FSYNC}`
    return misfitError(`the state of this group is durable: a witness has no disk, and cannot vote. ${advice}`)
  }
  if (isStateDurable) {
    const advice = `pass fsync: true, which is the default, and no memoryOnly. ${CHANGE_FSYNC}`
    return misfitError(`the state of this group is durable, so this replica needs a directory and fsync: ${advice}`)
  }
  const advice = hasDurableWrites
    ? 'Its directory has another state, which would then be replaced. To keep that one, stop the other replicas, and ' +
      'start them with their directories and fsync: true'
    : CHANGE_FSYNC
  return misfitError(
    'the state of this group is not durable, because the other replicas do not use fsync, or have a witness. To join ' +
      `them, this replica needs fsync: false or memoryOnly. ${advice}`,
  )
}

function misfitError(text: string): ClusterError {
  return withCondition(new ClusterError(CsError.BAD_OPERATION, text), 'halted')
}
