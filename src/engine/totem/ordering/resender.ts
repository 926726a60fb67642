// Retransmits frames, in parts if the network loses packets. A frame of 64 KiB needs 45 packets, and at 10 % loss only
// one attempt in 100 delivers them all. A receiver keeps parts (frame-parts.ts) between attempts, and needs a few.
// In: frames to retransmit. Out: multicasts. Rings with a C daemon or an older release use whole frames.

import type { CommitToken } from '../../../base/wire/generation.js'
import { writeTarget } from '../../../base/wire/generation3.js'
import type { RingEnvironment } from '../environment.js'
import type { Frame } from '../frame.js'
import type { EarlyRepeats } from './early-repeats.js'
import { FrameParts, PACKET_PART_BYTES } from './frame-parts.js'

/** A frame of fewer parts usually arrives whole. */
const PARTS_MIN = 3

export class Resender {
  readonly #environment: RingEnvironment
  readonly #repeats: EarlyRepeats
  readonly #parts = new FrameParts()
  #isAgreed = false

  constructor(environment: RingEnvironment, repeats: EarlyRepeats) {
    this.#environment = environment
    this.#repeats = repeats
  }

  /** Starts a new ring, from its completed commit token. */
  begin(token: CommitToken): void {
    // rule: all-members-read-parts
    this.#isAgreed = token.partReaders === token.members.length
  }

  send(frame: Frame): void {
    const { lower, nodeId } = this.#environment
    const count = Math.ceil(frame.len / PACKET_PART_BYTES)
    // rule: retransmit-in-parts
    if (!this.#isAgreed || count < PARTS_MIN || !this.#repeats.losesTokens) {
      lower.multicast(frame.buf, frame.off, frame.len, false)
      return
    }
    for (let i = 0; i < count; i++) {
      const { buf, off, len } = this.#parts.cut(frame, i, count)
      // A part needs a target. Naming the sender keeps the receivers from forwarding it.
      writeTarget(buf, off, nodeId)
      lower.multicast(buf, off, len, false)
    }
  }
}
