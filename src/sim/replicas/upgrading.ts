// Starts a majority replica as replication/algorithm.ts does, behind an `UpgradingReplica`. In: the replica's options.
// Out: the algorithm that takes the events, and the majority replica inside it, which the checkers inspect.

import { majorityOf } from '../../library/replication/consensus/voters.js'
import { MajorityReplica, type MajorityReplicaOptions } from '../../library/replication/majority/replica.js'
import { UpgradingReplica } from '../../library/replication/upgrade/replica.js'

export interface StartedReplica<Result> {
  readonly front: UpgradingReplica<Result>
  /** It is never replaced, because no optimistic replica joins its group. */
  readonly majority: MajorityReplica<Result>
}

export function startUpgradingReplica<Result>(options: MajorityReplicaOptions<Result>): StartedReplica<Result> {
  const front = new UpgradingReplica({ ...options, oldQuorum: majorityOf(options.configured) })
  const majority = front.control
  if (!(majority instanceof MajorityReplica)) throw new Error('a new replica does not run the majority algorithm')
  return { front, majority }
}
