// The manager's state for clients of a coordination server that predate FAILOVER_LEVEL. They apply commands to a copy
// by the older rules, so they get a snapshot with every change. In: the state, the last command. Out: what to send.

import type { AmfCommand } from './manager.js'
import { type AmfEventKind, type AmfState, writeAmfState } from './state.js'

/** They have no text for these. */
const NEW_EVENTS: readonly AmfEventKind[] = ['fenced', 'fence_failed', 'unconfirmed']
/** Applying these twice changes nothing, and by the older rules they could release work that must wait. */
const SNAPSHOT_FIRST: readonly (AmfCommand['do'] | undefined)[] = ['time', 'answer', 'error']

export function olderSnapshot(state: AmfState | undefined): Uint8Array {
  const events = state?.events.filter(({ what }) => !NEW_EVENTS.includes(what)) ?? []
  return new TextEncoder().encode(state === undefined ? '' : writeAmfState({ ...state, events }))
}

/** The sender computes the result of its command from its copy, which for most commands must be the earlier one. */
export function olderEffect(command: AmfCommand['do'] | undefined): 'snapshot' | 'snapshot after' {
  return SNAPSHOT_FIRST.includes(command) ? 'snapshot' : 'snapshot after'
}
