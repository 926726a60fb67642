// Explains how long a takeover from a lost node waits, and which setting shortens each part. In: the manager's state,
// a node or a service instance. Out: lines for `explain`. The times are those that the node's agent has reported.

import { durationText } from '../../../base/duration.js'
import type { ManagerContext } from '../context.js'
import { mayReleaseEarly, waitOf, withDependents } from '../early-release.js'
import { lacksFencingChoice, mayBeSplit, quorumRuleOf, trustsGuard } from '../fencing.js'
import { addressesOfUnit } from '../fitness.js'
import type { CatalogUnit } from '../model/catalog.js'
import type { TakeoverParts } from '../state.js'
import { cleanupTimeOf, FOLLOWER_LEASE_MIN_MS, unitCleanupTimeOf } from '../times.js'
import { unitsWith } from './overview.js'

const NOTICE_LINE = 'If only its daemon or agent dies, a takeover starts as soon as all its components have stopped.'

export function takeoverLines(context: ManagerContext, dn: string): readonly string[] {
  if (!context.catalog.instances.has(dn)) return linesOfNode(context, dn, context.unitsOn(dn))
  const active = unitsWith(context, dn, 'active')
  const on = (nodeDn: string): readonly CatalogUnit[] => active.filter(unit => unit.nodeDn === nodeDn)
  return [...new Set(active.map(({ nodeDn }) => nodeDn))].flatMap(nodeDn => linesOfNode(context, nodeDn, on(nodeDn)))
}

/** The wait for those of the node's units. */
function linesOfNode(context: ManagerContext, dn: string, units: readonly CatalogUnit[]): readonly string[] {
  const node = context.state.nodes.get(dn)
  if (node?.takeover === undefined || node.owner === undefined || context.unitsOn(dn).length === 0) return []
  const { takeover, hasWatchdog } = node
  const { name, fence } = context.catalog.nodes.get(dn)!
  const start = `If node ${name} is lost, a takeover starts`
  const needsProof =
    mayBeSplit(context) || (!trustsGuard(context, dn) && !hasWatchdog) || lacksFencingChoice(context, dn)
  if (needsProof && fence === undefined) {
    const remedy = mayBeSplit(context)
      ? 'A fence agent or a quorum device'
      : "A fence agent, a watchdog or 'fencing = none'"
    return [`${start} only after 'corosync-amf confirm-down ${name}'. ${remedy} avoids that.`]
  }
  const ring = part(takeover.ringChangeMs, 'at most to form a new ring', 'totem.token')
  const detection = [ring, ...devicePart(takeover, 'at most')]
  if (needsProof) {
    const lease = node.leaseMs === undefined || quorumRuleOf(context) === 'split' ? detection : leaseParts(takeover)
    const delay = quorumRuleOf(context) === 'split' ? ['  the delay of a standby before it fences (fence_delay)'] : []
    return [`${start} when it is fenced:`, ...lease, ...delay, `  the time that ${fence!.path} takes`]
  }
  // If the manager follows the quorum, the wait counts from the node's departure, not from its last heartbeat.
  const follows = quorumRuleOf(context) !== 'majority'
  const isEarly = mayReleaseEarly(context, dn)
  const endsWithinMs = isEarly ? Math.max(...units.map(unit => waitOf(node, unit.dn))) : node.endsWithinMs
  const isOwnWait = endsWithinMs < node.endsWithinMs
  const awaited = isOwnWait ? units.flatMap(unit => withDependents(context, unit)) : context.unitsOn(dn)
  const stopMs = isOwnWait ? Math.max(...awaited.map(unitCleanupTimeOf)) : takeover.stopMs
  const hasAddress = (isEarly && node.unitWaits ? units : awaited).flatMap(addressesOfUnit).length > 0
  const margin = `as a safety margin${hasAddress ? ', in which the kernel removes its addresses at the latest' : ''}`
  const totalMs = endsWithinMs + (follows ? takeover.ringChangeMs + takeover.deviceMs : 0)
  return [
    `${start} within ${durationText(totalMs)}${fence === undefined ? '' : ', or as soon as it is fenced'}:`,
    ...(follows ? detection : []),
    ...leaseParts(takeover, follows),
    ...(hasWatchdog
      ? [part(takeover.stopMs, 'for its watchdog, twice the timeout', 'watchdog_timeout')]
      : stopParts(awaited, stopMs)),
    `  ${durationText(Math.max(endsWithinMs - takeover.leaseMs - stopMs, 0))} ${margin}`,
    ...(isEarly && node.stopHash !== undefined ? [NOTICE_LINE] : []),
  ]
}

function part(ms: number, purpose: string, setting: string): string {
  return `  ${durationText(ms)} ${purpose} (to shorten it, lower ${setting})`
}

function devicePart({ deviceMs }: TakeoverParts, words: string): readonly string[] {
  return deviceMs === 0 ? [] : [part(deviceMs, `${words} for the quorum device to decide`, 'quorum.device.timeout')]
}

function leaseParts(takeover: TakeoverParts, follows = false): readonly string[] {
  const { leaseMs, deviceMs, ringChangeMs } = takeover
  if (follows && leaseMs === FOLLOWER_LEASE_MIN_MS)
    return [`  ${durationText(leaseMs)} for its lease, which is the minimum`]
  const purpose = `for its lease, which outlasts ${durationText(ringChangeMs)} of token and consensus timeouts`
  const ring = part(leaseMs - deviceMs, purpose, 'totem.token or totem.token_coefficient')
  return [ring, ...devicePart(takeover, 'more of its lease')]
}

/** Units stop in parallel, so only the slowest one counts. */
function stopParts(units: readonly CatalogUnit[], stopMs: number): readonly string[] {
  if (stopMs === 0) return []
  const slowest = units.find(unit => unitCleanupTimeOf(unit) === stopMs)?.unit
  // The agent reports the times of a new model with its next heartbeat.
  if (slowest === undefined) return [part(stopMs, 'to stop its components', 'stop_timeout')]
  return slowest.components
    .filter(each => cleanupTimeOf(each) > 0)
    .map(each => part(cleanupTimeOf(each), `to stop component ${each.name} of unit ${slowest.name}`, 'stop_timeout'))
}
