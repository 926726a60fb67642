// The replica of a coordination service in this process: its voters, its directory and its driver. In: a state
// machine, commands. Out: results, and the callbacks of the driver.

import { traitsOf } from '../../base/service-traits.js'
import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import { encodeWith } from '../../connection/codecs/codecs.js'
import { WAITING_COMMANDS_MAX } from '../../connection/core/command-limit.js'
import { FeatureKey } from '../../connection/core/context.js'
import { NoQuorumError, QueueFullError } from '../../connection/core/errors.js'
import type { Member } from '../../connection/core/events.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { createAlgorithm } from '../../replication/algorithm.js'
import {
  readReplica,
  relayCommand,
  submitCommand,
  submitWithCallbacks,
  syncReplica,
} from '../../replication/commands.js'
import type { StoredStateFacts } from '../../replication/consensus/context.js'
import { LOWEST_RUNNING_LEVEL, supportsLevel } from '../../replication/consensus/feature-rules.js'
import { ReplicaDriver, type ReplicaDriverOptions } from '../../replication/driver.js'
import type { LogProgress, ReplicaState } from '../../replication/machine/types.js'
import type { ReplicaDirectory } from '../../replication/storage/directory.js'
import type { GrantGate } from '../fencing/grant-gate.js'
import { keepGrants } from '../fencing/grant-keeper.js'
import { Evictor } from '../leases/evictor.js'
import { Heartbeats } from '../leases/heartbeats.js'
import { LeaseLength, type Removal } from '../leases/lease.js'
import { LeaseMarker } from '../leases/lease-marker.js'
import { LeaseRevocation } from '../leases/lease-revocation.js'
import { MemoryLeases } from '../leases/memory-leases.js'
import { RingPauses } from '../leases/ring-pauses.js'
import { ServiceSpace } from '../quota/service-space.js'
import { SESSION_COMMAND, type SessionCommand, type SessionWrite } from '../sessions/commands.js'
import { SessionExpiry } from '../sessions/session-expiry.js'
import type { SessionTable } from '../sessions/state.js'
import { withBackupPause } from '../snapshots/backup-pause.js'
import type { ConnectedMachine } from '../state-machine/connections.js'
import type { CredentialCopy } from '../state-machine/credential-copy.js'
import { connectionCommand, directCommand } from '../state-machine/envelope.js'
import { HostReports } from '../storage/host-reports.js'
import { storageOf } from '../storage/service-storage.js'
import { TimeKeeper } from '../time/time-keeper.js'
import { LevelHold } from '../upgrade/level-hold.js'
import { logBlockedLevel } from '../upgrade/level-log.js'
import { followQuorum, type ServiceVoters, serviceVoters } from '../voters/service-voters.js'
import { BATCHED_BYTES_MAX, CommandBatches } from './command-batches.js'
import type { CommandSource, ServiceBackend, StateIdentity } from './service-backend.js'

const COMMAND_LIMIT = new FeatureKey<{ max: number }>()

const RECOVERY_HINT = `force a recovery (corosync-services ${BLOCKING_PHRASES.needs_recovery}; in an application, cluster.forceRecovery())`
/** The interval at which the lock service batches disk writes. Locks do not wait for the disk. */
const LOCK_BATCH_MS = 50
/** The minimum time that a read waits for other replicas to report the service time. */
const SETTLE_SECONDS_MIN = 5

/** The limit of pending commands of this process. Each running call of a client raises it by one. */
export function commandLimitOf(cluster: ClusterHandle): { max: number } {
  return cluster.context.feature(COMMAND_LIMIT, () => ({ max: WAITING_COMMANDS_MAX }))
}

