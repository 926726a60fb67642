// Chooses the explanation for a topic of `corosync-explain`. In: a session and checked options. Out: text and JSON.

import { whyClearText } from '../../../engine/config/clear-text.js'
import { explainAbsences } from './absences.js'
import { explainLargePackets, explainMembership, explainRdmaRings } from './membership.js'
import { EXPLAINED_CHANGES, type ExplainOptions, type ExplainTopic } from './options.js'
import { explainVotes, lastMembers, presentNodes } from './quorum.js'
import { ExplainError, type Explained, type ExplainSession, explainedPart, joinParts } from './session.js'
import { explainTimersInForce } from './timers.js'

/** Without a topic: the last membership change, quorum, and whether encryption is off by mistake. */
export async function explainTopic(
  session: ExplainSession,
  topic: Exclude<ExplainTopic, 'health'> | undefined,
  options: ExplainOptions,
): Promise<Explained> {
  switch (topic) {
    case undefined:
      return joinParts(
        await orWhyNot(explainMembership(session, 1)),
        await orWhyNot(explainVotes(session)),
        ...(await explainClearText(session)),
      )
    case 'membership':
      return explainMembership(session, options.count ?? EXPLAINED_CHANGES)
    case 'quorum':
      return explainVotes(session)
    case 'timers':
      return explainTimersInForce(session, options.watchdogSeconds ?? undefined)
    case 'why-not-joining': {
      const mtu = await explainLargePackets(session)
      // The quorum service does not answer while large packets stall the ring.
      const present = mtu.length === 0 ? await presentNodes(session) : await lastMembers(session)
      const rings = await explainRdmaRings(session)
      return joinParts(...mtu, ...rings, await explainAbsences(session, options.nodeId ?? undefined, present))
    }
  }
}

/** Turns an ExplainError into the text of that topic, so that the other topics are still printed. */
async function orWhyNot(answer: Promise<Explained>): Promise<Explained> {
  try {
    return await answer
  } catch (error) {
    if (!(error instanceof ExplainError)) throw error
    return { json: {}, text: error.message }
  }
}

/** Warns if traffic is unencrypted although the configuration appears to request encryption. */
async function explainClearText({ cmap }: ExplainSession): Promise<Explained[]> {
  const summary = await readClearText(cmap)
  return summary === undefined ? [] : [explainedPart('security', { summary, details: [] })]
}

export async function readClearText(cmap: ExplainSession['cmap']): Promise<string | undefined> {
  const texts = new Map<string, string>()
  for (const prefix of ['totem.', 'runtime.totem.wire']) {
    for await (const [key, value] of cmap.entries(prefix)) if (value.type === 'str') texts.set(key, value.value)
  }
  return whyClearText(key => texts.get(key))
}
