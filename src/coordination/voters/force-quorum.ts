// Forced recovery of a coordination service or an application's state, which then continues without the missing nodes.
// In: the replicas in this process, or the socket of the coordination server. Out: whether a recovery was needed.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { syncReplica } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { applicationReplicas, whyHung } from '../../replication/registry.js'
import { type UncoveredReplica, uncoveredReplicas } from '../../replication/uncovered.js'
import { askServer } from '../server-connection/server-requests.js'
import { replicaLabel } from '../service/application-replicas.js'

/** How long the replicas may take to find out what is missing, and to continue. */
const TIMEOUT_MS = 30_000
/** Replicas that have not answered yet may have a majority, and a needless recovery would replace the voters. */
const ANSWER_MS = 5000
/** A service that has just been active may be blocked only for the moment of an election. */
const ELECTION_MS = 2000
const RETRY_MS = 100

export interface ForcedRecovery {
  /** The services and replicas that needed it. */
  readonly services: readonly string[]
  /** The replicas of applications that were left alone. */
  readonly uncovered: readonly UncoveredReplica[]
}

/** Recovers the replicas of `replicate` in this process, as far as that cannot discard a state within reach. */
export async function forceApplicationQuorum(cluster: ClusterHandle): Promise<ForcedRecovery> {
  const [services, uncovered]: [string[], UncoveredReplica[]] = [[], [...(await uncoveredReplicas(cluster))]]
  const recoveries = Array.from(applicationReplicas(cluster), async ([name, replica]) => {
    const { driver } = replica
    const { algorithm } = driver
    if (algorithm.control === undefined) return
    const hang = whyHung(replica)
    if (hang !== undefined) uncovered.push({ name, reason: hang })
    else if (await forceReplicaQuorum(driver, true)) services.push(replicaLabel(name))
    else if (algorithm.state !== 'active') {
      const advice = 'start it where its state is, or call its own forceRecovery()'
      uncovered.push({ name, reason: `${algorithm.control.recoveryRefusal}; ${advice}` })
    }
  })
  await Promise.all(recoveries)
  return { services: services.sort(), uncovered }
}

/** Resolves with whether a recovery was needed, or with undefined if no server listens on the socket. */
export async function forceQuorumOnServer(path: string, service: string): Promise<boolean | undefined> {
  const reply = await askServer(path, { kind: 'begin', service })
  if (reply?.kind === 'failed') throw reply.error
  return reply === undefined ? undefined : reply.kind === 'begun' && reply.isNeeded
}

/**
 * Resolves when a majority has confirmed a write, with false if that needed no recovery. An active replica proves
 * nothing: the ring notices a loss only after seconds. Replicas that have just joined must first find out which nodes
 * are missing. With `mayRefuse`, it also resolves with false if `recoveryRefusal` persists.
 */
export async function forceReplicaQuorum(driver: ReplicaDriver<unknown>, mayRefuse = false): Promise<boolean> {
  const write = new ProbeWrite(driver)
  let isForced = false
  let wasActive = false
  let blockedMs = 0
  for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += RETRY_MS) {
    const { algorithm } = driver
    if (algorithm.state === 'closed') throw driver.closeError()
    if (algorithm.state === 'active') {
      wasActive = true
      blockedMs = 0
      if (await write.isConfirmedWithin(RETRY_MS)) return isForced
      continue
    }
    // The state that a recovery would give up may still be there.
    if (algorithm.blockingReason !== undefined && algorithm.control?.primary?.withOtherFolder.length) break
    const isEarly = blockedMs < (algorithm.blockingReason?.kind === 'answers' ? ANSWER_MS : wasActive ? ELECTION_MS : 0)
    const isRefused = mayRefuse && algorithm.control?.recoveryRefusal !== undefined
    if (isRefused && !isForced && blockedMs >= ANSWER_MS && algorithm.blockingReason !== undefined) return false
    if (!isEarly && !isRefused && algorithm.forceRecovery?.(mayRefuse)) isForced = true
    await driver.timers.pause(RETRY_MS)
    blockedMs += RETRY_MS
  }
  const { state, blockingReason } = driver.algorithm
  const reason =
    state === 'active'
      ? `a majority has not confirmed a write within ${TIMEOUT_MS / 1000} s: a node may be frozen, or a disk may hang`
      : (blockingReason?.text ?? 'the replicas have not agreed on a state')
  throw new ClusterError(CsError.TRY_AGAIN, `'${driver.name}' cannot continue, even with a forced recovery: ${reason}`)
}

/** A write that changes no state. It is repeated if it fails. */
export class ProbeWrite {
  readonly #driver: ReplicaDriver<unknown>
  #pending: Promise<void> | undefined
  #isConfirmed = false

  constructor(driver: ReplicaDriver<unknown>) {
    this.#driver = driver
  }

  /** False only after the whole time. */
  isConfirmedWithin(ms: number): Promise<boolean> {
    this.#pending ??= syncReplica(this.#driver).then(
      () => {
        this.#isConfirmed = true
      },
      () => {
        this.#pending = undefined
      },
    )
    return new Promise(resolve => {
      const timer = this.#driver.timers.after(ms, () => resolve(false))
      this.#pending?.then(() => {
        if (!this.#isConfirmed) return
        timer.cancel()
        resolve(true)
      })
    })
  }
}
