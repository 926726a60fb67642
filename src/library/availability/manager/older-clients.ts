// The manager's state for clients of a coordination server that run an older release. They apply commands to a copy
// by the older rules, so they get a snapshot with every change. In: the state, the last command. Out: what to send.

import { hasRule } from '../../replication/consensus/feature-rules.js'
import type { ManagerContext } from './context.js'
import { withStoredEvidence } from './copies/evidence-codec.js'
import { withLevel5Fields } from './copies/level-5.js'
import type { AmfCommand } from './manager.js'
import { type AmfEventKind, writeAmfState } from './state.js'

/** The event kinds that older clients cannot display. */
const NEW_EVENTS: readonly AmfEventKind[] = ['fenced', 'fence_failed', 'unconfirmed']
const OF_AGENTS: readonly (AmfCommand['do'] | undefined)[] = ['join', 'withdraw', 'leave', 'time', 'answer', 'error']

export function olderSnapshot(context: ManagerContext | undefined, clientLevel: number): Uint8Array {
  if (context === undefined) return new Uint8Array()
  const state = hasRule(clientLevel, 'runStates')
    ? withStoredEvidence(context.state, clientLevel)
    : withLevel5Fields(context)
  const events = state.events.filter(({ what }) => hasRule(clientLevel, 'nodeFencing') || !NEW_EVENTS.includes(what))
  return new TextEncoder().encode(writeAmfState({ ...state, events }))
}

/**
 * The command that an older client gets in place of its own, if any. An older agent acts on its local copy of the
 * state, whose older rules would start work too early. A heartbeat causes no decisions, and succeeds if the agent has
 * joined. Those rules would also refuse the repair of a unit that has recovered by itself; `file` always succeeds.
 */
export function substituteOf(
  command: AmfCommand['do'] | undefined,
  isLateRepair: boolean,
  clientLevel: number,
): AmfCommand | undefined {
  if (isLateRepair && hasRule(clientLevel, 'modelCopies')) return { do: 'file', digest: '' }
  return OF_AGENTS.includes(command) ? { do: 'alive' } : undefined
}
