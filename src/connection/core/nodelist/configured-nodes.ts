// The configured nodes, and those that vote on coordination services (`shared_state`). In: the configuration map of
// this node, with a nodelist or an old file's member list, and its changes. Out: both lists, kept up to date.

import { MEMBER_LIST, type SharedStateSetup } from '../../../engine/config/shared-state.js'
import { FeatureKey } from '../context.js'
import type { Member } from '../events.js'
import type { ClusterHandle } from '../handle.js'
import type { Timer } from '../timers.js'
import { U32_MAX } from '../validation/arguments.js'
import { isMapUnsupported, NODE_LIST, type NodeKeys, readKeyGroups, readNodeKeys } from './node-keys.js'

const CONFIGURED_NODES = new FeatureKey<Promise<ConfiguredNodes>>()

/** The delay before a failed read or tracking of the map is repeated. */
const RETRY_MS = 1000

/**
 * The configured nodes and voters. A new object is created only when they change, so callers can compare by identity.
 */
export interface NodeLists {
  readonly nodes: readonly number[]
  /** The nodes that vote on coordination services. */
  readonly voters: readonly number[]
  /** Set if some ids are guesses. A voter that is not in the lists may then still be configured. */
  readonly isPartial?: true
  /** Set if all nodes vote, as they do by default on the state of an application. */
  readonly ignoresSharedState?: true
}

/** The facts about a changing node list that the configuration map does not have. */
export interface ChangingList {
  /** False while these voters may come from an outdated list. `replicas` hold the state. */
  confirmsVoters(voters: readonly number[], replicas?: readonly Member[]): boolean
  /** The voters that are being removed. They may still have the only copy of a state. */
  leavingVoters(): readonly number[]
  /** The listed nodes that are not being removed. The map follows later. The same array until the list changes. */
  stayingNodes?(): readonly number[]
}

export class ConfiguredNodes {
  /** Set on nodes whose list changes at run time. */
  changing: ChangingList | undefined
  readonly #cluster: ClusterHandle
  #lists: NodeLists | undefined
  #source: SharedStateSetup['list'] | undefined
  #loading: Promise<void> | undefined
  #isStale = false
  /** Why the last read failed. */
  #failure: Error | undefined
  #retry: Timer | undefined
  readonly #tracked = new Set<string>()
  /** Actions that wait until this node is a voter, keyed by purpose. */
  readonly #waiting = new Map<string, () => void>()

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** Returns the single instance for this cluster handle. Never rejects. */
  static of(cluster: ClusterHandle): Promise<ConfiguredNodes> {
    return cluster.context.feature(CONFIGURED_NODES, () => new ConfiguredNodes(cluster).#start())
  }

  /** The current lists. Undefined until the configuration map has been read. */
  get lists(): NodeLists | undefined {
    return this.#lists
  }

  /** How the configuration file lists the nodes. Undefined if a node has no id. Rejects until the map has been read. */
  async source(): Promise<SharedStateSetup['list'] | undefined> {
    if (this.#source === undefined) await this.#load()
    if (this.#source === undefined && this.#failure !== undefined) throw this.#failure
    return this.#source
  }

  /** Runs `act` when this node is a voter, or now if that is unknown. Only one action waits for each `purpose`. */
  whenVoting(purpose: string, act: () => void): void {
    if (this.#isVoting) act()
    else this.#waiting.set(purpose, act)
  }

  get #isVoting(): boolean {
    return this.#lists?.voters.includes(this.#cluster.nodeId) ?? true
  }

  async #start(): Promise<this> {
    // A restarted daemon may have read another file, which no tracking reports.
    this.#cluster.on('reconnect', () => this.#load())
    await this.#refresh()
    return this
  }

  async #refresh(): Promise<void> {
    await this.#follow(NODE_LIST)
    if (this.#source === 'members') await this.#follow(SEEN_NODES)
  }

  async #follow(prefix: string): Promise<void> {
    if (this.#tracked.has(prefix)) return this.#load()
    this.#tracked.add(prefix)
    const failed = (error: unknown): undefined => {
      if (isMapUnsupported(error)) return
      this.#tracked.delete(prefix)
      this.#retryLater()
    }
    const changes = await this.#cluster.cmap.trackInternally(prefix, { prefix: true }).catch(failed)
    await this.#load()
    const follow = async (): Promise<void> => {
      for await (const _ of changes ?? []) this.#load()
    }
    follow().catch(failed)
  }

  #retryLater(): void {
    const { departure, timers } = this.#cluster.context
    const retry = (): void => {
      this.#retry = undefined
      if (!departure.isClosed) this.#refresh()
    }
    if (!departure.isClosed) this.#retry ??= timers.after(RETRY_MS, retry).unref()
  }

  /** Reloads the lists. Never rejects: after an error, the previous lists stay in effect until the retry. */
  #load(): Promise<void> {
    this.#isStale = true
    this.#loading ??= this.#readWhileStale()
    return this.#loading
  }

