// The interface of a connection's transport: requests one at a time, responses and events. The transports are the
// stream socket, and those of libqb IPC: shared memory or datagram sockets, which also show the flow-control level.

import { Errno, type SysError } from '../../base/sys/errno.js'
import type { Connected } from '../../base/wire/ipc-transport.js'
import type { PrivateDirectory } from './private-directory.js'
import type { Credentials } from './types.js'

/** `full`: nothing was sent, try again later. `failed`: the connection is broken. */
export type SendResult = 'sent' | 'full' | 'failed'

export interface IpcEndpointOptions {
  /** The directory of this connection. The endpoint creates its files there, and removes it when it is closed. */
  readonly directory: PrivateDirectory
  readonly service: string
  readonly program: Credentials
  /** Agreed size of messages, in each direction. */
  readonly maxMessage: number
  /** The initial flow-control level. */
  readonly level: number
  readonly serial: number
}

export interface IpcEndpoint {
  /** The request that `next` showed; valid until `reclaim` or `unread`. */
  readonly bytes: Uint8Array
  readonly off: number
  readonly len: number
  /** Whether shared memory indicates a pending request. Makes no system call. */
  readonly hasRequest: boolean
  /** Exposes the next request. Returns false if there is none, or if the endpoint is broken (see `fault`). */
  next(): boolean
  reclaim(): void
  /** Instead of `reclaim`: makes `next` show the same request again. */
  unread(): void
  /** The way in which the client broke the endpoint; undefined while it is intact. */
  readonly fault: string | undefined
  respond(buf: Uint8Array, off: number, len: number): SendResult
  notify(
    head: Uint8Array,
    headOff: number,
    headLen: number,
    body: Uint8Array,
    bodyOff: number,
    bodyLen: number,
  ): SendResult
  /** Releases memory and descriptors, and removes the files that still exist. */
  close(): void
}

export interface LibqbEndpoint extends IpcEndpoint {
  /** The handshake response, which tells the client where the endpoint is. */
  readonly connected: Connected
  /** A descriptor that becomes readable for requests, besides the stream; -1 if there is none. */
  readonly requestFd: number
  /** The descriptor on which events are sent, writable when there is room for more; -1 if the transport needs none. */
  readonly eventFd: number
  /** Whether each event is announced by a byte on the stream. */
  readonly notifiesByStream: boolean
  setLevel(level: number): void
}

/**
 * Returns the negated errno of a failed node:fs or base/sys/ call, or -ENOMEM if a buffer could not be allocated.
 * Rethrows any other error.
 */
export function negativeErrno(error: unknown): number {
  if (error instanceof RangeError) return -Errno.ENOMEM
  const { errno } = error as Partial<SysError>
  if (!(error instanceof Error) || errno === undefined) throw error
  return -Math.abs(errno)
}
