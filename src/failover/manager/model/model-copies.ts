// Tracks each node's own copy of the model, from feature level 5 on. After a full cluster stop, a copy replaces the
// stored model only if it was edited after the last load. In: the digests that nodes report; loads; departures. Out:
// which copies are edits, and which files differ. Must not know: file times, which depend on the nodes' clocks.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import { addToFingerprint, NO_FINGERPRINT } from '../../../replication/consensus/term.js'
import type { AmfOwner, AmfState, ModelCopy } from '../state.js'

/** `file`: the amf.conf of a daemon. `program`: the model that an application passes to the library. */
export type CopyKind = ModelCopy['kind']

/** The number of replaced models that are recognized. */
const REPLACED_MAX = 32
const DIGESTS = new WeakMap<AmfModel, string>()

/** Equal models have the same digest, whatever the order of their fields. */
export function digestOf(model: AmfModel): string {
  const known = DIGESTS.get(model)
  if (known !== undefined) return known
  const text = JSON.stringify(model, (_, value: unknown) => {
    if (value === null || typeof value !== 'object' || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  })
  const digest = addToFingerprint(NO_FINGERPRINT, [...new TextEncoder().encode(text)]).join('-')
  DIGESTS.set(model, digest)
  return digest
}

function loadedDigest({ next, model }: AmfState): string {
  return digestOf(next ?? model)
}

export function copyOf({ copies }: AmfState, nodeId: number, kind: CopyKind): ModelCopy | undefined {
  return copies?.find(copy => copy.nodeId === nodeId && copy.kind === kind)
}

export function noteCopy(state: AmfState, { nodeId, pid }: AmfOwner, kind: CopyKind, digest: string): void {
  const copy = copyOf(state, nodeId, kind)
  if (copy === undefined) {
    state.copies = [...(state.copies ?? []), { nodeId, pid, kind, digest, isEdit: false }]
    return
  }
  // A replaced model has arrived late, unless it overwrites the loaded one: that is a rollback.
  if (digest !== copy.digest) copy.isEdit = !state.replaced?.includes(digest) || copy.digest === loadedDigest(state)
  Object.assign(copy, { pid, digest })
}

/** Notes the model with which a node starts. Returns true if it replaces the stored one. */
export function noteStart(state: AmfState, owner: AmfOwner, kind: CopyKind | undefined, model: AmfModel): boolean {
  const known = kind && copyOf(state, owner.nodeId, kind)
  // The model of a second program on that node is not an edit of the first one's.
  if (known?.pid !== undefined) return false
  if (kind !== undefined) noteCopy(state, owner, kind, digestOf(model))
  if (known === undefined) return state.awaitsModel === true && state.replaced === undefined
  return known.isEdit && known.digest !== state.failedModel && (state.awaitsModel === true || !state.isStarted)
}

/** Call this before the loaded model is replaced. */
export function noteLoad(state: AmfState): void {
  delete state.failedModel
  state.replaced = [...(state.replaced ?? []), loadedDigest(state)].slice(-REPLACED_MAX)
  // The copy of an absent node may have changed before this load, or after it.
  state.copies = (state.copies ?? []).filter(({ pid }) => pid !== undefined).map(copy => ({ ...copy, isEdit: false }))
}

/** Without `owners`, all processes have left. */
export function noteDepartures({ copies = [] }: AmfState, owners?: readonly AmfOwner[]): void {
  for (const copy of copies) {
    if (owners?.some(({ nodeId, pid }) => nodeId === copy.nodeId && pid === copy.pid) ?? true) delete copy.pid
  }
}

/** The ids of the running nodes whose amf.conf is not the loaded model. */
export function differingFiles(state: AmfState): readonly number[] {
  return (state.copies ?? [])
    .filter(({ kind, pid, digest }) => kind === 'file' && pid !== undefined && digest !== loadedDigest(state))
    .map(({ nodeId }) => nodeId)
    .sort((a, b) => a - b)
}
