// Tracks the nodes that run SA Forum services of openais, which share no state with ours (spec: legacy 8.4). An absent
// node stays on the list, because it may be partitioned and still hold a lock. In: what members send, and the
// administrator's command. Out: the list, in cmap, on disk and to other nodes. The library refuses the calls.

import type { LogSink } from '../../../base/log-types.js'
import { readU32 } from '../../../base/wire/cursor.js'
import { PROCESSOR_COUNT_MAX } from '../../../base/wire/generation.js'
import { EVT_COMMAND_LENGTH, isOwnClmNodeJoin } from '../../../base/wire/openais.js'
import {
  ALL_OPENAIS_SERVICES,
  OPENAIS_FORGET_KEY,
  OPENAIS_NODES_KEY,
  OPENAIS_SYNCHRONISING_KEY,
  type OpenaisNodes,
  OpenaisNodesMessage,
  OpenaisService,
  openaisForgetCommand,
  openaisNodesText,
  openaisServicesText,
  parseOpenaisNodes,
  readOpenaisNodes,
  writeOpenaisNodes,
} from '../../../base/wire/openais-nodes.js'
import { messageId, SERVICE_HEADER_LENGTH, serviceOf } from '../../../base/wire/service.js'
import type { MapValue } from '../../config/map.js'
import type { LiveMap } from '../cmap/live-map.js'
import type { RingPort } from '../types.js'

/** Stands for nodes whose ids are lost: the stored list was unreadable, or the list is full. */
const UNKNOWN_NODE = 0
const CLM_NODE_JOIN = messageId(1, 0)
const { ckpt, evt } = OpenaisService

/** Keeps the list across restarts. Both methods throw on failure. */
export interface OpenaisStore {
  /** Undefined if nothing was ever stored. */
  read(): string | undefined
  write(text: string): void
}

export interface OpenaisPeersOptions {
  readonly port: RingPort
  readonly map: LiveMap
  readonly log: LogSink
  readonly store: OpenaisStore | undefined
  /** Sends a message that already has the header of 1.4. Returns false if the queue is full. */
  send(message: Uint8Array): boolean
}

export class OpenaisPeers {
  readonly #options: OpenaisPeersOptions
  /** With `compatibility: whitetank`, a member can run the checkpoint service without showing it. */
  readonly #mayHideCkpt: boolean
  readonly #known: OpenaisNodes
  /** The services that each member has shown in the current ring. */
  readonly #seen: OpenaisNodes = new Map()
  /** The members that run corosync-ts. */
  readonly #own = new Set<number>()
  /** The administrator's commands that are not sent yet. */
  readonly #toForget: OpenaisNodes = new Map()
  #published: OpenaisNodes = new Map()
  #stored: string
  #members: readonly number[] = []
  #isSynchronising = true

