// A client's handle on the stream socket, as a connection of the IPC server (spec: stream-socket 5 and 7). In: the
// readiness of its two sockets. Out: level notices. Its queues and limits are those of every connection.

import { LEVEL_WITHOUT_MULTICASTS } from '../../../base/wire/ipc-transport.js'
import { encodeLevelNotice, LEVEL_STOPPING } from '../../../base/wire/stream-socket.js'
import { type AdmittedClient, Connection, type ConnectionOwner } from '../connection.js'
import type { ByteStream } from './byte-stream.js'
import { StreamEndpoint } from './endpoint.js'

export class StreamConnection extends Connection {
  readonly actsOnlyForItself = true
  readonly #host: ConnectionOwner
  readonly #endpoint: StreamEndpoint
  #shownLevel = 0

  constructor(
    host: ConnectionOwner,
    client: AdmittedClient,
    requests: ByteStream,
    events: ByteStream,
    maxMessage: number,
  ) {
    const endpoint = new StreamEndpoint(requests, events, maxMessage)
    super(host, client, endpoint)
    this.#host = host
    this.#endpoint = endpoint
    requests.onReady = () => {
      endpoint.flushResponses()
      this.requestReady()
    }
    events.onReady = now => {
      endpoint.flushEvents()
      this.eventsRead(now)
    }
    endpoint.watchRequests(true)
  }

  override takeRequests(): boolean {
    const hasMore = super.takeRequests()
    if (this.#endpoint.isFinished) this.shutDown()
    return hasMore
  }

  announce(): void {
    if (this.open) this.#endpoint.flushEvents()
  }

  protected eventWritten(): void {
    if (!this.isOwing) this.#host.owing(this)
  }

  protected watchRequests(wanted: boolean): void {
    this.#endpoint.watchRequests(wanted)
  }

  /** The service's level needs no notice: its requests wait in the socket. */
  protected showLevel(_level: number, isRefusing: boolean): void {
    const level = this.isStopping ? LEVEL_STOPPING : isRefusing ? LEVEL_WITHOUT_MULTICASTS : 0
    if (level === this.#shownLevel || !this.#endpoint.isReceivingEvents) return
    this.#shownLevel = level
    const notice = encodeLevelNotice(level)
    if (this.#endpoint.respond(notice, 0, notice.length) === 'full') this.drop('does not read its responses')
  }

  protected closeSockets(): void {
    this.#endpoint.closeSockets()
  }
}
