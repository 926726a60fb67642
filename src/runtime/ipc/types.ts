// The interface between the IPC server and its owner (spec: ipc): the calls in both directions about clients and their
// requests. Only the owner knows the contents of requests, responses and events.

import type { SharedFile } from './shared-file.js'

/** The process and user of a client, at the time when it connected. */
export interface Credentials {
  /**
   * The client's pid; 0 if it is not visible from here, as in another container. Only uid and gid decide its access.
   */
  readonly pid: number
  /** Both ids are -1 on the portable engine, where the pid is only the client's claim. */
  readonly uid: number
  readonly gid: number
}

/** One client's connection to one service. */
export interface IpcConnection extends Credentials {
  /** An ascending number that is unique for the lifetime of the server. */
  readonly serial: number
  readonly service: string
  readonly serviceId: number
  /** Sends a copy of the response. Does nothing if the client has disconnected. */
  respond(buf: Uint8Array, off: number, len: number): void
  /** Sends a copy of an event of two parts. Events are queued in order while the client does not read. */
  notify(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void
  /** Sends an immutable event. Connections that must queue it keep a reference instead of a copy. */
  notifyShared(event: Uint8Array): void
  /**
   * Maps the first `length` bytes of a file that the client created for sharing, and unlinks it. Returns undefined on
   * failure. Only libqb IPC has it.
   */
  share?(path: string, length: number): SharedFile | undefined
  /** The file names of the shared libraries in the client's process. Only libqb IPC has it. */
  libraries?(): readonly string[]
  drop(reason: string): void
  readonly statistics: IpcStatistics
}

/** Counters of one connection (spec: ipc 13.5). */
export interface IpcStatistics {
  /** The client's process name, at most 15 characters; empty if it is unknown. */
  readonly processName: string
  /** 1 while events wait in memory. */
  queueing: number
  queued: number
  /** Counted by the owner: requests that were malformed or unknown, and requests refused because of overload. */
  invalidRequest: number
  overload: number
  sent: number
  requests: number
  responses: number
  dispatched: number
  sendRetries: number
  receiveRetries: number
  flowControl: number
  flowControlCount: number
}

/**
 * A service's rate, which sets the requests served per connection and turn, and the flow control level that clients see
 * (spec: ipc 12).
 */
export type IpcRate = 'fast' | 'normal' | 'slow' | 'off' | 'off2'

/** The owner's side. All calls come from within `IpcServer.work` or the handler of a descriptor. */
export interface IpcOwner {
  /** Returns 0 to accept the client, or the negative errno with which it is refused. */
  admit(service: string, program: Credentials): number
  connected(connection: IpcConnection): void
  /**
   * A request with a valid header: at least 16 bytes, and its size field is `len`. The bytes are valid during the call,
   * in memory that the client can change. Return false if the request cannot be accepted now because the cluster ring
   * is busy. It then waits in the endpoint, with all later requests of the connection, and is offered again after
   * `IpcServer.resume()`. So no accepted request is lost, and a client notices the delay when its own ring is full.
   */
  request(connection: IpcConnection, buf: Uint8Array, off: number, len: number): boolean
  /** Called once for each connection that was reported to `connected`. */
  disconnected(connection: IpcConnection): void
}

/** The loop that the server's descriptors are in (level-triggered; `Epoll.IN` and so on). */
export interface IpcLoop {
  addFd(fd: number, events: number, handler: (now: number, events: number) => void): void
  modifyFd(fd: number, events: number): void
  /** Called before the descriptor is closed. */
  removeFd(fd: number): void
}

/** Shared memory, or datagram sockets. */
export type IpcTransport = 'shm' | 'socket'
