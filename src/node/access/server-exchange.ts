// Exchanges the addresses of all listeners in a process group, in memory only (spec: calls 5). In: this listener's
// address, the messages of the others, and the node list. Out: the list for clients.

import {
  DIRECTORY_SERVERS_MAX,
  type DirectoryEntry,
  type ServerDirectory,
} from '../../connection/call-protocol/server-directory.js'
import type { GroupEvent } from '../../connection/core/events.js'
import type { Group } from '../../connection/core/group.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { SERVERS_GROUP } from '../../engine/services/cpg/shared-groups.js'
import { isLoopbackHost } from './advertised-address.js'
import { HOST_LENGTH_MAX, parseEndpoint } from './options.js'

const ADDRESS_BYTES_MAX = HOST_LENGTH_MAX + ':65535'.length

export interface Directories {
  /** For clients that have connected over loopback. */
  readonly local: ServerDirectory
  /** Without loopback addresses, which would lead a client to its own host. */
  readonly remote: ServerDirectory
}

export class ServerExchange {
  /** Called when an address has arrived. */
  onChange: () => void = () => {}
  readonly #cluster: ClusterHandle
  /** By node. The empty text stands for a listener that advertises nothing. */
  readonly #addresses = new Map<number, string>()
  #own: string | undefined
  #configured: ConfiguredNodes | undefined
  #group: Group | undefined
  #isJoining = false
  #isUnsent = false
  #isClosed = false
  #latest: { readonly json: string; readonly directories: Directories } | undefined

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** Undefined until this node is in the group. The object is replaced only when the list changes. */
  get directories(): Directories | undefined {
    if (this.#group === undefined) return undefined
    const servers = this.#entries()
    const json = JSON.stringify(servers)
    if (json !== this.#latest?.json) {
      const ringSeq = this.#cluster.ring.seq
      const remote = servers.filter(({ address }) => !address || !isLoopbackHost(parseEndpoint(address)!.host))
      this.#latest = { json, directories: { local: { ringSeq, servers }, remote: { ringSeq, servers: remote } } }
    }
    return this.#latest.directories
  }

  advertise(address: string | undefined): void {
    if (this.#own === (address ?? '')) return
    this.#own = address ?? ''
    if (address !== undefined) this.#cluster.context.log('info', `Clients learn of this server as ${address}.`)
    this.#send()
  }

  /** Call it periodically: it joins, and repeats a join or a message that has failed. */
  async review(): Promise<void> {
    if (this.#isUnsent) this.#send()
    if (this.#group !== undefined || this.#isJoining || this.#isClosed) return
    this.#isJoining = true
    const onEnd = (): void => {
      this.#group = undefined
    }
    this.#configured = await ConfiguredNodes.of(this.#cluster)
    const joining = this.#cluster.cpg.join(SERVERS_GROUP, { onEvent: event => this.#handle(event), onEnd })
    this.#group = await joining.catch(() => undefined)
    this.#isJoining = false
    if (this.#isClosed) this.close()
    else this.#send()
  }

  close(): void {
    this.#isClosed = true
    this.#group?.leave().catch(() => {})
  }

  /** A stopped node stays while it is in the node list, because it may be among the first to return. */
  #entries(): readonly DirectoryEntry[] {
    // The group may hear of a new node first.
    const members = [...this.#cluster.members, ...this.#group!.members.map(({ nodeId }) => nodeId)]
    const nodes = new Set([...members, ...(this.#configured?.lists?.nodes ?? [])])
    for (const nodeId of this.#addresses.keys()) if (!nodes.has(nodeId)) this.#addresses.delete(nodeId)
    const rankOf = ({ nodeId, address }: DirectoryEntry): number => (address ? (members.includes(nodeId) ? 0 : 1) : 2)
    return Array.from(nodes, nodeId => ({ nodeId, address: this.#addresses.get(nodeId) }))
      .filter(({ address }) => address !== '')
      .sort((a, b) => rankOf(a) - rankOf(b) || a.nodeId - b.nodeId)
      .slice(0, DIRECTORY_SERVERS_MAX)
      .sort((a, b) => a.nodeId - b.nodeId)
  }

  #handle(event: GroupEvent): void {
    if (event.type === 'membership' && event.joined.length > 0) this.#send()
    if (event.type !== 'message' || event.data.length > ADDRESS_BYTES_MAX) return
    const address = Buffer.from(event.data).toString()
    if (address !== '' && parseEndpoint(address) === undefined) return
    this.#addresses.set(event.nodeId, address)
    this.onChange()
  }

  #send(): void {
    this.#isUnsent = false
    if (this.#own === undefined) return
    this.#group?.send(Buffer.from(this.#own)).catch(() => {
      this.#isUnsent = true
    })
  }
}
