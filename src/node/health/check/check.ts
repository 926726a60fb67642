// `corosync-explain health`: one check of the whole cluster. In: a session with any one node, and the checks of its
// services. Out: findings, each with its remedy. It changes nothing, except that each service commits an empty entry.

import { setTimeout as pause } from 'node:timers/promises'
import { settledWithin } from '../../../connection/core/validation/wait-options.js'
import type { TroubledLink } from '../../../runtime/observe/member-report.js'
import { type ExplainSession, linksTo } from '../explain/session.js'
import { applicationFindings, uncoveredOf } from './application-findings.js'
import { type ClusterView, readClusterView, wordFor } from './cluster-view.js'
import { type Finding, type FindingKind, type HealthResult, healthResult, unfinishedCheck } from './findings.js'
import { reportFindings } from './report-findings.js'
import { ringFindings } from './ring-findings.js'
import {
  fencingFindings,
  isOfServer,
  replicaNodes,
  type ServiceChecks,
  type ServiceProblems,
  serviceFindings,
  stoppedServiceFindings,
} from './service-findings.js'
import { checkStop } from './stop.js'
import { uncheckedText } from './unchecked.js'

/**
 * A healthy cluster shows these for a moment: a spare link comes up a ping after the first, a reload reaches the nodes
 * one by one, a node may join between two queries, and a service may be failing over. So they count only if a second
 * look confirms them.
 */
const TRANSIENT: readonly FindingKind[] = ['link', 'settings', 'file', 'ring', 'quorum_device', 'failover', 'program']
const SECOND_LOOK_MS = 2000
/** Leaves a monitoring plugin the time to start and to print, within the 10 s of NRPE. */
export const CHECK_MS = 8000
/** To probe replicas that are in other processes, the check would have to fetch their whole state each time. */
const UNPROBED = 'have their replicas (this host has no coordination server to probe them)'

/**
 * With `without`, a node's id, name or address, it judges only the stop of that node. Otherwise it returns the findings
 * so far after `limitMs`.
 */
export async function checkHealth(
  session: ExplainSession,
  services: ServiceChecks,
  without?: number | string,
  limitMs = CHECK_MS,
): Promise<HealthResult> {
  if (without !== undefined) return checkStop(session, services, without)
  const progress: Progress = {}
  const checking = checkAll(session, services, progress).then(result => {
    progress.result = result
  })
  await Promise.race([checking, settledWithin(limitMs, checking)])
  const { result, look, state } = progress
  const ofServices = look && state ? serviceFindings(look.view, state, look.replicas) : []
  return result ?? healthResult([...(look?.findings ?? []), ...ofServices, unfinishedCheck(limitMs)])
}

/** The parts of the check that have finished. */
interface Progress {
  look?: Look
  state?: ServiceProblems
  result?: HealthResult
}

async function checkAll(session: ExplainSession, services: ServiceChecks, progress: Progress): Promise<HealthResult> {
  const reading = services.state().then(state => {
    progress.state = state
    return state
  })
  const [{ view, findings, replicas, isWorking }, state] = await Promise.all([
    confirmedLook(session, progress),
    reading,
  ])
  const { listed, members, quorum } = view
  const names = state.applications?.readings.map(({ name }) => name) ?? []
  const uncovered = isWorking ? await uncoveredOf(session, services.uncovered, names) : []
  const checked = [
    `${members.length} ${wordFor(members, 'node', 'nodes')}${listed.length === 0 ? ' (there is no nodelist)' : ''}`,
    ...(quorum?.votes ? [`${quorum.votes.total} of ${quorum.votes.expected} votes`] : []),
    'no link is down',
    'the configurations agree',
    ...(replicas.size > 0 ? [`the coordination services ${state.isProbed ? 'are ready' : UNPROBED}`] : []),
    ...names.map(name => `${name} is ready`),
  ]
  const areStopped = isWorking && replicas.size === 0 && !isEmbedded(view) && (!state.isProbed || state.isBlocked)
  const stopped = areStopped ? await stoppedServiceFindings(session, view) : []
  const ofServices = [...stopped, ...serviceFindings(view, state, replicas), ...fencingFindings(view, state)]
  return healthResult(
    [...findings, ...ofServices, ...applicationFindings(view, state.applications)],
    isWorking ? `${checked.join(', ')}. ${await uncheckedText(session, view, 'your applications')}` : '',
    uncovered,
  )
}

interface Look {
  readonly view: ClusterView
  readonly findings: readonly Finding[]
  readonly replicas: ReadonlyMap<string, readonly number[]>
  readonly isWorking: boolean
}

async function confirmedLook(session: ExplainSession, progress: Progress): Promise<Look> {
  const first = await look(session)
  progress.look = first
  const { view, findings } = first
  // The first look has already waited for a silent node, or for a ring.
  if (view.silent.length > 0 || view.quorum === undefined) return first
  if (!findings.some(({ kind }) => TRANSIENT.includes(kind)) && !view.hasChanged) return first
  await pause(SECOND_LOOK_MS)
  progress.look = await look(session.renewed())
  return progress.look
}

async function look(session: ExplainSession): Promise<Look> {
  const view = await readClusterView(session)
  const findings = [...(await ringFindings(session, view)), ...reportFindings(view, await ownLinks(session, view))]
  // The group service does not answer while a ring forms.
  const isWorking = view.quorum !== undefined && view.forming === undefined && view.silent.length === 0
  const all = isWorking ? [...(await replicaNodes(session))] : []
  const replicas = new Map(all.filter(([service]) => isEmbedded(view) || isOfServer(service)))
  return { view, findings, replicas, isWorking }
}

/** An embedded node does not list the groups of the services that no application has used. */
function isEmbedded({ reports, localNodeId = 0 }: ClusterView): boolean {
  return reports.get(localNodeId)?.file.state === 'none'
}

/** A daemon without surveys still shows which of its own links are down. */
async function ownLinks(session: ExplainSession, view: ClusterView): Promise<Map<number, readonly TroubledLink[]>> {
  if (view.localNodeId !== undefined || view.quorum === undefined) return new Map()
  const own = await session.cfg.localNodeId()
  const down: TroubledLink[] = []
  for (const nodeId of view.members.filter(member => member !== own)) {
    for (const { link, connected } of await linksTo(session, nodeId)) if (!connected) down.push({ nodeId, link })
  }
  return new Map([[own, down]])
}
