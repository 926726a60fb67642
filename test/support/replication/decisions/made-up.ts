// Made-up logs, and the bytes in which replicas report and transfer them. A status report has its own writer, because
// it must be able to carry any combination of flags.

import { FieldWriter } from '../../../../src/connection/codecs/fields.js'
import {
  EntryKind,
  type LogEntry,
  ReplicaLog,
  stateIdOf,
  writeEntry,
} from '../../../../src/replication/consensus/log.js'
import { GroupMessage, MESSAGE_PREFIX } from '../../../../src/replication/consensus/messages.js'
import { NO_REPLICA, type ReplicaId, writeReplicaId } from '../../../../src/replication/consensus/replica-id.js'
import { NO_TERM, type Term, writePoint, writeTerm } from '../../../../src/replication/consensus/term.js'
import { Prng } from '../../../../src/sim/prng.js'

/** Each topic of a case has its own rate of unusual values (swarm testing). With the seed 0, nothing is unusual. */
export class Draws extends Prng {
  readonly #rate: number

  constructor(seed: number, topic: string) {
    super(seed, topic)
    this.#rate = seed === 0 ? 0 : this.pick([0, 0.03, 0.1, 0.1, 0.3])
  }

  isOdd(weight = 1): boolean {
    return this.chance(weight * this.#rate)
  }

  vary<Value>(usual: Value, ...others: readonly Value[]): Value {
    return this.isOdd() ? this.pick(others) : usual
  }
}

export const Flag = { REMEMBERS: 1, SURE: 2, IN_TERM: 8, BEGINNING: 16, FORCE: 32, RESTARTED: 512, TAKEOVER: 1024 }
export const DAMAGED = 4096
export const IN_SYNC = 8192
const FLAG_BITS = 19

/** The first value of each list is the usual one. */
const LOG_DOMAINS = {
  state: [1, 2, 2, 3],
  level: [8, 1, 4, 5, 6, 7],
  isDurable: [true, false],
  voters: [[1, 2, 3], [1, 2], [1, 2], [1], [2], [2, 3], [1, 1, 2], [1, 2, 3, 4], []],
  restoredAt: [0, 0, 1, 2],
  era: [0, 1],
  writes: [1, 0, 0, 3],
  payload: [1, 2],
  secondTerm: ['none', 'continued', 'takeover', 'takeover', 'recovery'],
  secondSeq: [20, 30, 300],
  laterWrites: [0, 1, 2],
  lastEntry: ['none', 'announcement', 'upgrade'],
  uncommitted: [0, 1, 2, 9],
} as const

export type LogPlan = { readonly [Key in keyof typeof LOG_DOMAINS]: (typeof LOG_DOMAINS)[Key][number] }

export const USUAL_LOG = Object.fromEntries(
  Object.entries(LOG_DOMAINS).map(([key, [usual]]) => [key, usual]),
) as LogPlan

/** The fields in which the sides of a partition differ. */
const OF_BRANCHES = ['era', 'secondTerm', 'secondSeq', 'laterWrites', 'uncommitted']

export function varyLog(plan: LogPlan, draws: Draws, isBranch = false): LogPlan {
  let varied = plan
  for (const [key, values] of Object.entries(LOG_DOMAINS))
    if ((isBranch && OF_BRANCHES.includes(key)) || draws.isOdd(key === 'state' ? 3 : 1))
      varied = { ...varied, [key]: draws.pick<unknown>(values) }
  return varied
}

export const replicaOn = (nodeId: number): ReplicaId => ({ nodeId, pid: 1, incarnation: nodeId })
export const directoryOn = (nodeId: number, incarnation = 1): ReplicaId => ({ nodeId, pid: 9, incarnation })

export function entryOf(kind: LogEntry['kind'], term: Term, fields: Partial<LogEntry>): LogEntry {
  return { kind, term, from: replicaOn(2), number: 0, data: new Uint8Array(), voters: [], members: [], ...fields }
}

/** Plans that differ in later fields yield logs with a common prefix. */
export function logOf(plan: LogPlan): ReplicaLog {
  const { state, level, voters, secondTerm, era } = plan
  const log = new ReplicaLog()
  const directoriesOf = (nodes: readonly number[]): ReplicaId[] => [...new Set(nodes)].map(node => directoryOn(node))
  const founder = { ...replicaOn(2), incarnation: state }
  const beginning = (term: Term, voters: readonly number[]) =>
    ({
      stateId: stateIdOf(founder, term),
      voters,
      directoryIds: plan.isDurable ? directoriesOf(voters) : [],
      level,
    }) as const
  const addTerm = (term: Term, number: number, writes: number): void => {
    log.append(entryOf(EntryKind.OPEN, term, { from: founder, number, members: [1, 2, 3].map(replicaOn) }))
    const data = Uint8Array.of(0, plan.payload)
    for (let i = 0; i < writes; i++) log.append(entryOf(EntryKind.COMMAND, term, { number: log.point.length, data }))
  }
  log.begin(beginning(NO_TERM, voters))
  log.features.restoredAt = plan.restoredAt
  addTerm({ ...NO_TERM, era: secondTerm === 'none' ? era : 0, seq: 10 }, 0, plan.writes)
  const later = { ...NO_TERM, era, seq: plan.secondSeq }
  const mayHaveLost = secondTerm === 'recovery'
  if (mayHaveLost || secondTerm === 'takeover')
    log.rename({ ...beginning(later, mayHaveLost ? voters : voters.slice(-1)), mayHaveLost })
  if (secondTerm !== 'none') addTerm(later, Number(mayHaveLost), plan.laterWrites)
  const { term } = log.point
  if (plan.lastEntry === 'announcement')
    log.append(entryOf(EntryKind.ANNOUNCE, term, { number: log.votersAt, voters: [...log.voters, 5] }))
  if (plan.lastEntry === 'upgrade')
    log.append(entryOf(EntryKind.UPGRADE, term, { number: log.membersAt, members: directoriesOf(voters) }))
  log.commit(log.point.length - plan.uncommitted)
  return log
}

export interface Report {
  readonly from: ReplicaId
  readonly ring: Term
  readonly log: ReplicaLog
  /** Those that do not follow from the log. */
  readonly flags: number
  readonly answered: number
  readonly directoryId: ReplicaId
  readonly supportedLevel: number
}

export function statusBytes({ from, ring, log, flags, ...report }: Report, draws: Draws): Uint8Array {
  const { level, restoredAt, root } = log.features
  const { point } = log
  let bits = flags | (+log.isDurable << 6) | (+log.votersMayChange << 7) | (+log.isUnused << 8)
  bits |= (+log.isBecomingDurable << 11) | (+log.isRecovering << 14) | (+(log.tail.length === 0) << 17)
  for (let bit = 0; bit < FLAG_BITS; bit++) if (draws.isOdd(0.3)) bits ^= 1 << bit
  const unreadable = draws.vary(0, point.length, point.length + 1, point.length + 5)
  const hasDetails = (level > 1 || unreadable > 0) && !draws.isOdd(0.3)
  const asDirectory = hasDetails || draws.isOdd() ? [] : [{ nodeId: 0, pid: root[0], incarnation: root[1] }]
  const fields = new FieldWriter()
  fields.u32(MESSAGE_PREFIX | (GroupMessage.STATUS << 24))
  fields.u32(from.incarnation)
  writeTerm(fields, ring)
  fields.u32(bits | (draws.vary(0, 0, 1) << 20) | (draws.vary(report.supportedLevel, 0, 4, 5, 7) << 24))
  fields.u32(draws.vary(report.answered, 0))
  fields.fingerprint(log.stateId)
  writePoint(fields, point)
  writeTerm(fields, draws.vary(point.term, { ...point.term, seq: 300 }))
  fields.list(log.voters, node => fields.u32(node))
  fields.list([...log.directoryIds, ...asDirectory], id => writeReplicaId(fields, id))
  writeReplicaId(fields, draws.vary(report.directoryId, NO_REPLICA, directoryOn(from.nodeId, 2)))
  writeTerm(fields, draws.vary({ ...ring, era: 9 }, NO_TERM))
  if (!hasDetails) return fields.finish()
  fields.u32(level)
  fields.u53(restoredAt)
  fields.fingerprint(root)
  writeTerm(fields, log.written)
  fields.u32(Math.sign(unreadable))
  writeTerm(fields, point.term)
  fields.u53(unreadable)
  return fields.finish()
}

/** A transfer of a log with an empty state or, with `missed`, of the entries that follow it. */
export function transferBytes(
  log: ReplicaLog,
  holders: readonly ReplicaId[],
  missed?: readonly LogEntry[],
): Uint8Array {
  const history = new FieldWriter()
  if (missed === undefined) log.write(history)
  else for (const length of [log.point.length + missed.length, log.point.length]) history.u53(length)
  history.list(holders, holder => writeReplicaId(history, holder))
  // No holder has stored anything.
  history.u32(0)
  if (missed === undefined) log.writeExtension(history)
  else history.list(missed, entry => writeEntry(history, entry))
  const fields = new FieldWriter()
  fields.u32(history.length)
  return fields.finishWith(history.finish())
}
