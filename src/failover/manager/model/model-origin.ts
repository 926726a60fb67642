// Tells a model that the cluster has inherited from 0.5.0 or earlier, which fails over without a choice of fencing,
// from any other. In: what the agents have reported. Out: the origin of the model, and what an agent reports next.
//
// At feature level 8 the state must equal that of 0.5.0, so a load cannot mark its model. Instead, each join and
// heartbeat has the origin in `takeover`, which 0.5.0 stores without reading it. No component runs before a join.
//
// Until level 9, the replicas of a new cluster do not report the lease expiry of a node that needs a choice, so it
// stays lost until `confirm-down`. A replica of 0.5.0 does report it.

import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { AmfState, ModelOrigin, TakeoverParts } from '../state.js'
import { digestOf } from './model-copies.js'

/** The reports of the nodes that have joined. An agent of an earlier release, or at level 9, sends none. */
function reportedOrigins({ nodes }: AmfState): readonly TakeoverParts['origin'][] {
  return [...nodes.values()].filter(({ lastNodeId }) => lastNodeId !== undefined).map(node => node.takeover?.origin)
}

/** True if no agent of an earlier release had joined before the first one of this release. For level 8 only. */
export function isNewCluster(state: AmfState): boolean {
  const origins = reportedOrigins(state)
  return origins.length === 0 || origins.includes('new')
}

/** True if the model was loaded while the last agent of some node was of an earlier release. */
export function isInherited(state: AmfState, model: AmfModel = state.model): boolean {
  if (isNewCluster(state)) return false
  return reportedOrigins(state).some(origin => origin === undefined || origin.includes(digestOf(model)))
}

/** Needs a current state: in one from before the first join, every cluster looks new. */
export function modelOriginOf(state: AmfState): ModelOrigin {
  if (isNewCluster(state)) return 'new'
  return [state.model, state.next ?? []]
    .flat()
    .filter(model => isInherited(state, model))
    .map(digestOf)
}
