// A connection of libqb IPC: watches its descriptors, and exchanges notification bytes on the setup socket (spec: ipc 9
// and 10.2). In: descriptor readiness. Out: those bytes. The messages themselves pass through the endpoint.

import { readFileSync } from 'node:fs'
import { Epoll } from '../../base/sys/layout.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import {
  discardNotifications,
  isRetry,
  NOTIFICATION_BYTES_MAX,
  PollFor,
  sendNotifications,
  waitReady,
} from '../../base/sys/unix-socket.js'
import { type AdmittedClient, Connection, type ConnectionOwner } from './connection.js'
import type { LibqbEndpoint } from './endpoint.js'
import { openSharedFile, type SharedFile } from './shared-file.js'
import type { IpcLoop } from './types.js'

/**
 * While events are queued, notification bytes are split over at most this many send calls. The kernel signals a read
 * only once all bytes of one call are consumed, so splitting makes the signal come before the client has run out of
 * events.
 */
const CALLS_WHILE_WAITING = 4
/** The last part of a path in /proc/PID/maps. The kernel appends ` (deleted)` after a package upgrade. */
const MAPPED_LIBRARY = /(?<=\/)lib[^/\s]+(?=(?: \(deleted\))?$)/gm

export class LibqbConnection extends Connection {
  readonly #host: ConnectionOwner
  readonly #endpoint: LibqbEndpoint
  readonly #loop: IpcLoop
  readonly #fd: number
  /** Whether the loop watches the endpoint's request descriptor. */
  #listening = true
  /** Notification bytes still to be sent to the client, one per event in its ring. */
  #owedBytes = 0
  /** True while the stream socket is full; the loop reports when it is writable again. */
  #streamFull = false
  /** True while the client must read events before more can be sent. */
  #channelFull = false
  /** True while the loop reports, edge-triggered, that the client has read bytes. */
  #watching = false

  /** Throws SysError if the loop cannot listen to the descriptors, which stay open then. */
  constructor(host: ConnectionOwner, client: AdmittedClient, endpoint: LibqbEndpoint, loop: IpcLoop, fd: number) {
    super(host, client, endpoint)
    this.#host = host
    this.#endpoint = endpoint
    this.#loop = loop
    this.#fd = fd
    loop.addFd(fd, Epoll.IN, (now, events) => this.#streamReady(now, events))
    try {
      if (endpoint.requestFd >= 0) loop.addFd(endpoint.requestFd, Epoll.IN, () => this.requestReady())
      if (endpoint.eventFd >= 0) loop.addFd(endpoint.eventFd, Epoll.EDGE, now => this.eventsRead(now))
    } catch (error) {
      this.#leaveLoop()
      throw error
    }
  }

  share(path: string, length: number): SharedFile | undefined {
    try {
      return openSharedFile(path, length, this)
    } catch (error) {
      this.#host.refusedFile(this, (error as Error).message)
      return undefined
    }
  }

  libraries(): readonly string[] {
    try {
      return readFileSync(`/proc/${this.pid}/maps`, 'latin1').match(MAPPED_LIBRARY) ?? []
    } catch {
      // The process has exited, is in another pid namespace, or belongs to a user that this daemon may not inspect.
      return []
    }
  }

  announce(): void {
    if (!this.open || this.#streamFull) return
    const perCall = this.#channelFull ? Math.ceil(this.#owedBytes / CALLS_WHILE_WAITING) : this.#owedBytes
    while (this.#owedBytes > 0) {
      const sent = sendNotifications(this.#fd, Math.min(perCall, this.#owedBytes))
      if (sent < 0 && !isRetry(sent)) {
        this.shutDown()
        return
      }
      if (sent <= 0) {
        this.#streamFull = true
        this.#watch()
        return
      }
      this.#owedBytes -= sent
    }
    this.#host.announced(this)
  }

  override awaitRequest(ms: number): boolean {
    if (this.open && !this.hasRequest && waitReady(this.#fd, PollFor.READING, Math.ceil(ms * 1000))) {
      // The byte of an earlier request must not end the next wait too. The loop handles the end of the stream.
      if (discardNotifications(this.#fd) > 0) this.requestReady()
    }
    if (!this.hasRequest) return false
    this.requestSeen()
    return true
  }

  protected override responseWritten(): void {
    this.#host.answered(this)
  }

  protected showLevel(level: number): void {
    this.#endpoint.setLevel(level)
  }

  protected closeSockets(): void {
    this.#leaveLoop()
    closeFd(this.#fd)
    // libqb checks the level before the socket, so its client would get TRY_AGAIN for ever.
    if (this.isStopping) this.#endpoint.setLevel(0)
  }

  protected watchRequests(wanted: boolean): void {
    const { requestFd } = this.#endpoint
    if (requestFd < 0 || wanted === this.#listening) return
    this.#listening = wanted
    this.#loop.modifyFd(requestFd, wanted ? Epoll.IN : 0)
  }

  protected override eventsRead(now: number): void {
    super.eventsRead(now)
    if (this.open) this.#watch()
  }

  protected eventWritten(): void {
    if (!this.#endpoint.notifiesByStream) return
    // The notification byte is sent after the event, and those of one turn are batched.
    this.#owedBytes++
    if (!this.isOwing) this.#host.owing(this)
  }

  protected override setFull(full: boolean): void {
    this.#channelFull = full
    this.#watch()
  }

  /** Asks the loop to report when the client reads bytes, as long as output is blocked. */
  #watch(): void {
    const wanted = this.#streamFull || this.#channelFull
    if (wanted === this.#watching) return
    this.#watching = wanted
    const { eventFd } = this.#endpoint
    if (eventFd >= 0) this.#loop.modifyFd(eventFd, wanted ? Epoll.OUT | Epoll.EDGE : Epoll.EDGE)
    else this.#listenToStream()
  }

  #listenToStream(): void {
    this.#loop.modifyFd(this.#fd, this.#watching ? Epoll.IN | Epoll.OUT | Epoll.EDGE : Epoll.IN)
  }

  #streamReady(now: number, events: number): void {
    if ((events & Epoll.OUT) !== 0) {
      this.#streamFull = false
      this.eventsRead(now)
      if (!this.open) return
    }
    if ((events & (Epoll.IN | Epoll.HUP | Epoll.ERR)) === 0) return
    // Always drain notifications, whatever the rate: a client whose bytes are not read spins (spec: ipc 9).
    const received = discardNotifications(this.#fd)
    const ended = (events & Epoll.HUP) !== 0
    // The end of the stream, or ECONNRESET if the client left events unread.
    if (received <= 0 ? ended || !isRetry(received) : ended && this.#watching) {
      this.#farewell()
      return
    }
    if (received <= 0) return
    // More bytes may be pending, and edge-triggered polling would not report them again.
    if (received === NOTIFICATION_BYTES_MAX && this.#watching) this.#listenToStream()
    this.requestReady()
  }

  /** Handles a client that has disconnected. Its pending requests are still processed, up to one turn's quota. */
  #farewell(): void {
    this.requestSeen()
    this.takeRequests()
    this.shutDown()
  }

  #leaveLoop(): void {
    const { requestFd, eventFd } = this.#endpoint
    for (const fd of [this.#fd, requestFd, eventFd]) if (fd >= 0) this.#loop.removeFd(fd)
  }
}
