// The `encryption` option of `startNode`. In: a key, or the path of one. Out: the settings of corosync.conf that
// encrypt the ring, and the refusal of an unencrypted node. No message shows a key.

import { hkdfSync } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { asksForEncryption } from '../../engine/config/clear-text.js'
import { KEY_BYTES_MAX, KEY_BYTES_MIN } from '../../engine/config/crypto.js'
import { isLoopback, isLoopbackAddress, parseIp } from '../../engine/config/ip.js'
import { weaknessOfKey } from '../../engine/config/key-strength.js'
import type { Configuration } from '../../engine/config/types.js'
import { ClusterError } from '../core/errors.js'
import { ArgumentError, argumentBytes, type Bytes, checkText, isPromise } from '../core/validation/arguments.js'
import type { Strictness } from '../core/validation/ignored-input.js'
import { checkOptions } from '../core/validation/options.js'
import { ConfigurationError } from './configuration-error.js'
import type { NodeDescription } from './node-description.js'

// Figures: GIVEN_BYTES_MIN, KEY_BYTES_MAX
/**
 * The `encryption` option of `startNode`, with the key that all nodes share. `key` has 32 to 4096 random bytes or
 * characters. `keyFile` is the path of a file that `corosync-keygen` has created.
 */
export type EncryptionOptions = (
  | { readonly key: Bytes; readonly keyFile?: undefined }
  | { readonly keyFile: string; readonly key?: undefined }
  // Only with a corosync.conf, which names the current key.
  | { readonly nextKeyFile: string; readonly key?: undefined; readonly keyFile?: undefined }
) & {
  /**
   * A second key that this node accepts, and sends with once a peer does. To change the key, restart each node with the
   * new one as `nextKey`. Then restart each node with the new one as `key`.
   */
  readonly nextKey?: Bytes | undefined
  /** The same as `nextKey`, from a file. */
  readonly nextKeyFile?: string | undefined
}

/** The size of an AES-256 key. A key that is shorter than knet needs is expanded. */
const GIVEN_BYTES_MIN = 32
/** The HKDF label for expanding short keys. It must not change: nodes with different labels derive different keys. */
const EXPANSION_LABEL = 'corosync-ts ring key'

/**
 * The placeholder key file name used with `encryption.key`, so that the key itself stays out of the configuration map.
 */
export const GIVEN_KEY_PATH = '(encryption.key)'

/** A key in base64 may start with a slash too, but hardly ever with a folder name in lower case. */
const PATH_LIKE = /^(\.{1,2}\/|\/[a-z]{3,}\/)[\w./-]+$/
const USAGE = 'encryption must be { key }, { keyFile } or false'

/**
 * Validates the option. Returns undefined if it does not enable encryption, and throws a TypeError if it is malformed.
 * `hasFile`: the node has a corosync.conf.
 */
export function checkEncryption(
  value: unknown,
  strictness: Strictness,
  hasFile = false,
): EncryptionOptions | undefined {
  if (value === undefined || value === null) return undefined
  if (typeof value !== 'object' && !asksForEncryption(String(value))) return undefined
  if (isPromise(value)) throw new ArgumentError(`${USAGE}, not a promise`)
  if (typeof value !== 'object' || ArrayBuffer.isView(value)) throw new ArgumentError(USAGE)
  const options = value as EncryptionOptions
  const [key, nextKey] = [options.key ?? undefined, options.nextKey ?? undefined]
  const [keyFile, nextKeyFile] = [options.keyFile ?? undefined, options.nextKeyFile ?? undefined]
  const hasKey = (key ?? keyFile) !== undefined
  const checks = { key: checkKey, keyFile: checkPath, nextKey: checkKey, nextKeyFile: checkPath }
  // If no key is given, treat unknown fields as errors, because a misspelled field is the likely cause.
  checkOptions(options, checks, "startNode's encryption", hasKey ? strictness : { isStrict: true })
  if (key !== undefined && keyFile !== undefined) throw new ArgumentError(`${USAGE}, but it has both key and keyFile`)
  if (nextKey !== undefined && nextKeyFile !== undefined) {
    throw new ArgumentError('encryption has both nextKey and nextKeyFile: remove one of them')
  }
  if (key !== undefined) return { key, nextKey, nextKeyFile }
  if (keyFile !== undefined) return { keyFile, nextKey, nextKeyFile }
  if (!hasFile) throw new ArgumentError(`${USAGE}, but both key and keyFile are missing`)
  if (nextKeyFile !== undefined) return { nextKeyFile }
  throw new ArgumentError('with a corosync.conf, encryption must be { nextKeyFile } or false')
}

function checkPath(field: string, path: unknown): void {
  checkText(`encryption.${field}`, path)
}

