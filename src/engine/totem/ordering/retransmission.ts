// Processes a token's retransmit list: resends the messages that other members lack, and requests those missing here
// (spec: totem 4.9).

import {
  copyRingId,
  type OrfToken,
  RETRANSMIT_ENTRIES_MAX,
  type RingId,
  sameRingId,
} from '../../../base/wire/generation.js'
import { seqLess } from '../sequence.js'
import type { Resender } from './resender.js'
import type { SortQueue } from './sort-queue.js'

/**
 * The retransmit requests that this node served at the last token visit. If one is repeated, the path to the requester
 * may be broken, so it stays in the token for one rotation to let another member serve it.
 */
export class Served {
  readonly #seqs = new Uint32Array(RETRANSMIT_ENTRIES_MAX)
  #count = 0
  readonly #now = new Uint32Array(RETRANSMIT_ENTRIES_MAX)
  #nowCount = 0

  has(seq: number): boolean {
    for (let i = 0; i < this.#count; i++) if (this.#seqs[i] === seq) return true
    return false
  }

  /** Returns the number of requests in the token that this visit will leave to other members. */
  countRequestedAgain(token: OrfToken): number {
    let count = 0
    for (let i = 0; i < token.retransmitCount; i++) if (this.has(token.retransmitSeqs[i] as number)) count++
    return count
  }

  add(seq: number): void {
    if (this.#nowCount < this.#now.length) this.#now[this.#nowCount++] = seq
  }

  visitEnds(): void {
    if (this.#nowCount > 0) this.#seqs.set(this.#now)
    this.#count = this.#nowCount
    this.#nowCount = 0
  }

  clear(): void {
    this.#count = 0
    this.#nowCount = 0
  }
}

/**
 * Retransmits the requested messages that this node has. Returns how many were sent, at most `allowed`.
 * Requests that no member can serve are removed, or they would fill the list for as long as the ring exists. These are
 * requests for another ring, for a number that was not sent yet, and for a message that all members have released.
 * Unless `onlyOf` is 0, only the messages of that node are sent.
 */
export function serveRequests(
  token: OrfToken,
  ring: RingId,
  queue: SortQueue,
  allowed: number,
  served: Served,
  resender: Resender,
  onlyOf: number,
): number {
  let sent = 0
  let kept = 0
  for (let i = 0; i < token.retransmitCount; i++) {
    const itemRing = token.retransmitRings[i] as RingId
    const seq = token.retransmitSeqs[i] as number
    if (!sameRingId(itemRing, ring) || !queue.inRange(seq) || seqLess(token.seq, seq)) continue
    if (sent < allowed && !served.has(seq)) {
      const frame = queue.get(seq)
      if (frame !== null && (onlyOf === 0 || frame.originNodeId === onlyOf)) {
        resender.send(frame)
        served.add(seq)
        sent++
        continue
      }
    }
    if (kept !== i) {
      copyRingId(itemRing, token.retransmitRings[kept] as RingId)
      token.retransmitSeqs[kept] = seq
    }
    kept++
  }
  token.retransmitCount = kept
  served.visitEnds()
  return sent
}

/** Requests the messages that have been missing here for `missCountConst` visits, and those up to `overdueSeq`. */
export function requestMissing(
  token: OrfToken,
  ring: RingId,
  queue: SortQueue,
  myAru: number,
  missCountConst: number,
  overdueSeq: number,
): void {
  if (!seqLess(myAru, token.seq)) return
  const span = (token.seq - myAru) >>> 0
  for (let i = 1; i <= /* rule: request-up-to-seq */ span && token.retransmitCount < RETRANSMIT_ENTRIES_MAX; i++) {
    const seq = (myAru + i) >>> 0
    if (!queue.inRange(seq)) return
    if (queue.has(seq)) continue
    if (queue.countMiss(seq) < /* rule: miss-count */ missCountConst && seqLess(overdueSeq, seq)) continue
    if (isListed(token, ring, seq)) continue
    // rule: request-names-ring
    copyRingId(ring, token.retransmitRings[token.retransmitCount] as RingId)
    token.retransmitSeqs[token.retransmitCount] = seq
    token.retransmitCount++
  }
}

function isListed(token: OrfToken, ring: RingId, seq: number): boolean {
  for (let i = 0; i < token.retransmitCount; i++) {
    if (token.retransmitSeqs[i] === seq && sameRingId(token.retransmitRings[i] as RingId, ring)) return true
  }
  return false
}
