// The interfaces between a service, the executive and the ring.

import type { ServiceWire } from '../../base/wire/service-wire.js'
import type { SyncSteps } from '../sync/types.js'
import type { ConfigurationChange } from '../totem/types.js'
import type { LibraryInterface } from './library.js'

/** The handler of one cluster message type. Its index in the service's table is its function number on the wire. */
export interface RingHandler {
  readonly name: string
  /** The minimum message length. Shorter messages are dropped before `receive` is called. */
  readonly minLength: number
  /**
   * Handles a message, header first, in total order; a node's own messages arrive the same way. `little` is the
   * message's byte order. The bytes are valid only during the call and must not be modified, because the ring may
   * retransmit the frame.
   */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void
  /** Handles the same message if another node has sent it directly. Without this function, it is dropped. */
  readonly receiveDirect?: RingHandler['receive'] | undefined
}

export interface Service {
  readonly id: number
  /** Name for logs and for the list of services. */
  readonly name: string
  /** The shutdown priority. Services with a higher value stop first. */
  readonly priority: number
  readonly handlers: readonly RingHandler[]
  /** The service's synchronisation steps, or null if it has none. */
  readonly sync: SyncSteps | null
  /** The service's client interface. If omitted, no IPC socket is opened for it. */
  readonly library?: LibraryInterface
  configurationChanged?(change: ConfigurationChange): void
  /** Called when every node has the messages up to `position`; see TotemUpper. */
  safeReached?(position: number): void
  awaitsSafe?(): boolean
  /** Called when the rounds up to this one are complete; see FastPathPort. */
  roundCompleted?(round: number): void
  /** Called just before the node starts looking for peers. Messages sent here are delivered in its first ring. */
  start?(): void
  /** Returns when `expire` is next due, in ms, or Infinity if never. */
  nextDeadline?(): number
  /** Runs any timers that are due. It may also be called before the deadline. */
  expire?(now: number): void
  /** Called before a clean shutdown, so that the service can send its final messages. */
  exit?(): void
  /** After `exit`, returns whether the service's final messages have been delivered. */
  exited?(): boolean
}

/** Communication without the token. Use the methods only while `isFastPathOn`. */
export interface FastPathPort {
  /** False during a synchronisation. */
  readonly isFastPathOn: boolean
  /** Asks all members whether they are still in this ring. Returns a rising id. A ring change abandons the round. */
  startRound(): number
  /** Sends a short message to the other members. It is unordered, and may be lost or duplicated. */
  sendDirect(buf: Uint8Array, off: number, len: number): void
}

/**
 * The interface through which a service sends to the ring. A message starts with a 3.x header, with its id and size
 * filled in. A message that the ring's protocol version lacks is discarded and reported as sent.
 */
export interface RingPort {
  readonly nodeId: number
  /** Describes how the ring's protocol version differs from 3.x. */
  readonly wire: ServiceWire
  /** The byte order in which this node writes its messages. */
  readonly littleEndian: boolean
  /** The position in the ring's total order of the current or most recently delivered message. */
  readonly position: number
  /** While a message of this node is delivered: the nodes that lack it, because they joined after its first frame. */
  readonly lateJoiners?: readonly number[]
  readonly fastPath?: FastPathPort
  /**
   * Sends an ordinary message given in two parts. Returns false if the queue is full or a synchronisation is running;
   * the request must then be retried after the executive's `ready` callback.
   */
  send(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): boolean
  /** Sends a synchronisation message. Returns false if the queue is full. */
  sendInSync(buf: Uint8Array, off: number, len: number): boolean
  /** Sends a message that its caller cannot retry. It is held until it can be sent. */
  sendSurely(buf: Uint8Array, off: number, len: number): void
  /** Requests the token, so that a synchronisation waiting for this service polls it again. */
  requestToken(): void
}
