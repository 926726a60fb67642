import { decodeWith, listOf, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { FieldWriter } from '../../connection/codecs/fields.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { BASE_LEVEL, FEATURE_LEVEL, hasRule } from '../../replication/consensus/feature-rules.js'
import type { ReplicaId } from '../../replication/consensus/replica-id.js'
import type { Term } from '../../replication/consensus/term.js'
import type { LogMachine, ReplicasChange } from '../../replication/machine/types.js'
import { type Owner, ownerKey, type Stake } from '../claims/tickets.js'
import { GATE_STATE, GrantGate, OPEN_GATE } from '../fencing/grant-gate.js'
import { concernsMark, HolderMarks, MARKS_STATE, withoutMark } from '../fencing/holder-marks.js'
import { ROLES_STATE } from '../fencing/role-marks.js'
import { ABSENCES_STATE, AbsentReplicas, NO_ABSENCES } from '../leases/absences.js'
import { checkStateSize, type Quota, STATE_BYTES_MAX, type StateSize } from '../quota/size-limit.js'
import { SESSION_COMMAND } from '../sessions/commands.js'
import { NO_SESSIONS, SESSIONS_STATE, type SessionOutput, type SessionsState, SessionTable } from '../sessions/state.js'
import { CLOCK_REPORTS, ClockOffsets } from '../time/clock-offsets.js'
import { RetentionStarts } from '../time/retention-starts.js'
import { NO_TIME, stampedTime, TIME_STATE, type TimeStamp, type TimeState } from '../time/service-time.js'
import { CONTROL_COMMAND, type ControlCommand } from './control-commands.js'
import { CREDENTIAL_COPY, CREDENTIAL_COPY_PREFIX, type CredentialCopy, NO_CREDENTIAL_COPY } from './credential-copy.js'
import { decodeEnvelope, type EpochStamp } from './envelope.js'
import { Invariants, type ViolationListener } from './invariants.js'
import type { OwnedMachine } from './owned-machine.js'

/** A snapshot that starts with this number has an extension. No list of replicas is that long. */
const EXTENDED = 0xffff_fffe
/** The replicated state of feature level 4, which followers do not get. The gate and the retentions precede it. */
const EXTENSION = recordOf({
  time: TIME_STATE,
  absences: ABSENCES_STATE,
})
const NO_EXTENSION = { time: NO_TIME, absences: NO_ABSENCES } as const
/** The snapshot marker and extension of feature level 5, which follows the extension of level 4. */
const CLOCKS_EXTENDED = 0xffff_fffd
const CLOCKS_EXTENSION = recordOf({ epoch: U32, reports: CLOCK_REPORTS })
/** Replaces `CLOCKS_EXTENDED` once the service has had a session. The sessions follow the clocks. */
const SESSIONS_EXTENDED = 0xffff_fffc
/** Replaces `SESSIONS_EXTENDED` while sessions are revoked (feature level 6). Their ids follow the sessions. */
const REVOKED_EXTENDED = 0xffff_fffa
const SESSION_IDS = listOf(U53)
/** Starts a snapshot that has the marks of holders (feature level 6). Any of the layouts above follows them. */
const WITH_MARKS = 0xffff_fffb
/** The same for the marks of active processes (feature level 8), which follow those of holders. */
const WITH_ROLES = 0xffff_fff9

/** Notifications for the parts of a replica that measure time or keep leases. */
export interface MachineObserver {
  /** Called when a command carries a clock reading, requests one, or starts the service time from the wall clock. */
  stamped?(stamp: TimeStamp, from: Owner, control: ControlCommand | undefined, hasStarted: boolean): void
  /** A replica has sent its wall clock, in a poll or in a reply to one. */
  wallClockRead?(timeOfDay: number, from: Owner, isPoll: boolean): void
  levelChanged?(): void
  /** An entry of a replica on that node was applied. */
  heard?(nodeId: number): void
  /** Replicas have left or joined, or the state was replaced; then `joined` is undefined. */
  membersChanged?(joined: readonly Owner[] | undefined): void
}

export interface ChangedReplicas {
  readonly left: readonly ReplicaId[]
  readonly joined: readonly ReplicaId[]
}

export interface MachineFollower {
  /** Reports an applied command. `number` is the client's request number, or 0 for a command of a replica. */
  applied(owner: Owner, number: number, command: Uint8Array): void
  left(owners: readonly Owner[]): void
  levelChanged?(level: number): void
  advanced?(timeMicros: number): void
  readonly violated?: ViolationListener
}

/** The error of one command of a batch. */
export class BatchFailure {
  readonly error: unknown

  constructor(error: unknown) {
    this.error = error
  }
}

export class ConnectedMachine<Result> implements LogMachine<Result | undefined> {
  /** The grant gate; undefined for a service without locks. */
  readonly gate: GrantGate | undefined
  readonly absences = new AbsentReplicas()
  readonly offsets = new ClockOffsets()
  readonly sessions: SessionTable
  readonly #marks = new HolderMarks()
  readonly observers = new Set<MachineObserver>()
  credentials = NO_CREDENTIAL_COPY
  readonly #machine: OwnedMachine<Result>
  readonly #follower: MachineFollower
  readonly #onReplaced: () => void
  readonly #limitBytes: number
  readonly #invariants: Invariants
  /** The open connections of each replica. */
  readonly #connections = new Map<string, Set<number>>()
  #level = BASE_LEVEL
  #time = NO_TIME
  #timeEpoch = 0
  /** The quota of the command that is being applied. */
  #quota: Quota | undefined

  /** `onReplaced`: the state has changed other than by a command or a departure, so followers need a snapshot. */
  constructor(
    machine: OwnedMachine<Result>,
    follower: MachineFollower,
    onReplaced: () => void,
    limitBytes = STATE_BYTES_MAX,
  ) {
    this.gate = machine.gated && new GrantGate(machine.gated, onReplaced)
    this.#machine = machine
    this.#follower = follower
    this.#onReplaced = onReplaced
    this.#limitBytes = limitBytes
    this.#invariants = new Invariants(follower.violated)
    const output: SessionOutput = {
      apply: (command, owner) => {
        machine.checkSessionLimits?.(command, owner)
        return this.#applyCommand(command, owner, 0)
      },
      left: owners => this.#left(owners),
      disconnected: (owner, unsent) => this.#disconnected(owner, unsent),
      revoked: owner => {
        this.#disconnected(owner, [])
        this.#applyFor(owner, machine.commandAtRevocation?.(owner))
      },
      owns: owner => (machine.stakeOf?.(owner) ?? 'none') !== 'none',
    }
    this.sessions = new SessionTable(output, this.#invariants)
  }

  get level(): number {
    return this.#level
  }

  get stored(): StateSize | undefined {
    return this.#machine.stored
  }

  /** The bytes that the quota counts beside the data at this level. */
  get overhead(): StateSize['overhead'] {
    return hasRule(this.#level, 'memoryCounts') ? this.stored?.overhead : undefined
  }

  get ticketMemory(): OwnedMachine<Result>['ticketMemory'] {
    return this.#machine.ticketMemory
  }

  get time(): TimeState {
    return this.#time
  }

  /** How often the service time has continued from the wall clocks since feature level 5. */
  get timeEpoch(): number {
    return this.#timeEpoch
  }

  /** True if the service's commands need time stamps from feature level 4 on. */
  get isTimed(): boolean {
    return this.#machine.advance !== undefined
  }

  /** True if, from feature level 4 on, the owners of an absent replica keep what they hold until it is evicted. */
  get keepsAbsentOwners(): boolean {
    return this.#machine.stakeOf !== undefined
  }

  featureLevelChanged(level: number): void {
    // Earlier snapshots have no reports, so the replicas may know different ones.
    if (hasRule(level, 'clockOffsets') && !hasRule(this.#level, 'clockOffsets')) this.offsets.reports = []
    this.#level = level
    this.#invariants.level = level
    this.sessions.level = level
    if (this.gate !== undefined) this.gate.level = level
    this.#machine.featureLevelChanged?.(level)
    this.#follower.levelChanged?.(level)
    for (const observer of this.observers) observer.levelChanged?.()
  }

  heard(nodeId: number): void {
    for (const observer of this.observers) observer.heard?.(nodeId)
  }

  /** Returns the strongest kind of holding among the replica and its clients: `leased`, then `kept`, then `none`. */
  stakeOf(replica: Owner): Stake {
    const stakes = this.#ownersOf(replica).map(owner => this.#machine.stakeOf?.(owner))
    return stakes.includes('leased') ? 'leased' : stakes.includes('kept') ? 'kept' : 'none'
  }

  get hasOwnLeases(): boolean {
    return this.#machine.leaseMsOf !== undefined
  }

  /** With `hasOwnLeases`: the longest lease among the replica and its clients. */
  leaseMsOf(replica: Owner): number | undefined {
    const lengths = this.#ownersOf(replica).flatMap(owner => this.#machine.leaseMsOf?.(owner) ?? [])
    return lengths.length === 0 ? undefined : Math.max(...lengths)
  }

  isBookkeeping(bytes: Uint8Array): boolean {
    // The command is being submitted, so it may be ahead of the level that this replica has applied.
    const { body } = decodeEnvelope(bytes, FEATURE_LEVEL)
    const storesNoData = (command: Uint8Array): boolean => this.#machine.isBookkeeping?.(withoutMark(command)) === true
    switch (body.kind) {
      case 'direct':
      case 'client':
        return body.command.length === 0 || storesNoData(body.command)
      case 'batch':
        return body.commands.every(command => command.length === 0 || storesNoData(command))
      case 'sessions':
        return body.commands
          .map(command => decodeWith(SESSION_COMMAND, command))
          .every(each => each.kind !== 'write' || storesNoData(each.command))
      case 'gate':
      case 'control':
      case 'disconnect':
      case 'malformed':
        return true
    }
  }

  /** Returns undefined for commands that do not reach the state machine. */
  apply(bytes: Uint8Array, replica: Owner): Result | undefined {
    const { stamp, quota, body } = decodeEnvelope(bytes, this.#level)
    if (stamp !== undefined && body.kind !== 'control') this.#stamp(stamp, replica, undefined)
    this.#quota = quota
    const { nodeId, pid } = replica
    switch (body.kind) {
      case 'direct':
        return this.#applyCommand(body.command, { nodeId, pid }, 0)
      case 'batch':
      case 'sessions':
        // Only the sender of a batch looks at its result.
        return this.#applyBatch(body.commands, replica, body.kind === 'sessions') as Result
      case 'client':
        this.#connectionsOf(replica).add(body.connection)
        return this.#applyCommand(body.command, { nodeId, pid: body.connection }, body.number)
      case 'disconnect':
        this.#connectionsOf(replica).delete(body.connection)
        this.#left([{ nodeId, pid: body.connection }])
        return undefined
      case 'gate':
        this.#applyToGate(body.command)
        return undefined
      case 'control':
        this.#control(decodeWith(CONTROL_COMMAND, body.command), stamp, replica)
        return undefined
      case 'malformed':
        throw new RangeError('the command is malformed')
    }
  }

  #connectionsOf(replica: Owner): Set<number> {
    const connections = this.#connections.get(ownerKey(replica)) ?? new Set()
    this.#connections.set(ownerKey(replica), connections)
    return connections
  }

  #applyToGate(command: Uint8Array): void {
    const wasPaused = this.gate?.state.isPaused
    this.gate?.apply(command)
    if (wasPaused && !this.gate?.state.isPaused) this.sessions.forgetEarlierLeases()
  }

  #applyBatch(commands: readonly Uint8Array[], { nodeId, pid }: Owner, isOfSessions: boolean): readonly unknown[] {
    const owner = { nodeId, pid }
    return commands.map(command => {
      try {
        if (isOfSessions) return this.sessions.apply(decodeWith(SESSION_COMMAND, command), nodeId)
        return this.#applyCommand(command, owner, 0)
      } catch (error) {
        return new BatchFailure(error)
      }
    })
  }

  #applyCommand(command: Uint8Array, owner: Owner, number: number): Result {
    // Only a client with a copy of the state numbers its commands.
    if (!concernsMark(command, this.#level, number !== 0)) return this.#applyOwn(command, owner, number)
    return this.#marks.apply(command, own => this.#applyOwn(own, owner, number)) as Result
  }

  #applyOwn(command: Uint8Array, owner: Owner, number: number): Result {
    // rule: rules-begin-at-switch
    const admitted = hasRule(this.#level, 'admission') ? this.#admit(command, owner) : command
    try {
      return this.#machine.apply(admitted, owner)
    } finally {
      this.#follower.applied(owner, number, admitted)
      this.gate?.review()
    }
  }

  #stamp(stamp: EpochStamp, from: Owner, control: ControlCommand | undefined): void {
    const { reading } = stamp
    // rule: earlier-epoch-is-no-reading
    if (reading > 0 && stamp.epoch !== this.#timeEpoch) {
      this.#stampOfEarlierEpoch(stamp)
      return
    }
    const time = stampedTime(this.#time, stamp)
    if (time === this.#time && control?.kind !== 'ask') return
    const hasStarted = !this.#time.isRunning
    const { nodeId } = from
    if (reading > 0 && control?.kind === 'ask') this.offsets.add({ nodeId, reading, timeOfDay: control.id })
    if (reading === 0 && hasStarted) this.#startEpoch(time, nodeId)
    this.#time = time
    this.#advance(time.micros)
    for (const observer of this.observers) observer.stamped?.(stamp, from, control, hasStarted)
  }

  /** The time continues from the wall clocks. Earlier clocks and offsets are void: it may lack a downtime. */
  #startEpoch({ micros, timeOfDay }: TimeState, nodeId: number): void {
    // rule: new-epoch-drops-offsets
    this.offsets.reports = []
    if (!hasRule(this.#level, 'timeEpochs')) return
    if (this.#time.micros > 0) this.#timeEpoch++
    else this.offsets.add({ nodeId, reading: micros, timeOfDay })
  }

  /** The reading of a replica that has missed the start of this epoch counts only as far as the wall clocks agree. */
  #stampOfEarlierEpoch({ reading, timeOfDay }: TimeStamp): void {
    const { median } = this.offsets
    if (median === undefined) return
    const micros = Math.min(reading, timeOfDay - median)
    if (micros <= this.#time.micros) return
    this.#time = { ...this.#time, micros, timeOfDay }
    this.#advance(micros)
  }

  #advance(micros: number): void {
    if (!hasRule(this.#level, 'serviceTime') || this.#machine.advance === undefined) return
    this.#machine.advance(micros)
    this.#follower.advanced?.(micros)
  }

  #control(command: ControlCommand, stamp: EpochStamp | undefined, from: Owner): void {
    // rule: estimate-only-without-reply
    if (command.kind === 'estimate' && command.micros === this.#time.micros) this.#stopTime()
    if (stamp !== undefined) this.#stamp(stamp, from, command)
    else if (command.kind === 'ask') this.#wallClockRead(command.id, from, true)
    else if (command.kind === 'tell' && command.ids.length === 1) this.#wallClockRead(command.ids[0]!, from, false)
    if (command.kind === 'credentials' && command.replaces === this.credentials.stamp) this.credentials = command.copy
    if (command.kind !== 'evict') return
    // rule: evict-only-that-absence
    const absence = this.absences.list.find(({ number }) => number === command.number)
    if (absence !== undefined) this.#release([this.absences.take(absence)!])
  }

  #wallClockRead(timeOfDay: number, from: Owner, isPoll: boolean): void {
    for (const observer of this.observers) observer.wallClockRead?.(timeOfDay, from, isPoll)
  }

  #stopTime(): void {
    this.#time = { ...this.#time, isRunning: false }
  }

  /** Applies the size limit and the grant gate. A refused command throws on every replica alike. */
  #admit(command: Uint8Array, owner: Owner): Uint8Array {
    const { stored } = this.#machine
    // rule: size-limit
    if (stored !== undefined)
      checkStateSize(
        stored,
        command,
        this.#limitBytes,
        this.#quota,
        hasRule(this.#level, 'replicatedQuota'),
        this.overhead,
      )
    return this.gate?.admit(command, owner) ?? command
  }

  /** Applies a membership change. The clients of a replica leave with it. `ids` adds the replicas' incarnations. */
  membersChanged({ members, left, joined }: ReplicasChange, ids?: ChangedReplicas): void {
    // No replica has stayed: the state is new, or all nodes have stopped.
    const isRestart = hasRule(this.#level, 'restartRecovery') && joined.length > 0 && joined.length === members.length
    // Pause grants first, so that the departures below grant no lock.
    // rule: restart-pauses-grants
    if (isRestart) this.#doubtHolders()
    if (isRestart) this.#stopTime()
    this.offsets.membersChanged(members)
    const keeps = hasRule(this.#level, 'absentOwners') && this.keepsAbsentOwners && ids !== undefined
    if (keeps) for (const replica of ids.left) this.#applyAbsence(replica)
    // A membership change has no stamp, and the last one may be old.
    // rule: departure-has-no-time
    this.#advance(0)
    this.#release(keeps ? this.#noteAbsences(ids, isRestart) : left)
    this.#advance(this.#time.micros)
    if (isRestart && this.#machine.restarted?.()) this.#onReplaced()
    for (const observer of this.observers) observer.membersChanged?.(joined)
  }

  #applyAbsence(replica: Owner): void {
    for (const owner of this.#ownersOf(replica)) this.#applyFor(owner, this.#machine.commandAtAbsence?.(owner))
    for (const { id, nodeId } of this.sessions.values()) {
      // rule: absent-server-disconnects-sessions
      if (nodeId === replica.nodeId) this.#disconnected(this.sessions.ownerOf(id)!, [])
    }
  }

  #disconnected(owner: Owner, unsent: readonly number[]): void {
    if (hasRule(this.#level, 'disconnectedWorkers'))
      this.#applyFor(owner, this.#machine.commandAtDisconnect?.(owner, unsent))
  }

  #applyFor(owner: Owner, command: Uint8Array | undefined): void {
    if (command === undefined) return
    this.#machine.apply(command, owner)
    this.#follower.applied(owner, 0, command)
  }

  /** Records which replicas are absent or have returned. Returns those whose owners lose their resources now. */
  #noteAbsences({ left, joined }: ChangedReplicas, isRestart: boolean): readonly Owner[] {
    const gone: Owner[] = []
    for (const replica of left) {
      // rule: absent-owners-keep-their-stakes
      if (this.stakeOf(replica) !== 'none') this.absences.add(replica)
      else gone.push(replica)
    }
    for (const replica of joined) {
      // rule: return-ends-absence
      const absence = this.absences.take(replica)
      // rule: other-incarnation-ends-ownership
      if (absence !== undefined && absence.incarnation !== replica.incarnation) gone.push(absence)
    }
    // After a restart of all nodes, release the previous owners on the returned nodes at once, so that no read shows
    // them.
    for (const absence of isRestart ? this.absences.list : []) {
      if (joined.some(({ nodeId }) => nodeId === absence.nodeId)) gone.push(this.absences.take(absence)!)
    }
    return gone
  }

  #ownersOf({ nodeId, pid }: Owner): readonly Owner[] {
    const connections = this.#connections.get(ownerKey({ nodeId, pid })) ?? []
    return [pid, ...connections].map(each => ({ nodeId, pid: each }))
  }

  #release(replicas: readonly Owner[]): void {
    const owners = replicas.flatMap(replica => this.#ownersOf(replica))
    for (const replica of replicas) this.#connections.delete(ownerKey(replica))
    this.#left(owners)
  }

  /** The log may lack commands, as after a forced recovery. */
  recovered(term: Term): void {
    this.gate?.noteRecovery(term, this.sessions.size)
    // Otherwise a worker could confirm a job that a lost part of the log has delivered to another.
    if (hasRule(this.#level, 'holderMarks') && this.#machine.workers !== undefined) this.#left(this.#machine.workers())
    this.#doubtHolders()
    if (this.#machine.recovered?.()) this.#onReplaced()
  }

  #doubtHolders(): void {
    // This state may lack the marks of later holders.
    this.#marks.state = []
    if (this.gate === undefined) return
    this.sessions.clear()
    // The state may lack a revocation.
    this.credentials = NO_CREDENTIAL_COPY
    this.gate.recover()
    this.#onReplaced()
  }

  /**
   * Prepares a backup for a new cluster: drops all connections and owners, and continues counters above `floorMicros`.
   */
  prepareRestore(floorMicros: number): void {
    this.#connections.clear()
    this.#marks.state = []
    this.#marks.roles.state = []
    this.credentials = NO_CREDENTIAL_COPY
    this.absences.state = NO_ABSENCES
    this.sessions.clear()
    this.#stopTime()
    // rule: restore-recovers-gate
    this.gate?.prepareRestore()
    this.#machine.prepareRestore?.(floorMicros)
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  openSnapshot(): SnapshotView {
    return this.#openSnapshot(
      this.#machine.openSnapshot?.() ?? this.#machine.snapshot(),
      this.sessions.state,
      this.credentials,
    )
  }

  /**
   * Omits the stored results of sessions, which have deleted keys and earlier counts, and the copy of the credentials.
   * A restore drops both.
   */
  openBackup(): SnapshotView {
    const machine = this.#machine
    const { state } = this.sessions
    const sessions = state.sessions.map(each => ({ ...each, forgotten: each.lastSequence, results: [] }))
    const content = machine.openBackup?.() ?? machine.openSnapshot?.() ?? machine.snapshot()
    return this.#openSnapshot(content, { ...state, sessions }, NO_CREDENTIAL_COPY)
  }

  #openSnapshot(
    content: SnapshotView | Uint8Array,
    sessions: SessionsState,
    credentials: CredentialCopy,
  ): SnapshotView {
    const fields = new FieldWriter()
    const parts: (Uint8Array | SnapshotView)[] = []
    const { revoked } = this.sessions
    if (hasRule(this.#level, 'serviceTime')) {
      const head = new FieldWriter()
      if (credentials.stamp !== 0) {
        head.u32(CREDENTIAL_COPY_PREFIX)
        CREDENTIAL_COPY.write(head, credentials)
      }
      const marks = this.#marks.state
      if (marks.length > 0) {
        head.u32(WITH_MARKS)
        MARKS_STATE.write(head, marks)
      }
      const roles = this.#marks.roles.state
      if (roles.length > 0) {
        head.u32(WITH_ROLES)
        ROLES_STATE.write(head, roles)
      }
      if (this.sessions.wasUsed) head.u32(revoked.length > 0 ? REVOKED_EXTENDED : SESSIONS_EXTENDED)
      else head.u32(hasRule(this.#level, 'clockOffsets') ? CLOCKS_EXTENDED : EXTENDED)
      GATE_STATE.write(head, this.gate?.state ?? OPEN_GATE)
      parts.push(head.finish(), (this.#machine.starts ?? new RetentionStarts()).openSnapshot())
      EXTENSION.write(fields, { time: this.#time, absences: this.absences.state })
    }
    if (hasRule(this.#level, 'clockOffsets'))
      CLOCKS_EXTENSION.write(fields, { epoch: this.#timeEpoch, reports: this.offsets.reports })
    // A restore writes at level 4 to drop the clocks, but the layout with sessions always has them.
    else if (this.sessions.wasUsed) CLOCKS_EXTENSION.write(fields, { epoch: 0, reports: [] })
    if (this.sessions.wasUsed) SESSIONS_STATE.write(fields, sessions)
    if (revoked.length > 0) SESSION_IDS.write(fields, revoked)
    fields.list([...this.#connections], ([replica, connections]) => {
      fields.text(replica)
      fields.list([...connections], connection => fields.u32(connection))
    })
    return viewOf(...parts, fields.finish(), content)
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const prefix = yield* input.one(U32.read)
    const credentials = prefix === CREDENTIAL_COPY_PREFIX ? yield* input.one(CREDENTIAL_COPY.read) : NO_CREDENTIAL_COPY
    const first = prefix === CREDENTIAL_COPY_PREFIX ? yield* input.one(U32.read) : prefix
    const marks = first === WITH_MARKS ? yield* input.one(MARKS_STATE.read) : []
    const second = first === WITH_MARKS ? yield* input.one(U32.read) : first
    const roles = second === WITH_ROLES ? yield* input.one(ROLES_STATE.read) : []
    const layout = second === WITH_ROLES ? yield* input.one(U32.read) : second
    const hasSessions = layout === SESSIONS_EXTENDED || layout === REVOKED_EXTENDED
    const hasClocks = layout === CLOCKS_EXTENDED || hasSessions
    const isExtended = layout === EXTENDED || hasClocks
    const gate = isExtended ? yield* input.one(GATE_STATE.read) : OPEN_GATE
    const starts = new RetentionStarts()
    if (isExtended) yield* starts.decode(input)
    const { time, absences } = isExtended ? yield* input.one(fields => EXTENSION.read(fields)) : NO_EXTENSION
    const { epoch, reports } = hasClocks
      ? yield* input.one(fields => CLOCKS_EXTENSION.read(fields))
      : { epoch: 0, reports: [] }
    const sessions = hasSessions ? yield* input.one(SESSIONS_STATE.read) : NO_SESSIONS
    const revoked = layout === REVOKED_EXTENDED ? yield* input.one(SESSION_IDS.read) : []
    const connections: [string, number[]][] = []
    yield* input.each(
      isExtended ? yield* input.one(fields => fields.u32()) : layout,
      (fields): [string, number[]] => [fields.text(), fields.list(4, () => fields.u32())],
      replica => connections.push(replica),
    )
    const install = yield* this.#machine.restoreInSteps?.(input, starts) ?? this.#restoreWhole(input)
    return () => {
      install()
      this.#time = time
      this.#timeEpoch = epoch
      this.credentials = credentials
      this.offsets.reports = reports
      this.absences.state = absences
      this.sessions.state = sessions
      this.sessions.revoked = revoked
      this.#marks.state = marks
      this.#marks.roles.state = roles
      this.#advance(time.micros)
      this.#connections.clear()
      for (const [replica, own] of connections) this.#connections.set(replica, new Set(own))
      this.gate?.restore(gate)
      this.#onReplaced()
      for (const observer of this.observers) observer.membersChanged?.(undefined)
    }
  }

  *#restoreWhole(input: SnapshotInput): RestoreSteps {
    const state = yield* input.copy(input.remainingBytes)
    return () => this.#machine.restore(state)
  }

  #left(owners: readonly Owner[]): void {
    this.#machine.left(owners, hasRule(this.#level, 'departureGrantTimes') ? this.#time.timeOfDay : undefined)
    this.#follower.left(owners)
  }
}
