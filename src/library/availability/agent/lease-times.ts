// How long the components of a node run without the others. In: the timers of the ring, from the configuration map of
// the node, and their changes. Out: times for the agent (lease.ts), its guard, and the other nodes.
//
// When a node is lost, nothing is committed until the others have a ring without it: for the token timeout and the time
// of consensus, and up to a seventh more. The others must not end their own components because of that. An example with
// the defaults of three nodes: token 3650 ms, consensus 4380 ms, so components end 10.9 s after the last sign of life,
// and others take over after 11.5 s.

import { serviceVoters } from '../../coordination/backend/service-voters.js'
import type { ClusterHandle } from '../../core/handle.js'
import { DEFAULT_RING_CHANGE_MS, RING_TIMER_KEYS, readRingChangeMs } from '../../core/ring-change-time.js'
import type { QuorumRule } from '../manager/state.js'

export interface LeaseTimes {
  /** From one sign of life to the next. */
  readonly renewMs: number
  /** So long after the last one, the agent ends the components. */
  readonly leaseMs: number
  /** So long after the last one, everything has ended, and others may take over. */
  readonly endsWithinMs: number
}

/** How long the guard waits for the agent, which ends the components itself if it can. */
export const GUARD_LATE_MS = 50
/** What a busy host takes until the guard has ended everything: at least this, and a part of the time for the ring. */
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
const FOLLOWER_LEASE_MIN_MS = 7500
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
  return { renewMs, leaseMs, endsWithinMs: Math.ceil(leaseMs + GUARD_LATE_MS + killMs + commandMs) }
}

export class RingChangeTime {
  readonly #cluster: ClusterHandle
  /** Token timeout and consensus, as this node uses them now. */
  ms = DEFAULT_RING_CHANGE_MS
  /** See `leaseTimesOf`. */
  decisionMs: number | undefined
  quorum: QuorumRule = 'majority'
  #following: Promise<void> | undefined

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** The time after which an agent that hangs is killed. */
  get hangMs(): number {
    if (this.decisionMs === undefined) return HANG_MS
    return Math.min(HANG_MS, leaseTimesOf(this.ms, 0, this.decisionMs).leaseMs - AFTER_HANG_MS)
  }

  /** Until the cluster is closed. Resolves when the time is known. */
  follow(): Promise<void> {
    this.#following ??= this.#follow().catch(error => {
      this.#following = undefined
      throw error
    })
    return this.#following
  }

  async #follow(): Promise<void> {
    const tracking = [RING_TIMER_KEYS, QUORUM_KEYS].map(keys =>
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
    const { followsQuorum, canSplit } = await serviceVoters(cluster, 'amf')
    // A replica that follows the quorum keeps doing so until it restarts.
    if (followsQuorum || this.quorum !== 'majority') this.quorum = canSplit ? 'split' : 'follow'
    if (this.quorum === 'majority') return
    const [model, timeout, sync] = await Promise.all(
      ['model', 'timeout', 'sync_timeout'].map(
        async key => (await cluster.cmap.get(`${QUORUM_KEYS}device.${key}`))?.value,
      ),
    )
    // The server of the device gives up on a lost node within two timeouts, and votequorum waits no longer than the
    // other.
    const timeoutMs = Number(timeout ?? DEVICE_TIMEOUTS_MS.timeout)
    this.decisionMs = model ? Math.min(2 * timeoutMs, Number(sync ?? DEVICE_TIMEOUTS_MS.sync_timeout)) : 0
  }
}
