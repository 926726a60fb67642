// The replica of a coordination service in this process: its voters, its directory and its driver. In: a state
// machine, commands. Out: results, and the callbacks of the driver.

import { SHARED_GROUP_PREFIX } from '../../../engine/services/cpg/shared-groups.js'
import type { ClusterHandle } from '../../core/handle.js'
import { createAlgorithm } from '../../replication/algorithm.js'
import { submitCommand, syncReplica } from '../../replication/commands.js'
import { ReplicaDriver, type ReplicaDriverOptions } from '../../replication/driver.js'
import type { GivenSnapshot, ReplicaState, StateMachine } from '../../replication/machine/types.js'
import { directCommand } from '../state/connections.js'
import type { ServiceBackend, StateIdentity } from './service-backend.js'
import { storageOf } from './service-storage.js'
import { followQuorum, serviceVoters } from './service-voters.js'

const RECOVERY_HINT = 'continue without (corosync-services --begin, or beginShared() of the cluster)'
/** Locks do not wait for the disk, so their writes can be collected. */
const LOCK_BATCH_MS = 50

/** The state of these services belongs to running processes, and ends with them. */
export function isLockService(service: string): boolean {
  return service === 'locks' || service === 'sa locks'
}

export interface LocalReplicaOptions
  extends Required<Pick<ReplicaDriverOptions<unknown>, 'onChange' | 'onEnd' | 'onLost' | 'isInUse'>> {
  readonly service: string
  readonly machine: StateMachine<unknown, GivenSnapshot>
  readonly isBookkeeping: (command: Uint8Array) => boolean
}

export class LocalReplica<Result> implements ServiceBackend<Result> {
  readonly driver: ReplicaDriver<unknown>

  /** Resolves when the join is delivered. The state may arrive later. */
  static async start<Result>(
    cluster: ClusterHandle,
    { service, machine, isBookkeeping, onEnd, ...callbacks }: LocalReplicaOptions,
  ): Promise<LocalReplica<Result>> {
    const group = `${SHARED_GROUP_PREFIX}${service}`
    const voters = await serviceVoters(cluster, service)
    const commitsInMemory = isLockService(service)
    const directory = await storageOf(cluster).open(service, group, commitsInMemory ? LOCK_BATCH_MS : 0)
    const setup = {
      // With one quorate side, every acknowledged command must survive a merge.
      machine: voters.canSplit ? { ...machine, isBookkeeping } : machine,
      quorum: 'majority',
      configured: voters.configured,
      directory,
      service: { commitsInMemory, followsQuorum: voters.followsQuorum },
      recoveryHint: RECOVERY_HINT,
    } as const
    let unfollow = (): void => {}
    try {
      const driver = new ReplicaDriver(cluster, group, {
        ...callbacks,
        create: output => createAlgorithm(cluster, setup, output),
        commitsInMemory,
        directory,
        path: directory?.path,
        onEnd: error => {
          unfollow()
          onEnd(error)
        },
      })
      unfollow = await followQuorum(cluster, driver, voters)
      await driver.join()
      return new LocalReplica(driver)
    } catch (error) {
      unfollow()
      await directory?.close()
      throw error
    }
  }

  private constructor(driver: ReplicaDriver<unknown>) {
    this.driver = driver
  }

  get state(): ReplicaState {
    return this.driver.algorithm.state
  }

  get identity(): StateIdentity | undefined {
    const { stateId, isDurable } = this.driver.status
    return stateId === undefined ? undefined : { stateId, isDurable, isUsed: this.driver.algorithm.index > 0 }
  }

  submit(command: Uint8Array, placed?: () => void): Promise<Result> {
    // Only the command for a closed connection has no result.
    return submitCommand(this.driver, directCommand(command), placed) as Promise<Result>
  }

  sync(): Promise<void> {
    return syncReplica(this.driver)
  }
}
