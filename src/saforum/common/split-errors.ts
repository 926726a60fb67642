// Explains the errors with which a service avoids a split. The replica logs the reason, but a caller gets only the
// code. In: the cluster of a call that has failed. Out: a process warning.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { readSetup } from '../../connection/core/nodelist/shared-state-setup.js'
import { loneNodeAdvice, refusalText, splitProtection } from '../../engine/config/shared-state.js'
import { SA_AIS_ERR_INVALID_PARAM, SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from './ais.js'
import { warn } from './warnings.js'

/** The ring in which each code was last examined. */
const EXPLAINED_RINGS = new FeatureKey<Map<unknown, number>>()

/** These calls also time out if the service works. */
const WAITING_CALL = /^sa(MsgMessage(Get|SendReceive)|LckResourceLock)/

/** Warns at most once in each ring. `name` is the function that has returned `rc`. */
export function explainSplitProtection(cluster: ClusterHandle, name: string, rc: unknown): void {
  const isStalled = rc === SA_AIS_ERR_TRY_AGAIN || (rc === SA_AIS_ERR_TIMEOUT && !WAITING_CALL.test(name))
  const isLone = isStalled && cluster.members.length === 1
  if (!isLone && rc !== SA_AIS_ERR_INVALID_PARAM) return
  const explained = cluster.context.feature(EXPLAINED_RINGS, () => new Map())
  if (explained.get(rc) === cluster.ring.seq) return
  explained.set(rc, cluster.ring.seq)
  const kind = name.startsWith('saLck') ? 'sa locks' : 'sa data'
  readSetup(cluster).then(
    setup => {
      const protection = setup && splitProtection(setup, kind)
      if (isLone && protection === 'majority')
        warn(`An SA Forum call has failed, because this node is alone. ${loneNodeAdvice(setup!, kind)}.`)
      if (isLone && protection === 'primary')
        warn(`An SA Forum call has failed while this node is alone. ${loneNodeAdvice(setup!, kind)}.`)
      if (!isLone && protection === 'refusal')
        warn(`SA_AIS_ERR_INVALID_PARAM: the service cannot start: ${refusalText(setup!, kind)}.`)
    },
    // The daemon is gone, which the next call reports.
    () => {},
  )
}
