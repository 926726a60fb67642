// Packets as corosync 1.x encrypts them by default (spec: legacy 11.2): [digest][salt][ciphertext]. The key of the ring
// and the salt of the packet make a keystream, whose first bytes are the keys of this packet.

import { sha1Functions } from '../../base/sys/sha1.js'
import { randomSalts, SALT_BYTES, type SaltSource } from './salts.js'
import { DirectWorkspace, NodeWorkspace, SHA1_BYTES, type SoberWorkspace, WORKSPACE_BYTES } from './sober-workspace.js'
import { createSober128, SOBER_FREE } from './sober128.js'

/** The maximum plaintext length, which exceeds any UDP datagram. */
const TEXT_MAX = 65536

// Offsets in the cipher's memory: a packet's keys of 16 bytes each, the cipher states for the packet key and the ring
// key, and the signed data.
const TEXT_SALT = SOBER_FREE
const TEXT_KEY = TEXT_SALT + 16
const SIGNING_KEY = TEXT_KEY + 16
const KEYS_END = SIGNING_KEY + 16
const TEXT_STATE = SOBER_FREE + 128
const RING_STATE = TEXT_STATE + 128
const SALT = RING_STATE + 128 + WORKSPACE_BYTES
const TEXT = SALT + SALT_BYTES

/** The bytes before a packet's ciphertext: the digest and the salt. */
export const SOBER_HEADROOM = SHA1_BYTES + SALT_BYTES

export class SoberPackets {
  readonly #cipher = createSober128(TEXT + TEXT_MAX)
  readonly #memory = new Uint8Array(this.#cipher.memory.buffer)
  readonly #keys = new Int32Array(this.#cipher.memory.buffer, TEXT_SALT, (KEYS_END - TEXT_SALT) / 4)
  readonly #workspace: SoberWorkspace
  readonly #salts: SaltSource
  readonly #digest = new Uint8Array(SHA1_BYTES)

  /** `key`: 128 bytes; copied. `direct`: false for node:crypto even where OpenSSL can be called directly. */
  constructor(key: Uint8Array, salts: SaltSource = randomSalts(), direct = true) {
    this.#salts = salts
    const functions = direct ? sha1Functions() : undefined
    const { buffer } = this.#cipher.memory
    this.#workspace = functions ? new DirectWorkspace(functions, buffer, SALT) : new NodeWorkspace(buffer, SALT)
    this.#memory.set(key, TEXT)
    this.#cipher.key128(TEXT, RING_STATE)
    this.#memory.fill(0, TEXT, TEXT + key.length)
  }

  /** Encrypts and signs the `length` bytes after the headroom, in place. The packet starts at `off`. */
  seal(bytes: Uint8Array, off: number, length: number): void {
    if (length > TEXT_MAX) throw new RangeError(`${length} bytes exceed the maximum size of a datagram`)
    this.#salts(this.#memory, SALT)
    this.#workspace.read(bytes, off + SOBER_HEADROOM, length, TEXT)
    this.#makeKeys()
    this.#cipher.stream(TEXT_STATE, TEXT_SALT, TEXT, TEXT + length)
    this.#workspace.sign(SIGNING_KEY, SALT_BYTES + length, bytes, off)
    this.#workspace.write(SALT, SALT_BYTES + length, bytes, off + SHA1_BYTES)
  }

  /**
   * Authenticates and decrypts a packet in place, leaving the plaintext after the headroom. Returns false, and changes
   * nothing, if the digest is wrong.
   */
  open(bytes: Uint8Array, off: number, length: number): boolean {
    const text = length - SOBER_HEADROOM
    if (text < 0 || text > TEXT_MAX) return false
    this.#workspace.read(bytes, off + SHA1_BYTES, SALT_BYTES + text, SALT)
    this.#makeKeys()
    const digest = this.#digest
    this.#workspace.sign(SIGNING_KEY, SALT_BYTES + text, digest, 0)
    // Compare the digests in constant time.
    let difference = 0
    for (let i = 0; i < SHA1_BYTES; i++) difference |= digest[i]! ^ bytes[off + i]!
    if (difference !== 0) return false
    this.#cipher.stream(TEXT_STATE, TEXT_SALT, TEXT, TEXT + text)
    this.#workspace.write(TEXT, text, bytes, off + SOBER_HEADROOM)
    return true
  }

  /** Derives the packet's keys from the salt that is in the cipher's memory. */
  #makeKeys(): void {
    this.#keys.fill(0)
    this.#cipher.stream(RING_STATE, SALT, TEXT_SALT, KEYS_END)
    this.#cipher.key16(TEXT_KEY, TEXT_STATE)
  }
}
