// The manager's state for clients of a coordination server that predate FAILOVER_LEVEL. They apply commands to a copy
// by the older rules, so they get a snapshot with every change. In: the state, the last command. Out: what to send.

import type { AmfCommand } from './manager.js'
import { type AmfEventKind, type AmfState, writeAmfState } from './state.js'

/** The event kinds that older clients cannot display. */
const NEW_EVENTS: readonly AmfEventKind[] = ['fenced', 'fence_failed', 'unconfirmed']
const OF_AGENTS: readonly (AmfCommand['do'] | undefined)[] = ['join', 'withdraw', 'leave', 'time', 'answer', 'error']

export function olderSnapshot(state: AmfState | undefined): Uint8Array {
  const events = state?.events.filter(({ what }) => !NEW_EVENTS.includes(what)) ?? []
  return new TextEncoder().encode(state === undefined ? '' : writeAmfState({ ...state, events }))
}

/**
 * An agent obeys whatever its copy decides, and the older rules would start work that has to wait. So it applies a
 * heartbeat in place of its own command: that decides nothing, and succeeds if the agent has joined.
 */
export function needsSubstitute(command: AmfCommand['do'] | undefined): boolean {
  return OF_AGENTS.includes(command)
}
