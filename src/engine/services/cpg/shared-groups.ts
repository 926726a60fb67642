// The names of the process groups that the library uses for its built-in services.

export const SHARED_GROUP_PREFIX = 'corosync-ts '
/** The name prefix of the groups that carry channels, which have no replicated state. */
export const CHANNEL_GROUP_PREFIX = `${SHARED_GROUP_PREFIX}channel `

/** The group that a replica joins if its service waits for the lease of a removed node. */
export function leaseGroupOf(service: string): string {
  return `${ROSTER_GROUP_PREFIX}${service} with leases`
}

/** The group that a replica of locks joins to show that the other replicas can revoke its leases. */
export function revocationGroupOf(service: string): string {
  return `${ROSTER_GROUP_PREFIX}${service} with revocable leases`
}

/** The group in which the nodes choose the primary component. */
export const PRIMARY_GROUP = `${SHARED_GROUP_PREFIX}primary component`

/** The group that carries all EVS messages. */
export const EVS_GROUP = `${SHARED_GROUP_PREFIX}evs`

/** The group in which listeners exchange their addresses. */
export const SERVERS_GROUP = 'servers of corosync-ts'

/** The name prefix of the groups that only list the replicas of a service. */
export const ROSTER_GROUP_PREFIX = `replicas of ${SHARED_GROUP_PREFIX}`

/** The name prefix of the groups that announce the longest lease of a listener's sessions. */
export const SESSIONS_GROUP_PREFIX = `sessions of ${SHARED_GROUP_PREFIX}with leases up to `

const BUILT_IN_PREFIXES: readonly string[] = [
  SHARED_GROUP_PREFIX,
  ROSTER_GROUP_PREFIX,
  SESSIONS_GROUP_PREFIX,
  SERVERS_GROUP,
]

/** False for the groups of applications, which include channels. */
export function isBuiltInGroup(name: string): boolean {
  return !name.startsWith(CHANNEL_GROUP_PREFIX) && BUILT_IN_PREFIXES.some(prefix => name.startsWith(prefix))
}
