// Queues the datagrams that a node sends to itself: its own join and hold-cancel messages, and every token while it is
// the only member (spec: totem 7.6). They never reach a socket, and are delivered after the sending call has returned.

/** The maximum datagrams per `drain`, so that a single-node ring cannot starve the driver's sockets. */
const ROUND_MAX = 64
/** The initial size of a slot. Nearly every looped-back datagram is a token or a short join message. */
const PLACE_SIZE = 2048

interface Place {
  bytes: Uint8Array
  length: number
}

export class Loopback {
  // A circular buffer of reusable slots. A single-node ring sends itself a token on every rotation, so a busy one
  // always has a datagram queued.
  #places: Place[] = [createPlace()]
  #first = 0
  #count = 0

  get pending(): boolean {
    return this.#count > 0
  }

  /** The current capacity in datagrams. It grows to fit the largest backlog so far. */
  get places(): number {
    return this.#places.length
  }

  push(buf: Uint8Array, off: number, len: number): void {
    if (this.#count === this.#places.length) this.#grow()
    const place = this.#places[(this.#first + this.#count) % this.#places.length]!
    if (place.bytes.length < len) place.bytes = new Uint8Array(len)
    place.bytes.set(buf.subarray(off, off + len))
    place.length = len
    this.#count++
  }

  /** Delivers the datagrams that were queued before the call. Any pushed during the call wait for the next one. */
  drain(receive: (buf: Uint8Array, len: number) => void): void {
    for (let left = Math.min(this.#count, ROUND_MAX); left > 0 && this.#count > 0; left--) {
      const place = this.#places[this.#first]!
      // The slot stays occupied while the receiver reads it.
      receive(place.bytes, place.length)
      if (this.#count === 0) return
      this.#first = (this.#first + 1) % this.#places.length
      this.#count--
    }
  }

  clear(): number {
    const dropped = this.#count
    this.#count = 0
    return dropped
  }

  #grow(): void {
    const inOrder = [...this.#places.slice(this.#first), ...this.#places.slice(0, this.#first)]
    while (inOrder.length < 2 * this.#places.length) inOrder.push(createPlace())
    this.#places = inOrder
    this.#first = 0
  }
}

function createPlace(): Place {
  return { bytes: new Uint8Array(PLACE_SIZE), length: 0 }
}
