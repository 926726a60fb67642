// The voters that the node list asks of an application's state. In: `followConfiguration`, the node list, and the
// notices in which the other replicas announce their value of that option. Out: the list that
// majority/configured-voters.ts follows, and whether it may do so now.

import { CsError } from '../base/cs-errors.js'
import { ClusterError, withFate } from '../connection/core/errors.js'
import type { Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { includesMember, keyOf, nodesInWords } from '../connection/core/members.js'
import { type ChangingList, ConfiguredNodes, type NodeLists } from '../connection/core/nodelist/configured-nodes.js'
import { configuredVoters } from './arguments.js'
import type { ReplicaPresence } from './presence.js'

/** A notice has the index of the sender's mode, and then 1 if it asks for the modes of the others. */
const MODES = ['nodes', 'configuration', 'fixed'] as const
/** A C daemon may drop a notice, so a missing one is requested at this interval. */
const ASK_MS = 2000

/** The voters follow all listed nodes, those without `shared_state: no`, or only `addVoter` and `removeVoter`. */
type VoterMode = (typeof MODES)[number]

export class WantedVoters implements ChangingList {
  readonly mode: VoterMode
  readonly changing: ChangingList = this
  readonly #cluster: ClusterHandle
  readonly #name: string
  readonly #configured: ConfiguredNodes | undefined
  #allNodes: NodeLists | undefined
  #presence: ReplicaPresence | undefined
  #members: readonly Member[] = []
  readonly #modes = new Map<string, VoterMode | undefined>()
  /** Since when the notice of a replica is missing, and when it was last requested. */
  #missing: { readonly since: number; askedAt: number } | undefined
  #warning = ''

  static async of(cluster: ClusterHandle, name: string, follows?: boolean): Promise<WantedVoters> {
    if (follows === false) return new WantedVoters(cluster, name, 'fixed', undefined)
    if (follows) return new WantedVoters(cluster, name, 'configuration', await configuredVoters(cluster))
    return new WantedVoters(cluster, name, 'nodes', await ConfiguredNodes.of(cluster))
  }

  private constructor(cluster: ClusterHandle, name: string, mode: VoterMode, configured: ConfiguredNodes | undefined) {
    this.mode = mode
    this.#cluster = cluster
    this.#name = name
    this.#configured = configured
  }

  /** The same object until the list changes. Undefined for fixed voters, and while the list is unknown. */
  get lists(): NodeLists | undefined {
    const lists = this.#configured?.lists
    if (lists === undefined || this.mode === 'configuration') return lists
    // A node stays listed until no replica counts it as a voter.
    const voters = this.#configured!.changing?.stayingNodes?.() ?? lists.nodes
    if (this.#allNodes?.nodes !== lists.nodes || this.#allNodes.voters !== voters)
      this.#allNodes = { ...lists, voters, ignoresSharedState: true }
    return this.#allNodes
  }

  /** Throws for a change that the replicas would undo. */
  checkChange(nodeId: number, isVoter: boolean): void {
    if (this.mode === 'fixed') return
    const { nodes, voters } = this.lists ?? { nodes: this.#cluster.nodes, voters: this.#cluster.nodes }
    if (voters.includes(nodeId) === isVoter) return
    const fact = !nodes.includes(nodeId)
      ? 'is not listed'
      : isVoter
        ? 'has shared_state: no, or is being removed'
        : 'is listed'
    const message =
      `the voters of '${this.#name}' follow the node list, in which node ${nodeId} ${fact}: change that list, or ` +
      'pass followConfiguration: false to every replica'
    throw withFate(new ClusterError(CsError.INVALID_PARAM, message), 'no')
  }

  #attach(presence: ReplicaPresence): void {
    this.#presence = presence
    this.#members = []
    this.#modes.clear()
    presence.onNotice = (from, [mode, asks]) => {
      this.#modes.set(keyOf(from), MODES[mode!])
      if (asks === 1) this.#announce(false)
    }
    presence.onMembers = event => {
      if (event.type === 'membership') for (const member of event.left) this.#modes.delete(keyOf(member))
    }
  }

  /** Tells new replicas the mode of this one, and asks for theirs. `presence` changes with the driver. */
  membersChanged(presence: ReplicaPresence, members: readonly Member[]): void {
    const isFirst = presence !== this.#presence
    if (isFirst) this.#attach(presence)
    if (members.some(member => !includesMember(this.#members, member))) this.#announce(isFirst)
    this.#members = members
  }

  #announce(asks: boolean): void {
    this.#presence?.notify(Uint8Array.of(MODES.indexOf(this.mode), Number(asks))).catch(() => {})
  }

  leavingVoters(): readonly number[] {
    return this.#configured?.changing?.leavingVoters() ?? []
  }

  readonly confirmsVoters = (_: readonly number[], replicas: readonly Member[] = []): boolean => {
    const { changing, lists } = this.#configured!
    // Only the lowest replica changes the voters. If 1 had `true` and 2 the default, a node with `shared_state: no`
    // would otherwise gain and lose its vote at each restart of 1.
    // rule: voter-modes-must-agree
    if (!this.#agreesWith(replicas)) return false
    // That check compares the list with the voters of the services.
    return changing?.confirmsVoters(lists!.voters) ?? true
  }

  /** The voters that these holders will choose. Undefined while these are fixed, by choice or by disagreement. */
  followedBy(replicas: readonly Member[]): readonly number[] | undefined {
    if (this.mode === 'fixed' || this.#dissenters(replicas).flat().length > 0) return undefined
    return this.lists?.voters ?? []
  }

  #dissenters(replicas: readonly Member[]): [differing: Member[], silent: Member[]] {
    const others = replicas.filter(({ nodeId, pid }) => nodeId !== this.#cluster.nodeId || pid !== process.pid)
    const differing = others.filter(member => (this.#modes.get(keyOf(member)) ?? this.mode) !== this.mode)
    // 0.5.0 announces nothing, and its voters are fixed by default.
    const silent = this.mode === 'nodes' ? others.filter(member => !this.#modes.has(keyOf(member))) : []
    return [differing, silent]
  }

  #agreesWith(replicas: readonly Member[]): boolean {
    const [differing, silent] = this.#dissenters(replicas)
    if (differing.length > 0)
      this.#warn(differing, 'another value of followConfiguration. Use one value on all replicas')
    if (silent.length > 0) this.#ask(silent)
    else this.#missing = undefined
    return differing.length + silent.length === 0
  }

  #ask(silent: readonly Member[]): void {
    const now = this.#cluster.context.timers.now()
    this.#missing ??= { since: now, askedAt: now }
    if (now < this.#missing.askedAt + ASK_MS) return
    if (this.#missing.askedAt > this.#missing.since) this.#warn(silent, 'an earlier release, or no response')
    this.#missing.askedAt = now
    this.#announce(true)
  }

  #warn(members: readonly Member[], cause: string): void {
    const nodes = nodesInWords([...new Set(members.map(({ nodeId }) => nodeId))])
    const warning = `The voters of '${this.#name}' do not follow the node list, because the replica on ${nodes} has ${cause}.`
    if (warning !== this.#warning) this.#cluster.context.log('warning', warning)
    this.#warning = warning
  }
}
