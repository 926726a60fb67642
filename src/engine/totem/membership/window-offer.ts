// Negotiates a larger flow control window than C nodes use. Each member updates the commit token with the number of
// members that have made an offer, and the smallest offer. Both are stored in `retrans_flg`, which the C engine sets to
// 0 and never reads (spec: totem 2.7). A ring that includes a C node therefore keeps the configured window. The same
// field counts the members that offer forwarding (../ordering/forwarding.ts), and announces token parking and queries.

import type { CommitToken } from '../../../base/wire/generation.js'
import type { TotemParameters } from '../parameters.js'
import type { TotemLower } from '../types.js'

/** The number of bits for the member count, which is at most 384. The offer is stored above them. */
const MEMBER_BITS = 9
const MEMBERS_MASK = (1 << MEMBER_BITS) - 1
/** The mask of the offered window. */
const WINDOW_MASK = 0xfff
/** The position of the count of forwarding offers. Older releases leave it unchanged, or clear it. */
const FORWARDING_SHIFT = 21
/** Set by the representative, which has the joins of all members. Another member may have missed some. */
export const PARKING_FLAG = 1 << 30
/** Likewise: all members answer queries. */
export const QUERIES_FLAG = 1 << 31
/** The receive buffer space used per frame byte, including the kernel's overhead. */
const BUFFERED_PER_BYTE = 1.5

/** The largest window that can be offered. */
export const WINDOW_OFFER_MAX = WINDOW_MASK

/** Returns this node's window offer, limited to what its receive buffers hold, because drops cause retransmissions. */
export function ownOffer({ windowOffer, windowSize, netMtu }: TotemParameters, lower: TotemLower): number {
  if (windowOffer === 0) return 0
  const held = Math.floor((lower.receiveRoom?.() ?? Number.POSITIVE_INFINITY) / (BUFFERED_PER_BYTE * netMtu))
  return Math.max(windowSize, Math.min(windowOffer, held))
}

/** Adds this node's offer, in messages per rotation, to the commit token. With 0, no node uses a larger window. */
export function offerWindow(token: CommitToken, offer: number): void {
  if (offer === 0) return
  const members = token.retransFlag & MEMBERS_MASK
  const smallest = (token.retransFlag >>> MEMBER_BITS) & WINDOW_MASK
  const window = members === 0 ? Math.min(offer, WINDOW_OFFER_MAX) : Math.min(smallest, offer)
  const others = token.retransFlag & (QUERIES_FLAG | PARKING_FLAG | (MEMBERS_MASK << FORWARDING_SHIFT))
  token.retransFlag = others | (window << MEMBER_BITS) | ((members + 1) & MEMBERS_MASK)
}

/** Returns the flow control window agreed in a completed commit token, or 0 if the members have not agreed on one. */
export function agreedWindow(token: CommitToken): number {
  if ((token.retransFlag & MEMBERS_MASK) !== token.members.length) return 0
  return (token.retransFlag >>> MEMBER_BITS) & WINDOW_MASK
}

export function offerForwarding(token: CommitToken): void {
  token.retransFlag = (token.retransFlag + (1 << FORWARDING_SHIFT)) | 0
}

export function isForwardingAgreed(token: CommitToken): boolean {
  // rule: all-members-offer-forwarding
  return ((token.retransFlag >>> FORWARDING_SHIFT) & MEMBERS_MASK) === token.members.length
}
