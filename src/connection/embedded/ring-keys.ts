// Reads the keys of the `encryption` option. In: the checked option. Out: key bytes, and a configuration with the next
// key. The transports load that key at the start, and knet switches to it when a peer does (security-slots.ts). Nothing
// about a rotation is stored: a restarted node learns from its peers' packets which key is in use.

import { CsError } from '../../base/cs-errors.js'
import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { readLimitedFile } from '../../base/sys/limited-file.js'
import { KEY_BYTES_MAX, KEY_BYTES_MIN, keyFileWarnings } from '../../engine/config/crypto.js'
import type { Configuration } from '../../engine/config/types.js'
import { HOST_FILES } from '../../runtime/executive/host.js'
import { ClusterError } from '../core/errors.js'
import { type EncryptionOptions, ringKeyOf, weakKeyWarning } from './encryption.js'

/** Returns the key that is given directly or as a file, if any. Throws if the file is unreadable or too short. */
export function readRingKey(
  encryption: EncryptionOptions | undefined,
  field: 'key' | 'nextKey',
  { nameOf }: Pick<Wording, 'nameOf'> = LIBRARY_WORDING,
): Uint8Array | undefined {
  const [given, path] = [encryption?.[field], encryption?.[`${field}File`]]
  if (path === undefined) return given === undefined ? undefined : ringKeyOf(given)
  const option = nameOf(`encryption.${field}File`)
  let key: Uint8Array
  try {
    key = HOST_FILES.read(path).subarray(0, KEY_BYTES_MAX)
  } catch (error) {
    const message = `cannot read ${option}: ${(error as Error).message}`
    throw new ClusterError(CsError.INVALID_PARAM, message, { cause: error })
  }
  if (key.length >= KEY_BYTES_MIN) return key
  const problem = `${option} '${path}' must have at least ${KEY_BYTES_MIN} bytes, not ${key.length}`
  throw new ClusterError(CsError.INVALID_PARAM, `${problem}. Create one with corosync-keygen`)
}

/** Rejects if a start with the key files as they are now would fail, or would not reach the running nodes. */
export async function checkKeyFiles(
  running: NonNullable<Configuration['crypto']>,
  { keyFile, nextKeyFile }: EncryptionOptions,
): Promise<void> {
  const key = keyFile === undefined ? running.key : await readKeyFile(keyFile)
  // The second step of a key change has replaced the file, and the next start needs no next key.
  if (running.nextKey !== undefined && Buffer.compare(key, running.nextKey) === 0) return
  // rule: restart-needs-running-key
  if (Buffer.compare(key, running.key) !== 0) throw new Error(`${keyFile} has neither the ring's key nor its next key`)
  if (nextKeyFile !== undefined) await readKeyFile(nextKeyFile)
}

async function readKeyFile(path: string): Promise<Uint8Array> {
  const key = await readLimitedFile(path)
  if (key.length >= KEY_BYTES_MIN) return key.subarray(0, KEY_BYTES_MAX)
  throw new Error(`the key in ${path} must have at least ${KEY_BYTES_MIN} bytes, not ${key.length}`)
}

/** Adds the next key, if there is one. Throws if the ring cannot use it. */
export function withNextKey(
  configuration: Configuration,
  encryption: EncryptionOptions,
  warn: (message: string) => void,
  wording: Wording,
): Configuration {
  const nextKey = readRingKey(encryption, 'nextKey', wording)
  if (nextKey === undefined) return configuration
  const { crypto, file } = configuration
  if (crypto === undefined) {
    throw new ClusterError(CsError.INVALID_PARAM, `encryption.nextKeyFile needs transport: knet and a key in ${file}`)
  }
  // This is no error, because a node may restart after its key file was replaced and before its options were.
  if (Buffer.compare(nextKey, crypto.key) === 0) {
    warn('The next key equals the current key, so this node accepts no other. Remove it if the key has been changed.')
    return configuration
  }
  const { nextKey: given, nextKeyFile: path } = encryption
  const weakness = given === undefined ? undefined : weakKeyWarning(given, 'nextKey')
  if (weakness !== undefined) warn(weakness)
  if (path !== undefined) for (const warning of keyFileWarnings(nextKey, path, HOST_FILES.modeOf(path))) warn(warning)
  return { ...configuration, crypto: { ...crypto, nextKey } }
}
