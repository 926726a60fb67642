// Applies the voter changes that an application requests, one at a time. Each is proposed again until it takes effect
// or proves impossible. In: requests, and the replica's core after each event. Out: calls of `changeVoters`, results.
// It does not know how the list is committed.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { ClusterError, ResultUnknownError } from '../../connection/core/errors.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { ConsensusCore } from '../consensus/core.js'
import { compareTerms, type Term } from '../consensus/term.js'

interface VoterWish {
  readonly nodeId: number
  readonly isVoter: boolean
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

export class VoterChanges {
  readonly #core: ConsensusCore
  /** The pending requests. The first one is in progress. */
  #wishes: VoterWish[] = []
  /** The last proposal for the first request: its term, and the index of the list that it was to replace. */
  #proposed: { readonly term: Term; readonly votersAt: number } | undefined

  constructor(core: ConsensusCore) {
    this.#core = core
  }

  add(wish: VoterWish): void {
    this.#wishes.push(wish)
    this.review()
  }

  /** To be called after each event of the core. */
  review(): void {
    for (let wish = this.#wishes[0]; wish !== undefined; wish = this.#wishes[0]) {
      const outcome = this.#getOn(wish)
      if (outcome === 'wait') return
      this.#wishes.shift()
      this.#proposed = undefined
      if (outcome === 'done') wish.resolve()
      else wish.reject(outcome)
    }
  }

  /** Rejects all requests with `error`, except one that was already proposed, whose result is unknown. */
  giveUp(error: Error): void {
    const wishes = this.#wishes
    const wasProposed = this.#proposed !== undefined
    this.#wishes = []
    this.#proposed = undefined
    for (const [i, { reject }] of wishes.entries()) reject(i === 0 && wasProposed ? new ResultUnknownError() : error)
  }

  #getOn({ nodeId, isVoter }: VoterWish): 'wait' | 'done' | Error {
    const core = this.#core
    const { log } = core.kernel
    // Wait while another list may be in effect on other replicas, or may be about to take effect.
    if (!core.follows || core.blockingReason !== undefined || log.votersMayChange) return 'wait'
    const { voters, votersAt, point } = log
    if (voters.includes(nodeId) === isVoter) return 'done'
    const wanted = isVoter ? [...voters, nodeId].sort((a, b) => a - b) : voters.filter(voter => voter !== nodeId)
    if (wanted.length === 0) return refusal(CsError.INVALID_PARAM, `node ${nodeId} is the last voter`)
    const last = this.#proposed
    if (last?.votersAt === votersAt && compareTerms(last.term, point.term) === 0) return 'wait'

    const answer = core.changeVoters(wanted)
    if (answer === 'proposed') this.#proposed = { term: point.term, votersAt }
    if (answer !== 'no replica' && answer !== 'no majority') return 'wait'
    const missing = core.group.withoutHolder(isVoter ? [nodeId] : wanted)
    // Wait if the missing nodes have replicas, which are about to receive the state.
    if (missing.some(node => core.group.members.some(member => member.nodeId === node))) return 'wait'
    if (isVoter) return refusal(CsError.NOT_EXIST, `node ${nodeId} cannot vote: it has no replica or witness`)
    return refusal(
      CsError.TRY_AGAIN,
      `without node ${nodeId}, the others would need ${nodesInWords(missing)}, where no replica runs`,
    )
  }
}

function refusal(number: CsErrorCode, words: string): ClusterError {
  const error = new ClusterError(number, `${words}; the voters are unchanged`)
  error.applied = 'no'
  return error
}
