// The list of servers in `hello` and in the event `servers` (spec: calls 5).

/** More servers add nothing to a client's availability, but each costs an attempt in an outage. */
export const DIRECTORY_SERVERS_MAX = 32

export interface DirectoryEntry {
  readonly nodeId: number
  /** `HOST:PORT` for TLS. Missing if the sender has not heard from that node, so an earlier address stays valid. */
  readonly address?: string | undefined
}

export interface ServerDirectory {
  /** The sender's ring when the list last changed. It orders the lists from different connections. */
  readonly ringSeq: number
  readonly servers: readonly DirectoryEntry[]
}
