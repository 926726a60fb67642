// One process's part in choosing the primary component (docs/internals/primary-component.md). In: the events of a
// process group, ticks, and completed writes. Out: messages, records to store, and the decision for the current ring.
// It does no I/O, and must not know the services.

import type { FormerHosts, HistoryRelation, PrimaryView } from '../consensus/context.js'
import type { LogContents } from '../consensus/log.js'
import { addressKey, compareAddresses, type ReplicaAddress, type ReplicaId } from '../consensus/replica-id.js'
import { decidePrimary, type PrimaryDecision, recordAfter } from './decision.js'
import { absentNodes, asMembersOf, merged } from './histories.js'
import { formerDirectoryIds, formerSelves, identitiesIn } from './identities.js'
import { mergedContents, mergedProfile } from './ranking.js'
import type { NodeReport, PrimaryMessage, PrimaryRecord, PrimaryReport, RecordDetails } from './records.js'

export const PRIMARY_TICK_MS = 250
/** After this many ticks, a round starts without the lowest process, and continues without the silent ones. */
const SILENT_TICKS = 3
/** A write that takes longer counts as a disk error, as it does for a replica. A failed one is repeated then. */
const WRITE_TICKS = 40
const ROUND_TICKS = WRITE_TICKS + 2 * SILENT_TICKS
/** The server and the agent of a node stop one after the other. Its resignation stands this long in between. */
const RESIGNED_TICKS = 40
/** The age is stored when it has grown by this share, within these bounds. A power cut loses no more of it. */
const AGE_STEP = 1 / 16
const AGE_STEP_MIN_MS = 1000
const AGE_STEP_MAX_MS = 600_000
const NO_DETAILS: RecordDetails = { profile: undefined, identities: [] }

export interface VotingOutput {
  send(message: PrimaryMessage): void
  /** Must be followed by `stored`, before which there is no further call. */
  store(record: PrimaryRecord, details: RecordDetails): void
  changed(): void
  /** A number that no other round has. */
  newRound(): number
  /** The logs of this process that may have the data of applications. */
  logs?(): readonly LogContents[]
}

export type RecordSource = Pick<
  PrimaryReport,
  'record' | 'isDurable' | 'hasDirectory' | 'mayHaveRecord' | 'hasOtherFolder'
> & { readonly details?: RecordDetails }

interface Round {
  readonly id: number
  readonly reports: Map<string, NodeReport>
  readonly details: Map<string, RecordDetails>
  /** Set when the wait for reports is over. */
  decision?: PrimaryDecision
  /** The processes whose attempt has not been delivered. */
  readonly awaited: Set<string>
  isAttemptDue: boolean
}

export class PrimaryVoting implements PrimaryView {
  readonly #self: ReplicaAddress
  readonly #output: VotingOutput
  #source: RecordSource
  #stored: RecordSource
  #writing: RecordSource | undefined
  /** The running time that the profile does not have yet. */
  #uncountedMs = 0
  #writeTicks = 0
  #canStore = true
  #hasSickLog = false
  #processes: readonly ReplicaAddress[] = []
  #ringSeq: number | undefined
  #round: Round | undefined
  #ticks = 0
  /** This process's `start`, until it is delivered. */
  #starting: number | undefined
  /** For this ring: the history of which it is the primary, or the nodes that it lacks. */
  #verdict: { readonly root?: number; readonly missing: readonly number[] } | undefined
  #members: readonly number[] = []
  #decidedReports: readonly NodeReport[] = []
  #decidedProfile: RecordDetails['profile']
  #isLeaving = false
  /** The processes of this node that have resigned for it. */
  readonly #leavers = new Set<string>()
  #resignedTicks = 0
  #forcesRecovery = false

  constructor(self: ReplicaAddress, source: RecordSource, output: VotingOutput) {
    this.#self = self
    this.#source = source
    this.#stored = source
    this.#output = output
  }

