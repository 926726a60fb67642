// Converts source addresses to text, with a cache so that the same string is not built for every datagram. The cache
// has a fixed size, so unknown senders cannot make it grow. Pure.

import { sockaddrAddressOffset } from '../../base/sys/sockaddr.js'
import { ipFromBytes } from '../../engine/config/ip.js'

/** The number of cache slots: a power of two, several times the usual number of addresses in a cluster. */
const PLACES = 1024

interface Known {
  readonly bytes: Uint8Array
  readonly text: string
}

export class SourceTexts {
  readonly #known: (Known | undefined)[] = new Array(PLACES).fill(undefined)

  /** The numeric text of the address in a socket address, as `parseIp` has it. */
  of(sockaddr: Uint8Array, off: number): string {
    const at = sockaddrAddressOffset(sockaddr, off)
    if (at < 0) return 'unknown'
    const length = sockaddr[off] === 2 ? 4 : 16
    const place = placeOf(sockaddr, at, length)
    const known = this.#known[place]
    if (known !== undefined && isAt(known.bytes, sockaddr, at, length)) return known.text
    // On a hash collision, the new address replaces the old one.
    const { bytes, text } = ipFromBytes(sockaddr.subarray(at, at + length))
    this.#known[place] = { bytes, text }
    return text
  }
}

/** Hashes with FNV-1a, so that adjacent addresses get different slots. */
function placeOf(bytes: Uint8Array, at: number, length: number): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < length; i++) hash = Math.imul(hash ^ bytes[at + i]!, 0x01000193)
  return (hash ^ (hash >>> 16)) & (PLACES - 1)
}

function isAt(address: Uint8Array, bytes: Uint8Array, at: number, length: number): boolean {
  if (address.length !== length) return false
  for (let i = 0; i < length; i++) if (address[i] !== bytes[at + i]) return false
  return true
}
