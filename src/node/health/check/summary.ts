// The summary of the status page. In: the ring as it is now, and the latest results of `corosync-explain health` and of
// the checks before a restart. Out: the state, its consequence and the remedy. It looks for no faults of its own, and
// does not depend on the kind of a finding.

import { countVoters, majorityOf } from '../../../replication/consensus/voters.js'
import { uncoveredLine } from '../../../replication/uncovered.js'
import type { RingStanding } from '../../../runtime/observe/metrics.js'
import { ringStallText } from '../../../runtime/observe/ring-stall.js'
import { sentence } from '../../../runtime/observe/words.js'
import type { Finding, HealthResult, HealthStatus } from './findings.js'

/** The results of one check of the cluster. */
export interface CheckResults {
  readonly health: HealthResult
  /** The reasons of `checkRestart()`. */
  readonly restartProblems: readonly string[]
  /** The result of `health --without` for each member; undefined until all have been judged. */
  readonly stops?: ReadonlyMap<number, HealthResult> | undefined
}

/** The facts that the node has without a check. */
export interface CurrentRing extends RingStanding {
  readonly hasMajority: boolean
  /** How many more votes the quorum provider needs. */
  readonly lackingVotes: number
  /** True if this node has coordination services that cannot commit. Nothing else needs a majority of the voters. */
  readonly areServicesBlocked: boolean
}

/** The fields after `state` are whole sentences, in the order in which they are read. They may be empty. */
export interface StatusSummary {
  readonly status: HealthStatus
  /** One or two words, which also fit the title of a tab. */
  readonly state: string
  readonly cause: string
  readonly consequence: string
  readonly remedy: string
  /** The other findings, or what was checked. */
  readonly details: readonly string[]
}

const STATES = { critical: 'Critical', warning: 'Degraded', unknown: 'Unknown' } as const
const IF_IT_LASTS = 'If this lasts, run corosync-explain membership.'

/** `results` is undefined unless a recent check has seen this ring. A check takes seconds, so an outage goes first. */
export function summarize(ring: CurrentRing, results: CheckResults | undefined): StatusSummary {
  const outage = outageOf(ring)
  if (outage !== undefined) return { status: 'critical', ...outage, details: [] }
  if (results === undefined) {
    const consequence = 'Do not restart a node before the check has answered.'
    return { status: 'unknown', state: 'Checking', cause: `${nodesUp(ring)}.`, consequence, remedy: '', details: [] }
  }
  const { health, restartProblems } = results
  const [first, ...others] = health.findings.length > 0 ? health.findings : restartProblems.map(restartFinding)
  if (first === undefined) return healthy(ring, results)
  const consequences = {
    critical: 'Calls or services may fail.',
    warning: `The cluster still runs, but ${restartProblems.length > 0 ? 'do not restart a node now' : 'a restart may not be safe'}.`,
    unknown: 'A fault may go unnoticed, so a restart may not be safe.',
  }
  return {
    status: first.status,
    state: STATES[first.status],
    cause: asSentence(first.summary),
    consequence: consequences[first.status],
    remedy: asSentence(first.remedy),
    details: others.map(({ summary, remedy }) => `${asSentence(summary)} ${asSentence(remedy)}`),
  }
}

function outageOf(ring: CurrentRing): Omit<StatusSummary, 'status' | 'details'> | undefined {
  const { isForming, stallMs, isQuorate, members } = ring
  const waiting = { consequence: 'Calls wait.', remedy: IF_IT_LASTS }
  if (isForming) return { state: 'No ring', cause: 'A new ring is forming.', ...waiting }
  if (stallMs !== undefined) return { state: 'Stalled', cause: asSentence(ringStallText(stallMs)), ...waiting }
  if (ring.hasMajority || (isQuorate === undefined && !ring.areServicesBlocked)) return undefined
  const voters = isQuorate === undefined && ring.voters.length > 0 ? ring.voters : ring.nodes
  const absent = voters.filter(nodeId => !members.includes(nodeId))
  const lacking =
    isQuorate === undefined ? majorityOf(voters) - countVoters(voters, new Set(members)) : ring.lackingVotes
  const start = `Start ${nodeList(absent, lacking === 1 ? 'or' : 'and')}.`
  const network = `If ${absent.length === 1 ? 'it is' : 'they are'} running, check the network.`
  return {
    state: isQuorate === undefined ? 'No majority' : 'No quorum',
    cause: `${nodesUp(ring)}.`,
    consequence: 'Calls fail.',
    remedy: absent.length === 0 ? 'Run corosync-explain quorum.' : `${start} ${network}`,
  }
}

function healthy(ring: RingStanding, { health, stops }: CheckResults): StatusSummary {
  const judged = [...(stops ?? [])]
  const allowed = judged.filter(([, { status }]) => status === 'ok').map(([nodeId]) => nodeId)
  const refusals = judged.filter(([nodeId]) => !allowed.includes(nodeId)).map(([, { summary }]) => summary)
  let restart = ', and one may be restarted'
  if (judged.length === 0 || ring.members.length === 1) restart = ''
  else if (allowed.length === 0) restart = ', but no restart is known to be safe'
  else if (refusals.length > 0) restart = `, but only ${nodeList(allowed, 'or')} may be restarted`
  const details = [...refusals, `checked: ${health.summary}`, ...(health.uncovered ?? []).map(uncoveredLine)]
  return {
    status: 'ok',
    state: 'Healthy',
    cause: '',
    consequence: `${nodesUp(ring)}${restart}.`,
    remedy: '',
    details: details.map(asSentence),
  }
}

function restartFinding(summary: string): Finding {
  return { status: 'warning', kind: 'services', nodeIds: [], summary, remedy: 'read the log of this node' }
}

function nodesUp({ members, nodes }: RingStanding): string {
  const [up, all] = [members.length, new Set([...nodes, ...members]).size]
  if (up < all) return `${up} of ${all} nodes ${up === 1 ? 'is' : 'are'} in the ring`
  return up === 1 ? 'The only node is up' : `${up === 2 ? 'Both' : `All ${up}`} nodes are up`
}

/** 'node 2 or 3', or 'nodes 2, 3 and 4'. */
function nodeList(nodeIds: readonly number[], word: 'or' | 'and'): string {
  if (nodeIds.length === 1) return `node ${nodeIds[0]}`
  return `${word === 'or' ? 'node' : 'nodes'} ${nodeIds.slice(0, -1).join(', ')} ${word} ${nodeIds.at(-1)}`
}

function asSentence(text: string): string {
  return sentence(text.replace(/\.$/, ''))
}
