// The topic `why-not-joining`: why configured nodes are not members. In: a session, the present nodes. Out: text and
// JSON. It probes the hosts of the absent nodes, and observes their links for a moment.

import { networkInterfaces } from 'node:os'
import { CsError } from '../../../base/cs-errors.js'
import { sameAddress } from '../../../engine/config/addresses.js'
import { isLoopback, parseIp } from '../../../engine/config/ip.js'
import { transportInForce } from '../../../engine/config/transport-in-force.js'
import { hostAnswers } from '../../../runtime/executive/host-answers.js'
import { departureOf, hasDeathNotice, refusalOf } from '../../../runtime/observe/departure.js'
import { explainAbsence, type JoiningFacts } from '../../../runtime/observe/explain-joining.js'
import { cutLines } from '../../../runtime/observe/explain-membership.js'
import type { MtuReport } from '../../../runtime/observe/explain-mtu.js'
import type { Explanation } from '../../../runtime/observe/explain-quorum.js'
import { EXPLAIN_MTU, unresolvedKey } from '../../../runtime/observe/keys.js'
import type { Refusal } from '../../../runtime/observe/membership-record.js'
import { explainUnknownSenders } from '../../../runtime/observe/refused-packets.js'
import {
  ExplainError,
  type Explained,
  type ExplainSession,
  explanationText,
  linksTo,
  readJsonStat,
  recentRefusals,
  wireOf,
} from './session.js'

interface Absences extends Explained {
  /** `strangers` lists the rejected packets from senders that are not in the nodelist. */
  readonly json: { readonly absent: readonly Explanation[]; readonly strangers?: readonly Refusal[] }
}

export async function explainAbsences(
  session: ExplainSession,
  nodeId: number | undefined,
  present: readonly number[],
): Promise<Absences> {
  const listed = await session.nodes()
  if (nodeId !== undefined && !listed.some(node => node.nodeId === nodeId)) {
    throw new ExplainError(CsError.INVALID_PARAM, `${session.prefix}node ${nodeId} is not in the node list`)
  }
  const missing = listed.filter(
    node => (nodeId === undefined || node.nodeId === nodeId) && !present.includes(node.nodeId),
  )
  const refusals = await recentRefusals(session)
  const strangers = refusals.filter(
    refusal => refusal.listedAs === undefined && !listed.some(node => node.nodeId === refusal.nodeId),
  )
  const more =
    strangers.length === 0
      ? []
      : [explanationText(explainUnknownSenders(strangers, listed.length > 0, session.wording))]
  if (missing.length === 0) {
    if (nodeId !== undefined) return { json: { absent: [] }, text: `Node ${nodeId} is a member.` }
    return { json: { absent: [], strangers }, text: ['Every configured node is a member.', ...more].join('\n') }
  }
  const given = await session.cmap.get('totem.transport')
  const transport = transportInForce(given?.type === 'str' ? given.value : undefined, await wireOf(session.cmap))
  const links = await recentLinks(
    session,
    missing.map(node => node.nodeId),
  )
  const answers = await Promise.all(missing.map(node => hostAnswers(node.addresses)))
  const records = await session.records()
  const mtu = await readJsonStat<MtuReport>(session.stats, EXPLAIN_MTU)
  const unresolved = await Promise.all(missing.map(node => session.cmap.get(unresolvedKey(node.nodeId))))
  const lostAddresses = await lostOwnAddresses(session)
  const sickness = await session.sickness()
  const explanations = missing.map((node, i) => {
    const went = records.find(({ left }) => left.includes(node.nodeId))
    const facts: JoiningFacts = {
      ...node,
      name: node.name ?? '',
      unresolved: unresolved[i]?.value.toString(),
      lostAddresses,
      refusals,
      transport,
      links: links.get(node.nodeId) ?? [],
      hostAnswers: answers[i] === true,
      mtu,
      sickness,
      wording: session.wording,
      ...(went && {
        departure: departureOf(went, node.nodeId),
        hasDeathNotice: hasDeathNotice(went, node.nodeId),
        refusedBy: refusalOf(went, node.nodeId),
        cuts: cutLines(went),
      }),
    }
    return { nodeId: node.nodeId, ...explainAbsence(facts) }
  })
  return {
    json: { absent: explanations, strangers },
    text: [...explanations.map(explanationText), ...more].join('\n\n'),
  }
}

/** The addresses of this node, if no active interface has any of them. */
async function lostOwnAddresses({ cmap }: ExplainSession): Promise<readonly string[] | undefined> {
  try {
    // The cfg service has them too, but does not respond while a ring forms.
    const position = await cmap.get('nodelist.local_node_pos')
    const nodeId = await cmap.get(`nodelist.node.${position?.value}.nodeid`)
    const links = await cmap.get(`runtime.members.${nodeId?.value}.ip`)
    const own = Array.from(String(links?.value).matchAll(/ip\(([^)%]+)/g), match => match[1]!)
    const present = Object.values(networkInterfaces()).flatMap(list => list ?? [])
    const isPresent = (text: string): boolean => {
      const ip = parseIp(text)
      return (ip !== undefined && isLoopback(ip)) || present.some(({ address }) => sameAddress(address, text))
    }
    return own.length === 0 || own.some(isPresent) ? undefined : own
  } catch {
    // A sandbox may forbid listing the interfaces.
    return undefined
  }
}

/** How long to observe links: long enough for at least one ping per link with the default timers. */
const LISTEN_MS = 1600

/** The link state of the missing nodes, with ping counts for a short observation window instead of since startup. */
async function recentLinks(
  session: ExplainSession,
  nodeIds: readonly number[],
): Promise<Map<number, JoiningFacts['links']>> {
  const read = () => Promise.all(nodeIds.map(nodeId => linksTo(session, nodeId)))
  const before = await read()
  if (before.some(links => links.length > 0)) await new Promise(resolve => setTimeout(resolve, LISTEN_MS))
  const after = await read()
  return new Map(
    nodeIds.map((nodeId, i) => [
      nodeId,
      after[i]!.map(link => {
        const earlier = before[i]!.find(other => other.link === link.link)
        return {
          ...link,
          pingsSent: link.pingsSent - (earlier?.pingsSent ?? 0),
          pongs: link.pongs - (earlier?.pongs ?? 0),
          pingsHeard: link.pingsHeard - (earlier?.pingsHeard ?? 0),
        }
      }),
    ]),
  )
}
