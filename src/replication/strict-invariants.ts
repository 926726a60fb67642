// Tests and campaigns set this variable, so that an invariant which production only logs fails them.

export const STRICT_VARIABLE = 'COROSYNC_STRICT_INVARIANTS'

export function hasStrictInvariants(): boolean {
  return process.env[STRICT_VARIABLE] === '1'
}
