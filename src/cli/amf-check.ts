// `corosync-amf check`, which follows the conventions of monitoring plugins. In: a function that asks the cluster.
// Out: a summary line, explanations, and the exit status.

import { escapeControls, printableJson } from '../base/printable.js'
import type { AvailabilityCheck, ProblemKind } from '../failover/manager/explanations/problems.js'
import { HEALTH_EXIT_CODES } from '../node/health/check/findings.js'
import { resultUnlessLate } from './time-limit.js'
import type { Terminal } from './tool.js'

const TIMEOUT_S = 10
const WORDS: Readonly<Record<ProblemKind, string>> = {
  service_down: 'is down',
  service_locked: 'is locked',
  service_in_maintenance: 'is in maintenance mode',
  standby_missing: 'lacks a standby',
  unit_unfit: 'cannot be active',
  address_conflict: 'has the address of the active unit',
  possible_copy: 'may have a copy',
  disk_full: 'has a full disk',
  cleanup_failed: 'could not be stopped',
  fence_test_failed: 'has a fence device that fails its test',
  fencing_missing: 'has no fencing',
}

type CheckResult = AvailabilityCheck | { readonly status: 'unknown'; readonly reason: string; readonly problems: [] }

interface CheckRequest {
  readonly json: boolean
  readonly timeoutS: number | undefined
}

export async function runCheck(
  ask: () => Promise<AvailabilityCheck>,
  { json, timeoutS }: CheckRequest,
  terminal: Terminal,
): Promise<number> {
  const limitS = timeoutS || TIMEOUT_S
  const reply = await resultUnlessLate(limitS * 1000, ask()).catch(({ message }: Error) => unknown(message))
  const result = reply ?? unknown(`the cluster has not replied within ${limitS} s`)
  if (json) terminal.out(printableJson({ schema: 'corosync-amf-check/1', ...result }, 2))
  else for (const line of linesOf(result)) terminal.out(escapeControls(line))
  return HEALTH_EXIT_CODES[result.status]
}

function unknown(reason: string): CheckResult {
  return { status: 'unknown', reason, problems: [] }
}

function linesOf(result: CheckResult): readonly string[] {
  if (result.status === 'unknown') return `UNKNOWN: ${result.reason}`.split('\n')
  const { status, problems } = result
  const summary = problems.map(({ kind, name }) => `${name} ${WORDS[kind]}`).join('; ') || 'no problems'
  return [`${status.toUpperCase()}: ${summary}`, ...new Set(problems.flatMap(({ explanation }) => explanation))]
}
