// The names of the process groups that the library uses for its built-in services.

export const SHARED_GROUP_PREFIX = 'corosync-ts '
/** The replicated services. Their names are part of group names and paths, so they cannot change. */
export const REPLICATED_SERVICES = [
  ...['locks', 'maps', 'queues', 'events', 'amf'],
  ...['sa checkpoints', 'sa events', 'sa locks', 'sa messages'],
] as const
export type ReplicatedService = (typeof REPLICATED_SERVICES)[number]
/** The services whose owners act on their own for a lease: holders of locks, jobs and failover roles. */
export const LEASED_SERVICES: readonly string[] = ['locks', 'sa locks', 'queues', 'amf'] satisfies ReplicatedService[]
/** The name prefix of the groups that carry channels, which have no replicated state. */
export const CHANNEL_GROUP_PREFIX = `${SHARED_GROUP_PREFIX}channel `

/** The group that a replica joins if its service waits for the lease of a removed node. */
export function leaseGroupOf(service: string): string {
  return `replicas of ${SHARED_GROUP_PREFIX}${service} with leases`
}

/** The group that carries all EVS messages. */
export const EVS_GROUP = `${SHARED_GROUP_PREFIX}evs`
