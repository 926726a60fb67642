// Decides when an absent replica (./absences.ts) is gone, so that its locks, jobs and ephemeral entries are
// released. Every replica runs one; repeated commands have no effect. In: the absences, the processes in the group of
// replicas, the clock. Out: evictions. docs/internals/replication/leases.md has the rules.

import { EXITED_NODES_KEY, TIMEOUTS_LEFT_KEY } from '../../base/wire/cpg-safety-ipc.js'
import type { GroupEvent } from '../../connection/core/events.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { includesMember } from '../../connection/core/members.js'
import { readRemovesEarly } from '../../connection/core/ring-change-time.js'
import type { Timer } from '../../connection/core/timers.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { type Owner, ownerKey } from '../claims/tickets.js'
import type { ConnectedMachine, MachineObserver } from '../state-machine/connections.js'
import { controlCommand } from '../state-machine/envelope.js'
import type { Absence } from './absences.js'
import { LEASE_MARGIN_MS, LEASE_REST_MS, LeaseLength, SLACK_MS } from './lease.js'

/** The delay before a failed command or message is retried. */
const RETRY_MS = 200
/** The limit on remembered departures. If one is forgotten, the eviction waits for the lease to expire. */
const DEPARTURES_MAX = 1024

interface Departure {
  /** False if it has left with its node, and may still run. */
  readonly hasExited: boolean
  readonly at: number
}

export class Evictor implements MachineObserver {
  /** Increases whenever this node is in a minority, in which the other replicas may evict this one. */
  minorityCount = 0
  readonly #cluster: ClusterHandle
  readonly #machine: ConnectedMachine<unknown>
  readonly #driver: ReplicaDriver<unknown>
  readonly #submit: (command: Uint8Array) => Promise<unknown>
  /** True if an owner without a grant has only requests, which it repeats after an eviction. */
  readonly #keepsOnlyWaiters: boolean
  /** When the last entry or heartbeat from each node arrived. */
  readonly #heardAt = new Map<number, number>()
  /** This replica may have missed entries and heartbeats before this time. */
  #restoredAt: number
  /** How and when each process left the group. An entry is removed when the process rejoins. */
  readonly #departures = new Map<string, Departure>()
  /** When this replica learned of each absence, by its number. */
  #absentSince: ReadonlyMap<number, number> = new Map()
  #wasInMinority = false
  #run: 'idle' | 'running' | 'again' = 'idle'
  #timer: Timer | undefined

  constructor(
    cluster: ClusterHandle,
    machine: ConnectedMachine<unknown>,
    driver: ReplicaDriver<unknown>,
    submit: (command: Uint8Array) => Promise<unknown>,
    keepsOnlyWaiters = false,
  ) {
    this.#keepsOnlyWaiters = keepsOnlyWaiters
    this.#cluster = cluster
    this.#machine = machine
    this.#driver = driver
    this.#submit = submit
    this.#restoredAt = driver.timers.now()
    machine.observers.add(this)
    driver.presence.onEvent = event => this.#presenceChanged(event)
  }

  heard(nodeId: number): void {
    // rule: lease-counts-from-last-entry
    this.#heardAt.set(nodeId, this.#driver.timers.now())
  }

  membersChanged(joined: readonly Owner[] | undefined): void {
    if (joined === undefined) {
      // A snapshot hides the entries that would show when a holder was last heard.
      // rule: lease-counts-from-restore
      this.#restoredAt = this.#driver.timers.now()
      this.#departures.clear()
    }
    const now = this.#driver.timers.now()
    const known = joined === undefined ? undefined : this.#absentSince
    this.#absentSince = new Map(this.#machine.absences.list.map(({ number }) => [number, known?.get(number) ?? now]))
    // rule: return-forgets-exit
    for (const replica of joined ?? []) this.#departures.delete(ownerKey(replica))
    this.review()
  }

  #presenceChanged(event: GroupEvent): void {
    if (event.type === 'message') {
      this.heard(event.nodeId)
      return
    }
    // Restart the lease wait after being in a minority: a majority elsewhere may have confirmed leases meanwhile.
    if (this.#wasInMinority) this.#restoredAt = this.#driver.timers.now()
    this.#wasInMinority = !this.hasMajority
    if (this.#wasInMinority) this.minorityCount++
    if (event.type === 'membership') {
      for (const member of event.left) {
        this.#departures.set(ownerKey(member), {
          hasExited: member.reason !== 'nodedown',
          at: this.#driver.timers.now(),
        })
      }
      for (const member of event.joined) this.#departures.delete(ownerKey(member))
      for (const oldest of this.#departures.keys()) {
        if (this.#departures.size <= DEPARTURES_MAX) break
        this.#departures.delete(oldest)
      }
    }
    this.review()
  }

  /**
   * Evicts absent replicas that are due, and schedules the next check. Call it when the replica's state changes. Never
   * rejects.
   */
  async review(): Promise<void> {
    const { algorithm, presence } = this.#driver
    this.#wasInMinority ||= algorithm.control?.primary?.isPrimary(presence.ringSeq) === false
    const isRunning = this.#run !== 'idle'
    this.#run = 'again'
    if (isRunning) return
    // Let the state machine finish its current work first.
    await Promise.resolve()
    while (this.#run === 'again') {
      this.#run = 'running' as 'running' | 'again'
      this.#timer?.cancel()
      const waitMs = await this.#evict().catch(() => RETRY_MS)
      if (waitMs < Number.POSITIVE_INFINITY)
        this.#timer = this.#driver.timers.after(waitMs, () => this.review()).unref()
    }
    this.#run = 'idle'
  }

