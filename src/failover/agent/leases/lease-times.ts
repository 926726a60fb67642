// Computes how long a node's components may run without contact to the cluster. In: the ring timeouts from the
// configuration map, and their changes. Out: durations for the agent (lease.ts), its guard, and the other nodes.
//
// When a node is lost, nothing is committed until the others form a ring without it. That takes the token timeout plus
// the consensus timeout, and up to a seventh more. The survivors' leases must outlast this pause. With the defaults for
// three nodes (token 3650 ms, consensus 4380 ms), components stop 10.9 s after the last heartbeat, and other nodes take
// over after 11.5 s.

import type { ClusterHandle } from '../../../connection/core/handle.js'
import {
  DEFAULT_RING_CHANGE_MS,
  RING_TIMER_KEYS,
  readRemovesSlowNodes,
  readRingChangeMs,
  SLOW_NODES_KEY,
} from '../../../connection/core/ring-change-time.js'
import { type ServiceVoters, serviceVoters } from '../../../coordination/voters/service-voters.js'
import type { QuorumRule, UnitWaits } from '../../manager/state.js'
import { FOLLOWER_LEASE_MIN_MS } from '../../manager/times.js'

export interface LeaseTimes {
  /** The interval between heartbeats. */
  readonly renewMs: number
  /** The time after the last heartbeat at which the agent stops the components. */
  readonly leaseMs: number
  /** The time after the last heartbeat by which all components have stopped and other nodes may take over. */
  readonly endsWithinMs: number
  /** The same for the units that stop earlier. */
  readonly unitWaits?: UnitWaits | undefined
  /** The part of `endsWithinMs` that is for the cleanups or the watchdog. */
  readonly stopMs: number
  /** The time that components get beyond `endsWithinMs`, where a takeover needs a fence or a confirmation. */
  readonly graceMs?: number
}

/** How long the guard waits after the lease expires, so that the agent can stop the components itself. */
export const GUARD_LATE_MS = 50
/**
 * The time allowed for the guard to kill everything on a busy host: KILL_MS plus a fraction of the ring change time.
 */
const KILL_MS = 100
const KILL_PART = 1 / 20
const RENEWALS = 10
const RENEW_MAX_MS = 1000
const CHANGES = 1.25
const SPARE_MS = 100
/** An agent that hangs is killed after this time, or earlier if it blocks the commits of another node. */
const HANG_MS = 10_000
/**
 * With two voters, every commit needs both agents. The lease of one must outlast the kill of the other by this time.
 */
const AFTER_HANG_MS = 3500
const QUORUM_KEYS = 'quorum.'
/** The defaults of `quorum.device`. */
const DEVICE_TIMEOUTS_MS = { timeout: 10_000, sync_timeout: 30_000 }

/**
 * `ringChangeMs`: token timeout and consensus. `commandMs`: the time for the cleanups. `decisionMs`: given if the
 * manager follows the cluster's quorum; the time in which a quorum device decides about a new ring.
 */
export function leaseTimesOf(ringChangeMs: number, commandMs: number, decisionMs?: number): LeaseTimes {
  const renewMs = Math.min(ringChangeMs / RENEWALS, RENEW_MAX_MS)
  const neededMs = Math.ceil(ringChangeMs * CHANGES + (decisionMs ?? 0) + renewMs + SPARE_MS)
  const leaseMs = decisionMs === undefined ? neededMs : Math.max(neededMs, FOLLOWER_LEASE_MIN_MS)
  const killMs = KILL_MS + ringChangeMs * KILL_PART
  return { renewMs, leaseMs, stopMs: commandMs, endsWithinMs: Math.ceil(leaseMs + GUARD_LATE_MS + killMs + commandMs) }
}

export class RingChangeTime {
  readonly #cluster: ClusterHandle
  /** The token timeout plus the consensus timeout, as currently used by this node. */
  ms = DEFAULT_RING_CHANGE_MS
  /** The time in which a quorum device decides about a new ring; see `leaseTimesOf`. */
  decisionMs: number | undefined
  #quorum: QuorumRule = 'majority'
  #hasPrimary: boolean | undefined
  readonly #readVoters: typeof serviceVoters
  removesSlowNodes = false
  #voters: ServiceVoters['configured'] | undefined
  #following: Promise<void> | undefined

  constructor(cluster: ClusterHandle, readVoters = serviceVoters) {
    this.#cluster = cluster
    this.#readVoters = readVoters
  }

  get quorum(): QuorumRule {
    return this.#hasPrimary ? 'primary' : this.#quorum
  }

  /** The voters that may be quorate without this node. If the file lists none, only a local replica knows them. */
  otherVoters(known: ServiceVoters['configured'] | undefined = this.#voters): readonly number[] {
    const voters = this.quorum === 'split' ? (known?.lists?.voters ?? []) : []
    return voters.filter(id => id !== this.#cluster.nodeId)
  }

  /** The time after which an agent that hangs is killed. */
  get hangMs(): number {
    if (this.decisionMs === undefined) return HANG_MS
    return Math.min(HANG_MS, leaseTimesOf(this.ms, 0, this.decisionMs).leaseMs - AFTER_HANG_MS)
  }

  /** Tracks configuration changes until the cluster is closed. Resolves once the initial values are loaded. */
  follow(): Promise<void> {
    this.#following ??= this.#follow().catch(error => {
      this.#following = undefined
      throw error
    })
    return this.#following
  }

  async #follow(): Promise<void> {
    const tracking = [RING_TIMER_KEYS, QUORUM_KEYS, SLOW_NODES_KEY].map(keys =>
      this.#cluster.cmap.track(keys, { prefix: true }).catch(() => []),
    )
    const all = await Promise.all(tracking)
    await this.#load()
    const follow = async (changes: (typeof all)[number]) => {
      for await (const _ of changes) await this.#load().catch(() => {})
    }
    for (const changes of all) follow(changes).catch(() => {})
  }

  async #load(): Promise<void> {
    const cluster = this.#cluster
    this.ms = (await readRingChangeMs(cluster)) ?? this.ms
    this.removesSlowNodes = await readRemovesSlowNodes(cluster)
    const { followsQuorum, canSplit, configured, primary } = await this.#readVoters(cluster, 'amf')
    this.#voters = configured
    // A replica that follows the quorum keeps doing so until it restarts.
    if (followsQuorum || this.#quorum !== 'majority') this.#quorum = canSplit ? 'split' : 'follow'
    this.#hasPrimary = primary !== undefined && this.#hasPrimary !== false
    if (this.quorum === 'majority') return
    const [model, timeout, sync] = await Promise.all(
      ['model', 'timeout', 'sync_timeout'].map(
        async key => (await cluster.cmap.get(`${QUORUM_KEYS}device.${key}`))?.value,
      ),
    )
    // The quorum device server drops a lost node within two timeouts, and votequorum waits at most `sync_timeout`.
    const timeoutMs = Number(timeout ?? DEVICE_TIMEOUTS_MS.timeout)
    this.decisionMs = model ? Math.min(2 * timeoutMs, Number(sync ?? DEVICE_TIMEOUTS_MS.sync_timeout)) : 0
  }
}
