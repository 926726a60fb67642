// The binding to the host's own OpenSSL 3, configured as it is for every C program: by the section `openssl_conf` of
// openssl.cnf, with the host's providers, including its FIPS module. The OpenSSL of Node.js reads only the section
// `nodejs_conf`, and looks for providers elsewhere. Addresses are numbers, as in openssl.ts.

import { bindFunctions, type Signatures } from './native.js'
import { CIPHER_SIGNATURES, type CipherFunctions, openSsl } from './openssl.js'

export const HOST_OPENSSL = 'libcrypto.so.3'

/** Disables OpenSSL's cleanup at exit, because the ring's thread may still be encrypting while the process exits. */
const OPENSSL_INIT_NO_ATEXIT = 0x8_0000
const OPENSSL_INIT_LOAD_CONFIG = 0x40
/**
 * The flags with which a C program loads openssl.cnf: CONF_MFLAGS_IGNORE_RETURN_CODES, _IGNORE_MISSING_FILE and
 * _DEFAULT_SECTION.
 */
const CONFIG_FLAGS = 0x02 | 0x10 | 0x20

/** These functions return 1 on success; those that create an object return 0 on failure. */
export interface ProviderFunctions extends CipherFunctions {
  OPENSSL_init_crypto(options: number, settings: 0): number
  OSSL_LIB_CTX_new(): number
  CONF_modules_load_file_ex(context: number, file: 0, section: 0, flags: number): number
  OSSL_PROVIDER_available(context: number, name: string): number
  EVP_default_properties_is_fips_enabled(context: number): number
  EVP_get_cipherbyname(name: string): number
  EVP_CIPHER_fetch(context: number, name: string, properties: 0): number
  EVP_CIPHER_free(cipher: number): void
  EVP_MAC_fetch(context: number, name: string, properties: 0): number
  EVP_MAC_free(mac: number): void
  EVP_MAC_CTX_new(mac: number): number
  EVP_MAC_CTX_free(context: number): void
  EVP_MAC_init(context: number, key: number, length: number, parameters: number): number
  EVP_MAC_update(context: number, bytes: number, length: number): number
  EVP_MAC_final(context: number, digest: number, written: number, room: number): number
  RAND_bytes_ex(context: number, bytes: number, length: number, strength: 0): number
}

const SIGNATURES: Signatures<ProviderFunctions> = {
  ...CIPHER_SIGNATURES,
  OPENSSL_init_crypto: ['int', ['uint64_t', 'size_t']],
  OSSL_LIB_CTX_new: ['size_t', []],
  CONF_modules_load_file_ex: ['int', ['size_t', 'size_t', 'size_t', 'ulong']],
  OSSL_PROVIDER_available: ['int', ['size_t', 'str']],
  EVP_default_properties_is_fips_enabled: ['int', ['size_t']],
  EVP_get_cipherbyname: ['size_t', ['str']],
  EVP_CIPHER_fetch: ['size_t', ['size_t', 'str', 'size_t']],
  EVP_CIPHER_free: ['void', ['size_t']],
  EVP_MAC_fetch: ['size_t', ['size_t', 'str', 'size_t']],
  EVP_MAC_free: ['void', ['size_t']],
  EVP_MAC_CTX_new: ['size_t', ['size_t']],
  EVP_MAC_CTX_free: ['void', ['size_t']],
  EVP_MAC_init: ['int', ['size_t', 'size_t', 'size_t', 'size_t']],
  EVP_MAC_update: ['int', ['size_t', 'size_t', 'size_t']],
  EVP_MAC_final: ['int', ['size_t', 'size_t', 'size_t', 'size_t']],
  RAND_bytes_ex: ['int', ['size_t', 'size_t', 'size_t', 'uint']],
}

export interface HostOpenSsl {
  readonly library: ProviderFunctions
  /** The OSSL_LIB_CTX that has the host's configuration; 0 is the library's default one. */
  readonly context: number
}

let bound: HostOpenSsl | false | undefined

/** The host's OpenSSL 3; undefined if it is not installed. Its configuration is read once, as in a C program. */
export function hostOpenSsl(): HostOpenSsl | undefined {
  bound ??= bind()
  return bound || undefined
}

function bind(): HostOpenSsl | false {
  let library: ProviderFunctions
  try {
    library = bindFunctions<ProviderFunctions>(HOST_OPENSSL, SIGNATURES, { deep: true })
  } catch {
    return false
  }
  library.OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, 0)
  if (!sharesStateWithNode(library)) {
    library.OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, 0)
    return { library, context: 0 }
  }
  // Without RTLD_DEEPBIND (musl), the library calls into the copy that Node.js carries, and is unusable.
  if (!process.config.variables.node_shared_openssl) return false
  // A distribution's Node.js links to this same library and has already configured its default context, so create a
  // separate one.
  const context = library.OSSL_LIB_CTX_new()
  if (context === 0) return false
  library.CONF_modules_load_file_ex(context, 0, 0, CONFIG_FLAGS)
  return { library, context }
}

function sharesStateWithNode(library: ProviderFunctions): boolean {
  const cipher = 'aes-128-cbc'
  return library.EVP_get_cipherbyname(cipher) === openSsl()?.EVP_get_cipherbyname(cipher)
}
