// Counts the members' votes and decides whether they are quorate (spec: services 4.4). In: node records, which the
// service updates from messages and configuration changes. Out: the decision, and events through VoteStateOutput. It
// has no messages or timers, and does not read the configuration.

import type { LogLevel } from '../../../base/log-types.js'
import { NodeFlag, QDEVICE_NODE_ID } from '../../../base/wire/votequorum.js'
import { VOTEQUORUM_NODES_MAX } from '../../../base/wire/votequorum-ipc.js'
import type { TieBreaker } from './settings.js'

/** The states of a node, as reported to clients. */
export const NodeState = { MEMBER: 1, DEAD: 2, LEAVING: 3 } as const
export type NodeStateCode = (typeof NodeState)[keyof typeof NodeState]

export interface NodeRecord {
  readonly nodeId: number
  state: NodeStateCode
  votes: number
  expected: number
  /** A mask of NodeFlag bits, except QDEVICE_EXTRA_INFO. */
  flags: number
  /** The bytes that the node's quorum device has published. They have no effect on votes. */
  extraInfo: Uint8Array
}

export const NO_EXTRA_INFO: Uint8Array = new Uint8Array(0)

export interface VoteStateOutput {
  log(level: LogLevel, message: string): void
  /** Called when this node's expected votes increase because the cluster grew. */
  expectedVotesChanged(expected: number): void
  /** Called when the quorate state changes outside a synchronisation. */
  quorateChanged(): void
  trackingBarrierChanged(barrier: number): void
  waitForAllStatusChanged(waiting: boolean): void
  /** Called while quorate with the lowest and highest node id in the membership. */
  extremesChanged(lowest: number, highest: number): void
}

/** two_node applies while there are at most this many members, counting a voting quorum device. */
const TWO_NODES = 2

export class VoteState {
  /** This node's record, which is also in `nodes`. */
  readonly us: NodeRecord
  /** All known nodes, including dead ones, in the order that is reported to clients. */
  readonly nodes: NodeRecord[]
  /** Votes of the quorum device, whether it casts them or not. */
  deviceVotes = 0
  quorum = 0
  quorate = false
  twoNode = false
  waitForAll = false
  tieBreaker: TieBreaker = { kind: 'none', nodes: [] }
  allowDownscale = false
  tracking = false
  masterWins = false
  /** The expected votes set by a client or the configuration. allow_downscale never goes below this value. */
  barrier = 0
  /** The highest expected votes ever seen, if tracking is enabled. */
  trackingBarrier = 0
  /** The members of the current ring and of the previous ring. */
  members: readonly number[] = []
  previousMembers: readonly number[] = []
  /** True during a synchronisation, when quorum changes are not reported until it completes. */
  synchronising = false
  readonly #output: VoteStateOutput
  #waiting = false
  #lowest = 0
  #highest = 0

  constructor(nodeId: number, output: VoteStateOutput) {
    this.us = {
      nodeId,
      state: NodeState.MEMBER,
      votes: 0,
      expected: 0,
      flags: NodeFlag.FIRST,
      extraInfo: NO_EXTRA_INFO,
    }
    this.nodes = [this.us]
    this.#output = output
  }

  find(nodeId: number): NodeRecord | undefined {
    for (const node of this.nodes) if (node.nodeId === nodeId) return node
    return undefined
  }

  /**
   * Makes room for another node record, evicting a dead node's record if the list is full. Returns false if there is no
   * room.
   */
  makeRoom(): boolean {
    if (this.nodes.length < VOTEQUORUM_NODES_MAX) return true
    const dead = this.nodes.findIndex(node => node.state === NodeState.DEAD)
    if (dead >= 0) this.nodes.splice(dead, 1)
    return dead >= 0
  }

  /**
   * Adds a new node before the first one with a higher id or, if there is none, before the last entry. The C daemon
   * reports nodes to clients in this order.
   */
  add(nodeId: number): NodeRecord {
    const node: NodeRecord = {
      nodeId,
      state: NodeState.MEMBER,
      votes: 0,
      expected: 0,
      flags: 0,
      extraInfo: NO_EXTRA_INFO,
    }
    const higher = this.nodes.findIndex(other => other.nodeId > nodeId)
    this.nodes.splice(higher < 0 ? this.nodes.length - 1 : higher, 0, node)
    return node
  }

