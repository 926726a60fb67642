// The receive path of knet on real sockets: reads pending messages, splits coalesced datagrams, and passes each to the
// endpoint with its source address as text. The endpoint does the access control.

import { Errno } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { sockaddrPort } from '../../../base/sys/sockaddr.js'
import { isDeathNotice } from '../../../base/wire/death-notice.js'
import type { KnetEndpointApi } from '../../../engine/knet/types.js'
import { isForListener, type PeerListener } from '../../net/peer-transport.js'
import type { Batch } from '../../net/socket-types.js'
import { SourceTexts } from '../../net/source-texts.js'
import type { TransportStats } from '../../net/stats.js'
import type { KnetErrors } from './knet-errors.js'
import type { TransportEnvironment } from './transport.js'

/** Messages taken per system call; each may hold up to 64 datagrams. */
const BATCH_MESSAGES = 16
/** Calls per readable socket and turn, so that other links and other work get their share. */
const ROUNDS_PER_TURN = 4

export interface KnetReceiverOptions {
  readonly endpoint: Pick<KnetEndpointApi, 'receive'>
  readonly errors: KnetErrors
  readonly stats: TransportStats
  readonly host: TransportEnvironment
  /** Receives death notices. They bypass knet, because the process that sends them has no encryption key. */
  readonly deathNotice: (now: number, buf: Uint8Array, off: number) => void
  /** Whether input is paused, so that reading must stop. */
  readonly holding: () => boolean
}

export class KnetReceiver {
  peers: PeerListener | undefined
  readonly #options: KnetReceiverOptions
  readonly #batch: Batch
  readonly #sources = new SourceTexts()

  constructor(options: KnetReceiverOptions) {
    this.#options = options
    this.#batch = options.host.sockets.batch(BATCH_MESSAGES)
  }

  /** The receive buffer, which is accessed at every turn. */
  get arena(): NativeMemory {
    return this.#batch.slab
  }

  /** Reads the socket whenever it is readable, until it is removed from the loop. */
  listen(fd: number): void {
    const { host, errors } = this.#options
    host.addFd(fd, Epoll.IN, (_now, events) => {
      if ((events & Epoll.ERR) !== 0) errors.take(fd)
      this.read(fd, ROUNDS_PER_TURN)
    })
  }

  /** Reads pending datagrams, with at most `rounds` system calls. */
  read(fd: number, rounds: number): void {
    const { stats, errors, holding } = this.#options
    const batch = this.#batch
    for (let round = 0; round < rounds; round++) {
      stats.receiveCalls++
      const count = batch.receive(fd)
      if (count === 0 || count === -Errno.EAGAIN) return
      // A queued error about an earlier send makes the receive call fail.
      if (count < 0) errors.take(fd)
      else this.#hand(count)
      if ((count >= 0 && count < batch.size) || holding()) return
    }
  }

  #hand(count: number): void {
    const { stats, endpoint, host, deathNotice } = this.#options
    const batch = this.#batch
    const { bytes } = batch.slab
    const now = host.clock()
    for (let i = 0; i < count; i++) {
      const length = batch.length(i)
      if (batch.truncated(i)) {
        stats.truncated++
        continue
      }
      if (length === 0) {
        stats.empty++
        continue
      }
      const from = this.#sources.of(batch.sources.bytes, batch.sourceOffset(i))
      const segment = batch.segmentOf(i) || length
      const start = batch.offset(i)
      for (let at = 0; at < length; at += segment) {
        const size = Math.min(length - at, segment)
        stats.receivedDatagrams++
        stats.receivedBytes += size
        if (isDeathNotice(bytes, start + at, size)) deathNotice(now, bytes, start + at)
        else if (isForListener(this.peers, bytes, start + at, size)) {
          const port = sockaddrPort(batch.sources.bytes, batch.sourceOffset(i))
          this.peers!.sideDatagram(now, bytes.subarray(start + at, start + at + size), from, port)
        } else endpoint.receive(now, bytes, start + at, size, from)
      }
    }
  }
}