  get record(): PrimaryRecord {
    return this.#source.record
  }

  get details(): RecordDetails {
    return this.#source.details ?? NO_DETAILS
  }

  get root(): number | undefined {
    return this.#verdict?.root
  }

  relationTo(root: number): HistoryRelation {
    const { profile } = this.details
    if (profile?.defeated.includes(root)) return 'defeated'
    return profile?.root === root || profile?.ancestors.some(each => each.root === root) ? 'own' : 'unknown'
  }

  get outranksOlderRelease(): boolean {
    const { profile } = this.details
    return profile?.isOfOlderRelease === true && profile.ancestors.every(({ number }) => number > 0)
  }

  mayStoreLogOf(root: number | undefined): boolean {
    const stored = this.#stored.details?.profile
    if (!this.#source.isDurable || stored === undefined || stored.hasData || root === stored.root) return true
    return this.details.profile?.origin === stored.origin && (root === undefined || this.relationTo(root) === 'own')
  }

  get outrankedBy(): readonly number[] {
    const [own, best] = [this.details.profile, this.#decidedProfile]
    if (!own?.hasData || best === undefined || best.origin === own.origin) return []
    const rivals = this.#decidedReports.filter(({ record, details }) =>
      details.profile ? details.profile.origin === best.origin : record.history?.root === best.root,
    )
    return [...new Set(rivals.map(({ nodeId }) => nodeId))].sort((a, b) => a - b)
  }

  get outranked(): readonly number[] {
    const origin = this.#decidedProfile?.origin
    const losers = this.#decidedReports.filter(
      ({ details }) => details.profile?.hasData && details.profile.origin !== origin,
    )
    return [...new Set(losers.map(({ nodeId }) => nodeId))].sort((a, b) => a - b)
  }

  get hasMovedDisk(): boolean {
    const members = this.record.history?.last?.members ?? []
    const reports = this.#decidedReports
    const absent = absentNodes(members, reports)
    const hasIdOfAbsent = ({ nodeId, details }: NodeReport): boolean =>
      absent.includes(nodeId) && details.identities.length > 1
    return reports.some(hasIdOfAbsent) || absentNodes(members, asMembersOf(members, reports)).length < absent.length
  }

  formerIdsOf(directoryId: ReplicaId, hosts: FormerHosts): readonly ReplicaId[] {
    const report = this.#decidedReports.find(({ nodeId, isDurable }) => isDurable && nodeId === directoryId.nodeId)
    return formerDirectoryIds(directoryId, identitiesIn(hosts, report?.details.identities ?? []))
  }

  get members(): readonly number[] {
    return this.#members
  }

  get founders(): readonly number[] {
    const founders = this.record.history?.founders ?? []
    const reports = this.#decidedReports
    const former = asMembersOf(founders, reports)
    const current = founders.map(founder => {
      const isFounder = (report: NodeReport): boolean => absentNodes([founder], [report]).length === 0
      return (reports.find(isFounder) ?? reports[former.findIndex(isFounder)] ?? founder).nodeId
    })
    return [...new Set(current)].sort((a, b) => a - b)
  }

