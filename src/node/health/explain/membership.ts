// The topic `membership`: the latest membership changes and the current faults of the ring. In: a session. Out: text
// and JSON. The sentences come from runtime/observe/.

import { CsError } from '../../../base/cs-errors.js'
import type { Wording } from '../../../base/program-wording.js'
import { type AvoidedLink, explainLinks, type MemberLinks } from '../../../runtime/observe/explain-links.js'
import {
  formingSentence,
  groundLine,
  membershipEvidence,
  membershipSentence,
} from '../../../runtime/observe/explain-membership.js'
import { explainMtu, type MtuReport } from '../../../runtime/observe/explain-mtu.js'
import { explainRings } from '../../../runtime/observe/explain-rings.js'
import { EXPLAIN_AVOIDED, EXPLAIN_FORMING, EXPLAIN_MTU, EXPLAIN_RINGS } from '../../../runtime/observe/keys.js'
import type { FormingRing, MembershipRecord } from '../../../runtime/observe/membership-record.js'
import { ringStallText } from '../../../runtime/observe/ring-stall.js'
import { sicknessSentence } from '../../../runtime/observe/sickness.js'
import type { RingReading } from '../../../runtime/observe/snapshot.js'
import { sentence } from '../../../runtime/observe/words.js'
import { explainAbsences } from './absences.js'
import { readStallMs } from './read-stall.js'
import {
  ExplainError,
  type Explained,
  type ExplainSession,
  explainedPart,
  explanationText,
  joinParts,
  linksTo,
  readJsonStat,
  wireOf,
} from './session.js'

/**
 * Explains the latest membership changes and any current problems: a ring that fails to form, failing links, and nodes
 * that cannot join.
 */
export async function explainMembership(session: ExplainSession, count: number): Promise<Explained> {
  const stalls = [...(await explainLargePackets(session)), ...(await explainForming(session))]
  const records = await session.records()
  if (records.length === 0 && stalls.length > 0) return joinParts(...stalls)
  if (records.length === 0)
    throw new ExplainError(CsError.NOT_SUPPORTED, `${session.prefix}this daemon keeps no record of membership changes`)
  // Take the members from the record, because the quorum service does not respond while a new ring forms.
  const { after, localNodeId } = records[0]!
  const { members } = after
  const others = members.filter(nodeId => nodeId !== localNodeId)
  // The cfg service, which reports ring status, does not respond during a stall.
  const rings = stalls.length === 0 ? await explainFaultyRings(session) : await explainRdmaRings(session)
  const links = [...rings, ...(await explainTroubledLinks(session, others))]
  const absences = await explainAbsences(session, undefined, members)
  const { absent, strangers = [] } = absences.json
  const trouble = [...links, ...(absent.length + strangers.length === 0 ? [] : [absences])]
  const headlines = stalls.length > 0 ? stalls : await explainStall(session)
  return joinParts(
    ...headlines,
    ...(await explainSickNodes(session)),
    explainRecords(records.slice(0, count), session.wording),
    ...trouble,
  )
}

async function explainStall(session: ExplainSession): Promise<Explained[]> {
  const stallMs = await readStallMs(session)
  if (stallMs === undefined) return []
  const details = ['messages and writes wait; membership and quorum may look normal until the token timeout']
  return [explainedPart('stall', { summary: sentence(ringStallText(stallMs)), details }, { stallMs })]
}

async function explainSickNodes(session: ExplainSession): Promise<Explained[]> {
  const report = await session.sickness()
  if (report === undefined || report.sick.length === 0) return []
  const sick = report.sick.map(one => ({ summary: sentence(sicknessSentence(one, report.localNodeId)), ...one }))
  return [{ json: { sick }, text: sick.map(({ summary }) => summary).join('\n') }]
}

export async function explainLargePackets({ stats, wording }: ExplainSession): Promise<Explained[]> {
  const report = await readJsonStat<MtuReport>(stats, EXPLAIN_MTU)
  const explanation = report && explainMtu(report, wording)
  return explanation === undefined ? [] : [explainedPart('mtu', explanation, report)]
}

export async function explainRdmaRings({ stats }: ExplainSession): Promise<Explained[]> {
  const explanation = explainRings((await readJsonStat<RingReading[]>(stats, EXPLAIN_RINGS)) ?? [])
  return explanation === undefined ? [] : [explainedPart('rings', explanation)]
}

/** Reports faulty redundant rings, which only 1.4 and 2.4 have. */
async function explainFaultyRings({ cmap, cfg }: ExplainSession): Promise<Explained[]> {
  if ((await wireOf(cmap)) === undefined) return []
  const rings = (await cfg.ringStatus()).map(({ name: address, status }, number) => ({
    number,
    address,
    faulty: status.includes('FAULTY'),
    status,
  }))
  const explanation = explainRings(rings)
  return explanation === undefined ? [] : [explainedPart('rings', explanation)]
}

async function explainTroubledLinks(session: ExplainSession, others: readonly number[]): Promise<Explained[]> {
  const listed = await session.nodes()
  const { sick = [], localNodeId } = (await session.sickness()) ?? {}
  // Lost pings say nothing about a link if the peer is in a crash loop, or if this node loses packets.
  const isExplained = (peer: number): boolean =>
    sick.some(({ reason, nodeId, from }) =>
      reason === 'crash_loop'
        ? nodeId === peer
        : reason === 'packet_loss' && from === undefined && nodeId === localNodeId,
    )
  const linksOf = async (nodeId: number): Promise<MemberLinks['links']> =>
    (await linksTo(session, nodeId)).map(link => (isExplained(nodeId) ? { ...link, loss: 0 } : link))
  const linked = await Promise.all(
    listed
      .filter(({ nodeId }) => others.includes(nodeId))
      .map(async ({ nodeId, name = '' }) => ({ nodeId, name, links: await linksOf(nodeId) })),
  )
  const explanation = explainLinks(linked, await readJsonStat<AvoidedLink[]>(session.stats, EXPLAIN_AVOIDED))
  return explanation === undefined ? [] : [explainedPart('links', explanation)]
}

async function explainForming({ stats }: ExplainSession): Promise<Explained[]> {
  const ring = await readJsonStat<FormingRing | null>(stats, EXPLAIN_FORMING)
  if (ring === undefined || ring === null) return []
  const summary = formingSentence(ring)
  const text = explanationText({ summary: sentence(summary), details: ring.grounds.map(groundLine) })
  return [{ json: { forming: { summary, ...ring } }, text }]
}

export function explainRecords(records: readonly MembershipRecord[], wording?: Wording): Explained {
  const texts = records.map(record => {
    const when = new Date(record.time).toLocaleString('sv-SE')
    return explanationText({
      summary: `${when}  ${sentence(membershipSentence(record, wording))}`,
      details: membershipEvidence(record),
    })
  })
  const json = records.map(record => ({ summary: membershipSentence(record, wording), ...record }))
  return { json: { membership: json }, text: texts.join('\n\n') }
}
