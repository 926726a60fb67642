// What the shell commands need of a cluster. shell-connection.ts provides it by one connection to the daemon's
// coordination server, and shell-session.ts by a session, which outlives a server.

export interface ShellChange {
  readonly key: string
  readonly value?: Uint8Array | undefined
  readonly revision?: number
  readonly isResync?: boolean
}

export interface ShellWatch {
  readonly map: string
  readonly prefix: string | undefined
  readonly afterRevision: number | undefined
  /** Whether it starts with the entries. */
  readonly entries: boolean
  readonly requireQuorum: boolean
}

export interface ShellClaim {
  readonly kind: 'lock' | 'election' | 'job'
  readonly name: string
  readonly shared?: boolean
}

/** A lock, a leadership or a job. */
export interface Holding {
  /** The fencing token, or the id of the job. */
  readonly number: number
  readonly job?: { readonly value: Uint8Array; readonly attempts: number }
  /** Until when the holder may act, as a time of `hostClock`. Rejects after a loss. */
  leaseEnd(): Promise<number>
  /** Settles after a loss. `validMs` is the time that remains to stop. */
  lost(): Promise<{ readonly reason: string; readonly validMs: number }>
  /** Releases a lock, or acknowledges a job. With an error, the job is retried. */
  finish(error?: string): Promise<unknown>
}

export interface ShellBackend {
  /** Set if ownership ends with this connection, instead of with the lease. */
  readonly lifeline: { readonly path: string; readonly fd: number; readonly closed: Promise<Error> } | undefined
  get(map: string, key: string, local: boolean): Promise<{ value?: Uint8Array; version?: number } | undefined>
  /** The arguments and results are those of the call. */
  write<Result>(call: 'map.set' | 'map.delete' | 'queue.put', args: object): Promise<Result>
  watch(request: ShellWatch): AsyncIterable<ShellChange>
  acquire(claim: ShellClaim, waitMs: number | undefined): Promise<Holding>
  /** Rejects if the server stops replying before `reply` settles. */
  unlessFrozen<Result>(reply: Promise<Result>): Promise<Result>
  disconnect(): Promise<void>
}
