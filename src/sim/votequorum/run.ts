// Runs one history on both the services and the model, and compares every node after every step. Histories with plain
// voting are also checked for safety independently of the model. Input: a history. Output: the first failure, if any,
// and the events covered.

import { QuorumConfigurationError } from '../../engine/services/quorum/provider.js'
import { IdealCluster, type ServiceFactory } from './cluster.js'
import { type NodeAnswer, showAnswer, type VoteHistory } from './history.js'
import { VotequorumModel } from './model.js'
import { ModelRefusal } from './model-node.js'

/** The events that a history can cover. A campaign that never hits one of them has not tested it. */
export const SIGHTS = [
  'refused',
  'quorate',
  'not quorate',
  'tie broken',
  'waiting for all',
  'waited for all',
  'last man standing',
  'last man standing off',
  'two_node alone',
  'downscaled',
  'device votes',
  'device awaited',
  'master wins',
  'tracked over a restart',
  'plain votes',
] as const
export type Sight = (typeof SIGHTS)[number]

export interface HistoryResult {
  /** The number of node states compared. */
  readonly compared: number
  readonly sights: ReadonlySet<Sight>
  /** The failure, or undefined if the history passed. */
  readonly fault: string | undefined
}

export function runHistory(history: VoteHistory, make?: ServiceFactory): HistoryResult {
  const model = new VotequorumModel(history.config)
  const cluster = new IdealCluster(history.config, make)
  const sights = new Set<Sight>()
  const plain = isPlain(history)
  if (plain) sights.add('plain votes')
  let compared = 0
  for (const [index, step] of history.steps.entries()) {
    const found = (fault: string): HistoryResult => ({
      compared,
      sights,
      fault: `seed ${history.seed} step ${index} ${JSON.stringify(step)}: ${fault}`,
    })
    const refusedByModel = refuses(() => model.step(step), ModelRefusal)
    const refused = refuses(() => cluster.step(step), QuorumConfigurationError)
    if (refused !== refusedByModel) return found(`only the model ${refusedByModel ? 'refuses' : 'agrees'} to start`)
    if (refused) {
      sights.add('refused')
      break
    }
    const expected = model.answers()
    const answers = cluster.answers()
    for (const [id, answer] of answers) {
      compared++
      const fault = differenceOf(expected.get(id), answer)
      if (fault !== undefined) return found(`node ${id}: ${fault}`)
      look(history, answer, sights)
    }
    if (cluster.deviceAwaited) sights.add('device awaited')
    const fault = plain ? plainFault(history, cluster.rings(), answers) : undefined
    if (fault !== undefined) return found(fault)
  }
  return { compared, sights, fault: undefined }
}

function differenceOf(expected: NodeAnswer | undefined, answer: NodeAnswer): string | undefined {
  const [wanted, got] = [expected === undefined ? 'nothing' : showAnswer(expected), showAnswer(answer)]
  return wanted === got ? undefined : `${got}; the model says ${wanted}`
}

function look({ config }: VoteHistory, answer: NodeAnswer, sights: Set<Sight>): void {
  const { quorate, total, quorum, expected } = answer
  const listed = Object.values(config.votes).reduce((a, b) => a + b, 0)
  sights.add(quorate ? 'quorate' : 'not quorate')
  if (quorate && total < quorum && config.tieBreaker !== undefined) sights.add('tie broken')
  if (quorate && total < quorum && answer.device.includes('M')) sights.add('master wins')
  if (answer.waiting && total >= quorum) sights.add('waiting for all')
  if (answer.waitForAll && quorate) sights.add('waited for all')
  if (answer.lastManStanding && quorate && expected < listed && !config.allowDownscale) sights.add('last man standing')
  if (config.lastManStanding && !answer.lastManStanding) sights.add('last man standing off')
  if (answer.twoNode && quorate && quorum === 1 && total === 1) sights.add('two_node alone')
  if (config.allowDownscale && expected < listed) sights.add('downscaled')
  if (answer.device.includes('V')) sights.add('device votes')
  if (config.expectedVotesTracking && !config.allowDownscale && expected > listed) sights.add('tracked over a restart')
}

/** Whether the history uses plain voting, with no special features and no vote changes. */
function isPlain({ config, steps }: VoteHistory): boolean {
  const listed = Object.values(config.votes).reduce((a, b) => a + b, 0)
  const features =
    config.twoNode ||
    config.lastManStanding ||
    config.allowDownscale ||
    config.expectedVotesTracking ||
    config.tieBreaker !== undefined ||
    config.device !== undefined
  if (features || (config.expectedVotes !== undefined && config.expectedVotes < listed)) return false
  const changes = ['expected', 'votes', 'cancel']
  return steps.every(
    step => step.do !== 'reload' && (step.do !== 'ask' || step.requests.every(({ ask }) => !changes.includes(ask))),
  )
}

/**
 * Checks that a majority is necessary for quorum, and sufficient except with wait_for_all, and that at most one ring is
 * quorate.
 */
function plainFault(
  { config }: VoteHistory,
  rings: readonly (readonly number[])[],
  answers: ReadonlyMap<number, NodeAnswer>,
): string | undefined {
  const listed = Object.values(config.votes).reduce((a, b) => a + b, 0)
  const expected = config.expectedVotes ?? listed
  let quorateRings = 0
  for (const members of rings) {
    const votes = members.reduce((sum, id) => sum + config.votes[id]!, 0)
    const quorate = members.filter(id => answers.get(id)?.quorate)
    if (quorate.length > 0) quorateRings++
    if (quorate.length > 0 && 2 * votes <= expected) return `${members} have ${votes} of ${expected} votes, and quorum`
    if (quorate.length < members.length && 2 * votes > expected && !config.waitForAll) {
      return `${members} have ${votes} of ${expected} votes, but ${quorate} alone have quorum`
    }
  }
  return quorateRings > 1 ? `${quorateRings} rings have quorum` : undefined
}

/** Whether `call` throws an error of class `refusal`. Other errors propagate. */
function refuses(call: () => void, refusal: new (...args: never[]) => Error): boolean {
  try {
    call()
    return false
  } catch (error) {
    if (error instanceof refusal) return true
    throw error
  }
}
