// Loads koffi, the FFI module that calls the C library. Koffi's own loader probes every possible location of its
// binary, which takes longer than loading all modules of a tool. Out: koffi's functions.

import { closeSync, openSync, readSync } from 'node:fs'
import { createRequire } from 'node:module'
import { isPortableEngine, whyPortableEngine } from './engine-choice.js'

/** The bytes read from the Node.js executable to find the dynamic loader's path, which follows the program headers. */
const HEADERS_BYTES = 4096
/** The koffi major version whose binary is loaded directly. Other major versions may export different functions. */
const MAJOR_VERSION = '3.'

function usesGlibc(): boolean {
  const headers = Buffer.alloc(HEADERS_BYTES)
  const file = openSync(process.execPath, 'r')
  try {
    readSync(file, headers, 0, HEADERS_BYTES, 0)
  } finally {
    closeSync(file)
  }
  return headers.includes('/ld-linux')
}

/**
 * The binary that koffi's loader chooses on Linux with glibc; undefined on other platforms, or if npm installed it
 * elsewhere.
 */
function usualBinary(load: NodeJS.Require): unknown {
  const { platform, arch } = process
  try {
    if (platform !== 'linux' || !usesGlibc()) return undefined
    const binary = load(`@koromix/koffi-${platform}-${arch}/${platform}_${arch}/koffi.node`) as { version?: string }
    return binary.version?.startsWith(MAJOR_VERSION) ? binary : undefined
  } catch {
    return undefined
  }
}

/** Loads koffi. Throws if it is missing or does not work. */
export function loadKoffi(): unknown {
  if (isPortableEngine()) throw new Error(`native code is not used, because ${whyPortableEngine()}`)
  // A CommonJS bundle has no `import.meta.url`, but has `__filename`.
  const load = createRequire(import.meta.url ?? __filename)
  return usualBinary(load) ?? load('koffi')
}
