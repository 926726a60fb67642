// The edges of packing and reassembly: the queue of the ring below (FrameQueue), and the receivers of messages above,
// one for each group.

import type { Frame, FramePool } from '../totem/frame.js'

/** What the single-ring machine offers to whoever fills its frames. */
export interface FrameQueue {
  /** Pool of frames; a payload goes at `frame.off + headerLength`, and `frame.len` counts the header too. */
  readonly pool: FramePool
  /** The byte order in which this node writes. */
  readonly littleEndian: boolean
  /** Length of the multicast header: 45 in 3.x. */
  readonly headerLength: number
  /** Size of one send queue in frames. */
  readonly queueSize: number
  /** The place in the order of the ring of the packet delivered last, or being delivered. */
  readonly position: number
  /** Free places in the send queue in use (size - used - 2). */
  available(): number
  /** Queues a filled frame for the next token; ownership passes. */
  queue(frame: Frame): void
  /** Somebody wants the token: cancels a hold if there is one (spec: totem 4.8). */
  requestToken(): void
  /** Ends the transitional phase: sending goes on from the ordinary queue (spec: totem 10.4). */
  transitionalAck(): void
}

/** The groups that messages are addressed to, as bits of a mask. */
export const GroupBits = { services: 1, sync: 2, ykd: 4, syncV2: 8 } as const
export type GroupBit = (typeof GroupBits)[keyof typeof GroupBits]

/** Takes the messages to one group. */
export interface GroupReceiver {
  /**
   * A whole message in total order, without its group header. `little` is the byte order in which its origin wrote it.
   * The bytes are valid for the length of the call and must not be changed: the ring may have to send the frame again
   * as it is.
   */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void
}

export interface GroupReceivers {
  readonly services: GroupReceiver
  readonly sync: GroupReceiver
  /** Undefined where nobody listens to this group; its messages are dropped. */
  ykd: GroupReceiver | undefined
  /** On rings of 1.4 only. */
  readonly syncV2?: GroupReceiver | undefined
}
