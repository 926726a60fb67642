// Refuses the writes of a former active process (docs/internals/replication/locks.md, "Writes under a role"). For each
// piece of work, it keeps the latest activation that has used the service, and the marks with which its holders write.
// In: claims and challenges. Out: whether a mark is valid. Must not know: the state of the availability manager.

import { ERROR_SENTENCES } from '../../../base/wire/released-sentences.js'
import { type Decoded, listOf, recordOf, TEXT, U53 } from '../../codecs/codecs.js'
import { OwnershipLostError, withCondition, withFate } from '../../core/errors.js'

/** Beyond this, the work whose activation is the oldest is forgotten. */
export const ROLE_WORKS_MAX = 16_384
/** Starts the mark of a role. The mark of a holder is base64url, which lacks this character. */
export const ROLE_MARK_PREFIX = '@'

/**
 * The manager's order with this `number` has made `holder` active for `work`. The components in `peers` stay active
 * beside it, as in `nwayactive`. Numbers increase only within one `origin`, the manager's state. Names are digests.
 */
const ROLE_FIELDS = { work: TEXT, holder: TEXT, origin: TEXT, number: U53, peers: listOf(TEXT) }
const ROLE = recordOf(ROLE_FIELDS)
/** `challenge`: empty, or the id of a challenge after which the manager has confirmed these roles. */
export const ROLE_CLAIM_FIELDS = { mark: TEXT, roles: listOf(ROLE), challenge: TEXT }
const ROLE_CLAIM = recordOf(ROLE_CLAIM_FIELDS)
const WORK = recordOf({ ...ROLE_FIELDS, marks: listOf(recordOf({ holder: TEXT, id: TEXT })) })
export const ROLES_STATE = recordOf({ challenge: TEXT, works: listOf(WORK) })

export type ActiveRole = Decoded<typeof ROLE>
export type RoleClaim = Decoded<typeof ROLE_CLAIM>
type RolesState = Decoded<typeof ROLES_STATE>
type Work = Decoded<typeof WORK>

export const NO_ROLES: RolesState = { challenge: '', works: [] }

export function roleLostError(): Error {
  return withFate(withCondition(new OwnershipLostError(ERROR_SENTENCES.role_lost), 'role_lost'), 'no')
}

/** `newer`: the role supersedes the stored activation. `conflict`: it is older, or the two cannot be compared. */
function compare(role: ActiveRole, known: Work | undefined): 'newer' | 'current' | 'conflict' {
  if (known === undefined) return 'newer'
  if (known.origin !== role.origin) return 'conflict'
  if (role.number > known.number) return 'newer'
  const isLatest = role.number === known.number && role.holder === known.holder
  // rule: older-role-is-refused
  return isLatest || known.peers.includes(role.holder) ? 'current' : 'conflict'
}

export class RoleMarks {
  /** Oldest activation first. */
  #works = new Map<string, Work>()
  #ids = new Set<string>()
  /** The latest challenge, unless an activation has been stored since. */
  #challenge = ''

  get isEmpty(): boolean {
    return this.#works.size === 0 && this.#challenge === ''
  }

  get state(): RolesState {
    return { challenge: this.#challenge, works: [...this.#works.values()] }
  }

  set state({ challenge, works }: RolesState) {
    this.#challenge = challenge
    this.#works = new Map(works.map(each => [each.work, each]))
    this.#ids = new Set(works.flatMap(({ marks }) => marks.map(({ id }) => id)))
  }

  has(mark: string): boolean {
    return this.#ids.has(mark)
  }

  /**
   * The first step against a conflict. The manager on 1 and 2 has lost its state, so the new active process on 2 has a
   * lower number than the stored one of 3. It challenges, has the manager confirm its roles, and claims again. Any
   * successor is activated after that confirmation, so its claim either follows, or has ended the challenge.
   */
  challenge(id: string): void {
    this.#challenge = id
  }

  /** Makes the mark valid, and revokes those of superseded holders. Throws if a role conflicts with a stored one. */
  claim({ mark, roles, challenge }: RoleClaim): void {
    const orders = roles.map(role => compare(role, this.#works.get(role.work)))
    // rule: conflict-needs-challenge
    if (orders.includes('conflict') && (challenge === '' || challenge !== this.#challenge)) throw roleLostError()
    const revoked = new Set<string>()
    for (const [i, role] of roles.entries()) this.#store(role, mark, orders[i] !== 'current', revoked)
    for (const [work, { marks }] of this.#works) {
      if (this.#works.size <= ROLE_WORKS_MAX) break
      this.#works.delete(work)
      for (const { id } of marks) revoked.add(id)
    }
    revoked.delete(mark)
    this.#ids.add(mark)
    // rule: claim-revokes-former-marks
    if (revoked.size > 0) this.#revoke(revoked)
  }

  #store(role: ActiveRole, id: string, supersedes: boolean, revoked: Set<string>): void {
    const { work, holder } = role
    const known = this.#works.get(work)
    const latest = supersedes ? role : known!
    const marks = [{ holder, id }]
    for (const mark of known?.marks ?? []) {
      if (mark.holder !== holder && (!supersedes || latest.peers.includes(mark.holder))) marks.push(mark)
      else revoked.add(mark.id)
    }
    if (supersedes) {
      this.#works.delete(work)
      // rule: activation-ends-challenge
      this.#challenge = ''
    }
    this.#works.set(work, { ...latest, marks })
  }

  /** A mark stands for all roles of its process, so it ends with any of them. */
  #revoke(ids: ReadonlySet<string>): void {
    for (const id of ids) this.#ids.delete(id)
    for (const work of this.#works.values()) {
      const marks = work.marks.filter(({ id }) => !ids.has(id))
      if (marks.length < work.marks.length) this.#works.set(work.work, { ...work, marks })
    }
  }
}
