// The sockets of the portable engine's knet links: one for each local address and port. In: the local ends of paths.
// Out: bound sockets, by path. A socket that cannot be opened is retried, and its links stay down until then.

import { TransportError } from '../../runtime/net/driver.js'
import type { LocalEnd } from '../../runtime/net/knet-paths.js'
import { DgramSocket, type SocketEnvironment } from './dgram-socket.js'

/** The retry interval for an address that is missing or in use. */
const RETRY_MS = 1000

interface Place {
  readonly address: string
  readonly port: number
  socket: DgramSocket | undefined
  opening: Promise<void> | undefined
  /** Why the last attempt failed. */
  problem: TransportError | undefined
  isReported: boolean
}

export class LinkSockets {
  readonly #environment: SocketEnvironment
  #places: ReadonlyMap<string, Place> = new Map()
  /** The place of each link, by link number. */
  #links: (Place | undefined)[] = []
  #retry: NodeJS.Timeout | undefined
  #isRunning = false

  constructor(environment: SocketEnvironment) {
    this.#environment = environment
  }

  /** The socket of a link; undefined while it is not open. */
  of(link: number): DgramSocket | undefined {
    return this.#links[link]?.socket
  }

  /** The capacity of the smallest receive buffer. */
  get receiveRoom(): number {
    return Math.min(...[...this.#places.values()].flatMap(({ socket }) => socket?.receiveRoom ?? []))
  }

  /** Sets the addresses that need a socket. Sockets that are still needed stay open. */
  arrange(ends: readonly LocalEnd[]): void {
    const places = new Map<string, Place>()
    this.#links = []
    for (const { address, port, link } of ends) {
      const key = `${address} ${port}`
      const fresh = { address, port, socket: undefined, opening: undefined, problem: undefined, isReported: false }
      const place = places.get(key) ?? this.#places.get(key) ?? fresh
      places.set(key, place)
      this.#links[link] = place
    }
    for (const [key, place] of this.#places) if (!places.has(key)) void closePlace(place)
    this.#places = places
    if (this.#isRunning) void this.#keepOpening()
  }

  /** Opens the sockets, and keeps retrying those that fail. Rejects with TransportError if all of them fail. */
  async open(): Promise<void> {
    const places = await this.#openAll()
    const problem = places[0]?.problem
    if (problem !== undefined && places.every(({ socket }) => socket === undefined)) throw problem
    this.#isRunning = true
    this.#review()
  }

  async close(): Promise<void> {
    const places = [...this.#places.values()]
    this.#places = new Map()
    this.#links = []
    clearTimeout(this.#retry)
    await Promise.all(places.map(closePlace))
  }

  async #keepOpening(): Promise<void> {
    await this.#openAll()
    this.#review()
  }

  async #openAll(): Promise<Place[]> {
    const places = [...this.#places.values()]
    for (const place of places) if (place.socket === undefined) place.opening ??= this.#open(place)
    await Promise.all(places.map(({ opening }) => opening))
    return places
  }

  async #open(place: Place): Promise<void> {
    const { address, port } = place
    try {
      place.socket = await DgramSocket.open({ address, port, isExact: true, transport: 'knet' }, this.#environment)
      place.problem = undefined
    } catch (error) {
      place.problem = error instanceof TransportError ? error : new TransportError((error as Error).message)
    }
    place.opening = undefined
  }

  /** Logs each socket that has failed or recovered, and schedules the next attempt. */
  #review(): void {
    const { log } = this.#environment
    clearTimeout(this.#retry)
    const places = [...this.#places.values()]
    for (const place of places) {
      const { address, port, problem, isReported } = place
      place.isReported = problem !== undefined
      if (problem === undefined && isReported) {
        log('notice', 'TOTEM', `The socket is open now. address=${address} port=${port}`)
      } else if (problem !== undefined && !isReported) {
        log('error', 'TOTEM', `A link stays down: ${problem.message} retry=${RETRY_MS}ms`)
      }
    }
    if (places.some(({ isReported }) => isReported)) this.#retry = setTimeout(() => this.#keepOpening(), RETRY_MS)
  }
}

async function closePlace(place: Place): Promise<void> {
  await place.opening
  await place.socket?.close()
}
