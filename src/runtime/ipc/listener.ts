// The interface between the IPC server and the listeners that bring it connections: that of libqb IPC, and that of the
// stream socket.

import type { LogLevel } from '../../base/log-types.js'
import type { Connection, ConnectionOwner } from './connection.js'
import type { ServiceState } from './service-state.js'

/**
 * The largest message size that a client is granted; libraries request 1 MiB. With libqb IPC, three rings of the
 * granted size are allocated at once.
 */
export const MAX_IPC_MESSAGE_BYTES = 16 * 2 ** 20
/** Clients send their handshake at once. The timeout limits how long an idle one occupies a descriptor. */
export const HANDSHAKE_TIMEOUT_MS = 5000
/** Maximum pending handshakes. Beyond it the oldest is closed, so that idle clients cannot lock out others. */
export const HANDSHAKES_MAX = 256

export interface IpcListener {
  /** Opens the socket of one service. Throws if its clients could not connect. */
  open?(state: ServiceState): void
  /** Called before the connections of a service are closed. */
  close?(state: ServiceState): void
  /** Called when the server closes all services. */
  stop?(): void
  /** Called at the start of the server's turn. */
  work?(now: number): void
  /** When `work` is due even without events. */
  nextDeadline?(): number
}

export interface ListenerHost extends ConnectionOwner {
  /** Undefined unless the service is open. */
  service(name: string): ServiceState | undefined
  nextSerial(): number
  /** Takes a connection whose handshake is complete. */
  add(connection: Connection): void
  /** Logs with a rate limit. */
  log(level: LogLevel, message: string): void
}
