// Keeps data out of a state that is only in memory, unless the caller has asked for memory. In: the commands of maps,
// queues and retained events, and the status of their replica. Out: an error that names the node and the remedy.
// The replica that submits a command decides, so the state machines and the other replicas know nothing of this.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, NoQuorumError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { withoutMark } from '../fencing/holder-marks.js'
import { LeaseLength } from '../leases/lease.js'
import type { ConnectedMachine } from '../state-machine/connections.js'
import type { PersistentData } from './size-limit.js'

/** The replica does not report when its state becomes durable. */
const POLL_MS = 5
/** The wait for a voter if the state has data. Its other calls wait meanwhile, such as the renewal of a job. */
const BRIEF_WAIT_MS = 1000

/** Why the state is not on disk. */
interface Cause {
  /** `no directory` lasts until an operator acts. A voter that is `unconfirmed` may be starting or restarting. */
  readonly kind: 'no directory' | 'unconfirmed' | 'waiting'
  readonly text: string
}

export interface DiskRequirementOptions {
  readonly service: string
  readonly machine: ConnectedMachine<unknown>
  readonly driver: ReplicaDriver<unknown>
  /** Why this replica runs without its default directory. */
  readonly directoryFailure: string | undefined
}

export class DiskRequirement {
  readonly #cluster: ClusterHandle
  readonly #service: string
  readonly #driver: ReplicaDriver<unknown>
  readonly #directoryFailure: string | undefined
  /** Undefined if the service needs no disk, or this process has asked for memory. */
  readonly #data: PersistentData | undefined
  /** The cause for which calls have begun to wait, in which ring, and until when. */
  #wait = { key: '', until: 0 }

  constructor(cluster: ClusterHandle, { service, machine, driver, directoryFailure }: DiskRequirementOptions) {
    this.#cluster = cluster
    this.#service = service
    this.#driver = driver
    this.#data = cluster.context.isMemoryOnly ? undefined : machine.stored?.persistent
    this.#directoryFailure = directoryFailure
  }

  get #isMet(): boolean {
    // rule: data-needs-disk
    return this.#data === undefined || this.#driver.algorithm.control?.isDurable === true
  }

  #forbids(command: Uint8Array): boolean {
    return !this.#isMet && this.#data!.isWrittenBy(withoutMark(command))
  }

  refusalOf(command: Uint8Array): Error | undefined {
    if (!this.#forbids(command)) return undefined
    const { kind, text } = this.#cause
    if (kind === 'waiting') return new NoQuorumError(0, 0, `the ${this.#service} are not on disk yet: ${text}`)
    const message = `the write was refused, because the ${this.#service} are in memory only: ${text}`
    return withFate(new ClusterError(CsError.FAILED_OPERATION, message), 'no')
  }

  /**
   * Checks a command again when it has been applied. For example, node 4 has no directory, and queues a write while the
   * voters are down. A forced recovery on node 4 then continues the state in memory, and commits that write.
   */
  checkApplied(command: Uint8Array): void {
    if (!this.#forbids(command)) return
    const message = `the write may be lost, because the ${this.#service} are in memory only: ${this.#cause.text}`
    throw withFate(new ClusterError(CsError.FAILED_OPERATION, message), 'unknown')
  }

  confirm(command: Uint8Array, applied: Promise<unknown>): Promise<unknown> {
    if (this.#data === undefined) return applied
    return applied.then(result => {
      this.checkApplied(command)
      return result
    })
  }

  /** Waits while the state may be about to move to disk. After one timeout, later calls do not wait for that cause. */
  async settle(): Promise<void> {
    const { timers } = this.#driver
    const timeoutMs = LeaseLength.of(this.#cluster).callSeconds * 1000
    const latest = timers.now() + timeoutMs
    while (!this.#isMet && !this.#driver.isClosed) {
      // Even a refusal takes a turn of the event loop, so that a caller that retries at once cannot block it.
      await timers.pause(POLL_MS)
      const { kind, text } = this.#cause
      const key = `${this.#driver.ringSeq} ${text}`
      if (key !== this.#wait.key) {
        const isBrief = kind === 'unconfirmed' && !this.#data!.isEmpty()
        this.#wait = { key, until: timers.now() + (isBrief ? BRIEF_WAIT_MS : timeoutMs) }
      }
      if (kind === 'no directory' || timers.now() >= Math.min(this.#wait.until, latest)) return
    }
  }

  /** Defined if the service has data, and this replica refuses to add more. A rollout then stops at its first node. */
  get notReadyReason(): string | undefined {
    if (this.#isMet || this.#data!.isEmpty()) return undefined
    return `this node refuses writes, because the data is in memory only: ${this.#cause.text}`
  }

  get #cause(): Cause {
    const { status, presence, algorithm } = this.#driver
    const { missingVoters, votersWithoutDirectory, unreportedVoters, memoryOnlyReason } = status
    const down = missingVoters.filter(voter => !presence.nodes.includes(voter))
    const withoutReplica = missingVoters.filter(voter => !presence.members?.some(({ nodeId }) => nodeId === voter))
    if (algorithm.state !== 'active')
      return { kind: 'waiting', text: algorithm.blockingReason?.text ?? memoryOnlyReason! }
    if (votersWithoutDirectory.length > 0)
      return { kind: 'no directory', text: this.#advice(nodesInWords(votersWithoutDirectory)) }
    if (down.length > 0)
      return { kind: 'unconfirmed', text: `every voter must run once, so start ${nodesInWords(down)}` }
    if (withoutReplica.length > 0)
      return { kind: 'unconfirmed', text: this.#advice(nodesInWords(withoutReplica), false) }
    if (missingVoters.length === 0 && unreportedVoters.length > 0)
      return { kind: 'unconfirmed', text: this.#advice(`node ${unreportedVoters.join(' or ')}`) }
    return { kind: 'waiting', text: memoryOnlyReason ?? 'the switch to disk storage is in progress' }
  }

  /** Nodes with a replica are assumed to run as this one does: embedded, or beside a daemon. */
  #advice(nodes: string, haveReplica = true): string {
    const isEmbedded = this.#cluster.engine !== 'daemon'
    const isOnlyVoter = this.#driver.algorithm.voters?.length === 1
    const server = `run 'corosync-services serve' there without --memory-only${isOnlyVoter ? '' : ", or give it 'shared_state: no'"}`
    const remedy = !isEmbedded
      ? `no coordination server stores the state on ${nodes}; ${server}`
      : haveReplica
        ? `there is no state directory on ${nodes}; pass stateDir there, without memoryOnly`
        : `there is no replica on ${nodes}; if it runs only a daemon, ${server}`
    const option = isEmbedded
      ? 'memoryOnly: true to this node'
      : 'memoryOnly: true to connect, or --memory-only to serve'
    const failure = this.#directoryFailure?.replace(/\.$/, '')
    const own = failure === undefined ? '' : `. This node cannot use its directory: ${failure}`
    return `${remedy}. If the data may be lost when all nodes stop, pass ${option}${own}`
  }
}
