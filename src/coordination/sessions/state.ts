// The sessions of one service: owners that belong to the cluster, and not to a replica. In: the commands of
// commands.ts. Out: commands and departures for the service's state machine. It has no clock;
// ./session-expiry.ts decides when a lease has expired. docs/internals/replication/locks.md has the rules.

import { CsError } from '../../base/cs-errors.js'
import { type Decoded, listOf, recordOf, TEXT, U32, U53 } from '../../connection/codecs/codecs.js'
import {
  ClusterError,
  type CommandFate,
  ConnectionLostError,
  SessionExpiredError,
  WriteSkippedError,
  withFate,
} from '../../connection/core/errors.js'
import { BASE_LEVEL, hasRule } from '../../replication/consensus/feature-rules.js'
import { type Owner, SESSION_NODE_ID } from '../claims/tickets.js'
import { Invariants } from '../state-machine/invariants.js'
import {
  SESSION_RESULT_BYTES_MAX,
  SESSION_SETTINGS,
  type SessionCommand,
  type SessionConnection,
  type SessionWrite,
} from './commands.js'

export const OPEN_SESSIONS_MAX = 32_768
/** While all stored results exceed this, a session keeps only `RESERVED_RESULT_BYTES`. */
export const RESULT_BYTES_MAX = 8 << 20
const RESERVED_RESULT_BYTES = 512
/** Up to this total, a session also keeps its last result, whatever its size. */
const LAST_RESULTS_BYTES_MAX = 2 * RESULT_BYTES_MAX
const NARROW_WINDOW = 16
const RESULT_OVERHEAD_BYTES = 48
const NUMBER_MAX = 2 ** 31 - 1

const RESULT = recordOf({ sequence: U53, json: TEXT })
const SESSION = recordOf({
  ...SESSION_SETTINGS,
  /** Takes the place of the process id in the owner. */
  number: U32,
  /** The node of the latest connection. */
  nodeId: U32,
  epoch: U32,
  /** Counts the commands that have restarted the lease. */
  renewals: U53,
  lastSequence: U53,
  /** The results up to this sequence number are no longer stored. */
  forgotten: U53,
  results: listOf(RESULT),
})
export const SESSIONS_STATE = recordOf({ lastNumber: U32, maxLeaseMs: U32, sessions: listOf(SESSION) })
export type SessionsState = Decoded<typeof SESSIONS_STATE>
export const NO_SESSIONS: SessionsState = { lastNumber: 0, maxLeaseMs: 0, sessions: [] }

export type StoredSession = Decoded<typeof SESSION>
type Session = { -readonly [Name in Exclude<keyof StoredSession, 'results'>]: StoredSession[Name] } & {
  readonly owner: Owner
  readonly results: Decoded<typeof RESULT>[]
  resultBytes: number
}

export interface SessionOutput {
  /** The result must be an object of JSON values and maps. A command that throws must change nothing. */
  apply(command: Uint8Array, owner: Owner): unknown
  left(owners: readonly Owner[]): void
  /** The session can receive no grant for now, and has received none of the tickets in `unsent`. */
  disconnected?(owner: Owner, unsent: readonly number[]): void
  /** The session can never again receive a grant. */
  revoked?(owner: Owner): void
  /** True if the owner has a lock, a job, a request or an ephemeral entry. */
  owns?(owner: Owner): boolean
}

export class SessionTable {
  /** The longest lease that a server has offered. After a loss of the lock state, grants pause this long. */
  maxLeaseMs = 0
  level = BASE_LEVEL
  /** Called after a session was added or renewed. */
  onLeaseStarted: (session: StoredSession) => void = () => {}
  readonly #output: SessionOutput
  readonly #invariants: Invariants
  readonly #byId = new Map<number, Session>()
  readonly #byNumber = new Map<number, Session>()
  #revoked = new Set<number>()
  #lastNumber = 0
  #resultBytes = 0

  constructor(output: SessionOutput, invariants = new Invariants()) {
    this.#output = output
    this.#invariants = invariants
  }

  get size(): number {
    return this.#byId.size
  }

