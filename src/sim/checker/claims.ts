// What each finding of the daemon's explanations says about the cause. In: records, reports and link readings. Out:
// for each finding, its text and the causes that the text names. Keep it in step with the texts in runtime/observe.

import type { MeasuredLink } from '../../runtime/executive/transport/transport.js'
import {
  type Departure,
  departureOf,
  hasDeathNotice,
  isRestartConfirmed,
  lossOf,
  pausedTooLong,
  refusalOf,
  tokenLost,
} from '../../runtime/observe/departure.js'
import { explainLinks } from '../../runtime/observe/explain-links.js'
import { crashLoopWords, cutLines, cutWords, departed, noChange } from '../../runtime/observe/explain-membership.js'
import type { CutWay, MembershipRecord } from '../../runtime/observe/membership-record.js'
import { type KeptOutNode, keptOutSentence, type Sickness, sicknessSentence } from '../../runtime/observe/sickness.js'
import type { Cause, TroubleKind } from './injected-faults.js'

export interface CauseClaim {
  /** The kind of finding. */
  readonly finding: string
  readonly text: string
  /** At least one of these must have happened. */
  readonly causes: readonly Cause[]
  /** Other faults that make the text true, although it does not name them. */
  readonly unnamed?: readonly Cause[]
  /** The text is also true if node `from` was in another ring while node `to` waited for its joins. */
  readonly missedJoins?: CutWay
  /** Whether the text must be worded as a guess, because it names a cause that the evidence does not prove. */
  readonly isGuess?: boolean
  /** Whether the finding sums up a period, and so can refer to any earlier fault. */
  readonly isSummary?: boolean
}

type Blame = Pick<CauseClaim, 'causes' | 'isGuess' | 'missedJoins'>

/** A link with no more pongs than this is still coming up. */
const PONGS_UNTIL_UP = 3
/** The same for a link that has never been seen up. The network may duplicate its first two pings, and their pongs. */
const DUPLICATE_PONGS_UNTIL_UP = 8

const NETWORK = ['lossy', 'dropping', 'delaying', 'unlinked'] as const
const crashed = (nodeId: number): Cause => ({ kinds: ['crashed'], nodeId })
const left = (nodeId: number): Cause => ({ kinds: ['left'], nodeId })
const stalled = (nodeId: number): Cause => ({ kinds: ['stalled'], nodeId })
const refusing = (nodeId: number): Cause => ({ kinds: ['refusing'], nodeId })
const notRunning = (nodeId?: number): Cause => ({ kinds: ['crashed', 'left', 'stalled'], nodeId })
const path = (nodeId?: number, to?: number, link?: number): Cause => ({ kinds: NETWORK, nodeId, to, link })
const between = (a: number, b?: number, link?: number): Cause[] => [path(a, b, link), path(b, a, link)]
const anythingAt = (nodeId: number): Cause[] => [notRunning(nodeId), ...between(nodeId)]
const fact = (...causes: Cause[]): Blame => ({ causes })
const guess = (...causes: Cause[]): Blame => ({ causes, isGuess: true })
const noJoins = (from: number, to: number): Blame => ({
  ...guess(...between(from, to), notRunning(from), notRunning(to)),
  missedJoins: { from, to },
})

/** Without a death notice, a lost leave message or a firewall looks like a crash. */
function blameOfCrash(nodeId: number, isProven: boolean): Blame {
  return isProven ? fact(crashed(nodeId)) : guess(crashed(nodeId), left(nodeId), refusing(nodeId))
}

export function claimsOfRecord(record: MembershipRecord): CauseClaim[] {
  const { before, joined, brokenWays = [], localNodeId } = record
  if (before === undefined) return []
  const departures = record.left.map(nodeId => ({ nodeId, how: departureOf(record, nodeId) }))
  const claims: CauseClaim[] = departures.flatMap(({ nodeId, how }) => {
    const blame = blameOfDeparture(record, how, nodeId)
    return blame === undefined ? [] : { finding: how, text: departed(record, how, [nodeId]), ...blame }
  })
  for (const way of brokenWays) {
    // A knet link that is cut in one direction carries nothing in the other.
    const text = cutWords(cutLines({ ...record, brokenWays: [way] }))
    claims.push({ finding: 'broken path', text, ...noJoins(way.from, way.to) })
  }
  for (const nodeId of record.crashLooping ?? []) {
    if (!departures.some(one => one.nodeId === nodeId)) continue
    const blame = blameOfCrash(nodeId, hasDeathNotice(record, nodeId))
    claims.push({ finding: 'crash loop', text: crashLoopWords(record, [nodeId]), ...blame, isSummary: true })
  }
  if (claims.length > 0 || departures.length > 0 || joined.length > 0) return claims
  const reformed = { finding: 'same members', text: noChange(record) }
  if (pausedTooLong(record)) return [{ ...reformed, ...fact(stalled(localNodeId)) }]
  const lossy = lossOf(record).nodes
  if (lossy.length > 0) return lossy.map(nodeId => ({ ...reformed, ...fact(...between(localNodeId, nodeId)) }))
  return tokenLost(record) ? [{ ...reformed, ...guess(path(), notRunning()) }] : []
}

