// The options and errors that all drivers share. A driver connects a node to a network.

import type { LogSink } from '../../base/log-types.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import type { TransportConfig } from './transport.js'

/** The network of the ring is unavailable: a socket cannot be bound, or an interface is missing. */
export class TransportError extends Error {
  readonly code = 'TRANSPORT'
  readonly exitCode = ExitCode.SOCKETS

  constructor(message: string) {
    super(message)
    this.name = 'TransportError'
  }
}

/** Stores the ring sequence number (RingIdFile, or memory if it need not survive a restart). */
export interface RingIdStore {
  /** The stored number at the start; 0 if there is none. */
  readonly sequence: number
  write(sequence: number): void
}

export interface DriverOptions {
  readonly transport: TransportConfig
  readonly ringId: RingIdStore
  readonly log: LogSink
  /** Called when the node asks to shut down. */
  readonly shutdownRequested: (reason: string) => void
  /** Milliseconds, monotonic; performance.now by default. */
  readonly clock?: () => number
}
