// The work for which one process is active, as it has learned from the availability manager. Its checkpoints, maps and
// queues mark their writes with these roles (./role-calls.ts). In: assignments, and the writes in progress.
// Out: the current roles, and the end of the writes that a handover must wait for.

import { createHash } from 'node:crypto'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { MARK_LENGTH } from './holder-marks.js'
import { type ActiveRole, ROLE_MARK_PREFIX } from './role-marks.js'

/** Resolves with true if the process was still active at some time after the call. Rejects if that is unknown. */
export type ConfirmRole = () => Promise<boolean>

/** The roles of a process between two changes. */
export interface Tenure {
  readonly roles: readonly ActiveRole[]
  /** The same for the same roles, so that several connections of a process do not revoke each other's mark. */
  readonly mark: string
  readonly confirm: ConfirmRole
}

/** A name in the form in which marks and roles store it. */
export function markDigestOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, MARK_LENGTH)
}

export function tenureOf(roles: readonly ActiveRole[], confirm: ConfirmRole): Tenure | undefined {
  if (roles.length === 0) return undefined
  const names = roles.map(({ work, holder, origin, number }) => `${work} ${holder} ${origin} ${number}`)
  return { roles, mark: `${ROLE_MARK_PREFIX}${markDigestOf(names.join())}`.slice(0, MARK_LENGTH), confirm }
}

/** The roles of a process, as its services see them. */
export interface RoleSource {
  /** Undefined while the process is active for nothing. */
  readonly tenure: Tenure | undefined
  /** Makes a handover wait for a write, which may have several steps. */
  track<Result>(write: Promise<Result>): Promise<Result>
}

export class ProcessRoles implements RoleSource {
  tenure: Tenure | undefined
  readonly #held = new Map<string, { readonly role: ActiveRole; readonly confirm: ConfirmRole }>()
  readonly #pending = new Set<Promise<unknown>>()
  readonly #flushOthers: (() => Promise<void>) | undefined

  /** `flushOthers` waits for the writes that `track` does not see. */
  constructor(flushOthers?: () => Promise<void>) {
    this.#flushOthers = flushOthers
  }

  add(role: ActiveRole, confirm: ConfirmRole): void {
    this.#held.set(role.work, { role, confirm })
    this.#changed()
  }

  /**
   * Gives up a role when the earlier writes have a result. Without `role`, it only waits for them. Returns undefined if
   * it has finished at once. A role that is lost in any other way stays, so that later writes are refused too.
   */
  release(role: ActiveRole | undefined): Promise<void> | undefined {
    const drop = (): void => {
      if (role === undefined || this.#held.get(role.work)?.role !== role) return
      this.#held.delete(role.work)
      this.#changed()
    }
    // The successor's claim would refuse a pipelined write that this process has acknowledged.
    // rule: handover-waits-for-writes
    if (this.#pending.size === 0 && this.#flushOthers === undefined) return void drop()
    // The writes that start during the first wait still have the role's mark, which the successor would revoke.
    return this.#flush()
      .then(drop)
      .then(() => this.#flush())
  }

  track<Result>(write: Promise<Result>): Promise<Result> {
    if (this.tenure === undefined) return write
    const forget = (): unknown => this.#pending.delete(write)
    this.#pending.add(write)
    write.then(forget, forget)
    return write
  }

  async #flush(): Promise<void> {
    await this.#flushOthers?.()
    await Promise.allSettled(this.#pending)
  }

  #changed(): void {
    const held = [...this.#held.values()]
    this.tenure = tenureOf(
      held.map(({ role }) => role),
      async () => (await Promise.all(held.map(({ confirm }) => confirm()))).every(Boolean),
    )
  }
}

export const OWN_ROLES = new ProcessRoles()

const PROCESS_ROLES = new FeatureKey<ProcessRoles>()

/** The roles of the process that has this handle. The first call chooses them, as a simulation needs. */
export function processRolesOf(cluster: Pick<ClusterHandle, 'context'> | undefined, roles = OWN_ROLES): ProcessRoles {
  return cluster?.context.feature(PROCESS_ROLES, () => roles) ?? roles
}
