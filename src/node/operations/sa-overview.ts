// Summarises the objects of the SA Forum services for inspection. In: the state of these services. Out: lists.

import { type Owner, processOf } from '../../coordination/claims/tickets.js'
import { FIRST_CONNECTION } from '../../coordination/state-machine/envelope.js'
import { collect, type Work } from '../../coordination/state-machine/steps.js'
import { dateOf } from '../../coordination/time/clock.js'
import type { LckLock } from '../../saforum/lck/locks.js'
import type { LckTable } from '../../saforum/lck/state.js'
import type { MsgPolicy } from '../../saforum/msg/commands.js'
import type { MsgTable } from '../../saforum/msg/state.js'

export interface SaProgram {
  readonly nodeId: number
  /** Undefined for a client of an earlier version that connects through its node's coordination server. */
  readonly pid: number | undefined
}

export interface SaLockInfo extends SaProgram {
  readonly mode: 'exclusive' | 'shared'
  /** When the lock was requested, by the clock of the requesting node. */
  readonly requestedAt: Date
}

export interface LockResourceInfo {
  readonly name: string
  /** The number of open handles to the resource. */
  readonly openings: number
  readonly holders: readonly SaLockInfo[]
  readonly waiting: readonly SaLockInfo[]
  /** The number of locks whose holders have exited. They remain until a client purges them. */
  readonly orphans: { readonly exclusive: number; readonly shared: number }
}

export interface EventChannelInfo {
  readonly name: string
  readonly openings: number
  /** The number of events kept for later subscribers. */
  readonly retained: number
}

export interface MessageQueueInfo {
  readonly name: string
  readonly messages: number
  readonly bytes: number
  /** The client that receives the queue's messages. Undefined while the queue is closed. */
  readonly openedBy: SaProgram | undefined
  readonly closedAt: Date | undefined
}

export interface MessageGroupInfo {
  readonly name: string
  readonly policy: MsgPolicy
  /** The names of the queues in the group. */
  readonly queues: readonly string[]
}

export interface CheckpointInfo {
  readonly name: string
  readonly sections: number
  readonly openings: number
}

export function lockResourceInfosOf(table: LckTable): Work<readonly LockResourceInfo[]> {
  return collect(table.resources, ({ name, opens, holders, waiting, exclusiveOrphans, sharedOrphans }) => ({
    name,
    openings: opens.size,
    holders: Array.from(holders, lockOf),
    waiting: Array.from(waiting, lockOf),
    orphans: { exclusive: exclusiveOrphans, shared: sharedOrphans },
  }))
}

export function messageQueueInfosOf(table: MsgTable): readonly MessageQueueInfo[] {
  return Array.from(table.queues, ({ name, areas, opener, closeTime }) => ({
    name,
    messages: areas.reduce((sum, { messages }) => sum + messages.length, 0),
    bytes: areas.reduce((sum, { used }) => sum + used, 0),
    openedBy: opener === undefined ? undefined : programOf(opener.owner, opener.connection),
    closedAt: opener === undefined ? dateOf(closeTime) : undefined,
  }))
}

export function messageGroupInfosOf(table: MsgTable): readonly MessageGroupInfo[] {
  return Array.from(table.groups, ({ name, policy, members }) => ({
    name,
    policy,
    queues: members.map(queue => queue.name),
  }))
}

function lockOf({ owner, number, open, isExclusive }: LckLock): SaLockInfo {
  const program = programOf(owner, open.connection.number)
  return { ...program, mode: isExclusive ? 'exclusive' : 'shared', requestedAt: dateOf(number) }
}

/** Identifies the client behind an owner. `connection` is the number that the client itself gave its connection. */
function programOf({ nodeId, pid }: Owner, connection: number): SaProgram {
  return { nodeId, pid: processOf(connection) ?? (pid < FIRST_CONNECTION ? pid : undefined) }
}
