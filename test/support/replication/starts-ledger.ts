// The replicated state of `npm run campaign starts`, and the check of it after each round. Its size is bounded.

import { createHash } from 'node:crypto'

export const NODE_IDS = [1, 2, 3]
/** For each replica and round. */
export const WRITES_MAX = 16
const RECENT_MAX = WRITES_MAX * NODE_IDS.length

/** `hash` covers all `count` values in order. `recent` holds the last of them, enough for one round. */
export interface Ledger {
  readonly count: number
  readonly hash: string
  readonly recent: readonly string[]
}

export const EMPTY_LEDGER: Ledger = { count: 0, hash: '', recent: [] }

export function appended({ count, hash, recent }: Ledger, value: string): Ledger {
  return {
    count: count + 1,
    hash: createHash('sha256').update(`${hash} ${value}`).digest('hex').slice(0, 16),
    recent: [...recent, value].slice(-RECENT_MAX),
  }
}

/** Returns the common state after a round that started from `before`. Throws if a guarantee is violated. */
export function checkedLedger(before: Ledger, ledgers: readonly Ledger[], acknowledged: readonly string[]): Ledger {
  const after = ledgers[0]!
  if (ledgers.some(({ hash }) => hash !== after.hash)) throw new Error('the states differ')
  const added = after.count > before.count ? after.recent.slice(before.count - after.count) : []
  if (added.reduce(appended, before).hash !== after.hash) throw new Error('the writes of earlier rounds have changed')
  const repeated = added.find(value => after.recent.indexOf(value) !== after.recent.lastIndexOf(value))
  if (repeated !== undefined) throw new Error(`write ${repeated} was applied twice`)
  const lost = acknowledged.find(value => !added.includes(value))
  if (lost !== undefined) throw new Error(`the acknowledged write ${lost} is lost`)
  return after
}
