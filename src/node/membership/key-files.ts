// The ring's keys for a tool that runs no node. In: key files, which are read as a node reads them. Out: a fingerprint,
// or the codec for inquiries; never a key. Both throw if a file is unreadable or too short.

import { readRingKey } from '../../connection/embedded/ring-keys.js'
import { MembershipDatagrams } from './datagrams.js'
import { keyFingerprint } from './inquiries.js'

export function keyFileFingerprint(keyFile: string): string {
  return keyFingerprint(readRingKey({ keyFile }, 'key')!)
}

export function datagramsWithKeys(files: { keyFile: string; nextKeyFile: string | undefined }): MembershipDatagrams {
  return new MembershipDatagrams(readRingKey(files, 'key'), readRingKey(files, 'nextKey'))
}
