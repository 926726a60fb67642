// The names of the process groups that the library uses for its built-in services.

export const SHARED_GROUP_PREFIX = 'corosync-ts '
/** The name prefix of the groups that carry channels, which have no replicated state. */
export const CHANNEL_GROUP_PREFIX = `${SHARED_GROUP_PREFIX}channel `
