// How the members of a ring agree on a larger window than C nodes have. Each writes its offer into the commit token as
// it passes: the number of members that have offered, and the smallest offer. The field is `retrans_flg`, where the C
// engine writes 0 and never looks (spec: totem 2.7). So a ring with a C node in it keeps the configured window.

import type { CommitToken } from '../../base/wire/generation.js'
import type { TotemParameters } from './parameters.js'
import type { TotemLower } from './types.js'

/** Bits for the number of members, which is 384 at most. The offer stands above them. */
const MEMBER_BITS = 9
const MEMBERS_MASK = (1 << MEMBER_BITS) - 1
/** The bits above the window are free for later. */
const WINDOW_MASK = 0xfff
/** What a byte of a frame takes of a receive buffer: the kernel counts the memory around it, too. */
const BUFFERED_PER_BYTE = 1.5

/** The largest window that can be offered. */
export const WINDOW_OFFER_MAX = WINDOW_MASK

/** No more than the receive buffers hold: what they drop has to be sent again. */
export function ownOffer({ windowOffer, windowSize, netMtu }: TotemParameters, lower: TotemLower): number {
  if (windowOffer === 0) return 0
  const held = Math.floor((lower.receiveRoom?.() ?? Number.POSITIVE_INFINITY) / (BUFFERED_PER_BYTE * netMtu))
  return Math.max(windowSize, Math.min(windowOffer, held))
}

/** `offer`: messages on the ring during one rotation; 0: none, so nobody uses a larger window. */
export function offerWindow(token: CommitToken, offer: number): void {
  if (offer === 0) return
  const members = token.retransFlag & MEMBERS_MASK
  const smallest = (token.retransFlag >>> MEMBER_BITS) & WINDOW_MASK
  const window = members === 0 ? Math.min(offer, WINDOW_OFFER_MAX) : Math.min(smallest, offer)
  token.retransFlag = (window << MEMBER_BITS) | ((members + 1) & MEMBERS_MASK)
}

/** The window of the ring that a complete token forms; 0 if the members have not agreed on one. */
export function agreedWindow(token: CommitToken): number {
  if ((token.retransFlag & MEMBERS_MASK) !== token.members.length) return 0
  return (token.retransFlag >>> MEMBER_BITS) & WINDOW_MASK
}
