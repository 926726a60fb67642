// The keys of the stats map under which clients find this node's explanations. Most values are JSON strings.

/**
 * The key prefix of membership records, followed by an index from 0, newest first. Each value is a MembershipRecord.
 */
export const EXPLAIN_MEMBERSHIP = 'stats.explain.membership.'
/** The key for rejected packets. Its value is a list of Refusal. */
export const EXPLAIN_REFUSALS = 'stats.explain.refusals'
/** Time of one token rotation, microseconds, u32; 0 while the ring is idle. */
export const EXPLAIN_ROTATION = 'stats.explain.token_rotation'
/**
 * The numbers of the totem section in the configuration file when it was last loaded, by name.
 */
export const EXPLAIN_FILE_TOTEM = 'stats.explain.file_totem'
/** With transport iba: the RingReadings, which unlike the cfg service are available while no ring forms. */
export const EXPLAIN_RINGS = 'stats.explain.rings'
/** The key for MTU findings. Its value is an MtuReport. */
export const EXPLAIN_MTU = 'stats.explain.mtu'
/** A SickReport. */
export const EXPLAIN_SICK = 'stats.explain.sick'
/** The AvoidedLinks of knet. */
export const EXPLAIN_AVOIDED = 'stats.explain.avoided_links'
/** A FormingRing, or null if no ring is forming. */
export const EXPLAIN_FORMING = 'stats.explain.forming'

/** The key in the configuration map that holds a node's name while that does not resolve. */
export function unresolvedKey(nodeId: number): string {
  return `runtime.unresolved.${nodeId}`
}
