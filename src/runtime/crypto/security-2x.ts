// The security of rings of corosync 2.3 to 2.4 (spec: legacy 12): [fe fe 00 00][salt][body][digest]. The first four
// bytes are there even where packets are neither encrypted nor signed.

import { AES, createPrimitives, DIGEST_BYTES, TRIPLE_DES } from './algorithms.js'
import type { DatagramFailure, DatagramSecurity } from './datagram-security.js'
import { type Cipher, UnavailableAlgorithmError } from './primitives.js'
import { checkRange } from './range.js'
import type { SaltSource } from './salts.js'
import { SealedPackets } from './sealed-packets.js'

const MARK = [0xfe, 0xfe, 0, 0] as const

const CIPHERS: Readonly<Record<string, Cipher | undefined>> = { ...AES, '3des': TRIPLE_DES, none: undefined }

export interface Security2xOptions {
  /** totem.crypto_cipher: 'none', '3des', 'aes128', 'aes192' or 'aes256'. It needs a hash. */
  readonly cipher: string
  /** totem.crypto_hash: 'none', 'md5', 'sha1', 'sha256', 'sha384' or 'sha512'. */
  readonly hash: string
  /** The authkey; copied. */
  readonly key: Uint8Array
  /** The source of salts. Defaults to the system's random generator; tests override it to reproduce a packet. */
  readonly salts?: SaltSource
  /** Tests set this to false to force node:crypto instead of direct OpenSSL calls. */
  readonly direct?: boolean
}

/**
 * Creates the packet security of a corosync 2.x ring. Corosync 2.x subtracts `headroom + 2 * block + digest` from the
 * MTU for it. Throws UnavailableAlgorithmError.
 */
export function createSecurity2x({ cipher, hash, key, salts, direct }: Security2xOptions): DatagramSecurity {
  const known =
    Object.hasOwn(CIPHERS, cipher) && (hash === 'none' ? cipher === 'none' : Object.hasOwn(DIGEST_BYTES, hash))
  if (!known) throw new UnavailableAlgorithmError(`${cipher} with ${hash}`)
  const algorithm = CIPHERS[cipher]
  const packets = new SealedPackets({
    name: `${cipher}/${hash}`,
    mark: MARK,
    block: algorithm?.blockBytes ?? 0,
    digest: DIGEST_BYTES[hash] ?? 0,
    primitives: hash === 'none' ? undefined : createPrimitives(algorithm, hash, key, direct),
    salts,
  })
  return new MarkedPackets(packets)
}

class MarkedPackets implements DatagramSecurity {
  readonly name: string
  readonly headroom: number
  readonly block: number
  readonly digest: number
  readonly opened: DatagramSecurity['opened']
  readonly #packets: SealedPackets

  constructor(packets: SealedPackets) {
    this.name = packets.name
    this.headroom = packets.headroom
    this.block = packets.block
    this.digest = packets.digest
    this.opened = packets.opened
    this.#packets = packets
  }

  seal(bytes: Uint8Array, off: number, length: number): number {
    return this.#packets.seal(bytes, off, length)
  }

  open(bytes: Uint8Array, off: number, length: number): DatagramFailure | undefined {
    checkRange(bytes, off, length)
    if (length < MARK.length) return 'size'
    for (let i = 0; i < MARK.length; i++) if (bytes[off + i] !== MARK[i]) return 'mark'
    return this.#packets.open(bytes, off, length)
  }
}