  /** Returns the votes of a node or of the quorum device, or undefined for an unknown node id. */
  votesOf(nodeId: number): number | undefined {
    return nodeId === QDEVICE_NODE_ID ? this.deviceVotes : this.find(nodeId)?.votes
  }

  /** Sets the votes of a known node or of the quorum device. An unknown node is ignored. */
  setVotesOf(nodeId: number, votes: number): void {
    const node = this.find(nodeId)
    if (nodeId === QDEVICE_NODE_ID) this.deviceVotes = votes
    else if (node !== undefined) node.votes = votes
  }

  isMember(nodeId: number): boolean {
    return this.find(nodeId)?.state === NodeState.MEMBER
  }

  setFlag(bit: number, on: boolean): void {
    this.us.flags = on ? this.us.flags | bit : this.us.flags & ~bit
  }

  has(bit: number): boolean {
    return (this.us.flags & bit) !== 0
  }

  /** True while wait_for_all withholds quorum until all nodes have been seen. */
  get waiting(): boolean {
    return this.#waiting
  }

  setWaiting(waiting: boolean): void {
    this.setFlag(NodeFlag.WFA_STATUS, waiting)
    if (waiting === this.#waiting) return
    this.#waiting = waiting
    this.#output.waitForAllStatusChanged(waiting)
  }

  /** Sets the expected votes of every current member. */
  setExpectedOfMembers(expected: number): void {
    for (const node of this.nodes) if (node.state === NodeState.MEMBER) node.expected = expected
  }

  get highestExpected(): number {
    let highest = 0
    for (const node of this.nodes)
      if (node.state === NodeState.MEMBER && node.expected > highest) highest = node.expected
    return highest
  }

  /** Returns the members' total votes, including the quorum device's if `device` is true. */
  totalVotes(device: boolean): number {
    let total = device ? this.deviceVotes : 0
    for (const node of this.nodes) if (node.state === NodeState.MEMBER) total += node.votes
    return total
  }

  /**
   * Calculates the quorum without applying it. A non-zero `maxExpected` replaces the members' expected votes. The
   * quorum can decrease only if `allowDecrease` is true.
   */
  calculate(
    allowDecrease: boolean,
    maxExpected: number,
    downscale = this.allowDownscale,
  ): { readonly quorum: number; readonly total: number } {
    const cast = this.has(NodeFlag.QDEVICE_CAST_VOTE)
    const total = this.totalVotes(cast)
    let highest = maxExpected
    if (maxExpected === 0) highest = this.highestExpected
    else if (downscale && allowDecrease) highest = Math.max(this.barrier, maxExpected)
    let quorum = Math.max(majority(highest), majority(total))
    if (!allowDecrease) quorum = Math.max(quorum, this.quorum)
    if (this.twoNode && this.#memberCount() + (cast ? 1 : 0) <= TWO_NODES) quorum = 1
    return { quorum, total }
  }

  /**
   * Predicts whether a ring of these nodes would be quorate. The quorum device's votes count if it currently votes for
   * all of them.
   */
  wouldHaveQuorum(nodeIds: readonly number[], votesOf: (nodeId: number) => number): boolean {
    const cast = nodeIds.every(nodeId => ((this.find(nodeId)?.flags ?? 0) & NodeFlag.QDEVICE_CAST_VOTE) !== 0)
    const total = nodeIds.reduce((sum, nodeId) => sum + votesOf(nodeId), cast ? this.deviceVotes : 0)
    if (total >= this.quorum) return true
    const isTie = total === Math.floor(this.us.expected / 2) && this.members.length - nodeIds.length < this.quorum
    return isTie && nodeIds.some(nodeId => nodeId === this.tieBreakerNode)
  }

  /** The node whose side wins the next even split; undefined without `auto_tie_breaker`, or before any quorum. */
  get tieBreakerNode(): number | undefined {
    const { kind, nodes } = this.tieBreaker
    if (kind === 'list') return nodes.find(nodeId => this.members.includes(nodeId))
    return kind === 'none' ? undefined : (kind === 'lowest' ? this.#lowest : this.#highest) || undefined
  }

  /**
   * Recalculates quorum after any change. With `byNodes`, the expected votes become the current member count. Returns
   * false if wait_for_all has prevented a decision.
   */
  recalculate(allowDecrease: boolean, byNodes: boolean): boolean {
    const total = this.totalVotes(true)
    const { us } = this
    this.#output.log('debug', `total_votes=${total}, expected_votes=${us.expected}`)
    if (total > us.expected) {
      us.expected = total
      this.#output.expectedVotesChanged(total)
    }
    if (this.tracking && us.expected > this.trackingBarrier) {
      this.trackingBarrier = us.expected
      this.#output.trackingBarrierChanged(us.expected)
    }
    const count = byNodes ? this.#memberCount() + (this.deviceVotes > 0 ? 1 : 0) : 0
    const calculated = this.calculate(allowDecrease, count)
    this.quorum = calculated.quorum
    if (byNodes) this.setExpectedOfMembers(count)
    if (this.waitForAll && this.#waiting) {
      if (calculated.total !== us.expected) {
        this.#output.log(
          'notice',
          `Waiting for all cluster members. Current votes: ${calculated.total} expected_votes: ${us.expected}`,
        )
        return false
      }
      this.setWaiting(false)
    }
    this.#decide(calculated.total)
    return true
  }

  #decide(total: number): void {
    let quorate = total >= this.quorum
    if (quorate) this.#noteExtremes()
    else quorate = this.#tieBroken(total) || this.#masterWins()
    const changed = quorate !== this.quorate
    this.quorate = quorate
    this.setFlag(NodeFlag.QUORATE, quorate)
    if (this.waitForAll) this.setWaiting(!quorate)
    if (!changed) return
    this.#output.log('debug', quorate ? 'quorum regained, resuming activity' : 'quorum lost, blocking activity')
    if (!this.synchronising) this.#output.quorateChanged()
  }

  #noteExtremes(): void {
    let lowest = Number.POSITIVE_INFINITY
    let highest = 0
    for (const { nodeId, state } of this.nodes) {
      if (state !== NodeState.MEMBER) continue
      lowest = Math.min(lowest, nodeId)
      highest = Math.max(highest, nodeId)
    }
    if (highest === 0) return
    this.#lowest = lowest
    this.#highest = highest
    this.#output.extremesChanged(lowest, highest)
  }

