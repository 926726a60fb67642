// The interface of the client's transport to a server. Shared memory, datagrams and the stream socket implement it.

/** A view of a received message, valid until the matching `releaseAnswer` or `releaseEvent` call. */
export interface ShownMessage {
  readonly buf: Uint8Array
  off: number
  len: number
}

export type ClientSendResult = 'sent' | 'busy' | 'lost'

export interface ClientTransport {
  /** Longest message that can be sent. */
  readonly maxMessage: number
  /** The server's level of flow control; 0 while it takes all requests. */
  readonly level: number
  /** True if responses arrive only through the event loop, so that spinning for one is useless. */
  readonly isAsynchronous?: boolean
  /** True while flushed requests have not left this process. */
  readonly isWriting?: boolean
  /**
   * Copies and sends a request of two parts. Returns `busy`, without sending, if there is no room or the server's flow
   * control level is between 1 and `threshold`.
   */
  send(
    head: Uint8Array,
    headLength: number,
    body: Uint8Array,
    bodyOffset: number,
    bodyLength: number,
    threshold: number,
  ): ClientSendResult
  /** Wakes the server for the requests so far; false if it has gone. Call it at once: a C server blocks until then. */
  flush?(): boolean
  /**
   * After `busy`: blocks for at most `waitUs` microseconds, and returns whether there may be room now. False if the
   * transport cannot tell.
   */
  awaitRoom(waitUs: number): boolean
  /** Returns the response, if available, blocking for at most `waitUs` microseconds (0: no blocking). */
  takeAnswer(waitUs: number): ShownMessage | undefined
  releaseAnswer(): void
  /** The oldest event, if there is one. */
  takeEvent(): ShownMessage | undefined
  releaseEvent(): void
  /**
   * Releases the transport's resources. If `serverGone` is set, the server will not remove the connection's files, so
   * the client does.
   */
  close(serverGone: boolean): void
}
