// The peers of a running node: replaces its node list, keeps the transport's addresses up to date, and passes side
// datagrams on. In: messages of the main thread, reports of the transport, the ring's members. Out: changes of the map
// and the transport, and messages to the main thread. It runs on the ring's thread, in every engine, and never blocks.

import { CsError } from '../../base/cs-errors.js'
import { earlier } from '../../base/deadlines.js'
import type { LogSink } from '../../base/log-types.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import type { MapValue } from '../../engine/config/map.js'
import {
  listedAddresses,
  NODELIST_PREFIX,
  nodeListEntries,
  nodeListProblem,
} from '../../engine/config/node-list-change.js'
import type { PeerNode } from '../../engine/config/peer-node.js'
import { type ReadableMap, tune } from '../../engine/config/tuning.js'
import { RELOAD_STATUS_KEY, RELOAD_TOTEM_KEY } from '../../engine/services/cfg/reload.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { LiveNames, type NamedMember } from '../net/live-names.js'
import type { PeerListener, PeerTransport } from '../net/peer-transport.js'
import { SideLimit } from '../net/side-limit.js'
import type { TransportMember } from '../net/transport.js'
import { unresolvedKey } from '../observe/keys.js'
import { Isolation } from './isolation.js'
import { NameCheck } from './name-check.js'
import type { ExecutiveSetup } from './setup.js'

/**
 * How long a removed node stays connected while it is a member of the ring. If it leaves within this time, the others
 * need not wait for the token timeout.
 */
export const REMOVAL_GRACE_MS = 1000

export type ToPeers =
  | { readonly kind: 'setNodes'; readonly nodes: readonly PeerNode[] }
  | { readonly kind: 'send'; readonly address: string; readonly port: number; readonly bytes: Uint8Array }
  | { readonly kind: 'hint'; readonly nodeId: number; readonly address: string }
  | { readonly kind: 'block'; readonly nodeIds: readonly number[] }
  | { readonly kind: 'answered'; readonly address: string; readonly isAdmitted: boolean }
  | { readonly kind: 'connect' }
  | { readonly kind: 'limitIsolation'; readonly ms: number }
  | { readonly kind: 'lookUpNow'; readonly nodeId: number; readonly source?: string | undefined }
  /** The result of a lookup; empty if it has failed. */
  | {
      readonly kind: 'answer'
      readonly name: string
      readonly addresses: readonly string[]
      readonly failure?: string | undefined
    }

export type FromPeers =
  /** The result of the oldest `setNodes` that has none yet. */
  | { readonly kind: 'nodesSet'; readonly problem: string | undefined }
  | { readonly kind: 'listed'; readonly members: readonly TransportMember[] }
  /** The first packet of another node has arrived while this one is isolated. */
  | { readonly kind: 'ringTraffic' }
  /** A peer sends ring traffic, but has not shown the name of its cluster. */
  | { readonly kind: 'unanswered' }
  | { readonly kind: 'datagram'; readonly bytes: Uint8Array; readonly address: string; readonly port: number }

export interface PeersOptions {
  readonly setup: ExecutiveSetup
  readonly map: LiveMap
  /** Undefined on the wires 1.4 and 2.4. */
  readonly transport: PeerTransport | undefined
  readonly clock: () => number
  readonly log: LogSink
  /** Starts a lookup, whose result must come back as an `answer`. */
  readonly lookUp: (name: string) => void
  readonly tell: (message: FromPeers) => void
  /** Ends the isolation of the node. */
  readonly connect: () => void
  /** Called for each node that `setNodes` removes. */
  readonly removed?: (nodeId: number) => void
  /** Called when a packet has changed `nextDeadline`. A loop that asks for it at every turn omits this. */
  readonly wake?: () => void
}

/** Why the node list of a node with this setup cannot be replaced; undefined if it can. */
export function fixedListReason({ transport, tuning, nodeId }: ExecutiveSetup): string | undefined {
  if (transport.transport === 'rings') return `totem.wire is ${transport.wire}; it must be 3`
  if (transport.transport === 'udp') return 'the transport is udp (multicast); it must be udpu or knet'
  if (tuning.legacy) return 'the configuration has no nodelist'
  const own = transport.members.find(member => member.nodeId === nodeId)
  return own?.addresses[0] ? undefined : 'this node has no address on link 0'
}

export class Peers implements PeerListener {
  readonly nodeId: number
  readonly checksSenders: boolean
  readonly #options: PeersOptions
  readonly #names: LiveNames
  readonly #isolation: Isolation
  readonly #nameCheck: NameCheck | undefined
  readonly #sideLimit = new SideLimit()
  #list: readonly NamedMember[] = []
  #ringMembers: readonly number[] = []
  /** The removed nodes that are still connected, and the time when they are disconnected. */
  #leaving: readonly NamedMember[] = []
  #leavingUntil = Number.POSITIVE_INFINITY
  /** The removed nodes that are still members of the ring. Their votes count until they have left it. */
  #removedMembers: readonly number[] = []
  #areVotesStale = false
  #blocked: readonly number[] = []
  /** The members that the transport has, as JSON. */
  #connected: string
  #unresolved: ReadonlyMap<number, string> = new Map()

