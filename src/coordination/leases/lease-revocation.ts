// Revokes the leases of a lock replica that is silent while the others must recover the locks without it, and obeys
// such a revocation (docs/internals/replication/locks.md, "Silent replicas"). In: requests of the election, and notices
// in the presence group, which also carries the heartbeats. Out: notices, and whether this replica has lost what it
// owns.

import { type Decoded, encodeWith, FLAG, recordOf, tryDecodeWith, U32 } from '../../connection/codecs/codecs.js'
import type { Member } from '../../connection/core/events.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { includesMember, sameMember } from '../../connection/core/members.js'
import { revocationGroupOf } from '../../engine/services/cpg/shared-groups.js'
import { syncReplica } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { LEASE_NOTICE } from '../../replication/presence.js'
import { IdleGroup } from './idle-group.js'
import { LEASE_MARGIN_MS, LeaseLength } from './lease.js'

/** The delay before a notice or a read is repeated. A C daemon may drop a message when its queue is full. */
const RETRY_MS = 1000

/** The named replica must read the log before it renews a lease. With `isFinal`, its leases are void. */
const NOTICE = recordOf({ number: U32, nodeId: U32, pid: U32, isFinal: FLAG })

export class LeaseRevocation {
  /** True from a final notice until this replica has read the log. */
  isRevoked = false
  readonly #cluster: ClusterHandle
  readonly #driver: ReplicaDriver<unknown>
  readonly #self: Member
  readonly #changed: () => void
  /** Its members obey the notices. Releases before 0.5.0 never join it. */
  readonly #obeying: IdleGroup
  /** The callbacks for this replica's notices that are in flight, by number. */
  readonly #inFlight = new Map<number, () => void>()
  #lastNumber = 0
  /** The number of notices that have named this replica: in all, and before the last read of the log. */
  #noticeCount = 0
  #syncedCount = 0
  #isClosed = false

  /** `changed` is called when `isRevoked` has changed. */
  constructor(cluster: ClusterHandle, service: string, driver: ReplicaDriver<unknown>, changed: () => void) {
    this.#cluster = cluster
    this.#driver = driver
    this.#self = { nodeId: cluster.nodeId, pid: process.pid }
    this.#changed = changed
    this.#obeying = new IdleGroup(cluster, revocationGroupOf(service), () => !this.#isClosed)
    this.#obeying.review()
    driver.presence.leases = {
      onNotice: (from, bytes) => {
        const notice = tryDecodeWith(NOTICE, bytes)
        if (notice === undefined) return
        if (sameMember(from, this.#self)) this.#inFlight.get(notice.number)?.()
        else if (sameMember(notice, this.#self)) this.#obey(notice.isFinal)
      },
      onMembers: () => {},
    }
  }

  close(): void {
    this.#isClosed = true
    this.#obeying.review()
  }

  // The replica that waits.

  /** See `ServiceOptions.revokeLeases`. */
  revoke(replica: Member, done: () => void): () => void {
    let isCancelled = false
    const isOver = (): boolean => isCancelled || this.#isClosed
    const run = async (): Promise<void> => {
      while (!isOver() && !(await this.#revoke(replica, isOver).catch(() => false))) await this.#pause(RETRY_MS)
      if (isOver()) return
      done()
      this.#driver.algorithm.control?.hostsChanged()
    }
    run()
    return () => {
      isCancelled = true
    }
  }

  async #revoke({ nodeId, pid }: Member, isOver: () => boolean): Promise<boolean> {
    const cluster = this.#cluster
    // Any other replica would ignore the notices.
    // rule: only-obeying-replicas-are-revoked
    if (!includesMember(this.#obeying.members, { nodeId, pid })) return false
    await this.#announce({ nodeId, pid, isFinal: false }, isOver)
    const leaseMs = await LeaseLength.of(cluster).read()
    // rule: revocation-waits-for-lease
    await this.#pause(leaseMs + LEASE_MARGIN_MS)
    if (isOver()) return false
    const fact = `Process ${pid} on node ${nodeId} has not answered for ${leaseMs} ms`
    cluster.context.log('warning', `${fact}. The replicas '${this.#driver.name}' continue without it and its locks.`)
    await this.#announce({ nodeId, pid, isFinal: true }, isOver)
    return true
  }

  /** Resolves when the notice is delivered here, so that it precedes whatever this replica sends next. */
  async #announce(notice: Omit<Decoded<typeof NOTICE>, 'number'>, isOver: () => boolean): Promise<void> {
    const { presence, timers } = this.#driver
    const number = ++this.#lastNumber
    const bytes = encodeWith(NOTICE, { number, ...notice })
    for (let isDelivered = false; !isDelivered && !isOver(); ) {
      isDelivered = await new Promise<boolean>(resolve => {
        this.#inFlight.set(number, () => resolve(true))
        timers.after(RETRY_MS, () => resolve(false)).unref()
        presence.notify(bytes, LEASE_NOTICE).catch(() => {})
      })
    }
    this.#inFlight.delete(number)
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => this.#driver.timers.after(ms, resolve).unref())
  }

  // The replica that was silent.

  /** Call this after a heartbeat has returned, and before it counts. Rejects like a read. */
  async confirm(): Promise<void> {
    // Otherwise the server on 4 could resume for a moment, and renew the lease of a lock that 1 grants again.
    // rule: revoked-heartbeat-reads-log
    while (this.#syncedCount < this.#noticeCount) await this.#sync()
  }

  async #obey(isFinal: boolean): Promise<void> {
    const count = ++this.#noticeCount
    // Otherwise `isHeld` would stay true on a replica that resumes, until the new state arrives.
    // rule: revocation-ends-ownership
    if (isFinal) this.#setRevoked(true)
    while (!this.#isClosed && this.#noticeCount === count && this.#syncedCount < count)
      await this.#sync().catch(() => this.#pause(RETRY_MS))
  }

  async #sync(): Promise<void> {
    const count = this.#noticeCount
    await syncReplica(this.#driver)
    this.#syncedCount = Math.max(this.#syncedCount, count)
    if (count === this.#noticeCount) this.#setRevoked(false)
  }

  #setRevoked(isRevoked: boolean): void {
    if (isRevoked === this.isRevoked || this.#isClosed) return
    this.isRevoked = isRevoked
    this.#changed()
  }
}