  get absentFounders(): readonly number[] {
    const founders = this.record.history?.founders ?? []
    return absentNodes(founders, asMembersOf(founders, this.#decidedReports))
  }

  get missing(): readonly number[] {
    const silent = this.#processes.filter(each => !this.#round?.reports.has(addressKey(each)))
    return this.#verdict?.missing ?? silent.map(({ nodeId }) => nodeId)
  }

  get withOtherFolder(): readonly number[] {
    const nodes = this.#decidedReports.filter(({ hasOtherFolder }) => hasOtherFolder).map(({ nodeId }) => nodeId)
    return [...new Set(nodes)].sort((a, b) => a - b)
  }

  get isChanging(): boolean {
    return this.#starting !== undefined || this.#round?.decision === undefined || this.#round.awaited.size > 0
  }

  /** True if no process of this node has reported a record on disk. */
  get lacksDurableRecord(): boolean {
    const reports = [...(this.#round?.reports.values() ?? [])]
    return !reports.some(({ nodeId, isDurable }) => nodeId === this.#self.nodeId && isDurable)
  }

  takesPart(nodeId: number): boolean {
    return this.#processes.some(each => each.nodeId === nodeId)
  }

  isPrimary(ringSeq = this.#ringSeq): boolean | undefined {
    // A replica may learn of a partition first, and must not open a term on the previous decision.
    // rule: decision-is-for-one-ring
    if (ringSeq !== this.#ringSeq) return undefined
    return this.#verdict && this.#verdict.root !== undefined
  }

  /** Continues with the record on disk, which another process of this node has given up. */
  adopt(source: RecordSource): void {
    this.#source = source
    this.#stored = source
    this.#uncountedMs = 0
    this.#round = undefined
    this.#start()
  }

  /** The MAC address of the ring's interface, or 0 while it has no link. */
  setHardware(hardware: number): void {
    const { identities } = this.details
    const current = identities.at(-1)
    if (current === undefined || hardware === 0 || hardware === current.hardware) return
    this.#update(this.record, { ...this.details, identities: identities.with(-1, { ...current, hardware }) })
    this.#start()
  }

  resign(): void {
    if (!this.#isLeaving) this.#start()
    this.#isLeaving = true
  }

  forceRecovery(): void {
    if (this.#forcesRecovery || this.#round?.decision?.isQuorate) return
    this.#forcesRecovery = true
    this.#resignedTicks = 0
    this.#start()
  }

  /** This process is not in the group, so its messages are lost, and it knows no ring. */
  disconnected(): void {
    this.#ringSeq = undefined
    this.#verdict = undefined
    this.#round = undefined
    this.#starting = undefined
  }

  ringChanged(ringSeq: number): void {
    this.#ringSeq = ringSeq
    this.#verdict = undefined
    this.#forcesRecovery = false
    this.membersChanged(this.#processes)
  }

  membersChanged(processes: readonly ReplicaAddress[]): void {
    const [before, after] = [this.#processes, processes].map(each =>
      each.filter(({ nodeId }) => nodeId === this.#self.nodeId).map(addressKey),
    )
    for (const key of before!)
      if (!after!.includes(key) && this.#leavers.delete(key)) this.#resignedTicks = RESIGNED_TICKS
    if (after!.some(key => !before!.includes(key))) this.#resignedTicks = 0
    this.#processes = processes
    this.#round = undefined
    this.#ticks = 0
    if (processes.every(other => compareAddresses(this.#self, other) <= 0)) this.#start()
  }

  /** `hasSickLog`: a log of this process cannot write to its disk, so its vote should pass to the other nodes. */
  tick(hasSickLog = false, elapsedMs = PRIMARY_TICK_MS): void {
    this.#age(elapsedMs)
    if (hasSickLog !== this.#hasSickLog) this.#start()
    this.#hasSickLog = hasSickLog
    this.#watchWrite()
    if (this.#resignedTicks > 0 && --this.#resignedTicks === 0) this.#start()
    if (!this.isChanging) return
    const round = this.#round
    if (++this.#ticks >= (round === undefined ? SILENT_TICKS : ROUND_TICKS)) {
      // A C daemon may drop a message.
      if (this.#ticks >= ROUND_TICKS) this.#starting = undefined
      this.#start()
    } else if (round !== undefined && round.decision === undefined && this.#ticks % SILENT_TICKS === 0) {
      const { isQuorate, history } = decidePrimary([...round.reports.values()], round.id)
      // A silent process may complete the quorum, or have the only history.
      if (isQuorate && (history!.last !== undefined || history!.root !== round.id || this.#forcesRecovery))
        this.#output.send({ kind: 'close', round: round.id })
    }
  }

  receive(from: ReplicaAddress, message: PrimaryMessage): void {
    if (message.kind === 'start') return void this.#begin(message.round)
    const hasResigned = message.kind === 'report' && message.report.isLeaving && message.report.hasDirectory
    if (hasResigned && from.nodeId === this.#self.nodeId) this.#leavers.add(addressKey(from))
    const round = this.#round
    if (round?.id !== message.round) return
    if (message.kind === 'attempt') {
      // While a ring fails, its nodes may receive different reports.
      if (message.reporters === reportersOf(round) && round.awaited.delete(addressKey(from))) this.#form(round)
    } else if (message.kind === 'details') round.details.set(addressKey(from), message.details)
    else if (round.decision === undefined) {
      const key = addressKey(from)
      const details = round.details.get(key)
      // A node that sends no details ranks histories differently, and must not take part.
      if (message.kind === 'report' && details !== undefined)
        round.reports.set(key, { ...message.report, nodeId: from.nodeId, details })
      if (message.kind === 'close' || this.#processes.every(each => round.reports.has(addressKey(each))))
        this.#decide(round)
    }
  }

  stored(hasSucceeded: boolean): void {
    if (hasSucceeded) this.#stored = this.#writing!
    this.#writing = undefined
    this.#writeTicks = 0
    this.#setCanStore(hasSucceeded)
    if (hasSucceeded) this.#write()
  }

  /** Also has what is not due for storing yet. */
  get #currentDetails(): RecordDetails {
    const { profile, identities } = this.details
    if (profile === undefined) return this.details
    const contents = mergedContents([profile, ...(this.#output.logs?.() ?? [])])
    return { identities, profile: { ...profile, ...contents, ageMs: profile.ageMs + this.#uncountedMs } }
  }

  #age(elapsedMs: number): void {
    const { profile } = this.details
    if (profile === undefined || this.root !== profile.root) return
    this.#uncountedMs += Math.round(elapsedMs)
    const details = this.#currentDetails
    const stepMs = Math.min(Math.max(AGE_STEP * profile.ageMs, AGE_STEP_MIN_MS), AGE_STEP_MAX_MS)
    if (this.#uncountedMs < stepMs && details.profile!.hasData === profile.hasData) return
    this.#uncountedMs = 0
    this.#source = { ...this.#source, details }
    // rule: age-is-stored
    if (this.#canStore) this.#write()
  }

  #start(): void {
    if (this.#starting !== undefined) return
    this.#starting = this.#output.newRound()
    this.#ticks = 0
    this.#output.send({ kind: 'start', round: this.#starting })
  }

  #begin(id: number): void {
    if (id === this.#starting) this.#starting = undefined
    this.#round = { id, reports: new Map(), details: new Map(), awaited: new Set(), isAttemptDue: false }
    this.#ticks = 0
    const isLeaving = this.#isLeaving || this.#resignedTicks > 0
    const canStore = this.#canStore && !this.#hasSickLog && !this.#source.hasOtherFolder
    const flags = { canStore, isLeaving, forcesRecovery: this.#forcesRecovery }
    this.#output.send({ kind: 'details', round: id, details: this.#currentDetails })
    this.#output.send({ kind: 'report', round: id, report: { ...this.#source, ...flags } })
  }

  #decide(round: Round): void {
    this.#decidedReports = [...round.reports.values()]
    const decision = decidePrimary(this.#decidedReports, round.id)
    const { history, isQuorate, missing, attempt } = decision
    const own = round.reports.get(addressKey(this.#self))
    const isUnheard = own === undefined && (this.record.history ?? history)?.root !== history?.root
    // rule: unheard-history-is-kept
    if (isUnheard) {
      this.#round = undefined
      this.#start()
      return
    }
    round.decision = decision
    this.#decidedProfile = decision.profile
    for (const [key, { canStore }] of round.reports) if (canStore && attempt !== undefined) round.awaited.add(key)
    round.isAttemptDue = round.awaited.has(addressKey(this.#self))
    if (own === undefined) this.#start()
    else if (own.forcesRecovery) this.#forcesRecovery = false
    // No other ring can have a quorum while these nodes stay in this one, so the services need not wait for the disks.
    if (isQuorate && history?.last !== undefined && history.root !== round.id)
      this.#verdict = { root: history.root, missing }
    else if (history === undefined || this.#verdict?.root !== history.root)
      this.#verdict = isQuorate ? undefined : { missing }
    // The processes of a node see the same rounds, so any of them may continue a record in memory.
    const isShared = isQuorate && !this.#source.isDurable && history!.founders.length === 0
    const member = isShared
      ? (attempt ?? history!.last)?.members.find(({ nodeId }) => nodeId === this.#self.nodeId)
      : undefined
    const record = { ...recordAfter(this.record, decision), id: member?.recordId ?? this.record.id }
    this.#update(record, { profile: this.#profileAfter(record, decision), identities: this.#identitiesAfter() })
  }

  #profileAfter({ history }: PrimaryRecord, { profile, isQuorate }: PrimaryDecision): RecordDetails['profile'] {
    const own = this.#currentDetails.profile
    this.#uncountedMs = 0
    if (profile === undefined || profile.root !== history?.root) return own
    if (own?.root !== profile.root) return isQuorate ? profile : { ...profile, defeated: [] }
    // Only a quorum of the winner ends a merge.
    return mergedProfile([own, isQuorate ? profile : { ...own, ageMs: profile.ageMs, ...mergedContents([profile]) }])
  }

  /** A disk that meets one of its former identities is a clone, and never stands in for that one again. */
  #identitiesAfter(): RecordDetails['identities'] {
    const { identities } = this.details
    const selves = formerSelves(this.record.id, identities)
    // Otherwise a clone of 1 that has joined and left could later complete the primary 1, 2, while 1 continues alone.
    // rule: clone-forgets-its-original
    const original = selves.findIndex(self => absentNodes([self], this.#decidedReports).length === 0)
    return original < 0 ? identities : identities.slice(-1 - original)
  }

  #form({ awaited, decision }: Round): void {
    // rule: primary-needs-all-attempts
    if (awaited.size > 0) return
    const history = merged([this.record.history!, { ...decision!.history!, last: decision!.attempt }])
    this.#verdict = { root: history.root, missing: [] }
    this.#update({ ...this.record, history })
  }

  #update(record: PrimaryRecord, details = this.details): void {
    if (JSON.stringify(record) !== JSON.stringify(this.record)) this.#source = { ...this.#source, record }
    if (JSON.stringify(details) !== JSON.stringify(this.details)) this.#source = { ...this.#source, details }
    const members = record.history?.last?.members.map(({ nodeId }) => nodeId) ?? []
    if (members.join() !== this.#members.join()) this.#members = members
    this.#write()
    this.#output.changed()
  }

  #write(): void {
    const round = this.#round
    const isUnstored = this.#source.isDurable && this.#source !== this.#stored
    if (isUnstored && this.#writing === undefined) {
      this.#writing = this.#source
      this.#output.store(this.record, this.details)
    }
    // A leaver's attempt is its resignation.
    // rule: attempt-is-stored-first
    if (isUnstored) return
    if (!round?.isAttemptDue) return
    round.isAttemptDue = false
    this.#output.send({ kind: 'attempt', round: round.id, reporters: reportersOf(round) })
  }

  #watchWrite(): void {
    if (!this.#source.isDurable || this.#source === this.#stored || ++this.#writeTicks < WRITE_TICKS) return
    if (this.#writing !== undefined) this.#setCanStore(false)
    else this.#write()
  }

  #setCanStore(canStore: boolean): void {
    if (canStore !== this.#canStore) this.#start()
    this.#canStore = canStore
  }
}

function reportersOf({ reports }: Round): string {
  return `${[...reports.keys()].join(' ')} with details`
}
