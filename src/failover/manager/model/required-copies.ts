// On a ring without authentication, a new model needs a copy on the nodes first, because their agents would stop the
// old components, and refuse to start the new ones. In: what the agents have reported. Out: why a model is refused.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import { type AmfNodeState, type AmfOwner, type AmfState, isSameOwner } from '../state.js'
import { nodeDnOf } from './catalog.js'
import { digestOf } from './model-copies.js'

/**
 * For a sender on such a ring. An agent reports `needsCopy` and `triesPrograms` only from its first heartbeat at
 * feature level 9, so the sender also checks the other nodes that have not reported yet.
 */
export function missingCopiesBeside(state: AmfState, model: AmfModel, sender: AmfOwner): string | undefined {
  const isChecked = ({ owner, needsCopy, triesPrograms }: AmfNodeState): boolean =>
    needsCopy === true || (!triesPrograms && !isSameOwner(sender, owner))
  return missingCopiesText(lackingNodes(state, model, isChecked))
}

/** Absent nodes block no load. They start nothing that has changed until they have the model. */
export function missingCopies(state: AmfState, model: AmfModel): string | undefined {
  return missingCopiesText(lackingNodes(state, model, ({ needsCopy }) => needsCopy === true))
}

/** After a full stop, no operator sees a refusal, so absent nodes count too, with the copy that they last had. */
export function missingCopiesAtStart(state: AmfState, model: AmfModel): string | undefined {
  const holders = (state.copies ?? []).filter(({ digest }) => digest === digestOf(model)).map(({ nodeId }) => nodeId)
  const lacking = [...state.nodes].filter(
    ([, { needsCopy, lastNodeId }]) => needsCopy && !holders.includes(lastNodeId!),
  )
  return isLoaded(state, model) ? undefined : missingCopiesText(lacking.map(([dn]) => nameOf(dn)))
}

/** An agent accepts a model that its own program passes to `replaceModel`. */
export function notePassedModel({ nodes }: AmfState, model: AmfModel, sender: AmfOwner): void {
  for (const node of nodes.values())
    if (node.needsCopy && isSameOwner(sender, node.owner)) node.passedModel = digestOf(model)
}

function lackingNodes(state: AmfState, model: AmfModel, isChecked: (node: AmfNodeState) => boolean): readonly string[] {
  const checked = [...state.nodes].filter(([, node]) => isChecked(node))
  if (checked.length === 0 || isLoaded(state, model)) return []
  const running = (state.copies ?? []).filter(({ pid }) => pid !== undefined).map(({ nodeId }) => nodeId)
  const named = checked
    .filter(
      ([, node]) => (node.owner !== undefined || running.includes(node.lastNodeId!)) && !hasCopy(state, node, model),
    )
    .map(([dn]) => nameOf(dn))
  if (model.nodes.every(({ name }) => state.nodes.has(nodeDnOf(name)))) return named
  // The id of a node that the model adds is unknown, so it may be any other one.
  const known = [...state.nodes.values()].map(({ lastNodeId }) => lastNodeId)
  const others = [...new Set(running)].filter(id => !known.includes(id) && !hasCopyOn(state, id, model))
  return [...named, ...others.map(id => `node id ${id}`)]
}

function nameOf(nodeDn: string): string {
  return nodeDn.slice(nodeDnOf('').length)
}

function isLoaded({ model: current, next = current }: AmfState, model: AmfModel): boolean {
  return [current, next].some(each => digestOf(each) === digestOf(model))
}

function hasCopy(state: AmfState, { owner, lastNodeId, passedModel }: AmfNodeState, model: AmfModel): boolean {
  if (owner === undefined) return hasCopyOn(state, lastNodeId, model)
  // The model of another program on that node does not count.
  const copies = (state.copies ?? []).filter(({ nodeId, pid }) => nodeId === owner.nodeId && pid === owner.pid)
  return [passedModel, ...copies.map(({ digest }) => digest)].includes(digestOf(model))
}

function hasCopyOn({ copies = [] }: AmfState, id: number | undefined, model: AmfModel): boolean {
  return copies.some(({ nodeId, pid, digest }) => nodeId === id && pid !== undefined && digest === digestOf(model))
}

export function missingCopiesText(nodes: readonly string[]): string | undefined {
  if (nodes.length === 0) return undefined
  return (
    `the model is missing on ${nodes.join(', ')}. On a ring without authentication, a node accepts only its own ` +
    'amf.conf, or a model that its program has passed. Copy the file to every node first, or give the ring a key'
  )
}
