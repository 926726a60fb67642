// One case of the part `reports`: a replica gets a log, hears made-up reports, and then meets random events, such as
// an OPEN or the snapshot of another state. The inputs need not be those that any release would send.

import { EntryKind, ReplicaLog } from '../../../../src/replication/consensus/log.js'
import {
  type AnyGroupMessage,
  decodeGroupMessage,
  encodeGroupMessage,
  GroupMessage,
  type OpenMessage,
} from '../../../../src/replication/consensus/messages.js'
import { FIRST_WITNESS, NO_REPLICA, type ReplicaId } from '../../../../src/replication/consensus/replica-id.js'
import { encodeHistory } from '../../../../src/replication/consensus/stored-history.js'
import { NO_TERM, type Term } from '../../../../src/replication/consensus/term.js'
import type { ReplicaCode } from '../search/code.js'
import {
  DAMAGED,
  Draws,
  directoryOn,
  entryOf,
  Flag,
  IN_SYNC,
  logOf,
  replicaOn,
  statusBytes,
  transferBytes,
  USUAL_LOG,
  varyLog,
} from './made-up.js'
import { StagedCore, type Way } from './staged-core.js'
import { note } from './trace.js'

export interface ReportCase {
  readonly way: Way
  /** With 0, the three voters have equal logs, and nothing is unusual. */
  readonly seed: number
  /** The flags of each voter, in elections that follow each other. They replace all random events. */
  readonly rounds?: readonly (readonly number[])[]
}

type Body<Message = AnyGroupMessage> = Message extends unknown ? Omit<Message, 'incarnation' | 'term'> : never

const { REMEMBERS, SURE, RESTARTED, BEGINNING, FORCE, TAKEOVER, IN_TERM } = Flag
const COMMON_FLAGS = [
  ...[0, 0, 0, 0, SURE, RESTARTED, RESTARTED, IN_SYNC].map(flag => flag | REMEMBERS),
  BEGINNING,
  DAMAGED,
  0,
  0,
]
/** No election waits longer. */
const TIMEOUTS = 4
/** Enough to replace a silent leader. */
const TICKS = 6

