// Gathers what the health check knows about the ring. In: a session with one node, which may be a C daemon. Out: the
// members, their votes, and the reports of those that answer a survey.

import { CsError } from '../../../base/cs-errors.js'
import { reportKey, SURVEY_KEY, type SurveyStatus } from '../../../base/wire/survey.js'
import { EXPLAIN_FORMING } from '../../../runtime/observe/keys.js'
import { type MemberReport, parseMemberReport } from '../../../runtime/observe/member-report.js'
import type { FormingRing } from '../../../runtime/observe/membership-record.js'
import { type NodelistEntry, seenNodes } from '../explain/listed-nodes.js'
import { type PartitionFacts, readPartition } from '../explain/quorum.js'
import { readStallMs } from '../explain/read-stall.js'
import { ExplainError, type ExplainSession, readJsonStat } from '../explain/session.js'

const POLL_MS = 20
const NAMED_MAX = 5
/** Longer than a survey can take. Only a node that has stopped its ring needs it. */
const SURVEY_WAIT_MS = 6000

export interface ClusterView {
  readonly listed: readonly NodelistEntry[]
  /** The listed nodes or, without a nodelist, those that the queried daemon has seen. */
  readonly known: readonly NodelistEntry[]
  readonly members: readonly number[]
  /** Undefined while no ring forms, because the quorum service does not answer then. */
  readonly quorum: PartitionFacts | undefined
  /** The node that ran the survey. Undefined if it is a C daemon, or of an older release. */
  readonly localNodeId: number | undefined
  readonly reports: ReadonlyMap<number, MemberReport>
  /** The members that were asked, and did not answer. */
  readonly silent: readonly number[]
  /** True if the survey and the quorum service have seen different members. */
  readonly hasChanged: boolean
  readonly stallMs: number | undefined
  readonly forming: FormingRing | undefined
}

type Surveyed = Pick<ClusterView, 'localNodeId' | 'reports' | 'silent'> & { readonly members: readonly number[] }

export async function readClusterView(session: ExplainSession): Promise<ClusterView> {
  const [listed, survey, quorum] = await Promise.all([
    session.nodes(),
    runSurvey(session),
    readPartition(session).catch(error => {
      if (error instanceof ExplainError && error.number === CsError.TRY_AGAIN) return undefined
      throw error
    }),
  ])
  const [stallMs, forming] = await Promise.all([
    readStallMs(session),
    readJsonStat<FormingRing | null>(session.stats, EXPLAIN_FORMING),
  ])
  const members = quorum?.members ?? survey?.members ?? []
  return {
    listed,
    known: await knownNodes(session),
    members,
    quorum,
    localNodeId: survey?.localNodeId,
    reports: new Map([...(survey?.reports ?? [])].filter(([id]) => members.includes(id)).sort(([a], [b]) => a - b)),
    silent: (survey?.silent ?? []).filter(nodeId => members.includes(nodeId)),
    hasChanged: survey !== undefined && `${survey.members.toSorted()}` !== `${members.toSorted()}`,
    stallMs,
    forming: forming ?? undefined,
  }
}

export async function knownNodes(session: ExplainSession): Promise<readonly NodelistEntry[]> {
  const listed = await session.nodes()
  return listed.length > 0 ? listed : seenNodes(session.cmap)
}

/** Undefined if the node has no surveys. */
async function runSurvey({ stats, timers }: ExplainSession): Promise<Surveyed | undefined> {
  const read = (): Promise<SurveyStatus | undefined> => readJsonStat(stats, SURVEY_KEY)
  if ((await read()) === undefined) return undefined
  await stats.set(SURVEY_KEY, { type: 'u8', value: 1 })
  let status = (await read())!
  const [wanted, until] = [status.started, timers.now() + SURVEY_WAIT_MS]
  while (status.completed < wanted) {
    const isLate = timers.now() > until
    await new Promise<void>(resolve => timers.after(POLL_MS, resolve))
    status = (await read())!
    if (isLate && status.completed < wanted)
      throw new ExplainError(CsError.TIMEOUT, 'the node did not finish its survey')
  }
  const reports = new Map<number, MemberReport>()
  for (const nodeId of status.answered) {
    const report = parseMemberReport(String((await stats.get(reportKey(nodeId)))?.value))
    if (report !== undefined) reports.set(nodeId, report)
  }
  const { localNodeId, answered, silent, unsupported } = status
  return { localNodeId, reports, silent, members: [...answered, ...silent, ...unsupported] }
}

/** The members whose hosts could not connect to corosync-qnetd. */
export function withoutArbiter({ reports }: ClusterView): readonly number[] {
  return [...reports].filter(([, { reachesArbiter }]) => reachesArbiter === false).map(([nodeId]) => nodeId)
}

/** The members whose packets do not reach a node, although they answer the survey. 0.5.0 answers no pings. */
export function unheardBy({ reports }: ClusterView, nodeId: number): readonly number[] {
  return (reports.get(nodeId)?.unheard ?? []).filter(other => reports.get(other)?.unheard !== undefined)
}

/** The members that any member has seen crash repeatedly. */
export function inCrashLoop({ reports, members }: ClusterView): readonly number[] {
  return members.filter(nodeId => [...reports.values()].some(({ crashLoops }) => crashLoops?.includes(nodeId)))
}

/** The nodes whose hosts run corosync-qnetd. A node that does not say so is recognised by its name or address. */
export async function arbiterHosts(
  { cmap }: ExplainSession,
  { known, reports }: ClusterView,
): Promise<readonly number[]> {
  const text = async (key: string): Promise<string> => `${(await cmap.get(`quorum.device.${key}`))?.value ?? ''}`
  const host = (await text('model')) === 'net' ? await text('net.host') : ''
  if (host === '') return []
  const places = [host, ...[...reports.values()].flatMap(({ arbiterAddress }) => arbiterAddress ?? [])]
  return known
    .filter(node => reports.get(node.nodeId)?.hostsArbiter || places.some(place => hasNameOrAddress(node, place)))
    .map(({ nodeId }) => nodeId)
}

export function hasNameOrAddress({ name, addresses }: NodelistEntry, text: string): boolean {
  return [name, ...addresses].some(one => one?.toLowerCase() === text.toLowerCase())
}

/** 'node 3 (n3)', or 'nodes 1 (n1), 2 (n2)'. A long list has only the ids. */
export function nodesOf({ known }: Pick<ClusterView, 'known'>, nodeIds: readonly number[]): string {
  const labelOf = (nodeId: number): string => {
    const { name, addresses = [] } = known.find(node => node.nodeId === nodeId) ?? {}
    const label = nodeIds.length > NAMED_MAX ? undefined : (name ?? addresses[0])
    return label ? `${nodeId} (${label})` : `${nodeId}`
  }
  return `${wordFor(nodeIds, 'node', 'nodes')} ${nodeIds
    .toSorted((a, b) => a - b)
    .map(labelOf)
    .join(', ')}`
}

/** The first word for one node, and the second for several. */
export function wordFor(nodeIds: readonly unknown[], one: string, several: string): string {
  return nodeIds.length === 1 ? one : several
}

/** Groups the nodes that have the same text. */
export function nodesByText(texts: Iterable<readonly [nodeId: number, text: string]>): ReadonlyMap<string, number[]> {
  const groups = new Map<string, number[]>()
  for (const [nodeId, text] of texts) groups.set(text, [...new Set([...(groups.get(text) ?? []), nodeId])])
  return groups
}
