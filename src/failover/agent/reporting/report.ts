// The data for the daemon's applications page. In: the local replica of the availability manager. Out: plain data, with
// an explanation of each entity.

import { explainAllAmf } from '../../manager/explanations/explain.js'
import { withMaskedReasons } from '../../manager/explanations/masked-reasons.js'
import { type AmfOverview, overviewOfAmf } from '../../manager/explanations/overview.js'
import type { AmfService } from '../manager-service.js'

export type AvailabilityReport =
  | { readonly problem: string }
  | (AmfOverview & {
      /** False if this node is partitioned, so the report may be out of date. */
      readonly isCurrent: boolean
      /** Human-readable explanations, keyed by distinguished name. */
      readonly explanations: Readonly<Record<string, readonly string[]>>
    })

export function availabilityReport({
  manager: { state },
  isActive,
}: Pick<AmfService, 'manager' | 'isActive'>): AvailabilityReport {
  if (state === undefined) return { problem: 'the cluster has no model of its applications yet' }
  const masked = withMaskedReasons(state)
  return { ...overviewOfAmf(masked), isCurrent: isActive, explanations: explainAllAmf(masked) }
}
