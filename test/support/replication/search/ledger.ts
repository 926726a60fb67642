// Replaces the checker where the history may fork, as in a split brain. It rejects nothing, and records what a verdict
// needs: the acknowledged writes of all sides, the reported losses, and the halts.

import { Checker } from './checker.js'
import type { Fact } from './facts.js'

/** The commands that store data. */
export const commandsOf = (applied: string) => applied.split(' ').filter(word => /^\w/.test(word))

export class Ledger extends Checker {
  /** The last error of each slot. */
  readonly halts = new Map<number, string>()
  /** The history up to each acknowledged write. */
  readonly acknowledged: string[] = []
  hasReportedLoss = false

  override withFact(_name: string, slot: number, fact: Fact): Checker {
    if (fact.kind === 'failed') this.halts.set(slot, fact.reason)
    if (fact.kind === 'acknowledged' && /(^| )\w+ $/.test(fact.applied)) this.acknowledged.push(fact.applied)
    if (fact.kind === 'lost') this.hasReportedLoss = true
    return this
  }

  /** The histories whose acknowledged write this state lacks. */
  lostIn(state: string): readonly string[] {
    const kept = commandsOf(state)
    return this.acknowledged.filter(applied => !kept.includes(commandsOf(applied).at(-1)!))
  }

  override withApplied(): Checker {
    return this
  }

  override withRecoveries(): Checker {
    return this
  }

  override withForcedRecovery(): Checker {
    return this
  }

  override withRead(): Checker {
    return this
  }
}
