// A member's side of `joinCluster`. In: requests of nodes that want to join. Out: replies, and additions to the list. A
// node repeats its request until it gets `welcome` or `refused`, so no reply has to be reliable.

import { CsError } from '../../base/cs-errors.js'
import { OTHER_CLUSTER } from '../../base/wire/released-sentences.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { PeerControl } from '../../connection/core/peer-control.js'
import { unusedNodeId } from './changes.js'
import { NotAMemberError, retiredReason } from './errors.js'
import type { ListGossip } from './gossip.js'
import type { ListEditor } from './list-editor.js'
import { checkAddress, checkedMember } from './member-checks.js'
import { type MessageOfKind, WITH_STATE } from './messages.js'
import { findNode, type NodeEntry, type NodeList, retiredAddresses } from './node-list.js'
import type { PlaceStanding } from './places.js'
import type { ClusterSettings } from './settings.js'

/** A member adds at most this many nodes at a time. Further requests get `wait`. */
const ADDING_MAX = 8
const OTHERS_JOIN = 'other nodes are joining'

type JoinRequest = MessageOfKind<'join'>
export type JoinReply = MessageOfKind<'welcome' | 'wait' | 'refused'>

export interface AdmissionParts {
  readonly gossip: ListGossip
  readonly editor: ListEditor
  readonly peers: PeerControl
  readonly settings: ClusterSettings
  /** True if a request proves that its sender has the cluster's key. */
  readonly isAuthenticated: boolean
}

export class Admission {
  readonly #cluster: ClusterHandle
  readonly #parts: AdmissionParts
  readonly #adding = new Set<string>()

  constructor(cluster: ClusterHandle, parts: AdmissionParts) {
    this.#cluster = cluster
    this.#parts = parts
  }

