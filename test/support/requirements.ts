// Everything beyond Node.js that a test may need. A test declares it with `{ skip: unless('binding', 'python3') }`.
// The reason for a skip names what is missing, and its Debian package, which the runner's summary collects
// (scripts/test-outcomes.mjs). The full run of CI allows no skip, so its machine must meet every requirement.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { networkInterfaces, release } from 'node:os'
import { delimiter, resolve } from 'node:path'
import { HOST_OPENSSL, hostOpenSsl } from '../../src/base/sys/host-openssl.js'
import { callbackBinding, hasNativeBinding } from '../../src/base/sys/native.js'

/** Returns what is missing, or undefined. */
type Check = () => string | undefined

const CAP_IPC_LOCK = 1n << 14n

/** `isMet` runs only if the checks in `before` pass, so that the summary suggests no package that would not help. */
function check(what: string, isMet: () => boolean, ...before: readonly Check[]): Check {
  let result: { readonly missing: string | undefined } | undefined
  return () => {
    result ??= { missing: before.map(each => each()).find(Boolean) ?? (isMet() ? undefined : what) }
    return result.missing
  }
}

const linux = check('Linux', () => process.platform === 'linux')
const binding = check('the native binding (Linux on x86-64 or arm64)', hasNativeBinding)
const root = check('root', () => process.getuid?.() === 0)

function program(name: string, packageName: string, ...before: readonly Check[]): Check {
  const isInPath = (): boolean =>
    (process.env.PATH ?? '').split(delimiter).some(each => existsSync(resolve(each, name)))
  return check(`${name} (package ${packageName})`, isInPath, ...before)
}

function library(file: string, packageName: string): Check {
  const loads = (): boolean => {
    try {
      // Some tests observe how a library is loaded.
      ;(callbackBinding().load(file) as unknown as { unload(): void }).unload()
      return true
    } catch {
      return false
    }
  }
  return check(`${file} (package ${packageName})`, loads, binding)
}

function mayUnshare(...options: readonly string[]): () => boolean {
  return () => spawnSync('unshare', [...options, 'true']).status === 0
}

function hasLoopbackNetwork(): boolean {
  const addresses = Object.values(networkInterfaces()).flat()
  return process.platform === 'linux' && addresses.some(each => each?.cidr === '127.0.0.1/8')
}

function mayLockMemory(): boolean {
  const capabilities = /^CapEff:\s+(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]
  return (BigInt(`0x${capabilities}`) & CAP_IPC_LOCK) !== 0n
}

const CHECKS = {
  linux,
  binding,
  root,
  'linux 6.3': check('Linux 6.3', () => release().localeCompare('6.3', 'en', { numeric: true }) >= 0, linux),
  'loopback network': check('all of 127.0.0.0/8 on loopback, as on Linux', hasLoopbackNetwork),
  namespaces: check('permission to create namespaces', mayUnshare('-nmpf'), linux, root),
  'user namespaces': check('user namespaces', mayUnshare('-Urnpf', '--mount-proc'), linux),
  'locked memory': check('the capability CAP_IPC_LOCK', mayLockMemory, linux, root),
  '/dev/full': check('/dev/full', () => existsSync('/dev/full')),

  libbz2: library('libbz2.so.1', 'libbz2-1.0'),
  libcrypto: check(`${HOST_OPENSSL} (package libssl3)`, () => hostOpenSsl() !== undefined, binding),
  liblz4: library('liblz4.so.1', 'liblz4-1'),
  liblzma: library('liblzma.so.5', 'liblzma5'),
  liblzo2: library('liblzo2.so.2', 'liblzo2-2'),
  libz: library('libz.so.1', 'zlib1g'),
  libzstd: library('libzstd.so.1', 'libzstd1'),

  chromium: program(process.env.CHROMIUM ?? 'chromium', 'chromium'),
  curl: program('curl', 'curl'),
  ip: program('ip', 'iproute2', linux),
  nginx: program('nginx', 'nginx'),
  openssl: program('openssl', 'openssl'),
  pgrep: program('pgrep', 'procps'),
  python3: program('python3', 'python3'),
  tshark: program('tshark', 'tshark'),
} satisfies Record<string, Check>

export type Requirement = keyof typeof CHECKS

/** For the `skip` option of a test or suite: false if all requirements are met, else the reason. */
export function unless(...requirements: readonly Requirement[]): string | false {
  const missing = new Set(requirements.flatMap(name => CHECKS[name]() ?? []))
  return missing.size > 0 && `needs ${[...missing].join(' and ')}`
}