  /**
   * Whether the tie-breaker grants quorum: exactly half of the votes are present, not too many nodes left at once, and
   * the tie-breaker node stayed.
   */
  #tieBroken(total: number): boolean {
    if (this.tieBreaker.kind === 'none' || total !== Math.floor(this.us.expected / 2)) return false
    return this.previousMembers.length - this.members.length < this.quorum && this.#isDecidingSide()
  }

  #isDecidingSide(): boolean {
    switch (this.tieBreaker.kind) {
      case 'none':
        return false
      case 'lowest':
        return this.isMember(this.#lowest)
      case 'highest':
        return this.isMember(this.#highest)
      case 'list':
        for (const node of this.tieBreaker.nodes) {
          if (this.members.includes(node)) return true
          // The preferred tie-breaker node is in another partition.
          if (this.previousMembers.includes(node)) return false
        }
        return false
    }
  }

  /** Whether the lowest node id of the last quorate membership is still a member. */
  get lowestPresent(): boolean {
    return this.isMember(this.#lowest)
  }

  #masterWins(): boolean {
    if (!this.masterWins) return false
    const wanted = NodeFlag.QDEVICE_MASTER_WINS | NodeFlag.QDEVICE_CAST_VOTE
    return this.nodes.some(({ state, flags }) => state === NodeState.MEMBER && (flags & wanted) === wanted)
  }

  #memberCount(): number {
    let count = 0
    for (const { state } of this.nodes) if (state === NodeState.MEMBER) count++
    return count
  }
}

/** Returns the smallest number that is more than half of `votes`. */
function majority(votes: number): number {
  return Math.floor((votes + 2) / 2)
}
