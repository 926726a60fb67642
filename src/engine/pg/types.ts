// The interfaces of message packing and reassembly: the ring's send queue below (FrameQueue), and one message receiver
// per group above.

import type { Frame, FramePool } from '../totem/frame.js'

/** The send queue that the single-ring state machine provides to the packer. */
export interface FrameQueue {
  /** Pool of frames; a payload goes at `frame.off + headerLength`, and `frame.len` counts the header too. */
  readonly pool: FramePool
  /** The byte order in which this node writes. */
  readonly littleEndian: boolean
  /** Length of the multicast header: 45 in 3.x. */
  readonly headerLength: number
  /** Size of one send queue in frames. */
  readonly queueSize: number
  /** The position in the ring's total order of the current or most recently delivered packet. */
  readonly position: number
  /** Returns the number of free slots in the active send queue (size - used - 2). */
  available(): number
  /** Queues a filled frame for the next token visit and takes ownership of it. */
  queue(frame: Frame): void
  /** Signals that this node has data to send, or needs a visit of the token (spec: totem 4.8). */
  requestToken(messageBytes?: number): void
  /** Ends the transitional phase and resumes sending from the regular queue (spec: totem 10.4). */
  transitionalAck(): void
}

/** The groups that messages are addressed to, as bits of a mask. */
export const GroupBits = { services: 1, sync: 2, ykd: 4, syncV2: 8 } as const
export type GroupBit = (typeof GroupBits)[keyof typeof GroupBits]

/** Receives the messages addressed to one group. */
export interface GroupReceiver {
  /**
   * Delivers a complete message in total order, without its group header. `little` is the sender's byte order. The
   * bytes are valid only during the call and must not be modified, because the ring may retransmit the frame.
   */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void
}

export interface GroupReceivers {
  services: GroupReceiver
  readonly sync: GroupReceiver
  /** The receiver for the ykd group. If undefined, its messages are dropped. */
  ykd: GroupReceiver | undefined
  /** The receiver for the syncv2 group, which only 1.4 rings use. */
  readonly syncV2?: GroupReceiver | undefined
}
