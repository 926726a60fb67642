// Keeps an empty disk from taking an id at an address that is retired for it. In: the list, and the greetings and join
// requests of listed nodes. Out: whether to ignore them, and log lines.
//
// Example: host 4 has replaced host 3, which is reinstalled with its old settings. Its disk is in no log, so it is not
// superseded (disks.ts). The members would follow it whenever host 4 is not in their ring, as after their own restart.

import type { Wording } from '../../base/program-wording.js'
import { type DiskReport, reportIn } from './disks.js'
import type { GivenAddresses } from './given-addresses.js'
import type { MessageOfKind } from './messages.js'
import { findNode, type NodeList, retiredAddresses } from './node-list.js'
import {
  isFromMemoryOnlyNode,
  type NodePlace,
  type PlaceStanding,
  placeStanding,
  type Resolve,
  statedIn,
} from './places.js'

/** A host that a supervisor restarts is logged once in this time. */
const LOG_MS = 600_000

export interface RetiredHostParts {
  readonly addresses: GivenAddresses
  /** A node that keeps its state in memory refuses no host: in its cluster, every start is one without a disk. */
  readonly hasFolder: boolean
  readonly resolve: Resolve
  readonly wording: Wording
  readonly warn: (message: string) => void
}

export class RetiredHosts {
  readonly #parts: RetiredHostParts
  readonly #loggedAt = new Map<string, number>()

  constructor(parts: RetiredHostParts) {
    this.#parts = parts
  }

  /** Whether an empty disk may run as this node at that place. */
  standingOf(list: NodeList, nodeId: number, place: NodePlace): PlaceStanding {
    const { addresses, hasFolder, resolve } = this.#parts
    const listed = addresses.listedFor(list, nodeId)
    if (listed === undefined || !hasFolder) return { kind: 'allowed' }
    // A node without a replica need not have a disk, and may get an earlier address again.
    if (findNode(list, nodeId)?.sharedState === false) return { kind: 'allowed' }
    return placeStanding(place, listed, retiredAddresses(list, nodeId), resolve)
  }

  /** `own` is the report of this node's disk, or `opening` while that is being read. */
  standingOfSender(
    list: NodeList,
    own: DiskReport | 'opening' | undefined,
    source: string,
    hello: MessageOfKind<'hello'>,
  ): PlaceStanding {
    const { nodeId, id, addresses } = hello
    if (isFromMemoryOnlyNode(hello)) return { kind: 'allowed' }
    const report = reportIn(hello)
    // rule: current-disk-may-return
    if (typeof own === 'object' && own.origin === report?.origin) return { kind: 'allowed' }
    // Where there are no logs to compare, the stored list shows that a disk is not empty.
    if (own === undefined && id.version > 0 && id.clusterId === list.id.clusterId) return { kind: 'allowed' }
    const standing = this.standingOf(list, nodeId, { source, stated: statedIn(hello) })
    // A sender announces its own address only when it has read its disk.
    const isRead = addresses.some(each => each.nodeId === nodeId)
    const isUndecided = !isRead || (report !== undefined && typeof own !== 'object')
    return standing.kind === 'retired' && isUndecided ? { kind: 'unknown' } : standing
  }

  logRefusal(now: number, nodeId: number, source: string, address: string): void {
    for (const [key, at] of this.#loggedAt) if (now - at >= LOG_MS) this.#loggedAt.delete(key)
    const key = `${nodeId} ${address}`
    if (this.#loggedAt.has(key)) return
    this.#loggedAt.set(key, now)
    const cause = `it lacks the state of the cluster, and the address ${address} is retired for that node`
    const advice = `Stop that host, or ${this.#parts.wording.setAddress(nodeId, address)} if it is to be node ${nodeId} again`
    this.#parts.warn(`Node ${nodeId} at ${source} is refused: ${cause}. ${advice}.`)
  }
}