  receive(source: string, join: JoinRequest, reply: (reply: JoinReply) => void): void {
    if (this.#adding.has(join.request)) return
    const answer = this.#answer(source, join)
    if (typeof answer === 'object') {
      reply(answer)
      return
    }
    this.#adding.add(join.request)
    const outcome = answer === 'add' ? this.#add(source, join) : this.#refuseRetired(source, join)
    outcome.then(result => {
      this.#adding.delete(join.request)
      if (!this.#cluster.context.departure.isClosed) reply(result)
    })
  }

  #answer(source: string, join: JoinRequest): JoinReply | 'add' | 'retired' {
    const { gossip, editor, isAuthenticated } = this.#parts
    const { list } = gossip
    if (join.clusterId !== '' && list.id.clusterId !== '' && join.clusterId !== list.id.clusterId) {
      return refused(join, OTHER_CLUSTER)
    }
    const standing = this.#standingOf(source, join)
    if (standing.kind === 'unknown') return wait(join, `the host names of node ${join.nodeId} are being looked up`)
    // rule: retired-address-may-not-join
    if (standing.kind === 'retired') return this.#adding.size < ADDING_MAX ? 'retired' : wait(join, OTHERS_JOIN)
    const known = this.#find(list, join)
    if (known !== undefined) return this.#answerListed(source, join, known)
    // This node may have missed the addition.
    if (!editor.hasMajority && !editor.canCommit) return wait(join, `node ${this.#cluster.nodeId} has no majority`)
    const wasRemoved = list.removed.includes(join.nodeId)
    if (wasRemoved && !join.rejoin) return { ...refused(join, ''), wasRemoved }
    if (!isAuthenticated)
      return refused(join, `the cluster has no encryption, so ${this.#cluster.context.wording.addNode} first`)
    if (this.#adding.size >= ADDING_MAX) return wait(join, OTHERS_JOIN)
    const { version } = list.id
    return join.version === version ? 'add' : { ...wait(join, 'the node list has changed'), version }
  }

  /** A node with a state is let through, because only its greetings show whether that is the current disk. */
  #standingOf(source: string, { nodeId, address, clusterId, request }: JoinRequest): PlaceStanding {
    if (clusterId !== '' || request.endsWith(WITH_STATE)) return { kind: 'allowed' }
    return this.#parts.gossip.standingOf(nodeId, { source, stated: address })
  }

  /** The address may have been cleared by a list that this node has yet to receive. */
  async #refuseRetired(source: string, join: JoinRequest): Promise<JoinReply> {
    const { gossip, editor } = this.#parts
    const isCurrent = await editor.catchUp()
    const standing = this.#standingOf(source, join)
    if (standing.kind !== 'retired') return wait(join, 'the node list has changed')
    gossip.logRetiredHost(this.#cluster.context.timers.now(), join.nodeId, source, standing.address)
    return (isCurrent ? refused : wait)(
      join,
      retiredReason(join.nodeId, standing.address, this.#cluster.context.wording),
    )
  }

  /** Finds the node by its id or, if the request has none, by its address. */
  #find(list: NodeList, { nodeId, address }: JoinRequest): NodeEntry | undefined {
    return nodeId !== 0 ? findNode(list, nodeId) : list.nodes.find(node => this.#isAt(node, address))
  }

  /** A node that has been followed to another host no longer has the numeric address under which it is listed. */
  #isAt(node: NodeEntry, address: string): boolean {
    const { gossip, editor, peers } = this.#parts
    const current = peers.addressOf(node.nodeId)
    if (current !== undefined && editor.isNumeric(address)) return current === address
    return gossip.addressFor(node) === address
  }

  /** Stores where a node runs now, if the list still has it at this address. That frees the address. */
  async #recordMoveFrom(address: string): Promise<void> {
    const { gossip, editor, peers } = this.#parts
    const nodeId = gossip.list.nodes.find(node => node.address === address && !this.#isAt(node, address))?.nodeId ?? 0
    const current = peers.addressOf(nodeId)
    if (current !== undefined && editor.isNumeric(address))
      await editor.change(() => ({ kind: 'move', nodeId, address: current, isRunning: true }))
  }

  #answerListed(source: string, join: JoinRequest, node: NodeEntry): JoinReply {
    const { gossip, peers, settings, isAuthenticated } = this.#parts
    const { nodeId } = node
    const [listed, current] = [gossip.addressFor(node), peers.addressOf(nodeId)]
    if (current !== source) peers.lookUpNow(nodeId)
    if (!isAuthenticated && current !== source) {
      return wait(join, `node ${nodeId} is listed at ${listed}, but this request comes from ${source}`)
    }
    if (this.#cluster.members.includes(nodeId) && !this.#isAt(node, join.address)) {
      // After a crash, the ring soon loses that node.
      const advice =
        'If that host has replaced this one, the disk of this one is superseded, and must not be used again'
      return {
        ...wait(join, `node ${nodeId} is already running at ${current}. ${advice}`),
        version: gossip.list.id.version,
      }
    }
    if (nodeId === this.#cluster.nodeId) return refused(join, `node ${nodeId} is already running at ${current}`)
    // Pass on the addresses that this node uses, because those that it was given may win over the stored ones.
    const nodes = gossip.list.nodes.map(each => {
      const address = gossip.addressFor(each)
      return retiredAddresses(gossip.list, each.nodeId).includes(address) ? each : { ...each, address }
    })
    const list = { ...gossip.list, nodes }
    return { kind: 'welcome', request: join.request, nodeId, settings: JSON.stringify(settings), list }
  }

  async #add(source: string, join: JoinRequest): Promise<JoinReply> {
    const { gossip, editor } = this.#parts
    const { address, name, sharedState, rejoin } = join
    try {
      checkAddress('address', address)
      if (!editor.isNumeric(address)) await editor.checkHostIsFree(join.nodeId, address)
    } catch (error) {
      // The ring may still contain a dead node whose address was reused, or the name may be about to change.
      return (error instanceof ClusterError ? wait : refused)(join, (error as Error).message)
    }
    try {
      await this.#recordMoveFrom(address)
      await editor.change(list => {
        // The committed list also shows that a cluster without an id has never changed, and so never had this node.
        if (join.clusterId !== '' && join.clusterId !== list.id.clusterId) throw new Error(OTHER_CLUSTER)
        const nodeId = join.nodeId || (this.#find(list, join)?.nodeId ?? unusedNodeId(list, editor.limits.nodeIdMax))
        const isRemoved = list.removed.includes(nodeId) || findNode(list, nodeId)?.isLeaving === true
        if (isRemoved && !rejoin) throw new NotAMemberError(nodeId, true)
        const node = checkedMember({ nodeId, address, sharedState, ...(name !== undefined && { name }) }, editor.limits)
        return { kind: 'add', node, isRunning: true }
      })
    } catch (error) {
      const { message } = error as Error
      if (error instanceof NotAMemberError) return { ...refused(join, message), wasRemoved: true }
      const isFinal = !(error instanceof ClusterError) || FINAL_ERRORS.includes(error.number)
      return isFinal ? refused(join, message) : wait(join, message)
    }
    const node = this.#find(gossip.list, join)
    return node === undefined ? wait(join, 'the node list has changed') : this.#answerListed(source, join, node)
  }
}

const FINAL_ERRORS: readonly number[] = [CsError.EXIST, CsError.NO_SPACE, CsError.INVALID_PARAM]

function wait({ request }: JoinRequest, reason: string): MessageOfKind<'wait'> {
  return { kind: 'wait', request, version: undefined, reason }
}

function refused({ request, nodeId }: JoinRequest, reason: string): MessageOfKind<'refused'> {
  return { kind: 'refused', request, wasRemoved: false, nodeId, reason }
}
