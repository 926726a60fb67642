// What a client keeps of the lists of servers that it is sent (spec: calls 5). In: messages, which may be malformed.
// Out: plain data, and addresses that always use TLS.

import type { CallMessage } from '../connection/call-protocol/messages.js'
import {
  DIRECTORY_SERVERS_MAX,
  type DirectoryEntry,
  type ServerDirectory,
} from '../connection/call-protocol/server-directory.js'
import { parseServerAddress, type ServerAddress } from './addresses.js'

export const NOTHING_LEARNED: ServerDirectory = { ringSeq: 0, servers: [] }

/** Nodes that the message does not list are forgotten. */
export function learnFrom(known: ServerDirectory, { ringSeq, servers }: CallMessage): ServerDirectory {
  if (!Array.isArray(servers)) return known
  const entryOf = (entry: Partial<DirectoryEntry> | null): DirectoryEntry[] => {
    const nodeId = entry?.nodeId
    const address = entry?.address ?? known.servers.find(each => each.nodeId === nodeId)?.address
    return typeof nodeId === 'number' && isTlsAddress(address) ? [{ nodeId, address }] : []
  }
  return {
    ringSeq: typeof ringSeq === 'number' ? ringSeq : 0,
    servers: servers.slice(0, DIRECTORY_SERVERS_MAX).flatMap(entryOf),
  }
}

export function learnedAddresses({ servers }: ServerDirectory): readonly ServerAddress[] {
  return servers.map(({ address }) => parseServerAddress(address!))
}

function isTlsAddress(text: unknown): text is string {
  try {
    // rule: learned-server-needs-tls
    const isTls = parseServerAddress(text as string).kind === 'tls'
    return isTls
  } catch {
    return false
  }
}
