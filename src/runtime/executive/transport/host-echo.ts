// Pings the hosts of other nodes with ICMP echo. A kernel replies even while its daemon is paused. In: node ids. Out:
// the time of each host's last reply. Sockets are opened on first use.

import { randomBytes } from 'node:crypto'
import { EchoSocket } from '../../../base/sys/echo-socket.js'
import { SysError } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import { isShortage } from '../../../base/sys/shortage.js'
import { readU32, writeU32 } from '../../../base/wire/cursor.js'
import { parseIp } from '../../../engine/config/ip.js'
import { scopeOf } from '../../net/host-addresses.js'
import type { TransportEnvironment } from './transport.js'

/** A request holds random bytes that distinguish it from other processes' requests, then the node id. */
const MARK_BYTES = 8
const DATA_BYTES = MARK_BYTES + 4

export class HostEcho {
  readonly #host: TransportEnvironment
  readonly #ownNodeId: number
  readonly #addressesOf: (nodeId: number) => readonly string[]
  /** The ICMP sockets by address family; null if this process may not open one. */
  readonly #sockets = new Map<4 | 6, EchoSocket | null>()
  /** The time of the last reply from each node that was pinged. */
  readonly #answeredAt = new Map<number, number>()
  #data: Uint8Array | undefined

  constructor(host: TransportEnvironment, ownNodeId: number, addressesOf: (nodeId: number) => readonly string[]) {
    this.#host = host
    this.#ownNodeId = ownNodeId
    this.#addressesOf = addressesOf
  }

  /** Pings every address of the node. */
  ask(nodeId: number): void {
    if (!this.#host.sockets.isNative) return
    this.#data ??= randomBytes(DATA_BYTES)
    writeU32(this.#data, MARK_BYTES, nodeId, true)
    const own = this.#addressesOf(this.#ownNodeId)
    for (const [link, text] of this.#addressesOf(nodeId).entries()) {
      const address = parseIp(text)
      if (address === undefined) continue
      this.#answeredAt.set(nodeId, this.answeredAt(nodeId))
      const socket = this.#socket(address.family)
      // A host that could not be asked must not count as silent.
      if (socket === undefined) this.#answeredAt.set(nodeId, this.#host.clock())
      socket?.send(address.bytes, scopeOf(own[link] ?? ''), this.#data)
    }
  }

  answeredAt(nodeId: number): number {
    // A host that cannot be pinged must not count as silent.
    if (!this.#host.sockets.isNative) return this.#host.clock()
    return this.#answeredAt.get(nodeId) ?? Number.NEGATIVE_INFINITY
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket?.close()
    this.#sockets.clear()
  }

  /** Null if this process may not ping, and undefined while it has no free descriptor. */
  #socket(family: 4 | 6): EchoSocket | null | undefined {
    const socket = this.#sockets.has(family) ? this.#sockets.get(family) : this.#open(family)
    if (socket !== undefined) this.#sockets.set(family, socket)
    return socket
  }

  #open(family: 4 | 6): EchoSocket | null | undefined {
    try {
      const socket = new EchoSocket(family)
      this.#host.addFd(socket.fd, Epoll.IN, now => this.#read(socket, now))
      return socket
    } catch (error) {
      if (!(error instanceof SysError)) throw error
      if (isShortage(error)) return undefined
      this.#host.log(
        'warning',
        'TOTEM',
        `Cannot send ICMP echo requests (${error.message}), so totem.remove_silent_hosts also removes paused daemons. ` +
          'Give this process CAP_NET_RAW, or add its group to net.ipv4.ping_group_range.',
      )
      return null
    }
  }

  #read(socket: EchoSocket, now: number): void {
    for (const data of socket.replies()) {
      if (data.length !== DATA_BYTES || data.some((byte, i) => i < MARK_BYTES && byte !== this.#data?.[i])) continue
      const nodeId = readU32(data, MARK_BYTES, true)
      if (this.#answeredAt.has(nodeId)) this.#answeredAt.set(nodeId, now)
    }
  }
}
