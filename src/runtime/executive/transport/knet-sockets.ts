// The sockets of knet: one for each local address and port, shared by links that have both in common (spec: knet 6.1).
// In: the local ends of paths. Out: bound sockets, immediately or after retries. Logs bind failures.

import type { LogSink } from '../../../base/log-types.js'
import { SysError } from '../../../base/sys/errno.js'
import { SocketOption } from '../../../base/sys/layout.js'
import { parseIp } from '../../../engine/config/ip.js'
import { KNET_PATHS_MAX, type LocalEnd } from '../../net/knet-paths.js'
import type { RingSocket, SocketLayer } from '../../net/socket-types.js'
import { RECEIVE_BUFFER_BYTES, TOKEN_PRIORITY } from '../../net/transport.js'

/** The retry interval for an address that is in use, for example by a daemon that is still exiting. */
const OPEN_PAUSE_MS = 1000
/** The value of IPTOS_LOWDELAY. */
const LOW_DELAY = 0x10

export interface KnetSocketsOptions {
  readonly sockets: SocketLayer
  readonly typeOfService: number
  readonly offload: boolean
  readonly log: LogSink
  readonly opened: (socket: KnetSocket) => void
  /** Called just before a socket is closed, to remove it from the poll set. */
  readonly closing: (socket: KnetSocket) => void
}

export interface KnetSocket {
  readonly fd: number
  /** The numbers of the knet links that use this socket. */
  links: readonly number[]
}

interface Place {
  ends: LocalEnd[]
  socket: RingSocket | undefined
  view: KnetSocket | undefined
  /** Why the socket could not be opened. It is logged once. */
  failure: string | undefined
}

export class KnetSockets {
  /** The socket descriptor of each path, or -1 if the path has no socket. */
  readonly fds = new Int32Array(KNET_PATHS_MAX).fill(-1)
  readonly #options: KnetSocketsOptions
  #places: ReadonlyMap<string, Place> = new Map()
  #nextTry = Number.POSITIVE_INFINITY

  constructor(options: KnetSocketsOptions) {
    this.#options = options
  }

  /** When `arrange` must be called again to retry a socket that could not be opened. */
  nextTry(): number {
    return this.#nextTry
  }

  /** The number of datagrams that the kernel dropped because the receive buffers were full. */
  get dropped(): number {
    return [...this.#places.values()].reduce((sum, { socket }) => sum + (socket?.dropped ?? 0), 0)
  }

  /** Why no link has a socket. Undefined if one has. */
  get failure(): string | undefined {
    const places = [...this.#places.values()]
    return places.some(({ socket }) => socket !== undefined) ? undefined : places[0]?.failure
  }

  get hasUnread(): boolean {
    return [...this.#places.values()].some(({ socket }) => socket?.hasUnread)
  }

  /** Opens and closes sockets to match these local ends. Sockets that are still needed stay open. */
  arrange(now: number, ends: readonly LocalEnd[]): void {
    const places = new Map<string, Place>()
    for (const end of ends) {
      const key = `${end.address} ${end.port}`
      let place = places.get(key)
      if (place === undefined) {
        place = this.#places.get(key) ?? { ends: [], socket: undefined, view: undefined, failure: undefined }
        place.ends = []
        places.set(key, place)
      }
      place.ends.push(end)
    }
    for (const [key, place] of this.#places) if (!places.has(key)) this.#close(place)
    this.#places = places
    this.#openAll(now)
  }

  /** Tries to open the sockets that are not open yet. */
  #openAll(now: number): void {
    this.#nextTry = Number.POSITIVE_INFINITY
    this.fds.fill(-1)
    for (const place of this.#places.values()) {
      if (place.socket === undefined) this.#open(place)
      if (place.socket === undefined) this.#nextTry = now + OPEN_PAUSE_MS
      else for (const { paths } of place.ends) for (const path of paths) this.fds[path] = place.socket.fd
      if (place.view !== undefined) place.view.links = linksOf(place)
    }
  }

  close(): void {
    for (const place of this.#places.values()) this.#close(place)
    this.#places = new Map()
    this.fds.fill(-1)
  }

  #open(place: Place): void {
    const { log, opened } = this.#options
    const [end] = place.ends
    if (end === undefined) return
    const { address, port } = end
    const where = `link=${linksOf(place).join()} address=${address} port=${port}`
    try {
      place.socket = this.#bound(end)
      place.view = { fd: place.socket.fd, links: linksOf(place) }
      opened(place.view)
    } catch (error) {
      if (!(error instanceof SysError)) throw error
      this.#close(place)
      const reason = error.message.replace(/^\w+: /, '')
      if (place.failure === undefined) {
        log('error', 'TOTEM', `knet_link_set_config failed: ${reason} ${where} retry=${OPEN_PAUSE_MS}ms`)
      }
      place.failure = `cannot open ${address} port ${port} (knet): ${reason}`
      return
    }
    if (place.failure !== undefined) log('notice', 'TOTEM', `The socket is open now. ${where}`)
    place.failure = undefined
  }

  #close(place: Place): void {
    if (place.socket === undefined || place.view === undefined) return
    this.#options.closing(place.view)
    place.socket.close()
    place.socket = undefined
    place.view = undefined
  }

  #bound({ address, port, scope }: LocalEnd): RingSocket {
    const ip = parseIp(address)
    if (ip === undefined) throw new TypeError(`'${address}' is not a numeric address`)
    const socket = this.#options.sockets.socket(ip.family)
    try {
      this.#setOptions(socket)
      socket.bind(ip.bytes, port, scope)
      const granted = socket.growReceiveBuffer(RECEIVE_BUFFER_BYTES)
      socket.growSendBuffer(RECEIVE_BUFFER_BYTES)
      this.#options.log('debug', 'TOTEM', `Receive buffer of the ring socket granted=${granted}`)
    } catch (error) {
      socket.close()
      throw error
    }
    return socket
  }

  #setOptions(socket: RingSocket): void {
    const { typeOfService, offload } = this.#options
    const { SOL_SOCKET, SOL_IP, SOL_IPV6, SOL_UDP, PMTUDISC_PROBE } = SocketOption
    socket.keepErrors()
    if (socket.family === 4) {
      // Allow binding to an address that is not configured yet. Its links come up once the address appears.
      socket.setInt(SOL_IP, SocketOption.IP_FREEBIND, 1)
      socket.setInt(SOL_IP, SocketOption.IP_MTU_DISCOVER, PMTUDISC_PROBE)
      socket.trySetInt(SOL_IP, SocketOption.IP_TOS, typeOfService === 0 ? LOW_DELAY : typeOfService)
    } else {
      socket.setInt(SOL_IPV6, SocketOption.IPV6_V6ONLY, 1)
      socket.setInt(SOL_IPV6, SocketOption.IPV6_FREEBIND, 1)
      socket.setInt(SOL_IPV6, SocketOption.IPV6_MTU_DISCOVER, PMTUDISC_PROBE)
      socket.setInt(SOL_IPV6, SocketOption.IPV6_DONTFRAG, 1)
      if (typeOfService !== 0) socket.trySetInt(SOL_IPV6, SocketOption.IPV6_TCLASS, typeOfService)
    }
    // Set the priority last, because setting IP_TOS overwrites it.
    socket.trySetInt(SOL_SOCKET, SocketOption.SO_PRIORITY, TOKEN_PRIORITY)
    if (offload) socket.trySetInt(SOL_UDP, SocketOption.UDP_GRO, 1)
  }
}

function linksOf(place: Place): number[] {
  return place.ends.map(end => end.link)
}