export interface LocalReplicaOptions
  extends Required<Pick<ReplicaDriverOptions<unknown>, 'onChange' | 'onEnd' | 'onLost' | 'isInUse'>> {
  readonly service: string
  readonly machine: ConnectedMachine<unknown>
  /** Returns true while commands are committed on this node and the service has not been stopped. */
  readonly isActive: () => boolean
  /** Returns true while a service of this process has writes on disk that the other nodes have not accepted. */
  readonly mayBeOfOtherCluster: () => boolean
  /** Reports whether the start now waits for the daemon, or for the directory. */
  readonly awaitsDaemon: (isWaiting: boolean) => void
  /** Called before the replica receives anything, with its directory, which is locked by then. */
  readonly beforeJoin?: ((directory: string | undefined) => Promise<void>) | undefined
}

export class LocalReplica<Result> implements ServiceBackend<Result> {
  readonly driver: ReplicaDriver<unknown>
  readonly configured: ServiceVoters['configured']
  /** Defined for a service whose state has its own leases. */
  readonly memoryLeases: MemoryLeases | undefined
  readonly #machine: ConnectedMachine<unknown>
  /** Keeps the replicated service time. Undefined for a service that does not use one. */
  readonly #time: TimeKeeper | undefined
  readonly #self: Member
  readonly #lease: LeaseLength
  readonly #hasLeases: boolean
  readonly #limit: { readonly max: number }
  readonly #space: ServiceSpace
  readonly #batches: CommandBatches
  readonly #sessionBatches: CommandBatches
  readonly #evictor: Evictor | undefined
  readonly #heartbeats: Heartbeats | undefined
  readonly #marker: LeaseMarker | undefined
  /** Defined for locks. */
  readonly #revocation: LeaseRevocation | undefined
  /** Commands that wait for the clock. */
  #waiting = 0