function checkKey(field: string, key: unknown): void {
  const { length } = argumentBytes(`encryption.${field}`, key as Bytes)
  if (length >= GIVEN_BYTES_MIN && length <= KEY_BYTES_MAX) return
  throw new ArgumentError(
    `encryption.${field} must have ${GIVEN_BYTES_MIN} to ${KEY_BYTES_MAX} bytes, not ${length}. Create one with: openssl rand -hex 32`,
  )
}

/** Adds the encryption settings to the description. Throws if it has conflicting settings. */
export function encryptedDescription(
  config: string | NodeDescription,
  { key, keyFile }: EncryptionOptions,
): string | NodeDescription {
  if (typeof config === 'string') {
    if ((key ?? keyFile) === undefined) return config
    const advice = `set transport: knet, secauth: on and keyfile in the totem section of ${config}`
    throw new ClusterError(CsError.INVALID_PARAM, `encryption applies only to a description: ${advice}`)
  }
  const added = { transport: 'knet', secauth: 'on', keyfile: keyFile ?? GIVEN_KEY_PATH }
  for (const [name, value] of Object.entries(config.totem ?? {})) {
    const isOther = Object.hasOwn(added, name) && value !== added[name as keyof typeof added]
    if (isOther || name === 'key' || (/^crypto_(cipher|hash)$/.test(name) && value === 'none')) {
      throw new ClusterError(
        CsError.INVALID_PARAM,
        `config.totem.${name} conflicts with encryption: remove one of them`,
      )
    }
  }
  const { nodeId, nodes, port, token, continueAfterMs, removeSlowNodes, clusterName, quorum } = config
  // The fields may be inherited, which a spread would lose.
  const fields = { nodeId, nodes, port, token, continueAfterMs, removeSlowNodes, clusterName, quorum }
  return { ...fields, totem: { ...config.totem, ...added } } as NodeDescription
}

/** Derives the ring key. Long text gives the same key as `totem.key`, and a long byte array the same as a key file. */
export function ringKeyOf(key: Bytes): Uint8Array {
  const bytes = argumentBytes('encryption.key', key)
  // corosync includes the terminating NUL of a key that is given as text.
  const whole = typeof key === 'string' ? Uint8Array.of(...bytes, 0) : new Uint8Array(bytes)
  if (whole.length >= KEY_BYTES_MIN) return whole
  return new Uint8Array(hkdfSync('sha256', bytes, '', EXPANSION_LABEL, KEY_BYTES_MIN))
}

/** Warns of a weak key that the configuration's own check misses, because expansion or the NUL after text hides it. */
export function weakKeyWarning(key: Bytes, field: 'key' | 'nextKey' = 'key'): string | undefined {
  const name = `encryption.${field}`
  if (typeof key === 'string' && PATH_LIKE.test(key)) {
    return `${name} looks like a path, but is used as the secret itself. To read a file, pass ${name}File`
  }
  if (field === 'key' && weaknessOfKey(ringKeyOf(key)) !== undefined) return undefined
  const weakness = weaknessOfKey(argumentBytes(name, key))
  return weakness && `${name} is weak: ${weakness}. Create a new one with: openssl rand -hex 32`
}

/** True if nothing encrypts the ring, and the program has not accepted that. Such a node must stay on loopback. */
export function lacksEncryption({ crypto, legacyWire }: Configuration, encryption: unknown): boolean {
  return encryption !== false && ((crypto ?? legacyWire?.security)?.cipher ?? 'none') === 'none'
}

/**
 * Throws if `address` stands for an address beyond loopback. `hosts` are numeric. A name without any is harmless for
 * now, because a node on loopback reaches no other host.
 */
export function checkLoopback(address: string, hosts: readonly string[]): void {
  const exposed = hosts.find(host => !isLoopbackAddress(host))
  if (exposed === undefined) return
  const what = exposed === address ? address : `${address} (${exposed})`
  const message = `${what} is not a loopback address, and without encryption, other hosts can read and forge the cluster's messages`
  const help =
    'add encryption: { key: process.env.CLUSTER_KEY } to the options of every node, with a key from ' +
    "'openssl rand -hex 32'. On a trusted network, or to restart an unencrypted cluster node by node, add encryption: false"
  throw new ConfigurationError([
    { stage: 'validation', file: '', line: 0, column: 0, key: 'encryption', message, help },
  ])
}

/** The warning for an unencrypted node from a corosync.conf, unless it uses only loopback addresses. */
export function clearTextWarning({ members, nodeId, bindAddress }: Configuration, file: string): string | undefined {
  const own = members.find(member => member.nodeId === nodeId)?.addresses ?? [bindAddress]
  const exposed = own.map(parseIp).find(address => address !== undefined && !isLoopback(address))
  if (exposed === undefined) return undefined
  return (
    `Node ${nodeId} runs on ${exposed.text} without encryption: other hosts on that network can read and forge its ` +
    `messages. Set transport: knet and secauth: on in ${file} on every node, or pass encryption: false if the network is trusted.`
  )
}
