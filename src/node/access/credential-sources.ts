// Where added and revoked credentials are replicated: durably in one entry of the maps and, once the locks have
// sessions, in a copy there, which waits for no disk. In: changes. Out: the list as JSON, from either service.
// A change is acknowledged only when both have it, so a linearizable read of either shows all acknowledged changes.

import { randomInt } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { ClusterError, CommandOutdatedError, NoQuorumError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { locksOf } from '../../coordination/locks/replica.js'
import { CREDENTIALS_MAP } from '../../coordination/maps/commands.js'
import type { VersionedValue } from '../../coordination/maps/history.js'
import { type MapReplica, mapsOf } from '../../coordination/maps/replica.js'
import type { LocalReplica } from '../../coordination/service/local-replica.js'
import type { AnyServiceReplica } from '../../coordination/service/service-replica.js'
import { controlCommand } from '../../coordination/state-machine/envelope.js'
import { checkedCredentials, type HashedCredential } from './credentials.js'

export const CREDENTIALS_KEY = 'list'
const STAMP_LIMIT = 2 ** 48

export interface StoredCredentials {
  readonly credentials: readonly HashedCredential[]
  /** The hashes of revoked credentials of the file. Added ones are deleted instead. */
  readonly revoked: readonly string[]
  /** The author of each, by id. Version 0.2.0 refuses further fields in a credential, but only drops this one. */
  readonly addedBy?: Readonly<Record<string, string | undefined>> | undefined
}

export function jsonOf(entry: VersionedValue | undefined): string {
  return entry === undefined ? '{"credentials":[],"revoked":[]}' : new TextDecoder().decode(entry.value)
}

export function parseStoredCredentials(json: string): StoredCredentials {
  try {
    const { credentials, revoked, addedBy } = JSON.parse(json)
    return { credentials: checkedCredentials(credentials), revoked: revoked.map(String), addedBy }
  } catch (cause) {
    throw new ClusterError(CsError.LIBRARY, `the map '${CREDENTIALS_MAP}' has an invalid entry`, { cause })
  }
}

/** The credentials that a node with this file accepts. */
export function validCredentials(
  file: readonly HashedCredential[],
  { credentials, revoked }: StoredCredentials,
): readonly HashedCredential[] {
  return [...file.filter(({ sha256 }) => !revoked.includes(sha256)), ...credentials]
}

/** The list after the revocation of some results of `validCredentials`. */
export function withRevoked(stored: StoredCredentials, named: readonly HashedCredential[]): StoredCredentials {
  const inFile = named.filter(each => !stored.credentials.includes(each))
  return {
    credentials: stored.credentials.filter(each => !named.includes(each)),
    revoked: [...stored.revoked, ...inFile.map(({ sha256 }) => sha256)],
    addedBy: { ...stored.addedBy, ...Object.fromEntries(named.map(({ id }) => [id, undefined])) },
  }
}

/** True if a membership change has interrupted a command or a read, which can be repeated. */
export function isInterruptedByRing(error: unknown): boolean {
  return error instanceof ResultUnknownError || error instanceof CommandOutdatedError
}

export class CredentialSources {
  readonly maps: MapReplica['replica']
  readonly #service: MapReplica['service']
  readonly #locks: AnyServiceReplica
  #isRepairing = false

  constructor(cluster: ClusterHandle) {
    this.maps = mapsOf(cluster).replica
    this.#service = mapsOf(cluster).service
    this.#locks = locksOf(cluster).replica
  }

  /** The list in this node's maps, which may be stale. */
  get local(): string {
    return jsonOf(this.maps.machine.store.find(CREDENTIALS_MAP, CREDENTIALS_KEY))
  }

  get localVersion(): number {
    return this.maps.machine.store.find(CREDENTIALS_MAP, CREDENTIALS_KEY)?.version ?? 0
  }

  /** True if `readCopy` is expected to succeed. */
  get hasCopy(): boolean {
    return this.#locks.isActive && Boolean(this.#locks.clients.replica?.credentials.json)
  }

  /** Overtakes the writes that wait for room. */
  async readOriginal(): Promise<string> {
    return jsonOf((await this.maps.sync(true)).store.find(CREDENTIALS_MAP, CREDENTIALS_KEY))
  }

  /** Undefined if the locks have no copy. */
  async readCopy(): Promise<string | undefined> {
    return (await this.#readLocks()).credentials.json || undefined
  }

  /** Commits the result of `next`, which is called again after a conflict. */
  async change(next: (stored: StoredCredentials) => StoredCredentials): Promise<void> {
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array } => ({
      value: Buffer.from(JSON.stringify(next(parseStoredCredentials(jsonOf(entry))))),
    })
    await this.#service.modify(CREDENTIALS_MAP, CREDENTIALS_KEY, decide, {})
    await this.confirmCopy()
  }

  /** Resolves when no read of the locks can miss a change that this node's maps have. */
  async confirmCopy(): Promise<void> {
    let mayBeStale = true
    while (mayBeStale) {
      try {
        const locks = await this.#readLocks()
        // A copy that is started after this read is made from the changed entry.
        mayBeStale = locks.credentials.stamp !== 0 && !(await this.#updateCopy(locks))
      } catch (error) {
        if (isInterruptedByRing(error)) continue
        const reason = error instanceof NoQuorumError ? error.reason : (error as Error).message
        throw new ResultUnknownError('unknown', `the locks have not confirmed the list of credentials: ${reason}`)
      }
    }
  }

  /** Makes the copy that sessions need, or completes the change of a server that has failed. */
  async repairCopy(original: string): Promise<void> {
    const locks = this.#locks.clients.replica
    if (locks === undefined || this.#isRepairing || locks.credentials.json === original) return
    if (locks.sessions.size === 0 && locks.credentials.stamp === 0) return
    this.#isRepairing = true
    try {
      if (locks.credentials.stamp === 0) await replaceCopy(locks, 0, '')
      await this.#updateCopy(locks)
    } catch {
      // The next read of the maps repeats it.
    }
    this.#isRepairing = false
  }

  /** The maps are read after the stamp, so the new copy is never older than the one that it replaces. */
  async #updateCopy(locks: LocalReplica<unknown>): Promise<boolean> {
    const { stamp } = locks.credentials
    return stamp !== 0 && replaceCopy(locks, stamp, await this.readOriginal())
  }

  /** Unlike `sync`, this does not count as a use of the locks. */
  async #readLocks(): Promise<LocalReplica<unknown>> {
    await this.#locks.hold()
    const locks = this.#locks.clients.replica
    if (locks === undefined) throw new NoQuorumError(0, 0, this.#locks.blockingReason)
    await locks.catchUp()
    return locks
  }
}

/** False if another server was faster. */
async function replaceCopy(locks: LocalReplica<unknown>, replaces: number, json: string): Promise<boolean> {
  const stamp = randomInt(1, STAMP_LIMIT)
  await locks.relay(controlCommand({ kind: 'credentials', replaces, copy: { stamp, json } }))
  return locks.credentials.stamp === stamp
}
