// Resolves ring ids to rings. Ids are unique as long as every node remembers the highest sequence number it has used. A
// node with a damaged disk may reuse an id, which then denotes two rings with different members, and each process
// refers to one of them. Uses only the memberships and disk damage recorded in the trace.

import type { RingIdentity } from '../../engine/totem/types.js'
import type { Process, RingRecord } from './model.js'

/**
 * Disk damage that occurred after `processes` processes had started, and left ring sequence number `remains` on the
 * disk.
 */
interface Damage {
  readonly nodeId: number
  readonly remains: number
  readonly processes: number
}

export class RingIds {
  readonly #processes: readonly Process[]
  /** For each id, the rings that used it, oldest first. */
  readonly #rings: Map<string, RingRecord[]> = new Map()
  readonly #reused: RingRecord[][] = []
  readonly #damages: Damage[] = []

  constructor(processes: readonly Process[]) {
    this.#processes = processes
  }

  get anyReusable(): boolean {
    return this.#damages.length > 0
  }

  /** Whether the disk of this node was damaged. */
  hasForgotten(nodeId: number): boolean {
    return this.#damages.some(damage => damage.nodeId === nodeId)
  }

  forget(nodeId: number, remains: number): void {
    this.#damages.push({ nodeId, remains, processes: this.#processes.length })
  }

  /** The ring that `id` denotes for `process`, or undefined if the process is the first to enter it. */
  find(id: RingIdentity, process: Process | undefined): RingRecord | undefined {
    const rings = this.#rings.get(keyOf(id))
    if (rings === undefined || process === undefined) return rings?.at(-1)
    for (const ring of rings) if (process.views.has(ring)) return ring
    for (const ring of rings) if (!this.#isForgotten(ring) || mayEnter(process, ring)) return ring
    return undefined
  }

  /** The use count that the next ring with this id gets, starting at 1. */
  nextUse(id: RingIdentity): number {
    return (this.#rings.get(keyOf(id))?.length ?? 0) + 1
  }

  add(ring: RingRecord): void {
    const rings = this.#rings.get(keyOf(ring))
    if (rings === undefined) {
      this.#rings.set(keyOf(ring), [ring])
      return
    }
    rings.push(ring)
    if (rings.length === 2) this.#reused.push(rings)
  }

  /** All rings with this id that have a live process on them. */
  livedIn(id: RingIdentity): RingRecord[] {
    return (this.#rings.get(keyOf(id)) ?? []).filter(isLivedIn)
  }

  /** Whether two rings with the same id are active. */
  get shared(): boolean {
    return this.#reused.some(rings => rings.filter(isLivedIn).length > 1)
  }

  /**
   * Finds the incarnation of the representative that formed a newly seen ring. Every node starts on a ring of its own,
   * so an incarnation that has installed no ring cannot be the creator; the ring then outlived the previous
   * incarnation.
   */
  creatorOf(id: RingIdentity, process: Process | undefined): number {
    if (process?.nodeId === id.nodeId) return process.index
    for (let index = this.#processes.length - 1; index >= 0; index--) {
      const candidate = this.#processes[index]!
      if (candidate.nodeId === id.nodeId && candidate.installs > 0) return index
    }
    return -1
  }

  /** Whether the creator's node has since lost its record of this ring, so that the id may be reused. */
  #isForgotten(ring: RingRecord): boolean {
    return this.#damages.some(
      ({ nodeId, remains, processes }) => nodeId === ring.nodeId && ring.seq > remains && ring.creator < processes,
    )
  }
}

/**
 * Whether a process can be entering a ring that the creator's node has forgotten. It must be a member that was running
 * before the ring formed. (All members commit to a ring before any installs it, and then reject later rings with the
 * same number.)
 */
function mayEnter(process: Process, ring: RingRecord): boolean {
  if (process.nodeId === ring.nodeId) return process.index === ring.creator
  return process.index < ring.bornAt && ring.members.includes(process.nodeId)
}

function isLivedIn(ring: RingRecord): boolean {
  return ring.installers.some(({ alive, view }) => alive && view?.ring === ring)
}

function keyOf(id: RingIdentity): string {
  return `${id.nodeId}.${id.seq}`
}
