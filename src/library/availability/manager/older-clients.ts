// The manager's state for clients of a coordination server that predate version 0.1.0. They apply commands to a copy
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
 * True if older clients get a heartbeat in place of this command. An older agent acts on its local copy of the state,
 * whose older rules would start work too early. A heartbeat causes no decisions, and succeeds if the agent has joined.
 */
export function needsSubstitute(command: AmfCommand['do'] | undefined): boolean {
  return OF_AGENTS.includes(command)
}
