// Explains why this partition is quorate or not, and what would change that. In: facts from the votequorum service and
// the nodelist. Out: a sentence, then lines of detail. Does not know where the numbers come from.

import { escapeControls } from '../../base/printable.js'
import { named, nodes } from './words.js'

export interface QuorumFacts {
  /** The name of the quorum provider; '' if there is none. */
  readonly provider: string
  readonly quorate: boolean
  /** Set while the other nodes keep this node out. */
  readonly keptOutAdvice?: string | undefined
  /** Present only where votes are counted. */
  readonly votes?: VoteFacts
  /** Every configured node. */
  readonly nodes: readonly {
    readonly nodeId: number
    readonly name: string
    readonly present: boolean
    /** The node is absent, but it or its host answers. */
    readonly alive?: boolean
    readonly votes: number
  }[]
}

export interface VoteFacts {
  readonly expected: number
  readonly total: number
  readonly needed: number
  readonly features: {
    readonly twoNode: boolean
    readonly waitForAll: boolean
    readonly lastManStanding: boolean
    readonly autoTieBreaker: boolean
    readonly allowDownscale: boolean
  }
  /** True while wait_for_all blocks this partition: it needs every expected vote, or a node that is already quorate. */
  readonly waiting: boolean
  /** auto_tie_breaker: the half with the first present node of this list wins. Empty before the first majority. */
  readonly deciding: readonly number[]
  /** The quorum device, if one is configured. */
  readonly device?: {
    readonly name: string
    /** False if other settings contradict the device. */
    readonly usable: boolean
    /** True if the quorum device's daemon is connected to this node. */
    readonly registered: boolean
    readonly alive: boolean
    readonly castsVote: boolean
    readonly votes: number
  }
  /** The members for which a configured quorum device casts no vote. Each node counts that vote for itself. */
  readonly withoutDevice?: readonly NodeWithoutDevice[]
}

export interface NodeWithoutDevice {
  readonly nodeId: number
  readonly fault: keyof typeof DEVICE_FAULTS
}

export const DEVICE_FAULTS = {
  unregistered: 'corosync-qdevice is not connected to the daemon',
  silent: 'corosync-qdevice has stopped polling',
  not_voting: 'corosync-qdevice runs, but casts no vote',
} as const

export interface Explanation {
  readonly summary: string
  readonly details: readonly string[]
}

export function explainQuorum(facts: QuorumFacts, isEmbedded = false): Explanation {
  const { votes, quorate, provider } = facts
  if (votes === undefined) {
    if (provider === '' && isEmbedded) {
      return {
        summary: 'Only a partition with a majority of the voters may change locks, maps and queues.',
        details: [
          'they need no quorum provider; process groups continue in every partition',
          ...facts.nodes.filter(node => !node.present).map(({ nodeId }) => `node ${nodeId} is absent`),
        ],
      }
    }
    if (provider === '') {
      return {
        summary: 'There is no quorum provider: every partition of a split cluster is quorate.',
        details: ['to give quorum to only one partition, set provider: corosync_votequorum in the quorum section'],
      }
    }
    return { summary: `${provider} reports that this partition is ${quorate ? '' : 'not '}quorate.`, details: [] }
  }
  const details = [...(quorate ? whatWouldEndIt(facts) : whatWouldHelp(facts)), ...deviceLines(facts)]
  return {
    summary: `This partition is ${quorate ? '' : 'not '}quorate: ${standing(facts)}.`,
    details: [...details, ...present(facts)],
  }
}

/** The quorum facts in machine-readable form. */
export function quorumData({ votes, ...facts }: QuorumFacts): object {
  return { ...facts, ...votes }
}

function standing(facts: QuorumFacts): string {
  const { expected, total, needed, waiting, features } = facts.votes!
  const here = `${total} of ${expected} expected votes ${areOf(total)} here`
  if (!facts.quorate && waiting) return `${here}, and wait_for_all needs all of them`
  if (!facts.quorate || total >= needed) return `${here}, ${needed} ${areOf(needed)} needed`
  if (!features.autoTieBreaker) return `${here}, and the quorum device votes for this partition`
  return `${here}, and this partition has the tie-breaker: ${decidingHere(facts)}`
}

function whatWouldEndIt(facts: QuorumFacts): string[] {
  const { total, needed, expected, features } = facts.votes!
  const lacking = othersWithoutDevice(facts)
  const spare = total - needed - (lacking.length > 0 ? facts.votes!.device!.votes : 0)
  const half = Math.floor(expected / 2)
  const tieBreaker = features.autoTieBreaker && half > 0
  const decider = tieBreaker && total > half ? decidingNode(facts) : undefined
  const lines: string[] = []
  if (features.twoNode)
    lines.push('two_node: either node stays quorate without the other; fencing has to decide which one survives')
  else if (spare > 0) {
    const until = decider === undefined ? 'without losing quorum' : 'in any case'
    lines.push(`${spare} more ${spare === 1 ? 'vote' : 'votes'} may be lost ${until}`)
  } else if (lacking.length > 0) {
    const where = nodes(lacking.map(({ nodeId }) => nodeId))
    lines.push(
      spare < 0 ? `there is no quorum on ${where}` : `no vote may be lost: losing one more ends quorum on ${where}`,
    )
  } else if (decider === undefined) lines.push('no vote may be lost: losing one more ends quorum')
  else lines.push('no vote may be lost, unless this partition keeps the tie-breaker')
  const heavy = facts.nodes.filter(node => {
    const tieBroken = decider !== undefined && decider !== node.nodeId && total - node.votes === half
    return node.present && node.votes > Math.max(spare, 0) && node.votes > 1 && !tieBroken
  })
  for (const node of heavy) lines.push(`node ${node.nodeId} alone has ${node.votes} votes: losing it ends quorum`)
  if (features.lastManStanding)
    lines.push('last_man_standing: the expected votes are lowered as nodes leave one at a time')
  if (tieBreaker) {
    const enough = `half of the expected votes (${half}) is enough with ${decidingHere(facts)}`
    lines.push(`auto_tie_breaker: ${enough}, unless ${needed} or more nodes leave at once`)
  }
  if (features.waitForAll) {
    lines.push(
      'wait_for_all: after a start or a loss of quorum, this partition needs all nodes, or one that is already quorate',
    )
  }
  return lines
}

