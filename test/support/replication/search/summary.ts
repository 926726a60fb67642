// The view of a running process from outside: for the scheduler, the checker and the scenarios.

import type { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import type { MajorityReplica } from '../../../../src/replication/majority/replica.js'
import type { DaemonStats } from './daemon-stats.js'
import type { ProcessDisk } from './disk.js'
import { kernelOf } from './kernel-access.js'

/** What a process keeps beside its replica. */
export interface Progress {
  applied: string
  calls: number
  isDeparting: boolean
  reportsTimedOut: (() => void) | undefined
  completeRecovery?: string
}

/** What the scheduler and the checker may know of a running process. */
export interface Summary {
  /** The applied commands, and the recoveries after a possible loss, which start with '!'. Each ends with a space. */
  readonly applied: string
  /** The last of those recoveries that it has found to be complete, so that grants would not wait. */
  readonly completeRecovery: string | undefined
  readonly voters: readonly number[]
  /** It remembers a state, and is not closing. */
  readonly keepsState: boolean
  readonly isDurable: boolean
  /** Its log is durable, and nothing in it is known to be committed. */
  readonly isUnstarted: boolean
  /** It holds the log of a term that commits. */
  readonly isServing: boolean
  /** So do all voters. */
  readonly isReady: boolean
  readonly hasCalls: boolean
  readonly hasPromises: boolean
  readonly hasWrites: boolean
  readonly awaitsReplies: boolean
  /** Its timer for lost direct reports runs. */
  readonly awaitsReports: boolean
  /** It has asked for the statistics of its daemon. */
  readonly awaitsStats: boolean
  readonly featureLevel: number
  readonly committed: number
  readonly votersMayChange: boolean
  readonly mayDepart: boolean
  /** It would close after a brief wait for absent voters. */
  readonly isLastCopy: boolean
  readonly isDeparting: boolean
  readonly hasDeparted: boolean
  /** It reports a reason for blocking for which the manual advises a forced recovery. */
  readonly asksForRecovery: boolean
  /** Why it is not ready. */
  readonly reason: string
}

/** The fields follow the process, and cost time only when they are read. */
export function summarize(
  replica: MajorityReplica<string>,
  core: ConsensusCore,
  own: Progress,
  disk: ProcessDisk | undefined,
  stats: DaemonStats | undefined,
): Summary {
  return {
    get applied() {
      return own.applied
    },
    get completeRecovery() {
      return own.completeRecovery
    },
    get voters() {
      return replica.voters
    },
    get keepsState() {
      return kernelOf(core).remembers && !own.isDeparting
    },
    get isDurable() {
      return replica.status.isDurable
    },
    get isUnstarted() {
      return replica.status.isDurable && replica.logProgress.committed === 0
    },
    get isServing() {
      return replica.state === 'active' && replica.status.isReady
    },
    get isReady() {
      return this.isServing && replica.status.missingVoters.length === 0
    },
    get hasCalls() {
      return own.calls > 0
    },
    get hasPromises() {
      return disk?.hasPromises === true
    },
    get hasWrites() {
      return disk?.hasWrites === true
    },
    get awaitsReplies() {
      return replica.awaitsReplies
    },
    get awaitsReports() {
      return own.reportsTimedOut !== undefined
    },
    get awaitsStats() {
      return stats?.isAwaited === true
    },
    get committed() {
      return replica.logProgress.committed
    },
    get votersMayChange() {
      return kernelOf(core).log.votersMayChange
    },
    get featureLevel() {
      return replica.status.featureLevel
    },
    get mayDepart() {
      return !own.isDeparting && replica.handover === 'done'
    },
    get isLastCopy() {
      return replica.handover === 'last'
    },
    get isDeparting() {
      return own.isDeparting
    },
    get asksForRecovery() {
      return ['memory', 'witness'].includes(core.blockingReason?.kind ?? '')
    },
    get hasDeparted() {
      return own.isDeparting && replica.hasDeparted
    },
    get reason() {
      return `${replica.state}; waits for ${core.blockingReason?.kind ?? `the voters [${replica.status.missingVoters}]`}`
    },
  }
}
