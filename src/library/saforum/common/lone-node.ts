// Explains a TRY_AGAIN that lasts until the other of two nodes returns. The coordination server logs the reason, but
// its clients get only the code. In: the cluster of a call that has returned it. Out: a process warning.

import { loneNodeAdvice } from '../../../engine/config/shared-state.js'
import { FeatureKey } from '../../core/context.js'
import type { ClusterHandle } from '../../core/handle.js'
import { readSetup } from '../../core/nodelist/shared-state-setup.js'
import { warn } from './warnings.js'

const EXPLAINED_RING = new FeatureKey<{ seq?: number }>()

/** Warns once in each ring. `service` is the prefix of the service's functions. */
export function explainLoneNode(cluster: ClusterHandle, service: string): void {
  const explained = cluster.context.feature(EXPLAINED_RING, () => ({}))
  if (cluster.members.length !== 1 || explained.seq === cluster.ring.seq) return
  explained.seq = cluster.ring.seq
  readSetup(cluster).then(
    setup => {
      // A multicast file does not say that there are two nodes.
      const advice =
        setup?.voters !== 2 ? undefined : loneNodeAdvice(setup, service === 'saLck' ? 'sa locks' : 'sa data')
      if (advice !== undefined) warn(`SA_AIS_ERR_TRY_AGAIN: this node is alone. ${advice}.`)
    },
    // The daemon is gone, which the next call reports.
    () => {},
  )
}
