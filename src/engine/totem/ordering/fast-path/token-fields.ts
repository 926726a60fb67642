// The fast path's fields in `retrans_flg` of a token, which only RECOVERY and forwarding use otherwise. The C engine
// and older releases pass these bits on unread, or clear them.
//
//   bit 4  ON   |   bit 5  PARKING   |   bits 16 to 22  count   |   bits 23 to 29  borrower

/** All members have agreed to the fast path in the last rotation. */
export const ON_FLAG = 1 << 4
/** The representative will hold this token when it returns, unless a member clears the flag. */
export const WILL_PARK_FLAG = 1 << 5
/** The number of members that have agreed in this rotation. */
export const COUNT_SHIFT = 16
/** The ring position of the member that may be using a loan, or 0. The representative, at position 0, has none. */
export const BORROWER_SHIFT = 23
const FIELD_MASK = 0x7f
export const BORROWER_BITS = FIELD_MASK << BORROWER_SHIFT
export const FAST_PATH_BITS = ON_FLAG | WILL_PARK_FLAG | (FIELD_MASK << COUNT_SHIFT) | BORROWER_BITS

export function fieldAt(flags: number, shift: number): number {
  return (flags >>> shift) & FIELD_MASK
}