  /** The window of clients, while the stored results come close to the size at which some would be dropped. */
  get advisedWindow(): number | undefined {
    if (this.#resultBytes <= RESULT_BYTES_MAX / 2) return undefined
    return this.#resultBytes <= (3 * RESULT_BYTES_MAX) / 4 ? NARROW_WINDOW : 1
  }

  get wasUsed(): boolean {
    return this.#lastNumber > 0
  }

  /** Valid until the next command. */
  get state(): SessionsState {
    return { lastNumber: this.#lastNumber, maxLeaseMs: this.maxLeaseMs, sessions: [...this.#byId.values()] }
  }

  set state({ lastNumber, maxLeaseMs, sessions }: SessionsState) {
    this.clear()
    this.#lastNumber = lastNumber
    this.maxLeaseMs = maxLeaseMs
    for (const session of sessions) {
      this.#invariants.note(this.#violationOf(session))
      this.#add(session)
    }
  }

  /** The ids of the sessions that an administrator has revoked. Set it after `state`. */
  get revoked(): readonly number[] {
    return [...this.#revoked]
  }

  set revoked(ids: readonly number[]) {
    this.#revoked = new Set(ids)
  }

  isRevoked(id: number): boolean {
    // rule: revoked-session-is-unusable
    return this.#revoked.has(id)
  }

  values(): Iterable<StoredSession> {
    return this.#byId.values()
  }

  of({ nodeId, pid }: Owner): StoredSession | undefined {
    return nodeId === SESSION_NODE_ID ? this.#byNumber.get(pid) : undefined
  }

  ownerOf(id: number): Owner | undefined {
    return this.#byId.get(id)?.owner
  }

  /** Drops all sessions without notifying the service, which must drop their resources itself. */
  clear(): void {
    this.#byId.clear()
    this.#byNumber.clear()
    this.#revoked.clear()
    this.#resultBytes = 0
  }

  /** Call it when a pause has outlasted the sessions of all earlier states. */
  forgetEarlierLeases(): void {
    this.maxLeaseMs = [...this.#byId.values()].reduce((ms, { leaseMs }) => Math.max(ms, leaseMs), 0)
  }

  /** `nodeId` is that of the sender. `open` and `resume` return the session's owner. */
  apply(command: SessionCommand, nodeId: number): unknown {
    switch (command.kind) {
      case 'write':
        return this.#write(command)
      case 'open':
        return this.#open(command, nodeId)
      case 'resume':
        return this.#resume(command, nodeId)
      case 'renew':
        return command.sessions.flatMap(({ id, epoch, acknowledged }, index) => {
          const session = this.#usable(id)
          if (session?.epoch !== epoch) return index
          this.#renew(session, acknowledged)
          return []
        })
      case 'disconnect': {
        const session = this.#byId.get(command.id)
        // A later connection may have sent the grants.
        // rule: disconnect-needs-current-epoch
        if (session?.epoch === command.epoch) this.#output.disconnected?.(session.owner, command.unsent)
        return undefined
      }
      case 'forget':
        return this.forgetEarlierLeases()
      case 'close':
        return this.#release([this.#remove(this.#connected(command))])
      case 'revoke':
        return this.#revoke(command.id)
      case 'expire':
        return this.#release(
          command.sessions.flatMap(({ id, renewals }) => {
            const session = this.#byId.get(id)
            // Otherwise an expiry in flight would free a lock whose lease was just confirmed.
            // rule: renewal-voids-expiry
            return session?.renewals === renewals ? this.#remove(session) : []
          }),
        )
    }
  }

  /** The error for a connection that can no longer act for its session. */
  refusalOf({ id }: SessionConnection): Error {
    if (this.#usable(id) === undefined) return new SessionExpiredError()
    return new ConnectionLostError('the session has moved to another connection')
  }

  /** The result of a write that was already applied, or undefined if it may be applied now. Throws otherwise. */
  storedResult(write: SessionWrite): unknown {
    const { sequence } = write
    const { lastSequence, forgotten, results } = this.#connected(write)
    // rule: session-write-applies-once
    if (sequence === 0 || sequence > lastSequence) return undefined
    const stored = results.find(result => result.sequence === sequence)
    if (stored !== undefined) return decodeResult(stored.json)
    if (sequence > forgotten) throw new WriteSkippedError('a later write of this client was applied first')
    const message = 'the result of a repeated write is no longer stored; the command may have been applied'
    throw withFate(new ClusterError(CsError.NO_RESOURCES, message), 'unknown')
  }

  /** All commands of a client find their session here. */
  #usable(id: number): Session | undefined {
    return this.isRevoked(id) ? undefined : this.#byId.get(id)
  }

  /** Releases nothing: the client may not hear of this, and relies on its last renewal until the session expires. */
  #revoke(id: number): void {
    if (!hasRule(this.level, 'revokedSessions')) throw new RangeError('unknown command: revoke')
    const session = this.#usable(id)
    if (session === undefined) return
    this.#output.revoked?.(session.owner)
    // rule: revocation-releases-nothing
    this.#revoked.add(id)
  }

  #connected(connection: SessionConnection): Session {
    const session = this.#usable(connection.id)
    // Otherwise a frozen server could resume, and overwrite what its client has since written through another.
    // rule: session-epoch-fences
    if (session?.epoch !== connection.epoch) throw this.refusalOf(connection)
    return session
  }

  #open(command: SessionCommand<'open'>, nodeId: number): Owner {
    if (this.#byId.has(command.id)) throw new ClusterError(CsError.TRY_AGAIN, 'the session id is in use')
    if (this.size >= OPEN_SESSIONS_MAX) {
      throw withFate(
        new ClusterError(CsError.NO_RESOURCES, `a service has at most ${OPEN_SESSIONS_MAX} sessions`),
        'no',
      )
    }
    do this.#lastNumber = (this.#lastNumber % NUMBER_MAX) + 1
    while (this.#byNumber.has(this.#lastNumber))
    this.maxLeaseMs = Math.max(this.maxLeaseMs, command.maxLeaseMs)
    const counters = { epoch: 0, renewals: 0, lastSequence: 0, forgotten: 0 }
    const session = { ...command, ...counters, number: this.#lastNumber, nodeId, results: [] }
    this.#require(
      this.#violationOf(session) ?? this.#leftoverOf({ nodeId: SESSION_NODE_ID, pid: session.number }),
      'no',
    )
    return this.#add(session)
  }

  #release(owners: readonly Owner[]): void {
    this.#output.left(owners)
    for (const owner of owners) this.#invariants.note(this.#leftoverOf(owner))
  }

  /** The invariants of a session that is being added. */
  #violationOf({ id, number, leaseMs }: StoredSession): string | undefined {
    if (this.#byId.has(id) || this.#byNumber.has(number)) return `session ${number} exists twice`
    if (leaseMs <= this.maxLeaseMs) return undefined
    return `session ${number} has a lease of ${leaseMs} ms, but grants pause for only ${this.maxLeaseMs} ms after a restart`
  }

  #leftoverOf(owner: Owner): string | undefined {
    return this.#output.owns?.(owner) ? `session ${owner.pid} is closed, but still owns resources` : undefined
  }

