// Observes the session tables of all replicas. In: the commands that they apply. Out: counts, and a failure if a
// session expires within its lease or is renewed after its revocation, or if an earlier connection writes for it.

import { SessionTable } from '../../../src/coordination/sessions/state.js'
import type { Site } from './site.js'

/** Returns the function that ends the observation. */
export function observeTables(site: Site): () => void {
  const { stage } = site
  const { prototype } = SessionTable
  const { apply, storedResult } = prototype
  /** When the first replica applied the latest renewal of each session. */
  const renewed = new Map<number, { readonly renewals: number; readonly at: number }>()
  /** The renewals of each revoked session. No replica may ever count more. */
  const revoked = new Map<number, number>()
  const counted = new Set<string>()
  const countOnce = (name: string, detail: string): void => {
    const line = `${name}: ${detail}`
    if (!counted.has(line)) stage.report(name, line)
    counted.add(line)
  }
  prototype.apply = function (command, nodeId) {
    const before = command.kind === 'expire' ? [...this.values()] : []
    let result: unknown
    try {
      result = apply.call(this, command, nodeId)
    } finally {
      // A write that is refused renews its session too.
      for (const { id, renewals } of this.values()) {
        if (renewals > (renewed.get(id)?.renewals ?? -1)) renewed.set(id, { renewals, at: stage.now })
        site.check(renewals <= (revoked.get(id) ?? renewals), 'an ended session is renewed')
      }
    }
    const after = [...this.values()]
    const ended = command.kind === 'revoke' && after.find(({ id }) => id === command.id)
    if (ended) {
      revoked.set(ended.id, ended.renewals)
      site.expired.set(ended.id, ended.label)
      countOnce('ended sessions', `session ${ended.id} of ${ended.label}`)
    }
    for (const { id, label, leaseMs } of before.filter(session => !after.includes(session))) {
      site.check(stage.now >= renewed.get(id)!.at + leaseMs, `the session of ${label} expires within its lease`)
      site.expired.set(id, label)
      countOnce('expiries', `session ${id} of ${label}`)
    }
    for (const { id, renewals } of command.kind === 'expire' ? command.sessions : []) {
      if (after.some(session => session.id === id)) countOnce('voided expiries', `session ${id} at ${renewals}`)
    }
    return result
  }
  prototype.storedResult = function (write) {
    const session = [...this.values()].find(({ id }) => id === write.id)
    const isStale = session !== undefined && write.epoch < session.epoch
    const detail = (): string => `write ${write.sequence} of ${session?.label} in epoch ${write.epoch}`
    if (isStale) countOnce('fenced writes', detail())
    const result = storedResult.call(this, write)
    site.check(!isStale, 'an earlier connection writes for a session that has moved')
    if (result !== undefined) countOnce('replayed results', detail())
    return result
  }
  return () => Object.assign(prototype, { apply, storedResult })
}
