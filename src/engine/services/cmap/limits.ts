// The limits of the configuration map that are visible to clients.

/**
 * The maximum number of iterators, and of trackers, per client. Each uses memory, and every tracker is checked on every
 * change.
 */
export const CMAP_HANDLES_MAX = 4096

/**
 * The map size at which clients can no longer add keys. A 100-node cluster has about 1000 keys; with maximum-size
 * values, this many keys use 256 MiB.
 */
export const PROGRAM_KEYS_MAX = 16_384