  constructor(options: OpenaisPeersOptions) {
    const { map, port } = options
    this.#options = options
    this.#mayHideCkpt = port.wire.sync.first !== undefined
    this.#known = this.#load()
    this.#stored = openaisNodesText(this.#known)
    map.setReadOnly(OPENAIS_NODES_KEY)
    map.setReadOnly(OPENAIS_SYNCHRONISING_KEY)
    map.track(OPENAIS_FORGET_KEY, ({ after }) => after && this.#requestForget(after))
    this.#publish()
  }

  ringChanged(members: readonly number[]): void {
    this.#members = members
    this.#isSynchronising = true
    this.#seen.clear()
    this.#own.clear()
    this.#publish()
  }

  /** Sends the list during a synchronisation, for nodes that never met those on it. False if the queue is full. */
  announce(): boolean {
    const nodes = new Map(this.#known)
    // One node's damaged file must not stop the others.
    nodes.delete(UNKNOWN_NODE)
    return this.#send(OpenaisNodesMessage.known, nodes)
  }

  /** Openais 0.80 loads all services by default, and shows neither its locks nor its queues. */
  whitetankMember(nodeId: number): void {
    this.#saw(nodeId, ALL_OPENAIS_SERVICES)
  }

  /** Takes a member's service list. Plain corosync lists its stub of the event service too. */
  listed(nodeId: number, services: readonly number[]): void {
    for (const service of services) this.#saw(nodeId, bitOf(service) & ~evt)
  }

  /** Inspects a message of any service. */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    if (len < SERVICE_HEADER_LENGTH) return
    const id = readU32(buf, off + 8, little)
    if (id === CLM_NODE_JOIN) {
      if (isOwnClmNodeJoin(buf, off, len)) this.#own.add(origin)
    } else if (id === OpenaisNodesMessage.known) {
      for (const [nodeId, services] of readOpenaisNodes(buf, off, len, little))
        if (services === ckpt || !this.#members.includes(nodeId)) this.#add(nodeId, services)
    } else if (id === OpenaisNodesMessage.forget) {
      for (const nodeId of readOpenaisNodes(buf, off, len, little).keys()) this.#forget(nodeId, origin)
      this.#publish()
    } else {
      const service = bitOf(serviceOf(id))
      if (service !== evt || len > EVT_COMMAND_LENGTH) this.#saw(origin, service)
    }
  }

  /** Only a complete synchronisation shows that a member lacks a service. */
  synchronised(): void {
    for (const nodeId of this.#members) {
      const seen = this.#seen.get(nodeId)
      const mayBeSilent = this.#mayHideCkpt && this.#known.get(nodeId) === ckpt && !this.#own.has(nodeId)
      if (seen !== undefined || !mayBeSilent) this.#known.delete(nodeId)
      this.#add(nodeId, seen ?? 0)
    }
    this.#isSynchronising = false
    this.#publish()
  }

  tokenSent(): void {
    if (this.#toForget.size === 0 || this.#isSynchronising) return
    if (this.#send(OpenaisNodesMessage.forget, this.#toForget)) this.#toForget.clear()
  }

  #saw(nodeId: number, services: number): void {
    if (services === 0) return
    const before = this.#seen.get(nodeId) ?? 0
    const after = before | services | (this.#mayHideCkpt ? ckpt : 0)
    if (after === before || !this.#members.includes(nodeId)) return
    this.#seen.set(nodeId, after)
    this.#add(nodeId, after)
    if (!this.#isSynchronising) this.#publish()
  }

  #add(nodeId: number, services: number): void {
    const known = this.#known
    const key = known.has(nodeId) || known.size < PROCESSOR_COUNT_MAX ? nodeId : UNKNOWN_NODE
    if (services !== 0) known.set(key, (known.get(key) ?? 0) | services)
  }

  #requestForget(given: MapValue): void {
    const { map, log, port } = this.#options
    map.delete(OPENAIS_FORGET_KEY)
    if (given.type === 'u32' && this.#known.has(given.value)) {
      this.#toForget.set(given.value, 0)
      port.requestToken()
    } else log('error', 'SERV', `${OPENAIS_FORGET_KEY} needs a node id from ${OPENAIS_NODES_KEY}, of type u32`)
  }

  #forget(nodeId: number, origin: number): void {
    const { log } = this.#options
    if (this.#seen.has(nodeId)) log('error', 'SERV', `Cannot forget node ${nodeId}: it is a member and runs openais`)
    else if (this.#known.delete(nodeId))
      log('notice', 'SERV', `An administrator on node ${origin} has declared openais on node ${nodeId} stopped`)
  }

  #send(id: number, nodes: OpenaisNodes): boolean {
    return nodes.size === 0 || this.#options.send(writeOpenaisNodes(id, nodes, this.#options.port.littleEndian))
  }

  #load(): OpenaisNodes {
    const { store, log } = this.#options
    try {
      const text = store?.read()
      return text === undefined ? new Map() : parseOpenaisNodes(text)
    } catch (error) {
      log('error', 'SERV', `Cannot read the stored list of openais nodes; node 0 stands for them. ${error}`)
      return new Map([[UNKNOWN_NODE, ALL_OPENAIS_SERVICES]])
    }
  }

  #publish(): void {
    const { map, store, log } = this.#options
    const text = openaisNodesText(this.#known)
    map.set(OPENAIS_NODES_KEY, { type: 'str', value: text })
    map.set(OPENAIS_SYNCHRONISING_KEY, { type: 'u8', value: Number(this.#isSynchronising) })
    for (const [nodeId, services] of this.#known)
      if (this.#published.get(nodeId) !== services) log('error', 'SERV', refusalText(nodeId, services))
    for (const nodeId of this.#published.keys())
      if (!this.#known.has(nodeId)) log('notice', 'SERV', `Node ${nodeId} no longer runs openais. remaining=${text}`)
    this.#published = new Map(this.#known)
    try {
      if (text !== this.#stored) store?.write(text)
      this.#stored = text
    } catch (error) {
      log('error', 'SERV', `Cannot store the list of openais nodes; the next membership change retries. ${error}`)
    }
  }
}

function bitOf(service: number): number {
  return service < 32 ? (1 << service) & ALL_OPENAIS_SERVICES : 0
}

function refusalText(nodeId: number, services: number): string {
  const held = services & OpenaisService.lck ? ' That node can grant locks that are already held here.' : ''
  return (
    `Node ${nodeId} runs openais, which shares no state with this node. The SA Forum services ` +
    `${openaisServicesText(services)} return TRY_AGAIN until it rejoins without them.${held} ` +
    `If it is permanently stopped, run: ${openaisForgetCommand(nodeId)}`
  )
}
