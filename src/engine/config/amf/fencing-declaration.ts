// Whether a model says how a lost node is stopped (docs/how-to/fencing.md). In: a model. Out: the nodes for which it
// does not, and the explanation of the choice.

import { type AmfModel, allComponents, allUnits } from './model.js'
import { isShortForm } from './short-form.js'

const FENCING_RISK = 'A lost node may be unable to stop its components, and a takeover would then run them twice'
export const FENCING_CHOICE =
  "give each node a fence agent or a watchdog, or accept that risk with the line 'fencing = none' in amf.conf"
/** The advice below feature level 9. */
export const AFTER_UPGRADE = 'That line can be loaded only when the upgrade to 0.6.0 is finished'

/** True if the model accepts a takeover from a node without fencing, or has no component that needs fencing. */
export function waivesFencing(model: AmfModel): boolean {
  if (model.fencing === 'none' || model.acceptSplitBrain === true) return true
  // The kernel removes an address in time, and the files of openais have no keys for fencing.
  return allComponents(model).every(
    ({ address, category }) =>
      address !== undefined || ((category === 'sa_aware' || category === 'proxy') && !isShortForm(model)),
  )
}

/** The names of the nodes that need a fence agent or a watchdog, and have neither. */
export function unfencedNodes(model: AmfModel): readonly string[] {
  if (waivesFencing(model)) return []
  const hosts = new Set(allUnits(model).flatMap(({ node, components }) => (components.length > 0 ? [node] : [])))
  return model.nodes
    .filter(({ name, fence, watchdog }) => hosts.has(name) && !fence && !watchdog)
    .map(({ name }) => name)
}

/** Names those nodes, and explains the choice, without a final period. Undefined if there are none. */
export function missingFencing(model: AmfModel): string | undefined {
  const names = unfencedNodes(model)
  if (names.length === 0) return undefined
  const subject = names.length === 1 ? `node ${names[0]} has` : `nodes ${names.join(', ')} have`
  const place = isShortForm(model) ? 'outside the services' : 'inside safAmfCluster'
  const choice = `Either ${FENCING_CHOICE}, ${place} (in an object, fencing: 'none')`
  return `${subject} no fencing. ${FENCING_RISK}. ${choice}`
}
