// The limits on the data of a service: the lowest quota of its running replicas or else their memory, and the room on
// the volumes that a commit needs. Both count the data of all services. In: reports of the replicas, and the local
// volume. Out: the rules for write-admission.ts, and what the service's files must know about their replica.

import { traitsOf } from '../../base/service-traits.js'
import { type ClusterContext, FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import { readReplica } from '../../replication/commands.js'
import { isUpgrade, LOWEST_RUNNING_LEVEL } from '../../replication/consensus/feature-rules.js'
import { majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDirectory } from '../../replication/storage/directory.js'
import { Volume } from '../../replication/storage/volume.js'
import { SPACE_REPORT_MS, type VolumeUser } from '../../replication/storage/volume-files.js'
import { growthWithMark, withoutMark } from '../fencing/holder-marks.js'
import { quotaCommand } from '../state-machine/envelope.js'
import { DiskRequirement, type DiskRequirementOptions } from './disk-requirement.js'
import { ServiceMemory } from './service-memory.js'
import {
  AMPLIFICATION_BYTES_MAX,
  exhaustedError,
  ITEM_BYTES,
  inodesError,
  memoryError,
  type NodeLimit,
  quotaError,
  STATE_BYTES_MAX,
  type StateSize,
  volumeError,
} from './size-limit.js'
import { SpaceLog } from './space-log.js'
import { SpaceReports } from './space-reports.js'
import { type AdmissionRules, WriteAdmission } from './write-admission.js'

const UNLIMITED = Number.POSITIVE_INFINITY
/** Data can exceed the room by this factor and still be compacted. Beyond it, overwrites are refused too. */
const OVERFULL = 1.25
/** The bytes in flight of all nodes together fit the reserve of a volume that another program has just filled. */
const FLIGHT_BYTES_MAX = 6 << 20
/** From this share of a limit on, the health check reports it, because larger writes are already refused. */
export const NEARLY_FULL = 0.9
const WINDOW_BYTES_MIN = 32 << 10
/** A snapshot keeps the old values of what changes meanwhile, so writers of large values must not outrun it. */
const COMPACTION_WINDOW_BYTES = 192 << 10
/** The share of a volume that the history of changes may take in an image. */
const HISTORY_SHARE = 1 / 32
const REVIEW_MS = 1000
/** How long a measurement is recent, and how long commands wait for one: the disk may hang. */
const MEASURED_MS = 200
const MEASURE_WAIT_MS = 10

/** The state that the services of one process share. */
interface NodeSpace {
  /** This node's setting. Set it before any service starts. */
  quotaBytes: number | undefined
  readonly volume: Volume
  readonly services: Map<string, ServiceSpace>
  readonly log: SpaceLog
}

const NODE_SPACE = new FeatureKey<NodeSpace>()

export function spaceOf({ context }: ClusterHandle): NodeSpace {
  return context.feature(NODE_SPACE, () => ({
    quotaBytes: undefined,
    volume: new Volume(context.timers),
    services: new Map(),
    log: new SpaceLog(context),
  }))
}

export interface SpaceOptions extends Pick<AdmissionRules, 'settle'>, DiskRequirementOptions {
  readonly directory: ReplicaDirectory | undefined
  readonly followsQuorum: boolean
}

export class ServiceSpace implements AdmissionRules, VolumeUser {
  readonly admission = new WriteAdmission(this)
  readonly stored: StateSize | undefined
  readonly memory: ServiceMemory
  readonly disk: DiskRequirement
  quota: NodeLimit | undefined
  room: NodeLimit | undefined
  refusals = 0
  readonly #options: SpaceOptions
  readonly #context: ClusterContext
  readonly #nodeId: number
  readonly #node: NodeSpace
  readonly #reports: SpaceReports
  #windowBytes = UNLIMITED
  /** For a node that is not a voter, and so may not run the other services. */
  #reportedOtherBytes = 0
  /** The size of a snapshot relative to the counted data. It is measured only if that would not fit. */
  #snapshotRatio = 1
  #measuredAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined

  constructor(cluster: ClusterHandle, options: SpaceOptions) {
    const { service, machine, driver, directory } = options
    this.stored = machine.stored
    this.disk = new DiskRequirement(cluster, options)
    this.#options = options
    this.#context = cluster.context
    this.#nodeId = cluster.nodeId
    this.#node = spaceOf(cluster)
    const { volume, services } = this.#node
    this.#reports = new SpaceReports(driver.presence, { nodeId: cluster.nodeId, pid: process.pid }, isReport => {
      this.review()
      // Volumes often fill at the same moment.
      if (isReport) this.measure()
    })
    this.memory = new ServiceMemory(cluster, {
      ...options,
      changed: this.review,
      refused: error => this.refused(error),
    })
    services.set(service, this)
    volume.listeners.add(this.review)
    if (directory?.space !== undefined) directory.space.user = this
  }

  close(): void {
    const { volume, services } = this.#node
    this.#timer?.cancel()
    volume.listeners.delete(this.review)
    if (services.get(this.#options.service) === this) services.delete(this.#options.service)
  }

  readonly review = (): void => {
    const { service, driver, directory } = this.#options
    const { quotaBytes, volume, log } = this.#node
    if (driver.isClosed || driver.presence.members === undefined) return
    this.memory.review()
    this.#measureSnapshot()
    log.volumeIs(volume)
    const roomBytes = directory?.space === undefined ? UNLIMITED : volume.dataBytesMax
    this.#reports.publish({
      quotaBytes: this.stored && quotaBytes,
      roomBytes: roomBytes > this.#totalBytes + STATE_BYTES_MAX ? undefined : roomBytes,
      otherBytes: this.#localOtherBytes + this.#otherOverheadBytes,
      isExhausted: roomBytes === 0 && volume.isExhausted,
      lacksInodes: roomBytes === 0 && volume.lacksInodes,
    })
    const reports = this.#reports.all
    const quotas = reports.flatMap(({ nodeId, quotaBytes: bytes }) => (bytes === undefined ? [] : [{ nodeId, bytes }]))
    this.quota = quotas.sort((a, b) => a.bytes - b.bytes)[0]
    const { isDurable } = driver.status
    const room =
      isDurable && reports.length > 0 ? this.#rooms[/* rule: majority-has-room */ this.#neededDisks - 1] : undefined
    this.room = room?.bytes === UNLIMITED ? undefined : room
    const voters = this.#runningVoters
    this.#reportedOtherBytes = voters.includes(this.#nodeId) ? 0 : Math.max(0, ...reports.map(each => each.otherBytes))
    const share = Math.min(this.#limitBytes / 16, FLIGHT_BYTES_MAX) / (driver.presence.members.length || 1)
    const isBounded = directory !== undefined || isDurable || this.quota !== undefined
    this.#windowBytes = isBounded ? Math.max(share, WINDOW_BYTES_MIN) : UNLIMITED
    if (traitsOf(service).managesSpace && this.hasState) log.quotaIs(this.quota?.bytes, reports, voters)
    const { dataLimit } = this.memory
    if (this.quota !== undefined && dataLimit?.nodeId === this.#nodeId) log.memoryIs(dataLimit.bytes, this.quota.bytes)
    this.#timer?.cancel()
    if (reports.length > 0 || log.isPending) this.#timer = this.#context.timers.after(REVIEW_MS, this.review).unref()
  }

  /** The quota, or else what fits the memory. */
  get dataLimit(): NodeLimit | undefined {
    return this.quota ?? this.memory.dataLimit
  }

  get #limitBytes(): number {
    return Math.min(this.dataLimit?.bytes ?? UNLIMITED, this.room?.bytes ?? UNLIMITED)
  }

  get #runningVoters(): readonly number[] {
    const { algorithm, presence } = this.#options.driver
    return (algorithm.voters ?? []).filter(voter => presence.members?.some(({ nodeId }) => nodeId === voter))
  }

  /** If two nodes follow the cluster's quorum, one continues without the disk of the other. */
  get #neededDisks(): number {
    const { voters = [] } = this.#options.driver.algorithm
    return this.#options.followsQuorum && voters.length === 2 ? 1 : majorityOf(voters)
  }

  /** The room of the voters, largest first. Voters that do not store the log count only if a commit needs them. */
  get #rooms(): readonly NodeLimit[] {
    const { missingVoters } = this.#options.driver.status
    const [running, reports] = [this.#runningVoters, this.#reports.all]
    const storing = running.filter(voter => !missingVoters.includes(voter))
    const roomOf = (nodeId: number): NodeLimit => ({
      nodeId,
      bytes: Math.min(...reports.map(each => (each.nodeId === nodeId ? (each.roomBytes ?? UNLIMITED) : UNLIMITED))),
    })
    return (storing.length >= this.#neededDisks ? storing : running).map(roomOf).sort((a, b) => b.bytes - a.bytes || 0)
  }

  /** The running voters whose volumes have hardly any room for more data. */
  get fullVoters(): readonly number[] {
    if (this.stored === undefined || !this.#options.driver.status.isDurable) return []
    const isFull = (voter: number): boolean =>
      this.#reports.all.some(
        ({ nodeId, roomBytes = UNLIMITED }) => nodeId === voter && this.#totalBytes >= NEARLY_FULL * roomBytes,
      )
    return [...new Set(this.#runningVoters)].filter(isFull)
  }

  /** True if the stop of this node would leave too few voters with room, so that writes would be refused. */
  needsRoomOf(nodeId: number): boolean {
    const full = this.fullVoters
    const roomy = new Set(this.#runningVoters.filter(voter => !full.includes(voter)))
    // rule: stop-needs-room
    if (full.length > 0 && roomy.has(nodeId)) return roomy.size <= this.#neededDisks
    return false
  }

  /** A voter that is at the end of its reserve, if a commit needs one of those. */
  get #exhaustedNode(): number | undefined {
    const [rooms, reports] = [this.#rooms, this.#reports.all]
    const exhausted = rooms.filter(({ nodeId }) => reports.some(each => each.nodeId === nodeId && each.isExhausted))
    return rooms.length - exhausted.length < this.#neededDisks ? exhausted[0]?.nodeId : undefined
  }

  get #localOtherBytes(): number {
    let bytes = 0
    for (const other of this.#node.services.values()) {
      if (other !== this) bytes += (other.stored?.bytes ?? 0) + other.admission.growthBytes
    }
    return bytes
  }

  get #otherBytes(): number {
    return Math.max(this.#localOtherBytes, this.#reportedOtherBytes)
  }

  /** The data of all services, with what the commands in flight may add. */
  get #totalBytes(): number {
    return this.#otherBytes + (this.stored?.bytes ?? 0) + this.admission.growthBytes
  }

  get overheadBytes(): number {
    return this.#options.machine.overhead?.bytes ?? 0
  }

  get #otherOverheadBytes(): number {
    let bytes = 0
    for (const other of this.#node.services.values()) if (other !== this) bytes += other.overheadBytes
    return bytes
  }

  get #otherQuotaBytes(): number {
    return Math.max(this.#localOtherBytes + this.#otherOverheadBytes, this.#reportedOtherBytes)
  }

  /** Like `#totalBytes`, with the overhead, which takes no disk space. */
  get #usedQuotaBytes(): number {
    return this.#otherQuotaBytes + (this.stored?.bytes ?? 0) + this.overheadBytes + this.admission.growthBytes
  }

  get #countedBytes(): number {
    return (this.stored?.bytes ?? 0) + (this.stored?.historyBytes?.() ?? 0)
  }

  limitHistory(): void {
    const { capacityBytes, freeBytes } = this.#node.volume
    this.stored?.limitHistory?.(Math.floor(Math.min(capacityBytes * HISTORY_SHARE, freeBytes / 4)))
  }

  #measureSnapshot(): void {
    this.limitHistory()
    const counted = this.#countedBytes
    this.#snapshotRatio = 1
    if (!this.hasState || counted <= this.#node.volume.freeBytes) return
    const view = this.#options.machine.openSnapshot()
    view.close()
    this.#snapshotRatio = Math.min(1, view.byteLength / counted)
  }

  // Commands.

  get windowBytes(): number {
    const { directory, driver } = this.#options
    const isCompacting = directory?.isWritingImage === true && driver.diskError === undefined
    return isCompacting ? Math.min(this.#windowBytes, COMPACTION_WINDOW_BYTES) : this.#windowBytes
  }

  /**
   * Adds the quota to a command of ../state-machine/envelope.ts, so that it also holds against writes of other nodes.
   */
  withQuota(command: Uint8Array): Uint8Array {
    if (this.quota === undefined) return command
    return quotaCommand({ ...this.quota, otherBytes: this.#otherQuotaBytes }, command)
  }

  /** Removes the optional data from a command that must not be refused, if that data does not fit. */
  fitted(command: Uint8Array): Uint8Array {
    if (this.stored?.withoutOptionalData === undefined || this.#fits(command.length)) return command
    return this.stored.withoutOptionalData(command)
  }

  #fits(bytes: number): boolean {
    const { dataLimit, room } = this
    if (dataLimit !== undefined && this.#usedQuotaBytes + bytes > dataLimit.bytes) return false
    return room === undefined || this.#totalBytes + bytes <= room.bytes
  }

  growthOf(command: Uint8Array): number {
    if (this.#limitBytes === UNLIMITED) return 0
    // Far from the limit, the command need not be decoded.
    if (this.#fits(command.length + AMPLIFICATION_BYTES_MAX)) return command.length + ITEM_BYTES
    try {
      const growth = growthWithMark(this.stored!, command)
      const overhead = this.dataLimit && this.#options.machine.overhead
      return growth > 0 ? growth + (overhead?.growthOf(withoutMark(command)) ?? 0) : 0
    } catch {
      // The state machine reports a malformed command.
      return 0
    }
  }

  refusalOf(command: Uint8Array, growth: number, acceptsMemory: boolean): Error | undefined {
    return (acceptsMemory ? undefined : this.disk.refusalOf(command)) ?? this.#limitError(command, growth)
  }

  #limitError(command: Uint8Array, growth: number): Error | undefined {
    if (this.#fits(Math.max(growth, command.length))) return undefined
    const { quota, dataLimit, room } = this
    const [total, used] = [this.#totalBytes, this.#usedQuotaBytes]
    const kind = this.stored!.kindOf?.(withoutMark(command))
    if (kind === 'essential') return undefined
    if (growth > 0 && dataLimit !== undefined && used + growth > dataLimit.bytes)
      return (quota === undefined ? memoryError : quotaError)(dataLimit, growth, used)
    if (room === undefined) return undefined
    // A delete frees space only through a compaction.
    // rule: keep-room-to-compact
    if (growth > 0 && total + growth > room.bytes) return this.#roomError(room, growth)
    // Single removals would use up the logs' reserve, and reads and `clear()` would then fail too.
    // rule: last-space-is-for-clear
    if (kind === 'removal' && this.#exhaustedNode !== undefined) return exhaustedError(this.#exhaustedNode)
    const takesRoomOfDeletes = kind === 'value' && total + command.length > room.bytes * OVERFULL
    return takesRoomOfDeletes ? this.#roomError(room, command.length) : undefined
  }

  #roomError(room: NodeLimit, growth: number): Error {
    const lacksInodes = this.#reports.all.some(each => each.nodeId === room.nodeId && each.lacksInodes)
    return lacksInodes ? inodesError(room.nodeId) : volumeError(room, growth, this.#totalBytes)
  }

  async catchUp(): Promise<void> {
    const { driver } = this.#options
    await Promise.all([readReplica(driver), this.measure()]).catch(error => {
      throw driver.isClosed ? driver.closeError('no') : error
    })
    await this.disk.settle()
    if (driver.isClosed) throw driver.closeError('no')
    this.review()
  }

  measure(): Promise<void> | undefined {
    const { timers } = this.#context
    if (this.#options.directory?.space === undefined || timers.now() < this.#measuredAt + MEASURED_MS) return undefined
    const wasOverfull = this.isOverfull
    return new Promise<void>(resolve => {
      const timeout = timers.after(MEASURE_WAIT_MS, resolve)
      this.#node.volume.measure().then(() => {
        timeout.cancel()
        if (this.isOverfull && !wasOverfull) timers.after(SPACE_REPORT_MS, resolve)
        else resolve()
      })
    }).then(() => {
      this.#measuredAt = timers.now()
    })
  }

  settle(): Promise<unknown> | undefined {
    return this.#options.settle()
  }

  refused(error: Error): void {
    this.refusals++
    this.#node.log.refused(this.#options.service, error)
  }

  // The files.

  get hasState(): boolean {
    const { state, control } = this.#options.driver.algorithm
    if (state !== 'waiting' || control === undefined) return state === 'active' || state === 'readonly'
    // A replica whose log is below the lowest running level has its state, although it is waiting.
    const { stateId, featureLevel } = control.status
    return stateId !== undefined && control.activity === undefined && isUpgrade(featureLevel, LOWEST_RUNNING_LEVEL)
  }

  get snapshotBytes(): number | undefined {
    return this.stored && Math.ceil(this.#countedBytes * this.#snapshotRatio)
  }

  get isOverfull(): boolean {
    return this.#totalBytes >= this.#node.volume.dataBytesMax * OVERFULL
  }

  get isDispensable(): boolean {
    const total = this.#totalBytes
    const others = this.#rooms.filter(({ nodeId, bytes }) => nodeId !== this.#nodeId && total < bytes * OVERFULL)
    return others.length >= this.#neededDisks
  }

  get blocksCommits(): boolean | undefined {
    const { isDurable, missingVoters } = this.#options.driver.status
    const running = this.#runningVoters
    if (!isDurable || this.#options.followsQuorum || !running.includes(this.#nodeId)) return undefined
    const storing = running.filter(voter => voter !== this.#nodeId && !missingVoters.includes(voter))
    return storing.length > 0 && running.length >= this.#neededDisks ? storing.length < this.#neededDisks : undefined
  }

  compact(): void {
    this.#options.directory?.compact()
  }
}
