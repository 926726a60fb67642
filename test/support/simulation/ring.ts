// The fake ring (../library/fake-cpg.ts) in virtual time. Messages take a few milliseconds. A ring stalls when one of
// its nodes is dead, frozen or unreachable, until a timeout forms new rings. In: daemons and partitions.

import { FakeCpg, type FakeNode } from '../library/fake-cpg.js'
import { type DaemonOptions, SimulatedDaemon } from './daemon.js'
import type { Scheduler } from './scheduler.js'
import type { Ring, RingChange } from './types.js'

/** Multiples of a power of two, so that sums of times are exact. */
const ROTATION_MS = [0.25, 0.5, 1, 2] as const
const MERGE_MS = 300
const REMOVAL_MS = 250

export interface RingOptions extends Omit<DaemonOptions, 'wake'> {
  readonly tokenMs: number
  readonly consensusMs: number
  readonly removesSlowNodes: boolean
  /** New rings have formed. */
  readonly changed: (changes: readonly RingChange[]) => void
  readonly tell: (line: string) => void
}

export class SimulatedRing implements Ring {
  readonly #options: RingOptions
  readonly #scheduler: Scheduler
  readonly #cpg = new FakeCpg()
  readonly #daemons = new Map<number, SimulatedDaemon>()
  /** Nodes reach each other if they have the same entry, or none. */
  #sides = new Map<number, number>()
  /** The nodes of the last ring of each node id. A node that has restarted is another one. */
  readonly #lastRings = new Map<number, readonly FakeNode[]>()
  #isRotating = false

  constructor(options: RingOptions) {
    this.#options = options
    this.#scheduler = options.scheduler
  }

  start(nodeId: number, ringSequence = 0): SimulatedDaemon {
    const daemon = new SimulatedDaemon(this.#cpg.start(nodeId, ringSequence), { ...this.#options, wake: this.#wake })
    this.#daemons.set(nodeId, daemon)
    this.#formAfter(1 + this.#options.prng.int(MERGE_MS))
    return daemon
  }

  kill(daemon: SimulatedDaemon, isNoticed: boolean): void {
    const { node } = daemon
    const notified = isNoticed && !this.#isStalled(node) ? node.component.nodes : []
    for (const { id } of notified) this.#daemons.get(id)!.exited.add(node.id)
    daemon.kill()
    this.#formAfter(isNoticed ? 5 : this.#timeoutMs())
  }

  setFrozen(daemon: SimulatedDaemon, isFrozen: boolean): void {
    daemon.isFrozen = isFrozen
    this.#changed()
  }

  partition(sides: readonly (readonly number[])[]): void {
    this.#sides = new Map(sides.flatMap((nodes, side) => nodes.map(node => [node, side])))
    this.#changed()
  }

  isStalled({ node }: SimulatedDaemon): boolean {
    return this.#isStalled(node)
  }

  #isStalled({ component }: FakeNode): boolean {
    const side = this.#sides.get(component.nodes[0]!.id)
    return component.nodes.some(
      ({ id, alive }) => !alive || !this.#daemons.get(id)!.isRunning || this.#sides.get(id) !== side,
    )
  }

  #changed(): void {
    const isStalled = this.#cpg.alive.some(node => node.component.nodes.length > 1 && this.#isStalled(node))
    this.#formAfter(isStalled ? this.#timeoutMs() : 1 + this.#options.prng.int(MERGE_MS))
    this.#rotateSoon()
  }

  #timeoutMs(): number {
    const { prng, tokenMs, consensusMs, removesSlowNodes } = this.#options
    if (removesSlowNodes && prng.chance(0.8)) return REMOVAL_MS
    return tokenMs + prng.pick([0, consensusMs])
  }

  #formAfter(ms: number): void {
    this.#scheduler.after(ms, undefined, () => this.#form())
  }

  /** Some messages of the old rings reach only some nodes. A node that is left alone may notice that later. */
  #form(): void {
    const { prng, tokenMs, consensusMs, removesSlowNodes, changed, tell } = this.#options
    const noticeMs = consensusMs + (removesSlowNodes ? tokenMs : 0)
    const bySide = new Map<number | undefined, number[]>()
    for (const { id } of this.#cpg.alive) {
      const side = this.#daemons.get(id)!.isFrozen ? -id : this.#sides.get(id)
      bySide.set(side, [...(bySide.get(side) ?? []), id])
    }
    const rings = [...bySide.values()]
    for (const daemon of this.#daemons.values()) {
      const { id, component } = daemon.node
      daemon.isLagging = component.nodes.length > 1 && rings.some(ring => `${ring}` === `${id}`) && prng.chance(0.5)
      if (!daemon.isLagging) continue
      this.#scheduler.after(1 + prng.int(noticeMs), undefined, () => {
        daemon.isLagging = false
        this.#rotateSoon()
      })
    }
    this.#cpg.reconfigure(rings, bound => prng.int(bound))
    for (const { exited, node } of this.#daemons.values()) for (const id of node.ringMembers) exited.delete(id)
    tell(`rings: ${rings.map(nodes => nodes.join(' ')).join(', ')}`)
    changed([...this.#daemons.values()].map(({ node }) => this.#changeOf(node)))
    this.#rotateSoon()
  }

  #changeOf({ id, alive, component }: FakeNode): RingChange {
    const [before, nodes] = [this.#lastRings.get(id) ?? [], alive ? component.nodes : []]
    this.#lastRings.set(id, nodes)
    const stayed = nodes.filter(node => before.includes(node)).map(node => node.id)
    return { nodeId: id, stayed, isResized: nodes.length !== before.length }
  }

  readonly #wake = (node: FakeNode, mayHaveToken: boolean): boolean => {
    this.#rotateSoon()
    if (!mayHaveToken || this.#isStalled(node) || this.#options.prng.chance(0.5)) return false
    node.component.log.push(...node.queue.splice(0))
    return true
  }

  #rotateSoon(): void {
    if (this.#isRotating) return
    this.#isRotating = true
    this.#scheduler.after(this.#options.prng.pick(ROTATION_MS), undefined, () => this.#rotate())
  }

  /** Each node may send and deliver all that it has, or only a part. */
  #rotate(): void {
    const { prng } = this.#options
    const some = (count: number): number => (count === 0 || prng.chance(0.8) ? count : prng.int(count))
    this.#isRotating = false
    for (const daemon of this.#daemons.values()) daemon.takeRequests()
    const nodes = prng.shuffled(this.#cpg.alive.filter(node => !this.#isStalled(node)))
    for (const node of nodes) for (let n = some(node.queue.length); n > 0; n--) this.#cpg.number(node)
    for (const node of nodes) {
      for (let n = some(node.component.log.length - node.cursor); n > 0; n--) this.#cpg.deliver(node)
    }
    for (const daemon of this.#daemons.values()) {
      daemon.takeRequests()
      daemon.publish()
    }
    if (nodes.some(node => node.queue.length > 0 || node.cursor < node.component.log.length)) this.#rotateSoon()
  }
}
