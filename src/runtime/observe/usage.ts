// What applications keep in the coordination services, as plain data of bounded size: for the status page, for
// /usage.json and for metrics. It has no keys, values or error texts, and `withoutNames` removes all other user text.

import type { SharedCounts } from '../../base/wire/shared-counts.js'

/** Longer names are cut on the page, and get no label in the metrics. */
export const NAME_LENGTH_MAX = 200

export interface Named {
  /** Absent if names are hidden. */
  readonly name?: string
}

/** A holder or waiter. The name is the label of a client with a session. */
export interface OwnerUsage extends Named {
  readonly hasSession: boolean
  /** The id that `corosync-services session end` takes. */
  readonly sessionId?: string
  /** For a client with a session, the node to which it has last connected. */
  readonly nodeId: number
  readonly pid: number
  /** In ms since 1970, by the clock of the host that sent the command. */
  readonly since: number
}

export interface LockUsage extends Named {
  readonly isShared: boolean
  readonly holderCount: number
  readonly waiterCount: number
  /** The first few of each. */
  readonly holders: readonly OwnerUsage[]
  readonly waiters: readonly OwnerUsage[]
}

export interface QueueUsage extends Named {
  readonly pending: number
  readonly delayed: number
  readonly taken: number
  readonly dead: number
  /** Clients that wait for a job. Each counts once, whatever its concurrency. */
  readonly waiting: number
  /** How long the oldest pending job has waited, or 0. */
  readonly oldestWaitMs: number
}

export interface MapUsage extends Named {
  readonly entries: number
  readonly bytes: number
}

/** A client with a session. The name is its label. */
export interface ClientUsage extends Named {
  readonly credentialName?: string | undefined
  /** True for a client of a Unix socket, which has no credential. */
  readonly isLocal: boolean
  readonly nodeId: number
  readonly leaseMs: number
  readonly services: readonly string[]
}

/** This node's listener for clients. */
export interface ListenerUsage {
  readonly address: string | undefined
  readonly connections: Readonly<Record<string, number>>
  readonly refusals: Readonly<Record<string, number>>
  /** For each service that clients have called. `credentialName` is the busiest during an overload. */
  readonly load?: readonly {
    readonly service: string
    readonly waitingCalls: number
    readonly isOverloaded: boolean
    readonly credentialName: string | undefined
  }[]
  /** In ms since 1970. */
  readonly certificateExpiresAt: number | undefined
}

export interface UsageList<Row> {
  readonly rows: readonly Row[]
  /** How many objects the rows were chosen from. */
  readonly examined: number
  /** True if there may be more objects than were examined. */
  readonly isPartial: boolean
  /** Why the list may be out of date. */
  readonly staleReason?: string | undefined
}

/** A count or list is absent if this node does not have the state of its service. */
export interface Usage {
  /** Why nothing is known. */
  readonly problem?: string
  readonly counts?: Partial<SharedCounts>
  readonly locks?: UsageList<LockUsage> | undefined
  /** How much longer no lock is granted, because holders from before a restart may still run. */
  readonly grantPauseMs?: number | undefined
  readonly elections?: UsageList<LockUsage> | undefined
  readonly queues?: UsageList<QueueUsage> | undefined
  /** The longest `oldestWaitMs` of the examined queues. */
  readonly oldestWaitMs?: number
  readonly maps?: UsageList<MapUsage> | undefined
  readonly clients?: UsageList<ClientUsage>
  readonly listener?: ListenerUsage | undefined
  /** The open sessions, by service. */
  readonly sessions?: Readonly<Record<string, number>>
  /** The queues that have a label in the metrics, and the number of the others. */
  readonly queueSeries?: { readonly rows: readonly QueueUsage[]; readonly unlabelled: number } | undefined
}

const NAME_FIELDS: readonly string[] = ['name', 'credentialName', 'sessionId', 'queueSeries']

export function withoutNames(usage: Usage): Usage {
  return JSON.parse(JSON.stringify(usage, (field, value) => (NAME_FIELDS.includes(field) ? undefined : value)))
}
