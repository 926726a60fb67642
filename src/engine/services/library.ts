// A service's interface to clients: requests, responses and events (libqb IPC; spec: ipc 6 and 13, services 1.2 and
// 1.4). In: client messages, header first, in host byte order (little-endian). Out: responses and events. It is
// independent of the transport, which may be shared memory, a socket or a test.

/** Client memory that a service can read. The client can modify it at any time. */
export interface SharedBuffer {
  readonly bytes: Uint8Array
  /** The number of bytes that the client can write; `bytes` may be longer. */
  readonly length: number
  release(): void
}

/** One client's connection to one service. */
export interface Client {
  /**
   * The connection's id in the statistics. It is unique until the daemon restarts, and higher for newer connections.
   */
  readonly serial: number
  /** The client's credentials at the time it connected. */
  readonly pid: number
  readonly uid: number
  readonly gid: number
  /** If true, a pid in a request must not affect another client. Over libqb IPC it can, as in the C daemon. */
  readonly actsOnlyForItself?: boolean
  /**
   * Responds to the oldest pending request, during its handler or later. The bytes are copied. Every request except
   * silent ones needs exactly one response, no longer than specified, because clients read it into a fixed-size
   * structure. Does nothing if the client has disconnected.
   */
  respond(buf: Uint8Array, off: number, len: number): void
  /**
   * Sends an event given in two parts, which are copied. Events keep their order and are queued while the client is not
   * reading. Does nothing if the client has disconnected.
   */
  notify(head: Uint8Array, headOff: number, headLen: number, body: Uint8Array, bodyOff: number, bodyLen: number): void
  /**
   * Like `notify`, for an immutable event that goes to many clients. It may be retained without copying and, under
   * heavy output, be written in a later loop iteration.
   */
  notifyShared(event: Uint8Array): void
  /**
   * Maps the first `length` bytes of a file that the client created for CPG zero copy, and unlinks the file. Returns
   * undefined on failure. Transports without shared files omit this method.
   */
  share?(path: string, length: number): SharedBuffer | undefined
  /**
   * The file names of the shared libraries in the client's process; none if the daemon cannot see that process.
   * Transports that C corosync's libraries do not use omit this method.
   */
  libraries?(): readonly string[]
  /**
   * Closes the connection. The client can still read what was already sent, and `disconnected` is called afterwards.
   */
  drop(reason: string): void
}

/** The definition of one request type. Its index in the table is its request id. */
export interface LibraryRequest {
  readonly name: string
  /** The minimum request length. Shorter requests are rejected with INVALID_PARAM. */
  readonly minLength: number
  /** If true, the request is handled only while the ring accepts messages, and must otherwise be retried. */
  readonly flowControl: boolean
  /** If true, the request gets no response, not even an error. CPG multicasts are silent. */
  readonly silent?: boolean
  /**
   * Handles a request, which starts with its header and is valid only during the call. It may be in memory that the
   * client can modify at any time, so read each field once and validate that copy.
   */
  handle(client: Client, buf: Uint8Array, off: number, len: number): void
}

export interface LibraryInterface {
  /** The name of the service's IPC socket: cmap, cfg, cpg, quorum or votequorum. */
  readonly name: string
  readonly requests: readonly LibraryRequest[]
  /** If true, requests are also served while a ring forms and its services synchronise. */
  readonly servesDuringSync?: boolean
  /** Called when a client connects, before any of its requests. */
  connected(client: Client): void
  /** Called once when a client disconnects or is dropped. No requests follow. */
  disconnected(client: Client): void
}
