// The result of `corosync-explain health`. In: findings. Out: one status, a line for each finding, and JSON.

import { escapeControls } from '../../../base/printable.js'
import { type UncoveredReplica, uncoveredLine } from '../../../replication/uncovered.js'
import type { HostFault } from '../../../runtime/observe/member-report.js'
import { sentence } from '../../../runtime/observe/words.js'
import type { Explained } from '../explain/session.js'

/** The exit codes of a monitoring plugin. The most urgent status comes first: a known fault outranks an unknown. */
export const HEALTH_EXIT_CODES = { critical: 2, warning: 1, unknown: 3, ok: 0 } as const
export type HealthStatus = keyof typeof HEALTH_EXIT_CODES

export type FindingKind =
  | 'daemon'
  | 'ring'
  | 'quorum'
  | 'node_missing'
  | 'node_silent'
  | 'node_sick'
  | 'node_unchecked'
  | 'quorum_device'
  | 'votes'
  | 'link'
  | 'settings'
  | 'file'
  | 'encryption'
  | 'services'
  | 'replicas'
  | 'storage'
  | 'fencing'
  | HostFault['kind']

export interface Finding {
  readonly status: Exclude<HealthStatus, 'ok'>
  readonly kind: FindingKind
  /** The nodes that it is about; empty if it is about the whole cluster. */
  readonly nodeIds: readonly number[]
  /** The observation, and the advised action. Both lack a full stop. */
  readonly summary: string
  readonly remedy: string
}

export interface HealthResult {
  readonly status: HealthStatus
  /** The most urgent finding, or what was checked if there is none. */
  readonly summary: string
  readonly findings: readonly Finding[]
  /** The replicas of applications that the check could not cover, if there are any. */
  readonly uncovered?: readonly UncoveredReplica[]
}

const URGENCY = Object.keys(HEALTH_EXIT_CODES)

export function healthResult(
  found: readonly Finding[],
  whyHealthy = '',
  uncovered: readonly UncoveredReplica[] = [],
): HealthResult {
  const findings = found.toSorted((a, b) => URGENCY.indexOf(a.status) - URGENCY.indexOf(b.status))
  return {
    status: findings[0]?.status ?? 'ok',
    summary: findings[0]?.summary ?? whyHealthy,
    findings,
    ...(uncovered.length > 0 && { uncovered }),
  }
}

export function unfinishedCheck(limitMs: number): Finding {
  const summary = `the check did not finish within ${Math.round(limitMs / 1000)} s`
  return { status: 'unknown', kind: 'node_unchecked', nodeIds: [], summary, remedy: 'run it on another node' }
}

export function explainedHealth(health: HealthResult): Explained {
  const lines = health.findings.map(
    ({ status, summary, remedy }) => `${status.toUpperCase()}: ${summary.replace(/\.$/, '')}. ${sentence(remedy)}`,
  )
  // Monitoring systems take the text after a vertical bar for performance data.
  const text = (lines.length > 0 ? lines : [`OK: ${health.summary}.`])
    .concat((health.uncovered ?? []).map(replica => `NOTE: ${uncoveredLine(replica)}.`))
    .map(line => escapeControls(line).replaceAll('|', '/'))
    .join('\n')
  return { json: { health }, text }
}
