// The ring's keys for a tool that runs no node. In: key files, which are read as a node reads them. Out: a fingerprint,
// or the codec for inquiries; never a key. Both throw if a file is unreadable or too short.

import { NODE_WORDING } from '../../base/program-wording.js'
import { readRingKey } from '../../connection/embedded/ring-keys.js'
import { MembershipDatagrams } from './datagrams.js'
import { keyFingerprint } from './inquiries.js'

/** An error calls the file `option`. */
export function keyFileFingerprint(keyFile: string, option: string): string {
  return keyFingerprint(readRingKey({ keyFile }, 'key', { nameOf: () => option })!)
}

export function datagramsWithKeys(files: { keyFile: string; nextKeyFile: string | undefined }): MembershipDatagrams {
  return new MembershipDatagrams(readRingKey(files, 'key', NODE_WORDING), readRingKey(files, 'nextKey', NODE_WORDING))
}
