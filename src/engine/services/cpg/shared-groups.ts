// The names of the process groups that the library uses for its built-in services.

export const SHARED_GROUP_PREFIX = 'corosync-ts '
/** Channels have no state. */
export const CHANNEL_GROUP_PREFIX = `${SHARED_GROUP_PREFIX}channel `