  get hasMajority(): boolean {
    const { voters = [] } = this.#driver.algorithm
    return countVoters(voters, new Set(this.#driver.presence.nodes)) >= majorityOf(voters)
  }

  /** Returns the time until the next eviction is due. */
  async #evict(): Promise<number> {
    const absences = this.#machine.absences.list
    if (absences.length === 0 || this.#driver.algorithm.state !== 'active') return Number.POSITIVE_INFINITY
    // Events of the presence group may lag behind the log, and the ring may have changed unnoticed. A message to all
    // nodes shows the members and heartbeats up to this time, but no later ones.
    const now = this.#driver.timers.now()
    // rule: evict-by-recent-members
    if ((await this.#driver.presence.reachAll()) === undefined) return RETRY_MS
    // In a minority, every other process seems gone, and the command would be committed after the merge.
    // rule: evict-only-from-majority
    if (!this.hasMajority) return RETRY_MS
    const evictOne = async (absence: Absence): Promise<number> => {
      const waitMs = await this.#waitMs(absence, now)
      if (waitMs > 0) return waitMs
      await this.#submit(controlCommand({ kind: 'evict', number: absence.number }))
      return Number.POSITIVE_INFINITY
    }
    return Math.min(...(await Promise.all(absences.map(evictOne))))
  }

  async #waitMs(absence: Absence, now: number): Promise<number> {
    const { members = [], nodes } = this.#driver.presence
    // Otherwise, if 1 computes for two seconds while 3 joins, it would be left out, and 2 would get its lock.
    // rule: busy-process-is-not-evicted
    if (includesMember(members, absence)) return Number.POSITIVE_INFINITY
    const departure = this.#departures.get(ownerKey(absence))
    // The process has exited, or its node has notified it that it is disconnected.
    // rule: exit-frees-at-once
    if (departure?.hasExited || nodes.includes(absence.nodeId)) return 0
    if (departure !== undefined && (await this.#hasExited(absence.nodeId))) return 0
    const length = LeaseLength.of(this.#cluster)
    const ownLeaseMs = this.#machine.leaseMsOf(absence)
    const leaseMs = ownLeaseMs ?? (await length.read())
    const stake = this.#machine.stakeOf(absence)
    if (stake === 'none') return 0
    // If the lock were released meanwhile, a dead waiter would get it, and block it for a whole lease.
    // rule: silent-waiter-goes-at-once
    if (stake === 'kept' && length.followsTimeouts && this.#keepsOnlyWaiters) return 0
    // Otherwise the ephemeral entries of a node that loses power would stay a lease longer than without `auto`.
    // rule: silent-owner-follows-timeouts
    if (stake === 'kept' && length.followsTimeouts) return this.#timeoutsLeftMs(absence.nodeId)
    // Waiters and owners of ephemeral entries send no heartbeats, so their time counts from the removal.
    const keptUntil =
      (this.#absentSince.get(absence.number) ?? this.#restoredAt) + (stake === 'kept' ? leaseMs : LEASE_REST_MS)
    // Otherwise 1 would lose its ephemeral entries in a pause of 0.3 s.
    // rule: removed-owner-gets-a-lease
    const keptMs = length.coversRemovals && ownLeaseMs === undefined ? Math.ceil(keptUntil - now) : 0
    if (stake === 'kept') return keptMs
    const heardAt = Math.max(this.#restoredAt, this.#heardAt.get(absence.nodeId) ?? this.#restoredAt)
    const isRemoved = departure !== undefined && ownLeaseMs === undefined
    const since = isRemoved ? await this.#leaseStart(heardAt, departure.at, leaseMs) : heardAt
    // The daemon of 1 may be frozen while its client still works.
    // rule: wait-out-the-lease
    return Math.max(keptMs, Math.ceil(since + leaseMs + LEASE_MARGIN_MS - now))
  }

  /** From when the lease of a holder counts, if it was last heard at `heardAt`, and then removed with its node. */
  async #leaseStart(heardAt: number, removedAt: number, leaseMs: number): Promise<number> {
    const silentMs = removedAt - heardAt
    // Unless the removal was early, every holder has been silent for the membership change. One that was silent for
    // longer may be blocked, and then relies on its node instead of its lease. For example, the application on 1 is
    // blocked for a minute, and resumes just after 1 is partitioned. It keeps its lock until 1 has noticed that.
    const mayBeBlocked =
      silentMs > leaseMs - LEASE_REST_MS || (silentMs > SLACK_MS && (await readRemovesEarly(this.#cluster)))
    // rule: silent-holder-counts-from-removal
    if (mayBeBlocked) return removedAt
    // Behind a C daemon, a heartbeat proves only that the ring has worked, so this node may lack the last one.
    const ringEndedAt = removedAt - (leaseMs - SLACK_MS)
    // rule: lease-counts-from-end-of-ring
    return Math.max(heardAt, ringEndedAt - LEASE_MARGIN_MS / 2)
  }

  /** How much longer the timeouts would have kept this node in the ring. */
  async #timeoutsLeftMs(nodeId: number): Promise<number> {
    const entry = await this.#cluster.stats.get(TIMEOUTS_LEFT_KEY)
    // rule: silent-owner-outlasts-removal
    return Number(new RegExp(`\\b${nodeId}:(\\d+)`).exec(String(entry?.value))?.[1] ?? 0)
  }

  /** True if the node's daemon is known to have exited. C daemons and older releases do not report this. */
  async #hasExited(nodeId: number): Promise<boolean> {
    const entry = await this.#cluster.stats.get(EXITED_NODES_KEY).catch(() => undefined)
    return String(entry?.value).split(' ').includes(String(nodeId))
  }
}