  constructor(options: PeersOptions) {
    const { setup, log, lookUp } = options
    this.#options = options
    this.nodeId = setup.nodeId
    this.checksSenders = setup.hasLiveNames
    this.#connected = JSON.stringify(setup.transport.members)
    this.#isolation = new Isolation(setup.startsIsolated === true, {
      ringTraffic: () => options.tell({ kind: 'ringTraffic' }),
      connect: options.connect,
    })
    this.#nameCheck =
      setup.names &&
      new NameCheck(setup.names, {
        send: (...datagram) => options.transport?.sendSide(...datagram),
        unanswered: () => options.tell({ kind: 'unanswered' }),
        admitted: () => {
          this.#isolation.awaitsPeer = false
          options.wake?.()
        },
      })
    this.#isolation.awaitsPeer = this.#nameCheck?.hasAdmitted === false
    const changed = (): void => this.#changed()
    this.#names = new LiveNames({ nodeId: setup.nodeId, isLive: setup.hasLiveNames, log, lookUp, changed })
  }

  /** Starts with the members of the setup. */
  start(): void {
    const { setup, transport } = this.#options
    transport?.watchPeers(this)
    if (setup.hasLiveNames || fixedListReason(setup) === undefined) this.setMembers(setup.transport.members)
  }

  /** Replaces `start` for a daemon whose peers have fixed addresses. */
  watchNotices(): void {
    this.#options.transport?.watchPeers({
      checksSenders: false,
      takesOnlyNotices: true,
      sideDatagram: (...datagram) => this.sideDatagram(...datagram),
      unknownSender() {},
    })
  }

  /**
   * Takes the members of a configuration that is in the map, with the addresses that their names had when it was read.
   */
  setMembers(members: readonly TransportMember[]): void {
    const listed = listedAddresses(this.#options.map)
    const textsOf = (nodeId: number): readonly string[] =>
      listed.get(nodeId) ?? this.#list.find(member => member.nodeId === nodeId)?.texts ?? []
    this.#list = members.map(member => ({ ...member, texts: textsOf(member.nodeId) }))
    this.#setLeaving(this.#leaving.filter(({ nodeId }) => !listed.has(nodeId)))
  }

  /** The numeric addresses of a node by link; none if it is unknown. */
  addressesOf(nodeId: number): readonly string[] {
    if (this.#list.length > 0) return this.#names.addressesOf(nodeId)
    return this.#options.setup.transport.members.find(member => member.nodeId === nodeId)?.addresses ?? []
  }

  ringChanged(members: readonly number[]): void {
    this.#nameCheck?.ringChanged(this.#ringMembers.flatMap(id => (members.includes(id) ? [] : this.addressesOf(id))))
    this.#ringMembers = members
    this.#names.ringChanged(this.#options.clock(), members)
    if (this.#removedMembers.length === 0) return
    this.#removedMembers = this.#removedMembers.filter(nodeId => members.includes(nodeId))
    // The node is calling from within its receive path, so the rest waits for `work`.
    this.#areVotesStale = this.#removedMembers.length === 0
  }

  take(message: ToPeers): void {
    const { clock, transport, tell } = this.#options
    switch (message.kind) {
      case 'setNodes':
        tell({ kind: 'nodesSet', problem: this.#setNodes(message.nodes) })
        break
      case 'send':
        transport?.sendSide(message.address, message.port, message.bytes)
        break
      case 'hint':
        this.#names.hint(clock(), message.nodeId, message.address)
        break
      case 'block':
        this.#blocked = message.nodeIds
        this.#changed()
        break
      case 'answered':
        this.#nameCheck?.answered(clock(), message.address, message.isAdmitted)
        break
      case 'connect':
        this.#isolation.end()
        break
      case 'limitIsolation':
        this.#isolation.limit(clock(), message.ms)
        break
      case 'lookUpNow':
        this.#names.lookUpNow(clock(), message.nodeId, message.source)
        break
      case 'answer':
        this.#names.answered(clock(), message.name, message.addresses, message.failure)
    }
  }

  /** The option `whileIsolated` of the node. */
  get whileIsolated(): (() => void) | undefined {
    if (this.#options.setup.startsIsolated !== true) return undefined
    return () => this.#isolation.packetDropped(this.#options.clock())
  }

  /** The option `admits` of the node. */
  get admits(): NameCheck['admits'] | undefined {
    const check = this.#nameCheck
    return check && this.#options.setup.names?.clusterName ? check.admits.bind(check) : undefined
  }

  sideDatagram(now: number, bytes: Uint8Array, address: string, port: number): void {
    if (!this.#sideLimit.admits(now, address)) return
    this.#isolation.signCame(now)
    if (this.#nameCheck?.receive(now, bytes, address, port)) return
    this.#options.tell({ kind: 'datagram', bytes: new Uint8Array(bytes), address, port })
  }

  unknownSender(now: number, from: string, nodeId: number): void {
    this.#names.unknownSender(now, from, nodeId)
    this.#options.wake?.()
  }

  nextDeadline(): number {
    if (this.#areVotesStale) return Number.NEGATIVE_INFINITY
    return earlier(earlier(this.#names.nextDeadline(), this.#leavingUntil), this.#isolation.deadline)
  }

  work(now: number): boolean {
    if (now < this.nextDeadline()) return false
    if (now >= this.#isolation.deadline) this.#isolation.end()
    if (now >= this.#leavingUntil || this.#areVotesStale) this.#setLeaving([])
    // Votequorum lowers the expected votes by itself only while it has quorum, which one node of two has lost by now.
    if (this.#areVotesStale) this.#reload(() => {})
    this.#areVotesStale = false
    this.#names.work(now)
    return true
  }

  /** Returns the reason if the list is refused. */
  #setNodes(nodes: readonly PeerNode[]): string | undefined {
    const { setup, map, clock, log } = this.#options
    const problem = fixedListReason(setup) ?? nodeListProblem(nodes, setup.nodeId, setup.tuning)
    if (problem !== undefined) return problem
    const entries = nodeListEntries(map, nodes, setup.nodeId)
    const tuning = tune(withEntries(map, entries), setup.tuning)
    if (!tuning.ok) return tuning.problem
    if (entries.has('quorum.two_node')) log('warning', 'MAIN', 'quorum.two_node is now off: the list has more nodes.')
    const removed = this.#list.filter(({ nodeId }) => !nodes.some(node => node.nodeId === nodeId))
    for (const { nodeId } of removed) this.#options.removed?.(nodeId)
    const leaving = [...this.#leaving, ...removed].filter(({ nodeId }) => this.#ringMembers.includes(nodeId))
    this.#leaving = nodes.length + leaving.length <= PROCESSOR_COUNT_MAX ? leaving : []
    this.#leavingUntil = clock() + REMOVAL_GRACE_MS
    this.#removedMembers = this.#ringMembers.filter(member => !nodes.some(({ nodeId }) => nodeId === member))
    this.#reload(() => {
      for (const key of map.keys(NODELIST_PREFIX)) if (!entries.has(key)) map.delete(key)
      for (const [key, value] of entries) map.set(key, value)
    })
    const own = this.addressesOf(setup.nodeId)
    this.setMembers(nodes.map(({ nodeId }) => ({ nodeId, addresses: nodeId === setup.nodeId ? own : [] })))
    return undefined
  }

  /** Changes the map as a reload does, so that votes and timers are derived once, from the complete list. */
  #reload(write: () => void): void {
    const { map } = this.#options
    map.set(RELOAD_TOTEM_KEY, { type: 'u8', value: 1 })
    write()
    map.set(RELOAD_STATUS_KEY, { type: 'i32', value: CsError.OK })
    map.set(RELOAD_TOTEM_KEY, { type: 'u8', value: 0 })
  }

  #setLeaving(leaving: readonly NamedMember[]): void {
    this.#leaving = leaving
    if (leaving.length === 0) this.#leavingUntil = Number.POSITIVE_INFINITY
    this.#names.setList(this.#options.clock(), [...this.#list, ...leaving])
  }

  #changed(): void {
    const { transport, map, tell } = this.#options
    const { members, unresolved } = this.#names
    const allowed = members.map(({ nodeId, addresses }) => ({
      nodeId,
      addresses: this.#blocked.includes(nodeId) ? addresses.map(() => '') : addresses,
    }))
    this.#nameCheck?.setAddresses(members.flatMap(each => (each.nodeId === this.nodeId ? [] : each.addresses)))
    const connected = JSON.stringify(allowed)
    if (connected !== this.#connected) transport?.setMembers(allowed)
    this.#connected = connected
    for (const nodeId of this.#unresolved.keys()) if (!unresolved.has(nodeId)) map.delete(unresolvedKey(nodeId))
    for (const [nodeId, name] of unresolved) map.set(unresolvedKey(nodeId), { type: 'str', value: name })
    this.#unresolved = unresolved
    tell({ kind: 'listed', members: members.slice(0, this.#list.length) })
  }
}

/** The map as it would be with these entries in place of its nodelist. */
function withEntries(map: ReadableMap, entries: ReadonlyMap<string, MapValue>): ReadableMap {
  const isKept = (key: string): boolean => !key.startsWith(NODELIST_PREFIX) && !entries.has(key)
  return {
    keys: prefix => [...map.keys(prefix).filter(isKept), ...[...entries.keys()].filter(key => key.startsWith(prefix))],
    get: key => (isKept(key) ? map.get(key) : entries.get(key)),
  }
}
