// Sends the probes of MTU searches as ICMP echo requests, which the kernel of any host answers whichever daemon runs
// there. They are fragmented, or not, as datagrams of udp and udpu are. In: probes. Out: calls for their answers.
// Sockets are open only between the first probe and `close`.

import { randomInt } from 'node:crypto'
import { EchoSocket } from '../../base/sys/echo-socket.js'
import { SysError } from '../../base/sys/errno.js'
import { Epoll } from '../../base/sys/layout.js'
import { readU32, writeU32 } from '../../base/wire/cursor.js'
import { parseIp } from '../../engine/config/ip.js'
import type { TransportEnvironment } from './transport/transport.js'

export const IP_PACKET_MAX = 65535
/** The IP and ICMP headers. */
const HEADER_BYTES = { 4: 28, 6: 48 } as const
/**
 * Offsets in an echo request: a random mark that distinguishes it from other processes' requests, the search id and the
 * round's size.
 */
const MARK = 0
const SEARCH = 4
const ROUND = 8
const FIELDS_BYTES = 12

export interface MtuProbe {
  /** The numeric IP address to probe. */
  readonly address: string
  /** The interface index for a link-local address. */
  readonly scope: number
  readonly search: number
  readonly roundBytes: number
  /** The size of the IP packet. */
  readonly bytes: number
}

export type ProbeAnswered = (search: number, roundBytes: number, bytes: number) => void

export interface MtuProber {
  /** Sends a probe. Send errors are ignored, and show as a missing reply. */
  send(probe: MtuProbe, answered: ProbeAnswered): void
  close(): void
}

export class MtuEcho implements MtuProber {
  readonly #host: Pick<TransportEnvironment, 'sockets' | 'addFd' | 'removeFd'>
  /** The ICMP sockets by address family; null if this process may not open one. */
  readonly #sockets = new Map<4 | 6, EchoSocket | null>()
  #mark = 0

  constructor(host: Pick<TransportEnvironment, 'sockets' | 'addFd' | 'removeFd'>) {
    this.#host = host
  }

  send({ address, scope, search, roundBytes, bytes }: MtuProbe, answered: ProbeAnswered): void {
    const ip = parseIp(address)
    if (ip === undefined || !this.#host.sockets.isNative) return
    if (this.#sockets.size === 0) this.#mark = randomInt(2 ** 32)
    if (!this.#sockets.has(ip.family)) this.#sockets.set(ip.family, this.#open(ip.family, answered))
    const data = new Uint8Array(bytes - HEADER_BYTES[ip.family])
    writeU32(data, MARK, this.#mark, true)
    writeU32(data, SEARCH, search, true)
    writeU32(data, ROUND, roundBytes, true)
    this.#sockets.get(ip.family)?.send(ip.bytes, scope, data)
  }

  close(): void {
    for (const socket of this.#sockets.values()) {
      if (socket === null) continue
      this.#host.removeFd(socket.fd)
      socket.close()
    }
    this.#sockets.clear()
  }

  #open(family: 4 | 6, answered: ProbeAnswered): EchoSocket | null {
    let socket: EchoSocket
    try {
      socket = new EchoSocket(family, IP_PACKET_MAX)
    } catch (error) {
      if (error instanceof SysError) return null
      throw error
    }
    this.#host.addFd(socket.fd, Epoll.IN, () => {
      for (const data of socket.replies()) {
        if (data.length < FIELDS_BYTES || readU32(data, MARK, true) !== this.#mark) continue
        answered(readU32(data, SEARCH, true), readU32(data, ROUND, true), data.length + HEADER_BYTES[family])
      }
    })
    return socket
  }
}