/** Returns undefined if the text blames no node and no network. */
function blameOfDeparture(record: MembershipRecord, how: Departure, nodeId: number): Blame | undefined {
  const local = record.localNodeId
  switch (how) {
    case 'left':
      return fact(left(nodeId))
    case 'ended':
      return blameOfCrash(nodeId, hasDeathNotice(record, nodeId))
    case 'restarted':
      if (isRestartConfirmed(record, nodeId)) return fact(crashed(nodeId), left(nodeId))
      return guess(crashed(nodeId), left(nodeId), { kinds: ['delaying'], nodeId })
    case 'separated':
      // Any fault can interrupt a change.
      return guess(...anythingAt(nodeId), stalled(local), {
        kinds: [...NETWORK, 'crashed', 'left', 'stalled', 'reconfigured'],
      })
    case 'slow':
      return fact(...anythingAt(nodeId))
    case 'ownSlow':
      return fact(...anythingAt(local))
    case 'frozen':
    case 'gone':
    case 'stuck':
    case 'silent':
      return guess(...anythingAt(nodeId))
    case 'deaf':
      return guess(path(local, nodeId), notRunning(nodeId))
    case 'lossy':
    case 'ownLoss':
      return fact(...between(local, nodeId))
    case 'unreceived':
      return fact(path(undefined, local))
    case 'barred':
      return fact({ kinds: ['reconfigured'], nodeId })
    case 'pause':
      return fact(stalled(local))
    case 'refused':
      return noJoins(nodeId, refusalOf(record, nodeId)!)
    // The broken paths that follow it in the sentence are checked instead.
    case 'parted':
    case 'turned':
      return undefined
    // The simulator has no administrator, and no two nodes with one id.
    case 'killed':
    case 'removed':
    case 'dismissed':
    case 'doubled':
      return fact()
  }
}

export function claimOfSickness(sickness: Sickness, localNodeId: number): CauseClaim {
  const { nodeId, from, reason, isGuess } = sickness
  const claim = { finding: reason, text: sicknessSentence(sickness, localNodeId) }
  switch (reason) {
    case 'packet_loss':
      return { ...claim, ...(from === undefined ? fact(...between(nodeId)) : fact(path(from, nodeId))) }
    case 'unresponsive':
      if (from !== undefined) return { ...claim, ...guess(notRunning(nodeId), ...between(from, nodeId)) }
      return { ...claim, ...(nodeId === localNodeId ? fact(...between(nodeId)) : guess(...anythingAt(nodeId))) }
    case 'flapping':
      return { ...claim, ...fact(...anythingAt(nodeId)) }
    case 'crash_loop':
      return { ...claim, ...blameOfCrash(nodeId, !isGuess) }
  }
}

export function claimOfKeptOut(node: KeptOutNode, localNodeId: number): CauseClaim {
  return { finding: `kept out as ${node.cause}`, text: keptOutSentence(node, localNodeId), ...blameOfKeptOut(node) }
}

function blameOfKeptOut({ nodeId, cause, isGuess }: KeptOutNode): Blame {
  switch (cause) {
    case 'exited':
    case 'crash_loop':
    case 'refused':
      return blameOfCrash(nodeId, cause !== 'refused' && !isGuess)
    case 'restarted':
      return fact(crashed(nodeId), left(nodeId))
    case 'silent':
    case 'timeout':
    case 'slow':
    case 'unknown':
      return fact(...anythingAt(nodeId))
    case 'stopped':
      return fact()
  }
}

/** Any loss counts, because the metrics show even what the text leaves out. */
export function claimsOfLink(reading: MeasuredLink, localNodeId: number, wasUp: boolean): CauseClaim[] {
  const { nodeId, link, connected, pongs, loss, avoided, avoidedLoss } = reading
  const isComingUp = pongs <= (wasUp ? PONGS_UNTIL_UP : DUPLICATE_PONGS_UNTIL_UP)
  if (connected ? loss === 0 && avoided === undefined : isComingUp) return []
  const spared = avoided === undefined ? [] : [{ nodeId, link, loss: avoidedLoss }]
  const text = explainLinks([{ nodeId, name: '', links: [reading] }], spared)?.details.join()
  if (!connected) {
    const unnamed: Cause[] = [notRunning(nodeId), stalled(localNodeId), { kinds: ['reconfigured'] }]
    return [{ finding: 'link down', text: text ?? '', causes: between(localNodeId, nodeId, link), unnamed }]
  }
  const onLink = (...kinds: TroubleKind[]): Cause[] =>
    between(localNodeId, nodeId, link).map(cause => ({ ...cause, kinds }))
  const outages = onLink('dropping', 'delaying')
  return [
    {
      finding: avoided === undefined ? 'link loss' : `${avoided} link`,
      text: text ?? `link ${link} to node ${nodeId} has a loss of ${loss / 10} %`,
      // A short outage loses pings too, but a loss rate does not describe it.
      causes: avoided === 'silent' ? [...onLink('lossy'), ...outages] : onLink('lossy'),
      unnamed: outages,
    },
  ]
}