function whatWouldHelp(facts: QuorumFacts): string[] {
  const { total, needed, expected, waiting } = facts.votes!
  const missing = (waiting ? expected : needed) - total
  const lines: string[] = []
  const absent = facts.nodes.filter(node => !node.present)
  if (missing > 0) {
    lines.push(`${missing} more ${missing === 1 ? 'vote is' : 'votes are'} needed`)
    if (waiting) lines.push('wait_for_all: fewer are enough if one of the nodes is already quorate')
    else lines.push(...whatWouldBreakTheTie(facts))
    if (absent.length > 0) lines.push(facts.keptOutAdvice ?? `start or reconnect ${absent.map(named).join(', ')}`)
  }
  const alive = absent.filter(node => node.alive === true)
  if (missing > 0 && alive.length > 0) {
    const who = `${alive.map(named).join(', ')} ${alive.length === 1 ? 'or its host answers' : 'or their hosts answer'}`
    lines.push(`do not lower the expected votes: ${who}, so both partitions might become quorate`)
  } else if (missing > 0) {
    const lower = `corosync-quorumtool -e ${Math.max(1, total)} lowers the expected votes`
    lines.push(
      `only if the absent nodes are off, and stay off until they can join: ${lower}; otherwise both partitions ` +
        'might become quorate',
    )
  }
  return lines
}

function whatWouldBreakTheTie(facts: QuorumFacts): string[] {
  const { expected, total, features, deciding } = facts.votes!
  if (!features.autoTieBreaker) return []
  if (deciding.length === 0) return ['auto_tie_breaker: has no effect until this node has been in a majority']
  const half = Math.floor(expected / 2)
  if (total > half) return []
  const halfIs = `auto_tie_breaker: half of the expected votes (${half}) is`
  if (total < half) return [`${halfIs} enough with ${anyOf(deciding, facts)}`]
  const first = deciding.findIndex(nodeId => isHere(nodeId, facts))
  if (first === 0) return [`${halfIs} here with ${decidingHere(facts)}, but too many nodes left at once`]
  return [`${halfIs} here, but enough only with ${anyOf(first < 0 ? deciding : deciding.slice(0, first), facts)}`]
}

/** The tie-breaker node, whose half stays quorate if this partition splits evenly. */
function decidingNode(facts: QuorumFacts): number | undefined {
  return facts.votes?.deciding.find(nodeId => isHere(nodeId, facts))
}

function decidingHere(facts: QuorumFacts): string {
  const decider = decidingNode(facts)
  return anyOf(decider === undefined ? facts.votes!.deciding : [decider], facts)
}

function anyOf(nodeIds: readonly number[], { nodes }: QuorumFacts): string {
  return nodeIds.map(nodeId => named(nodes.find(node => node.nodeId === nodeId) ?? { nodeId, name: '' })).join(' or ')
}

function isHere(nodeId: number, { nodes }: QuorumFacts): boolean {
  return nodes.some(node => node.nodeId === nodeId && node.present)
}

function areOf(count: number): string {
  return count === 1 ? 'is' : 'are'
}

/** Reports a quorum device that does not vote for this partition, even if its votes are not needed now. */
function deviceLines(facts: QuorumFacts): string[] {
  const device = facts.votes?.device
  if (device === undefined) return []
  if (device.castsVote) {
    return othersWithoutDevice(facts).map(
      ({ nodeId, fault }) => `${anyOf([nodeId], facts)} lacks the vote of the quorum device: ${DEVICE_FAULTS[fault]}`,
    )
  }
  if (!device.usable) return ['the quorum device is disabled, because other settings contradict it: see the log']
  if (!device.registered) {
    const one = device.votes === 1
    const whose = `${device.votes} expected ${one ? 'vote belongs' : 'votes belong'} to the quorum device`
    const help = `starting corosync-qdevice can supply ${one ? 'it' : 'them'}`
    return [`${whose}, whose daemon is not connected to this node: ${help}`]
  }
  const why = device.alive ? 'does not vote for this partition' : 'does not answer'
  return [`the quorum device ${escapeControls(device.name)} (${device.votes} votes) ${why}`]
}

/** The members that count fewer votes than this node does. */
function othersWithoutDevice({ votes }: QuorumFacts): readonly NodeWithoutDevice[] {
  return votes?.device?.castsVote ? (votes.withoutDevice ?? []) : []
}

function present({ nodes }: QuorumFacts): string[] {
  return nodes.map(node => `${named(node)}: ${node.present ? 'present' : 'absent'}, votes ${node.votes}`)
}
