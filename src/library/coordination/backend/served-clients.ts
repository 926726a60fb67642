// The clients that the coordination server serves from one replica. Each client applies the same commands to its own
// copy of the state. In: applied commands, the replica's status, commands of clients. Out: notifications of clients,
// and a command for each client that disconnects, which releases what it held.

import { ClosedError } from '../../core/errors.js'
import { relayCommand } from '../../replication/commands.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { connectionCommand, connectionEndCommand, type MachineFollower } from '../state/connections.js'
import type { Owner } from '../state/tickets.js'
import { grantsResumed } from './grant-keeper.js'

const RETRY_MS = 1000

export interface StateFollower extends MachineFollower {
  /** A later state has replaced the current one. */
  replaced(snapshot: Uint8Array): void
  activeChanged(isActive: boolean): void
  /** Acknowledged writes are lost, or may be. */
  lost(message: string): void
  ended(): void
}

export class ServedClients implements MachineFollower {
  /** Undefined while this process has no replica of the service. */
  driver: ReplicaDriver<unknown> | undefined
  readonly #service: string
  readonly #followers = new Set<StateFollower>()
  /** Closed connections that the other replicas do not know about yet. */
  readonly #disconnected = new Set<number>()
  readonly #replica: { readonly isActive: boolean }

  constructor(service: string, replica: { readonly isActive: boolean }) {
    this.#replica = replica
    this.#service = service
  }

  add(follower: StateFollower): void {
    this.#followers.add(follower)
    follower.activeChanged(this.#replica.isActive)
  }

  /** Releases everything that the client held. */
  remove(follower: StateFollower, connection: number): void {
    this.#followers.delete(follower)
    this.#disconnected.add(connection)
    this.#reportDisconnected()
  }

  async submit(connection: number, number: number, command: Uint8Array): Promise<void> {
    if (this.driver === undefined) throw new ClosedError(`the service of ${this.#service}`)
    try {
      await relayCommand(this.driver, connectionCommand(connection, number, command))
    } catch (error) {
      // Clients of older releases repeat a paused lock request at once.
      await grantsResumed(error)
      throw error
    }
  }

  applied(owner: Owner, number: number, command: Uint8Array): void {
    for (const follower of this.#followers) follower.applied(owner, number, command)
  }

  left(owners: readonly Owner[]): void {
    for (const follower of this.#followers) follower.left(owners)
  }

  replaced(machine: { snapshot(): Uint8Array }): void {
    if (this.#followers.size === 0) return
    const snapshot = machine.snapshot()
    for (const follower of this.#followers) follower.replaced(snapshot)
  }

  activeChanged(isActive: boolean): void {
    for (const follower of this.#followers) follower.activeChanged(isActive)
    this.#reportDisconnected()
  }

  lost(message: string): void {
    for (const follower of this.#followers) follower.lost(message)
  }

  /** The replica has closed. */
  close(): void {
    for (const follower of this.#followers) follower.ended()
    this.#followers.clear()
  }

  #reportDisconnected(): void {
    const { driver } = this
    if (!this.#replica.isActive || driver === undefined) return
    for (const connection of this.#disconnected) {
      this.#disconnected.delete(connection)
      relayCommand(driver, connectionEndCommand(connection)).catch(() => {
        this.#disconnected.add(connection)
        setTimeout(() => this.#reportDisconnected(), RETRY_MS).unref()
      })
    }
  }
}
