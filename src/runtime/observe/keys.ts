// Keys of the stats map under which programs find the explanations of this node. Most values are JSON texts.

/** Followed by a number from 0, the newest record first. The value is a MembershipRecord. */
export const EXPLAIN_MEMBERSHIP = 'stats.explain.membership.'
/** A list of Refusal. */
export const EXPLAIN_REFUSALS = 'stats.explain.refusals'
/** Time of one token rotation, microseconds, u32; 0 while the ring is idle. */
export const EXPLAIN_ROTATION = 'stats.explain.token_rotation'
/**
 * The numbers of the totem section in the configuration file when it was last loaded, by name.
 */
export const EXPLAIN_FILE_TOTEM = 'stats.explain.file_totem'
/** An MtuReport. */
export const EXPLAIN_MTU = 'stats.explain.mtu'
/** A FormingRing, or null if no ring is forming. */
export const EXPLAIN_FORMING = 'stats.explain.forming'
