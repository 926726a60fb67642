// The replicas of `replicate()` in this process, for readiness, stop checks, backups and the other operations.

import { CsError } from '../base/cs-errors.js'
import { ERROR_SENTENCES } from '../base/wire/released-sentences.js'
import { FeatureKey } from '../connection/core/context.js'
import { ClosedError, ClusterError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import type { ApplicationMachine } from './application/machine.js'
import type { ReplicaDriver } from './driver.js'
import { type GroupNotice, hangNotice } from './group-notice.js'
import type { ReplicaComparison } from './outcome-comparison.js'
import { applicationDiskOf } from './storage/default-folder.js'
import type { WantedVoters } from './wanted-voters.js'

export interface ApplicationReplica {
  readonly driver: ReplicaDriver<unknown>
  readonly comparison: ReplicaComparison
  readonly machine: ApplicationMachine<unknown>
  readonly wanted: WantedVoters | undefined
  readonly registration: Registration
}

/** A replica that the application has not closed, and that has no running driver. */
export interface StoppedReplica {
  readonly machine: ApplicationMachine<unknown>
  readonly hasMajority: boolean
  readonly comparison: ReplicaComparison
  /** Why it has closed. Undefined while it restarts after an outage. */
  readonly error: Error | undefined
}

const STOPPED = new FeatureKey<Map<string, StoppedReplica>>()
const REPLICAS = new FeatureKey<Map<string, ApplicationReplica>>()

/** The open replicas, by name. */
export function applicationReplicas(cluster: ClusterHandle): Map<string, ApplicationReplica> {
  return cluster.context.feature(REPLICAS, () => new Map())
}

/** A replica that has failed stays here until its name is opened again, or the application calls its `close`. */
export function stoppedReplicas(cluster: ClusterHandle): Map<string, StoppedReplica> {
  return cluster.context.feature(STOPPED, () => new Map())
}

/** The voters that the node list asks for. Undefined while they do not follow it, as beside the previous release. */
export function followedVoters({ wanted, driver }: ApplicationReplica): readonly number[] | undefined {
  return wanted?.followedBy(driver.algorithm.established)
}

/** The status port shows this to anyone, so it omits an error of the application, which may quote its data. */
export function whyStopped({ error }: StoppedReplica): string {
  if (error instanceof ClusterError && error.number === CsError.FAILED_OPERATION)
    return 'it has stopped: its state machine has failed, and the log has the error'
  return error === undefined ? 'it is restarting after an outage' : `it has stopped: ${causeOf(error)}`
}

function causeOf({ message }: Error): string {
  return message.replace(ERROR_SENTENCES.halted, '')
}

export function whyHung({ machine }: ApplicationReplica): string | undefined {
  const { hang } = machine.calls
  return hang && `it ${hang}`
}

/** Why the state of an open replica cannot be relied on. */
export function whyUnfit(replica: ApplicationReplica): string | undefined {
  const { difference } = replica.comparison
  return whyHung(replica) ?? (difference && `its replicas ${difference.text}`)
}

/** Keeps the entry of one call of `replicate` up to date, across the drivers of a reconnect. */
export class Registration {
  /** The nodes on which this replica has seen another one. */
  readonly nodes = new Set<number>()
  readonly hangNotice: GroupNotice
  readonly #cluster: ClusterHandle
  readonly #name: string
  #replica: ApplicationReplica | undefined
  /** While it joins, a failure rejects `replicate`, and the application has no replica that it could close. */
  #phase: 'joining' | 'joined' | 'closed' = 'joining'
  #hasEnded = false
  #isStored = false
  #error: Error | undefined

  constructor(cluster: ClusterHandle, name: string) {
    this.#cluster = cluster
    this.#name = name
    this.hangNotice = hangNotice(cluster, name)
  }

  /** `isClosed` is false during an outage, although the driver is closed then. */
  changed(replica: Omit<ApplicationReplica, 'registration'>, isClosed: boolean): void {
    const { driver, machine } = replica
    machine.calls.hangNotice = this.hangNotice
    for (const { nodeId } of driver.algorithm.members) this.nodes.add(nodeId)
    this.#replica = { ...replica, registration: this }
    if (!this.#isStored && driver.hasDirectory && driver.status.stateId !== undefined) {
      this.#isStored = true
      applicationDiskOf(this.#cluster).stored?.add(this.#name)
    }
    if (isClosed) {
      // `ended` follows only when the replica has left its groups.
      const error = driver.closeError()
      this.#end(error instanceof ClosedError ? undefined : error)
    } else this.#publish()
  }

  joined(): void {
    this.#phase = 'joined'
    stoppedReplicas(this.#cluster).delete(this.#name)
    this.#publish()
  }

  ended(error: Error | undefined): void {
    const cluster = this.#cluster
    this.#end(error)
    // The end of the whole cluster handle has a message of its own.
    if (error === undefined || this.#phase === 'joining' || cluster.context.departure.isClosed) return
    const effect = 'This node is not ready until the replica is opened again, or closed.'
    cluster.context.alert(
      'error',
      `The replica '${this.#name}' has stopped: ${causeOf(error).replace(/\.$/, '')}. ${effect}`,
    )
  }

  /** The application has called `close`. */
  closed(): void {
    this.#phase = 'closed'
    this.#publish()
  }

  #end(error: Error | undefined): void {
    this.#hasEnded = true
    this.#error = error
    this.#publish()
  }

  #publish(): void {
    const [name, replica] = [this.#name, this.#replica]
    if (replica === undefined) return
    const [open, stopped] = [applicationReplicas(this.#cluster), stoppedReplicas(this.#cluster)]
    const { machine, driver, comparison } = replica
    for (const replicas of [open, stopped]) if (replicas.get(name)?.machine === machine) replicas.delete(name)
    if (!this.#hasEnded && driver.algorithm.state !== 'closed') open.set(name, replica)
    else if (this.#phase === 'joined' && !open.has(name) && (!this.#hasEnded || this.#error !== undefined))
      stopped.set(name, {
        machine,
        comparison,
        hasMajority: driver.algorithm.control !== undefined,
        error: this.#error,
      })
  }
}
