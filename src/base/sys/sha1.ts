// The binding to the functions of OpenSSL that hash a message without making objects, and to `memcpy`. Addresses are
// numbers. OpenSSL can be built without them, so they are not among those that knet needs.

import { bindFunctions, type Signatures } from './native.js'

/** Size of a SHA_CTX, which callers allocate themselves, with room to spare. */
export const SHA_CTX_BYTES = 128

/** Results are 1 for success. */
export interface Sha1Functions {
  SHA1_Init(context: number): number
  SHA1_Update(context: number, bytes: number, length: number): number
  SHA1_Final(digest: number, context: number): number
  memcpy(to: number, from: number, length: number): void
}

const SIGNATURES: Signatures<Sha1Functions> = {
  SHA1_Init: ['int', ['size_t']],
  SHA1_Update: ['int', ['size_t', 'size_t', 'size_t']],
  SHA1_Final: ['int', ['size_t', 'size_t']],
  memcpy: ['void', ['size_t', 'size_t', 'size_t']],
}

/** The SHA-1 binding, or undefined if the process does not export these functions. */
export function sha1Functions(): Sha1Functions | undefined {
  try {
    return bindFunctions<Sha1Functions>(null, SIGNATURES)
  } catch {
    return undefined
  }
}
