// Shared by the topics of `corosync-explain`: the service clients of one node, cached reads, and the form of a result.
// The node may be embedded, our daemon or the C daemon. In: service clients. Out: a session for one explanation.

import { LIBRARY_WORDING, type Wording } from '../../../base/program-wording.js'
import type { ConfigurationMap } from '../../../connection/core/cmap.js'
import { ClusterError, keepErrorNames } from '../../../connection/core/errors.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { SYSTEM_TIMERS, type Timers } from '../../../connection/core/timers.js'
import type { JoiningFacts } from '../../../runtime/observe/explain-joining.js'
import type { Explanation } from '../../../runtime/observe/explain-quorum.js'
import { EXPLAIN_MEMBERSHIP, EXPLAIN_REFUSALS, EXPLAIN_SICK } from '../../../runtime/observe/keys.js'
import type { MembershipRecord, Refusal } from '../../../runtime/observe/membership-record.js'
import type { SickReport } from '../../../runtime/observe/sickness.js'
import { listedNodes, type NodelistEntry } from './listed-nodes.js'

export interface NodeClients extends Pick<ClusterHandle, 'cmap' | 'stats' | 'cfg' | 'quorum' | 'votequorum'> {
  readonly cpg: Pick<ClusterHandle['cpg'], 'processes'>
}

export interface ExplainSession extends NodeClients {
  /** Precedes error messages, such as the name of a program. */
  readonly prefix: string
  readonly wording: Wording
  readonly timers: Timers
  readonly isEmbedded?: boolean
  /** The nodes in the nodelist. */
  readonly nodes: () => Promise<readonly NodelistEntry[]>
  /** Membership changes, newest first. Empty with a C daemon. */
  readonly records: () => Promise<readonly MembershipRecord[]>
  /** Undefined if the daemon does not report sick nodes. */
  readonly sickness: () => Promise<SickReport | undefined>
  /** A session with the same node, which reads everything again. */
  readonly renewed: () => ExplainSession
}

/** The result of `cluster.health.explain()`, as data and as text. */
export interface Explained {
  /** The output of `corosync-explain --json`. */
  readonly json: object
  /** The output of `corosync-explain`. */
  readonly text: string
}

/** The node responds, but cannot explain this topic. */
export class ExplainError extends ClusterError {}
keepErrorNames({ ExplainError })

export function explainSession(
  clients: NodeClients,
  prefix = '',
  wording: Wording = LIBRARY_WORDING,
  timers: Timers = SYSTEM_TIMERS,
): ExplainSession {
  const { cmap, stats, cfg, cpg, quorum, votequorum } = clients
  const nodes = once(() => listedNodes(cmap))
  const sickness = once(() => readJsonStat<SickReport>(stats, EXPLAIN_SICK))
  const records = once(() => recordsOf(stats))
  const renewed = (): ExplainSession => explainSession(clients, prefix, wording, timers)
  return { cmap, stats, cfg, cpg, quorum, votequorum, prefix, wording, timers, nodes, sickness, records, renewed }
}

/** Caches a read, so that data which several topics need is fetched once, on first use. */
function once<T>(read: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined
  return () => {
    result ??= read()
    return result
  }
}

export function joinParts(...answers: readonly Explained[]): Explained {
  return {
    json: Object.assign({}, ...answers.map(answer => answer.json)),
    text: answers.map(answer => answer.text).join('\n\n'),
  }
}

export function explainedPart(name: string, explanation: Explanation, data: object = {}): Explained {
  return { json: { [name]: { ...explanation, ...data } }, text: explanationText(explanation) }
}

export function explanationText({ summary, details }: Explanation): string {
  return [summary, ...details.map(line => `  ${line}`)].join('\n')
}

export async function readJsonStat<T>(stats: ConfigurationMap, key: string): Promise<T | undefined> {
  const value = await stats.get(key)
  return value?.type === 'str' ? (JSON.parse(value.value) as T) : undefined
}

async function recordsOf(stats: ConfigurationMap): Promise<MembershipRecord[]> {
  const records: MembershipRecord[] = []
  for (let i = 0; ; i++) {
    const record = await readJsonStat<MembershipRecord>(stats, `${EXPLAIN_MEMBERSHIP}${i}`)
    if (record === undefined) return records
    records.push(record)
  }
}

/** Packet rejections older than this are ignored. */
const REFUSALS_MS = 5000

export async function recentRefusals({ stats }: ExplainSession): Promise<readonly Refusal[]> {
  const refusals = (await readJsonStat<Refusal[]>(stats, EXPLAIN_REFUSALS)) ?? []
  return refusals.filter(({ last }) => last > Date.now() - REFUSALS_MS)
}

type Link = JoiningFacts['links'][number] & { readonly loss: number }

export async function linksTo({ stats }: ExplainSession, nodeId: number): Promise<Link[]> {
  const links: Record<string, Record<string, number>> = {}
  const prefix = `stats.knet.node${nodeId}.link`
  for await (const [key, value] of stats.entries(prefix)) {
    const [link = '', name = ''] = key.slice(prefix.length).split('.')
    links[link] ??= {}
    if (value.type !== 'str' && value.type !== 'bin') links[link][name] = Number(value.value)
  }
  return Object.entries(links).map(([link, found]) => ({
    link: Number(link),
    connected: found.connected === 1,
    loss: found.loss ?? 0,
    mtu: found.mtu ?? 0,
    pingsSent: found.tx_ping_packets ?? 0,
    pongs: found.rx_pong_packets ?? 0,
    pingsHeard: found.rx_ping_packets ?? 0,
  }))
}

/** The protocol generation of a legacy ring, such as '2.4'. */
export async function wireOf(cmap: ConfigurationMap): Promise<string | undefined> {
  const value = await cmap.get('runtime.totem.wire')
  return value?.type === 'str' ? value.value : undefined
}
