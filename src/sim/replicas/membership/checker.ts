// The committed node lists of one history, and the checks on them. The list is an entry of the replicated state, which
// a write replaces by compare-and-set. Input: states of the service, stored lists, and nodes that stop. Output: the
// entry of a state, and violations.

import { describeList } from '../../../node/membership/gossip.js'
import { compareLists, findNode, type NodeList } from '../../../node/membership/node-list.js'
import { isUnedited } from '../../../node/membership/unedited.js'
import type { OperatorChecker } from '../operator/checker.js'
import type { StateNode } from '../operator/state-tree.js'

/** The events that a history can cover. */
export const MEMBERSHIP_SIGHTS = [
  'add',
  'join',
  'removal of a present node',
  'removal of an absent node',
  'removal of itself',
  'removal of the lowest node',
  'return with the old disk',
  'new address',
  'lost disk',
  'directory damaged',
  'power cut',
  'conflict of two changes',
  'change refused',
  'removed node refused',
  'removed node restarts',
  'replaced host returns',
  'emptied host returns',
  'disk returns to a retired address',
  'second service',
] as const
export type MembershipSight = (typeof MEMBERSHIP_SIGHTS)[number]

/** A proposed list, with the entry that it replaces. */
export interface ListEntry {
  readonly list: NodeList
  readonly previous: ListEntry | undefined
}

export class MembershipChecker {
  readonly sights = new Set<MembershipSight>()
  /** The newest committed list. */
  latest: NodeList
  readonly #checker: OperatorChecker
  readonly #tell: (line: string) => void
  /** By the text of their writes. */
  readonly #proposals = new Map<string, ListEntry>()
  readonly #entries = new Map<StateNode, ListEntry | undefined>()
  readonly #versions = new Map<string, NodeList>()
  /** The turn since which each node has been listed without a break. */
  readonly #listedSince = new Map<number, number>()

  constructor(first: NodeList, checker: OperatorChecker, tell: (line: string) => void) {
    this.latest = first
    this.#checker = checker
    this.#tell = tell
    this.#entries.set(checker.tree.root, undefined)
    for (const { nodeId } of first.nodes) this.#listedSince.set(nodeId, Number.NEGATIVE_INFINITY)
  }

  isListed(nodeId: number): boolean {
    return findNode(this.latest, nodeId) !== undefined
  }

  /** Returns the text of the write that proposes this entry. */
  propose(entry: ListEntry): string {
    const words = `list ${this.#proposals.size + 1}`
    this.#proposals.set(words, entry)
    return words
  }

  /** The entry in a state. A state that a replica has reached is committed, so this also records new lists. */
  entryIn(state: StateNode, turn: number): ListEntry | undefined {
    if (this.#entries.has(state)) return this.#entries.get(state)
    const before = this.entryIn(state.parent!, turn)
    const proposal = this.#proposals.get(state.event)
    const isApplied = proposal !== undefined && proposal.previous === before
    if (isApplied) this.#committed(proposal, turn)
    else if (proposal !== undefined) this.sights.add('conflict of two changes')
    this.#entries.set(state, isApplied ? proposal : before)
    return isApplied ? proposal : before
  }

  #committed({ list, previous }: ListEntry, turn: number): void {
    const version = versionOf(list)
    this.#tell(`version ${version} is committed: ${describeList(list)}`)
    if (this.#versions.has(version)) this.#checker.violated(`two lists have the version ${version}`)
    const dropped = previous?.list.nodes.find(node => !node.isLeaving && findNode(list, node.nodeId) === undefined)
    if (dropped !== undefined) this.#checker.violated(`node ${dropped.nodeId} is dropped, although it is not leaving`)
    this.#versions.set(version, list)
    if (compareLists(list.id, this.latest.id) <= 0) return
    for (const { nodeId } of list.nodes) if (!this.isListed(nodeId)) this.#listedSince.set(nodeId, turn)
    this.latest = list
  }

  /** Addresses are not compared, because a member passes its own on to a node that joins. */
  stored(nodeId: number, list: NodeList): void {
    const committed = this.#versions.get(versionOf(list))
    if (list.id.version === 0) return
    if (committed !== undefined && (isUnedited(committed) || describeList(committed) === describeList(list))) return
    this.#checker.violated(`node ${nodeId} stores a version ${versionOf(list)} that was not committed`)
  }

  /** A node has stopped, because it takes its disk to be superseded. */
  superseded(nodeId: number, isSuperseded: boolean): void {
    if (!isSuperseded) this.#checker.violated(`node ${nodeId} stops, although its disk has not been replaced`)
  }

  /** A node has stopped, because it takes itself for an empty disk at a retired address. */
  retired(nodeId: number, isRetired: boolean): void {
    if (!isRetired) this.#checker.violated(`node ${nodeId} stops, although it is no emptied retired host`)
  }

  /** `superseded` are the members whose disks or hosts have been replaced. */
  ringFormed(members: readonly number[], superseded: readonly number[]): void {
    if (members.length > 1 && superseded.length > 0)
      this.#checker.violated(
        `the replaced disk or host of node ${superseded[0]} is in the ring of ${members.join(' ')}`,
      )
  }

  /** A node has stopped as a non-member. What it has heard was sent after the turn `since`. */
  excluded(nodeId: number, since: number): void {
    if (!this.isListed(nodeId)) this.sights.add('removed node refused')
    else if (this.#listedSince.get(nodeId)! < since)
      this.#checker.violated(`node ${nodeId} stops, although it is listed`)
  }
}

function versionOf({ id }: NodeList): string {
  return `${id.era}.${id.version}`
}
