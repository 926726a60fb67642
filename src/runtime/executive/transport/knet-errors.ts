// Collects the kernel's errors about knet paths: closed ports, missing routes and oversized packets (spec: knet 7.4).
// In: sockets that report errors, failed sends. Out: one report per path, deferred until the endpoint is not in the
// middle of an operation.

import { Errno } from '../../../base/sys/errno.js'
import { ERRORS_PER_TURN, type ErrorQueue } from '../../../base/sys/error-queue.js'
import type { KnetEndpointApi } from '../../../engine/knet/types.js'
import type { KnetPaths } from '../../net/knet-paths.js'
import type { SocketLayer } from '../../net/socket-types.js'

/** The report for a path that has no route. Any other value is the path's MTU. */
const NO_ROUTE = -1

export class KnetErrors {
  readonly #paths: KnetPaths
  readonly #linksOf: (fd: number) => readonly number[]
  readonly #queue: ErrorQueue | undefined
  readonly #news = new Map<number, number>()
  /** Paths whose destination port is closed, listed once per refusal, because only repeated refusals count. */
  readonly #refused: number[] = []
  #localMtu = 0

  /** `linksOf`: the links that use a socket. */
  constructor(sockets: SocketLayer, paths: KnetPaths, linksOf: (fd: number) => readonly number[]) {
    this.#queue = sockets.errorQueue()
    this.#paths = paths
    this.#linksOf = linksOf
  }

  get hasNews(): boolean {
    return this.#news.size > 0 || this.#refused.length > 0
  }

  /** Reads a socket's error queue. Returns false if it held no error about an earlier datagram. */
  take(fd: number): boolean {
    const queue = this.#queue
    let earlier = false
    for (let i = 0; i < ERRORS_PER_TURN && queue?.next(fd); i++) {
      if (queue.local) {
        this.#localMtu = queue.mtu
        continue
      }
      earlier = true
      const path = this.#paths.leadingTo(queue.destination.bytes, this.#linksOf(fd))
      if (path === undefined) continue
      if (queue.isRefusal) this.#refused.push(path)
      else if (queue.errno !== Errno.EMSGSIZE) this.#news.set(path, NO_ROUTE)
      // Not every router reports its MTU. In that case, the next path MTU discovery finds it.
      else if (queue.mtu > 0) this.#news.set(path, queue.mtu)
    }
    return earlier
  }

  /**
   * Returns and clears the MTU that the local kernel reported when it last rejected a datagram as too large; 0 if none.
   */
  takeLocalMtu(): number {
    const mtu = this.#localMtu
    this.#localMtu = 0
    return mtu
  }

  sendFailed(path: number, errno: number): void {
    if (errno === Errno.EMSGSIZE) {
      const mtu = this.takeLocalMtu()
      if (mtu > 0) this.#news.set(path, mtu)
    } else if (errno === Errno.ENETUNREACH || errno === Errno.EHOSTUNREACH || errno === Errno.ENETDOWN) {
      this.#news.set(path, NO_ROUTE)
    }
  }

  tell(now: number, endpoint: KnetEndpointApi): void {
    for (const [path, mtu] of this.#news) {
      if (mtu === NO_ROUTE) endpoint.pathRefused(now, path, 'no-route')
      else endpoint.pathShrunk(now, path, mtu)
    }
    this.#news.clear()
    for (const path of this.#refused.splice(0)) endpoint.pathRefused(now, path, 'unreachable')
  }
}