/** Returns the OPEN messages that the replica has sent. */
export function playCase(code: ReplicaCode, { way, seed, rounds }: ReportCase): readonly OpenMessage[] {
  const [settings, presence, logs, fields, events] = ['settings', 'presence', 'logs', 'fields', 'events'].map(
    topic => new Draws(seed, topic),
  ) as [Draws, Draws, Draws, Draws, Draws]
  const level = way.service ? USUAL_LOG.level : 1
  const plan = varyLog({ ...USUAL_LOG, level, isDurable: way.hasDisk }, new Draws(seed, 'common log'))
  const commonLog = logOf(plan)
  const hasBranches = logs.chance(0.3)
  const drawLog = (): ReplicaLog => (seed === 0 ? commonLog : logOf(varyLog(plan, logs, hasBranches)))
  const everyone = [...[1, 2, 3].map(replicaOn), ...presence.vary([], [replicaOn(4)], [{ ...replicaOn(1), pid: 2 }])]
  const witness = !way.service && !way.hasDisk && presence.isOdd(4) ? presence.int(3) : -1
  if (witness >= 0) everyone[witness] = { ...everyone[witness]!, incarnation: FIRST_WITNESS }
  const self = presence.vary(everyone[0]!, ...everyone)
  const others = everyone.filter(each => each !== self)
  const usualFlags = logs.pick(COMMON_FLAGS)
  const [uniformity, emptiness, usualRoot] = [
    logs.pick([0.4, 0.9]),
    logs.pick([0.3, 1, 1]),
    seed === 0 ? 1 : logs.pick([1, 1, 2]),
  ]
  const hasMoved = way.hasPrimary && presence.isOdd(2)
  const peers = everyone.map(from => {
    const own = logs.chance(uniformity) ? usualFlags : logs.pick(COMMON_FLAGS)
    const isEmpty = seed !== 0 && (own & REMEMBERS) === 0 && logs.chance(emptiness)
    const directoryId = way.hasDisk ? directoryOn(from.nodeId, hasMoved ? 11 + presence.int(3) : 1) : NO_REPLICA
    const root = logs.vary(usualRoot, 1, 2, 3, 0, -1)
    const isAhead = from.incarnation === FIRST_WITNESS && logs.chance(0.5)
    const log = isAhead ? logOf({ ...plan, secondTerm: 'continued' }) : isEmpty ? new ReplicaLog() : drawLog()
    return { from, flags: own, log, directoryId, root }
  })
  const peerOf = (replica: ReplicaId): (typeof peers)[number] => peers[everyone.indexOf(replica)]!
  const ownLog = peerOf(self).log
  const stage = new StagedCore(code, self, plan.voters.length > 0 ? plan.voters : [1, 2, 3], way, settings)
  const { core, replica, written } = stage
  const opens: OpenMessage[] = []
  let ring: Term = { ...NO_TERM, nodeId: 1, seq: 100 }
  let era = 0
  let members = everyone
  let unread: Uint8Array[] = []

  function drain(): void {
    for (let bytes = core.take(); bytes !== undefined; bytes = core.take()) {
      const message = decodeGroupMessage(bytes)!
      ring = { ...message.term, era: 0 }
      if (message.type === GroupMessage.OPEN) {
        opens.push(message)
        era = message.term.era
        unread = []
      }
      unread.push(bytes.slice())
    }
  }

  function deliver({ nodeId, pid }: ReplicaId, bytes: Uint8Array): void {
    core.deliver({ nodeId, pid }, bytes)
    drain()
  }

  function send(from: ReplicaId, body: Body): void {
    deliver(from, encodeGroupMessage({ ...body, incarnation: from.incarnation, term: { ...ring, era } }))
  }

  function announce(from: ReplicaId): void {
    const { root } = peerOf(from)
    if (way.hasPrimary && root >= 0) send(from, { type: GroupMessage.HISTORY, root })
  }

  function report(from: ReplicaId, extra = 0): void {
    const peer = peerOf(from)
    announce(from)
    const rest = { ring, flags: peer.flags | extra, answered: self.incarnation, supportedLevel: level }
    deliver(from, statusBytes({ ...peer, ...rest }, fields))
  }

  function setMembers(list: ReplicaId[]): void {
    members = list
    core.membershipChanged(list.map(({ nodeId, pid }) => ({ nodeId, pid })))
  }

  function elect(entry: Parameters<typeof core.ringChanged>[2]): void {
    const inRing = everyone.filter(each => each === self || !presence.isOdd())
    stage.running = inRing.filter(each => each === self || !presence.isOdd())
    setMembers(stage.running.filter(each => each === self || !presence.isOdd()))
    stage.excluded = stage.running.filter(each => !members.includes(each)).map(({ nodeId }) => nodeId)
    core.ringChanged({ nodeId: 1, seq: ring.seq + 1 }, [...new Set(inRing.map(({ nodeId }) => nodeId))], entry)
    core.setQuorate(!way.service?.followsQuorum || !settings.isOdd())
    drain()
    for (const from of presence.shuffled(members)) {
      if (events.isOdd()) events.pick(DURING_ELECTION)()
      if (from === self || !presence.isOdd()) report(from)
    }
  }

  function timeOut(count: number): void {
    for (let i = 0; i < count; i++) core.repliesTimedOut()
    drain()
  }

  const drawHolders = (donor: ReplicaId): ReplicaId[] => everyone.filter(each => each === donor || events.chance(0.5))

  function open(from: ReplicaId): void {
    const { log } = peerOf(from)
    const isRenamed = events.chance(0.5)
    const voters = isRenamed ? events.pick([[1], [2], [1, 2, 3]]) : []
    const directoryIds = way.hasDisk ? voters.map(node => directoryOn(node)) : []
    const state = { stateId: isRenamed ? ([9, 9] as const) : log.stateId, point: log.point, voters, directoryIds }
    const kind = { isNew: isRenamed && events.chance(0.3), mayHaveLost: isRenamed && events.chance(0.3), level }
    era = log.point.term.era
    announce(from)
    send(from, { type: GroupMessage.OPEN, ...state, ...kind, holders: drawHolders(from), members })
  }

  function sendChunks(donor: ReplicaId, counter: number, data: Uint8Array, between: () => void): void {
    const chunk = { type: GroupMessage.CHUNK, counter, total: data.length } as const
    send(donor, { ...chunk, offset: 0, data: data.subarray(0, events.isOdd(0.2) ? 0 : 8) })
    between()
    send(donor, { ...chunk, offset: 8, data: data.subarray(8) })
  }

  function interfere(): void {
    while (events.isOdd(2)) events.pick(DURING_TERM)()
  }

  function sendMissed(donor: ReplicaId, log: ReplicaLog, marker: Body): void {
    const term = events.vary({ ...ring, era }, NO_TERM)
    const missed = [50, events.vary(51, 50)].map(number => entryOf(EntryKind.COMMAND, term, { number }))
    send(donor, marker)
    sendChunks(donor, 2, transferBytes(log, drawHolders(donor), missed), interfere)
  }

  function sendSnapshot(donor: ReplicaId, log: ReplicaLog, between: () => void): void {
    era = events.vary(log.point.term.era, 0, 1)
    announce(donor)
    const counter = 2 ** 29 + 1
    send(donor, { type: GroupMessage.MARKER, counter, isForWitnesses: self.incarnation === FIRST_WITNESS })
    sendChunks(donor, counter, transferBytes(log, drawHolders(donor)), between)
    if (events.isOdd(2)) sendMissed(donor, log, { type: GroupMessage.RESUME, counter: 2, previous: counter })
  }

  function readOwnMessages(): void {
    for (const bytes of unread.splice(0)) deliver(self, bytes)
    core.promiseStored(written.promise)
    core.stored(written.log, written.length)
  }

  const anyone = (): ReplicaId => events.pick(everyone)
  const DURING_ELECTION: readonly (() => unknown)[] = [
    () => timeOut(1),
    () => Array.from({ length: TICKS }, () => replica.confirmationsTimedOut()),
    () => report(anyone(), events.pick([FORCE, FORCE | TAKEOVER, FORCE | TAKEOVER | IN_SYNC])),
    () => {
      send(anyone(), { type: GroupMessage.DISK, isSick: true })
      for (const each of drawHolders(anyone())) peerOf(each).flags |= IN_SYNC
      report(self, FORCE | TAKEOVER)
    },
    () => {
      const other = anyone()
      for (const from of drawHolders(anyone())) if (from !== other) send(from, { type: GroupMessage.CONFLICT, other })
    },
  ]
  const DURING_TERM: readonly (() => unknown)[] = [
    () => send(anyone(), { type: GroupMessage.COMMAND, number: 60 + events.int(9), data: Uint8Array.of(1) }),
    () => send(anyone(), { type: GroupMessage.READY }),
    () => {
      const { length, fingerprint } = core.kernel.log.point
      send(anyone(), { type: GroupMessage.STORED, directoryId: peerOf(anyone()).directoryId, fingerprint, length })
    },
    () => report(anyone(), events.pick([0, IN_TERM, IN_TERM | FORCE])),
    () => setMembers(drawHolders(self)),
    () => core.uncertain(drawHolders(self).map(({ nodeId }) => nodeId)),
  ]
  const AFTER_ELECTION: readonly (() => unknown)[] = [
    ...[...DURING_ELECTION, ...DURING_TERM, readOwnMessages, readOwnMessages, readOwnMessages],
    ...Array<() => void>(6).fill(() => sendSnapshot(events.pick(others), drawLog(), interfere)),
    ...Array<() => void>(2).fill(() => open(anyone())),
    () => sendMissed(others[0]!, ownLog, { type: GroupMessage.CATCH_UP, counter: 2, target: self, base: ownLog.point }),
    () => elect(events.pick(['first', 'successor', 'joined'])),
    () => replica.hostsChanged(),
  ]

  const hasLog = ownLog.point.length > 0
  const isFromDisk = seed === 0 || !hasLog || logs.chance(way.hasDisk ? 0.7 : 0.2)
  core.resume({
    promised: NO_TERM,
    image: hasLog && isFromDisk ? { history: encodeHistory(ownLog), state: new Uint8Array() } : undefined,
    entries: [],
    committed: 0,
    unreadable: settings.isOdd() ? { term: ownLog.point.term, length: 9 } : undefined,
    ...{ isDamaged: settings.isOdd(), hasDiverged: settings.isOdd(), isUncompared: settings.isOdd(2) },
  })
  if (!isFromDisk) {
    setMembers(everyone)
    core.ringChanged(ring, [1, 2, 3])
    sendSnapshot(others[0]!, ownLog, drain)
  }
  const entry = presence.vary('first', 'joined')
  elect(entry)
  for (const flags of rounds ?? []) {
    const before = opens.length
    ring = { ...ring, round: ring.round + 1 }
    for (const [i, peer] of peers.entries()) {
      peer.flags = flags[i]!
      report(peer.from)
    }
    if (opens.length === before) timeOut(1)
    for (const request of [FORCE | TAKEOVER, FORCE]) if (opens.length === before) report(self, request)
  }
  if (rounds !== undefined) return opens
  if (events.chance(0.6)) timeOut(1 + events.int(TIMEOUTS))
  if (entry === 'joined' || stage.revocations.length > 0) {
    for (const done of stage.revocations.splice(0)) done()
    timeOut(1)
    if (events.chance(0.3)) report(self, FORCE)
    elect('successor')
  }
  for (let count = events.int(7); count > 0; count--) {
    events.pick(AFTER_ELECTION)()
    drain()
    note('is', replica.handover, replica.contents)
  }
  return opens
}
