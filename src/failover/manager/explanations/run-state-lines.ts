// Explains where components are stopped, running or unknown. In: the context. Out: each state with its evidence, and
// the command that helps against a copy.

import type { ManagerContext } from '../context.js'
import { copyEvidence, possibleCopiesOf, runStateOf } from '../copies/run-state.js'
import { unstoppableCopiesOf } from '../copies/unstoppable.js'
import type { CatalogUnit } from '../model/catalog.js'
import { groupsOf } from '../progress.js'
import type { Observation } from '../state.js'
import type { Blockers } from './blockers.js'

export const COPY_REMEDY =
  'Stop the copy by hand. If there is none, correct the monitor or set probe = no, then: corosync-amf load FILE'

const UNSTOPPABLE_COPY: Observation = { state: 'unknown', evidence: 'its monitor succeeds' }

export function copyLines(context: ManagerContext, blockers: Blockers, unit: CatalogUnit): readonly string[] {
  const node = blockers.words(unit.nodeDn)
  const probes = unit.components
    .filter(each => context.copies.of(each)?.isProbeDue)
    .map(({ dn }) => `${node} must probe ${blockers.words(dn)}, and stop any copy, before another node starts it.`)
  const repair = `If it has stopped, and its stop command still fails: ${blockers.command('repair', unit.dn)}`
  const hung = `If its commands hang, stop corosync and any copy on ${node}, then: ${blockers.command('confirm-down', unit.nodeDn)}`
  const absence = context.isReachable(unit) ? undefined : blockers.ofNode(unit.nodeDn, unit)!
  const remedies = absence
    ? [`${absence.cause}.`, absence.step!]
    : [COPY_REMEDY, ...(context.state.observations === undefined ? [] : [repair, hung])]
  const copies = possibleCopiesOf(context, unit.components).flatMap(each => [
    `${node} may have a copy of ${blockers.words(each.dn)}: ${copyEvidence(context.copies.of(each)!)}. No other node starts it until it has stopped there.`,
    ...remedies,
  ])
  const { lacksModel, problem } = context.unit(unit).fitness ?? {}
  return [...probes, ...(lacksModel && probes.length > 0 ? [`It cannot, because ${problem}.`] : []), ...copies]
}

/** The warnings of copies that block nothing. */
export function unstoppableCopyLines(
  context: ManagerContext,
  blockers: Blockers,
  unit: CatalogUnit,
): readonly string[] {
  return unstoppableCopiesOf(context, unit).flatMap(({ dn }) => [
    `${blockers.words(unit.nodeDn)} may have a copy of ${blockers.words(dn)}: its monitor succeeds there. Without a cleanup command, the manager cannot stop it, and a start beside it may end in a failed cleanup.`,
    COPY_REMEDY,
  ])
}

/** One line for each pair of node and component in the groups that the name refers to. */
export function runStateLines(context: ManagerContext, dn: string): readonly string[] {
  return groupsOf(context.catalog, dn).flatMap(({ units }) =>
    units.flatMap(known => {
      const { unit, components } = known
      const copies = unstoppableCopiesOf(context, known)
      return components.map(each => {
        const { state, evidence } = copies.includes(each) ? UNSTOPPABLE_COPY : runStateOf(context, each)
        return `On ${unit.node}, ${each.component.name} of ${unit.name} is ${state} (last evidence: ${evidence}).`
      })
    }),
  )
}
