// Copies one packet into and out of the SOBER-128 cipher's memory, and computes its HMAC-SHA1 digest, whose key differs
// for every packet. Uses C functions, which allocate no objects, and falls back to node:crypto if they are unavailable.

import { createHmac } from 'node:crypto'
import { addressOf } from '../../base/sys/native.js'
import { SHA_CTX_BYTES, type Sha1Functions } from '../../base/sys/sha1.js'

export const SHA1_BYTES = 20
/** The SHA-1 block size, which is also the length of a padded HMAC key. */
const BLOCK = 64
const INNER_PAD = 0x36363636
const OUTER_PAD = 0x5c5c5c5c

/** Copies and signs the bytes of one message, which always starts at the same offset in the cipher's memory. */
export interface SoberWorkspace {
  /** Copies `length` bytes into the cipher's memory at offset `to`. */
  read(bytes: Uint8Array, off: number, length: number, to: number): void
  /** Copies `length` bytes out of the cipher's memory from offset `from`. */
  write(from: number, length: number, bytes: Uint8Array, off: number): void
  /** Writes the digest of the message's first `length` bytes to `bytes`, using the 16-byte key at offset `key`. */
  sign(key: number, length: number, bytes: Uint8Array, off: number): void
}

/** The bytes that a workspace reserves in the cipher's memory before the message. */
export const WORKSPACE_BYTES = 2 * SHA_CTX_BYTES + 3 * BLOCK

const KEY_WORDS = 4

export class DirectWorkspace implements SoberWorkspace {
  readonly #functions: Sha1Functions
  readonly #words: Int32Array
  readonly #address: number
  /** The offsets of a freshly initialized SHA-1 context, and of the working copy after it. */
  readonly #blank: number
  readonly #context: number
  readonly #outer: number
  readonly #inner: number

  /** `message` is the message's offset in `memory`, a multiple of four. */
  constructor(functions: Sha1Functions, memory: ArrayBuffer, message: number) {
    this.#functions = functions
    this.#words = new Int32Array(memory)
    this.#address = addressOf(new Uint8Array(memory))
    this.#inner = message - BLOCK
    this.#outer = this.#inner - 2 * BLOCK
    this.#context = this.#outer - SHA_CTX_BYTES
    this.#blank = this.#context - SHA_CTX_BYTES
    this.#words.fill(INNER_PAD, this.#inner / 4, (this.#inner + BLOCK) / 4)
    this.#words.fill(OUTER_PAD, this.#outer / 4, (this.#outer + BLOCK) / 4)
    functions.SHA1_Init(this.#address + this.#blank)
  }

  read(bytes: Uint8Array, off: number, length: number, to: number): void {
    this.#functions.memcpy(this.#address + to, addressOf(bytes) + off, length)
  }

  write(from: number, length: number, bytes: Uint8Array, off: number): void {
    this.#functions.memcpy(addressOf(bytes) + off, this.#address + from, length)
  }

  sign(key: number, length: number, bytes: Uint8Array, off: number): void {
    const words = this.#words
    for (let i = 0; i < KEY_WORDS; i++) {
      const word = words[key / 4 + i]!
      words[this.#inner / 4 + i] = word ^ INNER_PAD
      words[this.#outer / 4 + i] = word ^ OUTER_PAD
    }
    this.#hash(this.#inner, BLOCK + length, this.#address + this.#outer + BLOCK)
    this.#hash(this.#outer, BLOCK + SHA1_BYTES, addressOf(bytes) + off)
  }

  #hash(from: number, length: number, to: number): void {
    const context = this.#address + this.#context
    this.#words.copyWithin(this.#context / 4, this.#blank / 4, this.#context / 4)
    this.#functions.SHA1_Update(context, this.#address + from, length)
    this.#functions.SHA1_Final(to, context)
  }
}

export class NodeWorkspace implements SoberWorkspace {
  readonly #memory: Uint8Array
  readonly #message: number

  constructor(memory: ArrayBuffer, message: number) {
    this.#memory = new Uint8Array(memory)
    this.#message = message
  }

  read(bytes: Uint8Array, off: number, length: number, to: number): void {
    this.#memory.set(bytes.subarray(off, off + length), to)
  }

  write(from: number, length: number, bytes: Uint8Array, off: number): void {
    bytes.set(this.#memory.subarray(from, from + length), off)
  }

  sign(key: number, length: number, bytes: Uint8Array, off: number): void {
    const hmac = createHmac('sha1', this.#memory.subarray(key, key + KEY_WORDS * 4))
    const message = this.#memory.subarray(this.#message, this.#message + length)
    bytes.set(hmac.update(message).digest(), off)
  }
}
