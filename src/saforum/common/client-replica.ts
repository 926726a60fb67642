// The server's replica of a service, as a client uses it. In: commands. Out: the same commands with the client
// as their owner, and the client's departure. Replicas of older releases know both from clients that replicate.

import { ClosedError } from '../../connection/core/errors.js'
import type { Owner, Ticket } from '../../coordination/claims/tickets.js'
import type { StateFollower } from '../../coordination/service/served-clients.js'
import type { AnyServiceReplica } from '../../coordination/service/service-replica.js'
import { connectionCommand } from '../../coordination/state-machine/envelope.js'
import type { SaClient } from './client.js'

/** Such a client has no copy of the state, so it was never added as a follower. */
const NO_FOLLOWER = {} as StateFollower

/** Submits a command with the client as its owner. Call `reportExit` when the client has exited. */
export async function submitAs<Result>(
  client: SaClient,
  replica: AnyServiceReplica,
  command: Uint8Array,
): Promise<Result> {
  if (replica.clients.replica === undefined) await replica.open()
  const local = replica.clients.replica
  // A command after the departure would create an owner that never leaves.
  if (local === undefined || client.exited.aborted) throw new ClosedError('the service')
  return local.relay(connectionCommand(client.connection, 1, command)) as Promise<Result>
}

/** Makes the state machine treat the client like a process that has died. */
export function reportExit(client: SaClient, replica: AnyServiceReplica): void {
  replica.clients.remove(NO_FOLLOWER, client.connection)
}

/** An owner in a replicated state, and its commands. A replica is the one that stands for its own process. */
export interface CommandOwner<Result> {
  readonly self: Owner
  isOwn(ticket: Ticket): boolean
  submit(command: Uint8Array): Promise<Result>
  submitIfOpen(command: Uint8Array): Promise<void>
}

export function clientAsOwner<Result>(client: SaClient, replica: AnyServiceReplica): CommandOwner<Result> {
  const self = { nodeId: replica.self.nodeId, pid: client.connection }
  const submit = (command: Uint8Array): Promise<Result> => client.track(submitAs(client, replica, command))
  return {
    self,
    submit,
    submitIfOpen: async (command: Uint8Array): Promise<void> => {
      if (replica.clients.replica !== undefined && !client.exited.aborted) await submit(command)
    },
    isOwn: ({ owner }: Ticket): boolean => owner.nodeId === self.nodeId && owner.pid === self.pid,
  }
}
