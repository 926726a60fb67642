// Bindings to OpenSSL's low-level SHA-1 functions, which allocate no objects, and to `memcpy`. Addresses are passed as
// numbers. OpenSSL can be built without these functions, so they are bound separately from those that knet needs.

import { bindFunctions, type Signatures } from './native.js'

/** Size of a SHA_CTX, which callers allocate themselves, with room to spare. */
export const SHA_CTX_BYTES = 128

/** OpenSSL's SHA-1 functions, which return 1 on success, and `memcpy`. */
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