  /** Resolves when the join is delivered. The state may arrive later. */
  static async start<Result>(
    cluster: ClusterHandle,
    {
      service,
      machine,
      isActive,
      mayBeOfOtherCluster,
      awaitsDaemon,
      beforeJoin,
      onChange,
      onEnd,
      ...callbacks
    }: LocalReplicaOptions,
  ): Promise<LocalReplica<Result>> {
    const group = `${SHARED_GROUP_PREFIX}${service}`
    awaitsDaemon(true)
    const voters = await serviceVoters(cluster, service)
    const hold = await LevelHold.of(cluster)
    const { isTransient: commitsInMemory, hasSessions } = traitsOf(service)
    const storage = storageOf(cluster)
    await storage.findHost()
    awaitsDaemon(false)
    const directory = await storage.open(service, group, commitsInMemory ? LOCK_BATCH_MS : 0, voters.folderGuard)
    const primaryLabel = directory && (await voters.primary?.labelOf(service))
    const readFacts = (): Promise<StoredStateFacts> => storage.factsOf(service, directory !== undefined)
    const hosts = new HostReports(cluster, await readFacts(), async () => {
      await storage.findHost()
      return readFacts()
    })
    awaitsDaemon(true)
    const { isBookkeeping, ...paused } = withBackupPause(machine, isActive)
    const lease = LeaseLength.of(cluster)
    const keepsAbsentOwners = (): boolean =>
      machine.keepsAbsentOwners && (!machine.hasOwnLeases || (lease.coversRemovals && !voters.canSplit))
    const stallSeconds = (): number => lease.callSeconds
    let replica: LocalReplica<Result> | undefined
    const running = (): readonly Member[] | undefined => replica?.driver.presence.members
    const revokeLeases = (member: Member, done: () => void): (() => void) => replica!.#revocation!.revoke(member, done)
    const notify = (): void => onChange(replica!.state, replica!.driver.algorithm.members)
    const { followsQuorum } = voters
    const setup = {
      // Mark bookkeeping commands only if both sides of a partition can continue. Otherwise every acknowledged command
      // must survive a merge.
      machine: voters.canSplit ? { ...paused, isBookkeeping } : paused,
      quorum: 'majority',
      configured: voters.configured,
      directory,
      service: {
        commitsInMemory,
        followsQuorum,
        primary: voters.primary?.voting,
        primaryLabel,
        pauses: followsQuorum ? RingPauses.of(cluster) : undefined,
        maxLevel: () => hold.level,
        hasRoomForImage: () => directory?.space?.hasRoomForImage !== false,
        keepsAbsentOwners,
        stallSeconds,
        running,
        revokeLeases: commitsInMemory ? revokeLeases : undefined,
        hosts,
        mayBeOfOtherCluster,
      },
      recoveryHint: RECOVERY_HINT,
      loneNodeAdvice: voters.loneNodeAdvice,
    } as const
    let unfollow = (): void => {}
    try {
      if (beforeJoin !== undefined) await beforeJoin(directory?.path)
      const driver: ReplicaDriver<unknown> = new ReplicaDriver(cluster, group, {
        ...callbacks,
        create: output => createAlgorithm(cluster, setup, output),
        commitsInMemory,
        survivesOverflow: true,
        mayDelayElection: hasRingGrown =>
          (hasRingGrown || lease.coversRemovals) && !followsQuorum && !callbacks.isInUse(),
        get quorumTimeoutMs(): number | undefined {
          return lease.coversRemovals && !lease.followsTimeouts ? lease.callSeconds * 1000 : undefined
        },
        onChange: (state, members) => {
          hosts.refresh(driver)
          storage.noteDurability(driver)
          onChange(replica?.state ?? state, members)
          if (replica !== undefined) replica.#review()
        },
        // A replica that was already blocked may now be partitioned, too.
        onRing: () => {
          hosts.refresh(driver)
          if (replica !== undefined) replica.#marker?.review()
          const { state, members } = driver.algorithm
          if (state === 'readonly' || state === 'waiting') onChange(state, members)
        },
        directory,
        path: directory?.path,
        onEnd: error => {
          unfollow()
          if (replica !== undefined) replica.#close()
          if (replica !== undefined) replica.#marker?.review()
          onEnd(error)
        },
      })
      replica = new LocalReplica(cluster, service, machine, driver, voters, directory, notify)
      unfollow = await followQuorum(cluster, driver, voters)
      await driver.join()
      replica.#space.review()
      keepGrants(cluster, machine.gate, driver, replica.#time?.wallClocks, hasSessions ? machine.sessions : undefined)
      logBlockedLevel(cluster, driver)
      return replica
    } catch (error) {
      unfollow()
      if (replica !== undefined) replica.#close()
      await directory?.close()
      throw error
    }
  }

  private constructor(
    cluster: ClusterHandle,
    service: string,
    machine: ConnectedMachine<unknown>,
    driver: ReplicaDriver<unknown>,
    voters: ServiceVoters,
    directory: ReplicaDirectory | undefined,
    notify: () => void,
  ) {
    this.driver = driver
    this.configured = voters.configured
    this.#machine = machine
    this.#lease = LeaseLength.of(cluster)
    const { leaseRenewal, isTransient, repeatsRequests } = traitsOf(service)
    if (isTransient) this.#revocation = new LeaseRevocation(cluster, service, driver, notify)
    this.#hasLeases = leaseRenewal === 'replica'
    this.#limit = commandLimitOf(cluster)
    const settle = (): Promise<unknown> | undefined =>
      this.#time?.isReady === false ? this.#afterSettling(this.#time, async () => {}) : undefined
    const { followsQuorum } = voters
    const directoryFailure = storageOf(cluster).failureOf(service)
    this.#space = new ServiceSpace(cluster, {
      service,
      machine,
      driver,
      directory,
      directoryFailure,
      followsQuorum,
      settle,
    })
    this.#batches = new CommandBatches((batch, resolve, reject) => {
      // The service time is still known: it was when the commands were batched, in this same turn of the event loop.
      const entry = this.#time!.stamp(this.#space.withQuota(batch), this.#time!.clock.lowerBound())
      submitWithCallbacks(driver, entry, resolve, reject)
    })
    this.#sessionBatches = new CommandBatches((batch, resolve, reject) => {
      // The clock may have been lost since the commands were batched.
      if (this.#time?.clock.isKnown === false)
        reject(new NoQuorumError(0, 0, 'this replica is reading the service time'))
      else relayCommand(driver, this.#nextEntry(this.#space.withQuota(batch))).then(resolve, reject)
    }, true)
    const expiry = new SessionExpiry(machine.sessions, this, driver.timers)
    machine.sessions.onLeaseStarted = session => expiry.leaseStarted(session)
    expiry.start()
    const self = { nodeId: cluster.nodeId, pid: process.pid }
    this.#self = self
    const configured = (): readonly number[] | undefined => voters.configured.lists?.voters
    const warn = (message: string): void => cluster.context.log('warning', message)
    if (machine.isTimed) this.#time = new TimeKeeper({ machine, driver, self, configured, warn })
    if (machine.keepsAbsentOwners)
      this.#evictor = new Evictor(cluster, machine, driver, command => this.relay(command), repeatsRequests)
    this.#heartbeats = this.#evictor && new Heartbeats(driver, this.#evictor, this.#lease, voters.followsQuorum)
    if (machine.hasOwnLeases) this.memoryLeases = new MemoryLeases(cluster.nodeId, driver, voters)
    if (leaseRenewal === 'none') return
    // The level of the log may be uncommitted, and that of the state machine may belong to a replaced state.
    const level = (): number => Math.min(machine.level, driver.status.featureLevel)
    const marker = new LeaseMarker(
      cluster,
      service,
      () => !driver.isClosed && supportsLevel(level(), LOWEST_RUNNING_LEVEL),
    )
    machine.observers.add({ levelChanged: () => marker.review() })
    this.#marker = marker
  }

  #close(): void {
    this.#space.close()
    this.#revocation?.close()
  }

  #review(): void {
    this.#space.review()
    this.#marker?.review()
    this.#time?.review()
    this.#evictor?.review()
    this.memoryLeases?.review()
    if (this.#hasLeases) this.#heartbeats?.review()
  }

  /** True if the other replicas may have recovered the locks without this one, which has not caught up yet. */
  get isRevoked(): boolean {
    return this.#revocation?.isRevoked === true
  }

  get removal(): Removal | undefined {
    return this.#hasLeases ? this.#heartbeats?.removal : undefined
  }

  /** True if this process keeps its locks and jobs although its replica is not active, until its lease expires. */
  get keepsOwnership(): boolean {
    const { control, state } = this.driver.algorithm
    if (this.#evictor === undefined || state === 'closed') return false
    if (this.isRevoked) return false
    // rule: removal-keeps-ownership
    if (this.#lease.coversRemovals) return true
    // rule: partition-ends-ownership
    return control?.isPartitioned === false
  }

  now(): number | undefined {
    return this.#time?.clock.now()
  }

  get state(): ReplicaState {
    const { state } = this.driver.algorithm
    return state === 'active' && this.isRevoked ? 'waiting' : state
  }

  get identity(): StateIdentity | undefined {
    const { stateId, isDurable } = this.driver.status
    return stateId === undefined ? undefined : { stateId, isDurable, isUsed: this.driver.algorithm.index > 0 }
  }

  /** Why this replica is not ready, although it works. */
  get refusalReason(): string | undefined {
    return this.#space.disk.notReadyReason
  }

  /** `acceptsMemory`: the command is from a client of the coordination server that has set `memoryOnly`. */
  submit(command: CommandSource, placed?: () => void, connection?: number, acceptsMemory = false): Promise<Result> {
    const { algorithm, relayedCommands, isClosed } = this.driver
    const pending = algorithm.pending - relayedCommands + this.#batches.hiddenCommands + this.#space.admission.waiting
    const { max } = this.#limit
    if (this.#waiting >= max || (pending >= max && !isClosed)) {
      return Promise.reject(new QueueFullError(`${max} commands`))
    }
    if (connection !== undefined) return this.relayFor(connection, 0, command, acceptsMemory) as Promise<Result>
    const send = (own: Uint8Array): Promise<unknown> => {
      if (pending > 0 && placed === undefined && own.length <= BATCHED_BYTES_MAX && this.#canBatch) {
        return this.#batches.add(own)
      }
      return submitCommand(this.driver, this.#nextEntry(this.#space.withQuota(directCommand(own))), placed, max)
    }
    // The cast is safe: only the command that reports a closed connection has no result.
    return this.#admit(command, this.#self, send, acceptsMemory) as Promise<Result>
  }

  /** Submits a command for a client of the coordination server. `number` is the client's number for it, or 0. */
  relayFor(connection: number, number: number, command: CommandSource, acceptsMemory = false): Promise<unknown> {
    const send = (own: Uint8Array): Promise<unknown> =>
      relayCommand(this.driver, this.#nextEntry(this.#space.withQuota(connectionCommand(connection, number, own))))
    return this.#admit(command, { nodeId: this.#self.nodeId, pid: connection }, send, acceptsMemory)
  }

  get sessions(): SessionTable {
    return this.#machine.sessions
  }

  get credentials(): CredentialCopy {
    return this.#machine.credentials
  }

  get logProgress(): LogProgress | undefined {
    return this.driver.algorithm.control?.logProgress
  }

  get gate(): GrantGate | undefined {
    return this.#machine.gate
  }

  /** The result of a session's write that was applied before. Like the first reply, it may need a disk. */
  storedResult(write: SessionWrite, source: CommandSource): unknown {
    const result = this.sessions.storedResult(write)
    if (result !== undefined) this.#space.disk.checkApplied(this.#commandOf(source))
    return result
  }

  #commandOf(source: CommandSource): Uint8Array {
    return typeof source === 'function' ? source() : source
  }

  /** Submits a command with a session as its owner. The server limits each client. */
  writeInSession({ id, epoch, sequence, acknowledged }: SessionWrite, source: CommandSource): Promise<unknown> {
    return this.#admit(source, this.sessions.ownerOf(id), command =>
      this.#batchForSessions({ kind: 'write', id, epoch, sequence, acknowledged, command }),
    )
  }

  /** Submits a command that stores no data. Unless it closes a session, it overtakes writes that wait for room. */
  submitForSessions(command: SessionCommand): Promise<unknown> {
    const send = (): Promise<unknown> => this.#batchForSessions(command)
    if (command.kind === 'open') return this.#whenReady(() => this.#space.memory.admitSession(send))
    return this.#whenReady(command.kind === 'close' ? () => this.#space.admission.submit(undefined, send) : send)
  }

  #batchForSessions(command: SessionCommand): Promise<unknown> {
    const batches = this.#sessionBatches
    const bytes = encodeWith(SESSION_COMMAND, command)
    const isAlone = bytes.length > BATCHED_BYTES_MAX
    if (isAlone) batches.flush()
    // Commands of sessions arrive on many sockets. An idle replica waits only for the rest of this socket's data.
    const result = batches.add(bytes, this.driver.algorithm.pending > 0)
    if (isAlone) batches.flush()
    return result
  }

  #admit(
    source: CommandSource,
    owner: Member | undefined,
    send: (command: Uint8Array) => Promise<unknown>,
    acceptsMemory = false,
  ): Promise<unknown> {
    return this.#whenReady(() => {
      const command = this.#commandOf(source)
      const space = this.#space
      const sendData = (): Promise<unknown> => {
        const applied = send(space.fitted(command))
        return acceptsMemory ? applied : space.disk.confirm(command, applied)
      }
      return space.memory.admit(command, owner, () =>
        space.stored === undefined ? send(command) : space.admission.submit(command, sendData, acceptsMemory),
      )
    })
  }

  /** Submits a command of ../state-machine/envelope.ts that does not count against the limit of this process. */
  relay(command: Uint8Array): Promise<unknown> {
    const send = (): Promise<unknown> => relayCommand(this.driver, this.#nextEntry(command))
    return this.#whenReady(() => this.#space.admission.submit(undefined, send))
  }

  get #canBatch(): boolean {
    return this.#time?.clock.isKnown === true
  }

  /** Stamps a command that the caller submits at once. */
  #nextEntry(command: Uint8Array): Uint8Array {
    // rule: batch-is-not-overtaken
    this.#batches.flush()
    return this.#time?.stamp(command) ?? command
  }

  #whenReady(send: () => Promise<unknown>): Promise<unknown> {
    const time = this.#time
    // No command may overtake those that wait.
    if (time !== undefined && (this.#waiting > 0 || !time.isReady)) return this.#afterSettling(time, send)
    try {
      return send()
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async #afterSettling(time: TimeKeeper, send: () => Promise<unknown>): Promise<unknown> {
    this.#waiting++
    try {
      // Each step of the synchronization has its own timeout, so a brief majority would double the wait.
      await this.#settleWithin(time, this.#lease.callSeconds, () => this.driver.algorithm.blockingReason !== undefined)
    } catch (error) {
      // The error belongs to the clock synchronization, not to this command, which has not been sent.
      if (this.driver.isClosed) throw this.driver.closeError('no')
      throw this.#noQuorum(error as Error)
    } finally {
      this.#waiting--
    }
    return send()
  }

  #noQuorum(cause: Error): NoQuorumError {
    if (cause instanceof NoQuorumError) return cause
    return new NoQuorumError(0, 0, this.driver.algorithm.blockingReason?.text ?? 'the other replicas have not replied')
  }

  heartbeat(): Promise<void> {
    if (this.memoryLeases !== undefined) return this.memoryLeases.renew()
    if (this.#heartbeats === undefined) return syncReplica(this.driver)
    const revocation = this.#revocation
    return revocation === undefined ? this.#heartbeats.send() : this.#heartbeats.send().then(() => revocation.confirm())
  }

  /** A linearizable read that renews no lease, and so needs no log entry. */
  catchUp(): Promise<void> {
    return readReplica(this.driver)
  }

  async sync(mayOvertake = false): Promise<void> {
    const time = this.#time
    const calledAt = this.driver.timers.now()
    // Waiting commands are submitted before the read.
    if (time !== undefined && this.#waiting > 0) await this.#settleWithin(time)
    const read = (): Promise<void> => {
      this.#batches.flush()
      this.#sessionBatches.flush()
      // Where there are leases, a read is a log entry, so that the other replicas hear from this node.
      return (this.#hasLeases ? syncReplica : readReplica)(this.driver)
    }
    await (mayOvertake ? read() : this.#space.admission.submit(undefined, read))
    if (time === undefined || time.isReady || this.driver.algorithm.index === 0) return
    await this.#settleWithin(time, this.#lease.callSeconds - (this.driver.timers.now() - calledAt) / 1000)
  }

  /** Waits for the service clock. Fails after `seconds`, not counting time in which the event loop is blocked. */
  #settleWithin(time: TimeKeeper, seconds = Number.POSITIVE_INFINITY, mayFail = (): boolean => true): Promise<void> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const fail = (error: Error): void =>
        reject(this.driver.isClosed ? this.driver.closeError() : this.#noQuorum(error))
      const count = (left: number): void => {
        if (left <= 0 && mayFail()) fail(new Error('timed out'))
        else timer = this.driver.timers.after(1000, () => count(left - 1)).unref()
      }
      count(Math.max(seconds, SETTLE_SECONDS_MIN))
      time
        .settle()
        .then(resolve, fail)
        .finally(() => timer?.cancel())
    })
  }
}
