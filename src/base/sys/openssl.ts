// The binding to OpenSSL as Node itself carries it, or as the shared library that Node is linked against: loaded
// already, of a version that is kept up to date. Addresses are numbers, so that nothing is allocated per call. Where a
// build of Node shows none of these functions, there is no binding, and callers use node:crypto.

import { bindFunctions, type Signatures } from './native.js'

/** These functions return 1 on success unless noted; those that create an object return 0 on failure. */
export interface CipherFunctions {
  EVP_CIPHER_CTX_new(): number
  EVP_CIPHER_CTX_free(context: number): void
  EVP_CIPHER_CTX_set_padding(context: number, on: number): number
  EVP_CipherInit_ex(context: number, cipher: number, engine: 0, key: number, iv: number, encrypt: number): number
  EVP_CipherUpdate(context: number, out: number, outLength: number, bytes: number, length: number): number
  /** Constant-time comparison; returns 0 if the bytes are equal. */
  CRYPTO_memcmp(a: number, b: number, length: number): number
}

export interface OpenSsl extends CipherFunctions {
  EVP_get_cipherbyname(name: string): number
  EVP_get_digestbyname(name: string): number
  HMAC_CTX_new(): number
  HMAC_CTX_free(context: number): void
  /** If key and digest are 0, resets the context and keeps its previous key and digest. */
  HMAC_Init_ex(context: number, key: number, length: number, digest: number, engine: 0): number
  HMAC_Update(context: number, bytes: number, length: number): number
  HMAC_Final(context: number, digest: number, length: 0): number
}

export const CIPHER_SIGNATURES: Signatures<CipherFunctions> = {
  EVP_CIPHER_CTX_new: ['size_t', []],
  EVP_CIPHER_CTX_free: ['void', ['size_t']],
  EVP_CIPHER_CTX_set_padding: ['int', ['size_t', 'int']],
  EVP_CipherInit_ex: ['int', ['size_t', 'size_t', 'size_t', 'size_t', 'size_t', 'int']],
  EVP_CipherUpdate: ['int', ['size_t', 'size_t', 'size_t', 'size_t', 'int']],
  CRYPTO_memcmp: ['int', ['size_t', 'size_t', 'size_t']],
}

const SIGNATURES: Signatures<OpenSsl> = {
  ...CIPHER_SIGNATURES,
  EVP_get_cipherbyname: ['size_t', ['str']],
  EVP_get_digestbyname: ['size_t', ['str']],
  HMAC_CTX_new: ['size_t', []],
  HMAC_CTX_free: ['void', ['size_t']],
  HMAC_Init_ex: ['int', ['size_t', 'size_t', 'int', 'size_t', 'size_t']],
  HMAC_Update: ['int', ['size_t', 'size_t', 'size_t']],
  HMAC_Final: ['int', ['size_t', 'size_t', 'size_t']],
}

let bound: OpenSsl | false | undefined

/** The OpenSSL binding, or undefined if the process does not export OpenSSL's functions. */
export function openSsl(): OpenSsl | undefined {
  if (bound === undefined) {
    try {
      bound = bindFunctions<OpenSsl>(null, SIGNATURES)
    } catch {
      bound = false
    }
  }
  return bound || undefined
}
