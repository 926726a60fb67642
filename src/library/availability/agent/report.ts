// What the daemon's page of applications shows. In: the availability manager as this program follows it. Out: plain
// data, with an explanation of each thing.

import { explainAllAmf } from '../manager/explain.js'
import { type AmfOverview, overviewOfAmf } from '../manager/overview.js'
import type { AmfService } from './manager-service.js'

export type AvailabilityReport =
  | { readonly problem: string }
  | (AmfOverview & {
      /** False: this node is cut off, and others decide without it. */
      readonly isCurrent: boolean
      /** Lines for people, by distinguished name. */
      readonly explanations: Readonly<Record<string, readonly string[]>>
    })

export function availabilityReport({
  manager: { state },
  isActive,
}: Pick<AmfService, 'manager' | 'isActive'>): AvailabilityReport {
  if (state === undefined) return { problem: 'the cluster has no model of its applications yet' }
  return { ...overviewOfAmf(state), isCurrent: isActive, explanations: explainAllAmf(state) }
}
