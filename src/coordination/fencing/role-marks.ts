// Refuses the writes of a former active process (docs/internals/replication/locks.md, "Writes under a role"). For each
// piece of work, it keeps the latest activation that has used the service, and the marks with which its holders write.
// In: claims and challenges. Out: whether a mark is valid. Must not know: the state of the availability manager.
//
// Roles are not dropped with the marks of locks. Otherwise a process that is paused while many jobs place marks could
// claim its role again.

import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import { type Decoded, listOf, recordOf, TEXT, U53 } from '../../connection/codecs/codecs.js'
import { OwnershipLostError, withCondition, withFate } from '../../connection/core/errors.js'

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
/** The latest role, and the last claim and challenge of each holder since then. A revoked `mark` is empty. */
const WORK = recordOf({
  ...ROLE_FIELDS,
  claims: listOf(recordOf({ holder: TEXT, number: U53, mark: TEXT })),
  challenges: listOf(recordOf({ holder: TEXT, id: TEXT })),
})
export const ROLES_STATE = listOf(WORK)

export type ActiveRole = Decoded<typeof ROLE>
export type RoleClaim = Decoded<typeof ROLE_CLAIM>
type Work = Decoded<typeof WORK>

export function roleLostError(): Error {
  return withFate(withCondition(new OwnershipLostError(ERROR_SENTENCES.role_lost), 'role_lost'), 'no')
}

/** `newer`: the role supersedes the stored one. `conflict`: it is older, or the two cannot be compared. */
function compare({ holder, origin, number }: ActiveRole, known: Work | undefined): 'newer' | 'current' | 'conflict' {
  if (known === undefined) return 'newer'
  if (known.origin !== origin) return 'conflict'
  if (number > known.number) return 'newer'
  const isLatest = number === known.number && holder === known.holder
  const hasRestarted = known.claims.some(each => each.holder === holder && each.number > number)
  // rule: older-role-is-refused
  return isLatest || (known.peers.includes(holder) && !hasRestarted) ? 'current' : 'conflict'
}

export class RoleMarks {
  /** Oldest role first. */
  #works = new Map<string, Work>()
  #marks = new Set<string>()

  get state(): readonly Work[] {
    return [...this.#works.values()]
  }

  set state(works: readonly Work[]) {
    this.#works = new Map(works.map(each => [each.work, each]))
    this.#marks = new Set(works.flatMap(({ claims }) => claims.flatMap(({ mark }) => mark || [])))
  }

  has(mark: string): boolean {
    return this.#marks.has(mark)
  }

  /**
   * The first step against a conflict. The manager on 1 and 2 has lost its state, so the new active process on 2 has a
   * lower number than the stored one of 3. It challenges, has the manager confirm its roles, and claims again. Any
   * successor is activated after that confirmation, so its claim either follows, or has dropped the challenge.
   */
  challenge({ roles, challenge: id }: RoleClaim): void {
    for (const { work, holder } of roles) {
      const known = this.#works.get(work)
      const others = known?.challenges.filter(each => each.holder !== holder) ?? []
      if (known !== undefined) this.#works.set(work, { ...known, challenges: [...others, { holder, id }] })
    }
  }

  /** Makes the mark valid, and revokes those of superseded holders. Throws if a role conflicts with a stored one. */
  claim({ mark, roles, challenge }: RoleClaim): void {
    const orders = roles.map(role => compare(role, this.#works.get(role.work)))
    const isChallenged = ({ work }: ActiveRole): boolean =>
      this.#works.get(work)!.challenges.some(({ id }) => id === challenge)
    // rule: conflict-needs-challenge
    if (roles.some((role, i) => orders[i] === 'conflict' && !isChallenged(role))) throw roleLostError()
    const revoked = new Set<string>()
    for (const [i, role] of roles.entries()) this.#store(role, mark, orders[i] !== 'current', revoked)
    for (const [work, { claims }] of this.#works) {
      if (this.#works.size <= ROLE_WORKS_MAX) break
      this.#works.delete(work)
      for (const each of claims) revoked.add(each.mark)
    }
    revoked.delete(mark)
    this.#marks.add(mark)
    // rule: claim-revokes-former-marks
    if (revoked.size > 0) this.#revoke(revoked)
  }

  #store(role: ActiveRole, mark: string, supersedes: boolean, revoked: Set<string>): void {
    const { work, holder, number } = role
    const known = this.#works.get(work)
    const claims = [{ holder, number, mark }]
    for (const each of known?.claims ?? []) {
      const isPeer = !supersedes || (role.origin === known!.origin && role.peers.includes(each.holder))
      if (each.holder !== holder && isPeer) claims.push(each)
      else revoked.add(each.mark)
    }
    if (supersedes) this.#works.delete(work)
    const challenges = supersedes ? /* rule: new-role-drops-challenges */ [] : known!.challenges
    this.#works.set(work, { ...(supersedes ? role : known!), claims, challenges })
  }

  /** A mark stands for all roles of its process, so it is revoked with any of them. */
  #revoke(marks: ReadonlySet<string>): void {
    for (const mark of marks) this.#marks.delete(mark)
    for (const work of this.#works.values()) {
      if (!work.claims.some(({ mark }) => marks.has(mark))) continue
      const claims = work.claims.map(each => (marks.has(each.mark) ? { ...each, mark: '' } : each))
      this.#works.set(work.work, { ...work, claims })
    }
  }
}
