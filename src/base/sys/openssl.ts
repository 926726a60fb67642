// The binding to OpenSSL as Node itself carries it, or as the shared library that Node is linked against: loaded
// already, of a version that is kept up to date. Addresses are numbers, so that nothing is allocated per call. Where a
// build of Node shows none of these functions, there is no binding, and callers use node:crypto.

import { bindFunctions, type Signatures } from './native.js'

/** Results are 1 for success unless said otherwise; new objects are 0 when there are none. */
export interface CipherFunctions {
  EVP_CIPHER_CTX_new(): number
  EVP_CIPHER_CTX_free(context: number): void
  EVP_CIPHER_CTX_set_padding(context: number, on: number): number
  EVP_CipherInit_ex(context: number, cipher: number, engine: 0, key: number, iv: number, encrypt: number): number
  EVP_CipherUpdate(context: number, out: number, outLength: number, bytes: number, length: number): number
  /** 0 when the bytes are equal; takes as long whether they are or not. */
  CRYPTO_memcmp(a: number, b: number, length: number): number
}

export interface OpenSsl extends CipherFunctions {
  EVP_get_cipherbyname(name: string): number
  EVP_get_digestbyname(name: string): number
  HMAC_CTX_new(): number
  HMAC_CTX_free(context: number): void
  /** Without a key and a digest: begins again with those it has. */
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

/** Undefined where the process does not show OpenSSL's functions. */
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