  async #readWhileStale(): Promise<void> {
    while (this.#isStale) {
      this.#isStale = false
      this.#failure = undefined
      await this.#read().catch(error => {
        if (isMapUnsupported(error)) return
        this.#failure = error
        this.#retryLater()
      })
    }
    this.#loading = undefined
  }

  /** Reads the lists until two consecutive reads are equal, because a configuration reload may happen during a read. */
  async #read(): Promise<void> {
    let before: string | undefined = ''
    for (;;) {
      const lists = await this.#readOnce()
      const text: string | undefined = JSON.stringify(lists)
      if (text !== before) {
        before = text
        continue
      }
      if (lists !== undefined && text !== JSON.stringify(this.#lists)) this.#lists = lists
      break
    }
    if (!this.#isVoting) return
    for (const act of this.#waiting.values()) act()
    this.#waiting.clear()
  }

  /** Reads the lists once. Returns undefined if the configuration lists no nodes, or if a node has no id. */
  async #readOnce(): Promise<NodeLists | undefined> {
    const nodes = await readNodeKeys(this.#cluster.cmap)
    // During a reload the nodelist may be empty for a moment.
    if (nodes.length === 0) return this.#source === 'nodelist' ? undefined : this.#readMembers()
    if (!nodes.every(node => node.has('nodeid'))) return undefined
    this.#source = 'nodelist'
    const idOf = (node: NodeKeys) => Number(node.get('nodeid'))
    const sorted = nodes.toSorted((a, b) => idOf(a) - idOf(b))
    return { nodes: sorted.map(idOf), voters: sorted.filter(node => node.get('shared_state') !== 'no').map(idOf) }
  }

  async #readMembers(): Promise<NodeLists | undefined> {
    const { ids, isPartial } = await readMemberIds(this.#cluster)
    if (ids.length > 0) {
      this.#source = 'members'
      return { nodes: ids, voters: ids, ...(isPartial ? { isPartial } : {}) }
    }
    // A unicast cluster always has a member list, but older daemons do not publish the list of an old-format file.
    const transport = (await this.#cluster.cmap.get('totem.transport'))?.value ?? 'udp'
    if (transport === 'udp' || transport === 'iba') this.#source = 'none'
    return undefined
  }
}

// Finds the node ids for the member list of an old-format configuration file. The list has only addresses, and each
// node may set an id in its own file, so an id is certain only after that node has been in the ring. In: the
// configuration map. Out: the ids.

/** The prefix of the cmap keys that describe every node that has been in a ring with this one since it started. */
const SEEN_NODES = 'runtime.members.'

interface MemberIds {
  /** The node ids in ascending order; empty if the file has no member list. */
  readonly ids: readonly number[]
  /** Some ids are guesses: generated from the address, or placeholders just below 2^32. */
  readonly isPartial: boolean
}

export async function readMemberIds(cluster: ClusterHandle): Promise<MemberIds> {
  const listed = [...(await readKeyGroups(cluster.cmap, MEMBER_LIST)).values()]
  const seen = listed.length === 0 ? [] : [...(await readKeyGroups(cluster.cmap, SEEN_NODES))]
  let isPartial = false
  const ids = listed.map((member, position) => {
    const expected = member.get('nodeid') as number | undefined
    if (expected === cluster.nodeId) return expected
    const all = seen.filter(([, keys]) => String(keys.get('ip')).startsWith(`r(0) ip(${member.get('addr')})`))
    // An address can have several ids if the configuration file of its node was changed.
    const [match, rival] = all.length > 1 ? all.filter(([, keys]) => keys.get('status') === 'joined') : all
    if (match !== undefined && rival === undefined) return Number(match[0])
    isPartial = true
    return expected ?? U32_MAX - position
  })
  return { ids: ids.sort((a, b) => a - b), isPartial }
}
