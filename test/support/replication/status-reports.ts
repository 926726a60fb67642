// Status reports and the input of an election, from the few facts that a test cares about.

import type { ConsensusOptions, ServiceOptions } from '../../../src/replication/consensus/context.js'
import type { ChoiceInput } from '../../../src/replication/consensus/election/input.js'
import { ReplicaLog } from '../../../src/replication/consensus/log.js'
import { ReplicaQuorum } from '../../../src/replication/consensus/quorum/rules.js'
import { FIRST_WITNESS, NO_REPLICA } from '../../../src/replication/consensus/replica-id.js'
import { reportedLog } from '../../../src/replication/consensus/status/codec.js'
import type { StatusReport } from '../../../src/replication/consensus/status/report.js'
import { NO_TERM } from '../../../src/replication/consensus/term.js'

const STATE = [7, 7] as const

export interface Row {
  /** Ring of the last term, and length of the log. */
  readonly log?: readonly [number, number]
  readonly sawBeginning?: boolean
  readonly sure?: boolean
  readonly stateId?: readonly [number, number]
  readonly voters?: readonly number[]
  readonly votersMayChange?: boolean
  readonly isWitness?: boolean
}

export function status(nodeId: number, row: Row): StatusReport {
  const [seq, length] = row.log ?? [0, 0]
  const term = { ...NO_TERM, seq, nodeId: 1 }
  const { stateId = STATE, voters = [1, 2, 3], votersMayChange = false, sure = false } = row
  const point = { term, length, fingerprint: [seq, length + 100 * stateId[0]] as const }
  const withoutLog = row.sawBeginning ? 'newcomer' : 'without memory'
  return {
    replica: { nodeId, pid: 1, incarnation: 100 + nodeId + (row.isWitness ? FIRST_WITNESS : 0) },
    standing: row.log === undefined ? { kind: withoutLog } : { kind: 'continuous', isSure: sure, isInSync: false },
    log: { ...reportedLog(new ReplicaLog()), stateId, point, voters, votersMayChange, isUnused: false },
    seen: term,
    directoryId: NO_REPLICA,
    promised: NO_TERM,
    marker: { hasUnreadState: false, wasDurable: false },
    supportedLevel: 1,
    heldBack: 0,
    request: { round: 0, inTerm: false, hasTransfer: false, asks: false, answered: 0, recovery: undefined },
  }
}

export function inputOf(
  reports: readonly StatusReport[],
  silent: readonly number[],
  service?: ServiceOptions,
): ChoiceInput {
  return {
    rules: new ReplicaQuorum({ service } as ConsensusOptions, { log: new ReplicaLog(), remembers: false }),
    reports,
    silent: silent.map(nodeId => ({ nodeId, pid: 1 })),
    nodes: [...reports.map(({ replica }) => replica.nodeId), ...silent],
    ...{ busy: [], excluded: [], conflicts: [], hosts: undefined, configured: [1, 2, 3], voters: [1, 2, 3] },
    ...{ isOverdue: false, waitsForVoters: false, isQuorate: true, isInPrimary: undefined },
    ...{ recovery: undefined, term: NO_TERM },
  }
}
