// The clients that the coordination server serves from one replica. Some apply the same commands to their own
// copy of the state. In: applied commands, the replica's status, commands of clients. Out: notifications of clients,
// and a command for each client that disconnects, which releases what it held.

import { ClosedError } from '../../connection/core/errors.js'
import type { Timers } from '../../connection/core/timers.js'
import type { Owner } from '../claims/tickets.js'
import { grantsResumed } from '../fencing/grant-keeper.js'
import type { MachineFollower } from '../state-machine/connections.js'
import { connectionEndCommand } from '../state-machine/envelope.js'
import type { LocalReplica } from './local-replica.js'

const RETRY_MS = 1000

interface ServedReplica {
  readonly isActive: boolean
  readonly timers: Timers
}

export interface StateFollower extends Partial<MachineFollower> {
  /** A later state has replaced the current one. */
  replaced(): void
  activeChanged(): void
  /** Acknowledged writes are lost, or may be. */
  lost(message: string): void
  ended(): void
}

export class ServedClients implements MachineFollower {
  /** Undefined while this process has no replica of the service. */
  replica: LocalReplica<unknown> | undefined
  /** The connections that are owners, and have no copy of the state. Some follow their tickets. */
  readonly owners = new Map<number, ((ticketNumber: number) => void) | undefined>()
  /** The sessions that are connected to this server, by their numbers. They follow their tickets. */
  readonly sessions = new Map<number, (ticketNumber: number) => void>()
  readonly #service: string
  readonly #followers = new Set<StateFollower>()
  /** Closed connections that the other replicas do not know about yet. */
  readonly #disconnected = new Set<number>()
  readonly #served: ServedReplica

  constructor(service: string, served: ServedReplica) {
    this.#served = served
    this.#service = service
  }

  add(follower: StateFollower): void {
    this.#followers.add(follower)
    follower.activeChanged()
  }

  remove(follower: StateFollower, connection: number): void {
    this.#followers.delete(follower)
    this.release(connection)
  }

  /** Releases everything that the client held. */
  release(connection: number): void {
    this.owners.delete(connection)
    this.#disconnected.add(connection)
    this.#reportDisconnected()
  }

  async submit(connection: number, number: number, command: Uint8Array): Promise<unknown> {
    if (this.replica === undefined) throw new ClosedError(`the service of ${this.#service}`)
    try {
      return await this.replica.relayFor(connection, number, command)
    } catch (error) {
      // Delay the error while grants are paused, because the client repeats a refused lock request at once.
      await grantsResumed(error, this.#served.timers)
      throw error
    }
  }

  applied(owner: Owner, number: number, command: Uint8Array): void {
    for (const follower of this.#followers) follower.applied?.(owner, number, command)
  }

  left(owners: readonly Owner[]): void {
    for (const follower of this.#followers) follower.left?.(owners)
  }

  levelChanged(level: number): void {
    for (const follower of this.#followers) follower.levelChanged?.(level)
  }

  advanced(timeMicros: number): void {
    for (const follower of this.#followers) follower.advanced?.(timeMicros)
  }

  replaced(): void {
    for (const follower of this.#followers) follower.replaced()
  }

  activeChanged(): void {
    for (const follower of this.#followers) follower.activeChanged()
    this.#reportDisconnected()
  }

  lost(message: string): void {
    for (const follower of this.#followers) follower.lost(message)
  }

  /** The replica has closed. */
  close(): void {
    for (const follower of this.#followers) follower.ended()
    this.#followers.clear()
    this.sessions.clear()
  }

  #reportDisconnected(): void {
    const { replica } = this
    if (!this.#served.isActive || replica === undefined) return
    for (const connection of this.#disconnected) {
      this.#disconnected.delete(connection)
      replica.relay(connectionEndCommand(connection)).catch(() => {
        this.#disconnected.add(connection)
        this.#served.timers.after(RETRY_MS, () => this.#reportDisconnected()).unref()
      })
    }
  }
}