  #require(violation: string | undefined, fate: CommandFate): void {
    // rule: session-keeps-invariants
    if (this.#invariants.allows(violation)) return
    throw withFate(new ClusterError(CsError.LIBRARY, `an invariant is violated: ${violation}. This is a bug`), fate)
  }

  #resume(command: SessionCommand<'resume'>, nodeId: number): Owner {
    const session = this.#usable(command.id)
    if (session !== undefined) checkCredential(session, command.credentialId)
    // A server that was frozen may submit a request of an earlier connection.
    if (session === undefined || command.epoch <= session.epoch) throw this.refusalOf(command)
    session.epoch = command.epoch
    session.nodeId = nodeId
    this.#renew(session, 0)
    return session.owner
  }

  #write(write: SessionCommand<'write'>): unknown {
    const stored = this.storedResult(write)
    if (stored !== undefined) return stored
    const { id, sequence, acknowledged, command } = write
    const session = this.#byId.get(id)!
    this.#require(repetitionOf(session, sequence), 'unknown')
    this.#renew(session, acknowledged)
    const result = this.#output.apply(command, session.owner)
    if (sequence === 0) return result
    const json = encodeResult(result as object)
    session.lastSequence = sequence
    session.results.push({ sequence, json })
    this.#count(session, json, 1)
    const limit = this.#resultBytes > RESULT_BYTES_MAX ? RESERVED_RESULT_BYTES : SESSION_RESULT_BYTES_MAX
    // A client sends a write with a larger result alone.
    const kept = hasRule(this.level, 'largeResults') && this.#resultBytes <= LAST_RESULTS_BYTES_MAX ? 1 : 0
    while (session.resultBytes > limit && session.results.length > kept) this.#forgetOldest(session)
    return result
  }

  #renew(session: Session, acknowledged: number): void {
    session.renewals++
    this.onLeaseStarted(session)
    while (session.results.length > 0 && session.results[0]!.sequence <= acknowledged) this.#forgetOldest(session)
  }

  #forgetOldest(session: Session): void {
    const { sequence, json } = session.results.shift()!
    session.forgotten = sequence
    this.#count(session, json, -1)
  }

  #count(session: Session, json: string, sign: 1 | -1): void {
    const bytes = sign * (json.length + RESULT_OVERHEAD_BYTES)
    session.resultBytes += bytes
    this.#resultBytes += bytes
  }

  #add(stored: StoredSession): Owner {
    const owner = { nodeId: SESSION_NODE_ID, pid: stored.number }
    const session: Session = { ...stored, owner, results: [...stored.results], resultBytes: 0 }
    for (const { json } of session.results) this.#count(session, json, 1)
    this.#byId.set(session.id, session)
    this.#byNumber.set(session.number, session)
    this.onLeaseStarted(session)
    return owner
  }

  #remove({ id, number, owner, resultBytes }: Session): Owner {
    this.#byId.delete(id)
    this.#byNumber.delete(number)
    this.#revoked.delete(id)
    this.#resultBytes -= resultBytes
    return owner
  }
}

export function checkCredential(session: StoredSession, credentialId: string): void {
  if (session.credentialId !== credentialId)
    throw new ClusterError(CsError.ACCESS, 'the session belongs to another credential')
}

/** The invariant of a write. It reads the results, and not `lastSequence`, from which repetitions are recognised. */
function repetitionOf({ number, results, forgotten }: Session, sequence: number): string | undefined {
  const last = results.at(-1)?.sequence ?? forgotten
  return sequence === 0 || sequence > last ? undefined : `session ${number} applies write ${sequence} after ${last}`
}

function encodeResult(result: object): string {
  // A replacer makes every call several times slower.
  if (!Object.values(result).some(value => value instanceof Map)) return JSON.stringify(result)
  const fields = Object.entries(result).map(([name, value]) => [
    name,
    value instanceof Map ? { $map: [...value] } : value,
  ])
  return JSON.stringify(Object.fromEntries(fields))
}

function decodeResult(json: string): unknown {
  return JSON.parse(json, (_, value) => (value?.$map === undefined ? value : new Map(value.$map)))
}
