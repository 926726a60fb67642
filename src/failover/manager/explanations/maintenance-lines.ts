// Explains maintenance mode. In: the context, a distinguished name. Out: for each of its groups that is in the mode,
// what that waits for, and the command that helps.

import type { ManagerContext } from '../context.js'
import { PROBE_WAIT_MS } from '../fencing.js'
import { groupsOf } from '../progress.js'
import type { Blockers } from './blockers.js'
import { seconds } from './words.js'

export function* maintenanceLines(context: ManagerContext, blockers: Blockers, name: string): Generator<string> {
  const { catalog, state } = context
  for (const { dn, units } of groupsOf(catalog, name)) {
    const mode = state.maintenance?.get(dn)
    if (mode === undefined) continue
    const group = blockers.words(dn)
    const absent = mode.waiting.filter(node => state.nodes.get(node)!.owner === undefined)
    const awaited = (absent.length > 0 ? absent : mode.waiting).map(node => blockers.words(node)).join(' and ')
    if (mode.phase === 'on') {
      yield `${group} is in maintenance mode: it is not monitored, and does not fail over.`
    } else if (mode.phase === 'ending') yield `${group} leaves maintenance mode after a probe of ${awaited}.`
    else yield `${group} enters maintenance mode after a confirmation from ${awaited}. Do not stop corosync yet.`
    if (mode.phase === 'ending' && absent.length > 0) yield 'Until then, it is not restarted, and does not fail over.'
    for (const [node, failure] of Object.entries(mode.failures ?? {})) {
      if (mode.waiting.includes(node)) yield `${blockers.words(node)} reports that ${failure}`
    }
    for (const each of mode.stopped) yield `${blockers.words(each)} has stopped, and starts at the end of the mode.`
    for (const unit of units.filter(each => !context.isReachable(each) && !context.hasEnded(each))) {
      yield `${blockers.words(unit.nodeDn)} has no agent, so it is unknown whether ${blockers.words(unit.dn)} still runs.`
    }
    for (const node of absent) {
      const words = blockers.words(node)
      const failure = state.nodes.get(node)!.fenceFailure
      if (failure !== undefined) yield `Fencing of ${words} has failed, and is retried: ${failure.reason}`
      else if (mode.phase === 'ending' && catalog.nodes.get(node)!.fence !== undefined) {
        yield `${words} is fenced when the probe has waited ${seconds(PROBE_WAIT_MS)} for its agent.`
      }
      yield `Start corosync on ${words}. If you are sure that it runs nothing: ${blockers.command('confirm-down', node)}`
    }
    if (mode.phase !== 'ending') yield `To end the mode: ${blockers.command('maintenance off', dn)}`
  }
}
