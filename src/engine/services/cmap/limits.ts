// Limits of the configuration map that programs are told about.

/**
 * Iterators and trackers that one program may have. Each costs the engine memory, and a tracker costs a look at every
 * change.
 */
export const CMAP_HANDLES_MAX = 4096

/**
 * Keys that the map may have before programs can add no more. A cluster of a hundred nodes has a thousand; with the
 * longest values there are, this many take 256 MiB.
 */
export const PROGRAM_KEYS_MAX = 16_384
